"""Incidents that need a person are posted to Slack once, and can be taken and closed there."""

from collections.abc import AsyncIterator, Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.access.slack_signature import SlackSignatures
from incident_commander.core.base import IncidentId
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.story import Story, StoryCause, StoryFix, StoryStep
from incident_commander.incidents.people.manual import ManualControl
from incident_commander.incidents.slack.escalations import WINDOW, Escalations
from incident_commander.incidents.slack.message import build_approval_message, build_escalation_message
from incident_commander.oncall.channels import SlackOverHttps
from incident_commander.oncall.silences import SilenceAsked, end_silence, set_silence
from incident_commander.web.api import SlackApp
from tests.core.store.databases import alert, incident, opened
from tests.loopback.slack import SIGNING_SECRET, LoopbackSlack, fault_of, slack
from tests.oncall.outage import write_escalation
from tests.oncall.test_service import breaks
from tests.trial_mode import set_trial_mode
from tests.web.api.acting import asked
from tests.web.api.operations import MockedOperations
from tests.web.api.served import api_over, client_of

from .test_questions import PAGE, Questions, asking


@pytest.fixture
def theirs() -> Iterator[LoopbackSlack]:
    with slack() as running:
        yield running


@pytest.fixture
async def database(tmp_path: Path) -> AsyncIterator[Database]:
    async with opened(tmp_path) as database:
        yield database


async def test_only_new_incidents_that_need_a_person_are_posted_once(database: Database, theirs: LoopbackSlack) -> None:
    await breaks(database, "old")
    await asking(database, Questions(), theirs).look()
    await breaks(database, "low", "low")
    await breaks(database, "taken", taken_by="Ana")
    await breaks(database, "practice", practice_run="run-1")
    await breaks(database, "snoozed", snoozed_until=datetime.now(UTC) + timedelta(hours=1))
    await breaks(database, "new")
    for down in (True, False, False):
        theirs.down, restarted = down, asking(database, Questions(), theirs)
        await restarted.look()
        assert bool(restarted.trouble) is down
    assert [each["text"] for each in theirs.messages] == ["Needs you: Errors of new"]


async def test_a_silence_holds_back_both_kinds_of_message(database: Database, theirs: LoopbackSlack) -> None:
    until = datetime.now(UTC) + timedelta(hours=1)
    silence = await set_silence(database, "Ana", SilenceAsked(alert=alert().name, ends_at=until, reason="planned"))
    async with database.write() as unit:
        await unit.incidents.add(incident(status="awaiting_approval"))
        await unit.alerts.save(alert(), IncidentId("inc-1"))
    ours = asking(database, Questions(asked()), theirs)
    await ours.look()
    await breaks(database, "inc-2")
    await ours.look()
    assert theirs.messages == []
    await end_silence(database, "Ana", silence.id)
    await ours.look()
    assert [str(each["text"]).split(":")[0] for each in theirs.messages] == ["Approval requested", "Needs you"]


async def test_a_storm_is_posted_as_a_few_messages_and_a_list(database: Database, theirs: LoopbackSlack) -> None:
    ours, now = Escalations(database, SlackOverHttps(theirs.webhook, None, "", ""), PAGE), datetime.now(UTC)
    await ours.post(now)
    for number in range(20):
        await breaks(database, f"inc-{number}", "critical" if number == 7 else "high")
    await ours.post(now)
    await breaks(database, "late")
    await ours.post(now)
    first, _, _, _, _, last = (each["text"] for each in theirs.messages)
    assert (first, last) == ("Needs you: Errors of inc-7", "15 more incidents need you")
    await ours.post(now + WINDOW)
    assert [each["text"] for each in theirs.messages[6:]] == ["Needs you: Errors of late"]


@pytest.mark.parametrize("approval", [True, False])
async def test_the_buttons_take_and_close(database: Database, theirs: LoopbackSlack, approval: bool) -> None:
    await breaks(database, "inc-1")
    message = (
        build_approval_message(asked(), PAGE) if approval else write_escalation(IncidentRecord(incident(), ()), PAGE)
    )
    operations = MockedOperations(database)
    operations.manual = ManualControl(database, AsyncMock())
    app = SlackApp(SlackSignatures(SIGNING_SECRET), SlackOverHttps(theirs.webhook, None, "", ""), frozenset({"U1"}))
    async with client_of(api_over(database, operations, slack=app)) as client:
        for button, reason, user, answered in (
            ("close", "noise", "U2", False),
            ("take", "", "U1", True),
            ("close", "", "U1", False),
            ("close", "noise", "U1", True),
            ("close", "again", "U1", False),
        ):
            assert (await client.send(theirs.press(message, button, reason, user=user))).json()["answered"] is answered
    async with database.read() as unit:
        closed = await unit.incidents.get(IncidentId("inc-1"))
    assert (closed.status, closed.taken_by) == ("closed", "grace (Slack U1)")
    assert [each["replace_original"] for each in theirs.replies] == [False, False, False, True, False]


def test_a_title_stays_text() -> None:
    hostile = "<!channel> " * 500
    told = Story(cause=StoryCause(headline=hostile), fix=StoryFix(reason=hostile), next_step=StoryStep(text=hostile))
    message = build_escalation_message(IncidentRecord(incident(title=hostile), ()), told, PAGE)
    assert fault_of(message) == ""
    assert "<!channel>" not in str(message)


async def test_trial_mode_holds_back_both_kinds_of_message_until_it_ends(database, theirs):
    await set_trial_mode(database, datetime.now(UTC))
    async with database.write() as unit:
        await unit.incidents.add(incident(status="awaiting_approval"))
    ours = asking(database, Questions(asked()), theirs)
    await ours.look()
    await breaks(database, "inc-2")
    await ours.look()
    assert theirs.messages == []
    await set_trial_mode(database, datetime.now(UTC), on=False)
    await ours.look()
    assert [str(each["text"]).split(":")[0] for each in theirs.messages] == ["Approval requested", "Needs you"]
