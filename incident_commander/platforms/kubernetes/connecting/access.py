"""Tests what a cluster's credentials can read and change. Nothing in the cluster changes."""

import asyncio
import ssl
from collections.abc import Iterator
from dataclasses import dataclass

from incident_commander.core.entries import NotSaved
from incident_commander.core.health import HealthRow
from incident_commander.core.kubernetes import Object
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import add_full_stop, format_count, format_utc_date_time, join_with_and
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.telemetry.source import SourceState

from ..actions.roles import find_denied_patches
from ..client.client import Kube
from ..client.clusters_file import ClusterSettings
from ..client.errors import KubeError
from ..client.rights import WORKLOADS
from ..telemetry import KubernetesSource
from .service_account import parse_token_claims

MAX_TEST_SECONDS = 60
"""The time limit for the whole test, because somebody is waiting for it."""
MAX_NAMES = 6
"""How many names fit in a sentence."""
_APPLY_AGAIN = "Download a new manifest from the form that connects this cluster, apply it, and test again."
_NAME_MISMATCHES = (62, 64)
"""OpenSSL's codes for a certificate that is for another host name or IP address."""


@dataclass(frozen=True, slots=True)
class ClusterAccess:
    """The outcome of a test that passed. `result` says which workloads were found, and `rows` include any warnings."""

    result: str
    rows: tuple[HealthRow, ...]


async def check_cluster_access(name: str, cluster: ClusterSettings) -> ClusterAccess:
    """Return what the credentials can do. Raises NotSaved unless the workloads of every namespace can be read."""
    kube = Kube(name, cluster)
    source = KubernetesSource(kube)
    try:
        async with asyncio.timeout(MAX_TEST_SECONDS):
            await kube.discover(())  # This fails unless it is an API server, so a later 404 is about a namespace.
            workloads = []
            for namespace in cluster.namespaces or ("",):
                workloads += await _list_workloads(kube, namespace)
            state = await source.check()
            rows = [HealthRow(name="Reading", state=state.state, detail=_describe_reading(cluster, state))]
            if cluster.act_in:
                rows.append(await _check_fixes(name, cluster))
            rows += await _warn_of_excess_rights(kube)
    except KubeError as error:
        raise NotSaved(_explain_failure(error, cluster)) from None
    except TimeoutError:
        late = f"The test did not finish within {MAX_TEST_SECONDS} seconds."
        raise NotSaved(f"{late} Check the API server, or choose fewer namespaces.") from None
    finally:
        await source.close()
    return ClusterAccess(_describe_workloads(cluster, workloads), (*rows, *_warn_of_expiry(cluster)))


def describe_namespaces(namespaces: tuple[str, ...]) -> str:
    """Return the namespaces that are read or changed, for the middle of a sentence."""
    if len(namespaces) > MAX_NAMES:
        return format_shortened_list(namespaces, MAX_NAMES)
    return join_with_and(namespaces) if namespaces else "all namespaces"


async def _list_workloads(kube: Kube, namespace: str) -> list[str]:
    if namespace:
        await _require_namespace(kube, namespace)
    names: list[str] = []
    for resource in WORKLOADS:
        try:
            page = await kube.fetch_list(Object, resource, namespace)
        except KubeError as error:
            if not error.denied:
                raise
            place = f"the namespace {namespace}" if namespace else "all namespaces"
            raise NotSaved(f"The credentials may not list the {resource} in {place}. {_APPLY_AGAIN}") from None
        names += [kube.cluster.service(item.metadata.namespace, item.metadata.name) for item in page.items]
    return names


async def _require_namespace(kube: Kube, namespace: str) -> None:
    """Look the namespace up, because the lists of one that does not exist are merely empty."""
    try:
        await kube.request("get", "namespaces", "", namespace)
    except KubeError as error:
        if error.status == 404:
            remedy = "Choose from the names that `kubectl get namespaces` shows."
            raise NotSaved(f"The cluster has no namespace {namespace}. {remedy}") from None
        if not error.denied:  # The check of reading reports a missing right.
            raise


def _describe_workloads(cluster: ClusterSettings, workloads: list[str]) -> str:
    place = describe_namespaces(cluster.namespaces)
    if not workloads:
        return f"There are no workloads in {place} yet."
    names = format_shortened_list(sorted(workloads), MAX_NAMES)
    return f"Found {format_count(len(workloads), 'workload')} in {place}: {names}."


def _describe_reading(cluster: ClusterSettings, state: SourceState) -> str:
    if state.state == "ok":
        return f"The objects, events and logs of {describe_namespaces(cluster.namespaces)} can be read."
    return add_full_stop(state.detail)


async def _check_fixes(name: str, cluster: ClusterSettings) -> HealthRow:
    if denied := await find_denied_patches(name, cluster, load_catalogue()):
        problem = f"RBAC does not allow patching {format_shortened_list(denied, MAX_NAMES)}, so fixes would fail."
        return HealthRow(name="Fixes", state="degraded", detail=f"{problem} {_APPLY_AGAIN}")
    return HealthRow(name="Fixes", state="ok", detail=f"RBAC allows fixes in {describe_namespaces(cluster.act_in)}.")


async def _warn_of_excess_rights(kube: Kube) -> list[HealthRow]:
    """Ask for a sample of the rights that the manifest never grants."""
    rights = {
        "grant any role": ("create", "clusterrolebindings.rbac.authorization.k8s.io", ""),
        "change workloads in every namespace": ("patch", "deployments.apps", ""),
    }
    asked = list(rights.items())
    for namespace in kube.cluster.namespaces or ("",):
        asked.append(("read Secrets", ("get", "secrets", namespace)))
        asked.append(("delete workloads", ("delete", "deployments.apps", namespace)))
        if namespace not in kube.cluster.act_in:
            asked.append(("change workloads that should only be read", ("patch", "deployments.apps", namespace)))
    answers = await asyncio.gather(*(kube.is_allowed(*right) for _, right in asked))
    excess = {ability: None for (ability, _), is_allowed in zip(asked, answers, strict=True) if is_allowed}
    if not excess:
        return []
    detail = (
        f"The credentials can {join_with_and(list(excess))}, which Incident Commander does not need. Connect the "
        "cluster with the manifest's service account, and remove any other role that this account has."
    )
    return [HealthRow(name="Unneeded rights", state="degraded", detail=detail)]


def _warn_of_expiry(cluster: ClusterSettings) -> Iterator[HealthRow]:
    if cluster.token and (expiry := parse_token_claims(cluster.token.get_secret_value()).exp):
        remedy = "Connect the cluster with the manifest's token, which does not expire."
        detail = f"The token expires at {format_utc_date_time(expiry)} UTC. {remedy}"
        yield HealthRow(name="Token", state="degraded", detail=detail)


def _explain_failure(error: KubeError, cluster: ClusterSettings) -> str:
    if not cluster.server:
        return add_full_stop(str(error))
    if error.status == 401:
        return (
            f"{cluster.server} rejected the credentials, which have expired or belong to another cluster. Apply the "
            "manifest, and connect with the kubeconfig that the command prints."
        )
    if 300 <= error.status < 400 or error.status == 404:
        return f"{cluster.server} does not answer as an API server. Use the address that `kubectl cluster-info` shows."
    cause = _find_network_error(error)
    if isinstance(cause, ssl.SSLCertVerificationError):
        remedy = "Print the kubeconfig again, with kubectl's context set to this cluster."
        if cause.verify_code in _NAME_MISMATCHES:
            remedy = "Use an address that the certificate lists, or add `tls-server-name` to the kubeconfig."
        return f"The certificate of {cluster.server} is not trusted: {add_full_stop(cause.verify_message)} {remedy}"
    if cause is not None:
        return (
            f"{cluster.server} cannot be reached from this server ({cause.strerror or 'no answer in time'}). Check "
            "the address, and that the cluster's firewall lets this server in."
        )
    return add_full_stop(str(error))


def _find_network_error(error: BaseException | None) -> OSError | None:
    while error is not None and not isinstance(error, OSError):
        error = error.__cause__ if error.__suppress_context__ else error.__context__
    return error
