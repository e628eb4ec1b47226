"""A model looks at the files, folders and processes of a private host, through the real probe."""

import asyncio
import html
import random
import re
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from incident_commander.core.hosts import HostState
from incident_commander.llm.investigation.citations import Shown
from incident_commander.llm.investigation.tools import ToolError
from incident_commander.llm.masking import Masks
from incident_commander.platforms.hosts.client.client import ListedHost, ProbeFailed
from incident_commander.platforms.hosts.telemetry.source import HostsSource
from incident_commander.platforms.hosts.tools.inspecting import build_inspection_tools
from tests.hosts.private_host import APP_POLICY, private_host, wait_until
from tests.hosts.probe_requests import SSM_CHARACTERS, report_of

pytestmark = pytest.mark.usefixtures("external_programs")

SITE = "<Site a&b>\n\tworkers  = 4 \n\n    password = hunter2-hunter2\nadmin = ada@example.org\n</Site>\n"
HOLDER = """
import fcntl, signal, socket
lock = open("/var/lib/app/state.lock", "w")
fcntl.flock(lock, fcntl.LOCK_EX)
server = socket.create_server(("127.0.0.1", 7001))
clients = [socket.create_connection(("127.0.0.1", 7001)) for _ in range(2)]
open("/tmp/holding", "w").close()
signal.pause()
"""


def build_tools(host, state=None):
    async def hosts():
        return (ListedHost("web-1", host.client(SSM_CHARACTERS)),)

    state = state or HostState(name="web-1", report=report_of(host), services=(("app", "shop"),))
    return {tool.name: tool for tool in build_inspection_tools([state], HostsSource(SimpleNamespace(hosts=hosts)))}


@pytest.fixture(scope="module")
def host():
    with private_host() as host:
        host.install_probe(f"{APP_POLICY}\n[inspect]\nallow = yes\n")
        host.install_app()
        host.write("/etc/app/site.conf", SITE)
        host.write("/etc/app/tls.key", "key material")
        host.write("/etc/app/bundle.conf", "-----BEGIN PRIVATE KEY-----\nabc\n")
        host.write("/etc/app/secrets/token.conf", "abc")
        host.write("/etc/other/other.conf", "other = 1")
        numbers = random.Random(1)
        host.write("/etc/app/long.conf", "".join(f"limit_{n} = {numbers.random()}\n" for n in range(1, 4001)))
        host.run("""
            install -d -o app -g app -m 750 /var/lib/app; ln -s /etc/other /var/lib/app/out
            ln -s /etc/other/other.conf /etc/app/link.conf; printf abc >'/var/lib/app/two\nlines'
        """)
        yield host


@pytest.fixture(scope="module")
def tools(host):
    return build_tools(host)


def look(tool, shown=None, **arguments):
    """Return a tool's result as a model reads it."""
    return html.unescape((shown or Shown(Masks())).show([asyncio.run(tool.run(arguments))], tool.max_result_bytes))


def test_a_file_reaches_the_model_line_for_line_without_its_secrets_and_can_be_cited(tools):
    shown = Shown(Masks())

    text = look(tools["read_host_file"], shown, component="shop", path="/etc/app/site.conf")

    assert re.findall(r"(?m)^shop: (.*)$", text) == [
        "1|<Site a&b>",
        "2|\tworkers  = 4 ",
        "3|",
        "4|    password = [hidden]",
        "5|admin = [hidden]",
        "6|</Site>",
    ]
    assert [cited.service for cited in shown.check(["2| workers = 4"], "").evidence] == ["shop"]
    assert "Nothing was found" in look(tools["read_host_file"], path="/etc/app/site.conf", containing="ada@")
    assert "/etc/app/site.conf -rw-r--r-- root:root" in look(tools["read_host_file"], component="shop")


def test_a_host_without_a_report_is_not_said_to_forbid_inspection(host):
    states = [HostState(name="web-1", report=report_of(host)), HostState(name="web-2", failure="it timed out")]
    source = SimpleNamespace(list_hosts=AsyncMock(return_value={}))
    with pytest.raises(ToolError, match="web-2 was not read, because it timed out"):
        look(build_inspection_tools(states, source)[-1], host="web-2")


def test_a_file_that_is_too_long_for_one_answer_is_searched_and_read_in_parts(tools):
    asked = {"component": "shop", "path": "/etc/app/long.conf"}
    first = look(tools["read_host_file"], **asked, containing="limit_3999")
    sent = int(re.search(r"only the lines up to (\d+)", first)[1])

    assert 500 < sent < 3999
    assert "shop: 3999|limit_3999 = " in look(tools["read_host_file"], **asked, containing="_3999", first_line=3500)
    assert "more lines were left out" in look(tools["read_host_file"], **asked)


def test_a_services_folders_are_listed_one_level_at_a_time(tools):
    folders = look(tools["list_host_folder"], component="shop")
    entries = look(tools["list_host_folder"], component="shop", path="/var/lib/app/")

    assert re.findall(r"\|(/\S+)", folders) == ["/etc/app", "/var/lib/app", "/var/log/app", "/run/app.pid"]
    assert "|/var/lib/app drwxr-x--- app:app" in entries
    assert "|/var/lib/app/out -> /etc/other lrwxrwxrwx" in entries
    assert re.search(r"/two<U\+000A>lines \S+ root:root 3 bytes, modified \d{4}-", entries)


@pytest.mark.parametrize(
    ("name", "path", "reason"),
    [
        ("read_host_file", "/etc/other/other.conf", "no service has it in `files`"),
        ("read_host_file", "/etc/app/../other/other.conf", "no service has it in `files`"),
        ("read_host_file", "/etc/app/link.conf", "is a link to /etc/other/other.conf"),
        ("read_host_file", "/etc/app/tls.key", "may hold keys"),
        ("read_host_file", "/etc/app/bundle.conf", "may hold keys"),
        ("list_host_folder", "/etc", "is not in a folder of app"),
        ("list_host_folder", "/etc/app/secrets", "may hold keys"),
        ("list_host_folder", "/var/lib/app/out", "symbolic link"),
        ("list_host_folder", "/var/lib/app/../../../etc/other", "is not in a folder of app"),
        ("list_host_folder", "/var/lib/app/../../../etc/missing", "is not in a folder of app"),
        ("list_host_folder", "/var/lib/app/out/missing", "is not in a folder of app"),
    ],
)
def test_nothing_outside_of_the_consent_is_read(tools, name, path, reason):
    with pytest.raises(ToolError, match=reason):
        look(tools[name], component="shop", path=path)


def test_the_holder_of_a_file_is_found_without_its_command_line_or_environment(host, tools):
    host.write("/opt/holder.py", HOLDER)
    as_app = "setpriv --reuid=app --regid=app --clear-groups"
    pid = int(host.run(f"MARK=planted setsid {as_app} python3 /opt/holder.py planted >/dev/null 2>&1 & echo $!"))
    wait_until(lambda: host.run("ls /tmp/holding", check=False))
    name = f"the process {pid} (python3, user app)"

    found = look(tools["list_host_processes"], of="/var/lib/app/state.lock")
    details = look(tools["list_host_processes"], pid=pid)

    assert re.findall(r"\|(the process .*?\))", found) == [name]
    assert name in look(tools["list_host_processes"], of="app")
    assert f"{name} is sleeping, outside any service, started 20" in details
    assert f"{name} holds a lock on /var/lib/app/state.lock" in details
    assert f"{name} listens on 127.0.0.1 tcp port 7001" in details
    assert f"{name} has a connection to 127.0.0.1 tcp port 7001 (2 times)" in details
    assert "planted" not in details


def test_a_person_who_is_not_signed_in_gets_no_tools(host):
    assert build_tools(host, HostState(name="web-1", report=report_of(host)).without_diffs()) == {}


def test_without_consent_no_tool_is_offered_and_the_probe_refuses():
    with private_host() as host:
        host.install_probe()
        assert build_tools(host) == {}
        with pytest.raises(ProbeFailed, match=r"Add `allow = yes` to \[inspect\]"):
            asyncio.run(host.client().inspect({"operation": "processes"}))
