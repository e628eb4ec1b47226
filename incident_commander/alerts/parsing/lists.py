"""Reads a list of alerts, accepting the valid ones even if others are invalid."""

from collections.abc import Callable, Iterable

from pydantic import JsonValue

from incident_commander.core.alert import Alert

from .bad_alert import BadAlert, Parsed, TooManyAlerts
from .limits import MAX_ALERTS


def read_list(value: JsonValue, field: str) -> list[JsonValue]:
    """Check that a value is a JSON array of at most MAX_ALERTS entries, and return it.

    Raises:
        BadAlert: The value is not an array.
        TooManyAlerts: The array is too long.
    """
    if not isinstance(value, list):
        raise BadAlert(field, value, "this is not a list", "send a JSON array of alerts")
    if len(value) > MAX_ALERTS:
        raise TooManyAlerts(
            field,
            value,
            f"there are {len(value)} alerts in one request",
            f"send at most {MAX_ALERTS}; in Alertmanager, set `max_alerts`",
        )
    return value


def read_alerts[T](entries: Iterable[T], path: str, read: Callable[[T, str, list[str]], Alert | None]) -> Parsed:
    """Parse each alert in a list, collecting an error for each invalid alert.

    Args:
        path: The prefix that precedes an entry's index in its field path.
        read: Parses one entry, given its field path and a list for notes. It returns None if the entry does not say
            whether an alert is firing.
    """
    alerts: list[Alert] = []
    bad: list[BadAlert] = []
    notes: list[str] = []
    for index, entry in enumerate(entries):
        try:
            alert = read(entry, f"{path}[{index}]", notes)
        except BadAlert as error:
            bad.append(error)
        else:
            if alert is not None:
                alerts.append(alert)
    return Parsed(tuple(alerts), tuple(bad), notes=tuple(notes))
