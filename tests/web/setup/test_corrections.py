"""What admins confirm and correct about the services is saved, applied by every worker, and ranked below the file."""

import asyncio
from dataclasses import replace

import pytest

from incident_commander.core.entries import NotSaved
from incident_commander.core.event import INSTALLATION
from incident_commander.core.settings import Settings
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.telemetry.sources import Sources
from incident_commander.telemetry.topology_file import Statements, TopologyFile
from incident_commander.web.setup.changes import SettingsEditor
from incident_commander.web.setup.corrections import (
    TopologyClaim,
    add_saved_corrections,
    get_file_topology,
    hash_unconfirmed_claims,
    list_unconfirmed_claims,
)
from incident_commander.web.setup.coverage import LatestCoverage, read_coverage
from incident_commander.web.setup.entries import validate_correction_entry
from incident_commander.web.setup.saved import SAVED_CORRECTIONS, load_saved
from tests.core.store.databases import opened, sqlite_home

from .discovered import SHOP, Discovered

FILE = (
    'calls = ["proxy -> web"]\nnot_services = ["cron"]\n[services.proxy]\nkind = "edge"\ntier = 3\naliases = ["lb"]\n'
)


class Worker:
    """A worker that sees changes only through the database."""

    def __init__(self, database, *files):
        self.sources = Sources(topology=(Discovered(), *files))
        self.changes = SettingsEditor(database, Settings())

    async def coverage(self):
        saved = SAVED_CORRECTIONS.find(await load_saved(self.changes.database, Settings())) or Statements()
        return await read_coverage(add_saved_corrections(self.sources, saved).live(DenyAll()))

    async def topology(self):
        return (await self.coverage()).topology

    async def correct(self, name, about, value=""):
        claim = validate_correction_entry(name, about, value, await self.coverage(), get_file_topology(self.sources))
        await self.changes.state("Ada", [claim])


@pytest.fixture
async def database(tmp_path):
    async with opened(sqlite_home(tmp_path)) as database:
        yield database


@pytest.fixture
def file(tmp_path):
    (tmp_path / "topology.toml").write_text(FILE)
    return TopologyFile(tmp_path / "topology.toml")


async def test_confirmed_items_count_for_the_policy_and_exclude_assumed_calls_and_ip_addresses(database):
    worker = Worker(database)
    before = await worker.coverage()
    assert before.topology.established().calls == ()
    assert {*list_unconfirmed_claims(before, assumed=True)} - {*list_unconfirmed_claims(before)} == {
        TopologyClaim("web", "call", "cache")
    }
    await worker.changes.state("Ada", list_unconfirmed_claims(before))

    after = await worker.coverage()
    known = after.topology.established()
    assert (known.calls, known.kind_of("db")) == ((("proxy", "web"), ("web", "db")), "database")
    assert [each.value for each in after.topology.inferred if each.about == "alias"] == ["10.0.0.7:8000"]
    assert (list_unconfirmed_claims(after), hash_unconfirmed_claims(after) == hash_unconfirmed_claims(before)) == (
        [],
        False,
    )

    await worker.changes.undo("Ada", "")
    assert await worker.coverage() == before


async def test_corrections_replace_what_was_confirmed_and_can_be_undone(database):
    worker = Worker(database)
    await worker.changes.state("Ada", list_unconfirmed_claims(await worker.coverage()))
    await worker.correct("SHOP.example.com ", "not_call", "db")
    await worker.correct("web", "call", "mailer")
    await worker.correct("web", "machine", "host-2")
    await worker.correct("db", "kind", "storage")
    await worker.correct("cache", "alias", "db")
    await worker.correct("proxy", "tool")
    await worker.correct("blackbox", "kind", "worker")
    coverage = await worker.coverage()
    assert {each.service: (each.kind, each.machines, each.dependencies) for each in coverage.services} == {
        "blackbox": ("worker", (), ()),
        "db": ("storage", (), ()),
        "mailer": ("unknown", (), ()),
        "web": ("api", ("host-2",), ("mailer",)),
    }
    assert (coverage.topology.main_names()["cache"], list(coverage.ignored)) == ("db", ["proxy"])

    for sentence in (
        "web calls mailer",
        "web does not call db",
        "proxy is not a service",
        "cache is another name for db",
    ):
        await worker.changes.undo("Ben", sentence)
    assert {*(await worker.topology()).calls} == {*SHOP.calls}
    with pytest.raises(NotSaved, match="already been undone"):
        await worker.changes.undo("Ben", "web calls mailer")
    async with database.read() as unit:
        changes = [(each.actor, each.payload["change"]) for each in await unit.ledger.of_incident(INSTALLATION)]
    assert {("Ada", "stated that web calls mailer"), ("Ben", "undid the statement that web calls mailer")} < {*changes}


async def test_a_file_that_is_added_later_overrides_what_was_saved(database, file):
    earlier = Worker(database)
    await earlier.correct("proxy", "not_call", "web")
    await earlier.correct("proxy", "kind", "queue")
    await earlier.correct("proxy", "machine", "host-9")
    await earlier.correct("lb", "alias", "db")
    await earlier.correct("web", "tool")
    topology = await Worker(database, file).topology()
    proxy = next(each for each in topology.services if each.name == "proxy")
    assert (proxy.kind, proxy.tier, proxy.runs_on) == ("edge", 3, ("host-9",))
    assert (topology.callees("proxy"), topology.main_names()["lb"]) == (("web",), "proxy")


async def test_a_bad_correction_is_refused_with_the_reason(database, file):
    coverage = await Worker(database, file).coverage()
    for entered, message in {
        ("web", "logs", "/var/log/*"): "listed corrections",
        ("web", "kind", "mainframe"): "one of these kinds: edge, api",
        ("web", "call", " "): "every field",
        ("web", "machine", "x" * 201): "at most 200",
        ("web", "call", "a, b"): "a comma or an arrow",
        ("web", "machine", "a\x1bb"): "control characters",
        ("wbe", "call", "db"): "no service named wbe",
        ("web", "call", "shop.example.com"): "the same service",
        ("WEB", "alias", "web"): "the same service",
        ("web", "call", "blackbox"): "is ignored",
        ("db", "not_call", "web"): "no call from db to web",
        ("lb", "not_call", "web"): "topology file",
        ("proxy", "kind", "api"): "topology file",
        ("proxy", "alias", "db"): "topology file",
        ("web", "tool", ""): "topology file",
        ("cron", "kind", "worker"): "topology file",
        ("web", "call", "cachee"): "Did you mean cache",
    }.items():
        with pytest.raises(NotSaved, match=message):
            validate_correction_entry(*entered, coverage, file.stated)


async def test_the_page_does_not_wait_for_a_slow_source_and_shows_a_failure():
    failing = asyncio.Event()

    class Slow:
        reads = 0

        async def topology(self):
            Slow.reads += 1
            await failing.wait()
            raise RuntimeError("broken")

    latest, environment = LatestCoverage(), replace(Sources().live(DenyAll()), topology=Slow())
    assert [latest.refresh(environment), latest.refresh(environment)] == [False, False]
    failing.set()
    async with asyncio.timeout(60):
        while not latest.refresh(environment):  # noqa: ASYNC110 - the page polls in the same way
            await asyncio.sleep(0)
    assert (Slow.reads, [gap.reason for gap in latest.coverage.gaps]) == (1, ["reading failed"])
