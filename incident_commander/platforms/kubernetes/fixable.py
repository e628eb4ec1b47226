"""Lists the fixes of the workloads in each cluster."""

import asyncio
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from functools import partial

from incident_commander.core.base import ServiceName
from incident_commander.core.configuration.stored import SectionDocument
from incident_commander.core.entries import NotSaved
from incident_commander.core.fixes.action_names import PLATFORM_ACTIONS
from incident_commander.core.fixes.live_actions import add_live_action
from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.fixes.policy import FixPlace
from incident_commander.core.kubernetes import ClusterState, Workload
from incident_commander.core.ports import Environment, read_or
from incident_commander.core.telemetry import Gap, Topology
from incident_commander.core.texts.wording import join_sentences
from incident_commander.fixes.actions.kind import get_named_kind
from incident_commander.fixes.allowed.targets import FixableSystems, FixBlocker, FixSurvey, FixTarget, FixUse
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.telemetry.ttl_cache import TtlCache

from .actions.executor import name_cluster_system
from .actions.roles import explain_denied_action
from .client.clusters_file import ClusterSettings
from .client.errors import KubeError
from .connecting.entry import identify_cluster

MAX_DENIAL_AGE_SECONDS = 5.0
"""How long the workloads of a namespace share one answer of RBAC."""


class FixableClusters(FixableSystems):
    """The clusters of a clusters file."""

    section = "clusters"

    def __init__(self, clusters: Mapping[str, ClusterSettings]) -> None:
        self._clusters = clusters
        self._denials: TtlCache[tuple[str, str, str], str] = TtlCache(MAX_DENIAL_AGE_SECONDS, max_entries=1000)

    async def survey(self, environment: Environment, topology: Topology, *, anew: bool) -> FixSurvey:
        gaps: list[Gap] = []
        answers = await asyncio.gather(*(read_or(gaps, port.cluster, ()) for port in environment.clusters))
        states = [state for answer in answers for state in answer if state.name in self._clusters]
        namesakes = Counter(state.service(workload) for state in states for workload in state.of(Workload))
        targets = {target.place: target for state in states for target in self._list_targets(state, namesakes)}
        unread = {
            name_cluster_system(name): f"The cluster {name} cannot be read. Test it under Setup to see why."
            for name in self._clusters.keys() - {state.name for state in states}
        }
        return FixSurvey(tuple(targets.values()), unread)

    async def check_permission(self, target: FixTarget, action: ActionName) -> FixBlocker | None:
        if (name := self._find_cluster_name(target)) is None:
            return None
        ask = partial(explain_denied_action, name, self._clusters[name], load_catalogue(), action, target.namespace)
        try:
            denial = await self._denials.get((name, action, target.namespace), ask)
        except KubeError:
            return None  # The survey reports a cluster that cannot be reached.
        return FixBlocker(label="RBAC refuses", sentence=denial) if denial else None

    def explain_not_live(self, target: FixTarget, action: ActionName) -> str:
        if (name := self._find_cluster_name(target)) is None:
            return ""
        cluster = self._clusters[name]
        unlisted = (
            "" if action in cluster.actions else f"Set `actions = {[*cluster.actions, action]}` in IC_KUBERNETES_FILE."
        )
        return join_sentences(unlisted, cluster.explain_not_live(action, target.service))

    def make_live(self, document: SectionDocument, fixes: Sequence[tuple[FixTarget, ActionName]]) -> None:
        for target, action in fixes:
            self._make_one_live(document, target, action)

    def _make_one_live(self, document: SectionDocument, target: FixTarget, action: ActionName) -> None:
        name = self._find_cluster_name(target) or ""
        if (table := document.get("clusters", {}).get(name)) is None:
            raise NotSaved(f"Nothing was saved, because the {target.place.system} is no longer connected.")
        if not table.get("act_in"):
            return  # The cell says that no namespace may be changed, and `live` is invalid without one.
        actions = table.get("actions", ClusterSettings.model_fields["actions"].default)
        if action not in actions:
            table["actions"] = [*actions, action]
        add_live_action(table, action, target.live_names)

    def _find_cluster_name(self, target: FixTarget) -> str | None:
        return next((name for name in self._clusters if name_cluster_system(name) == target.place.system), None)

    def _list_targets(self, state: ClusterState, namesakes: Counter[ServiceName]) -> Iterator[FixTarget]:
        cluster = self._clusters[state.name]
        for workload in state.of(Workload):
            if workload.namespace.startswith("kube-") and workload.namespace not in cluster.act_in:
                continue  # These are parts of Kubernetes itself.
            service = state.service(workload)
            blockers = tuple(_list_blockers(workload, cluster, has_namesake=namesakes[service] > 1))
            actions = (name for name in PLATFORM_ACTIONS["kubernetes"] if _applies(name, workload))
            uses = {name: FixUse(blockers) for name in actions}
            place = FixPlace(name_cluster_system(state.name), service)
            yield FixTarget(
                "Kubernetes",
                service,
                f"{workload.path} in {state.name}",
                place,
                uses,
                (service,),
                namespace=workload.namespace,
            )


def identify_clusters(document: SectionDocument) -> dict[str, object]:
    """Return what identifies each cluster of a saved section, by the name of its system."""
    tables = document.get("clusters", {}).items()
    return {
        name_cluster_system(name): identify_cluster(ClusterSettings.model_validate(table)) for name, table in tables
    }


def _applies(action: ActionName, workload: Workload) -> bool:
    return workload.kind != "DaemonSet" or not get_named_kind(action).adds_instances


def _list_blockers(workload: Workload, cluster: ClusterSettings, *, has_namesake: bool) -> Iterator[FixBlocker]:
    if workload.namespace not in cluster.act_in:
        sentence = (
            f"The namespace {workload.namespace} is connected only for reading. Connect the cluster again and allow "
            f"fixes there, or add {workload.namespace} to `act_in` in IC_KUBERNETES_FILE."
            + (" Also set `context` there." if cluster.kubeconfig and not cluster.context else "")
        )
        yield FixBlocker(label="Read-only", sentence=sentence)
    if has_namesake:
        sentence = "Several workloads have this name, so none is changed. Give each its own name under `names`."
        yield FixBlocker(label="Same name", sentence=sentence)
