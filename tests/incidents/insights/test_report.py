"""The report and the API count outages and pages as they happened, in the days of the reader's time zone."""

import re
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import httpx
import pytest

from incident_commander.core.texts.reader_zone import find_time_zone, use_reader_zone
from incident_commander.incidents.impact.periods import parse_reporting_period
from incident_commander.oncall.duty.shift_record import ShiftRecorder
from tests.core.story.ledgers import MODEL_TITLE
from tests.incidents.impact import ledgers
from tests.web.api.acting import ACTING
from tests.web.api.conftest import served
from tests.web.api.served import Served

from .month import DISK, TASK, Happening, on, store
from .test_tables import after_november, month, read, visit

pytestmark = pytest.mark.usefixtures("long_computation")

__all__ = ["after_november", "month", "served"]

REPORT = "/api/reports/executive?window=2026-11"


async def test_the_report_has_night_pages_repeated_causes_and_follow_ups_but_no_names(month: Served) -> None:
    await ShiftRecorder(month.database, month.operations.notifications.routing).record()
    report, tables = (await month.client.get(REPORT)).text, (await visit(month)).insight_tables
    assert "**14 of 20 pages** went out at night." in report
    assert read(tables.alerts)[DISK]["Night pages"] == "6"
    assert f"| {DISK} | 6 | 9 |" in report
    assert f"| {tables.causes.rows[0].name} | Confirmed | 3 | 3 |" in report
    assert f"| {TASK} | HighErrorRatio on checkout | 3 |" in report
    assert "**20 incidents, including 11 outages**.\n- 9 urgent incidents cleared by themselves" in report
    assert not any(word in report for word in ("MTBF", "noise reduction", "Ana", "Ben"))
    figures = (await month.client.get("/api/results?window=2026-11")).json()["live"]["figures"]
    assert (figures["mtbf"]["sample_size"], figures["noise_reduction"]["value"]) == (10, 0)


async def test_the_report_quotes_neither_logs_nor_the_model(served: Served) -> None:
    incidents = (Happening.open("A", "checkout", on(2, hour)).start_model().finish_model() for hour in (1, 2))
    quoting = 'Find out why checkout logged "invalid card 4711 of the user".'
    await store(served.database, *(incident.clear().write_postmortem(quoting) for incident in incidents))
    report = (await served.client.get(REPORT)).text
    assert ("## Causes that repeat" in report, "## Open follow-ups" in report) == (True, True)
    assert (MODEL_TITLE in report, "4711" in report) == (False, False)


@pytest.mark.parametrize(
    ("minutes", "is_acknowledged", "lost_requests", "outages"),
    [(9, False, False, 0), (9, True, False, 0), (90, False, False, 0), (90, True, False, 1), (9, False, True, 1)],
)
async def test_an_alert_that_cleared_by_itself_is_no_outage_without_a_loss_or_a_likely_repair(
    served: Served, minutes: int, is_acknowledged: bool, lost_requests: bool, outages: int
) -> None:
    happening = Happening.open("A", "checkout", ledgers.START)
    if is_acknowledged:
        happening.acknowledge("Ana")
    await store(served.database, happening.at(minutes).stop_firing().clear())
    if lost_requests:
        assessment = ledgers.priced(happening.incident.id, 0, 100, 200)
        await ledgers.write(served.database, assessment.updated({"key": "assessment"}))
    live = (await served.client.get("/api/results?window=2026-11")).json()["live"]
    counted = live["outages"], len(live["longest_outages"]), live["figures"]["mttr_all"]["value"] is not None
    assert (live["incidents"], counted) == (1, (outages,) * 3)


@pytest.mark.parametrize(
    ("zone", "written", "name", "start", "hours", "before"),
    [
        ("Australia/Sydney", "1d", "2026-11-01..2026-11-01", "2026-10-31T13:00", 24, "2026-10-31..2026-10-31"),
        ("Australia/Sydney", "last-month", "2026-10", "2026-09-30T14:00", 31 * 24 - 1, "2026-09"),
        ("America/New_York", "week", "2026-W44", "2026-10-26T04:00", 7 * 24 + 1, "2026-W43"),
        ("America/New_York", "2026-11-01", "2026-11-01..2026-11-01", "2026-11-01T04:00", 25, "2026-10-31..2026-10-31"),
        ("America/Santiago", "2026-09-06", "2026-09-06..2026-09-06", "2026-09-06T04:00", 23, "2026-09-05..2026-09-05"),
        ("Asia/Kathmandu", "2026-11-02T10:00..2026-11-02T11:00", "2026-11-02T04:15:00Z..2026-11-02T05:15:00Z",
         "2026-11-02T04:15", 1, "2026-11-02T03:15:00Z..2026-11-02T04:15:00Z"),
    ],
)  # fmt: skip
def test_a_period_follows_its_zone_when_the_clocks_change(zone, written, name, start, hours, before) -> None:
    now = datetime(2026, 10, 31, 20, tzinfo=UTC)
    period = parse_reporting_period(written, now, ZoneInfo(zone))
    assert (period.name, f"{period.start:%FT%R}", period.end - period.start) == (name, start, timedelta(hours=hours))
    assert (period.before().name, period.before().end) == (before, period.start)
    assert parse_reporting_period(name, now, ZoneInfo(zone)) == period


async def test_the_page_the_api_and_the_report_put_an_incident_on_the_readers_day(served: Served) -> None:
    """The clocks in New York go back on 1 November, so 04:30 UTC on the next day is still on the first."""
    await store(served.database, *(Happening.open("A", "db", on(*time)) for time in ((1, 3), (2, 4.5), (2, 5.5))))
    zone = "America/New_York"
    with use_reader_zone(ZoneInfo(zone)):
        results = await visit(served, "/ops/insights?tab=results&window=2026-11")
        day = await visit(served, "/ops/insights?tab=results&window=2026-11-01")
        shown = (await visit(served, "/ops/insights?tab=report&window=2026-11")).executive
    assert (results.period.first_day, results.period.last_day) == ("2026-11-01", "2026-11-30")
    assert [bar.label for bar in results.trend_plots[0].bars if bar.height] == ["1 Nov", "2 Nov"]
    assert [bar.label for bar in day.trend_plots[0].bars if bar.height] == ["1 Nov 23:00"]
    assert len(day.trend_plots[0].bars) == 25
    report = (await served.client.get(f"/api/reports/executive?{shown.query}")).text
    assert report == shown.markdown
    assert report.startswith(f"# Executive report: 1 Nov 2026 to 30 Nov 2026 ({zone})")
    assert "| 2026-11-01 23:30 EST | A on db |" in report
    answer = (await served.client.get(f"/api/results?window=2026-11&zone={zone}")).json()
    assert (answer["live"]["incidents"], answer["period"]["zone"]) == (2, zone)


async def test_the_hours_of_a_day_follow_the_zone_and_an_unknown_zone_is_refused(month: Served) -> None:
    path = "/api/reports/insights?table=people&window=2026-10-25&zone=Europe/Berlin"
    (row,) = (await month.client.get(path, headers=ACTING)).text.splitlines()[1:]
    assert row.split(",")[2] == "25.0"
    for path in ("/api/results", "/api/reports/executive", "/api/reports/insights"):
        refused = await month.client.get(f"{path}?zone=Australia/Sidney")
        assert (refused.status_code, "is not a time zone" in refused.text) == (422, True)


async def test_the_csv_link_of_a_page_works_whatever_zone_the_browser_reports(month: Served) -> None:
    used = {"Etc/Unknown": "UTC", "+05:30": "UTC", "Etc/GMT+5": "Etc/GMT+5", "Asia/Calcutta": "Asia/Kolkata"}
    for reported, name in used.items():
        with use_reader_zone(find_time_zone(reported)):
            page = await visit(month, "/ops/insights?tab=alerts&window=2026-11")
        link = re.findall(r"csv_href='([^']+)'", repr(page))[0]
        assert httpx.URL(link).params["zone"] == name
        assert (await month.client.get(link)).status_code == 200
