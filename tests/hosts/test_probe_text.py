"""The probe's parsers, its diffs and its redaction, and the client's reading of answers."""

import asyncio
import base64
import contextlib
import gzip
import json
import random
import shlex
import time
from datetime import UTC, datetime, timedelta

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.core.hosts import ActionStatus, HostReport, LogsAnswer
from incident_commander.core.telemetry import Window
from incident_commander.platforms.hosts.client.client import ProbeClient, ProbeFailed, read_answer
from incident_commander.platforms.hosts.probe.collectors.services import _note_transition
from incident_commander.platforms.hosts.probe.collectors.units import parse_unit_facts
from incident_commander.platforms.hosts.probe.diffs import build_redacted_diff
from incident_commander.platforms.hosts.probe.errors import Refused
from incident_commander.platforms.hosts.probe.history import Sample
from incident_commander.platforms.hosts.probe.limits import MAX_DIFF_LINES, MAX_UNPACKED_BYTES
from incident_commander.platforms.hosts.probe.log_reading import fit_logs
from incident_commander.platforms.hosts.probe.policy import load_policy
from incident_commander.platforms.hosts.probe.protocol import encode_answer, parse_request
from incident_commander.platforms.hosts.probe.redaction import redact_lines

SECRETS = [
    "password = hunter2",
    'proxy_set_header Authorization "Basic hunter2==";',
    'requirepass "two hunter2="',
    "password = on hunter2=5",
    "proxy_password = hunter2",
    "proxy_pass = hunter2",
    "ProxyPassword hunter2",
    "ProxyPass / http://app:hunter2@backend/",
    "cookie hunter2",
    "password = a\x0chunter2\u2028hunter2",
    "app = host=db password=a pin=1 token=hunter2",
    "url = postgres://app:hunter2,pass=a@db",
    'credentials = [\n"user:hunter2",\n]',
    "password: |\n  user: hunter2",
    f"{'#' * 100} a://b:{'c' * 250}@d {'1aB' * 170} postgres://app:hunter2{'x' * 50}@db",
    "requirepass hunter2",
    "- value: hunter2\n  name: DB_PASSWORD",
    "- name: DB_PASSWORD\n  type: text\n  value: hunter2",
    "<key>Password</key>\n<string>hunter2</string>",
    'variable "db_password" {\n  type = string\n  default = "hunter2"\n}',
    "createUser monitor SHA hunter2 AES hunter2",
    "com2sec local localhost hunter2",
    "[smtp.example.com]:587 mailer:hunter2",
    '"app" "hunter2"',
    "masterauth hunter2",
    "user worker on >hunter2 ~* +@all",
    "stats auth admin:hunter2",
    "bindpw hunter2",
    "export PGPASSWORD='hunter2 hunter2'",
    'Environment="DB_PASS=a hunter2"',
    "SECRET_KEY_BASE: hunter2",
    "spring.datasource.password=hunter2",
    "define( 'DB_PASSWORD', 'hunter2' );",
    "$config['db_password'] = 'hunter2';",
    "'clientSecret' => 'hunter2',",
    '{"auth": true, "apiKey": "hunter2", "token": "a\\", \\"b\\": hunter2"}',
    '{default_pass, <<"hunter2">>},',
    "<password>hunter2</password>",
    '<property name="password" type="text" value="hunter2"/>',
    "<name>db.password</name>\n<value>hunter2</value>",
    "<name>db.password</name><value>hunter2</value>",
    "- name: DB_PASSWORD\n  value: hunter2",
    "password: |\n  hunter2\n\n  hunter2",
    "api_keys:\n- hunter2",
    "passwords:\n  alice: hunter2\n  hunter2:",
    'secret = """\nhunter2\n"""',
    'tokens = {\n  "alice": "hunter2"\n}',
    'proxy_set_header Authorization "Bearer hunter2";',
    "ExecStart=/usr/bin/app --password hunter2",
    "curl -u admin:hunter2 http://localhost",
    "url = postgres://app:a@b/hunter2@db/app",
    "url = redis://:hunter2@cache",
    "url = https://db/query?user=app&password=hunter2",
    "dsn = app:hunter2@tcp(db:3306)/app",
    "alice:$apr1$hunter2$abcdefgh",
    "hook = https://hooks.example.com/services/T01/B02/hunter2Xk9fQ2mZ7pL4vB8nR",
    f"{'#' * 270} url = postgres://app:hunter2{'x' * 50}@db",
]


@pytest.mark.parametrize("text", SECRETS)
def test_a_secret_is_hidden(text):
    assert "hunter2" not in build_redacted_diff(b"", text.encode())


def test_the_settings_next_to_a_secret_are_shown():
    lines = ["app = host=db password=123 pool_size=5", '{"password": "a b", "port": 5432}', "pin: 1234"]
    lines += ["- password: a", "  port: 1", "# the password 'is", "    port 2", "api_key = 123456"]
    assert redact_lines(lines) == [
        "app = host=db password=[hidden] pool_size=5",
        '{"password": [hidden], "port": 5432}',
        "pin: [hidden]",
        "- password: [hidden]",
        "  port: 1",
        "# the password [hidden]",
        "    port 2",
        "api_key = [hidden]",
    ]


SECRET_FORMATS = [
    *("NAME RAW", "NAME=RAW", "NAME = RAW", "NAME: RAW", "NAME := RAW", "NAME+=RAW", "NAME[0]=RAW", "# NAME = RAW"),
    *("NAME DOUBLE;", "export NAME=SINGLE", "Environment=A=b NAME=DOUBLE C=d", "app --NAME SINGLE --port=1"),
    *('proxy_set_header Authorization "Basic RAW";', "app = host=db NAME=SINGLE pool_size=5", "Server=db;NAME=RAW;"),
    *('{"NAME": DOUBLE, "port": 1}', '"{\\"NAME\\": DOUBLE}"', "{a: 1, NAME: DOUBLE}", "{NAME, <<DOUBLE>>},"),
    *("define('NAME', SINGLE);", "$a['NAME'] = SINGLE;", "'NAME' => DOUBLE,", "<NAME>RAW</NAME>"),
    *('<add name="NAME" value=DOUBLE/>', "- name: NAME\n  value: RAW", "<NAME>\nRAW\n</NAME>", '"NAME":\nDOUBLE'),
    *("NAME: |2 # note\n  RAW\n  RAW", "NAME: a\n  RAW", "NAME:\n- RAW", "NAME = [\n  DOUBLE,\n]"),
    *("NAME=a\\\nRAW\\\nRAW", "NAME = <<END\nRAW\nEND", 'NAME="a\nESCAPED\nESCAPED"', 'NAME = """\nESCAPED\n"""'),
    *("url = amqp://app:RAW@db/app", "app:RAW@tcp(db)/app", 'curl -u "app:ESCAPED" localhost', "mysql -pSINGLE"),
    *("redis-cli -a SINGLE ping", 'user app on ">ESCAPED" ~*'),
]
SECRET_NAMES = ["password", "requirepass", "DB_PASS", "clientSecret", "api_key", "auth.token", "proxy_password"]
SECRET_JOINTS = [" ", "=", "==", ":", ": ", ",", ", ", '"', "'", '", "', '": ', ";", " #", "\\", "@", "/", "=5 ", "\t"]


@pytest.mark.parametrize("seed", range(3))
def test_no_part_of_a_generated_secret_is_shown(seed):
    chance = random.Random(seed)
    for template in SECRET_FORMATS * 40:
        joints = chance.choices(SECRET_JOINTS, k=chance.randint(1, 5))
        secret = "".join(f"{joint}zq" for joint in joints)[chance.choice([0, len(joints[0])]) :]
        secret += chance.choice(["", "=", "==", "=5"])
        forms = {"RAW": secret, "DOUBLE": json.dumps(secret), "ESCAPED": json.dumps(secret)[1:-1]}
        forms |= {"SINGLE": shlex.quote(secret), "NAME": chance.choice(SECRET_NAMES)}
        text = template
        for placeholder, form in forms.items():
            text = text.replace(placeholder, form)
        assert "zq" not in build_redacted_diff(b"", text.encode()), text


@pytest.mark.parametrize("filler", [" ", "\\", '\\"', "a=1 ", "key ", "<<a", "://a:", "mysql ", "A", "/a"])
def test_a_hostile_line_is_redacted_quickly(filler):
    line = filler * (65_536 // len(filler))
    started = time.process_time()
    for lines in ([f"a{line}!"], [f"key {line}!"], ["auth:", f" a{line}!"], [f"value{line}!"]):
        redact_lines(lines)
    assert time.process_time() - started < 2


@given(*[st.lists(st.sampled_from("abc"), max_size=12)] * 2)
def test_a_diff_turns_the_old_text_into_the_new_one(old, new):
    result, position = [], 0
    for line in build_redacted_diff("\n".join(old).encode(), "\n".join(new).encode()).splitlines():
        if line.startswith("@@"):
            start = int(line[4:].partition(",")[0]) - 1
            result, position = result + old[position:start], start
            continue
        result += [] if line[0] == "-" else [line[1:]]
        position += line[0] != "+"
    assert result + old[position:] == new


def test_the_diff_of_a_large_file_is_bounded():
    old, new = ("\n".join(map(str, random.Random(seed).choices(range(120), k=20_000))).encode() for seed in (1, 2))
    assert len(build_redacted_diff(old, new).splitlines()) == MAX_DIFF_LINES + 1
    assert build_redacted_diff(b"a\n" * 3000 + b"b\n", b"a\n" * 3000 + b"c\n").endswith(" a\n-b\n+c")


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        ("[servce app]", "is not one of"),
        ("[service *]", "needs a name"),
        ("[service app]\nallow = reboot", "allows reboot"),
        ("[service app]\nfile = /etc/app", "has no key file"),
        ("[read]\nfirewall = yes\n    [inspect]  # mine\n    allow = yes", "is indented"),
        ("[service app]\npidfile = app.pid", "not an absolute path"),
        ("[runbook flush]\ncommand = true", "needs the keys"),
        ("[read]\nhunter2", "Line 2 of"),
    ],
)
def test_a_mistake_in_the_policy_file_is_explained(tmp_path, text, complaint):
    (tmp_path / "probe.ini").write_text(text)
    (tmp_path / "probe.ini").chmod(0o600)
    with pytest.raises(Refused, match=complaint):
        load_policy(str(tmp_path / "probe.ini"))


def test_a_unit_that_systemd_killed_for_lack_of_memory_is_reported():
    """Only version 2 of cgroups gives this result, so a real systemd does not show it on every machine."""
    sample = Sample(None, {"sampled_at": 1})
    unit = {"ActiveState": "failed", "Result": "oom-kill", "ExecMainStatus": "9"}
    _note_transition(sample, "app", {"state": "running"}, {"kind": "unit", **parse_unit_facts(unit, "stopped")}, None)
    events = [(event["what"], event.get("reason")) for event in sample.state["events"]["service"]]
    assert events == [("out_of_memory", None), ("stopped", "oom-kill")]


def test_an_hour_of_twenty_logs_fits_into_an_answer_of_systems_manager():
    def chunk(minute, log):
        lines = [f"GET /{log}/{minute}/{number} 200" for number in range(minute * log % 13 + 1)]
        return {"after": 1.7e9 + minute * 60.013, "until": 1.7e9 + (minute + 1) * 60.013, "lines": lines}

    logs = [{"name": f"/var/log/{log}.log", "chunks": [chunk(at, log) for at in range(70)]} for log in range(20)]
    encoded = fit_logs(logs, 24_000)
    assert 15_000 < len(encoded) <= 24_000
    assert all(log.chunks[-1].lines for log in read_answer(encoded, LogsAnswer).logs)


def test_the_client_divides_many_logs_among_requests():
    class Echo:
        max_characters = 1_000_000

        async def exchange(self, mode, request):
            return encode_answer({"logs": [{"name": name} for name in parse_request(mode, request)["logs"]]})

    names = [f"/var/log/{'é' * number}.log" for number in range(150)]
    window = Window(start=datetime.now(UTC), end=datetime.now(UTC) + timedelta(hours=1))
    assert [log.name for log in asyncio.run(ProbeClient(Echo()).logs(names, window)).logs] == names


# Fuzzing

EDGE_VALUES = [
    0,
    -1,
    2**33,
    2**63,
    10**400,
    "9999-12-31T23:59:59Z",
    "0001-01-01T00:00:00+10:00",
    "\ud800",
    "../x",
    "a\n",
]
SCALARS = st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=20) | st.sampled_from(EDGE_VALUES)
VALUES = SCALARS | st.lists(SCALARS, max_size=3) | st.dictionaries(st.text(max_size=5), SCALARS, max_size=2)
ACTION = {"token": "0123456789abcdef", "service": "app", "expires_at": 5, "dry_run": False}
REQUESTS = [
    {"operation": "report", "since": 0, "max_characters": 24_000},
    {"operation": "logs", "logs": ["/var/log/a.log"], "start": 0, "end": 1.5, "max_characters": 24_000},
    {"operation": "status", "token": ACTION["token"]},
    {"operation": "restart", **ACTION},
    {"operation": "runbook", **ACTION, "runbook": "flush"},
    {"operation": "restore_file", **ACTION, "path": "/etc/a", "version": "1", "current": "2"},
]
ANSWER = {
    "now": 5,
    "hostname": "web-1",
    "sampled_at": 5,
    "first_sampled_at": 1,
    "state": "done",
    "services": [{"name": "app", "kind": "unit", "state": "running", "started_at": 1, "samples": [[1] * 8]}],
    "file_changes": [{"subject": "/etc/a", "at": 2, "after": 1, "what": "content", "diff": "+a"}],
    "logs": [
        {
            "name": "a",
            "service": "app",
            "is_allowed": True,
            "chunks": [{"after": 1, "until": 2, "lines": ["a"], "line_count": 1}],
        }
    ],
}


@st.composite
def damaged(draw, value):
    """Draw a copy of a JSON value in which one part is replaced, added or left out."""
    if not isinstance(value, dict | list):
        return draw(VALUES)
    if isinstance(value, list):
        return [draw(damaged(value[0])), *value[1:]]
    key = draw(st.sampled_from([*value, "command", "refused"]))
    others = {name: each for name, each in value.items() if name != key}
    return draw(st.just(others) | (damaged(value.get(key)) | VALUES).map(lambda part: {**others, key: part}))


def encoded(content: bytes) -> str:
    return base64.b64encode(content).decode()


def as_json(value) -> bytes:
    return json.dumps(value).encode()


REQUEST_BYTES = (st.sampled_from(REQUESTS).flatmap(damaged) | st.sampled_from(REQUESTS) | VALUES).map(as_json)
REQUEST_LINES = (REQUEST_BYTES | st.binary() | st.just(b"[" * 9000)).map(encoded) | st.text()
ANSWER_BYTES = damaged(ANSWER).map(as_json) | VALUES.map(as_json) | st.binary() | st.just(b"[" * 9000)
ANSWER_LINES = st.one_of(*[ANSWER_BYTES.map(gzip.compress).map(encoded)] * 3, st.binary().map(encoded), st.text())


def check_request(mode, line):
    try:
        request = parse_request(mode, line)
    except Refused:
        return
    assert (request["operation"] in ("report", "logs")) == (mode == "read")
    assert request.keys() in [each.keys() for each in REQUESTS]
    assert not set(request.get("token", "")) - set("0123456789abcdef-")
    json.dumps(request, allow_nan=False, ensure_ascii=False).encode()


def check_answer(line):
    for expected in (HostReport, LogsAnswer, ActionStatus):
        with contextlib.suppress(ProbeFailed):
            answer = read_answer(line, expected)
            assert expected.model_validate_json(answer.model_dump_json()) == answer
            assert 1970 <= answer.now.year < 2300


@settings(max_examples=200)
@given(st.sampled_from(["read", "act"]), REQUEST_LINES)
def test_a_request_is_valid_or_refused(mode, line):
    check_request(mode, line)


@given(ANSWER_LINES)
def test_an_answer_is_valid_or_a_failure(line):
    check_answer(line)


@pytest.mark.usefixtures("fuzz_run")
@settings(max_examples=10_000, derandomize=False)
@given(st.sampled_from(["read", "act"]), REQUEST_LINES, ANSWER_LINES)
def test_many_requests_and_answers(mode, request_line, answer_line):
    check_request(mode, request_line)
    check_answer(answer_line)


@pytest.mark.parametrize(
    "line",
    [
        encode_answer(ANSWER)[:-8],
        encode_answer({**ANSWER, "padding": " " * MAX_UNPACKED_BYTES}),
        encode_answer({**ANSWER, "file_changes": [{"subject": "a", "at": EDGE_VALUES[5], "what": "created"}]}),
        encode_answer({**ANSWER, "now": EDGE_VALUES[6]}),
    ],
    ids=["cut off", "too large", "far future", "before the calendar"],
)
def test_an_unusable_answer_is_a_failure(line):
    assert read_answer(encode_answer(ANSWER), HostReport)
    with pytest.raises(ProbeFailed):
        read_answer(line, HostReport)
