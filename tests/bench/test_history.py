"""The work of a start, the timers, an alert and the pages does not grow with the number of old incidents."""

import asyncio
import re
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from unittest.mock import patch

import httpx
import pytest
from sqlalchemy import Engine, Pool, event

from incident_commander.bench.history.copying import build_store_settings, copy_incidents, list_even_times
from incident_commander.bench.history.originals import ALERT_ENDPOINT, build_alert_request, record_originals
from incident_commander.core.base import get_utc_now
from incident_commander.core.configuration.secret_key import build_database
from incident_commander.incidents.coordination.endings import announce_endings
from incident_commander.incidents.impact import history
from incident_commander.server.composition import build_commander, open_worker
from incident_commander.server.operating.remasking import encrypt_earlier_rows
from incident_commander.web.api.guards.gate import create_in_process_transport
from incident_commander.web.views.insights.tables import hash_row_key
from incident_commander.web.views.pages.address import PATHS, PageAddress
from incident_commander.web.views.pages.loading import Pages
from incident_commander.web.views.recording.folder import RecordingsFolder

pytestmark = pytest.mark.usefixtures("processes")

FEW, MANY, RECENT = 32, 320, 8
STEP = 10
"""After how many instructions SQLite reports its progress."""
MAX_EXTRA_INSTRUCTIONS = 2 * (MANY - FEW)
"""Reading one more row takes at least three instructions."""
LIMITS = {
    "incidents.learning.memory.MAX_REMEMBERED_INCIDENTS": FEW,
    "oncall.decisions.watcher.RECENT_INCIDENTS": FEW,
    "incidents.impact.assessor._OVERLAPPING": FEW,
    "web.views.pages.loading.AGENT_RUNS": FEW,
    "incidents.impact.totals.MAX_LISTED_INCIDENTS": 2,
    "web.views.insights.listing.MAX_INCIDENTS_PER_PAGE": 4,
    "core.store.ledger._LATEST_INCIDENTS": 4,
    "core.store.ledger._EVENTS_AT_ONCE": 4,
}
"""The limits on how many rows are read, lowered so that both stores reach them."""
ROUTES = (
    "/health", "/health/ready", "/metrics", "/api/incidents", "/api/incidents?practice=false&status=closed",
    "/api/on-call", "/api/risks",
)  # fmt: skip
LIMITED = ("service-0",)
TEAM = "shop"
OF_INSIGHTS = (
    {"tab": "overview"},
    {"tab": "overview", "figure": f"alerts.{hash_row_key('Errors0')}.incidents"},
    {"tab": "results"},
    {"tab": "results", "figure": "real..handled"},
)


@contextmanager
def count_instructions() -> Iterator[Counter[str]]:
    """Count the most instructions that SQLite has needed to run each statement once."""
    most: Counter[str] = Counter()

    def start(_connection, cursor, statement: str, *_) -> None:
        text, count = re.sub(r"\?(, \?)+", "?", " ".join(statement.split())), 0

        def note_progress() -> None:
            nonlocal count
            count += STEP
            most[text] = max(most[text], count)

        # A connection reads the schema at its first query, and timing decides which statement that is.
        cursor.connection.set_progress_handler(None, 0)
        cursor.connection.execute("SELECT 1 FROM sqlite_master LIMIT 0")
        cursor.connection.set_progress_handler(note_progress, STEP)

    def stop(connection, _record) -> None:
        """Stop counting. The next user of the connection may poll through the driver, without starting a new count."""
        if connection is not None:
            connection.set_progress_handler(None, 0)

    event.listen(Engine, "before_cursor_execute", start)
    event.listen(Pool, "checkin", stop)
    try:
        yield most
    finally:
        event.remove(Engine, "before_cursor_execute", start)
        event.remove(Pool, "checkin", stop)


def list_addresses(incident_id: str) -> Iterator[PageAddress]:
    yield from (PageAddress.of(path, {}) for page, path in PATHS.items() if page != "insights")
    for name, value in ("status", "over"), ("severity", "critical"), ("sort", "newest"), ("since", "week"):
        yield PageAddress.of("/ops", {name: value})
    for tab in ("", "investigate", "timeline", "postmortem"):
        yield PageAddress.of(f"/ops/incidents/{incident_id}", {"tab": tab})
    yield PageAddress("list", within=LIMITED)
    for window in ("30d", "365d", "all"):
        yield PageAddress.of("/ops/insights", {"tab": "report", "window": window})
        for query in OF_INSIGHTS:
            address = replace(PageAddress.of("/ops/insights", {**query, "window": window}), is_signed_in=True)
            yield from (address, replace(address, within=LIMITED))
            yield address.replace_insights(team=TEAM, figure=address.get("figure"))


async def use_store(data_dir: Path, incidents: int) -> Counter[str]:
    """Start a server, which runs each timer once, open every page, and let an alert open an incident."""
    database = build_database(build_store_settings(data_dir))
    async with database.keep_open():
        await encrypt_earlier_rows(database)  # This reads every value, but only once in an installation's life.
    with count_instructions() as instructions:
        async with open_worker(build_commander(build_store_settings(data_dir))) as commander:
            commander.operations.teams = {TEAM: ["service-0", "service-1"]}
            pages = Pages(commander.operations, RecordingsFolder(data_dir))
            transport = create_in_process_transport(commander.api)
            async with httpx.AsyncClient(transport=transport, base_url="http://localhost") as client:
                for route in ROUTES:
                    assert (await client.get(route)).is_success
                assert (await client.get("/api/results?window=all")).json()["live"]["incidents"] == incidents
                (await client.post(ALERT_ENDPOINT, json=build_alert_request([0], get_utc_now()))).raise_for_status()
            async with commander.database.read() as unit:
                (opened,) = await unit.incidents.unfinished()
            while await is_investigated(commander.database, opened.id):  # noqa: ASYNC110
                await asyncio.sleep(0.1)
            # This job reads events only from its second run on, which its timer may or may not have reached.
            await announce_endings(commander.database, commander.notifications)
            for within in (None, LIMITED):
                await pages.bar(within)
                await pages.dashboard(within)
            for address in list_addresses(opened.id):
                page = await pages.page(address)
                assert not address.get("figure") or page.counted.rows
    return instructions


async def is_investigated(database, incident_id) -> bool:
    async with database.read() as unit:
        return (await unit.incidents.get(incident_id)).status != "escalated"


async def test_ten_times_the_history_makes_no_statement_do_more_work(tmp_path: Path, monkeypatch) -> None:
    for name, limit in LIMITS.items():
        monkeypatch.setattr(f"incident_commander.{name}", limit)
    await record_originals(tmp_path / "originals", with_telemetry=False)
    now, work, facts_read = get_utc_now(), {}, {}
    recent = list_even_times(RECENT, now - timedelta(days=6), now - timedelta(hours=2))
    for count in (FEW, MANY):
        old = list_even_times(count, now - timedelta(days=300), now - timedelta(days=290))
        await copy_incidents(tmp_path / "originals", tmp_path / str(count), [*old, *recent])
        with patch.object(history, "_parse", side_effect=history._parse) as parse_facts:
            work[count] = await use_store(tmp_path / str(count), count + RECENT)
        facts_read[count] = sum(len(call.args[0]) for call in parse_facts.call_args_list)

    grown = {
        statement: (work[FEW][statement], instructions)
        for statement, instructions in work[MANY].items()
        if instructions > work[FEW][statement] + MAX_EXTRA_INSTRUCTIONS
    }
    assert not grown, "\n\n".join(f"{counts}: {statement}" for statement, counts in grown.items())
    assert max(facts_read.values()) < FEW + RECENT, facts_read

    database = build_database(build_store_settings(tmp_path / str(FEW)))
    await database.open()
    assert (await database.verify_ledger()).valid
    await database.close()
