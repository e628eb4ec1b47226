"""Merges a newly received alert with its stored copy, when it is sent again or arrives from another sender."""

from collections.abc import Sequence
from dataclasses import dataclass

from incident_commander.core.alert import SENT_PAYLOAD, Alert
from incident_commander.core.store import EndpointReport, StoredAlert


@dataclass(frozen=True, slots=True)
class Merged:
    """The result of a merge: the updated alert and the report of each sender.

    Attributes:
        changes: Readable descriptions of what changed. Empty if the alert was only repeated.
    """

    alert: Alert
    reports: tuple[EndpointReport, ...]
    changes: tuple[str, ...]


def merge_with_stored_alert(known: StoredAlert, delivery: Alert) -> Merged:
    """Merge a newly received alert with its stored copy.

    The latest report takes precedence, regardless of its sender. If one sender resolves an alert, it is therefore
    resolved for all senders. A firing alert lasts until the latest end time that any sender gives, or indefinitely if
    one sender gives no end time. A message without labels only identifies the alert and leaves the stored details
    unchanged.
    """
    if not delivery.labels:
        told = delivery.model_dump(include={"status", "starts_at", "ends_at", "source", "received_at"})
        delivery = known.alert.model_copy(update=told)
    reports = _reports(known.doors, delivery)
    again = delivery.status == "firing" and known.alert.status != "firing"
    ends = [report.ends_at for report in reports if report.status == "firing"]
    firing_ends = None if None in ends else max((end for end in ends if end is not None), default=None)
    alert = delivery.model_copy(
        update={
            "source": known.alert.source,
            "starts_at": delivery.starts_at if again else min(known.alert.starts_at, delivery.starts_at),
            "ends_at": firing_ends if delivery.status == "firing" else delivery.ends_at,
        }
    )
    if known.alert.status == "firing" and alert.waits_until is None:
        alert = alert.updated({"waits_until": known.alert.waits_until})
    if SENT_PAYLOAD in known.alert.originals:  # it chose the route, which must be the same after a restart
        alert = alert.updated({"originals": alert.originals | {SENT_PAYLOAD: known.alert.originals[SENT_PAYLOAD]}})
    return Merged(alert, reports, _changes(known, delivery, again=again))


def explain_outdated_alert(known: Sequence[StoredAlert], delivery: Alert) -> str:
    """Return the reason why a received alert is out of date, or an empty string if it is current.

    AWS may deliver a message several times and in any order, so an older message must not override a newer message.
    """
    for alert in (stored.alert for stored in known):
        if delivery.said_at is not None and alert.said_at is not None and delivery.said_at < alert.said_at:
            later = f"{alert.said_at:%Y-%m-%dT%H:%M:%SZ}"
            return f"This message is out of date: {alert.source} reported at {later} that the alert is {alert.status}."
    return ""


def count_alert_deliveries(reports: tuple[EndpointReport, ...]) -> int:
    """Return the total number of times that an alert was received from all senders."""
    return sum(report.deliveries for report in reports)


def _reports(known: tuple[EndpointReport, ...], delivery: Alert) -> tuple[EndpointReport, ...]:
    kept: list[EndpointReport] = []
    for report in known:
        if report.source == delivery.source:
            report = report.model_copy(
                update={
                    "status": delivery.status,
                    "ends_at": delivery.ends_at,
                    "last_received_at": delivery.received_at,
                    "deliveries": report.deliveries + 1,
                }
            )
        elif delivery.status != "firing":
            report = report.model_copy(update={"status": delivery.status})
        kept.append(report)
    if all(report.source != delivery.source for report in known):
        kept.append(EndpointReport.of(delivery))
    return tuple(kept)


def _changes(known: StoredAlert, delivery: Alert, *, again: bool) -> tuple[str, ...]:
    changes = []
    if all(report.source != delivery.source for report in known.doors):
        changes.append(f"The alert was also reported by {delivery.source}.")
    if again:
        changes.append(f"The alert is firing again after it was {known.alert.status}.")
    if delivery.severity != known.alert.severity:
        changes.append(f"The severity changed from {known.alert.severity} to {delivery.severity}.")
    if known.alert.annotations != delivery.annotations and known.alert.wording != delivery.wording:
        changes.append("The alert's text changed.")
    return tuple(changes)
