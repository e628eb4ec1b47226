"""Trial mode starts, and is ended or runs out. The invariants check that only people's own requests page in it."""

from datetime import timedelta

from hypothesis import strategies as st
from hypothesis.stateful import precondition, rule

from incident_commander.oncall.trial_mode.switch import TrialModeSwitch

from .acknowledgements import Acknowledgements
from .organisation import DECLARED, keys, severities


class TrialMode(Acknowledgements):
    @precondition(lambda self: not self.in_trial())
    @rule(minutes=st.sampled_from([15, 60]), declared=severities | st.none())
    def start_a_trial(self, minutes, declared):
        duration = timedelta(minutes=minutes)
        self.run(self._switch().turn_on(duration, "manager"))
        self.trials.append((self.team.now, self.team.now + duration))
        self.settle()
        if declared:
            self.fire(DECLARED, declared)

    @precondition(lambda self: not self.in_trial())
    @rule(data=st.data(), alerts=st.dictionaries(keys, severities, min_size=1, max_size=3), by_itself=st.booleans())
    def alerts_fire_during_a_whole_trial(self, data, alerts, by_itself):
        self.start_a_trial(15, declared=None)
        for key, severity in alerts.items():
            self.fire(key, severity)
        self.a_team_acknowledges_what_would_have_paged_it(data)
        self.end_the_trial(by_itself)

    @precondition(lambda self: self.in_trial() and self.firing)
    @rule(data=st.data())
    def a_team_acknowledges_what_would_have_paged_it(self, data):
        key = data.draw(st.sampled_from(sorted(self.firing)))
        if self.is_heard(key) and self.firing[key].severity != "low" and not self.firing[key].acknowledged:
            self.acknowledge_for_team(key)

    @precondition(lambda self: self.in_trial())
    @rule(by_itself=st.booleans())
    def end_the_trial(self, by_itself):
        started_at, ends_at = self.trials[-1]
        if by_itself:
            self.time_passes((ends_at - self.team.now).total_seconds())
        else:
            self.run(self._switch().turn_off("manager"))
            self.trials[-1] = started_at, self.team.now
            self.settle()
        for page in (each for each in self.team.new_pages if not each.escalation.is_request):
            alerts = self.paging_alerts(page.escalation.incident, page.escalation.route)
            assert not all(self.firing[key].seen for key in alerts), f"{page} is about acknowledged alerts"
        for key, alert in self.needing_attention().items():
            if alert.incident not in self.asked_by_hand:
                escalation = self.escalation(alert.incident, self.route(key))
                assert escalation, f"{key} still fires, and nobody was paged"
                assert escalation.started_at == self.team.now, f"{key} has not started at the first step"
                self.reached["an alert pages when the trial ends"] += 1

    def _switch(self):
        return TrialModeSwitch(self.team.database, self.team.notifications)
