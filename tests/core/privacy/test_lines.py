"""The server's redactor and the hosts' probe hide the same secrets, and keep the same lines readable."""

import json

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.core.privacy.redaction import (
    redact_diff,
    redact_field,
    redact_fields,
    redact_secrets,
    redact_text,
)
from incident_commander.platforms.hosts.probe.log_reading import redact_log_lines
from incident_commander.platforms.hosts.probe.redaction import redact_lines

from .lines import (
    CONTACTS,
    HARMLESS_MESSAGES,
    HARMLESS_SETTINGS,
    KEY_LABEL,
    PASSWORD,
    PERSONAL_DATA,
    SECRETS,
    make_token,
)

PART_CHARACTERS = 8
LINES = [line.replace("VALUE", value) for line, value in SECRETS]


def shows(text, value):
    return any(value[start : start + PART_CHARACTERS] in text for start in range(len(value) - PART_CHARACTERS + 1))


def through_probe(text):
    return "\n".join(redact_lines(text.split("\n")))


def in_json(text):
    return redact_text(json.dumps({"message": f"The input was:\n{text}\n"}))


@pytest.mark.parametrize("mask", [redact_text, redact_secrets, through_probe, in_json])
def test_every_secret_is_hidden(mask):
    masked = [(mask(line.replace("VALUE", value)), value) for line, value in SECRETS]
    # The probe leaves the prefix of a vendor's token, so that a reader sees what changed.
    assert [text for text, value in masked if shows(text, value[-20:])] == []


def test_harmless_lines_stay_readable():
    harmless = [*HARMLESS_MESSAGES, *HARMLESS_SETTINGS]
    assert [redact_text(line) for line in harmless] == harmless
    assert redact_log_lines(harmless) == harmless
    settings = [*HARMLESS_SETTINGS, "proxy_pass http://backend:8080; # ask ops@example.com"]
    assert [through_probe(line) for line in settings] == settings


@pytest.mark.parametrize("value", PERSONAL_DATA)
def test_personal_data_is_hidden_but_responders_may_give_an_address_or_a_phone_number(value):
    assert redact_text(f"order of {value} failed") == "order of [hidden] failed"
    assert redact_secrets(f"ask {value}") == (f"ask {value}" if value in CONTACTS else "ask [hidden]")


def test_colour_codes_do_not_hide_a_secret_from_the_redactor():
    assert redact_text(f"\x1b[1mpassword\x1b[0m=\x1b[31m{PASSWORD}\x1b[0m") == "password=[hidden]"
    assert redact_text("\x1b[31mconnection refused\x1b[0m") == "\x1b[31mconnection refused\x1b[0m"


def test_a_field_is_judged_by_its_name():
    hidden = [("db.password", "two words"), ("token", PASSWORD), ("X-Api-Key", "marmalade")]
    kept = [("secret", "shop-tls"), ("auth", "failed"), ("key", "orders/1.csv"), ("request_id", make_token(40))]
    assert [redact_field(*field) for field in hidden] == ["[hidden]"] * len(hidden)
    assert [(name, redact_field(name, value)) for name, value in kept] == kept
    assert redact_fields([("name", "DB_PASSWORD"), ("value", "marmalade"), ("cookie", "a=b")]) == (
        ("name", "DB_PASSWORD"),
        ("value", "[hidden]"),
        ("cookie", "[hidden]"),
    )


@pytest.mark.parametrize("prefix", ["", "Mar  3 10:00:01 web1 app[7]: "])
@pytest.mark.parametrize("width", [64, 70])
def test_the_probe_sends_no_line_of_a_private_key_in_a_log(prefix, width):
    body = [make_token(width), make_token(width), make_token(10) + "=="]
    lines = [prefix + line for line in (f"-----BEGIN {KEY_LABEL}", *body, f"-----END {KEY_LABEL}", "done")]
    assert redact_log_lines(lines) == [lines[0], *[f"{prefix}[hidden]"] * 3, *lines[-2:]]
    assert redact_log_lines(lines[1:2]) == [f"{prefix}[hidden]"]


def test_a_key_in_a_diff_hides_no_line_marker_and_no_later_change():
    diff = f"@@ -1 +1 @@\n -----BEGIN {KEY_LABEL}\n-old\n+new\n@@ -9 +9 @@\n-port 1\n+port 2"
    assert redact_diff(diff) == "@@ -1 +1 @@\n [hidden]\n-[hidden]\n+[hidden]\n@@ -9 +9 @@\n-port 1\n+port 2"


@settings(max_examples=200, derandomize=True)
@given(st.lists(st.sampled_from([*LINES, *HARMLESS_MESSAGES, *PERSONAL_DATA]), max_size=3), st.sampled_from(' \n,="'))
def test_masking_twice_changes_nothing(parts, joint):
    masked = redact_text(joint.join(parts))
    assert redact_text(masked) == masked


@pytest.mark.parametrize(
    "piece", ["key=", "token='", "://a:", "a:b@", "a/b@", "mysql ", "/Aa1", "eyJa.", "cookie:a=", "pwd=[hidden] ", "\\"]
)
@pytest.mark.timeout(60)
def test_a_long_hostile_text_is_masked_to_its_end(piece):
    assert redact_text(f"{piece * (60_000 // len(piece))}\n\npassword={PASSWORD}").endswith("password=[hidden]")


def test_a_placeholder_that_was_escaped_for_markdown_is_not_masked_again():
    assert redact_text(r"password=\[hidden\] and more") == r"password=\[hidden\] and more"
    assert "hunter2" not in redact_text(r"password=\[hidden\]hunter2secret")
