"""A person copies a command that a model wrote, runs it, and reports that. The usual verification follows."""

import asyncio
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.access.authenticator import Operator
from incident_commander.core.access.rights import Forbidden, Rights
from incident_commander.core.fixes.attempts import list_attempts
from incident_commander.core.fixes.copies import can_report_copy, find_current_copy
from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.core.story import build_story
from incident_commander.incidents.event_text import describe_ledger_event
from incident_commander.incidents.fixing.approvals import Reviewer
from incident_commander.incidents.people.copies import report_copy_run
from incident_commander.incidents.people.requests import OrderAsked
from incident_commander.incidents.stage_context import load_record
from tests.llm.model_server import model_server
from tests.llm.scripted import citing, writing
from tests.loopback.receiver import receiving
from tests.running import wait_until

from ..model.test_model_investigations import ALERT, Mill, investigated, serving_with
from ..serving import ended, first, handed_over, post

pytestmark = pytest.mark.usefixtures("processes")

SCRIPT = "millctl free --spindle 7"
WRITING = writing(citing("spindle wedged", "bad_config"), SCRIPT)
ADA = Operator("Ada", "0" * 64, Rights.of(["responder"], {}))
FIX = "Run a command for orders by hand"


@dataclass
class PausedMill(Mill):
    """A mill whose clock stands still for a verification, which therefore stays unfinished."""

    async def advance_to(self, moment):
        await asyncio.Event().wait()


async def wait_for_record(serving, incident, is_wanted):
    async def look():
        record = await load_record(serving.database, incident)
        return record if is_wanted(record) else None

    return await first(serving, look)


async def offer_copy(serving):
    (incident,) = await post(serving, ALERT)
    await handed_over(serving, incident)
    return incident, find_current_copy(await investigated(serving, incident))


async def report(serving, incident, digest, who=ADA):
    await report_copy_run(serving.operations.orders, incident, Reviewer(who, digest))


async def wait_for_page(pager, words):
    await asyncio.to_thread(wait_until, lambda: words in str(pager.posted("/page")), 120, words)


async def test_a_reported_command_is_verified_once_although_the_server_stops(tmp_path):
    paused = PausedMill()
    with model_server(WRITING) as model, receiving() as pager:
        urls = [pager.url.replace("http", "json") + "/page"]
        async with serving_with(model, paused, tmp_path, notify_urls=urls) as serving:
            incident, digest = await offer_copy(serving)
            await wait_for_page(pager, "A command is ready for review")
            trust = await serving.operations.trust.rows()
            for who in (
                replace(ADA, name=""),
                replace(ADA, uses_token=True),
                replace(ADA, rights=Rights.of(["viewer"], {})),
                replace(ADA, rights=Rights.of(["responder:orders"], {})),
                replace(ADA, rights=Rights.of(["viewer", "responder:mail"], {})),
            ):
                with pytest.raises(Forbidden):
                    await report(serving, incident, digest, who)
            with pytest.raises(NotPossible, match="no longer on offer"):
                await report(serving, incident, "f" * 64)
            clicks = await asyncio.gather(*(report(serving, incident, digest) for _ in "12"), return_exceptions=True)
            assert {type(result) for result in clicks} == {type(None), NotPossible}
            record = await wait_for_record(serving, incident, lambda record: record.incident.stage == "verify")
            assert (build_story(record).fix.state, find_current_copy(record)) == ("recovering", None)

        mill = Mill(began=paused.began, fixed=record.order.given_at)
        async with serving_with(model, mill, tmp_path, notify_urls=urls) as serving:
            record = await ended(serving, incident)
            assert await serving.operations.trust.rows() == trust
        assert "millctl" not in str(pager.posted("/page"))
    (given,), (attempt,) = record.of_kind("order.given"), list_attempts(record)
    assert (given.actor, attempt.action.written_fix, attempt.proven) == ("Ada", digest, True)
    assert describe_ledger_event(given).title == f"Ada reported doing this: {FIX}"
    assert (record.incident.status, mill.restarts, paused.restarts) == ("resolved", [], [])
    assert build_story(record).fix.summary == f"This fix worked: {FIX}. Ada reported running it."
    assert "Ada reported running it." in record.postmortem
    assert not any(word in record.postmortem for word in ("millctl", "approved"))


async def test_a_command_that_did_not_help_pages_people_and_goes_back_to_the_model(tmp_path):
    mill = Mill()
    with model_server(WRITING) as model, receiving() as pager:
        urls = [pager.url.replace("http", "json") + "/page"]
        async with serving_with(model, mill, tmp_path, notify_urls=urls) as serving:
            incident, digest = await offer_copy(serving)
            await report(serving, incident, digest)
            await wait_for_page(pager, "the fix failed")
            record = await investigated(serving, incident, 2)
            await handed_over(serving, incident, 2)
            with pytest.raises(NotPossible, match="already reported"):
                await report(serving, incident, digest)
            with pytest.raises(NotPossible):
                await serving.operations.orders.give(
                    incident, "Ada", OrderAsked(plan=record.order.plan.digest, reason="once more")
                )
    (attempt,), again = list_attempts(record), record.model_investigations[1]
    assert (attempt.has_failed, record.incident.status) == (True, "escalated")
    assert record.latest("rollback.requested") is None
    assert build_story(record).fix.summary == f"This fix failed: {FIX}. Ada reported running it."
    assert (again.continues, find_current_copy(record)) == (1, None)
    assert "already tried" in again.rejected[0].title


async def test_a_command_can_be_reported_after_its_alerts_have_cleared(tmp_path):
    mill = Mill()
    with model_server(WRITING) as model:
        async with serving_with(model, mill, tmp_path) as serving:
            incident, digest = await offer_copy(serving)
            mill.fixed = datetime.now(UTC)
            await post(serving, ALERT, status="resolved")
            closed = await ended(serving, incident)
            assert (closed.incident.status, find_current_copy(closed)) == ("closed", digest)
            assert not can_report_copy(closed, mill.fixed + timedelta(hours=2))
            mill.ahead = timedelta(minutes=5)
            await report(serving, incident, digest)
            record = await wait_for_record(serving, incident, lambda record: "This fix worked" in record.postmortem)
    assert (record.incident.status, build_story(record).fix.state) == ("resolved", "fixed")
    assert "before any action" not in record.postmortem


async def test_an_admin_turns_copies_off_without_a_restart(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with model_server(WRITING) as model:
        async with serving_with(model, Mill(), tmp_path) as serving:
            incident, digest = await offer_copy(serving)
            (tmp_path / ".env").write_text("IC_OFFER_COPIES=false\n")
            environment = await serving.operations.environments.environment(None)
            await asyncio.to_thread(wait_until, lambda: not environment.offers_copies(), 120, "the new setting")
            with pytest.raises(NotPossible, match="turned off"):
                await report(serving, incident, digest)
            await serving.manual.investigate(incident, "Ada", "once more")
            record = await investigated(serving, incident, 2)
    assert (len(record.of_kind("fix.reviewed")), find_current_copy(record)) == (1, None)
