"""Measures /ops and Insights with many stored incidents and many viewers, while alerts arrive and a demo runs."""

import asyncio
import contextlib
import time
from collections import Counter
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from secrets import token_hex

import httpx

from incident_commander.core.alert import SEVERITIES
from incident_commander.core.base import IncidentId, JsonObject, ServiceName
from incident_commander.core.configuration.secret_key import build_database
from incident_commander.core.event import EventKind, NewEvent, Update
from incident_commander.core.incident import Incident
from incident_commander.core.settings import Settings
from incident_commander.incidents.impact.results import LedgerResults
from incident_commander.server.process import allow_many_connections

from ..figures import BenchmarkFigure, build_figure
from .browser_tab import ReceivedUpdate, Tab
from .ingest import ENDPOINT, build_alertmanager_body
from .served import fill_new_database

INTERACTING = 100
_ALERTS, _APART_SECONDS, _LOST_AFTER_SECONDS = 20, 1.0, 30.0
_APART_IN_DEMO_SECONDS = 2.25
"""The interval between alerts. It is chosen to spread the alerts over the 45 seconds of a demo."""
_DEMO_FIXED, _MAX_DEMO_SECONDS = '"demo_rx_state_":{"state":"resolved"', 300.0


async def store_incidents(count: int, data_dir: Path) -> None:
    """Store `count` ended incidents of 200 services, each with an alert, a page, a response and a follow-up."""
    async with fill_new_database(data_dir) as unit:
        for number in range(count):
            at = datetime.now(UTC) - timedelta(hours=count - number)
            service = ServiceName(f"service-{number % 200}")
            incident = Incident(
                id=IncidentId(f"inc-{number:012}"), title=f"HighErrorRatio on {service} ({number})",
                status="closed", severity=SEVERITIES[number % 4], services=(service,), sources=("alertmanager",),
                clock="wall", began_at=at, opened_at=at, ended_at=at + timedelta(minutes=20),
            )  # fmt: skip
            await unit.incidents.add(incident)
            await unit.ledger.append_all(_events_of(incident, number))
    database = build_database(Settings(data_dir=data_dir, database_url=""))
    async with database.keep_open():
        await LedgerResults(database).count_all(store=True)  # as the server does while the incidents happen


async def measure_first_insights(url: str, token: str) -> BenchmarkFigure:
    """Measure how long a signed-in viewer waits for Insights of all time. No page may have been opened before."""
    headers = {"Authorization": f"Bearer {token}", "Incident-Commander-Operator": "bench"}
    tab = Tab(url, "/ops/insights?window=all", headers)
    shown, begun = tab.arrival('"name":"person-'), time.perf_counter()
    async with tab:
        seconds = await asyncio.wait_for(shown, _LOST_AFTER_SECONDS) - begun
    return build_figure("Insights of all time, first after a start", "value", [seconds], "s", 1)


async def measure_viewer_latency(url: str, count: int) -> tuple[BenchmarkFigure, ...]:
    """Measure how fast the Operations page responds to viewers, and how fast its updates reach them.

    First, up to `INTERACTING` viewers interact with the page. Then `count` viewers receive updates while a demo runs.
    """
    allow_many_connections()
    async with contextlib.AsyncExitStack() as stack:
        client = await stack.enter_async_context(httpx.AsyncClient(base_url=url, timeout=30))
        viewers = [await stack.enter_async_context(Tab(url)) for _ in range(min(count, INTERACTING))]
        answers, _ = await asyncio.gather(_interactions(viewers), _alerts(client, (), _APART_SECONDS))
        viewers += [await stack.enter_async_context(Tab(url)) for _ in range(count - len(viewers))]
        viewers[-1].frames.clear()  # it came last, so the changes that it gets from now on are sent to all
        arrivals = await _during_a_demo(client, viewers)
        changes = list(viewers[-1].frames)
        await _settle(viewers, changes[-1])
    last, sizes = [max(each) for each in arrivals if each], [change.size for change in changes]
    sent = Counter(change.digest for change in changes)
    lost = sum((sent - Counter(frame.digest for frame in viewer.frames)).total() for viewer in viewers)
    return (
        build_figure("an interaction answered", "p95", answers, "ms", 100, f"{min(count, INTERACTING)} viewers"),
        build_figure("from an alert's answer to the last frame", "p95", last, "ms", 500, f"{count:,} viewers"),
        build_figure("from a change's first viewer to its last", "p95", _spreads(changes, viewers), "ms", 500),
        build_figure("new incidents lost", "value", [sum(count - len(each) for each in arrivals)], "", 0),
        build_figure("frames lost", "value", [lost], "", 0, f"of {count * len(changes):,}"),
        build_figure("a change sent to a viewer", "median", sizes, "bytes", 5000),
        build_figure("the largest change sent to a viewer", "value", [max(sizes)], "bytes", 5000),
    )


def _events_of(incident: Incident, number: int) -> list[NewEvent]:
    opened_at, ended_at = incident.opened_at, incident.ended_at or incident.opened_at
    person, service = f"person-{number % 20}", incident.services[0]
    alert: JsonObject = {
        "name": f"Rule{number % 50}", "service": service, "severity": incident.severity, "source": "alertmanager",
        "fingerprint": incident.id, "starts_at": opened_at.isoformat(), "ends_at": None, "reason": "",
    }  # fmt: skip
    page = Update(audience="on_call", subject=incident.title, body="", delivered_to=(f"{person}: SMS",))
    happened: tuple[tuple[EventKind, datetime, JsonObject], ...] = (
        ("incident.opened", opened_at, incident.model_dump(mode="json")),
        ("alert.grouped", opened_at, alert),
        ("update.published", opened_at, page.model_dump(mode="json")),
        ("incident.taken", opened_at + timedelta(minutes=1 + number % 7), {"by": person, "before": "", "reason": ""}),
        ("alert.resolved", ended_at, alert),
        ("incident.status_changed", ended_at, {"from": "open", "to": "closed", "reason": "no alert fires"}),
        # Without a postmortem, the server would spend the whole run writing one for each of them.
        ("postmortem.written", ended_at, {"markdown": f"# {incident.title}\n\n- [ ] Add a test for {service}."}),
    )
    return [
        NewEvent(
            key=f"{incident.id}/{kind}", incident_id=incident.id, kind=kind, actor="ingest", clock="wall",
            occurred_at=at, payload=payload,
        )
        for kind, at, payload in happened
    ]  # fmt: skip


async def _during_a_demo(client: httpx.AsyncClient, viewers: Sequence[Tab]) -> list[list[float]]:
    """Run a demo to its end while alerts arrive, and return the delivery times from `_alerts`."""
    fixed = [viewer.arrival(_DEMO_FIXED) for viewer in viewers]
    (await client.post("/api/incidents/demo", json={"watch": True})).raise_for_status()
    arrivals = await _alerts(client, viewers, _APART_IN_DEMO_SECONDS)
    await asyncio.wait_for(fixed[-1], _MAX_DEMO_SECONDS)
    await asyncio.wait(fixed, timeout=_LOST_AFTER_SECONDS)
    return arrivals


async def _settle(viewers: Sequence[Tab], last: ReceivedUpdate) -> None:
    """Wait until every viewer has received an update, or until the update counts as lost."""
    deadline = time.monotonic() + _LOST_AFTER_SECONDS
    for viewer in viewers:
        while time.monotonic() < deadline and all(frame.digest != last.digest for frame in viewer.frames):  # noqa: ASYNC110
            await asyncio.sleep(0.05)


def _spreads(changes: Sequence[ReceivedUpdate], viewers: Sequence[Tab]) -> list[float]:
    """Return, for each page update, the milliseconds between its arrival at the first viewer and at the last viewer.

    Updates that were sent more than once are left out.
    """
    sent = Counter(change.digest for change in changes)
    times: dict[int, list[float]] = {digest: [] for digest, count in sent.items() if count == 1}
    for viewer in viewers:
        for digest, at in {frame.digest: frame.at for frame in viewer.frames if frame.digest in times}.items():
            times[digest].append(at)
    return [(max(each) - min(each)) * 1000 for each in times.values()]


async def _interactions(viewers: Sequence[Tab]) -> list[float]:
    """Time each viewer in turn as it searches, filters, turns a page or opens an incident, and goes back."""
    answers = []
    for n, viewer in enumerate(viewers):
        asked = (
            f"?q=service-{n}",
            f"?service=service-{n}&since=week",
            f"?status=over&page={n}",
            f"/incidents/inc-{n:012}",
        )
        for address in (f"/ops{asked[n % len(asked)]}", "/ops"):
            begun = time.perf_counter()
            answers.append((await viewer.go(address) - begun) * 1000)
            await asyncio.sleep(_ALERTS * _APART_SECONDS / (2 * INTERACTING))
    return answers


async def _alerts(client: httpx.AsyncClient, viewers: Sequence[Tab], apart_seconds: float) -> list[list[float]]:
    """Open incidents at a fixed rate, and measure how fast they reach the viewers.

    Return the delay in milliseconds for each incident and each viewer that received it.
    """

    async def post(number: int) -> list[float]:
        await asyncio.sleep(number * apart_seconds)
        name = f"Bench{token_hex(5)}"
        waiting = [viewer.arrival(f'"title":"{name}') for viewer in viewers]
        (
            await client.post(ENDPOINT, json=build_alertmanager_body(name, name.lower(), name, "critical"))
        ).raise_for_status()
        answered = time.perf_counter()
        if waiting:
            await asyncio.wait(waiting, timeout=_LOST_AFTER_SECONDS)
        return [(each.result() - answered) * 1000 for each in waiting if each.done()]

    return await asyncio.gather(*map(post, range(_ALERTS)))
