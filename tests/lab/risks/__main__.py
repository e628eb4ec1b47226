"""Scores the scan on series that were written without sight of it: `python -m tests.lab.risks [SEED]`."""

import json
import sys
from collections import Counter

import numpy as np

from incident_commander.core.diagnosis.risk import Capacity
from incident_commander.core.telemetry import MetricSeries, convert_epoch_to_utc
from incident_commander.diagnosis.risks import assess_capacity_risk

from .series import DAY, STEP, failing, healthy

MONDAY = 1_767_571_200.0
HOUR = 3600.0


def risk_at(series, now):
    """Assess two weeks of hourly samples that end at `now`, which is about what a scan reads from Prometheus."""
    ages = now - series.timestamps
    read = (ages >= 0) & (ages <= 14 * DAY) & (ages % HOUR == 0)
    history = MetricSeries(series.service, "used", series.unit, MONDAY + series.timestamps[read], series.values[read])
    return assess_capacity_risk(
        Capacity(history, series.kind, series.limit, series.direction), convert_epoch_to_utc(MONDAY + now)
    )


def first_report(series, start, end, step):
    return next((now for now in np.arange(start // STEP * STEP, end, step) if risk_at(series, now)), None)


def score(seed):
    """Scan every 15 minutes, which is the default interval. The healthy series are scanned for two weeks."""
    false = Counter(each.family for each in healthy(seed) if first_report(each, 14 * DAY, 28 * DAY, STEP))
    real, late, missed = failing(seed), Counter(), Counter()
    for each in real:
        reported = first_report(each, each.begins_at, each.crosses_at, STEP)
        if reported is None:
            missed[each.family] += 1
        elif reported > (each.begins_at + each.crosses_at) / 2:
            late[each.family] += 1
    return {
        "seed": seed,
        "false_risks_for_100_services_a_week": false.total() / 2,
        "false_risks": false,
        "real_risks": len(real),
        "reported_with_half_their_time_left": len(real) - late.total() - missed.total(),
        "late": late,
        "missed": missed,
    }


if __name__ == "__main__":
    print(json.dumps(score(int(sys.argv[1]) if sys.argv[1:] else 1), indent=2))
