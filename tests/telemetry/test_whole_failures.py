"""A failure keeps its level and its reason, however it was formatted, nested, split or indented."""

import json
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from incident_commander.core.base import ServiceName
from incident_commander.diagnosis.meaning.errors import infer_error_kind
from incident_commander.telemetry.case_folder.logs import read_logs
from incident_commander.telemetry.log_files.entries import group_log_entries
from incident_commander.telemetry.log_files.lines import parse_log_line
from incident_commander.telemetry.log_files.seeking import Log
from incident_commander.telemetry.log_parsing.continuations import join_header_lines
from incident_commander.telemetry.log_parsing.lines import read_line
from incident_commander.telemetry.log_parsing.search_words import PATTERN
from incident_commander.telemetry.opensearch.documents import convert_log_document
from tests.telemetry.case_folder.cases import read_file

from .log_files.logs import AT, messages, read

WEB = ServiceName("web")
STAMP = "2024-03-07T09:30:05.1Z"
FULL = "No space left on device"
LEVELS = [
    line.split(" ", 1)
    for line in Path(__file__).with_name("levels.txt").read_text().splitlines()
    if line and not line.startswith("#")
]
FRAMES = "\n\tat shop.TimeoutFilter.run(TimeoutFilter.java:7)" * 1500
JAVA = f"shop.SaveException: not saved{FRAMES}\nCaused by: java.io.IOException: {FULL}{FRAMES}"
SHORT_FRAMES = FRAMES[:1470]
PYTHON_FRAMES = '\n  File "a.py", line 3, in save\n    raise TimeoutError("timed out")' * 30
TRACES = {
    "Java": JAVA,
    "indented Java": JAVA.replace("\n", "\n\t").replace("shop.Save", "\tshop.Save"),
    "an indented exception without a cause": f"\tjava.io.IOException: {FULL}{SHORT_FRAMES}",
    "a reason before a vague cause": f"java.io.IOException: {FULL}{SHORT_FRAMES}\nCaused by: a.B: no{SHORT_FRAMES}",
    "a suppressed exception": f"a.SaveException: no{SHORT_FRAMES}\nCaused by: a.IOException: {FULL}{SHORT_FRAMES}"
    f"\n\tSuppressed: a.CloseException: no\n\tCaused by: a.OtherException: no{SHORT_FRAMES}",
    ".NET": f"      Shop.SaveException: no\n       ---> System.IO.IOException (28): {FULL}"
    + "\n         at A.B()" * 99,
    "Node.js": "Error: no" + "\n    at a (/a.js:1:2)" * 50 + f" {{\n  [cause]: Error: {FULL}" + "\n      at b ()" * 50,
    "Python": f"Traceback (most recent call last):{PYTHON_FRAMES}\nOSError: {FULL}\n\nDuring handling of the above "
    f"exception, another exception occurred:\n\nTraceback (most recent call last):{PYTHON_FRAMES}\nNotSaved: 7",
    "Go": f"panic: {FULL}\n\ngoroutine 1 [running]:" + "\nmain.(*Cart).save(0x1, {0x2})\n\t/a.go:4 +0x1d" * 50,
}


def cri(text: str, stream: str = "stdout", size: int = 16_384) -> list[str]:
    parts = [text[start : start + size] for start in range(0, len(text), size)] or [""]
    return [f"{STAMP} {stream} {'P' if index < len(parts) else 'F'} {part}" for index, part in enumerate(parts, 1)]


def docker(text: str, stream: str = "stdout", size: int = 16_384) -> list[str]:
    parts = (f"{text}\n"[start : start + size] for start in range(0, len(text) + 1, size))
    return [json.dumps({"log": part, "stream": stream, "time": STAMP}) for part in parts]


def syslog(text: str) -> list[str]:
    return ["2024-03-07T09:30:05.1+00:00 mx1 app[7]: " + text.replace("\t", "#011")]


def from_case(folder: Path, *documents: dict[str, str]) -> list[tuple[str, str]]:
    lines = (json.dumps({"time": STAMP, "service": "web", **each}) for each in documents)
    (folder / "logs.ndjson").write_text("\n".join(lines))
    return [(record.level, record.message) for record in read_file(read_logs, folder / "logs.ndjson")[0]]


@pytest.mark.parametrize(("level", "line"), LEVELS)
def test_a_line_has_the_same_level_in_every_source(level: str, line: str, tmp_path: Path) -> None:
    (entry,) = group_log_entries([parse_log_line(docker(line)[0], AT.timestamp())], 0, 1e10)
    indexed = convert_log_document({"@timestamp": STAMP, "service": "web", "message": line}, None, "")
    assert indexed is not None
    levels = entry.level, read_line(line, AT, WEB).level, indexed.level, from_case(tmp_path, {"log": line})[0][0]
    assert levels == (level,) * 4


@pytest.mark.parametrize(
    "line", ['"GET / HTTP/1.1" 502 7', '{"DownstreamStatus":502}', "| 500 | 1s | GET", "GET / 503"]
)
def test_a_log_store_is_searched_for_failed_requests(line: str) -> None:
    assert re.search(PATTERN, line)
    assert not re.search(PATTERN, re.sub(r"5\d\d", "200", line))


def test_a_request_without_a_message_gets_one_and_keeps_its_backend() -> None:
    line = {"DownstreamStatus": 502, "RequestMethod": "GET", "RequestPath": "/cart?key=1", "level": "info", "msg": ""}
    backend = {"ServiceName": "cart@file", "ServiceAddr": "10.0.0.2:80"}
    indexed = convert_log_document({"@timestamp": STAMP, "app": "proxy", **line, **backend}, None, "")
    assert indexed is not None
    assert indexed.service == "proxy"
    for record in (indexed, read_line(json.dumps(line | backend), AT, WEB)):
        assert (record.level, record.message) == ("ERROR", "GET /cart 502")
        assert backend.items() <= dict(record.attributes).items()


async def test_the_columns_of_a_w3c_log_follow_its_latest_header(tmp_path: Path) -> None:
    records = await read(
        tmp_path,
        "#Version: 1.0\r\n#Fields: date time cs-method cs-uri-stem sc-status sc-bytes\r\n"
        "2024-03-07 09:30:05 GET /error 200 503\r\n#Fields: date time cs-method cs-uri-stem sc-bytes sc-status\r\n"
        "2024-03-07 09:30:06 GET /cart 200 503\r\n",
    )
    assert [(each.level, each.message) for each in records] == [("INFO", "GET /error 200"), ("ERROR", "GET /cart 503")]


async def test_a_w3c_header_is_found_before_the_window(tmp_path: Path) -> None:
    old = "2024-03-07 07:00:00 GET /old 200 200\n" * 500
    headers = [f"#Fields: date time cs-method cs-uri-stem {each}\n" for each in ("sc-status a", "a sc-status")]
    records = await read(tmp_path, f"{headers[0]}{old}{headers[1]}{old}2024-03-07 09:30:06 GET /cart 200 503\n")
    assert messages(records) == ["GET /cart 503"]


@pytest.mark.parametrize("runtime", [cri, docker])
def test_a_split_line_is_read_once_wherever_the_file_is_cut(runtime: Callable[..., list[str]]) -> None:
    first, *rest = runtime(json.dumps({"level": "ERROR", "message": "not saved", "stack_trace": JAVA}))
    lines = [first, *runtime("INFO between", "stderr"), *rest, *runtime("INFO after")]
    content = "".join(f"{line}\n" for line in lines).encode()
    log = Log(lambda length, offset: content[offset : offset + length], len(content), AT.timestamp())
    for cut in (0, len(first) + 1, content.index(rest[3].encode())):
        entries = [
            each for span in ((0, cut), (cut, log.size)) for each in group_log_entries(log.lines(*span), 0, 1e10)
        ]
        assert sorted(each.level for each in entries) == ["ERROR", "INFO", "INFO"]
        (error,) = (read_line(each.text, AT, WEB) for each in entries if each.level == "ERROR")
        assert error.message == f"not saved: shop.SaveException: not saved: java.io.IOException: {FULL}"


async def test_the_other_stream_does_not_interrupt_a_trace(tmp_path: Path) -> None:
    first, *rest = (part for line in TRACES["Go"].split("\n") for part in cri(line, "stderr"))
    records = await read(tmp_path, "\n".join((first, *cri("INFO between"), *rest)))
    assert sorted((each.level, "goroutine" in each.message) for each in records) == [("FATAL", True), ("INFO", False)]


def test_a_split_line_is_joined_in_a_case_folder_and_readable_in_parts_elsewhere(tmp_path: Path) -> None:
    line = json.dumps({"level": "ERROR", "message": "not saved", "stack_trace": JAVA})
    parts = line[:16_384], line[16_384:]
    ((level, message),) = from_case(tmp_path, {"logtag": "P", "log": parts[0]}, {"logtag": "F", "log": parts[1]})
    assert (level, infer_error_kind(message)) == ("ERROR", "out_of_space")
    first, last = (read_line(part, AT, WEB) for part in parts)
    assert (first.level, first.message) == ("ERROR", "not saved: shop.SaveException: not saved")
    assert FULL in last.message[:400]


@pytest.mark.parametrize("wrapped", [lambda text: [text], cri, syslog], ids=["plain", "CRI", "syslog"])
@pytest.mark.parametrize("runtime", TRACES)
async def test_a_trace_is_one_error_with_its_reason(
    tmp_path: Path, runtime: str, wrapped: Callable[[str], list[str]]
) -> None:
    lines = f"{STAMP} ERROR not saved{' at all' * 120}\n{TRACES[runtime]}".split("\n")
    (record,) = await read(tmp_path, "\n".join(part for line in lines for part in wrapped(line)))
    assert (record.level, infer_error_kind(record.message)) == ("ERROR", "out_of_space")


@pytest.mark.parametrize("runtime", TRACES)
def test_a_trace_from_a_log_store_gives_its_reason(runtime: str) -> None:
    entry = f"ERROR not saved\n{TRACES[runtime]}"
    for written in (entry, entry.replace("\n", "#012").replace("\t", "#011")):
        assert infer_error_kind(read_line(written, AT, WEB).message) == "out_of_space"


@pytest.mark.parametrize(
    ("header", "message", "level"),
    [
        ("shop.ErrorPage render", "INFO: served", "INFO"),
        ("shop.Cart save", f"SCHWERWIEGEND: {FULL}", "ERROR"),
        ("fail: Shop.Cart[0]", f"      {FULL}", "ERROR"),
        ("info: Microsoft.Hosting[2]", "      Request finished HTTP/1.1 GET http://a/ - 500 0 - 3.1ms", "ERROR"),
    ],
)
async def test_a_header_and_its_message_are_one_entry(tmp_path: Path, header: str, message: str, level: str) -> None:
    expected = [(level, f"{header} {message.strip()}")] * 2
    for content in (f"{STAMP} {header}\n{message}\n", f"{cri(header)[0]}\n{cri(message)[0]}\n"):
        assert [(each.level, each.message) for each in await read(tmp_path, content * 2)] == expected
    from_pod = (read_line(line, at, WEB) for at, line in join_header_lines([(AT, header), (AT, message)] * 2))
    assert [(each.level, each.message) for each in from_pod] == expected


@pytest.mark.parametrize(
    "fields",
    [
        {"s": "F", "ctx": "main", "attr": {"message": FULL}},
        {"s": "E", "ctx": "main", "attr": {"error": {"code": 14031, "errmsg": FULL}}},
        {"level": "warn", "job": {"result": {"failureReason": FULL}}},
        {"level": "error", "error": json.dumps({"response": {"message": FULL}})},
    ],
)
def test_a_nested_reason_is_added_to_the_message(fields: dict[str, object]) -> None:
    line = {"msg": "not saved", "request": {"message": "a customer's text"}, **fields}
    assert read_line(json.dumps(line), AT, WEB).message == f"not saved: {FULL}"


def test_a_reason_is_found_behind_a_long_url() -> None:
    error = (
        f'Get "https://store.test/{"a1/" * 700}": x509: certificate has expired or is not yet valid: {"later " * 90}'
    )
    for line in (f"ERROR {error}", json.dumps({"msg": "not pulled", "error": error})):
        assert infer_error_kind(read_line(line, AT, WEB).message) == "certificate"


def test_an_image_that_cannot_be_resolved_is_a_dns_failure_only_if_the_lookup_failed() -> None:
    error = 'failed to resolve reference "store.test/shop:7": '
    assert infer_error_kind(f"{error}dial tcp 10.0.0.2:443: connect: connection refused") == "refused"
    assert infer_error_kind(f"{error}lookup store.test: no such host") == "name_not_found"


@pytest.mark.parametrize(
    "part",
    ['"GET ', "GET /", " - ", "200 |", "a.", "a-", " ", "\n ", "status=", 'File "', "://", "\n\tSuppressed: ", "A:"],
)
def test_a_hostile_line_is_read(part: str) -> None:
    """A pattern that backtracks would take minutes."""
    line = f"{STAMP} 500 error " + part * (65_000 // len(part))
    (entry,) = group_log_entries([parse_log_line(line, AT.timestamp())], 0, 1e10)
    infer_error_kind(read_line(entry.text, AT, WEB).message)
