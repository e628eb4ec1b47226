"""Implements the form that connects a cluster: one manifest to apply, and one kubeconfig to paste."""

import asyncio
import re
from collections.abc import Sequence
from importlib.util import find_spec

from incident_commander.core.configuration.editor import SectionChange
from incident_commander.core.configuration.stored import SectionDocument
from incident_commander.core.entries import NotSaved
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.texts.wording import add_full_stop, join_sentences
from incident_commander.platforms.connecting import (
    ConnectedSystem,
    ConnectionContext,
    ConnectionField,
    ConnectionQuestion,
    ConnectionStep,
    Connector,
    FormAnswers,
    TestedConnection,
)

from ..client.clusters_file import ClustersError, ClusterSettings, load_clusters
from .access import check_cluster_access, describe_namespaces
from .entry import ClusterEntry, describe_location
from .manifest import KUBECONFIG_COMMAND, MANIFEST_FILE, write_manifest
from .pasted_kubeconfig import parse_pasted_kubeconfig
from .service_account import find_pod_account, has_pod_token, is_in_pod

MAX_NAMESPACES = 50
"""The limit on namespaces. Each one takes 18 requests whenever the cluster is read."""
DEFAULT_NAME = "production"

_OPTION_FIELDS = (
    ConnectionField(
        name="name",
        label="Cluster name",
        hint="Pages and messages use this name. To update a connected cluster, enter its name.",
        default=DEFAULT_NAME,
        is_required=True,
    ),
    ConnectionField(
        name="namespaces",
        label="Namespaces",
        hint="Separate them with commas or spaces. Workloads in other namespaces are not read.",
        placeholder="shop, payments",
        is_required=True,
    ),
    ConnectionField(
        name="fixes",
        label="Make fixes possible in these namespaces",
        kind="checkbox",
        hint="This adds the permission to patch their workloads. You turn on each fix in the next step.",
        default="on",
    ),
)


class KubernetesConnector(Connector):
    """Connects a cluster with a pasted kubeconfig, or with the service account of the server's own pod."""

    title = "Kubernetes cluster"
    sections = ("clusters",)

    def __init__(self) -> None:
        own_cluster = ConnectionField(
            name="in_cluster",
            label="Connect the cluster in which this server runs",
            kind="checkbox",
            hint="This uses the service account of the server's pod, so it needs no kubeconfig.",
            default="on" if has_pod_token() else "",
        )
        hint = "Only the address, the certificates and the token are saved, and they are encrypted."
        kubeconfig = ConnectionField(
            name="kubeconfig",
            label="Kubeconfig",
            kind="secret",
            hint=f"Leave this empty for the cluster in which this server runs. {hint}" if is_in_pod() else hint,
            placeholder="apiVersion: v1",
            is_required=not is_in_pod(),
        )
        self.option_fields = (*_OPTION_FIELDS, own_cluster) if is_in_pod() else _OPTION_FIELDS
        self.connection_fields = (kubeconfig,)

    async def build_instructions(self, context: ConnectionContext, options: FormAnswers) -> Sequence[ConnectionStep]:
        return await asyncio.to_thread(_build_steps, context.settings, options)

    async def test(self, context: ConnectionContext, answers: FormAnswers) -> ConnectionQuestion | TestedConnection:
        _require_client()
        entry, note = await asyncio.to_thread(_read_entry, answers)
        clusters = await asyncio.to_thread(_load_clusters, context.settings)
        entry.require_one_name(clusters)
        previous = clusters.get(entry.name)
        cluster = entry.build_settings(previous)
        access = await check_cluster_access(entry.name, cluster)
        question = entry.ask_before_replacing(previous)
        if question is not None and answers.get("confirmed") != question.answer:
            return question
        rights = "with fixes possible there" if cluster.act_in else "without fixes"
        place = f"{entry.name} ({describe_location(cluster)})"
        summary = f"connected the Kubernetes cluster {place} for {describe_namespaces(cluster.namespaces)}, {rights}"
        change = SectionChange(summary, {"clusters": entry.write})
        return TestedConnection(entry.name, change, join_sentences(access.result, note), access.rows)

    def list_systems(self, settings: Settings) -> Sequence[ConnectedSystem]:
        systems = []
        for name, cluster in _load_clusters(settings).items():
            fixes = f"Fixes are possible in {describe_namespaces(cluster.act_in)}." if cluster.act_in else ""
            reads = f"Reads {describe_namespaces(cluster.namespaces)} from {describe_location(cluster)}."
            systems.append(ConnectedSystem(name=name, detail=join_sentences(reads, fixes)))
        return systems

    async def check(self, settings: Settings, name: str) -> Sequence[HealthRow]:
        try:
            if (cluster := _load_clusters(settings).get(name)) is None:
                raise NotSaved(f"The cluster {name} is no longer connected. Connect it again.")
            access = await check_cluster_access(name, cluster)
        except NotSaved as problem:
            return [HealthRow(name="Connection", state="down", detail=str(problem))]
        return [HealthRow(name="Connection", state="ok", detail=access.result), *access.rows]

    def disconnect(self, name: str) -> SectionChange:
        def remove(document: SectionDocument) -> None:
            if document.get("clusters", {}).pop(name, None) is None:
                raise NotSaved(f"The cluster {name} is no longer connected. Reload the page.")
            if not document["clusters"]:
                del document["clusters"]

        return SectionChange(f"disconnected the Kubernetes cluster {name}", {"clusters": remove}, widens=False)


def _build_steps(settings: Settings, options: FormAnswers) -> list[ConnectionStep]:
    _require_client()
    namespaces = _parse_namespaces(options)
    # A connected cluster may have more actions or custom resources, and applying its manifest must not remove those.
    previous = _load_clusters(settings).get(_parse_name(options)) or ClusterSettings(in_cluster=True)
    cluster = previous.updated({"namespaces": namespaces, "act_in": namespaces if options.get("fixes") else ()})
    account = find_pod_account() if options.get("in_cluster") else ""
    holder = "this server's service account" if account else "a new service account"
    rights = "read and patch the workloads" if cluster.act_in else "read the workloads"
    apply = ConnectionStep(
        sentence=(
            f"Download this manifest, and apply it as an admin of the cluster. It lets {holder} {rights} in "
            f"{describe_namespaces(namespaces)}, and read shared objects such as nodes. It cannot read Secrets."
        ),
        command=f"kubectl apply -f {MANIFEST_FILE}",
        file_name=MANIFEST_FILE,
        file_text=write_manifest(cluster, account),
    )
    if account:
        return [apply]
    sentence = "Run this command, which prints a kubeconfig for that account, and paste its output below."
    return [apply, ConnectionStep(sentence=sentence, command=KUBECONFIG_COMMAND)]


def _read_entry(answers: FormAnswers) -> tuple[ClusterEntry, str]:
    """Return what the admin entered, and a sentence that says which context was used if there was a choice."""
    name, namespaces = _parse_name(answers), _parse_namespaces(answers)
    wants_fixes, text = bool(answers.get("fixes")), answers.get("kubeconfig", "")
    if answers.get("in_cluster"):
        if text.strip():
            raise NotSaved("Either paste a kubeconfig or choose the cluster in which this server runs, but not both.")
        find_pod_account()
        return ClusterEntry(name, {"in_cluster": True}, namespaces, wants_fixes), ""
    login = parse_pasted_kubeconfig(text)
    note = f"The kubeconfig has several contexts, and its current one, {login.context}, was used."
    return ClusterEntry(name, login.keys, namespaces, wants_fixes), note if login.has_other_contexts else ""


def _parse_name(answers: FormAnswers) -> str:
    name = "-".join(answers.get("name", "").split()) or DEFAULT_NAME
    if not re.fullmatch(r"[\w.-]{1,63}", name):
        raise NotSaved("The cluster's name can have up to 63 letters, digits, dots, hyphens and underscores.")
    return name


def _parse_namespaces(answers: FormAnswers) -> tuple[str, ...]:
    namespaces = tuple(dict.fromkeys(re.findall(r"[^\s,;]+", answers.get("namespaces", "").lower())))
    if not 1 <= len(namespaces) <= MAX_NAMESPACES:
        raise NotSaved(f"Enter between 1 and {MAX_NAMESPACES} namespaces. `kubectl get namespaces` lists them.")
    for namespace in namespaces:
        if not re.fullmatch(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?", namespace):
            remedy = "Use up to 63 letters, digits and hyphens, as `kubectl get namespaces` shows them."
            raise NotSaved(f"{namespace[:20]!r} is not the name of a namespace. {remedy}")
    return namespaces


def _require_client() -> None:
    if find_spec("kubernetes") is None:
        raise NotSaved(
            "The Kubernetes client is not installed on this server. Install Incident Commander again with the extra "
            "`kubernetes`, as in `incident-commander[ai,kubernetes]`, and then try again."
        )


def _load_clusters(settings: Settings) -> dict[str, ClusterSettings]:
    file = settings.find_file("clusters")
    try:
        return {} if file is None else load_clusters(file)
    except ClustersError as error:
        raise NotSaved(add_full_stop(str(error))) from None
