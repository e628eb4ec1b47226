"""`init` saves what the Setup page saves, for every other command, and writes files that the product can load."""

import asyncio

import pytest
from typer.testing import CliRunner

from incident_commander.actions.policy_file import load_policy
from incident_commander.cli import command_line
from incident_commander.paging.matching import RouteCriteria
from incident_commander.paging.routes.routing_file import load_routing
from incident_commander.telemetry.topology_file import TopologyFile

ODD = 'a "b" [*]\\ é'


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("IC_DATA_DIR", raising=False)
    return lambda *words, typed="": CliRunner().invoke(command_line([words[0]]), words, input=typed)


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


def test_it_says_where_it_saves_and_whether_that_installation_is_new(run, tmp_path):
    new, again = (run("init", "--no-input").stdout for _ in range(2))
    assert f"There is no installation in the data folder {tmp_path / '.data'}, so a new one is created" in new
    assert "within seconds" not in new
    assert again.startswith(f"Settings are saved in the data folder {tmp_path / '.data'}.")
