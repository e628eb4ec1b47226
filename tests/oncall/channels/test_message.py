"""A message keeps its subject and its link on channels with little room."""

import json
from dataclasses import replace

from apprise import Apprise
from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.oncall.channels.message import Message, fit_message_to_service

TWILIO = f"twilio://AC{'a' * 32}:{'b' * 32}@15550100000/15550100001"
LINK = "https://commander.example.com/api/ack/inc-0123456789ab/" + "t" * 24
LONG = Message(
    "CRITICAL: " + "Errors " * 30, "A line of the body.\n" * 100, "critical", footer=f"Acknowledge: {LINK}", link=LINK
)


def test_an_sms_has_the_subject_and_the_link_in_160_characters():
    title, body = fit_message_to_service(LONG, Apprise.instantiate(TWILIO))
    assert (title, len(body), body[:16], body.splitlines()[-1]) == ("", 160, "CRITICAL: Errors", LINK)


def test_a_call_reads_out_the_subject_and_no_address():
    title, body = fit_message_to_service(LONG, Apprise.instantiate(f"{TWILIO}?method=call"))
    assert (title, "http" in body) == (LONG.subject, False)


def test_a_push_service_gets_whole_lines_and_the_link_within_its_limit():
    _, body = fit_message_to_service(LONG, Apprise.instantiate(f"pover://{'u' * 30}@{'t' * 30}"))
    assert len(body) <= 1024
    assert body.splitlines()[-3:] == ["A line of the body.", "...", LONG.footer]


RUNBOOK = "https://wiki.example/" + "r" * 300
COMMAND = "Command: kubectl " + "c " * 200
LIMITS = {
    "ntfy://on-call": lambda title, body: len(body.encode()) < 4096 and len(json.dumps([title, body])) < 7950,
    f"pover://{'u' * 30}@{'t' * 30}": lambda title, body: len(title) <= 250 and len(body) <= 1024,
    f"discord://{'1' * 24}/{'t' * 64}": lambda title, body: len(title + body) <= 2000,
    f"wecombot://{'k' * 20}": lambda title, body: len(f"{title}\r\n{body}".encode()) <= 2048,
}
words = st.builds(lambda word, count: word * count, st.sampled_from(["a", "ж", "障", "🔥", '"']), st.integers(1, 1500))


@settings(max_examples=60, deadline=None, derandomize=True)
@given(
    st.sampled_from(sorted(LIMITS)),
    words,
    st.lists(words | st.sampled_from(["\n", f" {RUNBOOK} ", f"\n{COMMAND}\n"]), max_size=20),
)
def test_any_text_fits_in_the_unit_that_the_service_counts_and_no_link_or_command_is_cut(url, subject, parts):
    title, body = fit_message_to_service(
        replace(LONG, subject=subject[:300], body="".join(parts)), Apprise.instantiate(url)
    )
    assert LIMITS[url](title, body)
    assert LONG.footer in body.splitlines()
    assert next(word for word in body.split() if word.startswith("http")) == LINK
    assert {word for word in body.split() if word.startswith("http")} <= {RUNBOOK, LINK}
    assert {line for line in body.splitlines() if line.startswith("Command")} <= {COMMAND}


def test_a_message_that_fits_is_not_changed():
    assert fit_message_to_service(LONG, Apprise.instantiate("json://localhost")) == (
        LONG.subject,
        f"{LONG.body}\n{LONG.footer}",
    )
