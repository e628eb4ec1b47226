"""The checks of an account name the cause of each fault, from a live account, from an export, and without an alert."""

import json
import shlex
from dataclasses import replace
from pathlib import Path

import pytest
from typer.testing import CliRunner

from incident_commander.fixes.agents import diagnosis as agent
from incident_commander.incidents.export.case_secrets import hide_case_secrets
from incident_commander.server.cli import build_command_line
from incident_commander.telemetry.case_folder import CaseAlert, CaseFolder, read_case
from incident_commander.telemetry.case_folder.writing import write_case
from tests.fixes.agents.shop import Shop
from tests.fixes.from_model.test_model_fixes import listed

from .reading import diagnosed, use_credentials_of

pytestmark = pytest.mark.loopback

IN_CI = {
    "security-group": "web cannot reach orders-db on port 5432: terraform removed that rule from the security group",
    "iam-permission": "cart-api is not authorized to perform dynamodb:PutItem on shop-prod-carts",
    "task-out-of-memory": "github-actions changed memory from 2048 to 512",
    "reserved-concurrency": "jonas changed ReservedConcurrentExecutions from 100 to 3",
    "secret-rotated": "web still uses the old value",
    "wrong-database-host": "github-actions changed web.DB_HOST from",
    "dynamodb-outage": "AWS reports an outage of dynamodb",
}
"""One fault for each check and for each source of an earlier value, with words that its defect must contain."""


def is_right(lab, shop, name, diagnosis):
    marks = lab.run.judge(lab.faults[name], shop, {"diagnosis": diagnosis.model_dump(mode="json"), "events": []})
    return marks["reason"] if lab.faults[name].services else not marks["wrong_and_sure"]


@pytest.mark.parametrize("name", IN_CI)
async def test_the_cause_is_named_with_its_cure_and_an_export_gives_the_same_answer(lab, monkeypatch, tmp_path, name):
    shop = lab.built(name)
    seen, diagnosis = await diagnosed(shop, monkeypatch)
    defect, cures = diagnosis.defect, {each.split()[0] for each in lab.faults[name].cures}
    assert is_right(lab, shop, name, diagnosis)
    assert IN_CI[name] in defect.what
    assert (bool(defect.cures), {each.action for each in defect.cures} <= cures) == (bool(cures), True)
    assert shlex.split(defect.command)[0] == "aws"
    for_model = listed(replace(Shop().case(), observations=seen), defect.service, defect.fault)
    assert {each.action for each in defect.cures} <= {each.action.name for each in for_model if each.support}
    first = seen.alerts[0]
    alert = CaseAlert(service=first.service, metric="", threshold=None, fired_at=first.fired_at)
    write_case(tmp_path, hide_case_secrets(CaseFolder(alert, seen)))
    case = read_case(tmp_path)
    again = agent.diagnose_from_telemetry(case.observations, case.alerting).diagnosis.defect
    assert (again.what, again.fix) == (defect.what, defect.fix)


def diagnose(*arguments):
    return CliRunner().invoke(build_command_line(["diagnose"]), ["diagnose", *arguments])


async def test_old_misconfigurations_are_side_notes_and_no_cause(lab, monkeypatch):
    _, diagnosis = await diagnosed(lab.built("old-misconfigurations"), monkeypatch)
    assert diagnosis.cause is None
    assert [each.what.partition(":")[0] for each in diagnosis.side_notes] == [
        "reports cannot reach sessions on port 6379"
    ]


def test_old_misconfigurations_do_not_explain_a_firing_alarm(lab, monkeypatch):
    use_credentials_of(lab.built("old-misconfigurations"), monkeypatch)
    done = diagnose("--aws", "--json", "--exit-code")
    report = json.loads(done.stdout)
    assert (done.exit_code, report["defects"], report["gaps"]) == (3, [], [])
    assert [alarm["explained_by"] for alarm in report["alarms"]] == [[]]
    assert {each["check"] for each in report["side_notes"]} == {"blocked_path", "bad_state", "reached_limit"}


def test_a_defect_is_printed_with_its_command_without_an_alert(lab, monkeypatch):
    shop = lab.built("trigger-disabled")
    use_credentials_of(shop, monkeypatch)
    done = diagnose("--aws", "--exit-code")
    assert (done.exit_code, done.stdout.splitlines()[0]) == (1, "Found 1 defect.")
    assert f"aws lambda update-event-source-mapping --uuid {shop.mapping} --enabled" in done.stdout


def test_an_account_that_cannot_be_read_is_refused_with_the_reason(lab, monkeypatch):
    shop = lab.built(lambda shop: None)
    shop.denied = {"sts:GetCallerIdentity"}
    use_credentials_of(shop, monkeypatch)
    done = diagnose("--aws")
    assert (done.exit_code, "allow sts:GetCallerIdentity" in done.stderr) == (2, True)
    assert diagnose("--aws", "-n", "shop").exit_code == diagnose("--aws", str(Path.cwd())).exit_code == 2
