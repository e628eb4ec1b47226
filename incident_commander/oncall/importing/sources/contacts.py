"""Normalises the contact details that other tools store."""

import re
from collections.abc import Iterable
from datetime import timedelta

from incident_commander.core.oncall.phone_numbers import PHONE_PATTERN
from incident_commander.core.texts.wording import format_count

from ..model import ImportedContact, ImportFinding

_SIGNIFICANT_ZERO = ("39", "225", "229", "241", "242", "378", "379")
"""The country codes, such as Italy's, after which a leading zero is part of the number."""
_METHOD_NAMES = {"sms": "SMS", "voice": "phone"}


def normalise_imported_phone(country_code: str, national: str) -> str | None:
    """Return a number in the form `+14155550123`, or None if it is not a plain number with a country code."""
    digits = re.sub(r"[\s().-]", "", national.replace("(0)", ""))
    if not digits.startswith("+"):
        digits = f"+{country_code}{digits if country_code in _SIGNIFICANT_ZERO else digits.removeprefix('0')}"
    return digits if re.fullmatch(PHONE_PATTERN, digits) else None


def sort_unique_contacts(contacts: Iterable[ImportedContact]) -> tuple[ImportedContact, ...]:
    """Return contacts without duplicates, with the earliest first."""
    return tuple(sorted(dict.fromkeys(contacts), key=lambda contact: contact.after))


def build_bad_contact_finding(person: str, method: str, after: timedelta) -> ImportFinding:
    """Return the finding for a notification step whose contact cannot be used."""
    delay = format_count(after // timedelta(minutes=1), "minute")
    return ImportFinding(
        kind="person",
        subject=person,
        problem=f"The {_METHOD_NAMES.get(method, method)} notification after {delay} was left out, because "
        "the contact is blocked, invalid or of a kind that is not supported.",
        advice="Add a working phone number or email address to this person.",
    )


def build_no_rules_finding(person: str) -> ImportFinding:
    """Return the finding for a person who has no notification rule that could be used."""
    return ImportFinding(
        kind="person",
        subject=person,
        problem="No notification rule for urgent alerts was found, so all of this person's contacts are used at once.",
        advice="Check this person's contacts, and add delays if you want them.",
        affects_paging=False,
    )
