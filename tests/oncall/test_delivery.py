"""Real channels on a clock that the test sets: size limits, pauses, refused messages, and Pushover's repeats."""

import re
from datetime import timedelta
from itertools import pairwise

import pytest
from apprise.plugins.pushover import NotifyPushover

from incident_commander.core.store import Outbox
from incident_commander.oncall.channels import Channel, channel
from incident_commander.oncall.delivery.batch import combine_notifications, list_batch
from incident_commander.oncall.delivery.publishing import build_installation_notice
from incident_commander.oncall.pager_testing import TooManyTests

from ..telemetry.json_server import Reply, json_server
from .team import MONDAY_NOON, Team, team

pytestmark = pytest.mark.usefixtures("long_computation")

SEND = Channel.send
CHAIN = '[[routes]]\nnotify = "ana"\nthen = "ben"\ntake_within_minutes = 10'


class RealAna(Team):
    """A team in which the channels of Ana make real requests."""

    async def send(self, channel, message):
        failure = await super().send(channel, message)
        return await SEND(channel, message) if channel.person == "ana" else failure

    async def storm(self, count, name="Down"):
        """Store critical alerts of unrelated services, and return their incidents."""
        return [await self.post(f"{name}{n}", "critical", f"s{n}", cluster=f"c{n}") for n in range(count)]

    def paged(self, person):
        return {incident for each in self.attempts if each.to == person for incident in each.incidents}

    def to_ana(self):
        return [each for each in self.attempts if each.to != "ben"]


def with_ana(folder, url):
    people = f'people.ana.notify = "{url}"\npeople.ben.notify = "json://ben.example"\n'
    return team(folder, CHAIN, people=people, kind=RealAna)


def acknowledgeable(texts):
    """Return the incidents for which the texts have a complete acknowledgement link."""
    return sorted(re.findall(r"/api/ack/(inc-\w+)/[\w-]{24}$", "\n".join(texts), re.MULTILINE))


@pytest.fixture
def server(monkeypatch):
    monkeypatch.setattr(channel, "_MAX_PAUSE_SECONDS", 0)
    with json_server() as running:
        yield running


def webhook(server):
    return server.url.replace("http", "json")


async def test_a_combined_page_that_is_too_long_is_split_and_every_link_arrives(tmp_path, server):
    async with with_ana(tmp_path, server.url.replace("http", "ntfy") + "/on-call") as shop:
        incidents = await shop.storm(16, "障害" * 20)
        await shop.settle()
    texts = [each.body["message"] for each in server.requests]
    assert acknowledgeable(texts) == sorted(incidents)
    assert max(len(each.encode()) for each in texts) < 4096
    assert len(texts) < 8


@pytest.mark.parametrize(("headers", "least"), [({}, 5), ({"Retry-After": "12"}, 12), ({"Retry-After": "60"}, 18)])
async def test_a_failing_channel_is_paused_as_a_whole_and_the_next_person_is_paged_at_once(
    tmp_path, server, headers, least
):
    server.answer = lambda _: Reply(status=429, headers=headers)
    async with with_ana(tmp_path, webhook(server)) as shop:
        queued = {}
        for number in range(7):
            queued[await shop.post(f"Down{number}", "critical", f"s{number}", cluster=f"c{number}")] = shop.now
            await shop.settle()
            assert shop.paged("ben") == queued.keys()
            await shop.wait(3)
        server.answer = lambda _: Reply()
        for _ in range(6):
            await shop.wait(3)
        assert await shop.notifications.oldest_page_seconds() == 0
    for earlier, later in pairwise(shop.to_ana()):
        assert least <= (later.at - earlier.at).total_seconds() <= 20
        assert later.incidents >= {incident for incident, at in queued.items() if at < later.at}


async def test_updates_follow_retry_after_in_full(tmp_path, server):
    async with with_ana(tmp_path, webhook(server)) as shop:
        await shop.fire("Down")
        server.answer = lambda _: Reply(status=429, headers={"Retry-After": "600"})
        await shop.resolve("Down")
        await shop.wait(599)
        assert len(server.requests) == 2
        await shop.wait(1)
        assert len(server.requests) == 3


async def test_a_refused_message_holds_up_neither_its_list_nor_its_channel(tmp_path, server):
    server.answer = lambda request: Reply(status=400 if "Down3" in str(request.body) else 200)
    async with with_ana(tmp_path, webhook(server)) as shop:
        incidents = await shop.storm(7)
        await shop.settle()
        later = await shop.post("Later", "critical", "other", cluster="other")
        await shop.settle()
        refused = incidents.pop(3)
        accepted = [each.body["message"] for each in server.requests if "Down3" not in str(each.body)]
        assert acknowledgeable(accepted) == sorted([*incidents, later])
        assert shop.paged("ben") == {refused}
        assert "400" in (await shop.notifications.state())[0].detail


@pytest.mark.parametrize("poison_first", [True, False])
async def test_a_page_that_crashes_the_receiver_does_not_block_other_pages(tmp_path, server, poison_first):
    server.answer = lambda request: Reply(status=500)
    async with with_ana(tmp_path, webhook(server)) as shop:
        if poison_first:
            await shop.fire("Poison")
        others = await shop.storm(2)
        await shop.wait(1)
        await shop.fire("Poison")
        before = len(server.requests)
        server.answer = lambda request: Reply(status=500 if "Poison" in str(request.body) else 200)
        for _ in range(10):
            await shop.wait(5)
    accepted = (each.body["message"] for each in server.requests[before:] if "Poison" not in str(each.body))
    assert acknowledgeable(accepted) == sorted(others)


async def test_a_refused_message_is_retried_with_only_its_subject_and_links(tmp_path, server):
    server.answer = lambda request: Reply(status=413 if len(request.body["message"]) > 150 else 200)
    async with with_ana(tmp_path, webhook(server)) as shop:
        await shop.fire("Down")
        await shop.wait(5)
        assert await shop.notifications.oldest_page_seconds() == 0
        assert acknowledgeable([server.requests[-1].body["message"]]) == [(await shop.incident("Down")).id]


async def test_a_channel_that_refuses_everything_is_paused(tmp_path, server):
    server.answer = lambda _: Reply(status=400)
    async with with_ana(tmp_path, webhook(server)) as shop:
        incidents = await shop.storm(12)
        await shop.settle()
        assert (len(server.requests), shop.paged("ben")) == (10, set(incidents))
        for _ in range(4):
            await shop.wait(5)
        assert len(server.requests) == 14


async def test_messages_that_wait_for_a_failing_channel_are_not_read_again_for_another_page(
    tmp_path, server, monkeypatch
):
    server.answer = lambda _: Reply(status=503)
    async with with_ana(tmp_path, webhook(server)) as shop:
        old = await shop.storm(3)
        await shop.settle()
        read, plain_read = set(), Outbox._read

        async def noting(outbox, *conditions):
            found = await plain_read(outbox, *conditions)
            read.update(each.incident_id for each in found.values())
            return found

        monkeypatch.setattr(Outbox, "_read", noting)
        new = await shop.post("Later", "critical", "other", cluster="other")
        await shop.settle()
    assert (read, shop.paged("ben")) == ({new}, {*old, new})


@pytest.mark.parametrize("action", ["acknowledge", "resolve"])
async def test_pushover_repeats_every_minute_until_the_page_is_no_longer_needed(tmp_path, server, monkeypatch, action):
    monkeypatch.setattr(NotifyPushover, "notify_url", f"{server.url}/1/messages.json")
    async with with_ana(tmp_path, "pover://user@token") as shop:
        await shop.fire("Down")
        (page,) = (each.parameters for each in server.requests)
        assert (page["priority"], page["retry"]) == ("2", "60")
        shop.start()
        await getattr(shop, action)("Down")
        await shop.wait(60)
    cancelled = [(each.path, each.parameters) for each in server.requests if "receipts" in each.path]
    assert cancelled == [(f"/1/receipts/cancel_by_tag/{page['tags']}.json", {"token": "token"})]


async def test_test_pages_are_limited_for_each_recipient(tmp_path):
    async with team(tmp_path, CHAIN) as shop:
        for by in ("ben", "cy", "dba"):
            await shop.notifications.send_test("ana", by)
        with pytest.raises(TooManyTests, match="in 300 seconds"):
            await shop.notifications.send_test("ANA", "ben")
        await shop.notifications.send_test("ben", "ana")
        shop.clock.at += timedelta(minutes=5)
        await shop.notifications.send_test("ana", "ben")
    assert [each.to for each in shop.attempts] == ["ana", "ana", "ana", "ben", "ana"]


async def test_pushover_stops_repeating_only_for_the_team_that_has_acknowledged(tmp_path, server, monkeypatch):
    monkeypatch.setattr(NotifyPushover, "notify_url", f"{server.url}/1/messages.json")
    monkeypatch.setattr(RealAna, "send", lambda _, channel, message: SEND(channel, message))
    people = 'people.ana.notify = "pover://ana@token"\npeople.ben.notify = "pover://ben@token"\n'
    routes = '[[routes]]\nlabels.team = "db"\nnotify = "ben"\n[[routes]]\nnotify = "ana"'
    async with team(tmp_path, routes, people=people, kind=RealAna) as shop:
        await shop.fire("Down")
        await shop.fire("Locks", team="db")
        await shop.acknowledge_for_team("Down", "ana")
    tags = {each.parameters["user"]: each.parameters["tags"] for each in server.requests if "tags" in each.parameters}
    assert tags["ana"] != tags["ben"]
    cancelled = [each.path for each in server.requests if "receipts" in each.path]
    assert cancelled == [f"/1/receipts/cancel_by_tag/{tags['ana']}.json"]


def test_combined_notices_are_not_called_incidents():
    shifts, gap = (
        build_installation_notice(each, "text", "medium", (), MONDAY_NOON)
        for each in ("Your shifts have changed", "A gap")
    )
    incident = shifts.updated({"incident_id": "inc-1", "subject": "MEDIUM: Disk"})
    assert combine_notifications([shifts, gap]).subject == "Your shifts have changed, and 1 other notice"
    assert combine_notifications([shifts, incident]).subject == "MEDIUM: Disk, and 1 notice"


def test_a_notice_about_trial_mode_replaces_an_earlier_one_that_waits_for_a_retry():
    waiting = {}
    for number, subject in enumerate(("Paging is off", "Paging is on again")):
        notice = build_installation_notice(subject, "", "medium", ["ana"], MONDAY_NOON)
        waiting[number] = notice.updated({"is_trial_notice": True}), notice.deliveries[0]

    batch = list_batch(waiting, due={1})

    assert batch.keys() == waiting.keys()
    assert combine_notifications(list(batch.values())).subject == "Paging is on again"
