"""Which alerts are one incident: by what they have in common that others do not."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from incident_commander.alerts import parse_alertmanager
from incident_commander.alerts.parsing.labels import compute_legacy_fingerprint
from tests.core.store.databases import opened

from ..intake_bench import IntakeBench, Labels
from ..worlds import NOON, FixedTopology


@pytest.fixture
async def bench(tmp_path: Path) -> AsyncIterator[IntakeBench]:
    async with opened(tmp_path) as database:
        yield IntakeBench(database)


def named(alertname: str, **labels: str) -> Labels:
    return {"alertname": alertname, "severity": "critical", **labels}


async def services(bench: IntakeBench) -> list[set[str]]:
    return [set(incident.services) for incident in await bench.incidents()]


async def test_labels_that_all_alerts_of_a_sender_have_tie_nothing_together(bench: IntakeBench) -> None:
    everywhere = {"datacenter": "fra1", "region": "eu-central-1", "cluster": "k3"}
    await bench.fire(
        named("QueueGrows", service="mailer", **everywhere), named("DiskSlow", service="archive", **everywhere)
    )
    assert await services(bench) == [{"mailer"}, {"archive"}]


async def test_what_fails_together_in_a_namespace_is_one_incident(bench: IntakeBench) -> None:
    await bench.fire(named("PostgresDown", namespace="tickets", service="tickets-db"))
    await bench.fire(named("ManyErrors", namespace="tickets", service="tickets-api"), minute=2)
    await bench.fire(named("PodNotReady", namespace="tickets", pod="tickets-web-7c9d8b6f5-x2k4q"), minute=9)
    await bench.fire(named("ManyErrors", namespace="billing", service="billing-api"), minute=9)
    assert await services(bench) == [{"tickets-db", "tickets-api", "tickets-web"}, {"billing-api"}]
    *_, event = await bench.events((await bench.incidents())[0])
    assert event.payload["reason"].startswith(  # type: ignore[union-attr]
        "The alerts share the namespace 'tickets' and the word 'tickets' in their names. "
        "This alert started within 7 min of"
    )


@pytest.mark.parametrize("domain", ["harbour.com", "harbour.co.uk", "harbour.de"])
async def test_sites_are_not_related_by_the_domain_that_they_share(bench: IntakeBench, domain: str) -> None:
    for number in range(24):
        await bench.fire(named(f"Rule{number}", service=f"thing{number}"), minute=number * 90)
    for site in ("careers", "tickets", "tickets-eu"):
        await bench.fire(named("SiteDown", service=f"{site}.{domain}"), minute=3000)
    assert (await services(bench))[24:] == [{f"careers.{domain}"}, {f"tickets.{domain}", f"tickets-eu.{domain}"}]


async def test_services_of_one_name_in_two_namespaces_are_two(bench: IntakeBench) -> None:
    restarts = named("PodRestarts", pod="api-7c9d8b6f5-x2k4q")
    await bench.fire({**restarts, "namespace": "tickets"}, {**restarts, "namespace": "api"})
    assert [each.title for each in await bench.incidents()] == [
        "PodRestarts on api in tickets",
        "PodRestarts on api",
    ]
    await bench.fire(restarts, minute=1)
    assert len(await bench.incidents()) == 2, "one that names no namespace may be of any"


async def test_a_rare_value_ties_alerts_together_once_its_sender_is_known(bench: IntakeBench) -> None:
    rack = {"rack": "r17"}
    for number in range(24):
        await bench.fire(named(f"Rule{number}", service=f"thing{number}", rack=f"r{number}"), minute=number * 90)
    await bench.fire(named("SwitchPortDown", **rack), minute=3000)
    await bench.fire(named("StorageLost", service="archive", **rack), minute=3001)
    assert (await services(bench))[24:] == [{"archive"}]


async def test_staging_never_joins_production(bench: IntakeBench) -> None:
    await bench.fire(
        named("ManyErrors", service="seats", environment="prod"),
        named("ManyErrors", service="seats", environment="staging"),
        named("ManyErrors", service="seats"),
    )
    staging, production = sorted(await bench.incidents(), key=lambda incident: incident.environment != "staging")
    assert (staging.environment, production.environment) == ("staging", "production")
    assert "staging" in staging.title
    async with bench.database.read() as unit:
        assert (await unit.alerts.counts([production.id]))[production.id].firing == 2


async def test_a_stage_is_known_by_the_other_one_whatever_it_is_called(bench: IntakeBench) -> None:
    await bench.fire(named("ManyErrors", namespace="halls-prod", deployment="chandelier"))
    await bench.fire(named("ManyErrors", namespace="halls-abnahme", deployment="chandelier"))
    assert len(await bench.incidents()) == 2


async def test_a_stage_in_a_services_name_keeps_it_from_production(bench: IntakeBench) -> None:
    for number in range(30):
        await bench.fire(named(f"Rule{number}", service=f"thing{number:x}y"), minute=-400 + 10 * number)
    known = len(await bench.incidents())
    await bench.fire(named("ManyErrors", service="chandelier-prod"), named("ManyErrors", service="chandelier-staging"))
    assert len(await bench.incidents()) == known + 2


async def test_one_trouble_that_several_rules_tell_of_is_one_incident(bench: IntakeBench) -> None:
    unreachable = named("DatasourceError", datasource_uid="P8E8")
    await bench.fire({**unreachable, "rulename": "Seats", "service": "seats"})
    await bench.fire({**unreachable, "rulename": "Lifts", "service": "lifts"}, minute=1)
    burning = {"alertname": "BudgetBurns", "severity": "critical"}
    await bench.fire({**burning, "long": "1h", "short": "5m"}, {**burning, "long": "6h", "short": "30m"}, minute=90)
    assert len(await bench.incidents()) == 2


async def test_the_end_of_a_domain_ties_nothing_together(bench: IntakeBench) -> None:
    for number, host in enumerate(("opera.example", "harbour.example", "cinema.example", "bakery.example")):
        probe = {"job": "blackbox", "instance": f"https://{host}"}
        await bench.fire(named("SiteDown", **probe), minute=number / 10)
    assert len(await bench.incidents()) == 4


async def test_one_rule_for_one_workload_is_one_incident_however_long_it_lasts(bench: IntakeBench) -> None:
    for run in range(4):
        await bench.fire(named("JobFailed", namespace="shop", job_name=f"import-2911{run}300"), minute=200 * run)
    assert await services(bench) == [{"import"}]


async def test_old_mild_trouble_does_not_swallow_an_outage(bench: IntakeBench) -> None:
    await bench.fire({"alertname": "CertificateEndsSoon", "service": "seats", "severity": "warning"})
    await bench.fire(named("ManyErrors", service="seats"), minute=2000)
    assert [incident.severity for incident in await bench.incidents()] == ["medium", "critical"]


async def test_a_worse_alert_that_joins_changes_severity_services_and_title(bench: IntakeBench) -> None:
    await bench.fire({"alertname": "SlowAnswers", "service": "seats", "namespace": "tickets", "severity": "warning"})
    await bench.fire(named("DatabaseDown", service="tickets-seats-db", namespace="tickets"), minute=3)
    (incident,) = await bench.incidents()
    assert (incident.severity, incident.services) == ("critical", ("seats", "tickets-seats-db"))
    assert incident.title == "DatabaseDown on tickets-seats-db"
    *_, event = await bench.events(incident)
    assert event.payload["changes"] == [
        "The severity rose from medium to critical.",
        "tickets-seats-db is also affected.",
    ]


async def test_a_machine_and_what_runs_on_it_are_one_incident(bench: IntakeBench) -> None:
    await bench.fire(named("DiskFull", job="node-exporter", instance="10.0.7.21:9100"))
    await bench.fire(named("ClockWrong", job="node-exporter", instance="10.0.7.22:9100"))
    await bench.fire(named("PodEvicted", namespace="shop", pod="cart-0", node="10.0.7.21"), minute=5)
    assert await services(bench) == [{"cart"}, set()]


async def test_a_proxys_backend_and_the_service_it_calls_are_one_incident(bench: IntakeBench) -> None:
    bench.worlds.topology = FixedTopology((("edge", "seats"), ("seats", "ledger")))
    await bench.fire(named("TargetMissing", job="ledger", instance="127.0.0.1:9001"))
    await bench.fire(named("ManyErrors", job="seats"), named("Backend5xx", proxy="edge"), minute=2)
    assert await services(bench) == [{"ledger", "seats", "edge"}]


async def test_an_alert_that_fires_again_soon_reopens_its_incident(bench: IntakeBench) -> None:
    alert = named("ProbeFailed", service="seats")
    await bench.fire(alert)
    await bench.resolve(alert, minute=5)
    await bench.end((await bench.incidents())[0], minute=5)
    (outcome,) = await bench.fire(alert, minute=20)
    (incident,) = await bench.incidents()
    assert (incident.status, incident.ended_at, outcome.incident_id) == ("open", None, incident.id)
    assert bench.called == [incident.id, incident.id]
    reasons = [str(event.payload.get("reason")) for event in await bench.events(incident)]
    assert "ProbeFailed fired 15 min after the incident ended. The problem is intermittent." in reasons


async def test_an_alert_that_fires_again_joins_what_goes_on_rather_than_what_was_over(bench: IntakeBench) -> None:
    symptom = named("ManyErrors", service="seats")
    await bench.fire(symptom)
    await bench.end((await bench.incidents())[0], minute=5)
    await bench.fire(named("TargetMissing", service="seats"), minute=12)
    await bench.fire(symptom, minute=13)
    assert [incident.ended_at is None for incident in await bench.incidents()] == [False, True]


@pytest.mark.parametrize(
    ("next_alert", "minute", "incidents"),
    [
        ({"service": "seats"}, 7, 1),
        ({"service": "seats"}, 12, 2),
        ({"service": "edge"}, 7, 1),
        ({"service": "ledger"}, 7, 2),
    ],
)
async def test_other_trouble_moments_after_the_end_shows_that_it_was_not_over(
    bench: IntakeBench, next_alert: Labels, minute: float, incidents: int
) -> None:
    """A release's restart is a short gap in the scrapes; what it broke is seen a minute later."""
    bench.worlds.topology = FixedTopology((("edge", "seats"), ("seats", "pages"), ("pages", "ledger")))
    await bench.fire(named("TargetMissing", service="seats"))
    await bench.end((await bench.incidents())[0], minute=5)
    await bench.fire(named("ManyErrors", **next_alert), minute=minute)
    found = await bench.incidents()
    assert len(found) == incidents
    if incidents == 1:
        reasons = [str(event.payload.get("reason")) for event in await bench.events(found[0])]
        assert "ManyErrors fired 2 min after the incident ended. The problem had not ended." in reasons


async def test_an_alert_joins_what_ended_last_rather_than_its_own_older_incident(bench: IntakeBench) -> None:
    symptom = named("ManyErrors", service="seats")
    await bench.fire(symptom)
    await bench.end((await bench.incidents())[0], minute=5)
    await bench.fire(named("TargetMissing", service="seats"), minute=16)
    await bench.end((await bench.incidents())[1], minute=17)
    await bench.fire(symptom, minute=18)
    assert [incident.ended_at is None for incident in await bench.incidents()] == [False, True]


async def test_a_new_pod_with_the_same_trouble_reopens_the_incident_too(bench: IntakeBench) -> None:
    await bench.fire(named("PodCrashes", namespace="shop", pod="cart-7c9d8b6f5-x2k4q"))
    await bench.end((await bench.incidents())[0], minute=5)
    await bench.fire(named("PodCrashes", namespace="shop", pod="cart-6b5d7f9c8-p9rtz"), minute=12)
    (incident,) = await bench.incidents()
    assert incident.status == "open"


@pytest.mark.parametrize(
    "alert",
    [
        {"alertname": "Watchdog", "severity": "none"},
        {"alertname": "DeadMansSwitch", "severity": "critical"},
        {"alertname": "InfoInhibitor", "severity": "none", "namespace": "shop"},
        {"alertname": "Anything", "severity": "none", "service": "seats"},
    ],
)
async def test_alerts_for_the_alerting_itself_open_no_incident(bench: IntakeBench, alert: Labels) -> None:
    (outcome,) = await bench.fire(alert)
    assert (outcome.became, outcome.incident_id) == ("recorded", None)
    assert await bench.incidents() == ()


@pytest.mark.parametrize("label", ["replica", "prometheus_replica", "__replica__"])
async def test_copies_of_a_sender_send_one_alert(bench: IntakeBench, label: str) -> None:
    tape = {"alertname": "TapeFull", "severity": "critical"}
    outcomes = await bench.fire({**tape, label: "prometheus-0"}, {**tape, label: "prometheus-1"}, tape)
    assert [outcome.became for outcome in outcomes] == ["opened", "resent", "resent"]


@pytest.mark.parametrize(
    ("label", "copies"),
    [
        ("monitor", ("prom-a", "prom-b")),
        ("prometheus", ("obs/prometheus-k8s-0", "obs/prometheus-k8s-1")),
        ("origin_prometheus", ("prometheus01", "prometheus02")),
    ],
)
async def test_copies_are_told_by_their_numbers_too(bench: IntakeBench, label: str, copies: tuple[str, str]) -> None:
    tape = {"alertname": "TapeFull", "severity": "critical"}
    outcomes = await bench.fire(*({**tape, label: copy} for copy in copies))
    assert [outcome.became for outcome in outcomes] == ["opened", "resent"]


@pytest.mark.parametrize(
    ("label", "one", "other"), [("monitor", "site-1", "site-2"), ("prometheus", "eu/k8s", "us/k8s")]
)
async def test_what_watches_different_things_is_no_copy(bench: IntakeBench, label: str, one: str, other: str) -> None:
    tape = {"alertname": "TapeFull", "severity": "critical"}
    outcomes = await bench.fire({**tape, label: one}, {**tape, label: other})
    assert "resent" not in [outcome.became for outcome in outcomes]


async def test_replicas_of_a_database_are_different_things(bench: IntakeBench) -> None:
    await bench.fire(named("ReplicationLags", replica="db-1"), named("ReplicationLags", replica="db-2"))
    async with bench.database.read() as unit:
        assert len(await unit.alerts.recent(10)) == 2


async def test_an_alert_that_an_earlier_version_stored_by_all_its_labels_goes_on(bench: IntakeBench) -> None:
    tape = {"alertname": "TapeFull", "replica": "prometheus-0"}
    parsed = parse_alertmanager({"alerts": [{"status": "firing", "labels": {**tape}, "startsAt": str(NOON)}]}, NOON)
    await bench.intake.accept([parsed.alerts[0].model_copy(update={"fingerprint": compute_legacy_fingerprint(tape)})])
    (outcome,) = await bench.resolve(tape, minute=3)
    assert outcome.became == "resolved"


async def test_a_title_names_what_is_broken_once(bench: IntakeBench) -> None:
    await bench.fire(named("Seats: no answer", service="seats"), named("SeatsFull", service="lifts"))
    assert {each.title for each in await bench.incidents()} == {"Seats: no answer", "SeatsFull on lifts"}


async def test_a_title_names_what_people_know_a_thing_by(bench: IntakeBench) -> None:
    offline = named("TillOffline", region="eu", store="hall-2")
    await bench.fire(offline, {**offline, "store": "hall-9"}, summary="does not answer")
    assert [incident.title for incident in await bench.incidents()] == [
        "TillOffline (store hall-2): does not answer",
        "TillOffline (store hall-9): does not answer",
    ]


async def test_titles_tell_incidents_apart(bench: IntakeBench) -> None:
    no_data = {"alertname": "NoData", "folder": "Rules", "ref_id": "A"}
    await bench.fire({**no_data, "rulename": "Orders"}, summary="Orders per minute")
    await bench.fire({**no_data, "rulename": "Tape"}, summary="Tape robot")
    await bench.fire({**no_data, "rulename": "Tape of the other site"}, summary="Tape robot")
    assert [incident.title for incident in await bench.incidents()] == [
        "NoData: Orders per minute",
        "NoData: Tape robot",
        "NoData (rulename Tape of the other site): Tape robot",
    ]
