"""A limit that changes is told apart: pooled storage, enlargements by hand, and autoscaling."""

import numpy as np
import pytest

from incident_commander.diagnosis.risks import assess_capacity_risk, compute_headroom

from .test_assessment import HOURS, NOW, capacity, hours_left


def risk_of(used, limits):
    room = compute_headroom(used, limits)
    return assess_capacity_risk(
        capacity(room.used, limit=limits[-1], is_elastic=room.is_autoscaled, raises=room.raises), NOW
    )


def autoscaled(used, maximum=np.inf):
    limits = [100.0]
    for each in used[1:]:
        limits.append(limits[-1] * 1.25 if each > 0.8 * limits[-1] and limits[-1] < maximum else limits[-1])
    return np.array(limits)


def test_a_dataset_whose_pool_is_filled_by_others_is_a_risk():
    used = np.full(HOURS.size, 500.0)
    assert hours_left(risk_of(used, used + 2 * (366 - HOURS))) == pytest.approx(30, rel=0.1)


def test_a_dataset_whose_snapshots_are_pruned_is_no_risk():
    used = np.full(HOURS.size, 500.0)
    assert risk_of(used, used + 100 - 3 * ((HOURS + 20) % 24)) is None


def test_a_disk_that_was_enlarged_by_hand_is_a_risk():
    risk = risk_of(90 + HOURS, np.select([HOURS < 100, HOURS < 200], [200.0, 300.0], 460.0))
    assert hours_left(risk) == pytest.approx(34, rel=0.1)
    assert risk.evidence.endswith("The limit has already been raised 2 times.")


def test_a_limit_that_was_lowered_once_is_no_trend():
    assert risk_of(np.full(HOURS.size, 90.0), np.where(HOURS < 330, 200.0, 100.0)) is None


def test_storage_that_grows_by_itself_is_a_risk_only_when_it_stops_growing():
    used = 70 + HOURS / 4
    assert risk_of(used, autoscaled(used)) is None
    assert risk_of(used, used + 10) is None
    assert risk_of(used, autoscaled(used, maximum=150)) is not None


def test_slow_growth_counts_if_little_room_is_left():
    risk = assess_capacity_risk(capacity(2.12e9 + 7e4 * HOURS, limit=2.0**31), NOW)
    assert hours_left(risk) == pytest.approx(57, rel=0.1)
