"""A later alert joins a snoozed or silenced incident, or resolves before the message that would name it is due."""

from datetime import timedelta

from hypothesis import strategies as st
from hypothesis.stateful import precondition, rule

from .acknowledgements import Acknowledgements
from .organisation import LONGEST_WAIT

PAUSE_MINUTES = 10


class UnheardAlerts(Acknowledgements):
    @precondition(lambda self: not self.in_trial())
    @rule(alerts=st.sampled_from(["AB", "BA", "CD"]), how=st.sampled_from(["snooze", "silence"]), brief=st.booleans())
    def a_later_alert_joins_a_paused_incident(self, alerts, how, brief):
        first, later = alerts
        self.fire(first, "critical")
        incident = self.incident(first)
        if incident.ended_at is not None or self._has_had(incident.id, later):
            return
        self.run(self.team.pause(first, how, "cy", PAUSE_MINUTES))
        self.paused_until[incident.id] = self.team.now + timedelta(minutes=PAUSE_MINUTES)
        for key in self.alerts_with(first):
            self.firing[key].predates_pause = True
        self.fire(later, "critical")
        if brief:
            self.resolve(later)
        self.time_passes(LONGEST_WAIT.seconds)
        self.time_passes(PAUSE_MINUTES * 60)

    @rule(alerts=st.sampled_from(["AB", "BA", "CD"]), acknowledges=st.booleans())
    def a_later_alert_resolves_at_once(self, alerts, acknowledges):
        first, later = alerts
        self.fire(first, "critical")
        if acknowledges and self.incident(first).ended_at is None:
            self.acknowledge(first)
        self.fire(later, "critical")
        self.resolve(later)
        self.time_passes(LONGEST_WAIT.seconds)

    def _has_had(self, incident, key):
        """Return whether an alert fires, or has ever been in an incident, so that it would not be new there."""
        return key in self.firing or (incident, key) in self.arrivals
