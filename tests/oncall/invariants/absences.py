"""Hana or Jo goes away, and a colleague may cover for them. The invariants check who is paged."""

from datetime import timedelta

from hypothesis import strategies as st
from hypothesis.stateful import precondition, rule

from incident_commander.oncall.duty.absences.requests import AbsenceAsked, Actor

from ..duty.away import own
from .alerts import Alerts
from .model import Absence
from .organisation import COVERS, severities


class Absences(Alerts):
    @precondition(lambda self: not self._has_absence())
    @rule(
        person=st.sampled_from(sorted(COVERS)),
        in_minutes=st.sampled_from([0, 0, 4]),
        minutes=st.sampled_from([600, 10]),
        cover=st.sampled_from(["later", "never", "at once"]),
        severity=severities | st.none(),
    )
    def go_away(self, person, in_minutes, minutes, cover, severity):
        starts_at = self.team.now + timedelta(minutes=in_minutes)
        ends_at = starts_at + timedelta(minutes=minutes)
        # Lou shares no schedule with Jo, and can therefore accept only after being asked.
        is_covered = cover == "at once"
        colleague = COVERS[person] if is_covered or person == "jo" else None
        actor = Actor("admin", person, acts_for_others=True) if is_covered else own(person)
        asked = AbsenceAsked(starts_at=starts_at, ends_at=ends_at, cover=colleague)
        added = self.run(self.team.absences.add(actor, asked)).absence
        self.absence = Absence(added.id, person, starts_at, ends_at, is_covered)
        self.settle()
        if severity:
            self.fire("F", severity)
        if cover == "later":
            self.accept_cover()
        if person == "jo":  # who is in the second step
            self.time_passes(180)

    @precondition(lambda self: self._has_absence() and not self.absence.is_covered)
    @rule()
    def accept_cover(self):
        self.run(self.team.accept(COVERS[self.absence.person], self.absence.id))
        self.absence.is_covered = True
        self.settle()
        is_paging = self.is_away(self.absence.person) and "F" in self.needing_attention()
        self.reached["cover is accepted while an alert pages"] += is_paging

    @precondition(lambda self: self._has_absence())
    @rule()
    def cancel_the_absence(self):
        self.run(self.team.absences.cancel(own(self.absence.person), self.absence.id))
        self.absence = None
        self.settle()

    def _has_absence(self):
        return self.absence is not None and self.team.now < self.absence.ends_at
