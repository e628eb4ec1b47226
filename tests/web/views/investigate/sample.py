"""The summary of a small incident: a disk fills up on `db`, and `web` fails. It has 20 minutes of telemetry."""

from datetime import datetime, timedelta

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.diagnosis.telemetry_summary import (
    EventItem,
    FactItem,
    LogItem,
    LogLine,
    MetricItem,
    ServiceSummary,
    TelemetrySummary,
)
from incident_commander.core.telemetry import Gap, MetricTrace, Window
from tests.core.store.databases import NOON

MINUTES, ONSET_MINUTE = 20, 14
START = NOON - timedelta(minutes=ONSET_MINUTE + 1)
INCONCLUSIVE = Diagnosis(verdict="inconclusive", hypotheses=())


def at(minute: float) -> datetime:
    return START + timedelta(minutes=minute)


def period(first_minute: float, last_minute: float) -> dict[str, str]:
    """The parameters that select a time range."""
    return {"from": str(int(at(first_minute).timestamp())), "to": str(int(at(last_minute).timestamp()))}


def trace(values, unit="count") -> MetricTrace:
    return MetricTrace(service="", metric="", unit=unit, start=START, interval_seconds=60, values=tuple(values))


def metric(name: str, service: str, before: float, since: float, minute: int = ONSET_MINUTE, **fields) -> MetricItem:
    """A metric that jumps at a minute. Its name is also its ID."""
    changed = {"began": at(minute), "weight": 0.2} if before != since else {}
    values = trace([before] * minute + [since] * (MINUTES + 1 - minute))
    known = {"id": name, "name": name, "service": service, "before": f"{before:g}", "since": f"{since:g}"}
    return MetricItem(**known | {"trace": values} | changed | fields)


def log(id: str, service: str, line: str, minutes: range, **fields) -> LogItem:
    """A pattern with ten lines in each of some minutes."""
    before = 10 * sum(each < ONSET_MINUTE for each in minutes)
    kind = {"trend": "usual", "level": "INFO"} if before else {"trend": "new", "level": "ERROR", "weight": 0.25}
    return LogItem(
        id=id,
        service=service,
        began=None if before else at(minutes[0]),
        template=line.replace("42", "<*>"),
        before=before,
        since=10 * len(minutes) - before,
        counts=trace(10 * (each in minutes) for each in range(MINUTES)),
        lines=(LogLine(at=at(minutes[0]), text=line),),
        **kind | fields,
    )


FULL_DISK = "could not write block 42: No space left on device <b>" + "very/long/path/" * 30 + "end</b>"
SUMMARY = TelemetrySummary(
    window=Window(start=START, end=at(MINUTES)),
    onset=at(ONSET_MINUTE),
    items=(
        metric("errors", "web", 0, 30, alert="HighErrorRate", threshold=5),
        log("disk", "db", FULL_DISK, range(14, 20), meaning="a disk of db is full", link="https://logs.example/?q=1"),
        EventItem(id="release", service="web", began=at(5), weight=0.3, event="deploy", text="web 1.4 was deployed"),
        log("refused", "web", "query 42 was refused", range(17, 20), about="db"),
        FactItem(id="stopped", service="cache", began=at(16), weight=0.25, origin="host", text="cache has stopped"),
        metric("latency", "web", 10, 900, 15),
        metric("disk_used", "db", 60, 100, 12),
        metric("threads", "db", 8, 8),
        metric("queue_length", "mail", 3, 3),
        log("served", "web", "GET /item/42 was served", range(20)),
    ),
    clues=("disk", "release", "latency", "refused"),
    services=(
        ServiceSummary(name="web", state="abnormal", read=("metrics", "logs"), is_alerting=True),
        ServiceSummary(name="db", state="abnormal", read=("metrics", "logs")),
        ServiceSummary(name="cache", state="abnormal", read=("host",)),
        ServiceSummary(name="mail", state="normal", read=("metrics",)),
        ServiceSummary(name="search", state="unread"),
    ),
    calls=(("web", "db"), ("web", "cache"), ("web", "search")),
    gaps=(
        Gap(signal="traces", reason="no source of traces is configured", remedy="connect one", has_no_source=True),
        Gap(signal="logs", reason="the log server timed out", remedy="check the log server"),
    ),
    series_read=900,
    lines_read=290,
)
