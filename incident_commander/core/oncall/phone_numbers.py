"""Parses and compares phone numbers in the international format."""

import re
from functools import lru_cache

import phonenumbers

PHONE_PATTERN = r"\+[1-9][0-9]{6,14}"
"""A phone number in the international format, E.164."""
PUNCTUATION = re.compile(r"[\s().\-\u2010-\u2015\u200e\u200f\u202a-\u202e]")
"""What people write between digits, and the invisible direction marks that address books add to a copied number."""

_MAX_CACHED_NUMBERS = 8192
_OPTIONAL_MOBILE_DIGIT = re.compile(r"^(\+52)1(?=\d{10}$)|^(\+54)9(?=\d{10}$)|^(\+55\d\d)9(?=[6-9]\d{7}$)")
"""The digit that marks a mobile phone in Mexico, Argentina and Brazil. Carriers add or drop it in a sender's number."""


@lru_cache(_MAX_CACHED_NUMBERS)
def normalise_number(written: str) -> str | None:
    """Return a number in the format E.164, or None if it does not consist of a plus sign and 7 to 15 digits.

    A prefix that is dialled only within the country is removed, such as the zero in `+44 020 7946 0123`. A number that
    does not fit its country's numbering plan keeps its digits, because the plan may have changed.
    """
    number = PUNCTUATION.sub("", written.replace("(0)", ""))
    if not re.fullmatch(PHONE_PATTERN, number):
        return None
    parsed = _parse_number(number)
    if parsed is None or not phonenumbers.is_possible_number(parsed):
        return number
    normalised = phonenumbers.format_number(parsed, phonenumbers.PhoneNumberFormat.E164)
    return normalised if re.fullmatch(PHONE_PATTERN, normalised) else number


def is_same_number(first: str, second: str) -> bool:
    """Return whether two texts are spellings of one phone number. Texts that are not numbers must be equal."""
    return build_phone_number_key(first) == build_phone_number_key(second)


def build_phone_number_key(written: str) -> str:
    """Return a text that all spellings of a number share, for use in sets. It cannot always be dialled."""
    number = normalise_number(written)
    return written if number is None else _OPTIONAL_MOBILE_DIGIT.sub(r"\1\2\3", number)


@lru_cache(_MAX_CACHED_NUMBERS)
def is_doubtful_number(number: str) -> bool:
    """Return whether a number in the format E.164 is missing from its country's numbering plan, as it is written."""
    for spelling in (number, _OPTIONAL_MOBILE_DIGIT.sub(r"\1\2\3", number)):
        parsed = _parse_number(spelling)
        if parsed is not None and phonenumbers.is_valid_number(parsed) and normalise_number(spelling) == spelling:
            return False
    return True


def _parse_number(number: str) -> phonenumbers.PhoneNumber | None:
    try:
        return phonenumbers.parse(number)
    except phonenumbers.NumberParseException:  # no country has its code
        return None
