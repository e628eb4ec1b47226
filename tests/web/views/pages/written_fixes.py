"""Written fixes for the service `app` on a made-up host, and a way to offer them in any stored incident."""

from dataclasses import replace
from datetime import timedelta

from incident_commander.core.fixes.plan import ApprovalRequest, HostStep
from incident_commander.core.fixes.written import TextEdit, WrittenFix
from incident_commander.core.hosts import CommandLimits
from incident_commander.core.llm.investigation import ModelFix
from incident_commander.core.llm.proposals import find_proposal
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.store.written_fixes import store_written_fix
from incident_commander.core.telemetry import LogRecord
from incident_commander.fixes.written.review import build_review
from incident_commander.incidents.proposals.requests import change_status
from incident_commander.incidents.stage_context import read_incident_record
from incident_commander.platforms.hosts.probe.limits import FULL_ROOT
from tests.conclusions import cause, concluded
from tests.fixes.agents.cases import case_of
from tests.llm.scripted import ADVICE
from tests.platforms.hosts.actions.test_patch_plans import patchable_host
from tests.platforms.hosts.actions.test_plans import BEGAN, CATALOGUE, PATH, observed

CONFINED = CommandLimits(user="app", folders=("/var/lib/app",), addresses=("10.0.0.5",), seconds=120)
ROOT = CommandLimits(user="root", root_reason=FULL_ROOT, seconds=120)


def write_fix(incident, script="", *, edits=(), limits=CONFINED, logs=(), state="stopped", **review_fields):
    """Return a fix and its real review. Each edit is (before, after), and a script without limits is one to copy.

    If the `state` of `app` is running, only its `logs` point to it.
    """
    fields = {"kind": "command" if limits else "copy", "script": script, "limits": limits}
    if edits:
        fields = {"kind": "patch", "edits": [TextEdit(path=PATH, before=old, after=new) for old, new in edits]}
    fix = WrittenFix(incident_id=incident, target="app", units=(HostStep(host="app-1", unit="appd"),), **fields)
    seen = observed(patchable_host(state=state))
    case = case_of(replace(seen, logs=tuple(LogRecord(BEGAN, "app", "ERROR", line) for line in logs)))
    review = build_review(case, fix, CATALOGUE, "bad_config", ("edge", "app"), ())
    return fix, review.updated({"number": 1, "advice": ADVICE, **review_fields})


async def offer_fix(database, fix, review, done=None):
    """Ask for approval of a patch or a command, in the place of any earlier proposal. Return its plan.

    `done` is the investigation that wrote it. By default, one is made up.
    """
    await store_written_fix(database, fix, review)
    async with database.write() as unit:
        record, now = await read_incident_record(unit, fix.incident_id), database.now()
        number = len(record.model_investigations) + 1
        done = done or concluded(cause(fix.target, "bad_config"), number=number, at=now, fix=ModelFix(plan=review.plan))
        proposal = find_proposal(done).updated({"irreversible": fix.kind == "command"})
        asked = ApprovalRequest(plan=proposal.plan.digest, expires_at=now + timedelta(hours=1), proposal=proposal)
        for kind, payload in (("model.finished", done), ("approval.requested", asked)):
            await record_manual_change(unit, fix.incident_id, kind, "policy", payload.model_dump(mode="json"))
        if record.incident.status != "awaiting_approval":
            await change_status(unit, record, "awaiting_approval", "A model wrote a fix.")
    return proposal.plan
