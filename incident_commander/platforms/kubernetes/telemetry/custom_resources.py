"""Reads the custom resources of the operators that a cluster has installed."""

import asyncio

from incident_commander.core.kubernetes import Custom, Object
from incident_commander.core.utilities.grouping import group_by
from incident_commander.telemetry.ttl_cache import TtlCache

from ..client.client import Kube
from ..client.errors import KubeError
from ..client.mirror import ObjectMirror

_DISCOVERY_SECONDS = 300.0
"""How long it may take until a newly installed operator is noticed."""


class CustomResources:
    """The objects of the common operators' resources, and of those that the clusters file adds."""

    def __init__(self, kube: Kube) -> None:
        self._kube = kube
        self._served: TtlCache[None, dict[str, bool]] = TtlCache(_DISCOVERY_SECONDS)
        self._mirrors: dict[tuple[str, str], ObjectMirror[Custom]] = {}

    async def read(self) -> tuple[dict[str, list[Object]], list[KubeError]]:
        """Return the unredacted objects, keyed by their qualified kind, and any errors."""
        kube = self._kube
        try:
            served = await self._served.get(None, lambda: kube.discover(kube.cluster.operators))
        except KubeError as error:
            return {}, [error]
        keys = [
            (resource, namespace)
            for resource, is_namespaced in served.items()
            for namespace in (kube.cluster.namespaces if is_namespaced else ()) or ("",)
        ]
        self._mirrors = {key: self._mirrors.get(key) or ObjectMirror(kube, Custom, *key) for key in keys}
        answers = await asyncio.gather(*map(_read_mirror, self._mirrors.values()))
        found = (resource for answer in answers if isinstance(answer, list) for resource in answer)
        objects: dict[str, list[Object]] = group_by(found, lambda resource: resource.qualified_kind)
        return objects, [answer for answer in answers if isinstance(answer, KubeError)]

    def close(self) -> None:
        """Cancel a running discovery."""
        self._served.close()


async def _read_mirror(mirror: ObjectMirror[Custom]) -> list[Custom] | KubeError:
    try:
        return await mirror.read()
    except KubeError as error:
        return [] if error.status == 404 else error  # the operator has been removed since the discovery
