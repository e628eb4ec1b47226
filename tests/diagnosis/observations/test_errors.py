"""One parser reads the reason of an error, whichever program wrote it."""

import pytest

from incident_commander.diagnosis.meaning.errors import parse_error
from incident_commander.diagnosis.observations import has_requirements


@pytest.mark.parametrize(
    ("line", "kind"),
    [
        ("dial tcp 10.0.0.5:5432: connect: connection refused", "refused"),
        ("upstream timed out (110: Connection timed out) while reading response header", "timed_out"),
        ("getaddrinfo for sql.example failed: Name or service not known", "name_not_found"),
        ("Access denied for user 'shop'@'10.0.0.4' (using password: YES)", "bad_login"),
        ("permission denied for table orders", "forbidden"),
        ("cannot execute INSERT in a read-only transaction", "read_only"),
        ("write /var/lib/data: no space left on device", "out_of_space"),
        ("server reached pm.max_children setting (10), consider raising it", "pool_full"),
        ("processlist threads state waiting for table metadata lock", "locked"),
        ('nextval: reached maximum value of sequence "orders_id_seq" (2147483647)', "out_of_range"),
        ('column "colour" of relation "orders" does not exist', "missing_in_database"),
        ("pooler error: no such database: shop", "unknown_database"),
        ('FATAL: database "shop" does not exist', "unknown_database"),
        ("ERROR 1049 (42000): Unknown database 'shop'", "unknown_database"),
    ],
)
def test_an_error_gives_its_reason(line, kind):
    assert parse_error(line).kind == kind


def test_the_code_in_a_stack_trace_is_not_read_as_a_reason():
    trace = 'Traceback (most recent call last):\n  File "app.py", line 3\n    on_timeout(reload=True)\nKeyError: 7'
    assert (parse_error(trace).kind, parse_error(trace).excerpt) == ("exception", "KeyError: 7")


@pytest.mark.parametrize(
    ("message", "excerpt"),
    [
        ("Request failed\n\nNo space left on device", "No space left on device"),
        (" No space left on device", "No space left on device"),
        ("Request failed\n\tCaused by: a.b.WriteException: disk full", "a.b.WriteException: disk full"),
        ("Request failed\n  java.lang.OutOfMemoryError: Metaspace", "java.lang.OutOfMemoryError: Metaspace"),
    ],
)
def test_a_blank_line_or_indentation_does_not_hide_a_reason(message, excerpt):
    assert parse_error(message).excerpt == excerpt


def test_a_stack_frame_that_is_logged_by_itself_gives_no_reason():
    assert parse_error("\tat com.shop.OomKiller.run(OomKiller.java:7)") is None


def test_a_clock_that_is_off_by_milliseconds_is_no_fault():
    assert parse_error("clock skew of 439 ms against the time server") is None


def test_a_kind_of_fault_needs_each_group_of_its_observations():
    assert not has_requirements("bad_deploy", {"exception"})
    assert not has_requirements("attack_traffic", {"bad_login"})
    assert not has_requirements("service_down", {"down"})
    assert has_requirements("service_down", {"down", "missed"})


def test_a_reason_that_the_program_only_guesses_is_vague():
    assert parse_error("Worker (pid:221) was sent SIGKILL! Perhaps out of memory?").is_vague
    assert not parse_error("Killed process 221: out of memory").is_vague
