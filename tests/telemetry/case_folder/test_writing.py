"""What is written as a case folder is read back as it was."""

from dataclasses import fields, is_dataclass, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import numpy as np
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import (
    Change,
    Inference,
    LogRecord,
    Machine,
    MetricSeries,
    Observations,
    Service,
    Topology,
)
from incident_commander.telemetry.case_folder import CaseFolder, read_case, write_case

from .cases import given_cases, small_case


def plain(value: object) -> object:
    """Telemetry as values that are compared by their content."""
    if is_dataclass(value):
        return {field.name: plain(getattr(value, field.name)) for field in fields(value)}
    if isinstance(value, tuple):
        return [plain(each) for each in value]
    return value.tolist() if isinstance(value, np.ndarray) else value


def assert_same(one: Observations, other: Observations) -> None:
    assert one.metrics or one.logs
    assert plain(one) == plain(other)


def test_a_case_is_read_back_as_it_was(tmp_path: Path) -> None:
    case = read_case(small_case(tmp_path / "one"))
    write_case(tmp_path / "other", case)
    again = read_case(tmp_path / "other")
    assert again.alert == case.alert
    assert all((again.observations.metrics, again.observations.logs, again.observations.changes))
    assert_same(case.observations, again.observations)


def test_the_given_cases_are_read_back_as_they_were(tmp_path: Path) -> None:
    for folder in given_cases():
        case = read_case(folder)
        write_case(tmp_path / folder.parent.name, case)
        assert_same(case.observations, read_case(tmp_path / folder.parent.name).observations)


def test_a_discovered_topology_is_read_back_and_its_calls_can_be_edited(tmp_path: Path) -> None:
    topology = Topology(
        services=(
            Service(name="web", kind="api"),
            Service(name="db", kind="database", program="postgres", runs_on=("db1",), aliases=("db1:5432",)),
        ),
        calls=(("web", "db"),),
        machines=(Machine(name="db1", aliases=("10.0.0.3",)),),
        inferred=(Inference(service="web", about="call", value="db", reason="It is usual.", is_assumed=True),),
        is_partial=True,
    )
    case, folder = read_case(small_case(tmp_path / "one")), tmp_path / "other"
    write_case(folder, replace(case, observations=replace(case.observations, topology=topology)))
    assert read_case(folder).observations.topology == topology
    (folder / "context/topology.json").write_text('{"calls": [["worker", "db"]]}')
    edited = read_case(folder).observations.topology
    assert (edited.calls, edited.main_names()["db1:5432"]) == ((("worker", "db"),), "db")
    assert {each.name for each in edited.services} == {"worker", "db"}


TEXTS = st.text(st.characters(codec="utf-8", exclude_categories=["Cs"]), max_size=20)
NAMES = st.text("abc-,\"' \u00e9", min_size=1, max_size=8).map(str.strip).filter(bool).map(ServiceName)
START = datetime(2026, 3, 2, 9, tzinfo=UTC)
MOMENTS = st.integers(0, 3_600_000).map(lambda ms: START + timedelta(milliseconds=ms))
CHANGES = st.builds(
    Change,
    at=MOMENTS,
    service=st.none() | NAMES,
    kind=st.sampled_from(("deploy", "commit", "flag", "config", "scaling")),
    reference=st.text("abc123", min_size=1),
    summary=st.text("xyz ", min_size=1).map(lambda text: text + "."),
    author=TEXTS,
    detail=TEXTS,
)
KEYS = st.sampled_from(("error", "service", "msg", "level", "timestamp", "attributes"))
RECORDS = st.builds(
    LogRecord,
    at=MOMENTS,
    service=NAMES,
    level=st.sampled_from(("DEBUG", "INFO", "WARN", "ERROR", "FATAL")),
    message=TEXTS | st.just('{"level": 50, "msg": "inner", "service": "other"}'),
    attributes=st.dictionaries(KEYS, TEXTS).map(lambda pairs: tuple(pairs.items())),
    source=TEXTS,
)


@given(
    changes=st.lists(CHANGES, max_size=5),
    logs=st.lists(RECORDS, max_size=5),
    names=st.sets(st.tuples(NAMES, NAMES), max_size=4),
    seed=st.integers(0, 99),
)
@settings(max_examples=30, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
def test_changes_lines_and_samples_of_any_text_survive(
    tmp_path: Path, changes: list[Change], logs: list[LogRecord], names: set[tuple[ServiceName, ServiceName]], seed: int
) -> None:
    random = np.random.default_rng(seed)
    case = read_case(small_case(tmp_path / "one"))
    times = np.asarray(START.timestamp() + 60.0 * np.arange(5), dtype=np.float64)
    metrics = [
        MetricSeries(*name, "", times, np.asarray(random.standard_normal(5), dtype=np.float64))
        for name in sorted(names)
    ]
    observed = replace(
        case.observations,
        changes=tuple(changes),
        logs=tuple(sorted(logs, key=lambda record: record.at)),
        metrics=tuple(metrics),
    )
    write_case(tmp_path / "other", CaseFolder(case.alert, observed))
    again = read_case(tmp_path / "other").observations

    def by_time(change: Change) -> tuple[datetime, str]:
        return change.at, change.model_dump_json()

    assert sorted(again.changes, key=by_time) == sorted(changes, key=by_time)
    assert again.logs == observed.logs
    assert [(each.service, each.metric, each.values.tolist()) for each in again.metrics] == [
        (each.service, each.metric, each.values.tolist()) for each in metrics
    ]


def test_constant_series_and_the_marks_of_sampled_lines_are_read_back(tmp_path: Path) -> None:
    case = read_case(small_case(tmp_path / "one"))
    first, *others = case.observations.logs
    logs = (replace(first, is_sampled=True), *others)
    seen = replace(case.observations, constant=case.observations.metrics[:1], logs=logs)
    write_case(tmp_path / "other", replace(case, observations=seen))
    assert_same(seen, read_case(tmp_path / "other").observations)
