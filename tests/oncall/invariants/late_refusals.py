"""A later alert joins an acknowledged incident, and Twilio accepts the page to the holder but does not deliver it."""

from hypothesis import strategies as st
from hypothesis.stateful import precondition, rule

from .organisation import LONGEST_WAIT
from .phones import VALID_FOR, Phones


class LateRefusals(Phones):
    @rule(alerts=st.sampled_from(["AB", "BA", "CD", "AG"]), refusals=st.integers(0, 3))
    def a_later_alert_is_sent_to_the_holder(self, alerts, refusals):
        first, later = alerts
        if later in self.firing:
            self.resolve(later)
        self.fire(first, "critical")
        if self.incident(first).ended_at is None:
            self.acknowledge(first)
        self.fire(later, "critical")
        for _ in range(refusals):
            self.refuse_last_page_to_a_holder()
        self.time_passes(LONGEST_WAIT.seconds)

    def refuse_last_page_to_a_holder(self):
        if pages := self._pages_to_holders():
            self._refuse(pages[-1])

    @precondition(lambda self: self._pages_to_holders())
    @rule(data=st.data())
    def any_page_to_a_holder_is_refused(self, data):
        self._refuse(data.draw(st.sampled_from(self._pages_to_holders())))

    def _refuse(self, received):
        self.run(self.team.hears(received.sent.report("failed" if received.sent.is_call else "undelivered")))
        received.is_missed = True
        self.reached["a page to a holder is refused late"] += 1
        self.settle()

    def _pages_to_holders(self):
        """Return the texts and calls that are no steps of an escalation and may still be refused, oldest first."""
        escalating = {id(page.sent) for page in self.team.phone_pages}
        sent = (each for each in self.team.received if each.sent and id(each.sent) not in escalating)
        recent = (each for each in sent if not each.is_missed and self.team.now - each.at < VALID_FOR)
        return sorted(recent, key=lambda each: (each.at, each.contact, each.text))
