"""One declaration makes a setting apply without a restart, and no section waits for another."""

import os
import threading
from dataclasses import replace
from pathlib import Path

import httpx
import pytest

from incident_commander.core.configuration.applying import ConfigurationRequest
from incident_commander.core.configuration.saved_variables import SAVED_VARIABLES
from incident_commander.core.configuration.section import ConfigurationSection
from incident_commander.core.entries import NotSaved
from incident_commander.core.settings import BadSettings, get_setting_default
from incident_commander.core.store.encrypted import Ciphertext
from incident_commander.oncall.routes.stored import RoutesVersion, encrypt_route_versions
from incident_commander.oncall.routes.stored import write_routes as store_routes
from incident_commander.server.configuration_file.standalone import build_standalone_configuration
from incident_commander.server.operating.parts import PARTS
from incident_commander.web.setup.saved import SAVED_CHANNELS, SavedChannel
from incident_commander.web.views.setup.origins import list_value_origins

from .test_broken_parts import get, until
from .test_reloading import ALLOW, DENY, opened, save, text_of
from .test_startup import folder, leave_traces_of_a_start, quick_looks, reported, server, start, write, write_routes  # noqa: F401

pytestmark = [pytest.mark.usefixtures("quick_looks"), pytest.mark.usefixtures("long_computation")]

JIRA = "IC_JIRA_URL=https://jira.test\nIC_JIRA_PROJECT=OPS\nIC_JIRA_TOKEN=hunter2\n"
TOKEN = "0123456789abcdef" * 2


@pytest.fixture(autouse=True)
def prepared(monkeypatch):
    monkeypatch.setenv("IC_OPERATOR_TOKEN", TOKEN)
    monkeypatch.setattr("incident_commander.core.configuration.section_files.CUT_SHORT_SETTLE_SECONDS", 0.05)


def declare(monkeypatch, *sections):
    """Put sections into the list, in place of those that have their settings."""
    taken = {name for section in sections for name in section.settings}
    parts = (*(part for part in PARTS if taken.isdisjoint(part.settings)), *sections)
    for module in ("composition.foundation", "configuration_file.parts.settings"):
        monkeypatch.setattr(f"incident_commander.server.{module}.PARTS", parts)


async def apply_file(serving, text):
    """Apply a file as the command does, which does not tell the worker."""
    file = build_standalone_configuration(start(), serving.database)
    return await file.apply_locally("Ada", ConfigurationRequest(text=text), Path())


async def export(serving):
    headers = {"Authorization": f"Bearer {TOKEN}", "Incident-Commander-Operator": "Ada"}
    async with httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://localhost") as client:
        return (await client.get("/api/configuration", headers=headers)).raise_for_status().text


async def read_origins(serving):
    return {row.name: row for row in await list_value_origins(serving.operations)}


async def test_one_declaration_gives_a_setting_reloading_a_last_good_value_an_origin_health_and_an_export(monkeypatch):
    def build(settings):
        if settings.practice_runs == 7:
            raise BadSettings("7 runs are unlucky")
        return f"{settings.practice_runs} runs"

    runs = ConfigurationSection("runs", ("practice_runs",), "There are no runs.", build, live=True)
    declare(monkeypatch, runs)
    async with server() as serving:
        assert serving.parts.current(runs) is None
        assert (await apply_file(serving, "settings.practice_runs = 5")).notes == ()
        await until(lambda: serving.parts.current(runs) == "5 runs")
        assert "applied configuration file" in (await read_origins(serving))["IC_PRACTICE_RUNS"].origin
        assert "practice_runs = 5" in await export(serving)
        with pytest.raises(NotSaved, match="unlucky"):
            await apply_file(serving, "settings.practice_runs = 7")

        write(".env", "IC_PRACTICE_RUNS=6")
        await until(lambda: serving.parts.current(runs) == "6 runs")
        assert "practice_runs = 6" in await export(serving)
        for value, problem in (("7", "unlucky. The last valid version applies"), ("many", "is 'many'")):
            write(".env", f"IC_PRACTICE_RUNS={value}")
            await reported(serving, "runs", problem)
            assert (serving.parts.current(runs), serving.parts.why_no_actions()) == ("6 runs", "")

        os.remove(".env")
        await reported(serving, "runs", None)
        assert serving.parts.current(runs) == "5 runs"


async def test_the_issue_tracker_is_connected_broken_and_replaced_without_a_restart():
    async with server() as serving:
        items = serving.operations.action_items
        write(".env", JIRA)
        await until(lambda: items.tracker == "Jira")
        assert (await read_origins(serving))["IC_JIRA_URL"].origin == "IC_JIRA_URL in .env"
        assert ('jira_project = "OPS"' in (exported := await export(serving)), "hunter2" in exported) == (True, False)

        write(".env", JIRA.replace("https", "ftp"))
        await reported(serving, "issue tracker", "The last valid version applies")
        assert items.tracker == "Jira"
        assert "last valid version is in use" in (await read_origins(serving))["IC_JIRA_URL"].note

        os.remove(".env")
        await until(lambda: items.tracker == "")
        result = await apply_file(serving, '[settings]\ngithub_issues_repository = "acme/shop"\ngithub_token = "t"')
        assert result.notes[0] == "Restart every worker to apply github_token."
        await until(lambda: items.tracker == "GitHub")

        async with serving.database.write() as unit:
            await unit.values.put(SAVED_VARIABLES.key.stored, Ciphertext(encrypted="other key"))
        await reported(serving, "saved settings", "cannot be decrypted")
        assert items.tracker == "GitHub"


async def test_a_tracker_that_was_broken_at_the_start_is_repaired_and_the_environment_takes_precedence(monkeypatch):
    leave_traces_of_a_start()
    write(".env", JIRA.replace("OPS", "not a key"))
    monkeypatch.setenv("IC_JIRA_URL", "https://fixed.test")
    async with server() as serving:
        await reported(serving, "issue tracker", "No issues are created")
        write(".env", JIRA.replace("https", "ftp"))
        await reported(serving, "issue tracker", None)
        assert serving.operations.action_items.tracker == "Jira"
        assert "in the environment" in (await read_origins(serving))["IC_JIRA_URL"].origin


async def test_the_status_file_is_named_misnamed_and_unset_without_a_restart():
    async def has_title(title):
        return (await get(serving, "/status/status.json")).get("title") == title

    write("status.toml", text_of("status", "file"))
    async with server() as serving:
        await save(serving, status=text_of("status", "saved"))
        await until(lambda: has_title("saved"))
        write(".env", "IC_STATUS_FILE=status.toml")
        await until(lambda: has_title("file"))
        origin = (await read_origins(serving))["Definition of the status page"]
        assert (origin.origin, "takes precedence" in origin.note) == ("IC_STATUS_FILE in .env", True)
        assert 'title = "file"' in await export(serving)

        write(".env", "IC_STATUS_FILE=statsu.toml")
        await reported(serving, "status page", "statsu.toml cannot be read")
        assert await has_title("file")

        write(".env", 'IC_STATUS_FILE="status.toml')
        await reported(serving, "status page", "Line 1 of .env is not NAME=value")
        assert await has_title("file")

        write(".env", "")
        await until(lambda: has_title("saved"))


@pytest.mark.parametrize("has_file", [True, False])
async def test_routes_and_channels_change_while_the_builds_of_all_other_sections_hang(monkeypatch, has_file):
    hanging, release = threading.Semaphore(0), threading.Event()

    def hang(settings):
        if Path("hang").exists():
            hanging.release()
            release.wait()

    # There are more of them than the event loop has threads on a small machine.
    names = ("practice_runs", "demo_seconds", "heartbeat_seconds", "close_silence_minutes", "risk_scan_minutes")
    live = [ConfigurationSection(name, (name,), "", hang, live=True) for name in (*names, "alert_expiry_hours")]
    declare(monkeypatch, *live, *(replace(part, build=hang) for part in PARTS if part.name == "policy"))
    write("policy.toml", ALLOW)
    async with server(policy_file="policy.toml", **({"notify_file": write_routes(1)} if has_file else {})) as serving:
        routing = serving.notifications.routing
        try:
            write("hang", "")
            write("policy.toml", ALLOW + DENY)
            write(".env", "".join(f"IC_{part.name.upper()}={get_setting_default(part.name) + 1:g}\n" for part in live))
            for _ in range(len(live) + 1):
                await until(lambda: hanging.acquire(blocking=False))

            write("routes.toml", 'people.ben.notify = "json://127.0.0.1:1"\n[[routes]]\nnotify = "ben"')
            document = {"people": {"ben": {"notify": "json://127.0.0.1:1"}}, "routes": [{"notify": "ben"}]}
            async with serving.database.write() as unit:
                if not has_file:
                    await store_routes(unit, 1, encrypt_route_versions(serving.database, [RoutesVersion(document)]))
                await SAVED_CHANNELS.write(serving.database, unit, (SavedChannel("Team", "", "json://127.0.0.1:1"),))
            await until(lambda: routing.person("ben") and routing.always == ("Team",))
        finally:
            release.set()


async def test_one_unsupported_saved_channel_leaves_the_others_on():
    channels = SavedChannel("Old", "", "nosuch://hunter2"), SavedChannel("Team", "", "json://127.0.0.1:1")
    async with opened() as serving:
        async with serving.database.write() as unit:
            await SAVED_CHANNELS.write(serving.database, unit, channels)
        await serving.sources.reload()
        (row,) = serving.parts.rows()
        assert (serving.notifications.routing.always, serving.parts.why_no_actions()) == (("Team",), "")
        assert (row.name, "The URL of Old is not supported" in row.detail) == ("saved notifications", True)
        assert "hunter2" not in row.detail
