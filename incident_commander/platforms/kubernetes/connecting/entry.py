"""Adds a cluster to the saved list of clusters, and decides what it keeps from an entry with the same name."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from incident_commander.core.configuration.stored import SectionDocument
from incident_commander.core.entries import NotSaved
from incident_commander.core.texts.wording import join_with_and
from incident_commander.platforms.connecting import ConnectionQuestion

from ..client.clusters_file import SERVER_KEYS, ClusterSettings
from ..client.tls import decode_certificates

_REPLACED_KEYS = {"server", *SERVER_KEYS, "in_cluster", "namespaces", "act_in"}


@dataclass(frozen=True, slots=True)
class ClusterEntry:
    """A cluster as the admin entered it. `login` has the keys of the clusters file that say how to reach it."""

    name: str
    login: Mapping[str, str | bool] = field(repr=False)
    namespaces: tuple[str, ...]
    wants_fixes: bool

    def require_one_name(self, clusters: Mapping[str, ClusterSettings]) -> None:
        """Raise NotSaved if the cluster is connected under another name, which would make each workload ambiguous."""
        names = [name for name, cluster in clusters.items() if self._is_same_cluster(cluster)]
        if names and self.name not in names:
            raise NotSaved(f"This cluster is already connected as {names[0]}. Enter that name to update it.")

    def build_settings(self, previous: ClusterSettings | None) -> ClusterSettings:
        """Return the settings that the cluster will have, given the entry that has its name now."""
        return ClusterSettings.model_validate(self._build_keys(previous))

    def ask_before_replacing(self, previous: ClusterSettings | None) -> ConnectionQuestion | None:
        """Return a question if saving would disconnect another cluster, or change where fixes can run."""
        if previous is None:
            return None
        if not self._is_same_cluster(previous):
            shown = describe_location(previous)
            return ConnectionQuestion(
                sentence=(
                    f"The name {self.name} belongs to a cluster with another address or certificate authority. If you "
                    "replace that cluster, all fixes in the new one start as Off. To keep both, choose another name."
                ),
                shown=shown,
                agreement="Replace this cluster",
                answer=f"replace {shown}",
            )
        if not previous.live or set(previous.act_in) == set(self._act_in):
            return None
        shown = ", ".join(self._act_in) or "no namespace"
        return ConnectionQuestion(
            sentence=(
                f"Fixes are turned on in {self.name}, and can now run in {join_with_and(previous.act_in)}. After this "
                "change, those that your policy allows can run in:"
            ),
            shown=shown,
            agreement="Change where fixes can run",
            answer=f"fix in {shown}",
        )

    def write(self, document: SectionDocument) -> None:
        """Put the cluster into the section. It builds on what is saved now, which may have changed since the test."""
        clusters = document.setdefault("clusters", {})
        previous = ClusterSettings.model_validate(clusters[self.name]) if self.name in clusters else None
        clusters[self.name] = self._build_keys(previous)

    @property
    def _act_in(self) -> tuple[str, ...]:
        return self.namespaces if self.wants_fixes else ()

    def _build_keys(self, previous: ClusterSettings | None) -> SectionDocument:
        keys: SectionDocument = {**self.login, "namespaces": list(self.namespaces)}
        if previous is not None and self._is_same_cluster(previous):
            keys |= previous.model_dump(mode="json", exclude=_REPLACED_KEYS, exclude_unset=True)
        if self.wants_fixes:
            keys["act_in"] = list(self.namespaces)
        else:
            keys.pop("live", None)
            keys.pop("live_only_for", None)
        return keys

    def _is_same_cluster(self, other: ClusterSettings) -> bool:
        return identify_cluster(ClusterSettings.model_validate(self.login)) == identify_cluster(other)


def describe_location(cluster: ClusterSettings) -> str:
    """Return how a cluster is reached, without any secret."""
    if cluster.server:
        return cluster.server
    if cluster.eks:
        return f"the EKS cluster {cluster.eks}"
    return "the cluster in which this server runs" if cluster.in_cluster else f"the kubeconfig {cluster.kubeconfig}"


def identify_cluster(cluster: ClusterSettings) -> tuple[object, ...]:
    """Return what tells clusters apart. One that is created again may keep its address, but not its authority."""
    authority = cluster.certificate_authority_data and decode_certificates(cluster.certificate_authority_data)
    return cluster.in_cluster, cluster.server, cluster.tls_server_name, authority
