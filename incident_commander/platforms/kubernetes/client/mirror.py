"""Uses a Kubernetes watch to keep a list of objects current, to avoid fetching thousands of pods per incident."""

import logging
import time

from incident_commander.core.kubernetes import Object, Part

from .client import PAGE, Kube
from .errors import KubeError

log = logging.getLogger(__name__)

_LIST_SECONDS = 300.0
"""The time after which the full list is fetched again, because the server discards older changes."""


class _Notice(Part):
    type: str
    object: Object


class _Changed[T: Object](Part):
    object: T


class ObjectMirror[T: Object]:
    """A local copy of the objects of one resource type, in one namespace or in all namespaces."""

    def __init__(self, kube: Kube, kind: type[T], resource: str, namespace: str) -> None:
        self._kube = kube
        self._kind = kind
        self._resource = resource
        self._namespace = namespace
        self._objects: dict[str, T] = {}
        self._version = ""
        self._listed_at = 0.0

    async def read(self) -> list[T]:
        """Return the current objects, reusing the existing instances for unchanged objects. Raises KubeError."""
        watchable = len(self._objects) > PAGE and time.monotonic() - self._listed_at < _LIST_SECONDS
        if not (watchable and await self._caught_up()):
            page = await self._kube.fetch_list(self._kind, self._resource, self._namespace)
            self._objects = {each.path: self._known(each) for each in page.items}
            self._version, self._listed_at = page.metadata.resource_version, time.monotonic()
        return list(self._objects.values())

    def _known(self, found: T) -> T:
        old = self._objects.get(found.path, found)
        return old if old.metadata.resource_version == found.metadata.resource_version else found

    async def _caught_up(self) -> bool:
        """Apply the changes since the last read. Return False if the watch has expired or failed."""
        query = {"watch": "true", "resourceVersion": self._version, "timeoutSeconds": "1"}
        try:
            for line in (await self._kube.request("watch", self._resource, self._namespace, query=query)).splitlines():
                notice = self._kube.parse_body(_Notice, line)
                if notice.type == "ERROR":
                    return False
                if notice.type == "DELETED":
                    self._objects.pop(notice.object.path, None)
                else:
                    changed = self._kube.parse_body(_Changed[self._kind], line)  # type: ignore[name-defined]
                    self._objects[notice.object.path] = changed.object
                self._version = notice.object.metadata.resource_version
        except KubeError as error:
            log.info("error=<%s> | the watch failed, so the list is read", error)
            return False
        return True
