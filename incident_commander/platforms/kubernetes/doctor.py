"""Checks the permissions in each cluster for `doctor`, and prints the roles that a cluster needs."""

import asyncio
import re

import typer

from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.fixes.catalogue import load_catalogue

from .actions.roles import build_cluster_roles, find_denied_patches, format_manifest
from .client.clusters_file import ClustersError, ClusterSettings, load_clusters
from .client.errors import KubeError
from .connecting.service_account import parse_token_account

_MAX_NAMES = 12


async def check_cluster_actions(path: FileSource) -> tuple[HealthRow, ...]:
    """Check that each cluster's role permits the actions that are enabled for the cluster. The check is read-only."""
    try:
        clusters = load_clusters(path)
    except ClustersError:
        return ()  # reported in the row of the telemetry

    async def asked(name: str) -> HealthRow:
        row = f"actions in {name}"
        try:
            denied = await find_denied_patches(name, clusters[name], load_catalogue())
        except KubeError:
            return HealthRow.untested(row, f"The permissions could not be tested; see the row 'kubernetes {name}'.")
        if denied:
            remedy = f"apply the roles that `doctor --kubernetes --cluster {name}` prints"
            detail = f"The role does not allow patching {format_shortened_list(denied, _MAX_NAMES)}; {remedy}."
            return HealthRow(name=row, state="degraded", detail=detail)
        detail = (
            "The server allows the patches that actions need in "
            f"{format_shortened_list(clusters[name].act_in, _MAX_NAMES)}."
        )
        return HealthRow(name=row, state="ok", detail=detail)

    return tuple(await asyncio.gather(*(asked(name) for name, cluster in clusters.items() if cluster.act_in)))


def print_roles(settings: Settings, cluster: str, service_account: str) -> None:
    """Print the roles and bindings for `kubectl apply`.

    Without a clusters file, print roles that can read everything. If the cluster has a service account's token, as
    after Setup, the roles are bound to that account by default.
    """
    file = settings.find_file("clusters")
    clusters = {"": ClusterSettings(in_cluster=True)} if file is None else load_clusters(file)
    name = next(iter(clusters)) if len(clusters) == 1 and not cluster else cluster
    if name not in clusters:
        known = ", ".join(clusters) or "it is not set"
        raise typer.BadParameter(f"choose a cluster from IC_KUBERNETES_FILE: {known}", param_hint="--cluster")
    if not service_account and (token := clusters[name].token):
        service_account = parse_token_account(token.get_secret_value())
    needed = file is not None and clusters[name].in_cluster
    if (needed or service_account) and not re.fullmatch(r"[a-z0-9-]+:[a-z0-9.-]+", service_account):
        raise typer.BadParameter("give the pod's account as NAMESPACE:NAME", param_hint="--service-account")
    typer.echo(format_manifest(build_cluster_roles(clusters[name], load_catalogue(), service_account)))
