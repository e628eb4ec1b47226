"""What becomes of alerts: incidents open, widen, and alerts are re-sent, resolved or expire, each once."""

import asyncio
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from pathlib import Path

import pytest

from incident_commander.alerts import Intake, Overloaded
from incident_commander.alerts.parsing.labels import compute_fingerprint, find_service_in_labels
from incident_commander.alerts.words.severity import determine_severity
from incident_commander.core.alert import Alert, AlertSource, AlertStatus
from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.event import Event
from incident_commander.core.incident import Incident
from incident_commander.core.record import collect_grouping_reasons
from incident_commander.core.store import Database
from incident_commander.core.store.repositories.alerts import MAX_LATEST_COPIES
from incident_commander.telemetry.unconfigured import NoTelemetry

from ..core.store.databases import opened
from .worlds import NOON, BrokenTopology, SetClock, Worlds

MINUTE = timedelta(minutes=1)


def alert(
    name: str = "HighErrorRate",
    service_name: str | None = "checkout",
    *,
    status: AlertStatus = "firing",
    source: AlertSource = "alertmanager",
    starts_at: datetime = NOON,
    ends_at: datetime | None = None,
    summary: str = "",
    **labels: str,
) -> Alert:
    named = {"alertname": name, **({"service": service_name} if service_name else {}), **labels}
    return Alert(
        fingerprint=compute_fingerprint(named),
        name=name,
        service=find_service_in_labels(named),
        severity=determine_severity(named),
        status=status,
        labels=named,
        annotations={"summary": summary} if summary else {},
        starts_at=starts_at,
        ends_at=ends_at,
        source=source,
        received_at=NOON,
    )


@dataclass
class Bench:
    """An intake on a database and worlds, and the incidents it called out."""

    database: Database
    worlds: Worlds = field(default_factory=Worlds)
    called: list[IncidentId] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.intake = Intake(self.database, self.worlds, self._opened)

    async def _opened(self, incident_id: IncidentId) -> None:
        self.called.append(incident_id)

    async def accept(self, *alerts: Alert) -> list[str]:
        return [outcome.became for outcome in (await self.intake.accept(alerts)).outcomes]

    async def incidents(self) -> tuple[Incident, ...]:
        async with self.database.read() as unit:
            return tuple(reversed(await unit.incidents.recent(100)))

    async def only_incident(self) -> Incident:
        (incident,) = await self.incidents()
        return incident

    async def events(self) -> tuple[Event, ...]:
        async with self.database.read() as unit:
            assert (await unit.ledger.verify()).valid
            return await unit.ledger.after(0, 1000)

    async def groupings(self, incident: Incident) -> tuple[str, ...]:
        """Why each alert of an incident belongs to it, in the order they came."""
        async with self.database.read() as unit:
            return tuple(collect_grouping_reasons(await unit.ledger.of_incident(incident.id)).values())

    async def kinds(self) -> list[str]:
        return [event.kind for event in await self.events()]

    async def firing(self) -> int:
        async with self.database.read() as unit:
            counts = await unit.alerts.counts([incident.id for incident in await unit.incidents.recent(100)])
        return sum(each.firing for each in counts.values())

    async def end(self, incident: Incident, status: str = "resolved", at: datetime = NOON + 5 * MINUTE) -> None:
        async with self.database.write() as unit:
            await unit.incidents.update(incident.model_copy(update={"status": status, "ended_at": at}))


@pytest.fixture
async def bench(tmp_path: Path) -> AsyncIterator[Bench]:
    async with opened(tmp_path) as database:
        yield Bench(database)


async def test_a_firing_alert_opens_an_incident_and_starts_a_response(bench: Bench) -> None:
    bench.worlds.live.at = NOON + MINUTE
    assert await bench.accept(alert(severity="critical")) == ["opened"]
    incident = await bench.only_incident()
    assert bench.called == [incident.id]
    assert (incident.status, incident.severity, incident.services, incident.sources) == (
        "open", "critical", ("checkout",), ("alertmanager",),
    )  # fmt: skip
    assert (incident.began_at, incident.opened_at, incident.clock) == (NOON, NOON + MINUTE, "wall")
    assert await bench.groupings(incident) == ("This alert opened the incident.",)
    assert await bench.kinds() == ["incident.opened", "alert.grouped"]


@pytest.mark.parametrize("severity", ["low", "critical"])
async def test_a_resolution_without_a_severity_changes_no_severity(bench: Bench, severity: str) -> None:
    firing = alert(source="generic", severity=severity)
    await bench.accept(firing)
    await bench.accept(firing.updated({"status": "resolved", "severity": "high", "assumes_severity": True}))
    assert (await bench.only_incident()).severity == severity
    assert (await bench.events())[-1].payload["severity"] == severity


async def test_a_repeated_alert_records_no_event(bench: Bench) -> None:
    await bench.accept(alert(summary="5.1 % fail for 3 min"))
    assert await bench.accept(alert(summary="7 % fail for 4 min")) == ["resent"]
    assert await bench.kinds() == ["incident.opened", "alert.grouped"]
    async with bench.database.read() as unit:
        (stored,) = await unit.alerts.by_fingerprint(alert().fingerprint)
    assert stored.doors[0].deliveries == 2
    assert stored.alert.annotations["summary"] == "7 % fail for 4 min"


async def test_a_change_of_an_alerts_text_is_recorded(bench: Bench) -> None:
    await bench.accept(alert(summary="some fail"))
    assert await bench.accept(alert(summary="all fail")) == ["resent"]
    assert await bench.kinds() == ["incident.opened", "alert.grouped", "alert.resent"]
    assert "text changed" in (await bench.events())[-1].payload["reason"]


async def test_one_alert_from_two_endpoints_is_one_incident_with_two_sources(bench: Bench) -> None:
    await bench.accept(alert())
    assert await bench.accept(alert(source="prometheus", ends_at=NOON + 4 * MINUTE)) == ["resent"]
    incident = await bench.only_incident()
    assert incident.sources == ("alertmanager", "prometheus")
    assert (await bench.kinds())[-1] == "alert.resent"
    assert (await bench.events())[-1].payload["reason"] == "The alert was also reported by prometheus."
    assert len(bench.called) == 1


async def test_many_posts_of_one_alert_at_once_make_one_incident(bench: Bench) -> None:
    await asyncio.gather(*(bench.intake.accept([alert()]) for _ in range(20)))
    assert len(await bench.incidents()) == 1
    assert len(bench.called) == 1
    assert await bench.kinds() == ["incident.opened", "alert.grouped"]


async def test_a_resolved_alert_is_resolved_for_every_source(bench: Bench) -> None:
    await bench.accept(alert(), alert(source="prometheus", ends_at=NOON + 4 * MINUTE))
    assert await bench.accept(alert(status="resolved", ends_at=NOON)) == ["resolved"]
    assert await bench.firing() == 0
    assert (await bench.kinds())[-1] == "alert.resolved"
    assert await bench.accept(alert(status="resolved", ends_at=NOON)) == ["recorded"]
    assert (await bench.kinds()).count("alert.resolved") == 1


async def test_a_prometheus_alert_resolves_when_its_end_time_has_passed(bench: Bench) -> None:
    await bench.accept(alert(source="prometheus", ends_at=NOON + MINUTE))
    bench.worlds.live.at = NOON + MINUTE
    assert await bench.accept(alert(source="prometheus", ends_at=NOON + MINUTE)) == ["resolved"]


async def test_an_alert_that_is_not_repeated_before_its_end_time_expires_once(bench: Bench) -> None:
    await bench.accept(alert(source="prometheus", ends_at=NOON + 4 * MINUTE))
    await bench.intake.expire()
    assert await bench.firing() == 1
    bench.worlds.live.at = NOON + 4 * MINUTE
    await bench.accept(alert("Other", "island", source="prometheus", ends_at=NOON + 8 * MINUTE))
    await bench.intake.expire()
    await bench.intake.expire()
    assert await bench.firing() == 1
    assert (await bench.kinds()).count("alert.expired") == 1


async def test_repeating_an_alert_postpones_its_expiry(bench: Bench) -> None:
    await bench.accept(alert(source="prometheus", ends_at=NOON + 4 * MINUTE))
    await bench.accept(alert(source="prometheus", ends_at=NOON + 8 * MINUTE))
    bench.worlds.live.at = NOON + 5 * MINUTE
    await bench.intake.expire()
    assert await bench.firing() == 1


async def test_an_alert_does_not_expire_if_another_source_gives_no_end_time(bench: Bench) -> None:
    await bench.accept(alert(source="prometheus", ends_at=NOON + 4 * MINUTE), alert())
    bench.worlds.live.at = NOON + 60 * MINUTE
    await bench.intake.expire()
    assert await bench.firing() == 1


async def test_the_resolution_of_an_unknown_alert_is_stored_without_an_incident(bench: Bench) -> None:
    assert await bench.accept(alert(status="resolved", ends_at=NOON)) == ["recorded"]
    assert await bench.incidents() == ()
    assert await bench.events() == ()
    async with bench.database.read() as unit:
        (stored,) = await unit.alerts.recent(10)
    assert (stored.alert.status, stored.incident_id) == ("resolved", None)
    assert await bench.accept(alert()) == ["opened"]


async def test_an_alert_that_fires_again_stays_in_its_open_incident(bench: Bench) -> None:
    await bench.accept(alert())
    await bench.accept(alert(status="resolved", ends_at=NOON))
    assert await bench.accept(alert(starts_at=NOON + MINUTE)) == ["resent"]
    assert (await bench.events())[-1].payload["reason"] == "The alert is firing again after it was resolved."
    assert await bench.firing() == 1


async def test_an_alert_that_fires_again_long_after_its_incident_ended_opens_another_and_says_so(bench: Bench) -> None:
    await bench.accept(alert())
    await bench.accept(alert(status="resolved", ends_at=NOON))
    first = await bench.only_incident()
    await bench.end(first)
    assert await bench.accept(alert(starts_at=NOON + 49 * MINUTE)) == ["opened"]
    _, second = await bench.incidents()
    assert first.id in (await bench.groupings(second))[0]
    assert "new occurrence" in (await bench.groupings(second))[0]


async def test_a_noisy_alert_returns_to_an_old_incident_that_a_person_has_reopened(bench: Bench) -> None:
    for hour in range(MAX_LATEST_COPIES + 1):
        moment = NOON + (hour + 1) * 60 * MINUTE
        assert await bench.accept(alert(starts_at=moment)) == ["opened"]
        await bench.accept(alert(status="resolved", starts_at=moment, ends_at=moment))
        await bench.end(next(incident for incident in await bench.incidents() if incident.ended_at is None))
    first = min(await bench.incidents(), key=lambda incident: incident.began_at)
    async with bench.database.write() as unit:
        await unit.incidents.update(first.reopened(held_open=True))
    assert await bench.accept(alert(starts_at=NOON + timedelta(days=1))) == ["resent"]
    async with bench.database.read() as unit:
        assert await unit.alerts.any_firing(first.id)


async def test_an_alert_that_kept_firing_when_its_incident_ended_does_not_open_another(bench: Bench) -> None:
    await bench.accept(alert())
    await bench.end(await bench.only_incident(), "closed")
    assert await bench.accept(alert()) == ["resent"]
    assert len(await bench.incidents()) == 1


async def test_an_escalated_incident_accepts_alerts_while_it_is_firing(bench: Bench) -> None:
    await bench.accept(alert())
    await bench.end(await bench.only_incident(), "escalated")
    assert await bench.accept(alert("SlowQueries", "payments", starts_at=NOON + 6 * MINUTE)) == ["grouped"]
    await bench.accept(alert(status="resolved"), alert("SlowQueries", "payments", status="resolved"))
    assert await bench.accept(alert("Other", "payments", starts_at=NOON + 20 * MINUTE)) == ["opened"]


async def test_an_alert_that_fires_again_stays_in_its_escalated_incident(bench: Bench) -> None:
    await bench.accept(alert())
    await bench.end(await bench.only_incident(), "escalated")
    assert await bench.accept(alert(starts_at=NOON + 7 * MINUTE)) == ["resent"]
    assert await bench.accept(alert(starts_at=NOON + 9 * MINUTE)) == ["resent"]
    await bench.only_incident()
    assert await bench.firing() == 1


@pytest.mark.parametrize(
    ("second", "reason"),
    [
        (
            alert("Slow", "checkout", starts_at=NOON + 2 * MINUTE),
            "same service, checkout. This alert started within 2 min of",
        ),
        (alert("Slow", "db", starts_at=NOON + timedelta(seconds=90)), "2 hops apart (db, payments, checkout)"),
        (
            alert("Slow", "edge", starts_at=NOON),
            "1 hop apart (edge, checkout). This alert started at the same time as HighErrorRate.",
        ),
        (alert("Slow", None, node="n1", zone="z"), "An affected service runs on n1."),
    ],
)
async def test_related_alerts_join_and_the_reason_says_why(bench: Bench, second: Alert, reason: str) -> None:
    await bench.accept(alert(node="n1", zone="z"))
    assert await bench.accept(second) == ["grouped"]
    incident = await bench.only_incident()
    assert reason in (await bench.groupings(incident))[1]
    assert len(bench.called) == 1


@pytest.mark.parametrize(
    "second",
    [
        alert("Slow", "island"),
        alert("Slow", "db", starts_at=NOON + 30 * MINUTE),
        alert("Slow", None),
        alert("Slow", None, zone="z"),
        alert("Slow", "unheard-of", region="r"),
    ],
)
async def test_unrelated_alerts_open_their_own_incident(bench: Bench, second: Alert) -> None:
    await bench.accept(alert(zone="z", region="r"))
    assert await bench.accept(second) == ["opened"]


async def test_a_joining_alert_widens_the_incident(bench: Bench) -> None:
    await bench.accept(alert(severity="low"))
    await bench.accept(alert("Down", "payments", source="prometheus", starts_at=NOON - MINUTE, severity="critical"))
    incident = await bench.only_incident()
    assert (incident.severity, incident.services, incident.began_at) == (
        "critical", ("checkout", "payments"), NOON - MINUTE,
    )  # fmt: skip
    assert incident.sources == ("alertmanager", "prometheus")


async def test_practice_runs_and_real_alerts_never_mix(bench: Bench) -> None:
    bench.worlds.runs = {"run-1": SetClock(kind="simulated"), "run-2": SetClock(kind="simulated")}
    await bench.accept(alert(), alert(practice_run="run-1"), alert(practice_run="run-2"))
    real, one, two = await bench.incidents()
    assert [incident.practice_run for incident in (real, one, two)] == [None, "run-1", "run-2"]
    assert [incident.clock for incident in (real, one, two)] == ["wall", "simulated", "simulated"]


async def test_an_unknown_practice_run_is_treated_as_live_and_says_so(bench: Bench) -> None:
    await bench.accept(alert(practice_run="nobody's"))
    incident = await bench.only_incident()
    assert incident.practice_run is None
    assert "nobody's" in (await bench.groupings(incident))[0]
    assert "treated as a real alert" in (await bench.groupings(incident))[0]


async def test_times_come_from_the_clock_of_the_environment(bench: Bench) -> None:
    hour = timedelta(hours=1)
    bench.worlds.runs = {"run-1": SetClock(at=NOON + hour, kind="simulated", ahead=hour)}
    sent = alert(practice_run="run-1", source="prometheus", ends_at=NOON + 4 * MINUTE)
    assert await bench.accept(sent) == ["opened"]
    incident = await bench.only_incident()
    assert (incident.began_at, incident.opened_at) == (NOON + hour, NOON + hour)
    bench.worlds.live.at = NOON + 2 * hour
    await bench.intake.expire()
    assert await bench.firing() == 1
    bench.worlds.runs["run-1"].at = NOON + hour + 4 * MINUTE
    await bench.intake.expire()
    assert await bench.firing() == 0


async def test_without_a_topology_alerts_are_grouped_by_service_and_the_error_is_reported(bench: Bench) -> None:
    bench.worlds.topology = BrokenTopology()
    await bench.accept(alert(), alert("Slow", "checkout"), alert("Slow", "payments"))
    one, other = await bench.incidents()
    assert len(await bench.groupings(one)) == 2
    assert "could not be read: Prometheus refused the connection" in (await bench.groupings(other))[0]


async def test_an_unconfigured_topology_is_not_reported_with_each_alert(bench: Bench) -> None:
    bench.worlds.topology = NoTelemetry()
    await bench.accept(alert())
    assert await bench.groupings(await bench.only_incident()) == ("This alert opened the incident.",)


async def test_a_response_that_cannot_start_does_not_lose_the_alert(bench: Bench) -> None:
    async def fail(_: IncidentId) -> None:
        raise ZeroDivisionError

    intake = Intake(bench.database, bench.worlds, fail)
    assert [outcome.became for outcome in (await intake.accept([alert()])).outcomes] == ["opened"]
    assert (await bench.only_incident()).status == "open"


async def test_a_senders_name_for_a_service_is_translated_to_our_name(
    bench: Bench,
) -> None:
    bench.intake = Intake(bench.database, bench.worlds, bench._opened, {"ShopStack-Cart-1X2Y": ServiceName("cart")})
    await bench.accept(alert("Failing", "ShopStack-Cart-1X2Y"))
    await bench.accept(alert("Slow", "cart"))
    incident = await bench.only_incident()
    assert incident.services == ("cart",)
    assert len(await bench.groupings(incident)) == 2


async def test_while_too_many_alerts_wait_others_are_refused(bench: Bench, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("incident_commander.alerts.intake.MAX_WAITING", 2)
    warning = alert(severity="warning")
    answers = await asyncio.gather(*(bench.intake.accept([warning]) for _ in range(4)), return_exceptions=True)
    assert sum(isinstance(answer, Overloaded) for answer in answers) == 2
    assert await bench.accept(warning) == ["resent"]


async def test_a_storm_in_one_post_is_one_incident(bench: Bench) -> None:
    await bench.accept(*(alert(instance=f"i{index}") for index in range(45)))
    assert len(await bench.groupings(await bench.only_incident())) == 45
    assert len(bench.called) == 1
