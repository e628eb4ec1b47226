"""Which defects of a cluster are risks when nothing alerts."""

from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.diagnosis.defects.lasting import select_lasting_defects
from incident_commander.platforms.kubernetes.defects.defects import find_cluster_causes
from incident_commander.platforms.kubernetes.defects.view import InspectedCluster
from incident_commander.platforms.kubernetes.telemetry.dumps import read_clusters
from tests.lab.eks import CASES

from .shop import Shop


def risks_in(state):
    return [each.service for each in select_lasting_defects(find_cluster_causes(InspectedCluster(state, ())), state.at)]


def state_of(case, folder):
    case.write(folder / case.name)
    return read_clusters(list((folder / case.name).rglob("kubernetes*.json")), folder).clusters[0]


@pytest.mark.parametrize(("minutes", "expected"), [(3, []), (12, ["web"])])
def test_a_failure_is_a_risk_after_ten_minutes(minutes, expected):
    shop = Shop()
    shop.waiting("web", "ImagePullBackOff", "manifest unknown", minutes=minutes)
    assert risks_in(shop.state()) == expected


def test_a_state_that_may_be_intended_is_a_risk_after_half_an_hour(tmp_path):
    state = state_of(next(each for each in CASES if each.name == "certificate-renewal-denied"), tmp_path)
    (cause,) = find_cluster_causes(InspectedCluster(state, ()))
    found = [select_lasting_defects([cause], cause.stored.since + timedelta(minutes=minutes)) for minutes in (29, 30)]
    assert found == [(), (cause.stored,)]
    undated = replace(cause, is_dated=False)
    assert select_lasting_defects([undated], state.at + timedelta(days=1)) == ()


@pytest.mark.full
def test_unusual_but_healthy_clusters_have_no_risk(tmp_path):
    assert [risks_in(state_of(each, tmp_path)) for each in CASES if not each.services] == [[]] * 20
