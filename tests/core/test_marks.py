"""A sentence keeps its behaviour when it is reworded, and so does one that an earlier version stored without a mark."""

from uuid import uuid4

import pytest

from incident_commander.core import marks
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.llm.model_text import conceal_model_text
from incident_commander.core.marks import has_kind, mark_text, read_from_mark
from incident_commander.core.privacy.concealment import conceal_events, conceal_quotations
from incident_commander.core.privacy.log_access import limit_logs_to
from incident_commander.core.telemetry import Change
from incident_commander.core.texts.drift import find_drift_warning
from incident_commander.core.texts.unseen_changes import find_unseen_warnings
from incident_commander.diagnosis.changes.review import ChangeReview
from incident_commander.diagnosis.root_cause.rules.changes import _clue_of
from incident_commander.diagnosis.words import quote_log_message
from incident_commander.incidents.postmortem.markdown import escape_markdown_sentence
from incident_commander.incidents.workers import Workers

from .store.databases import NOON, new_event, opened, tamper
from .test_concealment import VISITOR, WEB, diagnosis_with

AS_STORED_BY_0_6 = "DELETE FROM named_values WHERE name LIKE 'marks/%'"
DAMAGED = "UPDATE named_values SET document = '[1' WHERE name LIKE 'marks/%'"


@pytest.fixture
def store(tmp_path, monkeypatch):
    """A function that stores events, and reads them as a process does that has made no marks."""

    async def store_and_read(*events, then=""):
        async with opened(tmp_path) as database, database.write() as unit:
            new = (new_event(uuid4().hex, payload).updated({"kind": kind}) for kind, payload in events)
            await unit.ledger.append_all(list(new))
        tamper(tmp_path, [(then, ())] if then else [])
        monkeypatch.setattr(marks, "_known", type(marks._known)(marks._known.default_factory))
        async with opened(tmp_path) as database, database.read() as unit:
            assert (await unit.ledger.verify()).valid
            return await unit.ledger.of_incident("inc-1")

    return store_and_read


def plan_with(*warnings):
    plan = Plan(action=None, addresses=None, undo=None, reversible=True, checks=(), rationale="", warnings=warnings)
    return "plans.proposed", {"plans": [plan.model_dump(mode="json")]}


def diagnosed(what, service="web"):
    return "diagnosis.made", diagnosis_with(what, "cluster", service).model_dump(mode="json")


def conceal_for(access, events):
    with limit_logs_to(access):
        return conceal_events(events)


def read_evidence(access, events):
    return Diagnosis.model_validate(conceal_for(access, events)[0].payload).hypotheses[0].evidence[0].what


async def test_reworded_warnings_keep_their_kinds_and_the_payload_has_only_their_text(store):
    drift, unseen = mark_text("drift", "Terraform will revert this."), mark_text("unseen", "The diff is incomplete.")
    kind, payload = plan_with("It drops connections.", unseen, drift)
    (event,) = await store((kind, payload))
    plan = Plan.model_validate(event.payload["plans"][0])
    assert (find_drift_warning(plan), find_unseen_warnings(plan)) == (drift, [unseen])
    assert event.payload == payload
    assert "marks" not in event.model_dump()


async def test_warnings_that_version_0_6_stored_keep_their_kinds(store):
    drift = "Terraform manages web and may undo a manual fix. Make the same change there."
    unseen = "Part of this fix cannot be shown: a.conf on h1 is binary, or its change has no diff."
    (event,) = await store(plan_with("It drops connections.", unseen, drift), then=AS_STORED_BY_0_6)
    plan = Plan.model_validate(event.payload["plans"][0])
    assert (find_drift_warning(plan), find_unseen_warnings(plan)) == (drift, [unseen])


async def test_a_reworded_sentence_is_found_inside_a_longer_reason(store):
    notice = f"{mark_text('dry_run', 'Approving this only rehearses it.')} Set `live` to run it."
    (event,) = await store(("approval.requested", {"reason": f"A person must approve. {notice}"}))
    assert read_from_mark(event.payload["reason"], "dry_run") == notice
    assert not has_kind(event.payload["reason"], "drift")


@pytest.mark.parametrize("is_reworded", [True, False])
async def test_the_draft_of_a_model_is_hidden(store, is_reworded):
    whose = mark_text("draft", "\n\nWritten by Nova. The facts:") if is_reworded else "\n\nDrafted by Nova; the facts:"
    update = "update.published", {"body": f"The log says a secret.{whose}\nweb is down."}
    (event,) = await store(update, then="" if is_reworded else AS_STORED_BY_0_6)
    assert conceal_model_text(event) == {"body": "web is down."}


@pytest.mark.parametrize(
    "sentence", ["web fails because of db, which wrote {}.", "web raised the alert {}.", "web saw at 10:00 UTC: {}."]
)
async def test_no_wording_reveals_the_line_of_another_service(store, sentence):
    what = sentence.format(quote_log_message("user_7 <owes> 12 euros & more", source="db"))
    repeated = [{"markdown": escape_markdown_sentence(what, length)} for length in (len(what) - 10, 200)]
    events = await store(diagnosed(what), *(("postmortem.written", payload) for payload in repeated))
    for access in (VISITOR, WEB):
        assert "owes" not in str([event.payload for event in conceal_for(access, events)])
        with limit_logs_to(access):
            assert "owes" not in str(conceal_quotations(diagnosis_with(what, "cluster")))
    assert read_evidence(WEB, events) == sentence.format('"[hidden]"')
    assert read_evidence(("web", "db"), events) == what


async def test_no_wording_reveals_the_diff_of_another_service(store):
    change = Change(kind="commit", reference="9ecb8232", at=NOON, service="db", summary="Tune", detail="-TTL=9\n+TTL=1")
    does = "lowers TTL to 1 s"
    review = ChangeReview(change, "web", blamed=True, reason=f"This commit {does}.", landed="db", does=does)
    events = await store(diagnosed(_clue_of(review).what))
    assert read_evidence(WEB, events).endswith('This commit "[hidden]".')
    assert does in read_evidence(("web", "db"), events)


async def test_a_team_still_reads_its_own_line_after_a_rewording(store):
    what = f"web wrote {quote_log_message('the disk is full', source='web')} at 10:00 UTC."
    events = await store(diagnosed(what))
    assert read_evidence(WEB, events) == what
    assert read_evidence(VISITOR, events) == 'web wrote "[hidden]" at 10:00 UTC.'


@pytest.mark.parametrize(("then", "is_shown"), [("", False), (DAMAGED, False), (AS_STORED_BY_0_6, True)])
async def test_a_quotation_without_a_mark_is_hidden_unless_an_earlier_version_stored_it(store, then, is_shown):
    events = await store(diagnosed('web stopped; its last error was "never marked".'), then=then)
    assert ("never marked" in read_evidence(WEB, events)) == is_shown


@pytest.mark.usefixtures("processes")
async def test_a_mark_comes_back_from_a_worker_process():
    workers = Workers(1)
    try:
        warning = (await workers.run(mark_text, "drift", "Argo CD puts the old value back.")).value
    finally:
        workers.close()
    assert has_kind(warning, "drift")
