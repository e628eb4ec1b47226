"""The example plugin, installed with pip, in a whole server and behind the gate."""

import json
import os
import re
import runpy
import subprocess
import sys
import sysconfig
from dataclasses import replace

import httpx
import pytest

from incident_commander.core.ports import ActionFailed
from incident_commander.fixes.policy.gate import StoppedByKillSwitch, Unauthorised, Uncertified
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.server.connections import executor_of

from .. import http_client
from ..core.store.databases import sqlite_home
from ..fixes import sites
from ..incidents.people import test_orders as orders
from ..incidents.scripted import CATALOGUE, SCALED, scripted_incident
from ..incidents.serving import commander, handed_over
from ..running import REPOSITORY, TRUSTED_NETWORK, ProcessGroup
from .conftest import EXAMPLE, WEBHOOK

SECRET = "a-long-secret-of-the-sender-0123456789"


@pytest.mark.usefixtures("processes")
async def test_its_alert_is_diagnosed_from_its_telemetry_by_its_rule(example, spool, settings, tmp_path):
    given = settings(plugin_options={"spool": {"folder": str(spool)}}, alert_secrets={"spool": SECRET})
    chosen = {"plugin_options": given.plugin_options, "alert_secrets": given.alert_secrets}
    async with commander(sqlite_home(tmp_path), **chosen) as serving:
        client = httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://127.0.0.1")
        assert (await client.post("/api/alerts/spool", json=WEBHOOK)).status_code == 401
        client.headers["Authorization"] = f"Bearer {SECRET}"
        (outcome,) = (await client.post("/api/alerts/spool", json=WEBHOOK)).json()["outcomes"]
        record = await handed_over(serving, outcome["incident_id"])
        cause = record.newest_investigation.diagnosis.hypotheses[0]
        assert (cause.service, cause.fault) == ("mailer", "queue_backlog")
        (evidence,) = (each for each in cause.evidence if each.rule == "plugin:spool")
        assert (evidence.weight, evidence.what) == (3.0, "The waiting jobs of mailer rose from 10 to 820.")
        assert "Plugin spool" in evidence.provenance.source

        await client.post("/api/alerts/spool", json=WEBHOOK | {"state": "ok"})
        async with serving.database.read() as unit:
            assert [each.status for each in await unit.alerts.of_incident(record.incident.id)] == ["resolved"]
        rows = [row for row in (await client.get("/health")).json()["dependencies"] if "plugin spool" in row["name"]]
        assert [row["state"] for row in rows] == ["ok"] * 4


def test_its_own_contract_tests_pass(example, spool):
    tests = runpy.run_path(str(EXAMPLE / "tests/test_contracts.py"))
    names = [name for name in tests if name.startswith("test_")]
    assert len(names) == 5
    for name in names:
        tests[name](*[{"folder": str(spool)}] * tests[name].__code__.co_argcount)


def test_the_guide_shows_its_code():
    code = "\n".join(path.read_text() for path in EXAMPLE.rglob("*") if path.suffix in (".py", ".toml"))
    guide = (REPOSITORY / "docs/development/plugins.md").read_text()
    blocks = re.findall(r"(?ms)^```(?:python|toml)\n(.*?)^```", guide)
    assert len(blocks) >= 5
    assert [block for block in blocks if block not in code] == []


@pytest.fixture
async def at(example, spool, settings, tmp_path):
    """An incident with a certified plan to scale `orders` out, which the plugin may really do."""
    given = settings(plugin_options={"spool": {"folder": str(spool)}}, plugin_live_actions={"spool": ["scale_out"]})
    async with scripted_incident(tmp_path) as incident:
        incident.executor = executor_of(given, CATALOGUE, incident.database, incident.clock)
        yield incident


def workers(spool) -> int:
    return int((spool / "orders/workers").read_text())


async def test_the_gate_refuses_without_a_certificate_a_policy_or_with_the_kill_switch_on(at, spool):
    place, plan, incident = sites.Place(executor=at.executor), sites.SCALE, sites.incident()
    stopped = sites.MemoryRegister()
    stopped.pages.switch = sites.ON
    for error, register, certificate, site in (
        (Uncertified, None, None, place),
        (Uncertified, None, sites.certify(sites.RESTART), place),
        (Unauthorised, None, sites.certify(plan), replace(place, policy=DenyAll())),
        (Unauthorised, None, sites.certify(plan), replace(place, policy=sites.says("needs_approval"))),
        (StoppedByKillSwitch, stopped, sites.certify(plan), place),
    ):
        with pytest.raises(error):
            await sites.gate(register).execute(plan, certificate, incident, site, "key")
        assert workers(spool) == 2
    for repeated in (False, True):
        receipt = await sites.gate().execute(plan, sites.certify(plan), incident, place, "key")
        assert (receipt.applied, receipt.repeated, workers(spool)) == (True, repeated, 4)


async def test_an_order_runs_only_if_it_was_signed_here(at, spool):
    order = await orders.give(at)
    with pytest.raises(Uncertified):
        await orders.through_the_gate(at, order.model_copy(update={"by": "Someone else"}))
    assert workers(spool) == 2
    await orders.alert_is(at, "firing")
    record = await at.run("deliberate", "authorise", "execute")
    assert (record.ballots, workers(spool)) == ((), 4)


async def test_an_action_that_does_not_help_is_rolled_back(at, spool):
    await at.run("execute")
    assert workers(spool) == 4
    record = await at.run("verify")
    assert not all(outcome.met for outcome in record.check_outcomes)
    assert (record.incident.status, workers(spool)) == ("escalated", 2)


async def test_a_change_by_someone_else_is_not_rolled_back(at, spool):
    await at.executor.execute(SCALED, "key")
    (spool / "orders/workers").write_text("9")
    with pytest.raises(ActionFailed, match="someone else has changed"):
        await at.executor.execute(CATALOGUE.undo(SCALED), "key/undo")
    assert workers(spool) == 9


async def test_an_action_is_a_dry_run_until_it_is_enabled(at, spool, settings):
    executor = executor_of(settings(plugin_options={"spool": {"folder": str(spool)}}), CATALOGUE, at.database, at.clock)
    receipt = await executor.execute(SCALED, "key")
    assert (receipt.ended, workers(spool)) == ("dry_run", 2)
    assert 'from {"workers": 2} to {"workers": 4}' in receipt.detail


async def test_it_gets_only_the_actions_that_the_resources_file_does_not_cover(at, spool, settings, tmp_path, port):
    resources = tmp_path / "resources.toml"
    resources.write_text(
        f'[[resources]]\nservice = "mailer"\ntype = "webhook"\nurl = "https://127.0.0.1:{port}"\nsecret = "ops"\n'
        'actions = ["scale_out"]\n'
    )
    plugin = {"plugin_options": {"spool": {"folder": str(spool)}}, "plugin_live_actions": {"spool": ["scale_out"]}}
    executor = executor_of(settings(resources_file=resources, **plugin), CATALOGUE, at.database, at.clock)
    with pytest.raises(ActionFailed, match="IC_RUNBOOK_SECRETS"):
        await executor.execute(CATALOGUE.action("scale_out", "mailer"), "other")
    assert (await executor.execute(SCALED, "key")).applied
    assert (await executor.execute(CATALOGUE.undo(SCALED), "key/undo")).applied
    assert workers(spool) == 2
    await executor.close()


@pytest.mark.full
@pytest.mark.usefixtures("processes")
def test_it_works_from_its_wheel_next_to_ours_outside_the_checkout(tmp_path, spool, port):
    wheels, venv, folder = tmp_path / "wheels", tmp_path / "venv", tmp_path / "empty"
    folder.mkdir()
    options = json.dumps({"spool": {"folder": str(spool)}})
    env = {"PATH": os.defpath, "HOME": str(tmp_path), "IC_PLUGIN_OPTIONS": options, "IC_PORT": str(port)}
    env |= TRUSTED_NETWORK

    def run(*command, cwd=folder) -> str:
        done = subprocess.run(command, cwd=cwd, env=env, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    for project in (REPOSITORY, EXAMPLE):
        run(sys.executable, "-m", "hatchling", "build", "--target", "wheel", "--directory", wheels, cwd=project)
    run(sys.executable, "-m", "venv", "--without-pip", venv)
    run(sys.executable, "-m", "pip", "--python", venv, "install", "--no-deps", "--no-index", *wheels.iterdir())
    # The libraries are borrowed. Python reads no .pth file of that folder, so the checkout stays out of reach.
    (packages,) = venv.glob("lib/*/site-packages")
    (packages / "libraries.pth").write_text(sysconfig.get_path("purelib"))
    python, command, url = venv / "bin/python", venv / "bin/incident-commander", f"http://127.0.0.1:{port}"
    assert run(python, "-c", "import incident_commander as it; print(it.__file__)").startswith(str(venv))
    tests = folder / "test_contracts.py"
    tests.write_text((EXAMPLE / "tests" / tests.name).read_text())
    assert "5 passed" in run(python, "-m", "pytest", tests)

    with ProcessGroup([str(command), "worker"], log=tmp_path / "log", cwd=folder, env=env) as server:
        server.wait_until(lambda: http_client.get(f"{url}/health/ready").is_success, 300, "the server")
        (outcome,) = http_client.post(f"{url}/api/alerts/spool", json=WEBHOOK).json()["outcomes"]
        incident = f"{url}/api/incidents/{outcome['incident_id']}"
        server.wait_until(
            lambda: "The waiting jobs of mailer rose" in http_client.get(incident).text, 300, "the diagnosis"
        )
        rows = {row["name"]: row["result"] for row in json.loads(run(command, "doctor", "--json"))["checks"]}
    assert [result for name, result in rows.items() if name.startswith("plugin spool")] == ["valid"] * 4
    assert rows["Plugin spool"] == "ok"
