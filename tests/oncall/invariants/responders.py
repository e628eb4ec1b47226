"""Responders are added and answer. Neither changes who holds the incident, or how its routes escalate."""

from hypothesis import strategies as st
from hypothesis.stateful import precondition, rule

from .alerts import Alerts
from .model import Request


class Responders(Alerts):
    @precondition(lambda self: self.firing)
    @rule(data=st.data(), name=st.sampled_from(["rex", "rex", "ana", "ben", "data"]))
    def add_a_responder(self, data, name):
        if (key := self.some_open(data)) is None:
            return
        incident, person = self.firing[key].incident, self.on_call if name == "data" else name
        waiting = [each.person for each in self.requests.values() if each.incident == incident and each.is_waiting]
        pages = self._leaving_the_routes_alone(key, self.team.add_responder(key, name, "manager"))
        assert bool(pages) == (person not in waiting), f"{person} was asked while {waiting} were being paged"
        if pages:
            self.requests[pages[0].escalation.route] = Request(incident, name, person)
            self.asked_by_hand.add(incident)

    @precondition(lambda self: any(each.is_waiting for each in self.requests.values()))
    @rule()
    def nobody_answers_for_three_rounds(self):
        for seconds in (120, 300) * 3:
            self.time_passes(seconds)

    @precondition(lambda self: self._asking_rex())
    @rule(data=st.data())
    def a_responder_whom_no_route_pages_acknowledges(self, data):
        incident = data.draw(st.sampled_from(self._asking_rex()))
        key = self.alerts_in(incident)[0]
        self._leaving_the_routes_alone(key, self.team.acknowledge_for_team(key, "rex"))
        self.note_answer(incident, "rex")
        self.reached["a responder acknowledges"] += 1

    def _asking_rex(self):
        return [each.incident for each in self.requests.values() if each.person == "rex"]

    def _leaving_the_routes_alone(self, key, action):
        """Do something that concerns only a responder, and return the pages that it causes."""
        holder = self.incident(key).taken_by
        self.run(action)
        assert self.incident(key).taken_by == holder
        assert all(each.escalation.is_request for each in self.team.new_pages)
        return self.team.new_pages
