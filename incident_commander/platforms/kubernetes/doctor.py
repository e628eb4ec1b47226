"""`incident-commander doctor --kubernetes`: prints the roles that a cluster needs."""

import re

import typer
import yaml  # type: ignore[import-untyped]

from incident_commander.core.settings import Settings
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.platforms.kubernetes.actions.roles import build_cluster_roles
from incident_commander.platforms.kubernetes.client.clusters_file import ClusterSettings, load_clusters


def print_roles(settings: Settings, cluster: str, service_account: str) -> None:
    """Print the roles and bindings for `kubectl apply`.

    Without a clusters file, print roles that can read everything.
    """
    file = settings.kubernetes_file
    clusters = {"": ClusterSettings(in_cluster=True)} if file is None else load_clusters(file)
    name = next(iter(clusters)) if len(clusters) == 1 and not cluster else cluster
    if name not in clusters:
        known = ", ".join(clusters) or "it is not set"
        raise typer.BadParameter(f"choose a cluster from IC_KUBERNETES_FILE: {known}", param_hint="--cluster")
    needed = file is not None and clusters[name].in_cluster
    if (needed or service_account) and not re.fullmatch(r"[a-z0-9-]+:[a-z0-9.-]+", service_account):
        raise typer.BadParameter("give the pod's account as NAMESPACE:NAME", param_hint="--service-account")
    typer.echo(
        yaml.safe_dump_all(
            build_cluster_roles(clusters[name], load_catalogue(), service_account),
            sort_keys=False,
            default_flow_style=None,
        )
    )
