"""Provides one cluster as a telemetry source. Data that cannot be read is reported as a gap."""

import asyncio
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from decimal import Decimal

from incident_commander.core.diagnosis.risk import Capacities, Capacity
from incident_commander.core.kubernetes import KINDS, ClusterState, Object
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.telemetry import (
    Change,
    Gap,
    Incomplete,
    LogRecord,
    Signal,
    Topology,
    Window,
    get_result_gaps,
)
from incident_commander.core.texts.wording import format_count, join_with_and
from incident_commander.diagnosis.defects.lasting import select_lasting_defects
from incident_commander.telemetry.source import LastSeen, SourceState, TrackedSource
from incident_commander.telemetry.ttl_cache import TtlCache

from ..client.answers import ObjectPage
from ..client.client import Kube
from ..client.errors import KubeError
from ..client.mirror import ObjectMirror
from ..client.redaction import redact_cluster_state
from ..client.rights import READ, WORKLOADS
from ..defects.defects import find_cluster_causes
from ..defects.view import InspectedCluster
from .container_logs import include_chronic_pods, read_container_logs
from .custom_resources import CustomResources
from .gitops import add_gitops_commits
from .rollouts import list_rollouts
from .topology import build_cluster_topology

_List = tuple[str, str]
"""The (kind, namespace) key of an object list. An empty namespace means all namespaces."""
_Listed = tuple[datetime, list[Object]]
_Objects = Mapping[str, Sequence[Object]]
_TOPOLOGY_SECONDS = 30.0


class KubernetesSource(TrackedSource):
    """The objects, logs, changes and topology of one Kubernetes cluster. Implements `Source`.

    Args:
        fresh_seconds: How long an object list is cached and shared between callers.
    """

    def __init__(self, kube: Kube, fresh_seconds: float = 10.0) -> None:
        self._kube = kube
        self._mirrors = {
            (name, namespace): ObjectMirror(kube, kind.type, kind.resource, namespace)
            for name, kind in kube.cluster.kinds.items()
            for namespace in (kube.cluster.namespaces if kind.is_namespaced else ()) or ("",)
        }
        self._custom = CustomResources(kube)
        self._lists: TtlCache[_List, _Listed] = TtlCache(fresh_seconds, len(self._mirrors))
        self._cluster: TtlCache[None, tuple[ClusterState, ...]] = TtlCache(fresh_seconds)
        self._redacted: tuple[_Objects, _Objects] | None = None
        self._topology: TtlCache[None, Topology] = TtlCache(_TOPOLOGY_SECONDS)
        self._errors: dict[_List, KubeError] = {}
        self._custom_errors: list[KubeError] = []
        self._last = LastSeen(f"kubernetes {kube.name}")

    async def cluster(self) -> tuple[ClusterState, ...]:
        """Return the redacted objects of every kind. Kinds that the role lacks permission to list share one gap."""

        async def read() -> tuple[ClusterState, ...]:
            state, errors = await self._state(self._kube.cluster.kinds)
            if state.complete:
                custom, self._custom_errors = await self._custom.read()
                state, errors = replace(state, objects={**state.objects, **custom}), [*errors, *self._custom_errors]
                self._note(self._mirrors)
            gaps = _gaps("cluster", self._with_one_denial(errors))
            if not state.complete:
                raise SourceUnavailable(*gaps)
            if self._redacted is None or self._redacted[0] != state.objects:
                self._redacted = state.objects, (await asyncio.to_thread(redact_cluster_state, state)).objects
            return Incomplete((replace(state, objects=self._redacted[1]),), gaps)

        return await self._cluster.get(None, read)

    async def logs(self, window: Window) -> tuple[LogRecord, ...]:
        state, gaps = await self._read("logs", "pods", "events")
        lines, errors = await read_container_logs(self._kube, state, window)
        return Incomplete(sorted(lines, key=lambda each: each.at), (*gaps, *_gaps("logs", errors)))

    async def output(self, window: Window) -> tuple[LogRecord, ...]:
        """Return a window's container logs, including logs from pods that were crashing before the window began."""
        state, _ = await self._state(("Pod",))  # `cluster` reports what cannot be listed
        lines, errors = await read_container_logs(self._kube, include_chronic_pods(state), window)
        return Incomplete(sorted(lines, key=lambda each: each.at), _gaps("logs", errors))

    async def changes(self, window: Window) -> tuple[Change, ...]:
        """Return the rollouts that began in a window."""
        state, gaps = await self._read("changes", "replicasets", "controllerrevisions", "pods")
        found = await asyncio.to_thread(lambda: sorted(list_rollouts(state, window), key=lambda each: each.at))
        found, unread = await add_gitops_commits(self._kube, found)
        return Incomplete(found, (*gaps, *unread))

    async def topology(self) -> Topology:
        """Return the workloads and ingresses as services, with the calls between them."""

        async def read() -> Topology:
            state, gaps = await self._read("topology", "services", "ingresses")
            return (await asyncio.to_thread(build_cluster_topology, state)).updated({"gaps": gaps})

        return await self._topology.get(None, read)

    @property
    def scan_name(self) -> str:
        return f"Kubernetes {self._kube.name}"

    async def scan_cost(self, max_queries: int) -> Decimal | None:
        """Return None, because the API server does not charge for requests."""
        return None

    async def capacities(self, window: Window, max_queries: int, cursor: str = "") -> Capacities:
        """Return the lasting defects. The checks compare objects with each other, so every scan reads all kinds."""
        (state,) = states = await self.cluster()
        defects = await asyncio.to_thread(
            lambda: select_lasting_defects(find_cluster_causes(InspectedCluster(state, ())), state.at)
        )
        return Capacities(defects=defects, queries=len(self._mirrors), gaps=get_result_gaps(states))

    async def capacities_of(self, locators: tuple[str, ...], window: Window) -> tuple[Capacity, ...]:
        """Return nothing, because the API server keeps no history of usage."""
        return ()

    async def check(self) -> SourceState:
        """Check for missing permissions by requesting one object of each resource and one container log."""

        async def ask(kind: str, namespace: str) -> None:
            resource = self._kube.cluster.kinds[kind].resource
            try:
                body = await self._kube.request("list", resource, namespace, query={"limit": "1"})
                found = self._kube.parse_body(ObjectPage[Object], body).items
                self._errors.pop((kind, namespace), None)
                if resource == "pods" and found:
                    pod = found[0].metadata
                    await self._kube.request("get", "pods/log", pod.namespace, pod.name, {"container": "-"})
            except KubeError as error:
                if (resource, error.status) != ("pods", 400):  # the log is allowed, and there is no such container
                    self._errors[kind, namespace] = error

        await asyncio.gather(*(ask(*key) for key in self._mirrors))
        if len(self._errors) < len(self._mirrors):
            _, self._custom_errors = await self._custom.read()
        return self._note(self._mirrors)

    async def close(self) -> None:
        """Cancel running reads and close the connections to the cluster."""
        self._cluster.close()
        self._topology.close()
        self._lists.close()
        self._custom.close()
        self._kube.close()

    async def _read(self, signal: Signal, *resources: str) -> tuple[ClusterState, tuple[Gap, ...]]:
        """Read the workloads and the given resources. Raises SourceUnavailable if nothing could be read."""
        state, errors = await self._state([name for name in KINDS if KINDS[name].resource in (*WORKLOADS, *resources)])
        if not state.complete:
            raise SourceUnavailable(*_gaps(signal, errors))
        return state, _gaps(signal, errors)

    async def _state(self, kinds: Collection[str]) -> tuple[ClusterState, list[KubeError]]:
        """Return the unredacted objects of the given kinds, and any errors.

        The state's timestamp is the time at which the oldest of the object lists was read.
        """
        keys = [key for key in self._mirrors if key[0] in kinds]
        answers = dict(zip(keys, await asyncio.gather(*map(self._fetch_list, keys)), strict=True))
        self._note(keys)
        lists = {key: answer for key, answer in answers.items() if not isinstance(answer, KubeError)}
        objects: dict[str, list[Object]] = {}
        for (kind, _), (_, found) in lists.items():
            objects.setdefault(kind, []).extend(found)
        at = min((at for at, _ in lists.values()), default=datetime.now(UTC))
        kube = self._kube
        state = ClusterState(
            kube.name, at, objects, frozenset(lists), kube.cluster.names, kube.source, kube.cluster.change_limits
        )
        return state, [answer for answer in answers.values() if isinstance(answer, KubeError)]

    async def _fetch_list(self, key: _List) -> _Listed | KubeError:
        async def read() -> _Listed:
            found = await self._mirrors[key].read()
            return datetime.now(UTC), found

        try:
            found = await self._lists.get(key, read)
        except KubeError as error:
            self._errors[key] = error
            return error
        self._errors.pop(key, None)
        return found

    def _note(self, asked: Iterable[_List]) -> SourceState:
        ignored = "".join(f"; {each}" for each in self._kube.ignored)
        errors = [*(self._errors[key] for key in sorted(self._errors)), *self._custom_errors]
        if not errors:
            reads = f"reads {', '.join(self._kube.cluster.namespaces) or 'all namespaces'}"
            return self._last.note("degraded" if ignored else "ok", reads + ignored)
        first, *more = _gaps("cluster", self._with_one_denial(errors))
        detail = f"{first.reason}; {first.remedy}" + (f"; {format_count(len(more), 'more problem')}" if more else "")
        return self._last.note("down" if all(key in self._errors for key in asked) else "degraded", detail + ignored)

    def _with_one_denial(self, errors: Sequence[KubeError]) -> Sequence[KubeError]:
        """Merge the errors for several denied resources into one, because the likely cause is an outdated role."""
        read = READ.keys() | self._kube.cluster.operators.keys()
        denied, name = sorted({each.denied for each in errors} & read), self._kube.name
        if len(denied) < 2:
            return errors
        denial = KubeError(
            f"Kubernetes {name}: the role does not allow listing {join_with_and(denied)}, so they were not checked",
            f"apply the roles that `incident-commander doctor --kubernetes` prints, with `--cluster {name}` if "
            "IC_KUBERNETES_FILE lists several clusters",
        )
        return [*(each for each in errors if each.denied not in read), denial]


def _gaps(signal: Signal, errors: Sequence[KubeError]) -> tuple[Gap, ...]:
    """Convert errors to gaps, with one gap for each remedy."""
    return tuple({each.remedy: Gap(signal=signal, reason=each.reason, remedy=each.remedy) for each in errors}.values())
