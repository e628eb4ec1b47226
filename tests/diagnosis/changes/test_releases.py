"""Which of several simultaneous releases is blamed, and that innocent ones are not."""

import re
from dataclasses import replace

import pytest

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.telemetry import Observations
from incident_commander.diagnosis.changes.releases.cohorts import find_unreported_releases
from incident_commander.fixes.agents import communication, detection, diagnosis, prediction, resolution
from incident_commander.fixes.catalogue import load_catalogue
from tests.diagnosis.changes.rolling_shop import ALERT, shop
from tests.fixes.agents.cases import case_of

RELEASES = {"offers": 1.2, "orders": 2.5, "cart": 2.9, "mail": 3.4, "search": 4.1}


def diagnosed(seen: Observations) -> Diagnosis:
    return diagnosis.diagnose_from_telemetry(seen, {"edge": ALERT}).diagnosis


def blamed(seen: Observations) -> tuple[str, str, str | None]:
    first = diagnosed(seen).hypotheses[0]
    return first.service, first.fault, first.change


@pytest.mark.parametrize(
    ("bad", "fault", "evidence"),
    [
        ("cart", "fails", r"\d\d(\.\d)?% of requests fail on the \d new instances of cart, compared with 0"),
        ("cart", "slow", r"The latency is 4\d\d(\.\d)? ms on the new instance of cart, compared with .* 2 old ones"),
        ("offers", "cpu", r"The CPU use is \d+(\.\d)?% on the .* of offers, compared with"),
        ("search", "leak", r"The memory use is \d+(\.\d)?% on the .* of search, compared with"),
        ("mail", "silent", "The new instances of mail reported no requests or other metrics for 2. minutes"),
        ("orders", "bad_requests", "The failure rate of requests to cart is .* on the new instance of orders"),
        ("orders", "slow_requests", "The latency of requests to cart is .* on the new instance of orders"),
        ("orders", "skips", "the new instances of orders have sent almost no requests to cart"),
        ("offers", "wrong_results", "requests to edge rose from .* New instances of offers started at 12:01 UTC"),
        ("offers", "full", "The failure rate of requests .*to offers rose from"),
    ],
)
def test_the_bad_release_is_found_among_innocent_ones(bad, fault, evidence) -> None:
    first = diagnosed(shop(RELEASES, bad, fault)).hypotheses[0]
    assert (first.service, first.fault, first.change) == (bad, "bad_deploy", f"{bad}-v2")
    assert "release v2" in first.title
    assert any(re.search(evidence, each.what) for each in first.evidence), first.evidence


@pytest.mark.parametrize("seed", range(2))
def test_new_instances_that_only_warm_up_are_not_blamed(seed) -> None:
    assert [each.change for each in diagnosed(shop(RELEASES, seed=seed)).hypotheses if each.change] == []


def test_a_release_is_ruled_out_if_the_old_instances_fail_too() -> None:
    findings = diagnosis.diagnose_from_telemetry(shop({"cart": 2.5, "offers": 2.0}, outage="cart"), {"edge": ALERT})
    first = findings.diagnosis.hypotheses[0]
    assert (first.service, first.change) == ("cart", None)
    reason = next(each.reason for each in findings.reviews if each.service == "cart")
    assert reason.endswith("The old instances of cart have the same problem as the new ones.")


def test_two_releases_that_fit_equally_well_give_no_verdict() -> None:
    found = diagnosed(shop({"cart": 2.4, "mail": 2.5}, "mail", "wrong_results"))
    assert found.verdict == "inconclusive"
    assert {each.service for each in found.hypotheses[:2]} == {"cart", "mail"}


def test_without_steps_new_instances_are_those_that_appear_after_the_deployment() -> None:
    seen = shop(RELEASES, "cart", "fails")
    seen = replace(seen, changes=tuple(each.updated({"steps": ()}) for each in seen.changes))
    first = diagnosed(seen).hypotheses[0]
    assert (first.change, first.evidence[0].rule) == ("cart-v2", "worse_new_instances")


def test_instances_with_other_names_in_metrics_are_not_treated_as_silent() -> None:
    seen = shop(RELEASES)
    hosts = tuple(
        replace(each, instance=f"10.0.0.{each.instance[-1]}") for each in seen.instances if "-old-" in each.instance
    )
    assert hosts
    rules = {each.rule for h in diagnosed(replace(seen, instances=hosts)).hypotheses for each in h.evidence}
    assert rules
    assert "worse_new_instances" not in rules


def test_a_new_version_label_is_a_release_even_if_nobody_reported_it() -> None:
    seen = shop(RELEASES, "cart", "fails")
    labelled = tuple(replace(each, version="2.0" if "-new-" in each.instance else "1.0") for each in seen.instances)
    seen = replace(seen, changes=(), instances=labelled)
    assert blamed(replace(seen, changes=tuple(find_unreported_releases(seen)))) == ("cart", "bad_deploy", "2.0")


@pytest.mark.parametrize(
    ("bad", "fault"),
    [
        ("mail", "silent"),
        *(
            pytest.param(*each, marks=pytest.mark.full)
            for each in (("cart", "fails"), ("offers", "cpu"), ("orders", "bad_requests"))
        ),
    ],
)
def test_the_voters_agree_to_roll_the_bad_release_back(bad, fault) -> None:
    case = case_of(shop(RELEASES, bad, fault))
    plans = resolution.propose_plans(case, diagnosis.examine(case).diagnosis, load_catalogue()).plans
    action = plans[0].action
    assert (action.name, action.target, action.arguments["reference"]) == ("rollback", bad, f"{bad}-v2")
    voters = (detection, diagnosis, prediction, resolution, communication)
    against = [each.NAME for each in voters if each.judge(plans, each.examine(case)).choice != plans[0].digest]
    assert against == []
