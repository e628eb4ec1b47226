"""Completes the paging decisions about an incident while trial mode holds back its real alerts."""

from datetime import datetime

from incident_commander.core.alert import SEVERITIES
from incident_commander.core.oncall.notification import IncidentEscalations, Notification, NotifiedState
from incident_commander.core.store import Unit

from ..decisions.addressing import Envelope, write_notifications
from ..decisions.dispatch import Dispatch
from ..decisions.history import PagingHistory
from ..decisions.readers import split_by_log_access
from ..decisions.updates import ENDED, build_notified_state
from ..incident_text import load_recent_record
from ..routes.routing import Routing
from .rehearsal import Rehearsal


async def add_rehearsal(
    unit: Unit, found: Dispatch, rehearsal: Rehearsal, history: PagingHistory, routing: Routing, ops: str, now: datetime
) -> None:
    """Add a rehearsal to a dispatch that was prepared for trial mode, and let the dispatch's own messages through.

    Args:
        ops: The URL of /ops.
    """
    found.rehearsal = rehearsal
    found.paging.holder = rehearsal.plan.holder  # an acknowledgement ends for the same reasons as always
    found.paging.taken_turns |= rehearsal.plan.taken_turns
    deadlines = (found.look_again_at, rehearsal.plan.look_again_at)
    found.look_again_at = min((at for at in deadlines if at), default=None)
    has_holder = any(not each.unseen for each in rehearsal.plan.routes.values()) or bool(rehearsal.plan.holder)
    if found.paging.is_quiet and (found.incident.ended_at or has_holder):
        found.notifications += await _resolutions(unit, found, history, routing, ops, now)
        found.known = _settle_notified_state(found, rehearsal, history)
    elif has_holder and found.known is not None:
        found.known = _aware_of_held_alerts(found.known, found, rehearsal, history)
    if found.known is not None and found.paging.is_quiet:
        found.known = found.known.updated({"plan": None})  # so that the approval is requested when paging resumes
    found.notifications = [each.updated({"despite_trial_mode": True}) for each in found.notifications]


def _settle_notified_state(found: Dispatch, rehearsal: Rehearsal, history: PagingHistory) -> NotifiedState | None:
    """Return a state in which an ended or acknowledged incident is no news, so that resuming pages nobody about it."""
    known = found.known
    current = build_notified_state(known, found.incident, history, rehearsal.plan.active)
    pages_low = any(routed.route.page_any_severity for routed in rehearsal.plan.routes.values())
    if known is None and (current.phase == "over" or (current.severity == "low" and not pages_low)):
        return None
    facts = {name: getattr(current, name) for name in ("phase", "severity", "services", "cause", "cause_key")}
    of_responders = found.paging.paged.escalations if found.incident.ended_at is None else {}
    paged = IncidentEscalations(sequence=history.sequence, escalations=of_responders)
    return (known or current).updated({**facts, "paged": paged})


def _aware_of_held_alerts(
    known: NotifiedState, found: Dispatch, rehearsal: Rehearsal, history: PagingHistory
) -> NotifiedState:
    """Return a state in which the acknowledged real alerts of an incident that pages despite trial mode are no news."""
    severity = build_notified_state(known, found.incident, history, rehearsal.plan.active).severity
    paged = known.paged and known.paged.updated({"sequence": history.sequence})
    return known.updated({"paged": paged, "severity": min(severity, known.severity, key=SEVERITIES.index)})


async def _resolutions(
    unit: Unit, found: Dispatch, history: PagingHistory, routing: Routing, ops: str, now: datetime
) -> list[Notification]:
    """Resolve an ended incident in the paging services that it was sent to earlier, which would otherwise page on.

    The responders whom a person added are notified too.
    """
    before, phase = found.before, build_notified_state(found.before, found.incident, history, ()).phase
    if before is None or before.phase in ENDED or phase not in ENDED:
        return []
    asked = {name for each in (before.paged.of_responders.values() if before.paged else ()) for name in each.channels}
    told = (name for name in before.channels if name in routing.channels)
    names = [name for name in told if name in asked or routing.channels[name].keeps_incidents]
    if not names:
        return []
    envelope = Envelope("fixed" if phase == "fixed" else "over", before.severity, False, {name: [] for name in names})
    groups = split_by_log_access([envelope], await load_recent_record(unit, found.incident), routing)
    return [message for shown, group in groups for message in await write_notifications(unit, shown, group, ops, now)]
