"""Somebody declares a drill, which is acknowledged and forgotten. The invariants check that real alerts still page."""

from hypothesis import strategies as st
from hypothesis.stateful import rule

from .organisation import DECLARED, LONGEST_WAIT, severities
from .trial_mode import TrialMode


class Declarations(TrialMode):
    @rule(key=st.sampled_from("BAF"), severity=severities, trial=st.sampled_from(["none", "ends before", "ends after"]))
    def a_real_alert_joins_a_forgotten_drill(self, key, severity, trial):
        for real in sorted({"A", "B"} & self.firing.keys()):
            self.resolve(real)
        if trial != "none" and not self.in_trial():
            self.start_a_trial(60, declared=None)
        self.fire(DECLARED, "critical")
        if self.incident(DECLARED).ended_at is None:
            self.acknowledge(DECLARED)
        if trial == "ends before":
            self.end_the_trial(by_itself=False)
        self.fire(key, severity)
        if self.firing[DECLARED].seen and DECLARED in self.alerts_with(key):
            self.reached["a real alert joins an acknowledged drill"] += 1
            self.reached["a real alert joins a drill in a trial"] += self.in_trial()
        if trial == "ends after":
            self.end_the_trial(by_itself=False)
        self.time_passes(LONGEST_WAIT.seconds)
