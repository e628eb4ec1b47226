"""The rules of paging hold after every step of any sequence of alerts, people's actions, failures and restarts.

The machine drives the real intake, database, watcher and courier. What must hold is worked out here from the steps
alone, without the code under test.
"""

import asyncio
from collections import defaultdict
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    invariant,
    precondition,
    rule,
    run_state_machine_as_test,
)

from incident_commander.paging.decisions.entitlement import Entitlement, OtherTeam
from incident_commander.paging.decisions.fallback import FALLBACK
from incident_commander.paging.decisions.teams import Responder, share_of
from incident_commander.response.assignment import assign
from incident_commander.response.people import edits
from incident_commander.response.people.assignees import UnknownPerson
from incident_commander.response.people.requests import EditAsked, SnoozeAsked

from .team import Team, receiver_of, team

WAIT = timedelta(minutes=5)
CLOSING_SILENCES = timedelta(hours=4)
ROUTES = """
people.eva.notify = "json://eva.example"
people.finn.notify = "json://finn.example"
people.gus.notify = "json://gus.example"
people.hana.notify = "json://hana.example"
people.zoe.notify = "json://zoe.example"
people.ivo.notify = "json://ivo.example"
people.una.notify = []
routes = [
  { matchers = 'team=~"da.*"', notify = "hana", then = "ivo", take_within_minutes = 5 },
  { services = "batch", notify = [] },
  { services = "db", hours = "Mon-Sun 12:20-13:00 UTC", notify = [] },
  { services = "db", notify = "dba", then = "eva", take_within_minutes = 5 },
  { severities = "medium", notify = "finn", then = "gus", take_within_minutes = 5 },
  { notify = "ana", then = ["ben", "cy"], take_within_minutes = 5 },
]
"""
RANK = {"low": 0, "medium": 1, "high": 2, "critical": 3}
SERVICES = {"A": "shop", "B": "shop", "C": "db", "D": "db", "E": "batch", "F": "shop"}
LABELS = {"F": {"alertname": "A", "team": "data"}}
"""F differs from A only in a label."""
SILENCES = {
    "shop": "ABF",
    "db": "CD",
    'team="data"': "F",
    'alertname=~"A|C"': "ACF",
    'service="shop",team!="data"': "AB",
}
"""The services and matchers that are silenced, each with the alerts that it covers."""
WALT = Responder("walt", services=("batch",))
keys = st.sampled_from(sorted(SERVICES))
severities = st.sampled_from(["critical", "high", "medium", "critical", "high", "low"])


@dataclass
class Firing:
    """An alert that fires. `acknowledged`: somebody saw it, or saw an outage of its route that still includes it."""

    severity: str
    incident: str
    closed_until: datetime | None = None
    seen: bool = False
    acknowledged: bool = False


@dataclass
class Step:
    """One step of one escalation, as it appeared in the outbox."""

    person: str
    queued_at: datetime
    delivered_at: datetime | None = None
    has_failed: bool = False


@dataclass
class Log:
    """The steps of each escalation by number, and those that were queued since the invariants were last checked."""

    escalations: dict = field(default_factory=lambda: defaultdict(dict))
    new: list = field(default_factory=list)


class WatchedTeam(Team):
    """A team that notes each page between paging and delivery."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.log = Log()

    async def looked(self):
        async with self.database.read() as unit:
            waiting = await unit.outbox.waiting()
        for notification in waiting.values():
            for delivery in notification.deliveries:
                for page in (each for each in delivery.pages if not each.route.startswith(FALLBACK)):
                    steps = self.log.escalations[notification.incident_id, page.route, page.started_at]
                    if page.step not in steps:
                        steps[page.step] = Step(receiver_of(delivery.channel), self.now)
                        steps[page.step].has_failed = self.is_paused(steps[page.step].person)
                        self.log.new.append((notification.incident_id, steps, page.step))
                    elif steps[0].person == "zoe":  # the steps are numbered differently once a handover is answered
                        person = receiver_of(delivery.channel)
                        steps.setdefault((page.step, person), Step(person, self.now))

    def is_paused(self, person):
        """Return whether a person's channel failed within the last five seconds. A new page then counts as failed."""
        last = next((each for each in reversed(self.attempts) if each.to == person), None)
        return last is not None and last.failed and self.now - last.at < timedelta(seconds=5)

    async def send(self, channel, message):
        failure = await super().send(channel, message)
        attempt = self.attempts[-1]
        for (incident, *_), steps in self.log.escalations.items():
            for step in steps.values():
                if incident in attempt.incidents and step.person == attempt.to and step.delivered_at is None:
                    step.has_failed |= attempt.failed
                    step.delivered_at = None if attempt.failed else self.now
        return failure


class Paging(RuleBasedStateMachine):
    def __init__(self):
        super().__init__()
        self.runner, self.stack = asyncio.Runner(), AsyncExitStack()
        folder = Path(self.stack.enter_context(TemporaryDirectory()))
        self.team = self.runner.run(self.stack.enter_async_context(team(folder, ROUTES, kind=WatchedTeam)))
        self.firing = {}
        self.silences = []
        self.handed_over = set()

    def teardown(self):
        self.runner.run(self.stack.aclose())
        self.runner.close()

    def run(self, action):
        """Do something a second later than the last thing, so that no two escalations start at the same time."""
        self.each_step_follows_the_delivery_or_the_failure_of_the_one_before()  # a rule may do several things
        self.team.clock.at += timedelta(seconds=1)
        return self.runner.run(action)

    def incident(self, key):
        return self.runner.run(self.team.incident(key))

    def chain(self, key, severity=None, *, at_any_hour=False):
        """Who is paged for an alert on its own, in order."""
        severity, now = severity or self.firing[key].severity, self.team.now
        is_quiet = not at_any_hour and now.hour == 12 and now.minute >= 20
        if key == "F":
            return ("hana", "ivo")
        if SERVICES[key] != "shop":
            return ("dba", "eva") if SERVICES[key] == "db" and not is_quiet else ()
        return ("finn", "gus") if severity == "medium" else ("ana", "ben", "cy")

    def is_silenced(self, key):
        return any(key in SILENCES[what] and until > self.team.now for what, until in self.silences)

    def is_closed(self, key):
        return (self.firing[key].closed_until or self.team.now) > self.team.now

    def is_covered(self, key, by):
        """Whether one of some alerts has the same route as this one, and at least its severity."""
        route, rank = self.chain(key, at_any_hour=True), RANK[self.firing[key].severity]
        return any(
            self.chain(each, at_any_hour=True) == route and RANK[self.firing[each].severity] >= rank for each in by
        )

    def needing_attention(self):
        return {
            key: alert
            for key, alert in self.firing.items()
            if alert.severity != "low" and self.chain(key) and not self.is_silenced(key) and not alert.acknowledged
            if not self.is_closed(key)
        }

    def arrives(self, key, severity, *, was_escalating=False):
        """Note that an alert has begun to fire in an incident, or has changed its severity."""
        incident, route = self.incident(key).id, self.chain(key, severity, at_any_hour=True)
        is_covered = any(
            other.acknowledged and RANK[other.severity] >= RANK[severity]
            for name, other in self.firing.items()
            if other.incident == incident and self.chain(name, at_any_hour=True) == route
        )
        self.firing[key] = Firing(severity, incident, acknowledged=is_covered and not was_escalating)

    def alerts_with(self, key):
        return [name for name, alert in self.firing.items() if alert.incident == self.firing[key].incident]

    def heard(self, key):
        """The alerts of this one's incident that are neither muted nor silenced."""
        alerts = self.alerts_with(key)
        return [name for name in alerts if self.chain(name) and not self.is_silenced(name) and not self.is_closed(name)]

    def acknowledged(self, key):
        """Note that the whole incident of an alert was acknowledged."""
        alerts, heard = self.alerts_with(key), self.heard(key)
        for name in alerts:
            self.firing[name].seen = name in (heard or alerts)
            self.firing[name].acknowledged = self.firing[name].seen or self.is_covered(name, heard)

    def some_open(self, data):
        """An alert that fires in an open incident; None if there is none."""
        found = [key for key in sorted(self.firing) if self.incident(key).ended_at is None]
        return data.draw(st.sampled_from(found)) if found else None

    @initialize(
        minute=st.sampled_from([0, 25]),
        first=severities,
        second=severities,
        third=st.none() | severities,
        grouped=st.booleans(),
    )
    def two_teams_have_alerts(self, minute, first, second, third, grouped):
        """Most rules matter only once something fires, so every run starts there, within or before quiet hours."""
        self.team.clock.at += timedelta(minutes=minute)
        self.fire("A", first)
        self.fire("C", second)
        if third:
            self.fire("F", third)
        if grouped:
            self.regroup("A", "C")

    @precondition(lambda self: self.firing)
    @rule(data=st.data(), key=keys, severity=severities, resolved_first=st.booleans())
    def fire_after_an_acknowledgement(self, data, key, severity, resolved_first):
        self.act(data, "acknowledge")
        if resolved_first and key in self.firing:
            self.run(self.team.resolve(key))
            del self.firing[key]
        self.fire(key, severity)

    @precondition(lambda self: self.firing)
    @rule(data=st.data(), seconds=st.sampled_from([3600, 4 * 3600]))
    def time_passes_after_closing(self, data, seconds):
        self.act(data, "close")
        self.time_passes(seconds)

    @rule(key=keys, severity=severities)
    def fire(self, key, severity):
        self.run(self.team.fire(key, severity, SERVICES[key], **LABELS.get(key, {})))
        before = self.firing.get(key)
        if before is None or before.severity != severity:
            self.arrives(key, severity)
            if before is not None and RANK[severity] < RANK[before.severity]:
                self.firing[key].closed_until = before.closed_until

    @precondition(lambda self: self.firing)
    @rule(data=st.data())
    def resolve(self, data):
        key = data.draw(st.sampled_from(sorted(self.firing)))
        self.run(self.team.resolve(key))
        del self.firing[key]

    @precondition(lambda self: self.firing)
    @rule(data=st.data(), action=st.sampled_from(["acknowledge", "acknowledge", "release", "close"]))
    def act(self, data, action):
        if (key := self.some_open(data)) is None or (action == "release" and not self.incident(key).taken_by):
            return
        holder = self.incident(key).taken_by if action == "acknowledge" else ""
        self.run(self.team.acknowledge(key, holder) if holder else getattr(self.team, action)(key))
        if holder:  # acknowledging one's own incident again changes nothing
            return
        if action == "acknowledge":
            self.acknowledged(key)
            return
        for name in self.alerts_with(key):
            self.firing[name].seen = self.firing[name].acknowledged = False
            if action == "close":
                self.firing[name].closed_until = self.team.now + CLOSING_SILENCES

    @precondition(lambda self: len(self.firing) > 1)
    @rule(data=st.data())
    def merge_or_split(self, data):
        one, other = self.some_open(data), self.some_open(data)
        if one != other:
            self.regroup(one, other)

    def regroup(self, one, other):
        was_escalating = not self.incident(other).taken_by
        is_split = self.firing[one].incident == self.firing[other].incident
        self.run(self.team.split(other) if is_split else self.team.merge(one, other))
        for key, alert in tuple(self.firing.items()):
            if self.incident(key).id != alert.incident:
                self.arrives(key, alert.severity, was_escalating=was_escalating)

    @precondition(lambda self: self.needing_attention())
    @rule(data=st.data())
    def a_paged_person_acknowledges_for_their_team(self, data):
        key = data.draw(st.sampled_from(sorted(self.needing_attention())))
        heard = self.heard(key)
        own = [name for name in heard if self.chain(name) == self.chain(key)]
        others = [name for name in heard if name not in own and self.firing[name].severity != "low"]
        if self.incident(key).ended_at is not None or self.firing[key].incident in self.handed_over:
            return
        self.run(self.team.acknowledge_for_team(key, self.chain(key)[0]))
        if not others:
            self.acknowledged(key)
        for name in self.alerts_with(key):
            self.firing[name].seen |= name in own
            self.firing[name].acknowledged |= self.is_covered(name, own)

    @precondition(lambda self: self.firing)
    @rule(data=st.data(), restarts=st.booleans(), waits=st.integers(0, 2))
    def hand_over_to_somebody_who_answers_late(self, data, restarts, waits):
        if (key := self.some_open(data)) is None:
            return
        incident, before = self.firing[key].incident, len(self.team.attempts)
        self.run(self.team.hand_over(key, "zoe", "manager"))
        assert sum(each.to == "zoe" and incident in each.incidents for each in self.team.attempts[before:]) == 1
        self.handed_over.add(incident)
        for name in self.alerts_with(key):
            self.firing[name].seen = self.firing[name].acknowledged = False
        if restarts:
            self.restart()
        for _ in range(waits):
            self.time_passes(WAIT.seconds)
            self.every_team_with_an_urgent_alert_is_paged_until_somebody_entitled_stops_that()
        self.run(self.team.acknowledge_for_team(key, "zoe"))
        self.acknowledged(key)

    @precondition(lambda self: self.firing)
    @rule(data=st.data(), key=keys)
    def another_team_joins_during_a_handover(self, data, key):
        if (first := self.some_open(data)) is None or key in self.firing or not self.chain(key, "critical"):
            return
        incident, alerts = self.firing[first].incident, self.alerts_with(first)
        if any(self.chain(key, "critical") == self.chain(each, at_any_hour=True) for each in alerts):
            return
        self.run(self.team.hand_over(first, "zoe", "manager"))
        self.handed_over.add(incident)
        for name in alerts:
            self.firing[name].seen = self.firing[name].acknowledged = False
        before = set(self.team.log.escalations)
        self.fire(key, "critical")
        if self.firing[key].incident != incident:
            self.regroup(first, key)
        started = [steps for name, steps in self.team.log.escalations.items() if name not in before]
        assert all(steps[0].person != "zoe" for steps in started), f"the handover has taken over {key}"
        self.every_team_with_an_urgent_alert_is_paged_until_somebody_entitled_stops_that()
        self.run(self.team.acknowledge(first, "zoe"))
        self.acknowledged(first)

    @precondition(lambda self: self.needing_attention())
    @rule(data=st.data(), move=st.sampled_from(["severity", "snooze", "close", "merge", "all teams", "take for"]))
    def a_limited_role_tries_to_stop_another_team(self, data, move):
        """Walt's role covers only `batch`, which is muted, and no chain pages him. The invariants check the rest."""
        key = data.draw(st.sampled_from(sorted(self.needing_attention())))
        incident = self.incident(key)
        if incident.ended_at is None and not (move == "severity" and incident.severity == "low"):
            with pytest.raises(OtherTeam):
                self.run(self.limited_move(move, incident.id, self.chain(key)[0]))
            self.run(self.team.acknowledge_within_role(key, WALT))

    async def limited_move(self, move, incident, paged):
        database, routing = self.team.database, self.team.notifications.routing
        walt = Entitlement(database, routing, WALT)
        if move in ("all teams", "take for"):
            responder = Responder() if move == "all teams" else Responder.person(routing, paged)
            await walt.to_take(incident, await share_of(database, routing, incident, responder))
        elif move in ("severity", "snooze"):
            snooze = SnoozeAsked.model_construct(until=self.team.now + WAIT)
            await edits.check(walt, incident, snooze if move == "snooze" else EditAsked(severity="low"))
        else:
            await (walt.to_close if move == "close" else walt.to_merge)(incident)

    @precondition(lambda self: self.firing)
    @rule(data=st.data(), hands_over=st.booleans())
    def somebody_without_a_channel_is_given_the_incident(self, data, hands_over):
        if (key := self.some_open(data)) is not None:
            arguments = self.team.database, self.team.notifications.routing, self.firing[key].incident, "una", "manager"
            with pytest.raises(UnknownPerson, match="no channel"):
                self.run(self.team.hand_over(key, "una", "manager") if hands_over else assign(*arguments))

    @rule(what=st.sampled_from(sorted(SILENCES)), minutes=st.sampled_from([2, 30]))
    def silence(self, what, minutes):
        self.run(self.team.silence(minutes, **({"matchers": (what,)} if "=" in what else {"service": what})))
        self.silences.append((what, self.team.now + timedelta(minutes=minutes)))

    @rule(seconds=st.sampled_from([20, 290, 300, 300, 700, 2400, 4 * 3600]))
    def time_passes(self, seconds):
        self.run(self.team.wait(seconds))

    @rule(down=st.sets(st.sampled_from(["ana", "ben", "dba", "finn"]), max_size=2))
    def receivers_fail_or_recover(self, down):
        self.team.down = down

    @rule()
    def restart(self):
        self.team.start()
        self.run(self.team.settle())

    @invariant()
    def grouping_never_removes_a_page(self):
        for key, alert in self.needing_attention().items():
            paged = {steps[0].person for (of, *_), steps in self.team.log.escalations.items() if of == alert.incident}
            assert {self.chain(key)[0], "zoe"} & paged, f"{key} fires, and its first person was never paged"

    @invariant()
    def every_team_with_an_urgent_alert_is_paged_until_somebody_entitled_stops_that(self):
        for key, alert in self.needing_attention().items():
            if RANK[alert.severity] >= RANK["high"]:
                incident = self.incident(key)
                assert (incident.ended_at, incident.taken_by) == (None, "")
                last = max(
                    step.delivered_at or step.queued_at
                    for (of, *_), steps in self.team.log.escalations.items()
                    for step in steps.values()
                    if of == alert.incident and step.person in (*self.chain(key), "zoe")
                )
                assert self.team.now - last < WAIT, f"{key} fires, and nobody has been paged since {last}"

    @invariant()
    def each_step_follows_the_delivery_or_the_failure_of_the_one_before(self):
        new, self.team.log.new = self.team.log.new, []
        for incident, steps, number in new:
            step = steps[number]
            if steps[0].person == "zoe":  # test_teams.py checks the order after a handover
                continue
            alerts = [key for key, alert in self.firing.items() if alert.incident == incident]
            causes = [key for key in alerts if step.person in self.chain(key) and not self.is_silenced(key)]
            assert causes, f"{step.person} was paged for nothing"
            chain = self.chain(causes[0])
            assert step.person == chain[number % len(chain)]
            if number > 0:
                assert not all(self.firing[key].seen for key in causes), "it was acknowledged"
                before = steps[number - 1]
                has_waited = before.delivered_at is not None and before.delivered_at + WAIT <= step.queued_at
                assert (
                    has_waited
                    or (before.has_failed and number % len(chain))
                    or before.queued_at + WAIT <= step.queued_at
                )
                assert has_waited or before.has_failed
            if step.delivered_at is None and step.person != chain[-1] and set(causes) & self.needing_attention().keys():
                assert number + 1 in steps, f"the page to {step.person} failed, and the next person was not paged"


def check_histories(count):
    limits = settings(max_examples=count, stateful_step_count=25)
    run_state_machine_as_test(Paging, settings=limits)


@pytest.mark.usefixtures("long_computation")
def test_the_invariants_hold():
    check_histories(25)


@pytest.mark.usefixtures("fuzz_run")
@pytest.mark.timeout(3600)
def test_the_invariants_hold_over_many_histories():
    check_histories(400)
