"""`init` saves what the Setup page saves, for every other command, and writes files that the product can load."""

import asyncio
import json

import pytest
from typer.testing import CliRunner

from incident_commander.core.settings import read_settings
from incident_commander.core.telemetry import Inference, Service, Topology
from incident_commander.fixes.policy.policy_file import load_policy
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.oncall.routes.routing_file import load_routing
from incident_commander.oncall.routes.stored import RoutesVersion, encrypt_route_versions, write_routes
from incident_commander.server.cli import build_command_line
from incident_commander.server.operating.saved_settings import open_existing_database
from incident_commander.telemetry.sources import Sources
from incident_commander.telemetry.topology_file import TopologyFile
from incident_commander.web.setup.starter_files import build_starter_files

from .discovered import SHOP, Discovered

ODD = 'a "b" [*]\\ é'


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("IC_DATA_DIR", raising=False)
    return lambda *words, typed="": CliRunner().invoke(build_command_line([words[0]]), words, input=typed)


@pytest.mark.usefixtures("processes")
def test_options_save_connections_that_survive_a_restore(run, tmp_path, monkeypatch, prometheus, receiver):
    (tmp_path / "token").write_text("s3cret\n")
    options = ("--prometheus-url", prometheus.url, "--prometheus-token", "@token", "--service", ODD)
    done = run("init", *options, "--notify-url", f"{receiver.webhook}/s3cret", "--notify-url", "nothing://s3cret")
    assert (done.exit_code, "not a supported notification URL" in done.stderr) == (1, True)

    assert {rule.decision for rule in load_policy(tmp_path / "policy.toml").rules} == {"needs_approval"}
    odd, checkout, _, others = load_routing(tmp_path / "routes.toml").routes
    assert (odd.covers(RouteCriteria("high", (ODD,)), None), checkout.services, others.is_for_all) == (
        True,
        ("checkout",),
        True,
    )
    topology = asyncio.run(TopologyFile(tmp_path / "topology.toml").topology())
    assert (topology.calls, topology.services[-1].kind) == ((("checkout", "orders-db"),), "database")

    assert run("backup", "backup.zip").exit_code == run("restore", "backup.zip", "--into", "restored").exit_code == 0
    monkeypatch.setenv("IC_DATA_DIR", "restored")
    (tmp_path / ".env").write_text("\n".join(line for line in done.stdout.splitlines() if line.startswith("IC_")))
    doctor, settings, notify = run("doctor").output, run("settings").output, run("notify", "test", "webhook").output
    assert all(name in doctor for name in ("Prometheus 127.0.0.1", "policy.toml", "would notify Webhook"))
    assert "IC_PROMETHEUS_TOKEN = (saved in the database, not shown)" in settings
    assert (notify, len(receiver.posted("/s3cret"))) == ("delivered  Webhook\n", 2)
    assert prometheus.credentials() == {"Bearer s3cret"}
    assert "s3cret" not in done.output + doctor + settings


def test_no_routes_file_is_offered_in_place_of_saved_routes(run, tmp_path):
    assert "IC_NOTIFY_FILE=" in run("init", "--no-input", "--service", "cart").stdout
    (tmp_path / "routes.toml").unlink()
    routes = {"people": {"ben": {"notify": "json://127.0.0.1:9/ben"}}, "routes": [{"notify": "ben"}]}

    async def save():
        async with open_existing_database(read_settings()) as database, database.write() as unit:
            await write_routes(unit, 1, encrypt_route_versions(database, [RoutesVersion(routes)]))

    asyncio.run(save())
    printed = run("init", "--no-input", "--service", "cart", "--overwrite").stdout

    assert "it would replace the on-call routes that are already saved" in printed
    assert "IC_TOPOLOGY_FILE=" in printed
    assert "IC_NOTIFY_FILE=" not in printed
    assert not (tmp_path / "routes.toml").exists()


def test_questions_are_repeated_after_a_failure_and_no_file_is_replaced_unasked(run, tmp_path, prometheus, receiver):
    for name in ("routes.toml", "policy.toml"):
        (tmp_path / name).write_text("mine")
    answers = (f"{prometheus.url}/other", "", "", prometheus.url, "ana", "s3cret", receiver.webhook, "", "y", "")
    done = run("init", typed="\n".join(answers) + "\n")
    assert (done.exit_code, "Nothing was saved." in done.stderr, "s3cret" in done.output) == (0, True, False)
    assert "Found 2 services: checkout, orders-db." in done.stdout
    assert [(tmp_path / name).read_text() == "mine" for name in ("routes.toml", "policy.toml")] == [False, True]
    assert "policy.toml exists and was not changed" in run("init", "--no-input").stdout
    assert run("init", "--no-input", "--overwrite").exit_code == 0
    assert load_policy(tmp_path / "policy.toml").name == "starter"


@pytest.mark.parametrize(("answer", "said"), [("y", "The services are confirmed."), ("n", "Correct topology.toml")])
def test_the_graph_is_printed_for_confirmation_and_written_with_its_reasons(run, tmp_path, monkeypatch, answer, said):
    sources = Sources(every=(Discovered(),), topology=(Discovered(),))
    monkeypatch.setattr("incident_commander.server.connections.create_configured_sources", lambda *_: sources)
    printed = run("init", typed=f"\n\n{answer}\n").stdout
    assert all(each in printed for each in ("Found 4 services", "Calls: db, cache (assumed).", "your policy", said))
    web = json.loads(run("doctor", "--services", "--json").stdout)["services"][-1]
    assert ("It counts queries." in [each["reason"] for each in web["inferred"]]) == (answer == "n")

    text, stated = (tmp_path / "topology.toml").read_text(), TopologyFile(tmp_path / "topology.toml").stated
    assert '  "web -> db",  # It counts queries.\n  # "web -> cache",  # Assumed: It is the only cache.\n' in text
    assert (stated.calls, stated.not_services) == (SHOP.calls[:2], ("blackbox",))
    assert stated.services[-1] == Service(name="web", kind="api", runs_on=("host-1",), aliases=("shop.example.com",))


def test_no_name_or_reason_breaks_out_of_the_topology_file(tmp_path):
    odd = 'x"\n[services.added]\nlogs = "/var/log/*"\r\x1b[2J\x9b\x7f\ud800'
    topology = Topology.model_construct(
        services=(
            Service.model_construct(name=ODD, kind="api", runs_on=(odd, "#"), aliases=(odd, "A, B", "shared")),
            Service(name="a, b", kind="api", aliases=("SHARED",)),
        ),
        calls=((ODD, odd), (ODD, "a, b"), (ODD, "db")),
        not_services=(odd,),
        inferred=(Inference.model_construct(service=ODD, about="call", value="db", reason=odd),),
    )
    text = build_starter_files([ODD, odd, "a, b"], topology)[1].text
    (tmp_path / "topology.toml").write_text(text)
    file = TopologyFile(tmp_path / "topology.toml")
    assert all(map(str.isprintable, text.split("\n")))
    assert (list(file.services), file.stated.calls) == ([ODD, "a, b"], ((ODD, "db"),))
    assert (file.services[ODD].runs_on, file.services[ODD].aliases) == (("#",), ("shared",))


def test_it_says_where_it_saves_and_whether_that_installation_is_new(run, tmp_path):
    new, again = (run("init", "--no-input").stdout for _ in range(2))
    assert f"There is no installation in the data folder {tmp_path / '.data'}, so a new one is created" in new
    assert "within seconds" not in new
    assert again.startswith(f"Settings are saved in the data folder {tmp_path / '.data'}.")
