"""Injects one fault under load, and compares the accepted work with the database and the delivered notifications."""

import json
import time
from collections import Counter
from pathlib import Path

import httpx
from sqlalchemy import text

from incident_commander.core.base import Value
from incident_commander.core.store.dialect import open_database_snapshot

from ..figures import format_or_dash, format_text_table
from ..process_group import EndedTooSoon, NeverHappened, wait_until
from .faults import ABRUPT, FAULTS
from .installation import Installation, open_installation
from .servers import NotInstalled
from .workload import ChaosWorkload

PATIENCE_SECONDS = 120.0


class ChaosResult(Value):
    """The outcome of one fault. If the trial did not finish, the figures are None and `problem` gives the reason.

    Attributes:
        lost: The sum of three counts: alerts that were accepted but not stored, alerts that were rejected permanently,
            and incident responses that failed.
        done_twice: The number of alerts that were stored twice, plus the number of actions that were delivered twice.
        recovery_seconds: The time until recovery. Recovery is complete when a new alert has been accepted, all accepted
            alerts have been investigated, and their notifications have been sent.
    """

    fault: str
    passed: bool = False
    accepted: int | None = None
    lost: int | None = None
    done_twice: int | None = None
    notifications_repeated: int | None = None
    ledger_valid: bool | None = None
    recovery_seconds: float | None = None
    problem: str = ""


class ChaosReport(Value):
    """The outcomes of all faults."""

    passed: bool
    faults: tuple[ChaosResult, ...]


def run_chaos_trial(fault: str, *, short: bool, previous: Path | None = None) -> ChaosResult:
    """Inject one of FAULTS into a new installation."""
    with open_installation(short=short, previous=previous) as site:
        try:
            return _run(fault, site)
        except (NotInstalled, NeverHappened, EndedTooSoon, httpx.HTTPError) as error:
            return ChaosResult(
                fault=fault, problem="\n".join([str(error), *(w.group.log_tail() for w in site.workers)])
            )


def format_chaos_report(report: ChaosReport) -> str:
    """Format the outcomes as a table, followed by the problems."""
    rows = [
        (
            each.fault,
            *(format_or_dash(n, "d") for n in (each.accepted, each.lost, each.done_twice, each.notifications_repeated)),
            {True: "valid", False: "NOT valid", None: "-"}[each.ledger_valid],
            format_or_dash(each.recovery_seconds, ".1f"),
            "passed" if each.passed else "FAILED",
        )
        for each in report.faults
    ]
    head = ("fault", "accepted", "lost", "done twice", "notifications repeated", "ledger", "recovery (s)", "")
    return "\n".join(
        [format_text_table(head, rows), *(f"{each.fault}: {each.problem}" for each in report.faults if each.problem)]
    )


def _run(fault: str, site: Installation) -> ChaosResult:
    inject, work = FAULTS[fault](site), ChaosWorkload(site)
    with work.keep_alerting():
        if not site.short:
            work.begin_action()
        since = inject()
    wait_until(work.alert, PATIENCE_SECONDS, "an accepted alert")
    for name, incident in work.accepted.items():
        _await_response(site, incident, name)
    seconds = time.monotonic() - since
    wait_until(lambda: site.get("/health/ready").is_success, PATIENCE_SECONDS, "readiness")
    lost, twice = _count(site, work)
    repeated = len(site.notifications) - len(set(site.notifications))
    valid = site.get("/api/ledger/verify").raise_for_status().json()["valid"]
    return ChaosResult(
        fault=fault,
        passed=valid and not lost and not twice and repeated <= (1 if fault in ABRUPT else 0),
        accepted=len(work.accepted),
        lost=lost,
        done_twice=twice,
        notifications_repeated=repeated,
        ledger_valid=valid,
        recovery_seconds=round(seconds, 1),
    )


def _await_response(site: Installation, incident: str, name: str) -> None:
    def investigated() -> bool:
        events = site.get(f"/api/incidents/{incident}/timeline").raise_for_status().json()["events"]
        return any(each["kind"] == "stage.finished" and each["payload"]["stage"] == "communicate" for each in events)

    wait_until(lambda: name.encode() in b"".join(site.notifications), PATIENCE_SECONDS, f"news of {incident}")
    wait_until(investigated, PATIENCE_SECONDS, f"the investigation of {incident}")


def _count(site: Installation, work: ChaosWorkload) -> tuple[int, int]:
    """Count the work that was lost and the work that was done twice."""
    lost = work.dropped
    if work.run:
        report = f"/api/practice/{work.run}"
        wait_until(lambda: site.get(report).status_code == 200, PATIENCE_SECONDS, "the end of the demo incident")
        lost += site.get(report).json()["status"] != "resolved"
    with open_database_snapshot(site.database_url) as database:
        stored = Counter(database.scalars(text("SELECT name FROM alerts")))
        deliveries = sum(database.scalars(text("SELECT deliveries FROM practice_journal")))
        changes = database.scalars(text("SELECT payload FROM ledger_events WHERE kind = 'incident.status_changed'"))
        lost += sum(json.loads(each).get("reason_code") == "response_failed" for each in changes)
    lost += sum(not stored[name] for name in work.accepted)
    return lost, max(0, deliveries - 1) + sum(stored[name] > 1 for name in work.accepted)
