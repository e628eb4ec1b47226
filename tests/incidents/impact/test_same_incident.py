"""Every page and report gives the same times and amounts for one real incident, and for one practice incident."""

import re
from datetime import UTC, datetime, timedelta
from unittest.mock import AsyncMock

import httpx
import numpy as np
import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.event import NewEvent
from incident_commander.core.telemetry import MetricSeries
from incident_commander.core.texts.wording import format_duration, format_whole_usd
from incident_commander.core.times import compute_incident_times
from incident_commander.incidents.impact.assessor import Assessor
from incident_commander.web.ui.demo.assumptions import resolve_figure_values
from incident_commander.web.ui.demo.frames import Played
from incident_commander.web.ui.demo.view import build_demo_view
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from incident_commander.web.views.recording.analytics import build_analytics_view
from incident_commander.web.views.recording.picture.view import build_picture_view
from tests.core.access.team import team_in
from tests.core.store.databases import sqlite_home
from tests.web.ui.recorded import kept

from ..serving import commander, ended, first, handed_over, post
from .ledgers import COST_FILE, write
from .test_assessor import recorded

DURATION = r"\d+ (?:d|h|min|s)(?: \d+ (?:h|min|s))?"
AMOUNT = r"\$[\d,]*\d(?: to \$[\d,]*\d)?"
STATUS_FILE = 'title = "Acme"\nenvironments = ["*"]\n[components]\nCheckout = "checkout"\n'
LABELS = {"alertname": "HighErrorRatio", "service": "checkout", "severity": "critical"}


def found(pattern: str, said: str) -> str:
    match = re.search(pattern, said.replace("\N{NO-BREAK SPACE}", " "))
    assert match, f"{pattern} is not in {said}"
    return match[1]


def agree(expected: str, places: dict[str, str]) -> None:
    assert places == dict.fromkeys(places, expected)


async def page(serving, path: str, **query: str):
    return await Pages(serving.operations, None).page(PageAddress.of(path, query))


async def dashboard_of(serving) -> dict[str, str]:
    return {each.key: each.value for each in (await Pages(serving.operations, None).dashboard()).key_figures}


@pytest.mark.usefixtures("processes")
async def test_a_real_incident(tmp_path, monkeypatch) -> None:
    alerted = datetime.now(UTC).replace(microsecond=0) - timedelta(minutes=20)
    started, times = alerted - timedelta(minutes=4), alerted.timestamp() + np.arange(-3600, 3600, 15)
    failing = np.where(times > started.timestamp(), 0.5, 0)
    metrics = [
        MetricSeries(ServiceName("checkout"), name, "", times, values)
        for name, values in (("error_ratio", failing), ("latency_p99_ms", np.full(times.shape, 100.0)))
    ]
    monkeypatch.setattr(Assessor, "_metrics", AsyncMock(return_value=(metrics, [])))
    files = {"cost_file": tmp_path / "costs.csv", "status_file": tmp_path / "status.toml"}
    files["cost_file"].write_text(COST_FILE)
    files["status_file"].write_text(STATUS_FILE)
    async with (
        commander(sqlite_home(tmp_path), **files) as serving,
        httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://test") as client,
    ):

        async def prices():
            return await recorded(serving.database) or None

        await first(serving, prices)
        alert = {"status": "firing", "labels": LABELS, "startsAt": alerted.isoformat()}
        answer = await client.post("/api/alerts/alertmanager", json={"version": "4", "alerts": [alert]})
        key = answer.json()["outcomes"][0]["incident_id"]
        await handed_over(serving, key)
        await post(serving, LABELS, status="resolved")
        record = await ended(serving, key)

        ops, incident = await page(serving, "/ops"), await page(serving, f"/ops/incidents/{key}")
        results = {row.key: row.text for row in (await page(serving, "/ops/insights", tab="results")).figures}
        postmortem = (await page(serving, f"/ops/incidents/{key}", tab="postmortem")).postmortem.markdown
        public = (await page(serving, f"/ops/incidents/{key}", tab="postmortem", audience="public")).postmortem.markdown
        (transparency,) = await Pages(serving.operations, None).real_incidents(only_public=False)
        report = (await client.get("/api/reports/executive", params={"window": "7d"})).text
        status, dashboard = (await client.get("/status/")).text, await dashboard_of(serving)

    recovery = format_duration((compute_incident_times(record).recovered_at - alerted).total_seconds())
    assert results["recovery"] == recovery
    agree(
        format_duration((record.incident.ended_at - started).total_seconds()),
        {
            "list": found(f"lasted ({DURATION})", ops.incidents[0].when),
            "incident page": found(f"lasted ({DURATION})", incident.head.when),
            "postmortem": found(f"Time to resolve: ({DURATION})", postmortem),
            "public postmortem": found(f"lasted ({DURATION})", public),
            "results": results["mttr"],
            "dashboard": dashboard["mttr"],
            "report's figures": found(rf"\(MTTR\) \| ({DURATION})", report),
            "report's incidents": found(rf"Critical \| ({DURATION})", report),
            "status page": found(f"lasted ({DURATION})", status),
            "transparency": found(f"lasted ({DURATION})", transparency.when),
        },
    )
    first_time = r"(\d\d:\d\d)(?::\d\d)? UTC"
    starts = {"list": ops.incidents[0].when, "incident page": incident.overview.began, "public postmortem": public}
    starts |= {"postmortem": postmortem.partition("## Summary")[2], "status page": status.partition("Started")[2]}
    agree(f"{started:%H:%M}", {place: found(first_time, said) for place, said in starts.items()})
    agree(
        format_duration((record.incident.opened_at - started).total_seconds()),
        {
            "postmortem": found(f"detected ({DURATION})", postmortem),
            "results": results["mttd"],
            "report": found(rf"\(MTTD\) \| ({DURATION})", report),
        },
    )
    agree(
        format_whole_usd(record.assessment.cost_usd.low, record.assessment.cost_usd.high),
        {
            "postmortem": found(f"({AMOUNT})", postmortem),
            "results": results["cost"],
            "report": found(f"({AMOUNT})", report),
        },
    )


@pytest.mark.usefixtures("processes")
async def test_an_alert_and_its_resolution_that_arrive_a_day_late(tmp_path) -> None:
    alerted = datetime.now(UTC).replace(microsecond=0) - timedelta(days=1)
    firing = {"status": "firing", "labels": LABELS, "startsAt": alerted.isoformat()}
    resolved = firing | {"status": "resolved", "endsAt": (alerted + timedelta(minutes=5)).isoformat()}
    (status_file := tmp_path / "status.toml").write_text(STATUS_FILE)
    async with (
        commander(sqlite_home(tmp_path), status_file=status_file) as serving,
        httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://test") as client,
    ):
        for alert in (firing, resolved):
            answer = await client.post("/api/alerts/alertmanager", json={"version": "4", "alerts": [alert]})
        record = await ended(serving, answer.json()["outcomes"][0]["incident_id"])
        ops, dashboard = await page(serving, "/ops"), await dashboard_of(serving)
        status = (await client.get("/status/")).text
        figures = (await client.get("/api/results")).json()["live"]["figures"]

    agree(
        "5 min",
        {
            "list": found(f"lasted ({DURATION})", ops.incidents[0].when),
            "postmortem": found(f"Time to resolve: ({DURATION})", record.postmortem),
            "dashboard": dashboard["mttr"],
            "status page": found(f"lasted ({DURATION})", status),
            "cost": format_duration(record.assessment.spans[0].seconds),
        },
    )
    assert "but that was reported late" in record.postmortem
    assert "Time to detect" not in record.postmortem
    assert found(f"was detected ({DURATION}) later", record.postmortem) == "1 d"
    assert figures["mttd"]["value"] is None


async def test_a_practice_incident(tmp_path) -> None:
    recording = kept("memory_leak-3.json")
    key, clock, fields = recording.incident.id, recording.report.clock, set(NewEvent.model_fields)
    async with team_in(tmp_path) as team:
        serving = team.commander
        async with serving.database.write() as unit:
            await unit.practice.add(recording.run)
            await unit.incidents.add(recording.incident)
        events = (each for each in recording.events if each.kind != "postmortem.written")  # so it is written anew
        await write(serving.database, *(NewEvent(**each.model_dump(include=fields)) for each in events))

        dashboard, listed = await dashboard_of(serving), await page(serving, "/ops/practice")
        incident = await page(serving, f"/ops/incidents/{key}")
        postmortem = (await page(serving, f"/ops/incidents/{key}", tab="postmortem")).postmortem.markdown
        rows = (await page(serving, "/ops/insights", tab="results")).demo_figures
        report = (await team.operator.get("/api/reports/executive", params={"window": "7d"})).text
    results = {row.key: row.text for row in rows}
    played = Played(recording, resolve_figure_values(recording.assumptions, {}))
    demo, table = build_demo_view(played, "recorded"), played.frame(played.seconds).ours
    assert "recovery" not in dashboard  # It would be a second duration of the same incident.
    transparency = {row.name: row.text for row in build_analytics_view(recording).figures}

    agree(
        format_duration(clock.mttr_seconds),
        {
            "list": found(f"lasted ({DURATION})", listed.incidents[0].when),
            "incident page": found(f"lasted ({DURATION})", incident.head.when),
            "postmortem": found(f"Time to resolve: ({DURATION})", postmortem),
            "results": results["mttr"],
            "dashboard": dashboard["mttr"],
            "report": found(f"time to resolve was ({DURATION})", report),
            "demo's headline": found(f"in ({DURATION}) instead", demo.result),
            "demo's table": table.mttr.text,
            "demo's story": next(each.time for each in demo.ours if each.text.startswith("Resolved")),
            "transparency's picture": found(
                f"Time to resolve: ({DURATION})", str(build_picture_view(recording).result)
            ),
            "transparency's figures": transparency["Time to resolve"],
        },
    )
    agree(
        format_duration(clock.mttd_seconds),
        {
            "postmortem": found(f"detected ({DURATION})", postmortem),
            "results": results["mttd"],
            "demo's table": table.mttd.text,
            "demo's story": next(each.time for each in demo.ours if each.text.startswith("An alert fires")),
            "transparency": transparency["Time to detect"],
        },
    )
    agree(table.mtta.text, {"results": results["mtta"], "transparency": transparency["Time to acknowledge"]})
    agree(table.recovery.text, {"story": next(each.time for each in demo.ours if "no longer affected" in each.text)})
    agree(table.usd.text, {"results": results["cost"], "postmortem": found(f"({AMOUNT})", postmortem)})
    agree(demo.saved, {"results": results["cost_avoided"], "dashboard": dashboard["cost_avoided"]})
    assert "No incident was opened in this period." in report
