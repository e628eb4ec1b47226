"""The part of a person's form that edits their urgent rules."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from incident_commander.oncall.channels.addresses import Method
from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.routing_file import RoutingError

from ..addresses import METHOD_LABELS
from .contacts import NUMBERLESS, ContactTimeline, describe_contact_entry, parse_contact_minutes
from .fields import FormField, SubmittedValues, build_select_field

_OWN = "own"
"""The choice for separate urgent rules. on-call.css shows the fields `urgent-at-...` only for this choice."""
_CHOICES = (("", "The same as other pages"), (_OWN, "Choose other times"))
_HINT = "Pages for critical and high alerts are urgent. A route can choose otherwise for each step."


class _Row(NamedTuple):
    """A time field. It has a `method` if it follows the person's number or email address, and otherwise an `entry`."""

    name: str
    method: Method | None
    entry: str = ""
    minutes: float | None = None


class UrgentFields:
    """A time for each entry of a person's urgent rules, and for each of their other contacts. Empty means unused.

    Args:
        addresses: The entry for each method that the person's phone number and email address have now.
        others: The other entries of their ordinary rules.
    """

    def __init__(self, person: Document, addresses: Mapping[Method, str], others: Sequence[str]) -> None:
        self._rules: Document | None = person.get("urgent")
        methods = {entry: method for method, entry in (*NUMBERLESS.items(), *addresses.items())}
        used = ContactTimeline(self._rules).entries() if self._rules else []
        self._rows = [
            _Row(f"urgent-at-{place}", methods.get(entry), entry, minutes)
            for place, (entry, minutes) in enumerate(used, 1)
        ]
        self._used_count = len(self._rows)
        taken = {row.method or row.entry for row in self._rows}
        self._rows += (_Row(f"urgent-at-{method}", method) for method in METHOD_LABELS if method not in taken)
        unused = (entry for entry in dict.fromkeys(others) if entry not in taken and entry not in methods)
        self._rows += (_Row(f"urgent-at-other-{place}", None, entry) for place, entry in enumerate(unused, 1))

    def fields(self) -> list[FormField]:
        """Return the fields, with the person's current values."""
        choice = build_select_field("urgent", "Urgent pages", _OWN if self._rules else "", _CHOICES, wide=True)
        return [choice.updated({"hint": _HINT}), *map(_time_field, self._rows)]

    def apply(self, answers: SubmittedValues, addresses: Mapping[Method, str]) -> ContactTimeline | None:
        """Return the urgent rules with these addresses, or None if the person has none. Raises RoutingError."""
        if answers["urgent"] != _OWN:
            return None
        timeline = ContactTimeline(self._rules or {"notify": []})
        edits = [_read_row(row, answers, {**NUMBERLESS, **addresses}) for row in self._rows]
        timeline.change(dict(enumerate(edits[: self._used_count])))
        for added in filter(None, edits[self._used_count :]):
            timeline.add(*added)
        if not timeline.entries() and (self._rules is None or self._used_count):
            raise RoutingError("enter at least one time for urgent pages, or make them the same as other pages")
        return timeline


def _read_row(row: _Row, answers: SubmittedValues, addresses: Mapping[Method, str]) -> tuple[str, float] | None:
    if not answers[row.name]:
        return None
    if row.method and row.method not in addresses:
        raise RoutingError("enter an email address, or remove the time of the urgent email")
    entry = addresses[row.method] if row.method else row.entry
    if row.entry in NUMBERLESS.values() and "phone" not in answers.changed:
        entry = row.entry
    return entry, parse_contact_minutes(answers[row.name])


def _time_field(row: _Row) -> FormField:
    what = METHOD_LABELS[row.method].lower() if row.method else describe_contact_entry(row.entry)
    value = "" if row.minutes is None else f"{row.minutes:.10g}"
    return FormField(name=row.name, label=f"Urgent {what} after (minutes)", kind="number", value=value, example="Never")
