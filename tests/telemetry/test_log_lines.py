"""Log lines as real loggers write them give the same record from a live source and from a case folder."""

import json
import re
from datetime import UTC, datetime
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from pydantic import JsonValue

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import LogRecord
from incident_commander.telemetry.case_folder.logs import read_logs
from incident_commander.telemetry.log_parsing.lines import read_line
from incident_commander.telemetry.log_parsing.search_words import PATTERN
from incident_commander.telemetry.opensearch.documents import convert_log_document
from tests.telemetry.case_folder.cases import read_file

AT = datetime(2026, 3, 4, 5, 6, 7, tzinfo=UTC)
NOW, MILLISECONDS = AT.isoformat(), int(AT.timestamp() * 1000)
BILLING = ServiceName("billing")
FULL = "no space left on device"
JAVA = "java.lang.IllegalStateException: not saved" + "\n\tat a.Filter.run(Filter.java:7)" * 900
JAVA += f"\nCaused by: a.StoreException: later\n\t... 9 more\nCaused by: java.io.IOException: {FULL}\n\t... 1 more"
FRAMES = "Traceback (most recent call last):" + '\n  File "app.py", line 3, in save\n    write()' * 600
PYTHON = f"{FRAMES}\nOSError: [Errno 28] {FULL}\n(Background on this error at: https://example.com)"
CHAINED = f"{PYTHON}\n\nThe above exception was the direct cause of the following exception:\n\n{FRAMES}\nNotSaved: 7"
DOTNET = f"App.SaveException: not saved{' at all' * 80}\n ---> System.IO.IOException: {FULL}\n   at App.Save()"
NODE = "Error: not saved" + "\n    at save (/app/a.js:1:2)" * 40 + f" {{\n  [cause]: Error: {FULL}\n}}"
LONG = "select" + " a_column," * 80

LOGGERS: dict[str, dict[str, JsonValue]] = {
    "pino": {"level": 50, "time": MILLISECONDS, "name": "billing", "msg": "not saved", "err": {"message": FULL}},
    "bunyan": {"level": 50, "time": NOW, "name": "billing", "msg": "not saved", "err": {"name": "E", "stack": NODE}},
    "zap": {"level": "error", "ts": AT.timestamp(), "app": "billing", "msg": "x", "error": FULL, "stacktrace": "m.f"},
    "slog": {"time": NOW, "level": "ERROR", "service": "billing", "msg": "not saved", "err": FULL},
    "structlog": {"timestamp": NOW, "level": "error", "app": "billing", "event": "not saved", "exception": PYTHON},
    "structlog's dictionaries": {
        "timestamp": NOW, "app": "billing", "event": "x", "exception": [{"exc_type": "OSError", "exc_value": FULL}],
    },
    "python": {"asctime": NOW, "levelno": 40, "name": "a.b", "app": "billing", "message": "x", "exc_info": CHAINED},
    "serilog": {"@t": NOW, "@l": "Error", "@mt": "Not saved: {Id}", "@x": DOTNET, "Application": "billing"},
    "logback": {"@timestamp": NOW, "level": "ERROR", "app": "billing", "message": "not saved", "stack_trace": JAVA},
    "ecs": {
        "@timestamp": NOW, "log": {"level": "ERROR"}, "service": {"name": "billing"}, "message": "not saved",
        "error": {"type": "IllegalStateException", "message": "not saved", "stack_trace": JAVA},
    },
    "opentelemetry": {
        "timestamp": NOW, "severity_number": 17, "resource": {"service.name": "billing"}, "body": "not saved",
        "attributes": {"exception.type": "OSError", "exception.message": FULL},
    },
    "gelf": {"timestamp": AT.timestamp(), "level": 3, "app": "billing", "short_message": FULL},
    "docker": {"time": NOW, "level": "info", "log": json.dumps({"level": 50, "name": "billing", "msg": FULL}) + "\n"},
    "logrus as text": {"time": NOW, "app": "billing", "log": f'level=error msg="not saved" error="{FULL}"'},
    "a trace in the message": {"time": NOW, "level": "error", "app": "billing", "msg": f"not saved\n{JAVA}"},
    "winston": {
        "timestamp": NOW, "level": "\x1b[31merror\x1b[39m", "service": "billing", "message": "not saved",
        "error": "no luck", "stack": f"Error: {FULL}\n    at save (/app/a.js:1:2)",
    },
    "winston's metadata": {"timestamp": NOW, "app": "billing", "message": "x", "meta": {"error": {"message": FULL}}},
    "zerolog": {"level": "error", "time": NOW, "service": "billing", "message": "x", "errors": ["first", FULL]},
    "serilog's template": {"@t": NOW, "@l": "Error", "@mt": "Not saved: {Reason:l}", "Reason": FULL, "app": "billing"},
    "log4j2": {
        "instant": {"epochSecond": int(AT.timestamp())}, "level": "ERROR", "app": "billing", "message": "not saved",
        "thrown": {"name": "a.Wrapper", "message": LONG, "cause": {"name": "java.io.IOException", "message": FULL}},
    },
    "monolog": {
        "datetime": NOW, "level": 400, "channel": "billing", "message": "not saved",
        "context": {"exception": {"class": "App\\Failure", "message": "x", "previous": {"message": FULL}}},
    },
    "loguru": {
        "text": "x\n", "record": {
            "time": {"timestamp": AT.timestamp()}, "level": {"name": "ERROR", "no": 40}, "message": "not saved",
            "extra": {"service": "billing"}, "exception": {"type": "OSError", "value": FULL, "traceback": True},
        },
    },
    "google": {
        "timestamp": NOW, "severity": "ERROR", "resource": {"labels": {"container_name": "billing"}},
        "jsonPayload": {"message": "not saved", "error": FULL},
    },
    "google without a severity": {
        "timestamp": NOW, "severity": "DEFAULT", "resource": {"labels": {"service_name": "billing"}},
        "textPayload": PYTHON,
    },
    "gelf's full message": {
        "timestamp": AT.timestamp(), "level": 3, "_container_name": "billing", "short_message": "x",
        "full_message": JAVA,
    },
    "journald": {
        "__REALTIME_TIMESTAMP": str(MILLISECONDS * 1000), "PRIORITY": "3", "SYSLOG_IDENTIFIER": "billing",
        "MESSAGE": FULL,
    },
    "journald, from a runtime": {
        "__REALTIME_TIMESTAMP": str(MILLISECONDS * 1000), "PRIORITY": "3", "SYSLOG_IDENTIFIER": "python3.12",
        "_SYSTEMD_UNIT": "billing@2.service", "MESSAGE": FULL,
    },
    "lambda": {"timestamp": NOW, "service": "billing", "errorType": "OSError", "errorMessage": FULL},
    "fluent bit": {
        "date": AT.timestamp(), "kubernetes": {"labels": {"app.kubernetes.io/name": "billing"}},
        "log_processed": {"level": 50, "msg": "not saved", "err": {"message": FULL}},
    },
    "cri": {"time": NOW, "app": "billing", "log": f"{NOW} stderr F " + json.dumps({"msg": "x", "err": FULL})},
    "logcli": {"timestamp": NOW, "labels": {"app": "billing"}, "line": f'level=error msg=x err="{FULL}"'},
    "a long message": {"time": NOW, "level": "error", "app": "billing", "msg": LONG, "err": FULL},
    "a long chain of Go": {"time": NOW, "level": "error", "app": "billing", "msg": "x", "err": f"{LONG}: {FULL}"},
    "prisma": {"time": NOW, "app": "billing", "msg": "x", "err": {"message": f"\nInvalid call:\n\n{LONG}\n{FULL}"}},
}  # fmt: skip
CRASHES = {
    "node.js": "<--- Last few GCs --->\n" + "[1:0x7] 9 ms: Scavenge 20.1 -> 20.0 MB\n" * 20 + f"FATAL ERROR: {FULL}",
    "node.js with its source": f"/app/a.js:1\n{'a();' * 200}\n^\n\nError: {FULL}\n    at a (/app/a.js:1:1)",
    "go": f"panic: {FULL}\n\ngoroutine 1 [running]:" + "\nmain.save()\n\t/app/a.go:4 +0x1d" * 50,
    "jvm": f'Exception in thread "main" {JAVA}',
    "jvm on one line": JAVA.replace("\n", "#012"),
    "jvm with escaped line breaks": JAVA.replace("\n", "\\n").replace("\t", "\\t"),
    "spring": f"a.DataException: {LONG}; nested exception is java.io.IOException: {FULL}",
    "python on Lambda": PYTHON.replace("\n", "\r"),
    "python's groups": "  + Exception Group " + FRAMES.replace("\n", "\n  | ") + "\n  | ExceptionGroup: one\n  +-+- 1 -"
    + f"\n    | {FRAMES[:34]}\n    |   File \"a.py\", line 1\n    | OSError: {FULL}",
    ".net": f"Unhandled exception. {DOTNET}",
    "rust": f"Error: {LONG}\n\nCaused by:\n    0: not saved\n    1: {FULL} (os error 28)",
    "php": f"PHP Fatal error:  Uncaught Exception: {FULL} in /a.php:3\nStack trace:" + "\n#0 /a.php(9): a()" * 50,
    "ruby": "a.rb:4:in 'save': not saved (NotSaved)" + "\n\tfrom a.rb:9:in 'run'" * 50
    + f"\na.rb:2:in 'IO#write': {FULL} (Errno::ENOSPC)",
}  # fmt: skip


def from_file(folder: Path, line: JsonValue) -> LogRecord:
    (folder / "logs.ndjson").write_text(json.dumps(line))
    (record,), skipped = read_file(read_logs, folder / "logs.ndjson")
    assert not skipped.list_gaps()
    return record


@pytest.mark.parametrize("logger", LOGGERS)
def test_the_cause_is_near_the_beginning_of_the_message(logger: str, tmp_path: Path) -> None:
    line = json.dumps(LOGGERS[logger])
    stored = from_file(tmp_path, LOGGERS[logger])
    indexed = convert_log_document({"@timestamp": NOW, "service": "billing", "message": line}, None, "")
    assert indexed is not None
    for record in (stored, read_line(line, AT, BILLING), indexed):
        assert (record.at, record.service, record.level) == (AT, BILLING, "ERROR")
        assert FULL in record.message[:400]


@pytest.mark.parametrize("logger", LOGGERS)
def test_a_record_that_is_written_and_read_again_keeps_its_message(logger: str, tmp_path: Path) -> None:
    record = from_file(tmp_path, LOGGERS[logger])
    written = {"timestamp": NOW, "service": "billing", "severity_text": record.level, "msg": record.message}
    assert from_file(tmp_path, {**dict(record.attributes), **written}).message == record.message


@pytest.mark.parametrize("runtime", CRASHES)
def test_a_crash_without_a_level_is_an_error_that_begins_with_its_cause(runtime: str, tmp_path: Path) -> None:
    stored = from_file(tmp_path, {"time": NOW, "service": "billing", "msg": CRASHES[runtime]})
    for record in (stored, read_line(CRASHES[runtime], AT, BILLING)):
        assert record.level in ("ERROR", "FATAL")
        assert FULL in record.message[:400]
    assert re.search(PATTERN, CRASHES[runtime]), "a log store is asked for it"


def test_a_crash_outranks_the_default_level_of_a_collector_but_a_logged_exception_does_not() -> None:
    assert read_line("fatal error: out of memory", AT, BILLING, around={"level": "info"}).level == "FATAL"
    assert read_line("ValueError: no such coupon", AT, BILLING, around={"level": "info"}).level == "INFO"


@pytest.mark.parametrize("start", ["", "Caused by:\n", "\na.rb:1:in '", " ---> ", "Traceback (most recent call last):"])
@pytest.mark.parametrize("part", ["a", " ", "\n", "\n 1: a", "a:1:in '", "(A", "{a", ": a", "\\n", "\\na", " \n"])
def test_a_long_repetitive_line_is_read(start: str, part: str) -> None:
    """A pattern that backtracks would take minutes."""
    line = start + part * (100_000 // len(part))
    assert len(read_line(json.dumps({"@mt": line, "err": line}), AT, BILLING).message) <= 20_000


def test_other_properties_of_a_template_stay_in_their_fields() -> None:
    record = read_line('{"@mt": "Signed in with {Password}", "Password": "hunter2"}', AT, BILLING)
    assert record.message == "Signed in with {Password}"


def test_a_batch_of_the_opentelemetry_collector_is_read(tmp_path: Path) -> None:
    entry: JsonValue = {
        "timeUnixNano": str(MILLISECONDS * 10**6),
        "severityNumber": 13,
        "body": {"stringValue": "not saved"},
        "attributes": [{"key": "exception.message", "value": {"stringValue": FULL}}],
    }
    resource: JsonValue = {"attributes": [{"key": "service.name", "value": {"stringValue": "billing"}}]}
    record = from_file(tmp_path, {"resourceLogs": [{"resource": resource, "scopeLogs": [{"logRecords": [entry]}]}]})
    assert (record.at, record.service, record.level, record.message) == (AT, BILLING, "WARN", f"not saved: {FULL}")


@pytest.mark.parametrize(
    ("line", "level"),
    [
        ("fatal error: all goroutines are asleep - deadlock!", "FATAL"),
        ("thread 'main' panicked at src/main.rs:4:5:", "ERROR"),
        ("sqlalchemy.exc.TimeoutError: QueuePool limit of size 5 overflow 10 reached", "ERROR"),
        ("W0304 05:06:07.000000       1 reflector.go:1] watch ended with an error", "WARN"),
        ("[05:06:07 WRN] Retrying", "WARN"),
        ('2026-03-04T05:06:07Z stdout F {"level":40,"msg":"retrying"}', "WARN"),
        ('{"level":30,"msg":"error page served"}', "INFO"),
        ('{"level":3,"msg":"player advanced"}', "INFO"),
        ('{"msg":"saved","error":null,"err":"<nil>","stack":"production"}', "INFO"),
        ("invoice sent", "INFO"),
        ("KeyError: 'info'", "ERROR"),
        ("trace=7 invoice sent", "INFO"),
        ("Picked up JAVA_TOOL_OPTIONS: -Xmx2g -XX:+CrashOnOutOfMemoryError", "INFO"),
        ("\x1b[33mWARN\x1b[0m retrying", "WARN"),
        ("fail: Billing.Worker[0]", "ERROR"),
        ("2026/03/04 05:06:07 [emerg] 1#1: bind() to port 80 was not possible", "FATAL"),
        ("<11>Mar  4 05:06:07 billing: not saved", "ERROR"),
        ("terminate called after throwing an instance of 'std::bad_alloc'", "ERROR"),
        ('{"severity":400,"message":"retrying"}', "WARN"),
    ],
)
def test_the_level_is_found_with_or_without_a_field(line: str, level: str, tmp_path: Path) -> None:
    assert read_line(line, AT, BILLING).level == level
    assert from_file(tmp_path, {"time": NOW, "service": "billing", "msg": line}).level == level


@pytest.mark.parametrize("line", ['sent {"message": "hello"}', '{"status": 200}', "a=1 b=2", ""])
def test_a_line_without_a_message_field_is_its_own_message(line: str) -> None:
    assert read_line(line, AT, BILLING).message == line


NAMES = st.sampled_from(["msg", "log", "level", "levelno", "err", "message", "stack", "exception", "exc_type", "cause"])
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text() | st.sampled_from([JAVA, FRAMES]),
    lambda inner: st.lists(inner) | st.dictionaries(NAMES, inner) | inner.map(json.dumps),
    max_leaves=8,
)


@given(st.dictionaries(NAMES, VALUES))
def test_any_line_gives_a_record_of_limited_size(fields: dict[str, JsonValue]) -> None:
    assert len(read_line(json.dumps(fields), AT, BILLING).message) <= 20_000


@pytest.mark.parametrize(
    ("level", "beside", "message"),
    [
        (50, FULL, f"not saved: {FULL}"),
        (30, "a customer's text", "not saved"),
        (50, 'level=error msg="not saved"', "not saved"),
        (50, {"id": 7}, "not saved"),
    ],
)
def test_an_error_that_was_spread_into_a_line_is_appended_to_its_message(level, beside, message):
    line = json.dumps({"level": level, "message": beside, "msg": "not saved"})
    assert read_line(line, AT, BILLING).message == message
