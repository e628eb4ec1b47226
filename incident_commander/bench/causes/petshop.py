"""Converts the PetShop data set into ordinary observations, as CloudWatch and X-Ray would return them.

PetShop recorded its normal traffic and its incidents on different days. The normal recording is placed directly before
each incident, so any difference between those days looks like a change at the start of the incident.
"""

from collections.abc import Iterator
from pathlib import Path

import numpy as np

from incident_commander.core.base import ServiceName
from incident_commander.core.provenance import Provenance
from incident_commander.core.telemetry import (
    AlertSignal,
    Gap,
    MetricSeries,
    Observations,
    Service,
    Topology,
    Window,
    convert_epoch_to_utc,
)

from ..input_files import BadData
from ..public_data.petshop_data import MetricTable, PetShopScenario, PetShopTarget, read_petshop
from .labelled import LabelledCase

PERIOD_SECONDS = 300.0
"""The length of the period that each row of the data set summarises. A period starts at the row's timestamp."""
ALARM_PERIODS = 2
"""The number of periods from the start of an issue until its alert fires, as in CloudWatch.

Rows after the alert are hidden from the diagnosis.
"""
NORMAL_WINDOWS_AT = (0.6, 0.9)
"""The positions of false alerts in the recording of normal traffic, as fractions of the recording's length.

Each target metric gets a false alert at each position. These cases make up a third of all cases.
"""
_UNITS = {"latency": "seconds", "availability": "percent", "requests": "count"}
_GAPS = tuple(
    Gap(signal=signal, reason=f"the data set has no {signal}", remedy=f"use a data set with {signal}")
    for signal in ("logs", "traces", "changes")
)


def has_petshop_layout(folder: Path) -> bool:
    """Return whether a folder has PetShop's layout."""
    return any(folder.glob("dataset/*/graph.csv")) or any(folder.glob("*/graph.csv"))


def read_petshop_cases(set_name: str, folder: Path) -> Iterator[LabelledCase]:
    """Yield a case for every issue, and fault-free cases taken from the recording of normal traffic.

    Raises:
        BadData: the folder cannot be read, or an issue has no rows or no column for its alert.
    """
    for scenario in read_petshop(folder).scenarios:
        targets: dict[str, PetShopTarget] = {}
        for issue in scenario.issues:
            name, target = f"{scenario.name}/{issue.split}/{issue.name}", issue.target
            targets[f"{target.node}-{_metric_name(target.metric, target.agg)}"] = target
            if target.timestamp is None or (target.node, target.metric, target.agg) not in issue.metrics.columns:
                raise BadData(f"{folder}: {name}/target.json needs a timestamp, and a target that metrics.csv has.")
            # The first period that lies mostly after the start of the issue.
            first = int(np.searchsorted(issue.metrics.timestamps, target.timestamp - PERIOD_SECONDS / 2))
            seen = _observations(scenario, target, scenario.normal, issue.metrics.rows(0, first + ALARM_PERIODS))
            yield _case(set_name, name, seen, ServiceName(issue.label.node), target.metric)
        for label, target in sorted(targets.items()):
            for share in NORMAL_WINDOWS_AT:
                row = int(share * scenario.normal.timestamps.size)
                window = scenario.normal.rows(row, row + ALARM_PERIODS)
                seen = _observations(scenario, target, scenario.normal.rows(0, row), window)
                yield _case(set_name, f"{scenario.name}/noissue/{label}-{row}", seen, None, "normal")


def _case(set_name: str, name: str, seen: Observations, service: ServiceName | None, group: str) -> LabelledCase:
    alerting = {alert.service: alert.fired_at for alert in seen.alerts if alert.service}
    return LabelledCase(set_name, name, seen, alerting, None, service, group=group)


def _observations(
    scenario: PetShopScenario, target: PetShopTarget, reference: MetricTable, window: MetricTable
) -> Observations:
    """Build the observations of a case.

    The reference data was recorded on other days, so its timestamps are shifted to just before the window.
    """
    earlier = window.timestamps[0] - PERIOD_SECONDS * np.arange(reference.timestamps.size, 0, -1)
    ends = np.concatenate((earlier, window.timestamps)) + PERIOD_SECONDS
    metrics: dict[tuple[str, str, str], MetricSeries] = {}
    for key in sorted(reference.columns.keys() | window.columns.keys()):
        node, metric, statistic = key
        values = np.concatenate([
            part.values[:, part.columns[key]] if key in part.columns else np.full(part.timestamps.size, np.nan)
            for part in (reference, window)
        ])  # fmt: skip
        if (known := np.isfinite(values)).any():
            name, unit = _metric_name(metric, statistic), _UNITS.get(metric, "")
            metrics[key] = MetricSeries(ServiceName(node), name, unit, ends[known], values[known], reach=PERIOD_SECONDS)
    fired_at, watched = convert_epoch_to_utc(ends[-1]), _metric_name(target.metric, target.agg)
    alert = AlertSignal(
        name=watched,
        service=ServiceName(target.node),
        fired_at=fired_at,
        metrics=(watched,),
        series=metrics.get((target.node, target.metric, target.agg)),
    )
    return Observations(
        window=Window(start=convert_epoch_to_utc(ends[0]), end=convert_epoch_to_utc(ends[-1] + 1)),
        onset_hint=fired_at,
        metrics=tuple(metrics.values()),
        topology=_topology(scenario),
        gaps=_GAPS,
        provenance=Provenance(kind="recorded", source="local"),
        alerts=(alert,),
    )


def _topology(scenario: PetShopScenario) -> Topology:
    calls = sorted((caller, callee) for caller, callees in scenario.calls.items() for callee in callees)
    return Topology(
        services=tuple(Service(name=ServiceName(name), kind="unknown") for name in sorted(scenario.calls)),
        calls=tuple((ServiceName(caller), ServiceName(callee)) for caller, callee in calls),
    )


def _metric_name(metric: str, statistic: str) -> str:
    return f"{metric}_{statistic.lower()}" if metric == "latency" else metric
