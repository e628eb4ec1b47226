"""What must hold after everything that the state machine does."""

from hypothesis.stateful import invariant

from .model import Model
from .organisation import LONGEST_WAIT, RANK, Chain, name_in_messages
from .timetable import Timetable

RESPONDER_ROUNDS = 3


class Checks(Model):
    def __init__(self, reached):
        super().__init__(reached)
        self._checked_at, self._checked_attempts = None, 0
        self._unnamed = {}

    @invariant()
    def check(self):
        if self._checked_at == self.team.now:  # nothing has been done since
            return
        self._checked_at = self.team.now
        new, self.team.new_pages = self.team.new_pages, []
        for page in new:
            if page.escalation.is_request:
                self.a_responder_is_paged_only_when_that_is_due(page)
            else:
                self.a_route_pages_only_when_that_is_due(page)
        for key in self.needing_attention():
            self.an_alert_pages_until_somebody_entitled_stops_that(key)
        for name, request in self.requests.items():
            if request.is_waiting:
                self.a_responder_is_paged_until_they_answer(name, request)
        self.real_alerts_send_nothing_in_a_trial()
        self.every_critical_alert_is_named_to_somebody_who_can_act()

    def every_critical_alert_is_named_to_somebody_who_can_act(self):
        """Everybody in the routes may act. An alert must be named even if it has resolved in the meantime."""
        before, self._unnamed = self._unnamed, {}
        self.resolved = [each for each in self.resolved if not (self._is_muted_now(*each) or self._has_namesake(*each))]
        owed = [(key, alert) for key, alert in self.firing.items() if self.is_owed_a_message(key)]
        for key, alert in (*owed, *self.resolved):
            naming = self.list_naming_messages(key, alert)
            if any(not each.is_missed for each in naming):
                self.reached["a later alert is named after an acknowledgement"] += alert.acknowledged
                self.reached["an alert is named again after a late refusal"] += naming[0].is_missed
                self.reached["a later alert is named during a pause"] += self.is_paused(alert.incident)
                self.reached["an alert is named as already resolved"] += "lready resolved" in naming[0].text
                continue
            since = self._unnamed[key, alert.began_at] = before.get((key, alert.began_at), self.team.now)
            assert self.team.now - since < LONGEST_WAIT, f"{key} is critical, and no message has named it since {since}"

    def _is_muted_now(self, key, alert):
        """Return whether a resolved alert has been muted since, which also cancels a message that was still waiting."""
        return self.in_trial() or self.is_silenced(key) or not self.route(key, alert.severity)

    def _has_namesake(self, key, alert):
        """Return whether a resolved alert's incident has a firing, urgent alert with the same name and service."""
        urgent = [name for name in self.alerts_in(alert.incident) if name != key and self.rank(name) >= RANK["high"]]
        return any(self.is_heard(name) and name_in_messages(name) == name_in_messages(key) for name in urgent)

    def a_route_pages_only_when_that_is_due(self, page):
        escalation = page.escalation
        if escalation.is_handover:  # test_teams.py checks the order after a handover
            return
        causes = self.paging_alerts(escalation.incident, escalation.route)
        assert causes, f"{page} was sent for nothing"
        if page.earlier:
            assert not all(self.firing[key].seen for key in causes), f"{page} was sent after an acknowledgement"
        is_urgent = any(self.rank(key) >= RANK["high"] for key in causes)
        if escalation.follows_timetable:
            self._was_due(page, self.chain(escalation.route), is_urgent=is_urgent)
        if self.in_trial():
            self.reached["a declared incident pages in a trial"] += 1
        if page.person == "kim":
            self.reached["the colleague who covers is paged"] += 1
        if page.person == "lou":
            self.reached["the cover of a team's member is paged"] += 1
        if self.is_away(page.person):
            self.reached["an absent person without cover is paged"] += 1

    def a_responder_is_paged_only_when_that_is_due(self, page):
        request = self.requests.get(page.escalation.route)
        assert request, f"{page} was sent for an incident that has ended"
        assert request.is_waiting, f"{page} was sent for a request that is over"
        assert page.escalation is self.escalation(request.incident, page.escalation.route)
        self._was_due(page, _chain_of(request), is_urgent=True)
        self.reached["a responder is paged in a trial" if self.in_trial() else "a responder is paged"] += 1

    def an_alert_pages_until_somebody_entitled_stops_that(self, key):
        alert, route = self.firing[key], self.route(key)
        escalation, is_urgent = self.escalation(alert.incident, route), self.rank(key) >= RANK["high"]
        assert escalation, f"{key} fires, and nobody was paged"
        if is_urgent:
            incident = self.incident(key)
            assert (incident.ended_at, incident.taken_by) == (None, "")
            last = max(each.delivered_at or each.queued_at for each in escalation.pages.values())
            assert self.team.now - last < LONGEST_WAIT, f"{key} fires, and nobody has been paged since {last}"
        if escalation.follows_timetable:
            # A medium-severity alert also waits for the agents, so only its failures are sure to move it on.
            late = Timetable(self.chain(route), escalation.pages, self.team.now if is_urgent else None, is_urgent).due()
            assert not late, f"{key} fires, and these pages are late: {late}"

    def a_responder_is_paged_until_they_answer(self, name, request):
        escalation = self.escalation(request.incident, name)
        assert escalation, f"{request} has paged nobody"
        timetable = Timetable(_chain_of(request), escalation.pages, self.team.now, is_urgent=True)
        assert not timetable.due(), f"these pages for {request} are late: {timetable.due()}"
        request.has_ended = timetable.has_ended()
        self.reached["a request ends without an answer"] += request.has_ended

    def real_alerts_send_nothing_in_a_trial(self):
        for attempt in self.team.attempts[self._checked_attempts :]:
            if self.in_trial(attempt.at):
                assert attempt.incidents <= self.asked_by_hand, f"{attempt} was sent in a trial"
        self._checked_attempts = len(self.team.attempts)

    def _was_due(self, page, chain, *, is_urgent):
        due = Timetable(chain, page.earlier, page.queued_at, is_urgent).due()
        assert (page.step, page.contact) in due, f"{page} was sent, but only these were due: {due}"
        self.reached[due[page.step, page.contact]] += 1


def _chain_of(request):
    return Chain(((request.person,),), (5,), RESPONDER_ROUNDS)
