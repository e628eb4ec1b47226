"""A route whose steps wait and take turns, at any severity, and whose acknowledgements expire.

Silences, trial mode, restarts and failovers happen in between. Every page is compared with a timetable of its own.
"""

import asyncio
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from hypothesis import strategies as st
from hypothesis.stateful import initialize, invariant, precondition, rule

from incident_commander.oncall.duty.absences.requests import AbsenceAsked
from incident_commander.oncall.steps.turns import load_last_turns
from incident_commander.oncall.trial_mode.switch import TrialModeSwitch

from ..duty.away import own
from .model import Model
from .organisation import RANK, severities

CREW = ("ana", "ben", "cy")
ROUTES = (
    "".join(f'people.{name}.notify = "json://{name}.example"\n' for name in (*CREW, "dba", "eva"))
    + """
people.una.notify = []
teams.crew = ["ana", "una", "ben", "cy"]
[[routes]]
notify = "crew"
then = ["dba", "eva"]
take_within_minutes = 5
repeat = false
page_any_severity = true
page_again_after_minutes = 30
steps = [
  { number = 1, wait_minutes = 4, take_turns = true },
  { number = 2, wait_for_hours = "Mon-Sun 12:20-23:00 UTC" },
  { number = 3, min_alerts = 3 },
]
"""
)
STEP_CASES = {
    "step 1 after its wait", "step 2 within its hours", "step 3 after enough alerts", "a worse alert skips a wait",
    "a turn skips somebody who is away", "everybody is skipped", "a forgotten acknowledgement pages again",
    "an alert pages after a silence", "an alert pages after a trial", "a turn passes on after a failover",
}  # fmt: skip
indexes = st.integers(0, 2)


@dataclass
class Outage:
    """An alert in an incident of its own, with the time at which each step has paged for it.

    Attributes:
        quiet_until: When its acknowledgement expires, or when the last silence or trial ends.
        resumes_as: The case that its next page is an example of.
    """

    incident: str
    severity: str
    began_at: datetime
    deliveries: int = 1
    has_worsened: bool = False
    turn: str = ""
    paged: dict = field(default_factory=dict)
    quiet_until: datetime | None = None
    resumes_as: str = ""


class StepOptions(Model):
    routes = ROUTES

    def __init__(self, reached):
        super().__init__(reached)
        self.outages, self.away, self.last_turn = {}, set(), "cy"
        self.standby, self.has_failed_over = None, False

    def _choose(self, index):
        return sorted(self.outages)[index % len(self.outages)]

    @initialize(away=st.sampled_from([(), ("ben",), ("ana",), CREW]), severity=severities)
    def begin(self, away, severity):
        for person in away:
            asked = AbsenceAsked(starts_at=self.team.now, ends_at=self.team.now + timedelta(days=2))
            self.run(self.team.absences.add(own(person), asked))
        self.away = set(away)
        self.fire(severity)

    @precondition(lambda self: len(self.outages) < 3)
    @rule(severity=severities)
    def fire(self, severity):
        key = f"s{len(self.team.alerts)}"
        self.run(self.team.fire(key, severity, key, cluster=key))
        self.outages[key] = Outage(self.incident(key).id, severity, self.team.now)

    @precondition(lambda self: self.outages)
    @rule(index=indexes, severity=st.none() | severities)
    def send_again(self, index, severity):
        key = self._choose(index)
        outage = self.outages[key]
        is_worse = severity is not None and RANK[severity] > RANK[outage.severity]
        self.run(self.team.fire(key, severity if is_worse else outage.severity, key, cluster=key))
        outage.deliveries += 1
        if is_worse:
            self.reached["a worse alert skips a wait"] += not outage.paged
            outage.severity, outage.has_worsened, outage.paged = severity, True, {}
            outage.quiet_until, outage.resumes_as = None, ""
            self.check()
        self.runner.run(self.team.wait(5))  # repeats are counted this often

    @precondition(lambda self: self.outages)
    @rule(index=indexes)
    def resolve(self, index):
        key = self._choose(index)
        self.run(self.team.resolve(key))
        del self.outages[key]

    @precondition(lambda self: self.outages)
    @rule(index=indexes)
    def acknowledge(self, index):
        key = self._choose(index)
        outage = self.outages[key]
        if outage.quiet_until is None:
            self.run(self.team.acknowledge(key))
            outage.quiet_until, outage.paged = self.team.now + timedelta(minutes=30), {}
            outage.resumes_as = "a forgotten acknowledgement pages again"

    @precondition(lambda self: self.outages)
    @rule(index=indexes)
    def a_program_approves(self, index):
        self.run(self.team.approve_with_token(self._choose(index), "auto-approver"))

    @rule(how=st.sampled_from(["silence", "trial"]), minutes=st.sampled_from([15, 60]), restarts=st.booleans())
    def nobody_is_paged_for_a_while(self, how, minutes, restarts):
        if how == "silence":
            self.run(self.team.silence(minutes, matchers=('alertname=~"s.*"',)))
        else:
            switch = TrialModeSwitch(self.team.database, self.team.notifications)
            self.run(switch.turn_on(timedelta(minutes=minutes), "manager"))
            self.settle()
        ends_at = self.team.now + timedelta(minutes=minutes)
        for outage in self.outages.values():
            outage.paged, outage.turn = {}, ""
            if (outage.quiet_until or ends_at) <= ends_at:
                outage.quiet_until, outage.resumes_as = ends_at, f"an alert pages after a {how}"
        if restarts:
            self.restart()
        if how == "trial":  # the pages that it withholds take turns too
            self.last_turn = self.run(self._load_last_turn())
        self.time_passes(60 * minutes)

    async def _load_last_turn(self):
        async with self.team.database.read() as unit:
            turns = await load_last_turns(unit, self.team.notifications.routing)
        return next(iter(turns.values()), self.last_turn)

    @rule(seconds=st.sampled_from([300, 240, 239, 60, 900]))
    def time_passes(self, seconds):
        self.run(self.team.wait(seconds))

    @precondition(lambda self: self.outages)
    @rule(index=indexes)
    def a_sender_keeps_repeating(self, index):
        key = self._choose(index)
        for _ in range(3):
            self.run(self.team.fire(key, self.outages[key].severity, key, cluster=key))
            self.outages[key].deliveries += 1
            self.runner.run(self.team.wait(600))

    @rule()
    def restart(self):
        self.team.start()
        self.run(self.team.load())
        self.settle()

    @rule()
    def fail_over(self):
        """Let the other of two workers lead. It may have led before, and has kept what a worker keeps then."""
        team = self.team
        self.run(self._stop_leading())
        former, self.standby = self.standby, (team.notifications, team.overrides, team.absences)
        if former is None:
            team.start()
        else:
            team.notifications, team.overrides, team.absences = former
        self.run(team.load())
        self.settle()
        self.has_failed_over = True

    async def _stop_leading(self):
        leading = asyncio.create_task(self.team.notifications.watcher.run())
        await asyncio.sleep(0)
        leading.cancel()
        with suppress(asyncio.CancelledError):
            await leading

    @invariant()
    def check(self):
        new, self.team.new_pages = self.team.new_pages, []
        pages = {page.escalation.incident: page for page in new}
        due = {outage.incident: (outage, step) for outage in self.outages.values() if (step := self._due_step(outage))}
        assert (len(new), pages.keys()) == (len(due), due.keys()), f"{new} were sent, but {due} were due"
        expected = [self._who(outage, step) for outage, step in due.values()]
        assert sorted(page.person for page in new) == sorted(expected)
        for incident, (outage, step) in due.items():
            outage.paged[step] = self.team.now
            if step == 1:
                self.reached[outage.resumes_as] += bool(outage.resumes_as)
                outage.quiet_until, outage.resumes_as = None, ""
                assert outage.turn in ("", pages[incident].person), "a worse alert has changed whose turn it is"
                outage.turn = pages[incident].person

    def _due_step(self, outage):
        now = self.team.now
        if outage.quiet_until and now < outage.quiet_until:
            return None
        if not outage.paged:
            return 1 if outage.has_worsened or now >= outage.began_at + timedelta(minutes=4) else None
        last = max(outage.paged)
        step = 3 if self.away == set(CREW) and last == 1 else last + 1
        if step > 3 or now < outage.paged[last] + timedelta(minutes=5):
            return None
        is_open = (now.hour, now.minute) >= (12, 20) and (step == 2 or outage.deliveries >= 3)
        return step if is_open or outage.has_worsened else None

    def _who(self, outage, step):
        if not outage.has_worsened:
            self.reached[
                ("step 1 after its wait", "step 2 within its hours", "step 3 after enough alerts")[step - 1]
            ] += 1
        if step > 1:
            return "dba" if step == 2 else "eva"
        if self.away == set(CREW):
            self.reached["everybody is skipped"] += 1
            return "dba"
        if outage.turn:
            return outage.turn
        start = CREW.index(self.last_turn) + 1
        order = (*CREW[start:], *CREW[:start])
        self.reached["a turn skips somebody who is away"] += order[0] in self.away
        self.reached["a turn passes on after a failover"] += self.has_failed_over
        self.last_turn = next(person for person in order if person not in self.away)
        return self.last_turn
