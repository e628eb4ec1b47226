"""Phone numbers are read and compared as their countries dial them."""

import pytest

from incident_commander.core.oncall.phone_numbers import is_doubtful_number, is_same_number
from incident_commander.oncall.channels.addresses import normalise_notify_entry


@pytest.mark.parametrize(
    ("written", "entry"),
    [
        ("+44 020 7946 0123", "sms:+442079460123"),
        ("call:+33 06 12 34 56 78", "call:+33612345678"),
        ("+49 (0)151 12345678", "sms:+4915112345678"),
        ("+39 06 1234 5678", "sms:+390612345678"),  # in Italy, the zero belongs to the number
        ("+52 1 33 1234 5678", "sms:+5213312345678"),
        ("+1 415 555 012", "sms:+1415555012"),
        ("+999 1234567", "sms:+9991234567"),
    ],
)
def test_a_trunk_prefix_is_removed_and_any_other_digit_is_kept(written, entry):
    assert normalise_notify_entry(written) == entry


@pytest.mark.parametrize(
    ("first", "second", "is_same"),
    [
        ("+52 33 1234 5678", "+5213312345678", True),
        ("+54 11 2345 6789", "+5491123456789", True),
        ("+55 11 98765 4321", "+551187654321", True),
        ("+44 020 7946 0123", "+442079460123", True),
        ("+55 11 93456 7890", "+551134567890", False),  # the second is a landline
        ("+14155550123", "+14155550124", False),
        ("+14155550123", "+444155550123", False),
        ("unknown", "hidden", False),
    ],
)
def test_spellings_of_one_number_are_the_same(first, second, is_same):
    assert is_same_number(first, second) is is_same


def test_a_number_that_its_country_does_not_have_is_doubted():
    assert all(map(is_doubtful_number, ("+1415555012", "+9991234567", "+4402079460123", "+11235550123")))
    assert not any(map(is_doubtful_number, ("+14155550123", "+5213312345678", "+5491123456789", "+5511987654321")))
