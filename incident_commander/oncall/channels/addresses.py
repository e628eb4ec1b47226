"""Defines how a phone number or an email address is written in a person's `notify` list, in place of a URL."""

import re
from dataclasses import dataclass, field
from typing import Literal

from incident_commander.core.oncall.phone_numbers import PUNCTUATION, normalise_number

Method = Literal["email", "sms", "call"]

EMAIL_PATTERN = r"[A-Za-z0-9_][A-Za-z0-9._+'-]{0,63}@([A-Za-z0-9-]{1,63}\.){1,6}[A-Za-z]{2,24}"

_PREFIXES: dict[str, Method] = {"sms": "sms", "call": "call", "email": "email", "mailto": "email"}


class BadAddress(ValueError):
    """A phone number or an email address is not valid. The message leaves it out, because it is personal data."""


@dataclass(frozen=True, slots=True)
class ContactAddress:
    """A normalised phone number or email address, and the method by which it is paged."""

    method: Method
    recipient: str = field(repr=False)

    @property
    def needs_number(self) -> bool:
        """Whether it is a call or a text that was written without a number, as `call:` or `sms:`."""
        return not self.recipient

    @property
    def written(self) -> str:
        """The address as an entry of a `notify` list, such as `ana@example.com` or `sms:+14155550123`."""
        return self.recipient if self.method == "email" else f"{self.method}:{self.recipient}"


def build_contact_entry(method: Method, address: str) -> str:
    """Normalise a phone number or an email address, and return it as an entry of a `notify` list. Raises BadAddress."""
    return ContactAddress(method, normalise_recipient(method, address)).written


def normalise_recipient(method: Method, address: str) -> str:
    """Return a phone number in the format E.164, or an email address with a lower-case domain. Raises BadAddress."""
    if method == "email":
        user, _, domain = address.strip().rpartition("@")
        if not re.fullmatch(EMAIL_PATTERN, email := f"{user}@{domain.lower()}"):
            raise BadAddress("the email address is not valid; enter one address, such as ana@example.com")
        return email
    if (number := normalise_number(address)) is None:
        raise BadAddress("the phone number is not valid; begin with + and the country code, as in +1 415 555 0123")
    return number


def parse_contact_address(entry: str) -> ContactAddress | None:
    """Return the address in an entry of a `notify` list, or None if it is not meant as one. Raises BadAddress.

    A phone number without `sms:` or `call:` gets a text message.
    """
    if "://" in entry:
        return None
    prefix, _, rest = entry.strip().partition(":")
    if method := _PREFIXES.get(prefix.lower()):
        if method != "email" and not rest.strip():
            return ContactAddress(method, "")
        return ContactAddress(method, normalise_recipient(method, rest))
    if "@" in entry:
        return ContactAddress("email", normalise_recipient("email", entry))
    if re.match(r"[+0-9]", PUNCTUATION.sub("", entry)):
        return ContactAddress("sms", normalise_recipient("sms", entry))
    return None


def normalise_notify_entry(entry: str) -> str:
    """Return an entry of a `notify` list with its address normalised. A URL is unchanged. Raises BadAddress."""
    address = parse_contact_address(entry)
    return address.written if address else entry
