"""An admin follows the form's instructions on a real API server, and connects the cluster."""

import asyncio
import base64
import json
import os
import subprocess
import tempfile
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
import yaml

from incident_commander.core.access import Operator
from incident_commander.core.configuration.editor import SectionChange, SectionEditor
from incident_commander.core.configuration.stored import SavedSections, format_section
from incident_commander.core.entries import NotSaved
from incident_commander.core.ports import ActionFailed
from incident_commander.core.settings import Settings
from incident_commander.platforms import connecting
from incident_commander.platforms.kubernetes.actions.executor import KubernetesExecutor
from incident_commander.platforms.kubernetes.actions.roles import explain_denied_action
from incident_commander.platforms.kubernetes.client.clusters_file import ClusterSettings, load_clusters
from incident_commander.platforms.kubernetes.connecting import connector, service_account
from incident_commander.platforms.kubernetes.doctor import print_roles
from incident_commander.platforms.kubernetes.platform import PLATFORM
from incident_commander.server.operating.parts import find_section_problem
from incident_commander.telemetry.unconfigured import WallClock
from tests.core.store.databases import opened
from tests.running import free_port

from .cluster import ADMIN, PROGRAMS, ControlPlane
from .kubelet import Handler, serving
from .team import CATALOGUE, Team, until
from .test_reading import reading

pytestmark = pytest.mark.loopback

SCALE = CATALOGUE.action("scale_out", "checkout")


@dataclass
class Form:
    """The form, with the section that it has saved."""

    document: dict = field(default_factory=dict)

    @property
    def context(self) -> connecting.ConnectionContext:
        saved = SavedSections(texts={"clusters": format_section(self.document)} if self.document else {})
        return connecting.ConnectionContext(saved.apply_to(Settings()), "https://ic.example.com")

    @property
    def cluster(self) -> ClusterSettings:
        return load_clusters(self.context.settings.find_file("clusters"))["production"]

    async def connect(self, **answers: str):
        outcome = await PLATFORM.load_connector().test(self.context, answers)
        if isinstance(outcome, connecting.TestedConnection):
            self.save(outcome.change)
        return outcome

    async def refusal(self, **answers: str) -> str:
        with pytest.raises(NotSaved) as raised:
            await self.connect(**answers)
        return str(raised.value)

    def save(self, change: SectionChange) -> None:
        change.edits["clusters"](self.document)


def encode(path: Path) -> str:
    return base64.b64encode(path.read_bytes()).decode()


def paste(plane: ControlPlane, user: dict | None = None, **cluster: str) -> str:
    """The admin's own kubeconfig, with the authority's certificate in it."""
    config = json.loads((plane.folder / "admin").read_text())
    authority = {"certificate-authority-data": encode(plane.folder / "tls.crt")}
    config["clusters"][0]["cluster"] = {"server": plane.url} | authority | cluster
    config["users"][0]["user"] = user or {"token": ADMIN}
    return json.dumps(config)


def run(command: str, team: Team) -> str:
    """Run a command in the admin's shell, whose kubectl knows only the test's cluster."""
    env = {"PATH": f"{PROGRAMS}:{os.defpath}", "HOME": str(team.folder), "KUBECONFIG": str(team.plane.folder / "admin")}
    done = subprocess.run(["sh", "-c", command], cwd=team.folder, env=env, text=True, capture_output=True)
    assert done.returncode == 0, done.stderr
    return done.stdout


def apply(step: connecting.ConnectionStep, team: Team) -> None:
    (team.folder / step.file_name).write_text(step.file_text)
    run(step.command, team)
    for item in yaml.safe_load_all(step.file_text):
        if item["kind"].startswith("ClusterRole"):
            path = f"/apis/rbac.authorization.k8s.io/v1/{item['kind'].lower()}s/{item['metadata']['name']}"
            team.cleanup.callback(team.plane.http.delete, path)


def apply_printed_roles(form: Form, team: Team, capsys, account: str = "") -> None:
    print_roles(form.context.settings, "", account)
    roles = capsys.readouterr().out
    apply(connecting.ConnectionStep(sentence="", command="kubectl apply -f r", file_name="r", file_text=roles), team)


def make_certificate(folder: Path, options: str) -> None:
    command = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key -out crt {options}"
    subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)


async def test_the_instructions_allow_a_fix_in_the_chosen_namespace_and_no_other(stranger: Team, monkeypatch) -> None:
    form, shop, bank = Form(), stranger, Team(stranger.plane, stranger.folder)
    shop.deploy()
    monkeypatch.setenv("KUBECONFIG", str(shop.plane.folder / "admin"))  # Its rights would show as a warning.
    options = {"namespaces": f" {shop.namespace.upper()}, {shop.namespace} ", "fixes": "on"}
    manifest, printing = await PLATFORM.load_connector().build_instructions(form.context, options)
    apply(manifest, shop)
    until(lambda: "token: ey" in run(printing.command, shop), "the token")
    shop.account = "incident-commander-access:incident-commander"
    until(lambda: shop.may("patch", "deployments"), "the role to take effect")
    kubeconfig = run(printing.command, shop)
    assert ADMIN not in kubeconfig

    tested = await form.connect(**options, kubeconfig=kubeconfig)
    assert tested.result == f"Found 1 workload in {shop.namespace}: checkout."
    assert [(row.name, row.state) for row in tested.rows] == [("Reading", "ok"), ("Fixes", "ok")]
    assert (form.cluster.act_in, form.cluster.live) == ((shop.namespace,), ())
    systems = PLATFORM.load_connector().list_systems(form.context.settings)
    assert form.cluster.token.get_secret_value() not in repr((tested, systems, form.cluster))
    async with reading(form.cluster) as source:
        assert "checkout" in [service.name for service in (await source.topology()).services]

    assert await explain_denied_action("production", form.cluster, CATALOGUE, "scale_out", shop.namespace) == ""
    denial = await explain_denied_action("production", form.cluster, CATALOGUE, "scale_out", bank.namespace)
    assert f"deployments/scale in {bank.namespace}" in denial
    assert "may not list" in await form.refusal(namespaces=bank.namespace, kubeconfig=kubeconfig)
    bank.start()
    async with opened(shop.folder) as database:

        async def scale_out(team: Team):
            keys = {"live": ("scale_out",), "namespaces": (team.namespace,), "act_in": (team.namespace,)}
            clusters = {"production": form.cluster.updated(keys)}
            executor = KubernetesExecutor(clusters, CATALOGUE, database, WallClock(), timedelta(seconds=0.1))
            try:
                return await executor.execute(SCALE, team.namespace)
            finally:
                await executor.close()

        assert (await scale_out(shop)).applied
        with pytest.raises(ActionFailed, match="403"):
            await scale_out(bank)
    assert shop.get()["spec"]["replicas"] > bank.get()["spec"]["replicas"] == 2


async def test_the_printed_roles_repair_a_cluster_and_never_cut_it_off(stranger: Team, capsys) -> None:
    form, options = Form(), {"namespaces": stranger.namespace, "fixes": "on"}
    manifest, printing = await PLATFORM.load_connector().build_instructions(form.context, options)
    apply(manifest, stranger)
    until(lambda: "token: ey" in run(printing.command, stranger), "the token")
    stranger.account = "incident-commander-access:incident-commander"
    until(lambda: stranger.may("patch", "deployments"), "the role to take effect")
    await form.connect(**options, kubeconfig=run(printing.command, stranger))
    denial = await explain_denied_action("production", form.cluster, CATALOGUE, "cordon", stranger.namespace)
    form.document["clusters"]["production"]["actions"] = ["restart", "cordon", "change_object"]

    apply_printed_roles(form, stranger, capsys)
    until(lambda: stranger.may("patch", "nodes") and stranger.may("patch", "services"), "the new rights")
    assert {row.state for row in await PLATFORM.load_connector().check(form.context.settings, "production")} == {"ok"}

    apply_printed_roles(form, stranger, capsys, "other:account")
    apply_printed_roles(Form(), stranger, capsys)  # These roles are for the group.
    assert stranger.may("list", "pods")
    assert stranger.may("patch", "deployments")
    assert "Turn the fix on first" in denial


async def test_the_saved_cluster_works_and_its_token_is_not_stored_in_clear_text(team: Team) -> None:
    kubeconfig, announcements = paste(team.plane, {"token": team.token}), []
    tested = await Form().connect(namespaces=team.namespace, fixes="on", kubeconfig=kubeconfig)

    async def announce(_unit, _subject: str, body: str, _left_out: str) -> None:
        announcements.append(body)

    settings = Settings(browser_editing="all")
    async with opened(team.folder) as database:
        editor = SectionEditor(database, settings, find_section_problem, announce)
        await editor.save(Operator("Ada", "", signed_in_at=datetime.now(UTC)), tested.change)
        rows = await PLATFORM.load_connector().check((await editor.read()).apply_to(settings), "production")
    assert [(row.name, row.state) for row in rows[:3]] == [("Connection", "ok"), ("Reading", "ok"), ("Fixes", "ok")]
    assert f"connected the Kubernetes cluster production ({team.plane.url})" in announcements[0]
    stored = b"".join(path.read_bytes() for path in team.folder.glob("app.db*"))
    assert b"connected the Kubernetes cluster" in stored
    assert team.token not in repr((rows, announcements, stored))


async def test_a_failed_test_names_its_cause(stranger: Team) -> None:
    form, plane = Form(), stranger.plane
    make_certificate(stranger.folder, "-subj /CN=other")
    failures = {
        "cannot be reached from this server (Connection refused)": paste(
            plane, server=f"https://127.0.0.1:{free_port()}"
        ),
        "Print the kubeconfig again": paste(plane, **{"certificate-authority-data": encode(stranger.folder / "crt")}),
        "add `tls-server-name`": paste(plane, **{"tls-server-name": "other.test"}),
        "which have expired": paste(plane, {"token": "a-token-that-was-revoked"}),
        "may not list the deployments": paste(plane, {"token": stranger.token}),
    }
    for says, kubeconfig in failures.items():
        assert says in await form.refusal(namespaces=stranger.namespace, kubeconfig=kubeconfig)
    assert "has no namespace shpo" in await form.refusal(namespaces="shpo", kubeconfig=paste(plane))
    assert "not the name of a namespace" in await form.refusal(namespaces="../shop", kubeconfig=paste(plane))
    assert form.document == {}


@pytest.mark.parametrize("status", [307, 500])
async def test_the_token_follows_no_redirect_and_is_in_no_error(plane: ControlPlane, status: int) -> None:
    paths = []

    class Gateway(Handler):
        def do_GET(self) -> None:
            paths.append(self.path)
            self.answer(status, json.dumps({"message": f"cannot pass on {self.headers['Authorization']}"}).encode())

        def end_headers(self) -> None:
            self.send_header("Location", "/elsewhere")
            super().end_headers()

    with serving(Gateway, plane.folder) as port:
        said = await Form().refusal(namespaces="shop", kubeconfig=paste(plane, server=f"https://127.0.0.1:{port}"))
    assert paths == ["/apis"]
    assert ADMIN not in said
    assert ("does not answer as an API server" if status == 307 else "Bearer [hidden]") in said


async def test_an_admins_certificate_works_with_a_warning_and_leaves_no_file(stranger: Team, monkeypatch) -> None:
    form, folder, authority = Form(), stranger.folder, stranger.plane.folder / "tls"
    make_certificate(folder, f"-subj /CN=ana/O=system:masters -CA {authority}.crt -CAkey {authority}.key")
    (temporary := folder / "temporary").mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(temporary))
    user = {"client-certificate-data": encode(folder / "crt"), "client-key-data": encode(folder / "key")}
    tested = await form.connect(namespaces=stranger.namespace, kubeconfig=paste(stranger.plane, user))
    assert "can grant any role, change workloads in every namespace, read Secrets" in tested.rows[-1].detail
    assert (form.cluster.act_in, await asyncio.to_thread(os.listdir, temporary)) == ((), [])
    user["client-key-data"] = encode(authority.with_suffix(".key"))
    assert "with its key" in await form.refusal(namespaces=stranger.namespace, kubeconfig=paste(stranger.plane, user))


async def test_only_the_same_cluster_keeps_what_was_allowed(team: Team) -> None:
    form, plane = Form(), team.plane
    answers = {"namespaces": team.namespace, "fixes": "on", "kubeconfig": paste(plane)}
    await form.connect(**answers)
    form.document["clusters"]["production"] |= {"live": ["rollback"], "max_replicas": 5}

    renewed = await form.connect(**answers | {"kubeconfig": paste(plane, {"token": team.token})})
    assert form.cluster.token.get_secret_value() == team.token
    assert (form.cluster.live, form.cluster.max_replicas) == (("rollback",), 5)
    assert "The token expires" in renewed.rows[-1].detail
    assert "already connected as production" in await form.refusal(**answers, name="again")

    wider = answers | {"namespaces": f"{team.namespace} default"}
    question = await form.connect(**wider)
    assert (question.shown, form.cluster.act_in) == (f"{team.namespace}, default", (team.namespace,))
    await form.connect(**wider, confirmed=question.answer)
    assert (form.cluster.act_in, form.cluster.live) == ((team.namespace, "default"), ("rollback",))

    form.document["clusters"]["production"]["server"] = "https://old.test"
    question = await form.connect(**answers)
    assert question.shown == form.cluster.server == "https://old.test"
    await form.connect(**answers, confirmed=question.answer)
    assert (form.cluster.server, form.cluster.live, form.cluster.max_replicas) == (plane.url, (), 20)

    form.save(PLATFORM.load_connector().disconnect("production"))
    assert form.document == {}


async def test_a_server_in_a_pod_connects_its_own_cluster_without_a_kubeconfig(stranger: Team, monkeypatch) -> None:
    form, token = Form(), stranger.folder / "token"
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", stranger.plane.url.rpartition(":")[2])
    monkeypatch.setattr(service_account, "POD_TOKEN", token)
    monkeypatch.setattr("kubernetes.config.incluster_config.SERVICE_TOKEN_FILENAME", str(token))
    monkeypatch.setattr(
        "kubernetes.config.incluster_config.SERVICE_CERT_FILENAME", str(stranger.plane.folder / "tls.crt")
    )
    options = {"namespaces": stranger.namespace, "in_cluster": "on"}
    assert "serviceAccount.mountToken" in await form.refusal(**options)
    token.write_text(stranger.token)
    own = PLATFORM.load_connector()
    assert (own.option_fields[-1].name, own.option_fields[-1].default) == ("in_cluster", "on")
    (manifest,) = await own.build_instructions(form.context, options)
    assert "Secret" not in [item["kind"] for item in yaml.safe_load_all(manifest.file_text)]
    apply(manifest, stranger)
    until(lambda: stranger.may("list", "deployments"), "the role to take effect")
    await form.connect(**options)
    assert form.document == {"clusters": {"production": {"in_cluster": True, "namespaces": [stranger.namespace]}}}
    assert [row.state for row in await own.check(form.context.settings, "production")] == ["ok", "ok"]


async def test_a_missing_client_names_the_extra(monkeypatch) -> None:
    monkeypatch.setattr(connector, "find_spec", lambda _: None)
    assert "incident-commander[ai,kubernetes]" in await Form().refusal(namespaces="shop")
