"""Defines the result of deciding who should have been paged about an incident."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field
from datetime import datetime

from incident_commander.core.base import JsonObject
from incident_commander.core.oncall.notification import Escalation, EscalationStep, IncidentEscalations, QueuedPage

from ..routes.directory import list_channels
from ..steps.holds import StepHold
from ..steps.turns import LastTurns
from .attention import RouteAlerts
from .escalation import ChannelToPage
from .fallback import get_route_key
from .history import Condition, FiringEpisode
from .responders import AskedResponders
from .updates import Change

_SAME_AT_EVERY_STEP: tuple[Change, ...] = (
    "unreachable",
    "responder",
    "more_alerts",
    "new_alert",
    "holder_unreachable",
    "already_resolved",
)
"""The reasons that later pages give too. Any other escalation continues because nobody has acknowledged it."""


@dataclass(frozen=True, slots=True)
class DuePage:
    """A page that is due and has not been queued yet.

    Attributes:
        condition: The most severe alert of its route.
        round: The number of times that the escalation chain has already been completed.
        step_in_round: The index of the page's step in the chain.
    """

    page: EscalationStep
    channel: str
    change: Change
    condition: Condition
    round: int
    step_in_round: int


@dataclass(slots=True)
class PagingPlan:
    """The paging state that an incident should have at a given time.

    Attributes:
        paged: The state that the escalations will have after the pages in `due` have been queued.
        holder: The person whose acknowledgement applies, or empty if there is none.
        routes: The routes that have active alerts, by key.
        all_routes: Those routes, and the routes whose alerts are silenced or snoozed, or have ended recently.
        muted: The alerts that a route mutes at all hours.
        active: The firing alerts that are neither silenced nor snoozed, most severe first.
        is_quiet: Whether all the incident's alerts are silenced or snoozed. In that case, updates are suppressed too.
        audience: The channels that get updates about the incident.
        ends_snooze: Whether an alert that the snooze does not cover is paging someone.
        reopens: Whether the incident was closed while its alerts fired, and their silence has ended.
        is_unanswered: Whether someone is or will be notified of an alert that no acknowledgement covers.
        unanswered_channels: The channels that have been paged for such alerts.
        uses_fallback: Whether the fallback is being paged, because a route has reached nobody.
        starts_fallback: Whether that begins now.
        responders: The requests for responders, by the key of their escalation.
        unanswered_requests: The IDs of the requests whose last round of pages has just ended.
        holds: The step that holds back the alerts of each route, by the route's key.
        ends_hold: Whether a route that may have held its alerts back sends its first pages.
        paged_alerts: The names of the urgent alerts that have paged somebody, by their fingerprints.
        escalating_alerts: The route's key for each alert whose escalation would continue in another incident.
        last_turns: Who had the last turn in each step that takes turns, before this plan.
        taken_turns: The turns that the pages in `due` take.
        new_expiries: The events to record for the acknowledgements that have just expired.
        in_trial_mode: Whether real alerts are held back as if they were silenced.
        sends_reminders: Whether the earlier steps repeat while a step waits.
        look_again_at: The next time at which this incident's paging state may change. It does not take routes' hours,
            shifts or silences into account, because these change for all incidents at once.
    """

    paged: IncidentEscalations
    holder: str
    due: list[DuePage] = field(default_factory=list)
    routes: dict[str, RouteAlerts] = field(default_factory=dict)
    all_routes: dict[str, RouteAlerts] = field(default_factory=dict)
    muted: set[FiringEpisode] = field(default_factory=set)
    active: list[FiringEpisode] = field(default_factory=list)
    is_quiet: bool = False
    audience: list[str] = field(default_factory=list)
    ends_snooze: bool = False
    reopens: bool = False
    is_unanswered: bool = False
    unanswered_channels: set[str] = field(default_factory=set)
    uses_fallback: bool = False
    starts_fallback: bool = False
    responders: dict[str, AskedResponders] = field(default_factory=dict)
    unanswered_requests: list[str] = field(default_factory=list)
    holds: dict[str, StepHold] = field(default_factory=dict)
    ends_hold: bool = False
    paged_alerts: dict[str, str] = field(default_factory=dict)
    escalating_alerts: dict[str, str] = field(default_factory=dict)
    last_turns: LastTurns = field(default_factory=dict)
    taken_turns: dict[str, str] = field(default_factory=dict)
    new_expiries: list[JsonObject] = field(default_factory=list)
    in_trial_mode: bool = False
    sends_reminders: bool = True
    look_again_at: datetime | None = None

    @property
    def waiting_responder_channels(self) -> set[str]:
        """The channels of the responders who have not answered yet."""
        channels: set[str] = set()
        for asked in self.responders.values():
            if asked.request.state == "waiting":
                channels.update(list_channels(asked.recipients))
        return channels

    @property
    def may_ask_approvers(self) -> bool:
        """Whether approvers may be paged. In trial mode, they are paged only for an alert that a person raised.

        While every route holds back its first page, the approvers wait too.
        """
        heard = {key for key, routed in self.routes.items() if routed.is_notified and not routed.is_muted}
        if heard and heard <= self.holds.keys() - self.paged.escalations.keys():
            return False
        return not self.in_trial_mode or any(episode.condition.is_requested for episode in self.active)

    @property
    def counting_routes(self) -> list[str]:
        """The keys of the routes on which a step waits for more alerts."""
        return [key for key, hold in self.holds.items() if hold.until is None]

    def is_route_paging(self, channels: Collection[str]) -> bool:
        """Return whether a route waits for an acknowledgement from one of these channels.

        Those who were paged before a handover do not count until the handover escalates to them.
        """
        for key, escalation in self.paged.only_routes().escalations.items():
            routed = self.routes.get(get_route_key(key))
            if routed is None or not routed.unseen:
                continue
            paged = {page.channel for page in escalation.pages} if routed.handover else set(escalation.channels)
            if not paged.isdisjoint(channels):
                return True
        return False

    def wait_until(self, deadline: datetime | None) -> None:
        """Record a time at which the paging state may change."""
        if deadline is not None:
            self.look_again_at = min(deadline, self.look_again_at or deadline)

    def queue(
        self,
        key: str,
        escalation: Escalation,
        owed: Sequence[ChannelToPage],
        condition: Condition,
        steps: int,
        change: Change,
        *,
        has_exact_times: bool = False,
    ) -> Escalation:
        """Add the pages that are due but not yet queued, and return the escalation that includes them.

        Args:
            key: The key of the escalation.
            steps: The number of steps in one round of its chain.
            has_exact_times: Whether delivered pages are always kept, because the next step's time counts from them.
        """
        queued = {(page.step, page.channel) for page in escalation.pages}
        new = [page for page in owed if (page.step, page.channel) not in queued]
        # Whoever has gone off call is forgotten, so that they are paged again if they come back.
        wanted, walked = {(page.step, page.channel) for page in owed}, {page.step for page in owed}
        if has_exact_times:
            wanted |= {(page.step, page.channel) for page in escalation.pages if page.delivered_at}
        kept = [page for page in escalation.pages if page.step not in walked or (page.step, page.channel) in wanted]
        for page in new:
            of = EscalationStep(route=key, started_at=escalation.started_at, step=page.step)
            why = "untaken" if (page.step or page.contact) and change not in _SAME_AT_EVERY_STEP else change
            self.due.append(DuePage(of, page.channel, why, condition, *divmod(page.step, steps)))
        pages = (*kept, *(QueuedPage(step=page.step, channel=page.channel) for page in new))
        current = max((page.step for page in pages), default=0) // steps
        pages = tuple(page for page in pages if page.step // steps == current)
        paging = {page.channel for page in pages}
        return escalation.updated(
            {"pages": pages, "earlier_channels": tuple(name for name in escalation.channels if name not in paging)}
        )
