"""Who is paged for CloudWatch alarms that are held back, end without OK, have contributors or arrive late."""

from dataclasses import replace
from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from incident_commander.alerts import parse_eventbridge, parse_sns
from incident_commander.alerts.alarms.watch import HeldAlarmWatch
from incident_commander.core.alarm import AlarmReading
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.story import build_story
from incident_commander.core.telemetry import Gap
from incident_commander.oncall.silences import end_silence, list_silences
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.overview import build_incident_overview

from ..alerts.alarms import event, message
from ..alerts.sources.test_cloudwatch import notification
from ..alerts.worlds import Worlds
from .team import Team, team

ROUTES = 'routes = [{ services = "mailer", notify = "ben" }, { notify = "ana" }]'
PAGED, PAGED_BEN = ["ana: HIGH, needs you"], ["ben: HIGH, needs you"]
HOUR = 3600
GROUPED = {"metrics": [{"id": "q", "expression": 'SELECT SUM(Errors) FROM "AWS/Lambda" GROUP BY FunctionName'}]}


class AwsTeam(Team):
    def build(self, state="ALARM", name="billing", *, ago=0, **detail):
        """Return EventBridge's event of a change of state, with some of its details replaced."""
        at = (self.now - timedelta(seconds=ago)).isoformat()
        body = event(name, state, at, time=at)
        body["detail"]["state"] |= detail.pop("more_state", {})
        body["detail"] |= detail
        return body

    async def deliver(self, *bodies, **fields):
        for body in bodies:
            parse = parse_sns if "TopicArn" in body else parse_eventbridge
            parsed = parse(body, self.now)
            self.outcomes = (await self.intake.accept([alert.updated(fields) for alert in parsed.alerts])).outcomes
            await self.intake.unmute_alarms(parsed.deleted_mute_rules)
            assert all(outcome.became != "failed" for outcome in self.outcomes)
        return await self.settle()

    async def alarm(self, *about, **detail):
        return await self.deliver(self.build(*about, **detail))

    def suppressed(self, by, suppressor="maintenance"):
        configuration = {
            "alarmRule": "ALARM(a)",
            "actionsSuppressor": suppressor,
            "actionsSuppressorWaitPeriod": 60,
            "actionsSuppressorExtensionPeriod": 120,
        }
        return self.build(configuration=configuration, more_state={"actionsSuppressedBy": by})

    def muted(self, seconds, **detail):
        mute = {
            "mutedByArn": "arn:aws:cloudwatch:eu-west-1:111122223333:alarm-mute-rule:nightly",
            "muteWindowStart": (self.now - timedelta(hours=1)).isoformat(),
            "muteWindowEnd": (self.now + timedelta(seconds=seconds)).isoformat(),
        }
        return self.build(muteDetail=mute, **detail)

    def suppressor(self, state):
        return self.build(state, "maintenance", alarmTags={"severity": "none"})

    def contributor(self, function, state="ALARM"):
        contributor = {"id": function, "attributes": {"FunctionName": function}}
        return self.build(state, configuration=GROUPED, alarmContributor=contributor)

    async def wait(self, seconds):
        self.clock.at += timedelta(seconds=seconds)
        await self.intake.expire()
        return await self.settle()

    async def silences(self):
        async with self.database.read() as unit:
            return await list_silences(unit, self.now)

    async def incidents(self):
        async with self.database.read() as unit:
            return await unit.incidents.recent(10)

    async def statuses(self):
        incidents = await self.incidents()
        async with self.database.read() as unit:
            return [stored.alert.status for one in incidents for stored in await unit.alerts.stored_of_incident(one.id)]

    async def watch(self, read_alarm):
        """Return a watch on an account that answers with this function."""
        account = type("Account", (), {"read_alarm": staticmethod(read_alarm)})()
        live = replace(await Worlds(self.clock).environment(None), rules=(account,))
        return HeldAlarmWatch(self.database, self.intake, AsyncMock(environment=AsyncMock(return_value=live)))


def select_pages(sent):
    return sorted(subject for subject in sent if not subject.endswith("more services affected"))


@pytest.fixture
async def shop(tmp_path):
    async with team(tmp_path, ROUTES, kind=AwsTeam) as made:
        yield made


@pytest.mark.parametrize(("by", "seconds"), [("WaitPeriod", 65), ("ExtensionPeriod", 120), ("Alarm", HOUR), ("", 600)])
async def test_a_held_alarm_pages_at_the_stated_time_even_after_a_restart(shop, by, seconds):
    held = shop.suppressed(by) if by else shop.muted(seconds)
    assert await shop.deliver(held) == []
    (silence,) = await shop.silences()
    assert (silence.by, silence.ends_at) == ("CloudWatch", shop.now + timedelta(seconds=seconds))
    assert ("maintenance" if by else "nightly") in silence.reason
    data = await IncidentData.of_stored(shop.outcomes[0].incident_id, shop.database, Worlds())
    warning = build_incident_overview(data, build_story(data.record)).warning
    assert warning.startswith("CloudWatch is holding back an alarm, so it is silenced until ")
    assert warning.endswith(silence.reason)
    assert await shop.wait(seconds - 1) == []
    shop.start()
    assert await shop.wait(2) == PAGED
    await shop.deliver(held)
    assert await shop.silences() == []


@pytest.mark.parametrize("state", ["OK", "INSUFFICIENT_DATA"])
async def test_an_alarm_that_ends_while_it_is_held_tells_nobody_and_its_next_firing_pages(shop, state):
    shop._respond = AsyncMock(return_value=False)  # The incident stays open for a while.
    await shop.deliver(shop.muted(600))
    await shop.wait(599)
    assert [*await shop.alarm(state), *await shop.wait(60), *await shop.silences()] == []
    await shop.alarm()
    assert [sent[:9] for sent in await shop.wait(10)] == ["ana: HIGH"]


@pytest.mark.parametrize("suppressor_first", [True, False])
@pytest.mark.parametrize("by", ["WaitPeriod", "Alarm"])
async def test_an_alarm_is_held_until_the_extension_period_after_its_suppressor(shop, by, suppressor_first):
    events = (
        shop.suppressed(by, "arn:aws:cloudwatch:eu-west-1:111122223333:alarm:maintenance"),
        shop.suppressor("ALARM"),
    )
    assert await shop.deliver(*(reversed(events) if suppressor_first else events)) == []
    assert [*await shop.wait(5 * HOUR), *await shop.deliver(shop.suppressor("OK")), *await shop.wait(119)] == []
    assert await shop.wait(2) == PAGED


async def test_a_suppressor_whose_end_is_lost_holds_an_alarm_for_a_day(shop):
    await shop.deliver(shop.suppressor("ALARM"), shop.suppressed("Alarm"))
    assert await shop.wait(24 * HOUR + 1) == PAGED


async def test_a_notification_from_sns_or_a_person_ends_a_hold(shop):
    await shop.deliver(shop.muted(HOUR))
    assert await shop.deliver(notification(message("billing", at=shop.now.isoformat()))) == PAGED
    dimensions = {"metrics": [{"expression": "SELECT SUM(Errors) FROM x WHERE FunctionName = 'mailer'"}]}
    assert await shop.deliver(shop.muted(HOUR, name='a "b", c*', configuration=dimensions)) == []
    await end_silence(shop.database, "ana", (await shop.silences())[0].id)
    assert await shop.settle() == PAGED_BEN


@pytest.mark.parametrize(("rule", "error", "sent"), [("nightly", "", PAGED), ("nightly", "Denied", []), ("a", "", [])])
async def test_deleting_its_mute_rule_lets_an_alarm_page(shop, rule, error, sent):
    await shop.deliver(shop.muted(HOUR))
    call = {"eventSource": "monitoring.amazonaws.com", "eventName": "DeleteAlarmMuteRule", "errorCode": error}
    detail = call | {"requestParameters": {"alarmMuteRuleName": rule}}
    assert await shop.deliver(shop.build() | {"detail-type": "AWS API Call via CloudTrail", "detail": detail}) == sent


@pytest.mark.parametrize("mute", [{}, "soon", {"muteWindowEnd": "never"}, {"muteWindowEnd": "2020-01-01T00:00:00Z"}])
async def test_a_mute_that_is_over_or_unreadable_holds_nothing_back(shop, mute):
    assert await shop.alarm(muteDetail=mute) == PAGED


@pytest.mark.parametrize(("state", "sent"), [("ALARM", PAGED), ("OK", []), ("INSUFFICIENT_DATA", [])])
async def test_reading_the_alarm_prolongs_and_ends_its_hold(shop, state, sent):
    read_alarm = AsyncMock(return_value=AlarmReading(state="ALARM", since=shop.now, phase="suppressor"))
    watch = await shop.watch(read_alarm)
    await shop.deliver(shop.suppressed("WaitPeriod"))
    for seconds in (56, HOUR - 60, HOUR - 60):
        assert await shop.wait(seconds) == []
        await watch.look()
    read_alarm.return_value = AlarmReading(state=state, since=shop.now, phase=None)
    await shop.wait(60)
    await watch.look()
    assert await shop.settle() == sent
    assert await shop.silences() == []


async def test_a_held_alarm_that_cannot_be_read_pages_at_the_stated_time(shop):
    watch = await shop.watch(AsyncMock(side_effect=SourceUnavailable(Gap(signal="alerts", reason="no", remedy="fix"))))
    await shop.deliver(shop.suppressed("Alarm"))
    await shop.wait(HOUR - 5)
    await watch.look()
    assert await shop.wait(6) == PAGED


async def test_an_unknown_sender_can_neither_hold_back_an_alarm_nor_stand_in_for_one(shop):
    await shop.deliver(shop.suppressor("ALARM"), is_unverified=True)
    await shop.deliver(shop.suppressed("WaitPeriod"))
    assert await shop.wait(66) == PAGED
    await shop.deliver(shop.muted(HOUR, name="other"), is_unverified=True)
    assert await shop.silences() == []
    contributor = {"id": "a", "attributes": {"FunctionName": "mailer"}}
    await shop.deliver(shop.build(name="all", configuration=GROUPED, alarmContributor=contributor), is_unverified=True)
    await shop.alarm(name="all", configuration=GROUPED)
    assert PAGED[0] in await shop.wait(10)


def end_without_ok(shop, how):
    if how == "no data by sns":
        return notification(message("billing", "INSUFFICIENT_DATA", shop.now.isoformat()))
    body = shop.build("INSUFFICIENT_DATA")
    if how == "deleted":
        detail = {"alarmName": "billing", "operation": "delete", "state": {"value": "ALARM"}}
        return body | {"detail-type": "CloudWatch Alarm Configuration Change", "detail": detail}
    if how == "deleted by api":
        call = {"eventSource": "monitoring.amazonaws.com", "eventName": "DeleteAlarms"}
        detail = call | {"requestParameters": {"alarmNames": ["other", "billing"]}}
        return body | {"detail-type": "AWS API Call via CloudTrail", "detail": detail}
    return body


@pytest.mark.parametrize("how", ["no data", "no data by sns", "deleted", "deleted by api", "never reported"])
async def test_an_acknowledged_alarm_that_ends_without_ok_expires_and_pages_again(shop, how):
    first = shop.build()
    assert await shop.deliver(first) == PAGED
    await shop.acknowledge(shop.outcomes[0].fingerprint)
    await shop.wait(300)
    if how != "never reported":
        await shop.deliver(end_without_ok(shop, how), first)
        assert await shop.statuses() == ["expired"]
    await shop.wait(300)
    assert any(sent.startswith("ana: HIGH") for sent in [*await shop.alarm(), *await shop.wait(10)])
    assert not (await shop.incidents())[0].taken_by


@pytest.mark.parametrize("order", [(0, 1, 2), (1, 0, 2), (2, 1, 0)])
async def test_an_alarm_and_its_contributors_are_one_incident(shop, order):
    events = shop.build(configuration=GROUPED), shop.contributor("mailer"), shop.contributor("invoices")
    sent = []
    for index in order:
        sent += [*await shop.deliver(events[index]), *await shop.wait(3)]
    assert select_pages([*sent, *await shop.wait(20)]) == [*PAGED, *PAGED_BEN]  # one for each function's route
    (incident,) = await shop.incidents()
    assert sorted(incident.services) == ["invoices", "mailer"]
    await shop.alarm("INSUFFICIENT_DATA", configuration=GROUPED)
    await shop.wait(HOUR)
    assert await shop.statuses() == ["expired", "expired"]


async def test_an_alarm_pages_by_itself_if_no_contributor_is_firing(shop):
    assert await shop.alarm(configuration=GROUPED) == []
    shop.start()
    assert await shop.wait(10) == PAGED
    assert select_pages(await shop.deliver(shop.contributor("mailer"))) == PAGED_BEN
    assert len(await shop.incidents()) == 1


@pytest.mark.parametrize(("recovers", "sent"), [(True, []), (False, PAGED)])
async def test_an_alarm_that_outlasts_its_contributors_pages(shop, recovers, sent):
    assert await shop.deliver(shop.contributor("mailer"), shop.build(configuration=GROUPED)) == PAGED_BEN
    await shop.wait(30)
    await shop.deliver(shop.contributor("mailer", "OK"))
    await shop.wait(30)
    if recovers:
        await shop.alarm("OK", configuration=GROUPED)
    assert [page for page in await shop.wait(120) if page.startswith("ana")] == sent


@pytest.mark.parametrize("order", [(0, 1, 2, 3), (0, 2, 1, 3), (1, 3, 2, 0), (2, 0, 3, 1), (3, 2, 1, 0), (0, 3, 2, 1)])
async def test_a_backlog_of_alarms_that_are_over_pages_nobody(shop, order):
    shop._respond = AsyncMock(return_value=False)  # The incident stays open for a while.
    events = [shop.build(state, ago=HOUR - 60 * step) for step, state in enumerate(["ALARM", "OK", "ALARM", "OK"])]
    for index in order:
        assert [*await shop.deliver(events[index]), *await shop.wait(3)] == []
    assert await shop.wait(60) == []
    assert "firing" not in await shop.statuses()


async def test_an_alarm_from_a_backlog_pages_after_ten_seconds_and_a_fresh_one_at_once(shop):
    assert [*await shop.deliver(shop.build(), was_queued=True), *await shop.wait(9)] == []
    assert await shop.deliver(shop.build(ago=9), was_queued=True) == []
    assert await shop.wait(1) == PAGED
    assert (
        await shop.deliver(shop.contributor("mailer") | {"region": "eu-west-2", "account": "444455556666"}) == PAGED_BEN
    )
