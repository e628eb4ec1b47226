"""Edits the order of a person's contacts. The forms count minutes from the first page, the routes from the previous."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from incident_commander.oncall.channels.addresses import (
    BadAddress,
    ContactAddress,
    Method,
    normalise_recipient,
    parse_contact_address,
)
from incident_commander.oncall.routes.documents import Document
from incident_commander.oncall.routes.routing_file import RoutingError

from ..addresses import METHOD_LABELS
from .fields import FormField, parse_number_field

Times = Mapping[Method, float | None]
"""The minutes from the first page until each method is used. None means that it is not used."""


class ContactOrder(NamedTuple):
    """An order of contacts that the forms offer."""

    label: str
    times: Times


USUAL_ORDER = "usual"
ORDERS: Mapping[str, ContactOrder] = {
    USUAL_ORDER: ContactOrder(
        "Push immediately, text after 2 minutes, call after 5 minutes", {"email": 0, "sms": 2, "call": 5}
    ),
    "text": ContactOrder("Push and text immediately, call after 2 minutes", {"email": 0, "sms": 0, "call": 2}),
    "all": ContactOrder("Push, text and call immediately", {"email": 0, "sms": 0, "call": 0}),
    "no-call": ContactOrder("Push and text immediately, no call", {"email": 0, "sms": 0, "call": None}),
}
ORDER_CHOICES = [(key, order.label) for key, order in ORDERS.items()]
ORDER_LABEL = "Notification order (by default, email is sent immediately)"
NUMBERLESS: Mapping[Method, str] = {"sms": "sms:", "call": "call:"}
"""The entries for a text and a call to a person whose number is not known."""
_DECIMALS = 6


@dataclass(slots=True)
class _Contact:
    minutes: float
    entries: list[str] = field(default_factory=list)


class ContactTimeline:
    """A person's URLs and addresses, each with the minutes from the first page until it is used."""

    def __init__(self, person: Document) -> None:
        self._contacts = [_Contact(0, list(person["notify"]))]
        for later in person.get("then", ()):
            minutes = round(self._contacts[-1].minutes + later["after_minutes"], _DECIMALS)
            self._contacts.append(_Contact(minutes, list(later["notify"])))

    def entries(self) -> list[tuple[str, float]]:
        """Return each URL or address with its time, in order."""
        return [(entry, contact.minutes) for contact in self._contacts for entry in contact.entries]

    def list_recipients(self, *methods: Method) -> list[str]:
        """Return the numbers or email addresses with these methods, in order. A missing number is an empty string."""
        addresses = (parse_contact_address(entry) for entry, _ in self.entries())
        return [address.recipient for address in addresses if address and address.method in methods]

    def add(self, entry: str, minutes: float) -> None:
        """Add a URL or an address to the contact at this time."""
        if (contact := next((each for each in self._contacts if each.minutes == minutes), None)) is None:
            self._contacts.append(contact := _Contact(minutes))
            self._contacts.sort(key=lambda each: each.minutes)
        if entry not in contact.entries:
            contact.entries.append(entry)

    def change(self, edits: Mapping[int, tuple[str, float] | None]) -> None:
        """Replace the items of `entries` at these indexes. None removes an item."""
        places = [(contact, entry) for contact in self._contacts for entry in contact.entries]
        for contact in self._contacts:
            contact.entries = []
        moved = []
        for index, (contact, entry) in enumerate(places):
            edited = edits.get(index, (entry, contact.minutes))
            if edited and edited[1] == contact.minutes:
                contact.entries.append(edited[0])
            elif edited:
                moved.append(edited)
        for entry, minutes in moved:
            self.add(entry, minutes)

    def written(self) -> Document:
        """Return the person's `notify` and `then`."""
        first, *later = self._contacts
        then, previous = [], first.minutes
        for contact in (each for each in later if each.entries):
            then.append({"after_minutes": round(contact.minutes - previous, _DECIMALS), "notify": contact.entries})
            previous = contact.minutes
        return {"notify": first.entries, "then": then}


def parse_contact_minutes(written: str) -> float:
    """Return a typed time after the first page. Raises RoutingError."""
    if not 0 <= (minutes := parse_number_field(written)) < float("inf"):
        raise RoutingError("a time must be 0 or more minutes after the first page")
    return minutes


def describe_contact_entry(entry: str) -> str:
    """Return an address with its method, or a URL's scheme, which is the second part of its placeholder."""
    if address := parse_contact_address(entry):
        return f"{METHOD_LABELS[address.method].lower()} {address.recipient}".strip()
    return entry.split(":")[1]


def build_phone_field(name: str, label: str, value: str = "") -> FormField:
    """Return the field for a phone number."""
    return FormField(name=name, label=label, kind="tel", value=value, example="+1 415 555 0123")


def build_email_field(name: str, label: str, value: str = "") -> FormField:
    """Return the field for an email address."""
    return FormField(name=name, label=label, kind="email", value=value, example="ana@example.com")


def parse_entered_addresses(person: str, phone: str, email: str) -> dict[Method, str]:
    """Return the entry of a `notify` list for each method that has an answer. Raises RoutingError."""
    answers: dict[Method, str] = {"email": email, "sms": phone, "call": phone}
    try:
        return {
            method: ContactAddress(method, normalise_recipient(method, answer)).written
            for method, answer in answers.items()
            if answer
        }
    except BadAddress as error:
        raise RoutingError(f"for {person}, {error}") from None


def build_new_contacts(addresses: Mapping[Method, str], url: str, order: str) -> Document:
    """Return the `notify` and `then` of a new person, in one of the `ORDERS`."""
    timeline, times = ContactTimeline({"notify": [url] if url else []}), ORDERS.get(order, ORDERS[USUAL_ORDER]).times
    for method, entry in addresses.items():
        if (minutes := times[method]) is not None:
            timeline.add(entry, minutes)
    return timeline.written()
