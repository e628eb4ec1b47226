"""People acknowledge, release, close and hand over incidents, within and beyond their roles."""

from contextlib import contextmanager

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import precondition, rule

from incident_commander.core.event import PAGER
from incident_commander.incidents.people import edits
from incident_commander.incidents.people.assignees import UnknownPerson
from incident_commander.incidents.people.assignment import assign_incident
from incident_commander.incidents.people.requests import EditAsked, SnoozeAsked
from incident_commander.oncall.decisions.entitlement import Entitlement, OtherTeam
from incident_commander.oncall.decisions.teams import Responder, load_responder_share

from .alerts import Alerts
from .organisation import CLOSING_SILENCES, DECLARED, LONGEST_WAIT, keys, severities

WALT = Responder("walt", services=("batch",))


class Acknowledgements(Alerts):
    @precondition(lambda self: self.firing)
    @rule(data=st.data(), action=st.sampled_from(["acknowledge", "acknowledge", "release", "close"]))
    def act(self, data, action):
        if (key := self.some_open(data)) is not None:
            getattr(self, action)(key)

    def acknowledge(self, key):
        holder, before = self.incident(key).taken_by, self._count_acknowledgements(key)
        self.run(self.team.acknowledge(key, holder or "ana"))
        # Acknowledging one's own incident again counts only if its alerts have changed.
        if not holder or self._count_acknowledgements(key) > before:
            self.note_acknowledgement(key)

    def _count_acknowledgements(self, key):
        async def read():
            async with self.team.database.read() as unit:
                return await unit.ledger.of_incident(self.firing[key].incident)

        return sum(event.kind == "incident.taken" and event.actor != PAGER for event in self.runner.run(read()))

    def release(self, key):
        if self.incident(key).taken_by:
            self.run(self.team.release(key))
            self.note_interruption(key)

    def close(self, key):
        self.run(self.team.close(key))
        self.note_interruption(key)
        self.note_end(self.firing[key].incident)
        for name in self.alerts_with(key):
            self.firing[name].closed_until = self.team.now + CLOSING_SILENCES
        if DECLARED in self.alerts_with(key):  # a declaration ends with its incident
            del self.firing[DECLARED], self.team.alerts[DECLARED]

    @precondition(lambda self: self.firing)
    @rule(data=st.data(), key=keys, severity=severities, resolved_first=st.booleans())
    def fire_after_an_acknowledgement(self, data, key, severity, resolved_first):
        self.act(data, "acknowledge")
        if resolved_first and key in self.firing:
            self.resolve(key)
        self.fire(key, severity)

    @precondition(lambda self: self.firing)
    @rule(data=st.data(), seconds=st.sampled_from([3600, 4 * 3600]))
    def time_passes_after_closing(self, data, seconds):
        self.act(data, "close")
        self.time_passes(seconds)

    @precondition(lambda self: self.needing_attention())
    @rule(data=st.data())
    def a_paged_person_acknowledges_for_their_team(self, data):
        self.acknowledge_for_team(data.draw(st.sampled_from(sorted(self.needing_attention()))))

    def acknowledge_for_team(self, key):
        incident, heard = self.firing[key].incident, self.heard(key)
        own = [name for name in heard if self.route(name) == self.route(key)]
        others = [name for name in heard if name not in own and self.firing[name].severity != "low"]
        if self.incident(key).ended_at is not None or incident in self.handed_over:
            return
        self.run(self.team.acknowledge_for_team(key, self.first_person(key)))
        self.note_answer(incident, self.first_person(key))
        if not others:
            self.note_acknowledgement(key)
        self._note_acknowledgement_of(own, key)
        self.note_resolved_alerts_as_seen(incident, self.route(key))

    def _note_acknowledgement_of(self, own, key):
        """Note that one team's alerts in an alert's incident were acknowledged."""
        for name in self.alerts_with(key):
            self.firing[name].seen |= name in own
            if self.is_covered(name, own):
                self.firing[name].acknowledged, self.firing[name].acknowledged_at = True, self.team.now

    @contextmanager
    def handover(self, key, *, all_teams=True):
        """Hand an alert's incident over to Zoe. When the block ends, she acknowledges for all teams or for her own."""
        incident, before = self.firing[key].incident, len(self.team.attempts)
        self.run(self.team.hand_over(key, "zoe", "manager"))
        assert sum(each.to == "zoe push" and incident in each.incidents for each in self.team.attempts[before:]) == 1
        self.handovers[incident] = self.heard(key)
        self.handed_over.add(incident)
        self.asked_by_hand.add(incident)
        self.note_interruption(key)
        yield
        others = set() if all_teams else self._left_to_other_teams(key)
        self.run(self.team.acknowledge(key, "zoe") if all_teams else self.team.acknowledge_for_team(key, "zoe"))
        if others:
            self._note_acknowledgement_of([name for name in self.heard(key) if self.route(name) not in others], key)
            del self.handovers[incident]
        else:
            self.note_acknowledgement(key)

    def _left_to_other_teams(self, key):
        """Return the routes that Zoe's acknowledgement does not stop, because they have not paged her.

        Their alerts were muted or silenced at the time of the handover. If no route has paged her, she stops them all.
        """
        incident = self.firing[key].incident
        paging = [name for name in self.heard(key) if self.firing[name].severity != "low"]
        own = {self.route(name) for name in paging if name in self.handovers[incident] or self._has_paged_zoe(name)}
        return {self.route(name) for name in paging} - own if own else set()

    def _has_paged_zoe(self, key):
        escalation = self.escalation(self.firing[key].incident, self.route(key))
        return escalation is not None and escalation.is_handover

    @precondition(lambda self: self.firing)
    @rule(data=st.data(), restarts=st.booleans(), waits=st.integers(0, 2))
    def hand_over_to_somebody_who_answers_late(self, data, restarts, waits):
        if (key := self.some_open(data)) is None:
            return
        with self.handover(key, all_teams=False):
            if restarts:
                self.restart()
            for _ in range(waits):
                self.time_passes(LONGEST_WAIT.seconds)

    @precondition(lambda self: self.firing and not self.in_trial())
    @rule(data=st.data(), key=keys)
    def another_team_joins_during_a_handover(self, data, key):
        if (first := self.some_open(data)) is None or key in self.firing or not self.route(key, "critical"):
            return
        if any(self.route(key, "critical") == self.route(each, at_any_hour=True) for each in self.alerts_with(first)):
            return
        with self.handover(first):
            self.fire(key, "critical")
            if self.firing[key].incident != self.firing[first].incident:
                self.regroup(first, key)
            if key in self.needing_attention():
                escalation = self.escalation(self.firing[key].incident, self.route(key))
                assert not escalation.is_handover, f"the handover has taken over {key}"

    @precondition(lambda self: self.needing_attention())
    @rule(data=st.data(), move=st.sampled_from(["severity", "snooze", "close", "merge", "all teams", "take for"]))
    def a_limited_role_tries_to_stop_another_team(self, data, move):
        """Walt's role covers only `batch`, which is muted, and no chain pages him. The invariants check the rest."""
        key = data.draw(st.sampled_from(sorted(self.needing_attention())))
        incident = self.incident(key)
        if incident.ended_at is None and not (move == "severity" and incident.severity == "low"):
            with pytest.raises(OtherTeam):
                self.run(self._limited_move(move, incident.id, self.first_person(key)))
            self.run(self.team.acknowledge_within_role(key, WALT))

    async def _limited_move(self, move, incident, paged):
        database, routing = self.team.database, self.team.notifications.routing
        walt = Entitlement(database, routing, WALT)
        if move in ("all teams", "take for"):
            responder = Responder() if move == "all teams" else Responder.person(routing, paged)
            await walt.to_take(incident, await load_responder_share(database, routing, incident, responder))
        elif move in ("severity", "snooze"):
            snooze = SnoozeAsked.model_construct(until=self.team.now + LONGEST_WAIT)
            await edits.check_edit_permission(walt, incident, snooze if move == "snooze" else EditAsked(severity="low"))
        else:
            await (walt.to_close if move == "close" else walt.to_merge)(incident)

    @precondition(lambda self: self.firing)
    @rule(data=st.data(), hands_over=st.booleans())
    def somebody_without_a_channel_is_given_the_incident(self, data, hands_over):
        if (key := self.some_open(data)) is not None:
            arguments = self.team.database, self.team.notifications.routing, self.firing[key].incident, "una", "manager"
            with pytest.raises(UnknownPerson, match="no channel"):
                self.run(self.team.hand_over(key, "una", "manager") if hands_over else assign_incident(*arguments))
