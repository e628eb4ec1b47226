"""Decides what an answer to a page may do, given everything that has happened to the incident since that page."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from incident_commander.core.alert import is_worse
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.notification import NAMED_PREFIX, IncidentEscalations, NotifiedState
from incident_commander.core.oncall.responders import ResponderRequest

from ..decisions.due_pages import compute_paging_plan
from ..decisions.fallback import get_route_key
from ..decisions.history import FiringEpisode, PagingHistory
from ..decisions.paging_plan import PagingPlan
from ..decisions.responsibility import Acknowledgement
from ..decisions.teams import Responder, Share, compute_responder_share
from ..routes.routing import Routing
from ..steps.reminders import REMINDER
from .outcomes import apply_escalation_request
from .sent_pages import PagedIncident

_CHANGED = "The incident has changed since that page, so your response had no effect."
_ONLY_ASKED = "You were asked to join as a responder, so there is no next step to escalate to."


class NotApplied(Exception):
    """An answer changes nothing. The message tells the person why."""


@dataclass(frozen=True, slots=True)
class AnsweredIncident:
    """An incident as it is when a person answers a page about it. An instance judges one answer.

    Attributes:
        paged: The incident as the page knew it.
        in_trial_mode: Whether real alerts are held back, so that they do not make a page out of date.
    """

    paged: PagedIncident
    responder: Responder
    incident: Incident
    history: PagingHistory
    known: NotifiedState | None
    routing: Routing
    silences: Sequence[Silence]
    now: datetime
    in_trial_mode: bool

    @property
    def person(self) -> str:
        """The name of the person who answers."""
        return self.responder.name

    def to_acknowledge(self) -> tuple[Share, bool]:
        """Return the part that the person acknowledges, and whether other alerts stay unacknowledged.

        Raises:
            NotApplied: The acknowledgement would cover nothing that the page was about.
        """
        plan = self._plan(self.known)
        answers = tuple((each.id, self.person) for each in self._requests(plan) if self.person not in each.answered_by)
        try:
            share, others_remain = self._share_of_alerts(plan)
        except NotApplied:
            if not answers:
                raise
            return Share(answers=answers, only_answers=True), plan.is_unanswered
        return replace(share, answers=answers, only_answers=False), others_remain

    def to_escalate(self) -> tuple[NotifiedState, tuple[str, ...]]:
        """Return the state in which the next step is due, and the names of those whom it pages.

        Raises:
            NotApplied: The page is out of date, or there is nobody to escalate to.
        """
        plan, own = self._plan(self.known), self.routing.channels_of(self.person)
        keys = self._open_escalations(plan)
        if self.known is None or self.known.paged is None or not self.known.paged.escalations.keys() >= set(keys):
            raise NotApplied(_CHANGED)
        known = self.known.updated({"paged": apply_escalation_request(self.known.paged, keys, own)})
        after = self._plan(known)
        channels: set[str] = set()
        for key in keys:
            pages = after.paged.escalations[key].pages
            step = min((each.step for each in pages if each.outcome == "escalated" and each.channel in own), default=-1)
            channels.update(each.channel for each in pages if each.step > step)
        everybody = (*self.routing.by_name.values(), *self.routing.directory.unlisted.values())
        names = tuple(each.name for each in everybody if each.name != self.person and channels & {*each.channels})
        if not names:
            raise NotApplied("There is nobody to escalate to. The incident is still not acknowledged.")
        return known, names

    def _requests(self, plan: PagingPlan) -> list[ResponderRequest]:
        """Return the requests for a responder that the page was about."""
        keys = dict.fromkeys(of.route for of in self.paged.steps)
        return [plan.responders[key].request for key in keys if key in plan.responders]

    def _share_of_alerts(self, plan: PagingPlan) -> tuple[Share, bool]:
        routes = {get_route_key(key) for key in self._open_escalations(plan)}
        # An escalation that has paged the person only since then needs an answer of its own.
        earlier = {key: each for key, each in plan.paged.escalations.items() if each.started_at <= self.paged.at}
        # The alerts that trial mode holds back still belong to their own teams.
        as_paged = replace(self._plan(self.known, with_held=True), paged=IncidentEscalations(escalations=earlier))
        share = compute_responder_share(as_paged, self.responder)
        silences = tuple(each for each in self.silences if each.applies_to(self.incident))
        tentative = Acknowledgement(self.person, self.paged.seen, self.now, silences, share.scope)
        self.history.responsibility.acknowledge(tentative)
        after = self._plan(self.known)
        if _unseen(after, routes) >= _unseen(plan, routes):
            raise NotApplied(_CHANGED)
        return share, after.is_unanswered

    def _plan(self, known: NotifiedState | None, *, with_held: bool = False) -> PagingPlan:
        inputs = self.incident, self.history, known, self.routing, self.silences, self.now
        return compute_paging_plan(*inputs, in_trial_mode=self.in_trial_mode and not with_held)

    def _open_escalations(self, plan: PagingPlan) -> list[str]:
        """Return the keys of the page's escalations that still wait for an answer. Raises NotApplied if none does."""
        if self.incident.ended_at is not None:
            what = "was merged into another one" if self.history.was_merged else "has ended"
            raise NotApplied(f"That incident {what}, so your response had no effect.")
        paged = (get_route_key(of.route).removeprefix(NAMED_PREFIX) for of in self.paged.steps)
        routes = [plan.routes[key] for key in paged if key in plan.routes]
        if routes and not any(each.unseen for each in routes):
            holder = routes[0].holder
            who = "You have" if self._is_own_name(holder) else f"{holder} has"
            raise NotApplied(f"{who} already acknowledged this incident.")
        if not routes and (requests := self._requests(plan)):
            has_joined = all(self.person in each.answered_by for each in requests)
            raise NotApplied("You have already joined as a responder." if has_joined else _ONLY_ASKED)
        starts = ((of.route.removeprefix(REMINDER), of.started_at) for of in self.paged.steps)
        keys = [key for key, started_at in starts if self._is_open(plan, key, started_at)]
        if not keys or self.history.restarted > self.paged.seen:
            raise NotApplied(_CHANGED)
        return list(dict.fromkeys(keys))

    def _is_own_name(self, name: str) -> bool:
        return self.routing.directory.anybody(name) == self.routing.directory.anybody(self.person)

    def _is_open(self, plan: PagingPlan, key: str, started_at: datetime) -> bool:
        escalation, routed = plan.paged.escalations.get(key), plan.routes.get(get_route_key(key))
        if escalation is None or routed is None or not routed.unseen or escalation.started_at != started_at:
            return False
        was_handed_over = routed.handover is not None and routed.handover.sequence > self.paged.seen
        return not was_handed_over and not is_worse(routed.lead.condition.severity, self.paged.severity)


def _unseen(plan: PagingPlan, routes: set[str]) -> set[FiringEpisode]:
    return {each for key in routes & plan.routes.keys() for each in plan.routes[key].unseen}
