import re
from datetime import UTC, datetime, timedelta

import numpy as np
import pytest

from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.diagnosis.risk import Capacity
from incident_commander.core.telemetry import Change, MetricSeries
from incident_commander.diagnosis.risks import (
    assess_capacity_risk,
    build_defect_risk,
    format_risk_headline,
    has_crossed,
    is_clear,
)

NOW = datetime(2026, 3, 6, 12, tzinfo=UTC)
HOURS = np.arange(337.0)
DAY = 86400.0


def capacity(values, *, step=3600.0, kind="disk", limit=100.0, unit="count", metric="used", **others):
    times = NOW.timestamp() - step * np.arange(len(values))[::-1]
    return Capacity(MetricSeries("orders-db", metric, unit, times, np.array(values, float)), kind, limit, **others)


def expiry(seconds_left, metric="probe_ssl_earliest_cert_expiry"):
    return capacity(seconds_left, kind="expiry", limit=0.0, direction="below", unit="seconds", metric=metric)


def noise(size, deviation=0.3):
    return np.random.default_rng(0).normal(0, deviation, size)


def hours_left(risk):
    return (risk.expected_at - NOW) / timedelta(hours=1)


def test_a_disk_that_has_filled_since_a_release_is_reported_with_that_release():
    used = (71.6 + 1.2 * np.clip(HOURS - 264, 0, None)) * 1e9
    release = Change(at=NOW - timedelta(hours=72), service="orders-db", kind="deploy", reference="v42", summary="v42")
    unrelated = release.model_copy(update={"at": NOW - timedelta(hours=30), "reference": "v43"})
    risk = assess_capacity_risk(capacity(used, limit=200e9, unit="bytes"), NOW, [unrelated, release])
    low, high = re.fullmatch(r"orders-db's disk will be full in (\d+) to (\d+) hours\.", risk.what).groups()
    assert 25 < int(low) < 35 < int(high) < 45
    assert risk.evidence == "Usage has grown by 1.2 GB an hour since Tuesday's release (v42)."
    assert risk.probability > 0.8
    assert len(risk.points) == 60
    assert risk.points[-1] == (NOW.timestamp(), used[-1])
    assert format_risk_headline(risk, NOW + timedelta(hours=33)).startswith("orders-db's disk will be full within ")
    assert "at any moment" in format_risk_headline(risk, NOW + timedelta(days=3))


@pytest.mark.parametrize("flat", [0, 10, 200])
@pytest.mark.parametrize("step", [2.0, 3600.0])
def test_a_leak_is_reported_with_half_of_its_time_left_at_any_time_scale(flat, step):
    used = np.concatenate((np.full(flat, 20.0), np.linspace(20, 58, 20))) + noise(flat + 20)
    risk = assess_capacity_risk(capacity(used, step=step), NOW)
    assert (risk.expected_at - NOW).total_seconds() == pytest.approx(21 * step, rel=0.2)


def test_credits_that_drain_are_reported():
    risk = assess_capacity_risk(
        capacity(np.minimum(100, 40 + 3 * HOURS[::-1]), kind="credits", limit=0.0, direction="below"), NOW
    )
    assert hours_left(risk) == pytest.approx(40 / 3, rel=0.1)
    assert risk.points[-1][1] == 40


def test_minutes_of_history_do_not_support_a_forecast_of_days():
    assert assess_capacity_risk(capacity(50 + 0.01 * np.arange(40), step=15.0), NOW) is None


@pytest.mark.parametrize(
    "course",
    [
        pytest.param(lambda hours: 30 + 60 * (hours % 24) / 24, id="daily rotation"),
        pytest.param(lambda hours: 30 + 60 * (hours % 168) / 168, id="weekly rotation"),
        pytest.param(lambda hours: 60 + 30 * np.sin(hours * np.pi / 12), id="daily pattern"),
        pytest.param(lambda hours: 40 + 50 * (hours > 350), id="step"),
        pytest.param(lambda hours: 98 + 0 * hours, id="full cache"),
        pytest.param(lambda hours: 70 - 45 * np.exp(-np.clip(hours - 336, 0, None) / 12), id="plateau"),
    ],
)
def test_harmless_patterns_stay_quiet(course):
    used = course(np.arange(505.0)) + noise(505)
    assert not any(assess_capacity_risk(capacity(used[start : start + 337]), NOW) for start in range(0, 168, 2))


def test_an_elastic_resource_is_not_a_risk():
    assert assess_capacity_risk(capacity(HOURS / 4), NOW) is not None
    assert assess_capacity_risk(capacity(HOURS / 4, is_elastic=True), NOW) is None


def test_a_sawtooth_whose_peaks_or_troughs_climb_is_a_risk():
    tooth, floor = HOURS % 12 / 12, 10 + HOURS / 6
    assert assess_capacity_risk(capacity(10 + (floor + 15) * tooth), NOW) is not None
    assert assess_capacity_risk(capacity(10 + (floor + 15) * (HOURS % 72 / 72)), NOW) is not None
    assert assess_capacity_risk(capacity(floor + (90 - floor) * tooth), NOW) is not None


def test_a_leak_that_has_hit_its_limit_and_restarted_is_a_risk_until_it_stops():
    used = 30 + 70 * (HOURS % 80) / 80
    risk = assess_capacity_risk(capacity(used, kind="memory"), NOW)
    assert hours_left(risk) == pytest.approx(64, rel=0.15)
    assert "already reached the limit" in risk.evidence
    assert has_crossed(capacity(used), NOW - timedelta(hours=20))
    assert not has_crossed(capacity(used), NOW - timedelta(hours=10))
    assert assess_capacity_risk(capacity(np.where(HOURS < 320, used, 30)), NOW) is None


def test_an_expiry_is_reported_two_weeks_ahead():
    assert assess_capacity_risk(expiry([15 * DAY]), NOW) is None
    assert assess_capacity_risk(expiry([13 * DAY]), NOW).what == "orders-db's certificate will expire in 13 days."
    assert has_crossed(expiry([1800, -1800]), NOW - timedelta(hours=2))


def test_an_expiry_that_has_passed_is_reported_unless_it_is_a_placeholder():
    risk = assess_capacity_risk(expiry([-23 * 3600, -DAY]), NOW)
    assert risk.what == "orders-db's certificate expired 24 hours ago."
    assert risk.evidence == "It was valid until 2026-03-05 12:00 UTC."
    assert assess_capacity_risk(expiry([-DAY]), NOW).has_expired
    assert assess_capacity_risk(expiry([-DAY] * 5), NOW) is None


@pytest.mark.parametrize(("metric", "thing"), [("license_days_left", "licence"), ("key_expiry", "key_expiry")])
def test_only_a_certificate_is_called_a_certificate(metric, thing):
    assert assess_capacity_risk(expiry([5 * DAY], metric), NOW).what == f"orders-db's {thing} will expire in 5 days."


def test_the_growth_of_a_count_is_rounded_and_says_what_is_counted():
    risk = assess_capacity_risk(capacity(100 + 9.62 * HOURS[:60], kind="descriptors", limit=1024.0), NOW)
    assert risk.evidence.startswith("Usage has grown by about 10 descriptors an hour ")


def test_a_certificate_that_is_renewed_automatically_is_reported_only_when_renewal_is_overdue():
    renewed = 3600 * (72 - HOURS[:-1] % 48)
    assert assess_capacity_risk(expiry(renewed), NOW) is None
    assert "overdue" in assess_capacity_risk(expiry([*renewed, *(3600 * np.arange(24, 14, -1))]), NOW).evidence


@pytest.mark.parametrize(
    ("after", "expected"),
    [([30] * 3, None), ([30] * 8, True), ([80] * 8, True), (list(range(60, 76, 2)), False), ([100] * 8, False)],
)
def test_a_fix_is_judged_by_the_data_since_the_fix(after, expected):
    since = NOW - timedelta(hours=len(after))
    assert is_clear(capacity([*range(20, 82, 2), *after]), since, NOW) is expected


@pytest.mark.parametrize("values", [[], [1.0], [np.nan] * 30, [0.0] * 30, [np.inf, 1.0, 2.0], [100.0] * 30])
def test_a_history_without_usable_growth_is_not_a_risk(values):
    assert assess_capacity_risk(capacity(values), NOW) is None
    assert has_crossed(capacity(values), NOW - timedelta(days=1)) is (100.0 in values)


def test_a_defect_keeps_its_identity_and_its_words():
    defect = Defect(
        service="cart", fault="bad_deploy", check="probe", object="Pod a/b", what="It fails.", fix="Fix it.", since=NOW
    )
    risk, later = (build_defect_risk(defect, "cluster", NOW + timedelta(hours=each)) for each in (0, 1))
    assert (risk.id, format_risk_headline(risk, later.at), risk.advice) == (later.id, "It fails.", "Fix it.")


def test_a_leak_that_releases_have_freed_before_is_reported_only_when_it_is_near():
    released = 20 + 0.3 * np.where(HOURS < 120, HOURS, HOURS - 120)
    assert assess_capacity_risk(capacity(released, kind="disk"), NOW) is not None
    assert assess_capacity_risk(capacity(released, kind="memory"), NOW) is None
    assert assess_capacity_risk(capacity(released + 5, kind="memory"), NOW) is not None
    assert assess_capacity_risk(capacity(np.maximum(20, 0.3 * HOURS - 16), kind="memory"), NOW) is not None


def test_only_even_growth_is_reported_more_than_a_week_ahead():
    even = 30 + HOURS / 8
    uneven = even + 1.5 * np.sin(HOURS * np.pi / 56 + np.pi / 2 + 1.5)
    assert assess_capacity_risk(capacity(even), NOW) is not None
    assert assess_capacity_risk(capacity(uneven), NOW) is None
    assert assess_capacity_risk(capacity(uneven + 15), NOW) is not None
