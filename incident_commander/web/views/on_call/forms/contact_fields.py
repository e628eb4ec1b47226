"""The part of a person's form that edits their phone number, email address and channel URLs, and their order."""

from collections.abc import Mapping

from incident_commander.oncall.channels.addresses import ContactAddress, Method, parse_contact_address
from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.routing_file import RoutingError

from ..addresses import METHOD_LABELS
from .contacts import (
    ORDER_CHOICES,
    ORDER_LABEL,
    ORDERS,
    USUAL_ORDER,
    ContactTimeline,
    Times,
    build_email_field,
    build_phone_field,
    parse_entered_addresses,
)
from .fields import URL_EXAMPLE, FormField, SubmittedValues, build_select_field, parse_number_field

CUSTOM = "custom"
"""The order in which each contact has its own time. on-call.css shows the fields `at-...` only for this choice."""


class ContactFields:
    """The fields for one person's contacts.

    The person's first phone number and first email address have fields of their own. All other entries, such as URLs,
    a second number or a repeated call, are listed, and are kept unless they are removed.
    """

    def __init__(self, person: Document) -> None:
        self._timeline = ContactTimeline(person)
        self._entries = self._timeline.entries()
        phone, email = self._timeline.first("sms", "call"), self._timeline.first("email")
        self._phone, self._email = phone.recipient if phone else "", email.recipient if email else ""
        self._present = parse_entered_addresses("", self._phone, self._email)
        written = [entry for entry, _ in self._entries]
        self._indexes = {method: written.index(entry) for method, entry in self._present.items() if entry in written}
        self._others = [index for index in range(len(written)) if index not in self._indexes.values()]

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
        """Return the person's `notify` and `then` after the answers. Raises RoutingError."""
        addresses, times = parse_entered_addresses(name, answers["phone"], answers["email"]), _times(answers)
        wanted = {method: (entry, at) for method, entry in addresses.items() if (at := times[method]) is not None}
        if answers["phone"] and wanted.keys().isdisjoint(("sms", "call")):
            raise RoutingError("enter a time for the text or the call, or remove the phone number")
        if answers["email"] and "email" not in wanted:
            raise RoutingError("enter a time for the email, or remove the email address")
        edits = {index: wanted.get(method) for method, index in self._indexes.items()}
        for place, index in self._list_extra_entries():
            entry = self._updated(self._entries[index][0], addresses)
            typed = answers[f"at-{place}"] if f"at-{place}" in answers.changed else ""
            minutes = _minutes(typed) if typed else self._entries[index][1]
            edits[index] = (entry, minutes) if entry and not answers[f"remove-{place}"] else None
        self._timeline.change(edits)
        for method in (each for each in wanted if each not in self._indexes):
            self._timeline.add(*wanted[method])
        if answers["url"]:
            self._timeline.add(answers["url"], _minutes(answers["at-url"] or "0"))
        return self._timeline.written()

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
    label = f"Remove channel {place} ({_shown(entry, parse_contact_address(entry))}{when})"
    return FormField(name=f"remove-{place}", label=label, kind="checkbox")


def _shown(entry: str, address: ContactAddress | None) -> str:
    """Return an address with its method, or a URL's scheme, which is the second part of its placeholder."""
    return f"{METHOD_LABELS[address.method].lower()} {address.recipient}" if address else entry.split(":")[1]


def _time_field(key: str, label: str, minutes: float | None, example: str = "") -> FormField:
    value = "" if minutes is None else f"{minutes:.10g}"
    return FormField(
        name=f"at-{key}", label=f"{label}: minutes after the first page", kind="number", value=value, example=example
    )


def _times(answers: SubmittedValues) -> Times:
    if answers["order"] != CUSTOM:
        return ORDERS.get(answers["order"], ORDERS[USUAL_ORDER]).times
    return {method: _minutes(written) if (written := answers[f"at-{method}"]) else None for method in METHOD_LABELS}


def _minutes(written: str) -> float:
    if not 0 <= (minutes := parse_number_field(written)) < float("inf"):
        raise RoutingError("a time must be 0 or more minutes after the first page")
    return minutes
