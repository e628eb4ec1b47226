"""Implements the `Platform` interface for Kubernetes clusters."""

from __future__ import annotations

from collections.abc import Sequence, Set
from typing import TYPE_CHECKING

from ..platform import Platform

if TYPE_CHECKING:
    from incident_commander.core.aws.permission import IamStatement
    from incident_commander.core.aws.sdk import AwsAccount
    from incident_commander.core.health import HealthRow
    from incident_commander.core.ports import Clock
    from incident_commander.core.settings import Settings
    from incident_commander.core.store import Database
    from incident_commander.fixes.catalogue import Catalogue
    from incident_commander.fixes.journal import JournalExecutor
    from incident_commander.telemetry.sources import Sources

    from ..commands import DiagnoseOptions, DoctorOptions, PlatformReport
    from .client.clusters_file import ClusterSettings


class KubernetesPlatform(Platform):
    """The platform of Kubernetes clusters."""

    def add_sources(self, sources: Sources, settings: Settings) -> Sources:
        if not (clusters := _load_clusters(settings)):
            return sources
        from incident_commander.telemetry.sources import add_kubernetes_sources

        from .client.client import Kube
        from .telemetry import KubernetesSource

        return add_kubernetes_sources(sources, [KubernetesSource(Kube(*named)) for named in clusters.items()])

    def create_executor(
        self, settings: Settings, catalogue: Catalogue, database: Database, clock: Clock
    ) -> JournalExecutor | None:
        clusters = _load_clusters(settings)
        if not any(cluster.act_in for cluster in clusters.values()):
            return None
        from .actions.executor import KubernetesExecutor

        return KubernetesExecutor(clusters, catalogue, database, clock)

    def validate_file(self, setting: str, settings: Settings) -> None:
        if setting == "kubernetes_file":
            _load_clusters(settings)

    async def check_for_doctor(self, settings: Settings) -> Sequence[HealthRow]:
        if settings.kubernetes_file is None:
            return ()
        from .doctor import check_cluster_actions

        return await check_cluster_actions(settings.kubernetes_file)

    check_for_setup = check_for_doctor

    def list_aws_accounts(self, settings: Settings) -> Sequence[tuple[str, AwsAccount]]:
        return [("", cluster.account) for cluster in _load_clusters(settings).values() if cluster.account]

    def list_iam_statements(self, settings: Settings, roles: Set[str | None], account: str) -> Sequence[IamStatement]:
        from .permissions import build_eks_statements

        return () if account else list(build_eks_statements(_load_clusters(settings).values()))

    def run_doctor_option(self, settings: Settings, options: DoctorOptions) -> bool | None:
        if not options.kubernetes:
            return None
        from .doctor import print_roles

        print_roles(settings, options.cluster, options.service_account)
        return True

    def build_report(self, options: DiagnoseOptions) -> PlatformReport | None:
        if not (options.dump or options.cluster or options.kubeconfig):
            return None
        from .commands import diagnose_cluster

        return diagnose_cluster(options)


def _load_clusters(settings: Settings) -> dict[str, ClusterSettings]:
    if settings.kubernetes_file is None:
        return {}
    from .client.clusters_file import load_clusters

    return load_clusters(settings.kubernetes_file)


PLATFORM = KubernetesPlatform()
