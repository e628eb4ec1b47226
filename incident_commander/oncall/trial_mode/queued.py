"""Withdraws the messages about real alerts that were still queued when trial mode started."""

from collections.abc import Collection, Mapping
from datetime import datetime

from incident_commander.core.base import IncidentId
from incident_commander.core.oncall.notification import Notification
from incident_commander.core.store import Unit

from ..channels import Channel
from ..delivery.publishing import record_published_update


def is_held(message: Notification, channel: Channel | None) -> bool:
    """Return whether trial mode keeps a message from a channel. A message that only stops pages is always sent."""
    resolves = message.ending and channel is not None and channel.keeps_incidents
    return not (message.despite_trial_mode or message.acknowledging or resolves)


async def withdraw_held_messages(unit: Unit, channels: Mapping[str, Channel], now: datetime) -> set[IncidentId]:
    """Remove the held messages from the outbox, and return the incidents whose escalations have ended as a result."""
    changed: set[IncidentId] = set()
    for number, message in (await unit.outbox.waiting()).items():
        held = [each for each in message.deliveries if is_held(message, channels.get(each.channel))]
        if not held:
            continue
        left = tuple(each for each in message.deliveries if each not in held)
        if message.taken and not left:
            record_published_update(unit, message, now)
        await unit.outbox.update(number, message.updated({"deliveries": left}))
        if routes := {step.route for each in held for step in each.pages}:
            await _end_escalations(unit, message.incident_id, routes)
            changed.add(message.incident_id)
    return changed


async def _end_escalations(unit: Unit, incident_id: IncidentId, routes: Collection[str]) -> None:
    """End the escalations of these routes, which would otherwise wait forever for the withdrawn pages."""
    known = await unit.outbox.known(incident_id)
    if known is not None and known.paged is not None:
        left = {key: each for key, each in known.paged.escalations.items() if key not in routes}
        for key, record in known.paged.of_named_alerts.items():
            if key in routes:  # the holder has not been told after all
                left[key] = record.updated({"sequence": 0, "pages": (), "earlier_channels": ()})
        await unit.outbox.remember(incident_id, known.updated({"paged": known.paged.updated({"escalations": left})}))
