"""An on-call team on a clock that the test sets: the real intake, database and paging, and receivers in memory."""

import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path
from unittest.mock import AsyncMock, patch

from incident_commander.alerts import Intake, merge_into_incident, move_to_incident, split_off_incident
from incident_commander.alerts.words.severity import UNSTATED
from incident_commander.core.access.rights import Rights
from incident_commander.core.alert import DECLARED_BY, DECLARED_SOURCE, Alert
from incident_commander.core.base import Fingerprint
from incident_commander.core.oncall.message_text import MessageText
from incident_commander.core.store import Database
from incident_commander.core.store.manual_changes import record_manual_change
from incident_commander.core.store.responders import load_responder_requests
from incident_commander.incidents.fixing.approvals import acknowledge_for_approver
from incident_commander.incidents.people.assignment import (
    acknowledge_own_share,
    record_acknowledgement,
    record_handover,
    withdraw_assignment,
)
from incident_commander.incidents.people.edits import snooze_incident
from incident_commander.incidents.people.manual import ManualControl
from incident_commander.incidents.people.requests import SnoozeAsked
from incident_commander.incidents.people.responders import ResponderAsked, add_responder
from incident_commander.oncall.channels import Channel, Message, create_channels
from incident_commander.oncall.decisions.histories import load_alert_holders
from incident_commander.oncall.decisions.teams import Responder, load_responder_share
from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.routes.directory import PagingAccount
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.routing_file import load_routing
from incident_commander.oncall.service import Notifications
from incident_commander.oncall.silences import IncidentSilenceAsked, SilenceAsked, set_silence, silence_incident
from incident_commander.telemetry.unconfigured import NoTelemetry

from ..alerts.worlds import SetClock, Worlds
from ..core.store.databases import sqlite_home

MONDAY_NOON = datetime(2080, 1, 1, 12, tzinfo=UTC)
"""In the future, because requests are checked against the real clock."""
PEOPLE = """
people.ana.notify = "json://ana.example"
people.ben.notify = "json://ben.example"
people.cy.notify = "json://cy.example"
people.dba.notify = "json://dba.example"
channels.chat = "json://chat.example"
"""


@dataclass(frozen=True)
class Attempt:
    """A message that was handed to a channel. `to` is the first part of the channel's host, such as `ana`."""

    at: datetime
    to: str
    message: Message
    failed: bool

    @property
    def incidents(self):
        return set(re.findall(r"inc-[0-9a-f]{12}", self.message.body + self.message.key))


def receiver_of(channel):
    return re.search(r"://([\w-]+)|(pagerduty|pover|SMS)", channel.split(": ")[-1]).group(0).removeprefix("://")


def phone_of(channel):
    """Return `ana` for her text messages through Twilio, and `ana call` for her calls."""
    return channel.name.split(": ")[0] + (" call" if channel.twilio.is_call else "")


class Team:
    """Every action ends with all due messages sent, and returns them as `ana: CRITICAL, needs you`."""

    def __init__(self, folder, home, always):
        self.clock = SetClock(MONDAY_NOON)
        self.database = Database(home.url, home.key, lambda: self.clock.at)
        self.intake = Intake(self.database, Worlds(self.clock, topology=NoTelemetry()), AsyncMock())
        self.manual = ManualControl(self.database, AsyncMock())
        self.file, self._always = folder / "notify.toml", always
        self.message_text = MessageText()
        self.attempts = []
        self.down = set()
        self.investigates = True
        self.alerts = {}

    @property
    def now(self):
        return self.clock.at

    def start(self):
        """Start paging as a new process does, which knows only what is in the database."""
        always = create_channels(self._always, "")
        routing = Routing(always)
        if self.file.exists():
            file = load_routing(self.file)
            routing = Routing(always, file, OnCall(file.schedules, file.people, self.file.parent))
        self.notifications = Notifications(
            self.database, routing, "https://ic.example/ops", timedelta(), message_text=self.message_text
        )

    async def send(self, channel, message):
        to = phone_of(channel) if getattr(channel, "twilio", None) else receiver_of(channel.name)
        self.attempts.append(Attempt(self.now, to, message, to in self.down))
        return "it is down" if to in self.down else ""

    async def post(self, key, severity="critical", service="checkout", *, source="alertmanager", **labels):
        """Store a firing alert, without paging yet. Alerts with the same service are grouped.

        With the severity None, the alert does not state one.
        """
        before = self.alerts.get(key)
        stated = {"medium": {"severity": "warning"}, "high": {"severity": "high"}}.get(severity, {})
        severity = severity or UNSTATED
        self.alerts[key] = Alert(
            fingerprint=Fingerprint(key),
            name=labels.get("alertname", key),
            service=service,
            severity=severity,
            status="firing",
            labels={"alertname": key, "service": service, **stated, **labels},
            annotations={DECLARED_BY: "cy"} if source == DECLARED_SOURCE else {},
            ends_at=None,
            source=source,
            starts_at=before.starts_at if before and before.status == "firing" else self.now,
            received_at=self.now,
            resolves=False if source == DECLARED_SOURCE else None,
        )
        (outcome,) = (await self.intake.accept([self.alerts[key]])).outcomes
        assert outcome.became != "failed"
        return outcome.incident_id

    async def fire(self, key, *about, **labels):
        await self.post(key, *about, **labels)
        return await self.settle()

    async def resolve(self, key):
        self.alerts[key] = self.alerts[key].updated({"status": "resolved", "ends_at": self.now})
        assert not (await self.intake.accept([self.alerts[key]])).failed
        return await self.settle()

    async def acknowledge(self, key, by="ana"):
        await record_acknowledgement(self.database, (await self.incident(key)).id, by, by)
        return await self.settle()

    async def acknowledge_for_team(self, key, by):
        routing = self.notifications.routing
        await acknowledge_own_share(
            self.database, routing, (await self.incident(key)).id, Responder.person(routing, by)
        )
        return await self.settle()

    async def acknowledge_within_role(self, key, responder):
        await acknowledge_own_share(self.database, self.notifications.routing, (await self.incident(key)).id, responder)
        return await self.settle()

    async def approve_with_token(self, key, by):
        """Do what the approval of a fix does to paging."""
        routing = self.notifications.routing
        approver = Responder(by, routing.channels_of(by), uses_token=True)
        await acknowledge_for_approver(self.database, routing, await self.incident(key), approver)
        return await self.settle()

    async def give_roles(self, **roles):
        """Give each of these people an account with a role such as `responder:shop`."""
        accounts = [PagingAccount(name, Rights.of([role], {})) for name, role in roles.items()]
        await self.notifications.routing.replace_accounts(accounts)

    async def hand_over(self, key, to, by):
        routing, incident = self.notifications.routing, (await self.incident(key)).id
        share = await load_responder_share(self.database, routing, incident, Responder.person(routing, by))
        await record_handover(self.database, routing, incident, to, by, share=share)
        return await self.settle()

    async def add_responder(self, key, name, by="ana", message=""):
        asked = ResponderAsked(name=name, message=message)
        await add_responder(self.database, self.notifications.routing, (await self.incident(key)).id, by, asked)
        return await self.settle()

    async def requests(self, key):
        """The state of each request for a responder in an alert's incident, by the name that was asked."""
        incident = await self.incident(key)
        async with self.database.read() as unit:
            return {each.name: each.state for each in (await load_responder_requests(unit, incident.id)).values()}

    async def release(self, key, by="manager"):
        await withdraw_assignment(self.database, (await self.incident(key)).id, by)
        return await self.settle()

    async def close(self, key, **how):
        await self.manual.close((await self.incident(key)).id, "ana", "known", **how)
        return await self.settle()

    async def merge(self, into, merged):
        ids = (await self.incident(into)).id, (await self.incident(merged)).id
        context = await self.intake.live_context()
        holders = await load_alert_holders(self.database, self.notifications.routing, ids[1])
        await merge_into_incident(self.database, context, *ids, "ana", "the same", holders=holders)
        return await self.settle()

    async def move(self, to, key):
        source, target = (await self.incident(key)).id, (await self.incident(to)).id
        context = await self.intake.live_context()
        await move_to_incident(self.database, context, source, Fingerprint(key), target, "ana", "the same")
        return await self.settle()

    async def split(self, key):
        context = await self.intake.live_context()
        await split_off_incident(
            self.database, context, (await self.incident(key)).id, [Fingerprint(key)], "ana", "another"
        )
        return await self.settle()

    async def pause(self, key, how, by, minutes):
        """Snooze or silence the whole incident of an alert."""
        incident, until = (await self.incident(key)).id, self.now + timedelta(minutes=minutes)
        if how == "snooze":
            await snooze_incident(self.database, incident, by, SnoozeAsked.model_construct(until=until))
        else:
            asked = IncidentSilenceAsked.model_construct(ends_at=until, reason="known")
            await silence_incident(self.database, incident, by, asked)
        return await self.settle()

    async def silence(self, minutes, **what):
        asked = SilenceAsked.model_construct(
            starts_at=self.now, ends_at=self.now + timedelta(minutes=minutes), reason="work", **what
        )
        await set_silence(self.database, "ana", asked)
        return await self.settle()

    async def wait(self, seconds):
        self.clock.at += timedelta(seconds=seconds)
        return await self.settle()

    async def incident(self, key):
        """The incident in which an alert fires, or else the last one that it was in."""
        async with self.database.read() as unit:
            stored = await unit.alerts.by_fingerprint(Fingerprint(key))
            return await unit.incidents.get(min(stored, key=lambda each: each.alert.status != "firing").incident_id)

    async def settle(self):
        before = len(self.attempts)
        while True:
            await self._respond()
            await self.notifications.watcher.look()
            await self.looked()
            if not await self.notifications.courier.deliver() and not await self._respond():
                break
        assert not self.notifications.watcher.failing
        sent = self.attempts[before:]
        return sorted(f"{each.to}: {each.message.subject.split(':')[0]}" for each in sent if not each.failed)

    async def looked(self):
        """Called between paging and delivery."""

    async def _respond(self):
        """Do what the agents do without telemetry: leave an incident to a person, and close it when nothing fires."""
        async with self.database.read() as unit:
            incidents = await unit.incidents.unfinished()
            firing = await unit.alerts.counts([each.id for each in incidents])
        changes = [
            (each, "escalated" if firing[each.id].firing or each.held_open else "closed")
            for each in incidents
            if not (firing[each.id].firing or each.held_open) or (each.status == "open" and self.investigates)
        ]
        for incident, status in changes:
            async with self.database.write() as unit:
                ended_at = self.now if status == "closed" else None
                await unit.incidents.update(incident.updated({"status": status, "ended_at": ended_at}))
                change = {"from": incident.status, "to": status, "reason": "so"}
                await record_manual_change(unit, incident.id, "incident.status_changed", "response", change)
        return bool(changes)


@asynccontextmanager
async def team(
    folder: Path, routes: str | None, *, people=PEOPLE, always=(), home=None, kind=Team
) -> AsyncIterator[Team]:
    """A team with these routes, or without a routes file for None."""
    made = kind(folder, home or sqlite_home(folder), always)
    if routes is not None:
        made.file.write_text(people + routes)
    made.start()
    await made.database.open()
    try:
        with patch.object(Channel, "send", lambda channel, message: made.send(channel, message)):
            yield made
    finally:
        await made.database.close()
