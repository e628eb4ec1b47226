"""Somebody acknowledges an alert and forgets it, on the route whose acknowledgements expire."""

from hypothesis import strategies as st
from hypothesis.stateful import precondition, rule

from .acknowledgements import Acknowledgements
from .organisation import ACKNOWLEDGEMENT_LASTS


class Expiries(Acknowledgements):
    @precondition(lambda self: not self.in_trial())
    @rule(for_team=st.booleans(), restarts=st.booleans())
    def an_acknowledgement_is_forgotten(self, for_team, restarts):
        self.fire("F", "critical")
        if "F" not in self.needing_attention():
            return
        (self.acknowledge_for_team if for_team else self.acknowledge)("F")
        alert = self.firing["F"]
        if not alert.acknowledged:
            return
        before = self.escalation(alert.incident, "data")
        self.time_passes(ACKNOWLEDGEMENT_LASTS.seconds - 1)
        assert self.escalation(alert.incident, "data") is before, "the acknowledgement has expired too early"
        if restarts:
            self.restart()
        self.time_passes(1)
        assert self.escalation(alert.incident, "data") is not before, "the steps have not started again"
        self.reached["a forgotten acknowledgement pages again"] += 1
