"""Tools of real MCP servers, over stdio and streamable HTTP."""

import asyncio
import json
import re
import socket
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from pathlib import Path

import psutil
import pytest
import uvicorn
from starlette.responses import RedirectResponse, Response
from starlette.types import Receive, Scope, Send

from incident_commander.core.base import ServiceName
from incident_commander.core.llm.requests import Asked
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.core.store import Database
from incident_commander.llm.chat import ToolUse
from incident_commander.llm.investigation.investigator import Investigator
from incident_commander.llm.investigation.mcp_tools import offering, session
from incident_commander.llm.investigation.mcp_tools.schemas import SchemaTooLarge, simplify_tool_schema
from incident_commander.llm.investigation.team_knowledge import IncidentKnowledge, TeamKnowledge
from incident_commander.llm.investigation.tools import ToolError
from incident_commander.server.cli.checks.knowledge import check_knowledge_sources
from incident_commander.server.operating.preflight import CHECKS
from tests.llm.endpoints import services_of
from tests.llm.incident import overview_with
from tests.llm.model_server import model_server
from tests.llm.scripted import ScriptedChat, Sent, answer
from tests.llm.team import flag_server
from tests.llm.team.test_runbooks import alert
from tests.running import REPOSITORY

TOKEN = "kept-from-everyone"
ASKED = Asked("diagnosis")
STDIO = f"command = '{sys.executable}'\nargs = ['{flag_server.__file__}']\nenv = {{ GIVEN = '${{FLAGS_TOKEN}}' }}"


@dataclass
class Served:
    url: str
    called: list[str] = field(default_factory=list)

    @property
    def entry(self) -> str:
        return f"url = '{self.url}/mcp'\nheaders = {{ Authorization = 'Bearer ${{FLAGS_TOKEN}}' }}"


@pytest.fixture(autouse=True)
def _token(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("FLAGS_TOKEN", TOKEN)


@pytest.fixture(scope="module")
def served() -> Iterator[Served]:
    with socket.create_server(("127.0.0.1", 0)) as listening:
        found = Served(f"http://127.0.0.1:{listening.getsockname()[1]}")
        inner = flag_server.server(found.called).streamable_http_app()

        async def app(scope: Scope, receive: Receive, send: Send) -> None:
            if scope.get("path") == "/moved":
                await RedirectResponse("/mcp")(scope, receive, send)
            elif scope["type"] == "http" and (b"authorization", f"Bearer {TOKEN}".encode()) not in scope["headers"]:
                await Response(status_code=401)(scope, receive, send)
            else:
                await inner(scope, receive, send)

        server = uvicorn.Server(uvicorn.Config(app, log_config=None, timeout_graceful_shutdown=1))
        thread = threading.Thread(target=server.run, args=([listening],), daemon=True)
        thread.start()
        yield found
        server.should_exit = True
        thread.join()


def settings_with(folder: Path, entry: str, *tools: str, seconds: float = 60) -> Settings:
    text = f"[servers.flags]\n{entry}\ntools = {json.dumps(tools)}\ntimeout_seconds = {seconds}\n"
    (folder / "mcp.toml").write_text(text, encoding="utf-16", newline="\r\n")
    return Settings(ai="aws", mcp_servers_file=folder / "mcp.toml")


def connected(
    folder: Path, entry: str, *tools: str, seconds: float = 60
) -> AbstractAsyncContextManager[IncidentKnowledge]:
    return TeamKnowledge.of(settings_with(folder, entry, *tools, seconds=seconds)).about(ASKED, ())


def shell(script: str) -> str:
    return f"command = 'sh'\nargs = ['-c', '''echo $$ > pids; {script}''']"


def assert_stopped(folder: Path) -> None:
    def runs(pid: str) -> bool:
        try:
            return psutil.Process(int(pid)).status() != psutil.STATUS_ZOMBIE
        except psutil.NoSuchProcess:
            return False

    deadline = time.monotonic() + 30
    while any(map(runs, (folder / "pids").read_text().split())):
        assert time.monotonic() < deadline, "a process of the server is still running"
        time.sleep(0.02)


async def test_a_model_cites_an_allowed_tool_and_cannot_call_the_others(tmp_path: Path, served: Served) -> None:
    calls = [ToolUse(name=name, input={}) for name in ("mcp_flags_toggle", "mcp_flags_unlisted")]
    calls.append(ToolUse(name="mcp_flags_flags_list", input={"service": "cart"}))

    def script(sent: Sent) -> ToolUse:
        return calls.pop(0) if calls else answer("cause", sent.lines("result of flags")[0], component="cart")

    chat, cart = ScriptedChat(script), ServiceName("cart")
    team = TeamKnowledge.of(settings_with(tmp_path, served.entry, "flags.list", "toggle", "undeclared", "misspelt"))
    done = await Investigator(chat, team).investigate(ASKED, overview_with(cart), ())
    assert done.suggestions[0].citations[0].line.startswith('flags[0]: {"flag": "new-pricing", "state": "on since')
    assert (chat.sent[0].tools[1:], served.called) == (("mcp_flags_flags_list",), [])
    toggle, undeclared, misspelt = (step.text for step in done.steps[:3])
    assert "is destructive or not read-only" in toggle
    assert "does not declare it read-only" in undeclared
    assert "no such tool. Its read-only tools are flags.list" in misspelt
    specification = json.dumps(chat.requests[0].tools[1])
    assert len(specification) < 2000
    assert not re.search(r"\$ref|\\u001b", specification)
    assert '"title": {"type": "string"' in specification


async def test_an_operator_can_declare_a_tool_read_only_unless_the_server_disagrees(tmp_path, served) -> None:
    entry = f"{served.entry}\nread_only = ['history', 'toggle', 'purge']"
    settings = settings_with(tmp_path, entry, "history", "toggle", "purge", "undeclared")
    async with offering.open_mcp_tools(TeamKnowledge.of(settings).servers) as (offer,):
        (history,) = offer.tools
        assert (await history.run({})).lines == ["new-pricing was switched on"]
    (row,) = await asyncio.to_thread(check_knowledge_sources, settings)
    assert row.state == "degraded"
    assert row.detail.count("is destructive or not read-only") == 2
    assert 'add read_only = ["undeclared"] to [servers.flags] in IC_MCP_SERVERS_FILE' in row.detail


def test_a_tool_that_is_declared_read_only_must_also_be_allowed(tmp_path) -> None:
    with pytest.raises(BadSettings, match="`read_only` has histroy, which must also be listed in `tools`"):
        TeamKnowledge.of(settings_with(tmp_path, f"{STDIO}\nread_only = ['histroy']", "history"))


async def test_the_settings_give_an_endpoint_the_teams_runbook_and_tools(
    tmp_path: Path, served: Served, database: Database
) -> None:
    def script(sent: Sent) -> ToolUse:
        found = sent.lines("result of flags")
        call = ToolUse(name="mcp_flags_flags_list", input={"service": "cart"})
        return answer("cause", found[0], component="cart") if found else call

    (tmp_path / "cart.md").write_text("Look at the flags first.")
    file, cart = settings_with(tmp_path, served.entry, "flags.list").mcp_servers_file, ServiceName("cart")
    with model_server(script) as model:
        investigator = services_of(model, database, mcp_servers_file=file, runbooks_dir=tmp_path).investigator
        done = await investigator.investigate(ASKED, overview_with(cart), (), [alert(service=cart)])
    assert model.sent[0].lines("runbook cart") == ["Look at the flags first."]
    assert "new-pricing" in done.suggestions[0].citations[0].line


@pytest.mark.usefixtures("processes")
async def test_a_stdio_server_gets_only_its_own_secret_and_leaves_no_process(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("IC_SLACK_BOT_TOKEN", "ours")
    async with connected(tmp_path, STDIO, "flags.list", "flags-list", "refuse", "die") as known:
        flags, environment, refuse, die = known.tools
        assert (flags.name, environment.name) == ("mcp_flags_flags_list", "mcp_flags_flags_list_2")
        lines = (await environment.run({})).lines
        assert "GIVEN is [SECRET]" in lines
        assert not [line for line in lines if line.startswith(("IC_", "FLAGS_TOKEN"))]
        with pytest.raises(ToolError, match="There is no such project"):
            await refuse.run({})
        for tool in (die, environment):
            with pytest.raises(ToolError, match=r"^The MCP server flags exited with status 3: The database is gone\.$"):
                await tool.run({})
    assert_stopped(tmp_path)


@pytest.mark.usefixtures("processes")
@pytest.mark.parametrize(
    ("script", "seconds", "problem"),
    [
        ("trap '' TERM; sleep 600 & echo $! >> pids; wait", 0.5, "did not answer within 0.5 seconds"),
        ("exec cat /dev/zero", 60, "sent more than 8 MiB"),
        ("exec yes", 60, "sent more than 2,000 messages"),
        ("echo Wrong key ${FLAGS_TOKEN} >&2; exit 2", 60, "exited with status 2: Wrong key [SECRET]"),
    ],
)
async def test_a_program_that_does_not_serve_is_reported_and_stopped(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, script: str, seconds: float, problem: str
) -> None:
    async with connected(tmp_path, shell(script), "any", seconds=seconds) as known:
        assert (known.tools, known.problems) == ((), (f"The MCP server flags {problem}.",))
    assert_stopped(tmp_path)
    assert TOKEN not in caplog.text


@pytest.mark.usefixtures("processes")
async def test_cancelling_an_investigation_stops_a_server_that_is_starting(tmp_path: Path) -> None:
    starting = asyncio.create_task(connected(tmp_path, shell("exec cat > received"), "any").__aenter__())
    while not (tmp_path / "received").exists():  # noqa: ASYNC110 - another process writes it
        await asyncio.sleep(0.02)
    starting.cancel()
    with pytest.raises(asyncio.CancelledError):
        await starting
    assert_stopped(tmp_path)


async def test_a_tool_that_hangs_is_waited_for_once(tmp_path: Path, served: Served) -> None:
    async with connected(tmp_path, served.entry, "hang") as known:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(known.tools[0].run({}), 0.2)
        with pytest.raises(ToolError, match="did not answer in time"):
            await known.tools[0].run({})


async def test_a_flood_over_http_is_cut_off(tmp_path: Path, served: Served) -> None:
    async with connected(tmp_path, served.entry, "flood") as known:
        with pytest.raises(ToolError, match="sent more than 8 MiB"):
            await known.tools[0].run({})


async def test_tools_beyond_the_limit_for_specifications_are_left_out(
    tmp_path: Path, served: Served, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(offering, "MAX_TOTAL_TOOL_BYTES", 500)
    async with connected(tmp_path, served.entry, "flags.list", "refuse") as known:
        assert [tool.name for tool in known.tools] == ["mcp_flags_refuse"]
        assert "would have more than 500 bytes" in known.problems[0]


async def test_a_practice_incident_starts_no_server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr(session, "Session")
    team = TeamKnowledge.of(settings_with(tmp_path, shell("exit"), "any"))
    async with team.about(Asked("diagnosis", practice=True), ()) as known:
        assert (known.tools, known.problems) == ((), ())


@pytest.mark.usefixtures("processes")
def test_doctor_says_what_a_model_can_call_and_what_is_wrong(tmp_path: Path, served: Served) -> None:
    def row(entry: str, *tools: str) -> str:
        (found,) = check_knowledge_sources(settings_with(tmp_path, entry, *tools))
        return f"{found.name} {found.state}: {found.detail}"

    assert row(served.entry, "refuse").startswith("MCP flags ok: The model can call mcp_flags_refuse.")
    assert re.match("MCP flags degraded: .* toggle .* read-only", row(served.entry, "refuse", "toggle"))
    assert row(f"url = '{served.url}/mcp'", "a").endswith("answered with status 401. Check its headers.")
    assert "Redirects are not followed" in row(served.entry.replace("/mcp", "/moved"), "refuse")
    assert re.match("MCP flags down: .* could not be started", row("command = './missing'", "a"))
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        assert "could not be reached" in row(f"url = 'http://127.0.0.1:{closed.getsockname()[1]}'", "a")


@pytest.mark.parametrize(
    ("entry", "tools", "mistake"),
    [
        ("command = 'a'", ["*"], "without wildcards"),
        ("command = 'a'", [], "servers.flags.tools"),
        ("command = 'a'\nurl = 'http://127.0.0.1'", ["a"], "either `command` or `url`"),
        ("url = 'localhost:1'", ["a"], "begins with https://"),
        ("command = 'a'\nenv = { A = '${NOT_SET_HERE}' }", ["a"], r"mcp\.toml:3: .* NOT_SET_HERE is not set"),
    ],
)
def test_an_invalid_file_prevents_startup(tmp_path: Path, entry: str, tools: list[str], mistake: str) -> None:
    with pytest.raises(BadSettings, match=mistake):
        CHECKS["MCP servers"](settings_with(tmp_path, entry, *tools))


def test_the_file_in_the_docs_is_valid_with_secrets_in_a_dotenv_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (example,) = re.findall(
        r"```toml\n(.*?)```", (REPOSITORY / "docs/how-to/runbooks-and-tools.md").read_text(), re.DOTALL
    )
    monkeypatch.chdir(tmp_path)
    Path("mcp.toml").write_text(example)
    Path(".env").write_text("DATABASE_READER_URL=from-the-file\n")
    team = TeamKnowledge.of(Settings(mcp_servers_file=Path("mcp.toml")))
    assert team.servers[1].env == {"DATABASE_URL": "from-the-file"}
    assert TOKEN not in repr(team)


def test_a_schema_that_multiplies_itself_is_refused() -> None:
    with pytest.raises(SchemaTooLarge):
        simplify_tool_schema({"type": "object", "properties": {name: {"$ref": "#"} for name in "abcdefgh"}})
