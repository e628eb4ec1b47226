"""What the state machine knows from its own steps: which alerts fire, who has seen them, and who is on call."""

import asyncio
from collections import Counter
from contextlib import AsyncExitStack
from dataclasses import dataclass
from datetime import datetime, timedelta
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from unittest.mock import patch

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine

from incident_commander.alerts.grouping import placement

from ..team import team
from .organisation import (
    ACKNOWLEDGEMENT_LASTS,
    COVERS,
    DECLARED,
    LABELS,
    RANK,
    ROUTES,
    SERVICES,
    SILENCES,
    chains,
    name_in_messages,
)
from .watched_team import WatchedTeam


@dataclass
class Firing:
    """An alert that fires.

    Attributes:
        outage_began_at: Since when its route has had alerts of at least this severity without a break.
        seen: Whether somebody has acknowledged this very alert.
        acknowledged: Whether somebody saw it, or saw an outage of its route that still includes it.
        acknowledged_at: When somebody last did so.
        predates_pause: Whether it was firing when somebody snoozed or silenced its incident.
    """

    severity: str
    incident: str
    began_at: datetime
    outage_began_at: datetime
    closed_until: datetime | None = None
    seen: bool = False
    acknowledged: bool = False
    acknowledged_at: datetime | None = None
    predates_pause: bool = False


@dataclass
class Request:
    """A request for a responder."""

    incident: str
    name: str
    person: str
    is_answered: bool = False
    has_ended: bool = False

    @property
    def is_waiting(self):
        return not self.is_answered and not self.has_ended


@dataclass
class Absence:
    """A period in which Hana or Jo is away."""

    id: str
    person: str
    starts_at: datetime
    ends_at: datetime
    is_covered: bool


def _numbered_incidents():
    """Replace the random IDs of incidents. They break ties, and Hypothesis needs the same steps to have one result."""
    numbers = count(1)
    return patch.object(placement, "secrets", SimpleNamespace(token_hex=lambda size: f"{next(numbers):0{2 * size}x}"))


class Model(RuleBasedStateMachine):
    """The state that all rules share.

    Attributes:
        reached: How often each case has occurred, in all histories.
        interrupted_at: When each incident was last closed or handed over, or had its acknowledgement withdrawn.
        handovers: The alerts of each incident whose handover has not been acknowledged yet.
        handed_over: The incidents that have ever been handed over.
        asked_by_hand: The incidents that have had a declaration, a responder or a handover.
        requests: The requests for responders in open incidents, by ID.
        arrivals: Each incident with the name of each alert that it has ever had.
        paused_until: When the snooze or the silence of each whole incident ends.
        resolved: The critical alerts that were owed a message when they resolved, each with its key.
        trials: The start and the end of each period of trial mode.
    """

    routes = ROUTES

    def __init__(self, reached: Counter):
        super().__init__()
        self.reached = reached
        self.runner, self.stack = asyncio.Runner(), AsyncExitStack()
        self.stack.enter_context(_numbered_incidents())
        folder = Path(self.stack.enter_context(TemporaryDirectory()))
        watched = team(folder, self.routes, people="", kind=WatchedTeam)
        self.team = self.runner.run(self.stack.enter_async_context(watched))
        self.runner.run(self.team.load())
        self.firing, self.requests, self.interrupted_at, self.handovers = {}, {}, {}, {}
        self.silences, self.trials = [], []
        self.handed_over, self.asked_by_hand = set(), set()
        self.absence = None
        self.paused_until, self.resolved, self.arrivals = {}, [], set()

    def teardown(self):
        self.runner.run(self.stack.aclose())
        self.runner.close()

    def run(self, action):
        """Do something a moment after the last thing, so that no two escalations start at the same time.

        The moment is so short that no deadline falls into it, so the action alone causes whatever happens.
        """
        try:
            self.check()  # a rule may do several things
        except AssertionError:
            action.close()
            raise
        self.team.clock.at += timedelta(microseconds=1)
        result = self.runner.run(action)
        self._note_expiries()
        return result

    def _note_expiries(self):
        for key, alert in self.firing.items():
            expires = alert.acknowledged and self.route(key) == "data"
            if expires and alert.acknowledged_at + ACKNOWLEDGEMENT_LASTS <= self.team.now:
                alert.seen = alert.acknowledged = False

    def settle(self):
        """Let paging react to what has just been done."""
        return self.runner.run(self.team.settle())

    def incident(self, key):
        return self.runner.run(self.team.incident(key))

    def some_open(self, data):
        """Draw an alert that fires in an open incident. Return None if there is none."""
        found = [key for key in sorted(self.firing) if self.incident(key).ended_at is None]
        return data.draw(st.sampled_from(found)) if found else None

    def is_away(self, person):
        absence = self.absence
        return absence is not None and absence.person == person and absence.starts_at <= self.team.now < absence.ends_at

    def paged_for(self, person):
        return COVERS[person] if self.is_away(person) and self.absence.is_covered else person

    @property
    def on_call(self):
        """Who is on call for `data`."""
        return self.paged_for("hana")

    def in_trial(self, at=None):
        return any(start <= (at or self.team.now) < end for start, end in self.trials)

    def route(self, key, severity=None, *, at_any_hour=False):
        """Return the name in the `notify` of an alert's route, or None if the alert is muted."""
        severity, now = severity or self.firing[key].severity, self.team.now
        is_quiet = not at_any_hour and now.hour == 12 and now.minute >= 20
        if key == "F":
            return "data"
        if SERVICES[key] != "shop":
            return "dba" if SERVICES[key] == "db" and not is_quiet else None
        return "finn" if severity == "medium" else "ana"

    def chain(self, route):
        return chains(self.on_call, self.paged_for("jo"))[route]

    def first_person(self, key):
        return self.chain(self.route(key)).steps[0][0]

    def escalation(self, incident, route):
        """Return the newest escalation of a route or a request, or None if it has never paged anybody."""
        escalations = reversed(self.team.escalations.values())
        return next((each for each in escalations if (each.incident, each.route) == (incident, route)), None)

    def is_silenced(self, key):
        return any(key in SILENCES[what] and until > self.team.now for what, until in self.silences)

    def is_closed(self, key):
        return (self.firing[key].closed_until or self.team.now) > self.team.now

    def is_heard(self, key):
        return bool(self.route(key)) and not self.is_silenced(key) and not self.is_closed(key)

    def is_held(self, key):
        """Return whether trial mode keeps an alert from paging."""
        return self.in_trial() and key != DECLARED and key not in self.handovers.get(self.firing[key].incident, ())

    def is_covered(self, key, by):
        """Return whether one of some alerts has the same route as this one, and at least its severity.

        A declaration never covers a real alert.
        """
        route, by = self.route(key, at_any_hour=True), [name for name in by if name != DECLARED or key == DECLARED]
        return any(self.route(each, at_any_hour=True) == route and self.rank(each) >= self.rank(key) for each in by)

    def rank(self, key):
        return RANK[self.firing[key].severity]

    def alerts_in(self, incident):
        return [key for key, alert in self.firing.items() if alert.incident == incident]

    def alerts_with(self, key):
        return self.alerts_in(self.firing[key].incident)

    def heard(self, key):
        """Return the alerts of this one's incident that are neither muted nor silenced."""
        return [name for name in self.alerts_with(key) if self.is_heard(name)]

    def paging_alerts(self, incident, route):
        """Return the alerts for which a route may page, whether or not they are acknowledged."""
        alerts = (key for key in self.alerts_in(incident) if self.is_heard(key) and not self.is_held(key))
        return [key for key in alerts if self.route(key) == route and self.firing[key].severity != "low"]

    def needing_attention(self):
        return {
            key: alert
            for key, alert in self.firing.items()
            if not alert.acknowledged and key in self.paging_alerts(alert.incident, self.route(key))
            if not self.is_paused(alert.incident)
        }

    def is_paused(self, incident):
        return self.paused_until.get(incident, self.team.now) > self.team.now

    def is_owed_a_message(self, key):
        """Return whether an alert is critical, and nobody has muted it, or acknowledged or paused this very alert."""
        alert = self.firing[key]
        is_seen = alert.seen or (alert.predates_pause and self.is_paused(alert.incident))
        return alert.severity == "critical" and not is_seen and self.is_heard(key) and not self.is_held(key)

    def list_naming_messages(self, key, alert):
        """Return the messages that have named an alert since it began to fire."""
        name = name_in_messages(key)
        return [message for message in self.team.received if message.at >= alert.began_at and name in message.text]

    def note_arrival(self, key, severity, *, was_escalating=False):
        """Note that an alert has begun to fire in an incident, or has changed its severity."""
        incident, route, now = self.incident(key).id, self.route(key, severity, at_any_hour=True), self.team.now
        outage = [
            self.firing[name]
            for name in self.alerts_in(incident)
            if self.route(name, at_any_hour=True) == route and self.rank(name) >= RANK[severity] and not was_escalating
            if name != DECLARED or key == DECLARED
        ]
        outage_began_at = min((each.outage_began_at for each in outage), default=now)
        is_covered = any(each.acknowledged for each in outage)
        if key in self.firing and self.firing[key].incident != incident:
            self._note_move(self.firing[key].incident, incident, self.route(key, severity))
        self.firing[key] = Firing(severity, incident, now, outage_began_at, acknowledged=is_covered)
        self.firing[key].acknowledged_at = max(
            (other.acknowledged_at for other in outage if other.acknowledged), default=None
        )
        self.arrivals.add((incident, LABELS.get(key, {}).get("alertname", key)))
        if key == DECLARED:
            self.asked_by_hand.add(incident)

    def _note_move(self, source, target, route):
        """A moved escalation has the timetable of a new one if it has only just started and nothing has hastened it."""
        earlier, later = self.escalation(source, route), self.escalation(target, route)
        if earlier and later:
            is_old = self.team.now - earlier.started_at > timedelta(seconds=1)
            is_ahead = any(page.has_failed or page.is_missed or page.is_escalated for page in earlier.pages.values())
            later.was_moved |= earlier.was_moved or is_old or is_ahead

    def note_acknowledgement(self, key):
        """Note that the whole incident of an alert was acknowledged."""
        alerts, heard = self.alerts_with(key), self.heard(key)
        for name in alerts:
            self.firing[name].seen = name in (heard or alerts)
            self.firing[name].acknowledged = self.firing[name].seen or self.is_covered(name, heard)
            self.firing[name].acknowledged_at = self.team.now
        self.handovers.pop(self.firing[key].incident, None)
        self.note_resolved_alerts_as_seen(self.firing[key].incident)

    def note_resolved_alerts_as_seen(self, incident, route=None):
        """Note that an acknowledgement also counts for the resolved alerts that a message has named before it."""
        self.resolved = [
            (key, alert)
            for key, alert in self.resolved
            if alert.incident != incident
            or route not in (None, self.route(key, alert.severity))
            or not self.list_naming_messages(key, alert)
        ]

    def note_interruption(self, key):
        """Note that no earlier acknowledgement or page of an alert's incident counts any more."""
        self.interrupted_at[self.firing[key].incident] = self.team.now
        for name in self.alerts_with(key):
            self.firing[name].seen = self.firing[name].acknowledged = False

    def note_end(self, incident):
        self.interrupted_at[incident] = self.team.now
        self.requests = {name: each for name, each in self.requests.items() if each.incident != incident}

    def note_answer(self, incident, person):
        """Note that a person has answered all requests for their help with an incident."""
        for request in self.requests.values():
            request.is_answered |= (request.incident, request.person) == (incident, person)
