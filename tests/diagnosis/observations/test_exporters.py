"""A failed scrape of an exporter is no outage of the program or the machine that it watches."""

import numpy as np
import pytest

from incident_commander.core.telemetry import AlertSignal, LogRecord, MetricSeries, Observations, Window
from incident_commander.diagnosis.root_cause.pipeline import analyse_incident

from .test_hosts import ALERT, NOW, TOPOLOGY, at, errors, host, stop

TIMES = np.arange(at(-900).timestamp(), NOW.timestamp(), 15.0)
REQUESTS = [LogRecord(at(second), "proxy", "INFO", '"GET /cart HTTP/1.1" 200 358') for second in range(-600, 30)]


def series(service, metric, unit, before, after, instance=""):
    values = np.where(at(-50).timestamp() > TIMES, float(before), float(after))
    return MetricSeries(service=service, metric=metric, unit=unit, timestamps=TIMES, values=values, instance=instance)


def database(exporter_state, state="running", **report):
    units = [
        {"name": "postgres", "kind": "unit", "state": state},
        {"name": "postgres-exporter", "kind": "unit", "state": exporter_state},
    ]
    port = {"service": "postgres-exporter", "protocol": "tcp", "address": "0.0.0.0", "port": 9187}
    return host("postgres", services=units, listeners=[port | {"first_seen": at(-900), "last_seen": NOW}], **report)


def diagnose(scraped_as, *hosts, logs=()):
    telemetry = Observations(
        window=Window(start=at(-900), end=NOW),
        onset_hint=ALERT,
        logs=tuple(sorted((*REQUESTS, *logs), key=lambda record: record.at)),
        topology=TOPOLOGY,
        metrics=(series(scraped_as, "instances", "count", 1, 0),),
        discovered=(
            series(scraped_as, "up", "count", 1, 0, "db1:9187"),
            series(scraped_as, "scrape_duration_seconds", "s", 0.02, 10, "db1:9187"),
            series("db1", "up", "count", 1, 1, "db1:9100"),
        ),
        alerts=(AlertSignal("TargetDown", scraped_as, ALERT),),
        hosts=hosts,
    )
    return analyse_incident(telemetry, {scraped_as: ALERT}).diagnosis


@pytest.mark.parametrize("scraped_as", ["postgres", "db1"])
@pytest.mark.parametrize(
    ("state", "words"),
    [("paused", "is paused"), ("stopped", "has stopped"), ("running", "is running, but cannot be scraped")],
)
def test_an_exporter_that_does_not_answer_is_named_and_nothing_is_blamed(scraped_as, state, words):
    diagnosis = diagnose(scraped_as, database(state))
    assert (diagnosis.cause, diagnosis.place) == (None, None)
    assert diagnosis.title.startswith("users seem unaffected")
    assert f"the exporter postgres-exporter on db1 {words}" in diagnosis.headline


@pytest.mark.parametrize("scraped_as", ["postgres", "db1"])
def test_without_a_probe_a_failed_scrape_is_no_cause_while_users_are_served(scraped_as):
    diagnosis = diagnose(scraped_as)
    assert (diagnosis.cause, diagnosis.place) == (None, None)
    assert "the scrape of db1:9187 fails" in diagnosis.headline


def test_a_database_that_hangs_behind_its_exporter_is_still_the_cause():
    frozen = database("running", "paused", service_events=[stop("postgres", what="paused")])
    diagnosis = diagnose("postgres", frozen, logs=errors("worker", "query to postgres timed out"))
    assert diagnosis.title == "postgres hangs, because its processes are suspended"
