"""Alerts that nobody resolves expire, but never while a page about them is unacknowledged."""

from datetime import timedelta

import pytest

from incident_commander.alerts import parse_generic
from incident_commander.core.record import IncidentRecord
from incident_commander.incidents.ending import determine_final_status
from incident_commander.incidents.expiry import Expiry

from ..trial_mode import set_trial_mode
from .team import Team, team

HOUR = 3600
PAGES = '[[routes]]\nnotify = ["ana"]\nrepeat = false\n'
BACKUP = {"name": "Backup failed", "service": "seats", "severity": "critical", "expires_after": "4h"}
SCRIPT = {"name": "Backup failed", "source": "cron", "service": "seats", "severity": "low"}


class Expiring(Team):
    def start(self):
        super().start()
        self.intake.expiry = timedelta(hours=24)
        self.expiry = Expiry(self.database, self.intake, self.notifications.routing)

    async def report(self, body):
        """Store a generic alert, without paging yet, and return its fingerprint."""
        outcomes = (await self.intake.accept(parse_generic(body, self.now).alerts)).outcomes
        return outcomes[0].fingerprint

    async def after(self, seconds):
        """The names of the alerts that fire after this time. Expiry looks before paging does, as it may."""
        self.clock.at += timedelta(seconds=seconds)
        await self.expiry.look()
        await self.settle()
        async with self.database.read() as unit:
            return sorted(each.alert.name for each in await unit.alerts.recent(999) if each.alert.status == "firing")

    async def reasons(self):
        async with self.database.read() as unit:
            return [event.payload["reason"] for event in await unit.ledger.of_kinds(["alert.expired"])]


async def test_an_alert_expires_only_after_its_page_was_acknowledged(tmp_path, home):
    async with team(tmp_path, PAGES, home=home, kind=Expiring) as shop:
        key = await shop.report(BACKUP)
        assert await shop.after(5 * HOUR), "the page has not even been sent"
        assert [each.to for each in shop.attempts] == ["ana"]
        shop.start()
        assert await shop.after(100 * HOUR)
        await shop.acknowledge(key)
        assert await shop.after(60), "whoever acknowledged it has time to look at it"
        assert not await shop.after(900)
        assert (await shop.incident(key)).status == "closed"
        assert await shop.reasons() == [
            "The alert was not sent again for 4 h, and its sender set this as the time after which it expires."
        ]
        async with shop.database.read() as unit:
            record = IncidentRecord(await shop.incident(key), tuple(await unit.ledger.of_kinds(["alert.expired"])))
        assert "its sender did not report that the problem is over" in determine_final_status(record)[1]


async def test_each_repeat_renews_an_alert_and_one_after_its_end_pages_again(tmp_path):
    async with team(tmp_path, PAGES, kind=Expiring) as shop:
        await shop.acknowledge(await shop.report(BACKUP))
        await shop.after(3 * HOUR)
        await shop.report(BACKUP)
        assert await shop.after(3 * HOUR)
        assert not await shop.after(HOUR)
        await shop.after(5 * HOUR)
        await shop.report(BACKUP)
        assert await shop.settle() == ["ana: CRITICAL, needs you"]


async def test_an_acknowledgement_does_not_cover_a_worse_alert_that_joins_later(tmp_path):
    async with team(tmp_path, PAGES, kind=Expiring) as shop:
        await shop.acknowledge(await shop.report({**BACKUP, "name": "Slow", "severity": "medium"}))
        await shop.report({**BACKUP, "expires_after": 1})
        assert "Backup failed" in await shop.after(HOUR)
        assert "Backup failed" in await shop.after(HOUR)


@pytest.mark.parametrize(
    ("routes", "severity"), [(None, "critical"), ("[[routes]]\nnotify = []\n", "critical"), (PAGES, "low")]
)
async def test_an_alert_that_notifies_nobody_needs_no_acknowledgement(tmp_path, routes, severity):
    async with team(tmp_path, routes, kind=Expiring) as shop:
        await shop.report({**BACKUP, "severity": severity})
        assert await shop.after(4 * HOUR - 1)
        assert not await shop.after(1)
        assert not shop.attempts


async def test_the_setting_applies_only_to_senders_that_have_never_resolved_an_alert(tmp_path, home):
    async with team(tmp_path, PAGES, home=home, kind=Expiring) as shop:
        await shop.report(SCRIPT)
        await shop.report({**SCRIPT, "name": "Promised", "resolves": True})
        await shop.report({**SCRIPT, "name": "Proven", "source": "probe", "host": "hall-1"})
        await shop.report({**SCRIPT, "name": "Proven", "source": "probe", "host": "hall-2", "status": "ok"})
        await shop.post("Of Alertmanager", "low")
        assert len(await shop.after(23 * HOUR)) == 4
        assert await shop.after(HOUR) == ["Of Alertmanager", "Promised", "Proven"]
        (reason,) = await shop.reasons()
        assert "not sent again for 1 d, and its sender has never resolved an alert" in reason


async def test_switching_the_setting_off_also_spares_alerts_that_are_firing(tmp_path):
    async with team(tmp_path, PAGES, kind=Expiring) as shop:
        await shop.report(SCRIPT)
        shop.intake.expiry = timedelta()
        assert await shop.after(48 * HOUR)


async def test_more_alerts_expire_than_one_transaction_takes(tmp_path, monkeypatch):
    monkeypatch.setattr("incident_commander.incidents.expiry.ALERTS_PER_TRANSACTION", 3)
    monkeypatch.setattr("incident_commander.incidents.expiry.INCIDENTS_PER_TRANSACTION", 2)
    async with team(tmp_path, None, kind=Expiring) as shop:
        services = ["seats"] * 7 + ["lifts", "doors", "tills"]
        await shop.report({"alerts": [{**BACKUP, "id": at, "service": name} for at, name in enumerate(services)]})
        assert not await shop.after(4 * HOUR)
        assert len(await shop.reasons()) == 10


@pytest.mark.parametrize(
    ("told", "fires"),
    [
        ({"resolves": True}, True),
        ({"source": "pingdom"}, True),
        ({"source": "azure", "expires_after": "4h"}, False),
        ({"source": "azure", "resolves": False}, False),
    ],
)
async def test_closing_an_incident_ends_the_alerts_that_say_that_they_will_not_be_resolved(tmp_path, told, fires):
    async with team(tmp_path, PAGES, kind=Expiring) as shop:
        await shop.close(await shop.report({**SCRIPT, **told}))
        assert bool(await shop.after(1)) == fires


async def test_in_trial_mode_an_alert_expires_unacknowledged_and_does_not_page_afterwards(tmp_path):
    async with team(tmp_path, PAGES, kind=Expiring) as shop:
        await set_trial_mode(shop.database, shop.now)
        await shop.report(BACKUP)
        assert await shop.after(HOUR) == ["Backup failed"]
        assert await shop.after(4 * HOUR) == await shop.after(24 * HOUR) == shop.attempts == []
