"""On an installation that has run before, only the database, the key and the access settings prevent a start."""

import asyncio
import contextlib
import json
import os
import socket
import subprocess
import sys
from pathlib import Path

import httpx
import pytest

from incident_commander.bench.chaos.servers import open_http_receiver
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.core.store import DatabaseUnusable, upgrade_schema
from incident_commander.core.store.dialect import create_migration_engine
from incident_commander.fixes.policy.gate import Gate, Unauthorised
from incident_commander.oncall.routes.routing_file import RoutingError
from incident_commander.server.composition import build_commander, open_worker
from incident_commander.server.operating import startup
from incident_commander.server.operating.parts import ESSENTIAL, PARTS
from incident_commander.server.operating.startup import prepare_start, read_server_settings, wait_for_port
from incident_commander.web.views.setup.fixes import build_fixes_step
from tests import http_client
from tests.core.store.databases import migrate_from_template
from tests.fixes import sites
from tests.forked import ForkedGroup
from tests.http_server import QuietHandler, http_server
from tests.incidents.serving import post
from tests.plugins.conftest import install  # noqa: F401 - a fixture
from tests.postgres import POSTGRESQL

from .test_broken_parts import CRITICAL, get, until

pytestmark = pytest.mark.usefixtures("long_computation")

NONSENSE = "= [ nonsense\n"
NOWHERE = "http://127.0.0.1:1"
FOLDERS = {"data_dir", "cache_dir", "archive_dir", "recordings_dir"}
"""The folders that Incident Commander fills itself."""
FILES = [
    *(name for name, field in Settings.model_fields.items() if "Path" in str(field.annotation) and name not in FOLDERS),
    "repositories",
]
SENDER = """
name = "Probes"
recognise = ["probe.id"]
expires_after = "4h"
resolves = false
alert = { title = "probe.label", severity = "'critical'" }
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("IC_DATA_DIR", str(tmp_path / "data"))
    monkeypatch.setenv("IC_ALERT_ACCESS", "anybody")
    monkeypatch.setenv("IC_ANONYMOUS", "viewer")
    monkeypatch.setattr(startup, "RETRY_SECONDS", 0.01)
    monkeypatch.setattr("incident_commander.server.cli.worker.configure_logs", lambda _: None)


@pytest.fixture
def has_run():
    leave_traces_of_a_start()


def leave_traces_of_a_start():
    write("data/installation-id", "earlier")
    migrate_from_template(url := Settings().resolved_database_url())
    with create_migration_engine(url).begin() as connection:
        connection.exec_driver_sql("INSERT INTO named_values VALUES ('readiness', '{}')")


@pytest.fixture
def quick_looks(monkeypatch):
    async def idle(self, started):
        self._has_started.set()
        started()

    monkeypatch.setattr("incident_commander.server.composition.optional.Investigations._run", idle)
    monkeypatch.setattr("incident_commander.incidents.workers.Workers.warm", lambda _: asyncio.sleep(0))
    monkeypatch.setattr("incident_commander.core.configuration.watcher.LOOK_SECONDS", 0.05)
    monkeypatch.setattr("incident_commander.core.configuration.section_files.SETTLE_SECONDS", 0.05)
    monkeypatch.setattr("incident_commander.server.composition.optional.FILE_SETTLE_SECONDS", 0)


def write(name, text):
    Path(name).parent.mkdir(exist_ok=True)
    Path(name).write_text(text)


def start(**variables):
    """The settings with which a server starts."""
    with pytest.MonkeyPatch.context() as patch:
        for name, value in variables.items():
            patch.setenv(f"IC_{name.upper()}", value)
        return prepare_start(*read_server_settings())


@contextlib.asynccontextmanager
async def server(**variables):
    async with open_worker(build_commander(start(**variables))) as serving:
        yield serving


def write_routes(port):
    write("routes.toml", f'people.ana.notify = "json://127.0.0.1:{port}/token"\n[[routes]]\nnotify = "ana"')
    return "routes.toml"


async def problems(serving):
    rows = (await get(serving, "/health"))["dependencies"]
    return {row["name"]: row["detail"] for row in rows if row["state"] in ("down", "degraded")}


async def reported(serving, name, text):
    """Wait until /health says this about a part. None waits until it has no problem."""

    async def is_said():
        detail = (await problems(serving)).get(name)
        return detail is None if text is None else text in (detail or "")

    await until(is_said)


async def send(serving, path, body):
    async with httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://localhost") as client:
        return await client.post(path, json=body)


def test_every_setting_is_essential_or_in_exactly_one_part():
    assert sorted([*ESSENTIAL, *(name for part in PARTS for name in part.settings)]) == sorted(Settings.model_fields)


@pytest.mark.parametrize("name", [name for name in FILES if name != "notify_file"])
@pytest.mark.parametrize("file", ["broken.toml", "missing.toml"])
def test_a_broken_file_prevents_only_the_first_start(command, name, file):
    write("broken.toml", NONSENSE)
    status, said = command("worker", **{f"IC_{name.upper()}": file})
    assert (status, file in said) == (2, True)
    write("data/installation-id", "earlier")
    assert file in start(**{name: file}).switched_off(name).reason


@pytest.mark.usefixtures("has_run")
def test_a_server_is_built_although_every_other_setting_is_wrong():
    wrong = {name: "wrong [value" for name in Settings.model_fields if name not in ESSENTIAL}
    wrong |= {"notify_file": write_routes(1), "cache_dir": "cache"}
    settings = start(**wrong)
    text = [name for name, field in Settings.model_fields.items() if field.annotation is str and not field.metadata]
    accepted = {name for name in wrong if not settings.switched_off(name)} - {*text, *FOLDERS, "notify_file"}
    assert accepted == {"pagerduty_api_token"}
    commander = build_commander(settings)
    assert commander.notifications.routing.person("ana")
    assert (commander.executor, commander.model.services, commander.queues.list_states()) == (None, None, ())
    assert (settings.memory, settings.alert_expiry_hours, settings.retention_days) == ("off", 0, None)
    with pytest.raises(Exception, match="IC_VOTER_KEYS"):
        commander.voters.public_keys()
    assert not Path("data/keys").exists()


@pytest.mark.usefixtures("has_run")
@pytest.mark.parametrize(
    "wrong",
    [
        {"anonymous": "nobody"},
        {"alert_secrets": "{"},
        {"alert_secrets": '{"a": "short"}'},
        {"sns_topics": "arn"},
        {"pagerduty_routing_keys": "key"},
        {"trusted_proxies": '["proxy"]'},
        {"public_url": "ftp://"},
        {"secret_key": "file:missing"},
    ],
)
def test_wrong_access_settings_and_keys_always_prevent_a_start(wrong):
    with pytest.raises(BadSettings, match=f"IC_{next(iter(wrong)).upper()}"):
        start(**wrong)


@pytest.mark.usefixtures("has_run")
def test_one_wrong_entry_leaves_the_others_on_and_secrets_are_not_repeated():
    queue = "https://sqs.eu-west-1.amazonaws.com/111122223333/alerts"
    urls = ["json://127.0.0.1:1", "nothing://hunter2"]
    settings = start(notify_urls=json.dumps(urls), sqs_queue_urls=json.dumps(["a", queue]), heartbeat_url="hunter2")
    assert (settings.notify_urls, settings.sqs_queue_urls) == (urls[:1], [queue])
    assert "hunter2" not in repr([settings.switched_off(name) for name in ("notify_urls", "heartbeat_url")])


@pytest.mark.usefixtures("has_run")
def test_a_server_that_could_page_nobody_does_not_start():
    with pytest.raises(RoutingError, match=r"missing\.toml"):
        start(notify_file="missing.toml")
    with pytest.raises(BadSettings, match="IC_NOTIFY_URLS is not JSON"):
        start(notify_urls="json://127.0.0.1:1")


@pytest.mark.parametrize("kind", ["sqlite", POSTGRESQL])
def test_a_database_on_which_a_server_has_run_counts_even_with_an_empty_data_folder(request, kind):
    url = "sqlite:///shared.db" if kind == "sqlite" else request.getfixturevalue("postgres").database("template0")
    upgrade_schema(url)
    with pytest.raises(BadSettings, match="IC_MEMORY"):
        start(database_url=url, memory="all")
    with create_migration_engine(url).begin() as connection:
        connection.exec_driver_sql("""INSERT INTO named_values VALUES ('leader', '{"at": "2026-01-01T00:00:00Z"}')""")
    assert start(database_url=url, memory="all").memory == "off"


@pytest.mark.usefixtures("quick_looks")
async def test_routes_names_and_urls_fall_back_to_the_last_good_ones_and_routes_recover(tmp_path):
    received = []
    with open_http_receiver(received) as port:
        write("topology.toml", 'services.billing = { aliases = ["billing-v2"], logs = "*.log" }')
        routes = f'people.ana.notify = "json://127.0.0.1:{port}/hunter2"\n[[routes]]\nservices = ["billing"]\n'
        write("routes.toml", routes := routes + 'notify = "ana"\n[[routes]]\nnotify = []')
        files = {"notify_file": "routes.toml", "topology_file": "topology.toml"}
        async with server(**files, notify_urls='["json://127.0.0.1:1"]'):
            pass
        assert not any(b"hunter2" in file.read_bytes() for file in (tmp_path / "data").glob("*.db*"))
        write("routes.toml", NONSENSE)
        os.remove("topology.toml")
        assert start(**files, notify_urls="[").notify_urls == ["json://127.0.0.1:1"]

        async with server(**files) as serving:
            await post(serving, CRITICAL | {"service": "billing-v2"})
            await until(lambda: any(b"DiskFull" in body for body in received))
            await reported(serving, "topology file", "Its last valid service names apply")
            await reported(serving, "routes", "routes.toml")
            write("routes.toml", routes.replace("ana", "ben"))
            await reported(serving, "routes", None)
            await until(lambda: serving.notifications.routing.person("ben"))


@pytest.mark.usefixtures("quick_looks", "has_run")
async def test_a_policy_that_breaks_is_reported_and_allows_no_new_action_until_it_is_repaired():
    received, place, policy = [], sites.Place(), 'name = "shop"'
    write("policy.toml", policy)
    held, plan = sites.incident(), sites.SCALE
    certificate = sites.certify(plan, held)
    with open_http_receiver(received) as port:
        variables = {"notify_file": write_routes(port), "policy_file": "policy.toml"}
        async with server(**variables) as serving:
            gate = Gate(sites.CATALOGUE, sites.prove, sites.MemoryRegister(), serving.parts.why_no_actions)
            await gate.execute(plan, certificate, held, place, "first")
            write("policy.toml", NONSENSE)
            await reported(serving, "policy", "No new action can run")
            assert (await get(serving, "/health/ready"))["ready"]
            await until(lambda: any(b"not working: policy" in body for body in received))
            with pytest.raises(Unauthorised, match="the policy cannot be used"):
                await gate.execute(plan, certificate, held, place, "second", approval=sites.approval(plan))
            await gate.undo(plan, certificate, held, place, "undo")
            assert place.executor.done == [plan.action, plan.undo]
            ordered = await serving.stages.gate.decide(held, plan, place, ordered=True)
            assert (ordered.decision, "the policy cannot be used" in ordered.reason) == ("deny", True)
            assert "policy.toml" not in ordered.reason + (await build_fixes_step(serving.operations)).status
            write("policy.toml", policy)
            await reported(serving, "policy", None)
            assert not serving.parts.why_no_actions()

        os.remove("policy.toml")
        async with server(**variables) as serving:
            await reported(serving, "policy", "The corrected file applies without a restart")
            assert "the policy cannot be used" in (await serving.stages.gate.decide(held, plan, place)).reason
            write("policy.toml", policy)
            await reported(serving, "policy", None)
            assert (serving.parts.why_no_actions(), serving.sources.environment.policy.name) == ("", "shop")


@pytest.mark.usefixtures("quick_looks", "has_run")
async def test_a_problem_is_reported_once_until_it_has_been_corrected():
    received = []

    def count(text):
        return sum(text.encode() in body for body in received)

    with open_http_receiver(received) as port:
        for wrong, subject in (
            ({"memory": "all", "status_file": "missing"}, "status page, memory"),
            ({"memory": "all", "log_level": "loud"}, "IC_LOG_LEVEL"),
            ({"memory": "all", "status_file": "missing"}, "status page"),
        ):
            async with server(notify_file=write_routes(port), **wrong):
                await until(lambda subject=subject: count(f'not working: {subject}"'))
    assert count("- memory: ") == 1


@pytest.mark.usefixtures("quick_looks", "has_run")
async def test_the_sender_of_a_broken_file_is_asked_to_retry_and_other_senders_are_not():
    write("senders/probes.toml", SENDER)
    write("senders/pings.toml", SENDER.replace("probe", "ping") + NONSENSE)
    async with server(alert_senders="senders") as serving:
        bodies = [{"probe": {"id": 1, "label": "Slow"}}, {"name": "Disk", "severity": "low"}]
        bodies += [{"ping": {"id": 1}}, {"ping": 1, "name": "Slow", "severity": "low"}]
        answers = [await send(serving, "/api/alerts/generic", body) for body in bodies]
        assert [answer.status_code for answer in answers] == [200, 200, 503, 503]
        assert answers[-1].headers["Retry-After"]


@pytest.mark.usefixtures("quick_looks", "has_run")
async def test_a_broken_plugin_is_reported_and_wrong_plugin_settings_enable_none(install):  # noqa: F811
    install("alert_sources", "raise ImportError('no client')")
    received = []
    with open_http_receiver(received) as port:
        async with server(notify_file=write_routes(port)):
            await until(lambda: any(b"not working: plugin acme" in body for body in received))
    async with server(disabled_plugins="acme") as serving:
        assert (await send(serving, "/api/alerts/acme", {})).status_code == 503


@pytest.mark.usefixtures("quick_looks")
async def test_health_reports_the_files_that_the_next_start_needs():
    write("key", "k" * 40)
    async with server(secret_key=f"file:{os.getcwd()}/key") as serving:
        for name, file, text, said in (
            ("settings", ".env", "IC_BROWSER_EDITING=nobody", "IC_BROWSER_EDITING is 'nobody'"),
            ("secret key", "key", "x" * 40, "another key"),
            ("operator token", "data/keys/operator-token.json", "{", "valid token hash"),
        ):
            write(file, text)
            await reported(serving, name, said)
        os.remove(".env")
        await reported(serving, "settings", None)


def test_a_secret_that_is_unavailable_is_read_again_but_a_refusal_is_final(command, monkeypatch):
    statuses = []

    class SecretsManager(QuietHandler):
        def do_POST(self):
            self.rfile.read(int(self.headers["Content-Length"]))
            status = statuses.pop(0)
            body = {200: {"SecretString": "s" * 40}, 400: {"__type": "ResourceNotFoundException"}}.get(status, {})
            self.send_response(status)
            self.send_header("Content-Length", str(len(json.dumps(body))))
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())

    with http_server(SecretsManager) as url:
        aws = {"ENDPOINT_URL": url, "ACCESS_KEY_ID": "a", "SECRET_ACCESS_KEY": "b", "DEFAULT_REGION": "eu-west-1"}
        for name, value in aws.items():
            monkeypatch.setenv(f"AWS_{name}", value)
        statuses += [503] * 4 + [200]
        start(secret_key="secretsmanager:briefly-unavailable")
        assert not statuses
        statuses.append(400)
        assert command("worker", IC_SECRET_KEY="secretsmanager:deleted")[0] == 2


def test_a_start_waits_for_a_database_that_is_not_reachable_yet(monkeypatch):
    class Waited(Exception):
        pass

    def stop(seconds):
        raise Waited

    monkeypatch.setattr(startup.time, "sleep", stop)
    with pytest.raises(Waited):
        start(database_url="postgresql://ic@127.0.0.1:1/ic", memory="all")
    write("text.db", "not a database" * 100)
    with pytest.raises(DatabaseUnusable):
        start(database_url="sqlite:///text.db", memory="all")


@pytest.mark.usefixtures("has_run")
def test_a_restart_waits_for_its_port(port, monkeypatch):
    with socket.create_server(("127.0.0.1", port)) as taken:
        monkeypatch.setattr(startup.time, "sleep", lambda _: taken.close())
        assert wait_for_port(start(port=str(port))) == ""


@pytest.mark.usefixtures("has_run")
def test_up_gets_past_broken_parts_and_a_taken_port_lets_systemd_try_again(command, port, monkeypatch):
    monkeypatch.setattr(startup, "PORT_WAIT_SECONDS", 0)
    with socket.create_server(("127.0.0.1", port)):
        status, said = command("up", IC_POLICY_FILE="missing", IC_MEMORY="all")
    assert (status, "cannot serve on port" in said) == (1, True)


@pytest.mark.full
@pytest.mark.usefixtures("has_run", "processes")
def test_the_hosted_app_loads_without_its_broken_parts():
    code = "from incident_commander.incident_commander import commander; print(*commander.parts.list_problems())"
    environment = dict(os.environ, IC_POLICY_FILE="missing", IC_MEMORY="all")
    done = subprocess.run([sys.executable, "-c", code], env=environment, capture_output=True, text=True, check=False)
    assert done.stdout.split()[-2:] == ["policy", "memory"], done.stderr


@pytest.mark.full
@pytest.mark.usefixtures("processes")
def test_a_worker_with_every_file_broken_pages_and_notifies_the_admins_once(tmp_path, port):
    received, url = [], f"http://127.0.0.1:{port}"

    def is_ready():
        with contextlib.suppress(httpx.TransportError):
            return http_client.get(f"{url}/health/ready").json()["leader"]

    def find(text):
        return [body for body in received if text.encode() in body]

    @contextlib.contextmanager
    def worker(**variables):
        environment = dict(os.environ, IC_PORT=str(port)) | variables
        log = tmp_path / "log"
        with ForkedGroup(["incident_commander", "worker"], log=log, env=environment, cwd=tmp_path) as group:
            group.wait_until(is_ready, 120, "the worker")
            yield group

    def page(group, name):
        alert = {"name": name, "service": name, "severity": "critical"}
        assert http_client.post(f"{url}/api/alerts/generic", json=alert).is_success
        group.wait_until(lambda: find(name), 120, "the page")

    with open_http_receiver(received) as receiving:
        with worker(IC_NOTIFY_FILE=write_routes(receiving)):
            pass
        write("routes.toml", NONSENSE)
        broken = {f"IC_{name.upper()}": "routes.toml" for name in FILES} | {"IC_LOG_LEVEL": "loud"}
        names = [part.name for part in PARTS if not {*FILES, "log_level"}.isdisjoint(part.settings)]
        with worker(**broken) as group:
            page(group, "DiskFull")
            (notice,) = group.wait_until(lambda: find("is not working"), 120, "the notice")
            rows = {row["name"]: row["state"] for row in http_client.get(f"{url}/health").json()["dependencies"]}
            assert [name for name in names if f"- {name}: ".encode() not in notice or rows[name] == "ok"] == []
        with worker(**broken, IC_MEMORY="all") as group:
            group.wait_until(lambda: find("is not working: memory"), 120, "the second notice")
        assert len(find("- policy: ")) == 1


@pytest.mark.usefixtures("processes", "has_run")
def test_doctor_fails_for_every_broken_file(command):
    files = {f"IC_{name.upper()}": f"{name}.missing" for name in FILES if name != "runbooks_dir"}
    status, output = command("doctor", "--json", **files)
    down = " ".join(row["detail"] for row in json.loads(output)["checks"] if row["result"] == "down")
    assert (status, [file for file in files.values() if file not in down]) == (1, [])
