"""A route whose steps wait and take turns, at any severity. Every page is compared with a timetable of its own."""

from dataclasses import dataclass, field
from datetime import datetime, timedelta

from hypothesis import strategies as st
from hypothesis.stateful import initialize, invariant, precondition, rule

from incident_commander.oncall.duty.absences.requests import AbsenceAsked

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
steps = [
  { number = 1, wait_minutes = 4, take_turns = true },
  { number = 2, wait_for_hours = "Mon-Sun 12:20-23:00 UTC" },
  { number = 3, min_alerts = 3 },
]
"""
)
STEP_CASES = {
    "step 1 after its wait", "step 2 within its hours", "step 3 after enough alerts", "a worse alert skips a wait",
    "a turn skips somebody who is away", "everybody is skipped",
}  # fmt: skip


@dataclass
class Outage:
    """An unacknowledged alert in an incident of its own, with the time at which each step has paged for it."""

    incident: str
    severity: str
    began_at: datetime
    deliveries: int = 1
    has_worsened: bool = False
    turn: str = ""
    paged: dict = field(default_factory=dict)


class StepOptions(Model):
    routes = ROUTES

    def __init__(self, reached):
        super().__init__(reached)
        self.outages, self.away, self.last_turn = {}, set(), "cy"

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
    @rule(data=st.data(), severity=st.none() | severities)
    def send_again(self, data, severity):
        key = data.draw(st.sampled_from(sorted(self.outages)))
        outage = self.outages[key]
        is_worse = severity is not None and RANK[severity] > RANK[outage.severity]
        self.run(self.team.fire(key, severity if is_worse else outage.severity, key, cluster=key))
        outage.deliveries += 1
        if is_worse:
            self.reached["a worse alert skips a wait"] += not outage.paged
            outage.severity, outage.has_worsened, outage.paged = severity, True, {}
            self.check()
        self.runner.run(self.team.wait(5))  # repeats are counted this often

    @precondition(lambda self: self.outages)
    @rule(data=st.data(), how=st.sampled_from(["acknowledge", "resolve"]))
    def end(self, data, how):
        key = data.draw(st.sampled_from(sorted(self.outages)))
        self.run(getattr(self.team, how)(key))
        del self.outages[key]

    @rule(seconds=st.sampled_from([300, 240, 239, 60, 900]))
    def time_passes(self, seconds):
        self.run(self.team.wait(seconds))

    @precondition(lambda self: self.outages)
    @rule(data=st.data())
    def a_sender_keeps_repeating(self, data):
        key = data.draw(st.sampled_from(sorted(self.outages)))
        for _ in range(3):
            self.run(self.team.fire(key, self.outages[key].severity, key, cluster=key))
            self.outages[key].deliveries += 1
            self.runner.run(self.team.wait(600))

    @rule()
    def restart(self):
        self.team.start()
        self.run(self.team.load())
        self.settle()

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
                assert outage.turn in ("", pages[incident].person), "a worse alert has changed whose turn it is"
                outage.turn = pages[incident].person

    def _due_step(self, outage):
        now = self.team.now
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
        self.last_turn = next(person for person in order if person not in self.away)
        return self.last_turn
