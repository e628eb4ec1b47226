"""What a person is asked and answers: nothing runs that they did not agree to, or that was not voted on as it is."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import datetime, timedelta, tzinfo
from pathlib import Path
from typing import Literal, Self

import pytest
from dbos import DBOS
from dbos import error as dbos_error

from incident_commander.core.base import Digest, IncidentId, RunId
from incident_commander.core.fixes.plan import Argument
from incident_commander.core.record import IncidentRecord
from incident_commander.fixes.catalogue import OutOfBounds
from incident_commander.incidents import lifecycle
from incident_commander.incidents.fixing import approvals
from incident_commander.incidents.fixing.approvals import NotAwaiting, find_earlier_approval
from incident_commander.incidents.fixing.pending_approval import PendingApproval
from incident_commander.server.composition import Commander
from incident_commander.web.views.incident.timeline import build_timeline_row
from tests.core.store.databases import Home, sqlite_home
from tests.fixes.consensus.ballot_box import NOW
from tests.fixes.sites import approval

from ..scripted import CATALOGUE, ORDERS, plan, scripted_incident
from ..serving import commander, ended, first

pytestmark = pytest.mark.usefixtures("processes")

SCENARIO, SEED = "storage_failure", 1
"""A volume fills: growing it cannot be taken back, so that a person is asked, and it has an argument to change."""


@asynccontextmanager
async def asked(home: Home) -> AsyncIterator[tuple[Commander, PendingApproval]]:
    """A practice run whose approvals a person answers, once it asks."""
    async with commander(home) as serving:
        await serving.operations.start_scenario(SCENARIO, SEED, approver="person")

        async def look() -> PendingApproval | None:
            waiting = await serving.operations.approvals.pending()
            return waiting[0] if waiting else None

        yield serving, await first(serving, look)


async def answer(
    serving: Commander,
    about: PendingApproval,
    given: Literal["approved", "denied"],
    reason: str = "I looked at it",
    arguments: dict[str, Argument] | None = None,
) -> None:
    await serving.operations.approvals.answer(about.incident_id, about.plan, given, "Ada", reason, arguments=arguments)


async def test_the_question_says_what_would_be_done_why_and_what_may_be_changed(tmp_path: Path) -> None:
    async with asked(sqlite_home(tmp_path)) as (serving, about):
        await answer(serving, about, "denied")
        record = await ended(serving, about.incident_id)
    assert (about.action, about.target) == ("grow_storage", "core-db")
    assert about.irreversible
    assert about.undo == ""
    (factor,) = about.arguments
    assert (factor.name, factor.minimum, factor.maximum) == ("factor", 1.25, 4.0)
    assert about.checks
    assert about.reason
    assert about.blast_radius == "No other service is known to be affected."
    (row,) = [build_timeline_row(event) for event in record.of_kind("approval.requested")]
    assert (row.title, row.detail) == ("Approval requested", ""), "no real date among simulated times"
    real = build_timeline_row(record.latest("approval.requested").updated({"clock": "wall"}))
    assert real.detail == f"Expires {about.expires_at:%Y-%m-%d %H:%M:%S} UTC"
    assert about.votes.startswith(("4 of 5", "5 of 5"))
    assert about.expires_at - about.requested_at > timedelta(days=2)


@pytest.mark.full
async def test_what_a_person_approved_is_done_and_the_ledger_says_who_and_why(tmp_path: Path) -> None:
    async with asked(sqlite_home(tmp_path)) as (serving, about):
        await answer(serving, about, "approved", "the volume is nearly full")
        record = await ended(serving, about.incident_id)
    assert record.incident.status == "resolved"
    assert record.approval is not None
    assert (record.approval.by, record.approval.reason) == ("Ada", "the volume is nearly full")
    assert record.approval.plan == about.plan
    assert record.receipt is not None
    assert record.receipt.applied


async def test_what_a_person_denied_is_not_done_and_is_remembered_when_it_comes_up_again(tmp_path: Path) -> None:
    async with asked(sqlite_home(tmp_path)) as (serving, about):
        await answer(serving, about, "denied", "we grow it by hand")
        record = await ended(serving, about.incident_id)
        await serving.operations.start_scenario(SCENARIO, SEED, approver="person")

        async def look() -> PendingApproval | None:
            waiting = await serving.operations.approvals.pending()
            return waiting[0] if waiting else None

        again = await first(serving, look)
        await answer(serving, again, "denied")
        await ended(serving, again.incident_id)
    assert record.incident.status == "escalated"
    assert record.receipt is None
    (told,) = again.denied_before
    assert "by Ada: we grow it by hand" in told


@pytest.mark.full
async def test_changed_arguments_are_voted_on_before_they_run(tmp_path: Path) -> None:
    async with asked(sqlite_home(tmp_path)) as (serving, about):
        await answer(serving, about, "approved", arguments={"factor": 3.0})
        record = await ended(serving, about.incident_id)
    (edited,) = record.of_kind("plan.edited")
    assert edited.actor == "Ada"
    (_, second) = record.rounds
    assert second.why == "edited"
    assert record.tally is not None
    assert record.tally.round == 2
    assert record.receipt is not None
    assert record.receipt.action.arguments == {"factor": 3.0}
    assert record.tally.certificate is not None
    assert record.tally.certificate.plan_digest != about.plan
    assert len(record.approvals) == 1, "nobody is asked again about what they wrote themselves"


@pytest.mark.parametrize(
    ("answered", "covered"),
    [
        ({"scope": "class"}, True),
        ({"scope": "plan"}, False),
        ({"scope": "class", "answer": "denied"}, False),
        ({"scope": "class", "expires_at": NOW}, False),
    ],
)
async def test_a_class_approved_for_an_incident_needs_no_other_answer_for_its_next_plan_while_that_lasts(
    tmp_path: Path, answered: dict[str, object], covered: bool
) -> None:
    first_plan = plan(CATALOGUE.action("scale_out", ORDERS))
    next_plan = plan(CATALOGUE.action("scale_out", ORDERS, {"factor": 3.0}))
    other_class = plan(CATALOGUE.action("restart", ORDERS))
    async with scripted_incident(tmp_path, first_plan, approval(first_plan, **answered)) as world:
        record = await world.record()
    assert (find_earlier_approval(record, next_plan, NOW) is not None) == covered
    assert find_earlier_approval(record, other_class, NOW) is None


@pytest.mark.parametrize("seconds", [570, pytest.param(660, marks=pytest.mark.full)])
async def test_votes_that_expire_before_or_soon_after_the_approval_are_held_again(tmp_path: Path, seconds) -> None:
    async with asked(sqlite_home(tmp_path)) as (serving, about):
        await serving.company.let_pass(await _run(serving, about.incident_id), seconds)
        await answer(serving, about, "approved")
        record = await ended(serving, about.incident_id)
    assert [each.why for each in record.rounds] == ["first", "stale"]
    assert record.incident.status in ("resolved", "escalated")


async def test_an_answer_out_of_bounds_for_another_plan_or_to_no_question_is_refused(tmp_path: Path) -> None:
    async with asked(sqlite_home(tmp_path)) as (serving, about):
        with pytest.raises(OutOfBounds, match=r"factor = 40\.0 is not a number in \[1\.25, 4\.0\]"):
            await answer(serving, about, "approved", arguments={"factor": 40.0})
        assert [each.plan for each in await serving.operations.approvals.pending()] == [about.plan]
        with pytest.raises(NotAwaiting, match="needs approval for fix"):
            await serving.operations.approvals.answer(about.incident_id, Digest("0" * 64), "approved", "Eve", "")
        await answer(serving, about, "denied")
        await ended(serving, about.incident_id)
        with pytest.raises(NotAwaiting, match="is closed: denied by Ada"):
            await answer(serving, about, "approved")


@pytest.mark.parametrize(
    "version", [pytest.param(lifecycle.WORKFLOW_VERSION, marks=pytest.mark.full), "an earlier version's"]
)
def test_a_question_waits_through_a_restart_and_an_update(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, version: str
) -> None:
    present = lifecycle.WORKFLOW_VERSION

    async def until_asked() -> PendingApproval:
        async with asked(sqlite_home(tmp_path)) as (_, about):
            return about

    async def answered_later(about: PendingApproval) -> IncidentRecord:
        async with commander(sqlite_home(tmp_path)) as serving:
            (still,) = await serving.operations.approvals.pending()
            assert still == about
            await answer(serving, still, "approved")
            return await ended(serving, still.incident_id)

    # Two event loops, as in two processes: the workflow engine leaves nothing of the first one usable.
    monkeypatch.setattr(lifecycle, "WORKFLOW_VERSION", version)
    about = asyncio.run(until_asked())
    monkeypatch.setattr(lifecycle, "WORKFLOW_VERSION", present)
    record = asyncio.run(answered_later(about))
    assert record.incident.status == "resolved"


async def test_a_message_waits_for_a_workflow_that_is_about_to_be_started_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    send, was_refused = DBOS.send_async, asyncio.Event()

    async def watched_send(*arguments, **options):
        try:
            await send(*arguments, **options)
        except dbos_error.DBOSNonExistentWorkflowError:
            was_refused.set()
            raise

    async with asked(sqlite_home(tmp_path)) as (serving, about):
        await answer(serving, about, "denied")
        await ended(serving, about.incident_id)
        monkeypatch.setattr(DBOS, "send_async", watched_send)
        (finished,) = await DBOS.list_workflows_async(name="respond")
        await DBOS.get_result_async(finished.workflow_id)
        await DBOS.delete_workflows_async([finished.workflow_id])
        sending = asyncio.create_task(serving.lifecycle.engine.send(finished.workflow_id, "", topic="approval"))
        await was_refused.wait()
        assert not sending.done()
        await serving.lifecycle.respond(about.incident_id)
        await sending


class DaysLater(datetime):
    """The wall clock of a machine that was off for longer than an answer is waited for."""

    @classmethod
    def now(cls, tz: tzinfo | None = None) -> Self:
        """See datetime."""
        return super().now(tz) + timedelta(days=4)


def test_a_question_expires_also_while_nothing_runs_and_is_not_answered_then(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def until_asked() -> PendingApproval:
        async with asked(sqlite_home(tmp_path)) as (_, about):
            return about

    async def days_later(about: PendingApproval) -> IncidentRecord:
        async with commander(sqlite_home(tmp_path)) as serving:
            if [each.plan for each in await serving.operations.approvals.pending()] == [about.plan]:
                with pytest.raises(NotAwaiting, match=r"expired at|is closed: expired"):
                    await answer(serving, about, "approved")
            return await ended(serving, about.incident_id)

    monkeypatch.setattr(lifecycle, "_LISTEN", timedelta(milliseconds=50))
    about = asyncio.run(until_asked())
    for module in (lifecycle, approvals):
        monkeypatch.setattr(module, "datetime", DaysLater)
    record = asyncio.run(days_later(about))
    assert record.incident.status == "escalated"
    assert record.approval is not None
    assert (record.approval.answer, record.receipt) == ("expired", None)


@pytest.mark.full
async def test_a_question_that_nobody_answers_expires_and_a_person_is_told(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("incident_commander.incidents.lifecycle._LISTEN", timedelta(milliseconds=50))
    async with commander(sqlite_home(tmp_path), approval_wait_hours=0.0001) as serving:
        run = await serving.operations.start_scenario(SCENARIO, SEED, approver="person")

        async def look() -> IncidentId | None:
            incident = await serving.operations.incident_of(run.id)
            return incident.id if incident else None

        record = await ended(serving, await first(serving, look))
    assert record.incident.status == "escalated"
    assert record.approval is not None
    assert record.approval.answer == "expired"


async def _run(serving: Commander, incident_id: IncidentId) -> RunId:
    async with serving.database.read() as unit:
        run = (await unit.incidents.get(incident_id)).practice_run
    assert run is not None
    return run
