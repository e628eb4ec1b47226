"""The part of a person's form that edits their phone number, email address and channel URLs, and their order."""

from collections.abc import Mapping

from incident_commander.oncall.channels.addresses import Method
from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.routing_file import RoutingError

from ..addresses import METHOD_LABELS
from .contacts import (
    NUMBERLESS,
    ORDER_CHOICES,
    ORDER_LABEL,
    ORDERS,
    USUAL_ORDER,
    ContactTimeline,
    Times,
    build_email_field,
    build_phone_field,
    describe_contact_entry,
    parse_contact_minutes,
    parse_entered_addresses,
)
from .fields import URL_EXAMPLE, FormField, SubmittedValues, build_select_field
from .urgent_fields import UrgentFields

CUSTOM = "custom"
"""The order in which each contact has its own time. on-call.css shows the fields `at-...` only for this choice."""


class ContactFields:
    """The fields for one person's contacts.

    The person's first phone number and first email address have fields of their own. All other entries, such as URLs,
    a second number or a repeated call, are listed, and are kept unless they are removed. Calls and texts without a
    number keep their times, and get the number once it is entered.
    """

    def __init__(self, person: Document) -> None:
        self._timeline = ContactTimeline(person)
        self._entries = self._timeline.entries()
        urgent = ContactTimeline(person.get("urgent", {"notify": []}))
        numbers = [*self._timeline.list_recipients("sms", "call"), *urgent.list_recipients("sms", "call")]
        emails = [*self._timeline.list_recipients("email"), *urgent.list_recipients("email")]
        self._phone, self._email = next(filter(None, numbers), ""), next(iter(emails), "")
        self._numberless = NUMBERLESS if numbers and not self._phone else {}
        self._present = {**self._numberless, **parse_entered_addresses("", self._phone, self._email)}
        written = [entry for entry, _ in self._entries]
        self._indexes = {method: written.index(entry) for method, entry in self._present.items() if entry in written}
        self._others = [index for index in range(len(written)) if index not in self._indexes.values()]
        self.urgent = UrgentFields(person, self._present, [written[index] for index in self._others])

    def fields(self) -> list[FormField]:
        """Return the fields, with the person's current values."""
        used = {method: self._minutes_of(method) for method in self._present}
        order = next((key for key, each in ORDERS.items() if used.items() <= each.times.items()), CUSTOM)
        times = {**ORDERS[USUAL_ORDER].times, **used}
        url_label = "Add a channel URL (optional)" if self._entries else "Channel URL (optional)"
        return [
            build_phone_field("phone", "Phone number", self._phone),
            build_email_field("email", "Email address", self._email),
            FormField(name="url", label=url_label, example=URL_EXAMPLE, wide=True),
            build_select_field("order", ORDER_LABEL, order, [*ORDER_CHOICES, (CUSTOM, "Choose the times")], wide=True),
            *(_time_field(method, label, times[method], "Never") for method, label in METHOD_LABELS.items()),
            _time_field("url", "New URL", 0),
            *(
                _time_field(str(place), f"Channel {place}", self._entries[index][1])
                for place, index in self._list_extra_entries()
            ),
            *(build_removal_field(place, *self._entries[index]) for place, index in self._list_extra_entries()),
        ]

    def apply(self, answers: SubmittedValues, name: str) -> Document:
        """Return the person's `notify`, `then` and any `urgent` rules after the answers. Raises RoutingError."""
        addresses = {**self._numberless, **parse_entered_addresses(name, answers["phone"], answers["email"])}
        times, urgent = _times(answers), self.urgent.apply(answers, addresses)
        wanted = {method: (entry, at) for method, entry in addresses.items() if (at := times[method]) is not None}
        urgent_entries = {entry for entry, _ in urgent.entries()} if urgent else set()
        _require_times(answers, {*wanted, *(method for method in addresses if addresses[method] in urgent_entries)})
        edits = {index: wanted.get(method) for method, index in self._indexes.items()}
        for place, index in self._list_extra_entries():
            entry = self._updated(self._entries[index][0], addresses)
            typed = answers[f"at-{place}"] if f"at-{place}" in answers.changed else ""
            minutes = parse_contact_minutes(typed) if typed else self._entries[index][1]
            edits[index] = (entry, minutes) if entry and not answers[f"remove-{place}"] else None
        self._timeline.change(edits)
        for method in (each for each in wanted if each not in self._indexes):
            self._timeline.add(*wanted[method])
        if answers["url"]:
            self._timeline.add(answers["url"], parse_contact_minutes(answers["at-url"] or "0"))
        return self._timeline.written() | ({"urgent": urgent.written()} if urgent else {})

    def _list_extra_entries(self) -> list[tuple[int, int]]:
        """Return the number in the form and the index of each entry that has no field of its own."""
        return list(enumerate(self._others, 1))

    def _minutes_of(self, method: Method) -> float | None:
        return self._entries[self._indexes[method]][1] if method in self._indexes else None

    def _updated(self, entry: str, addresses: Mapping[Method, str]) -> str:
        """Return an entry that repeats the person's number or address with the new one, or nothing if it is removed."""
        method = next((method for method, present in self._present.items() if present == entry), None)
        return addresses.get(method, "") if method else entry


def build_removal_field(place: int, entry: str, minutes: float = 0) -> FormField:
    """Return the checkbox that removes a URL or an address."""
    when = f", after {minutes:g} min" if minutes else ""
    label = f"Remove channel {place} ({describe_contact_entry(entry)}{when})"
    return FormField(name=f"remove-{place}", label=label, kind="checkbox")


def _require_times(answers: SubmittedValues, used: set[Method]) -> None:
    if answers["phone"] and used.isdisjoint(("sms", "call")):
        raise RoutingError("enter a time for the text or the call, or remove the phone number")
    if answers["email"] and "email" not in used:
        raise RoutingError("enter a time for the email, or remove the email address")


def _time_field(key: str, label: str, minutes: float | None, example: str = "") -> FormField:
    value = "" if minutes is None else f"{minutes:.10g}"
    return FormField(
        name=f"at-{key}", label=f"{label}: minutes after the first page", kind="number", value=value, example=example
    )


def _times(answers: SubmittedValues) -> Times:
    if answers["order"] != CUSTOM:
        return ORDERS.get(answers["order"], ORDERS[USUAL_ORDER]).times
    return {
        method: parse_contact_minutes(written) if (written := answers[f"at-{method}"]) else None
        for method in METHOD_LABELS
    }
