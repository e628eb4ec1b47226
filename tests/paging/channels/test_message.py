"""A message keeps its subject and its link on channels with little room."""

import pytest
from apprise import Apprise

from incident_commander.paging.channels.message import Message, fitted

pytestmark = pytest.mark.filterwarnings("ignore:'imghdr' is deprecated:DeprecationWarning")

TWILIO = f"twilio://AC{'a' * 32}:{'b' * 32}@15550100000/15550100001"
LINK = "https://commander.example.com/api/ack/inc-0123456789ab/" + "t" * 24
LONG = Message(
    "CRITICAL: " + "Errors " * 30, "A line of the body.\n" * 100, "critical", footer=f"Acknowledge: {LINK}", link=LINK
)


def test_an_sms_has_the_subject_and_the_link_in_160_characters():
    title, body = fitted(LONG, Apprise.instantiate(TWILIO))
    assert (title, len(body), body[:16], body.splitlines()[-1]) == ("", 160, "CRITICAL: Errors", LINK)


def test_a_call_reads_out_the_subject_and_no_address():
    title, body = fitted(LONG, Apprise.instantiate(f"{TWILIO}?method=call"))
    assert (title, "http" in body) == (LONG.subject, False)


def test_a_push_service_gets_whole_lines_and_the_link_within_its_limit():
    _, body = fitted(LONG, Apprise.instantiate(f"pover://{'u' * 30}@{'t' * 30}"))
    assert len(body) <= 1024
    assert body.splitlines()[-3:] == ["A line of the body.", "...", LONG.footer]


def test_a_message_that_fits_is_not_changed():
    assert fitted(LONG, Apprise.instantiate("json://localhost")) == (LONG.subject, f"{LONG.body}\n{LONG.footer}")
