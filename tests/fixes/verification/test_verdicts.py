"""The checks that decide a fix's result, and those that are only shown."""

import pytest

from incident_commander.core.fixes.plan import CheckOutcome, Registered, WatchedWorkload
from incident_commander.core.kubernetes import ClusterState
from incident_commander.fixes.verification import judge_checks
from incident_commander.fixes.verification.verdicts import decide_verdict
from tests.core.store.databases import alert

from .test_verification import CHECK, DONE, samples

SIGNAL = CHECK.updated({"metric": "Errors", "alert": "key"})
OTHER_METRIC = CHECK.updated({"metric": "error_ratio"})
RUNNING = CHECK.updated({"metric": "running on its hosts", "units": (("web-1", "payments"),)})
MET = {"met": True, "observed": 1.0}
MISSED = {"met": False, "observed": 0.0}
UNREAD = {"met": False, "observed": None, "seen": False}


@pytest.mark.parametrize(
    ("results", "status", "expected"),
    [
        ({SIGNAL: MET, CHECK: MISSED}, "firing", "passed"),
        ({SIGNAL: MET, CHECK: None}, "resolved", "passed"),
        ({SIGNAL: MISSED, CHECK: MET}, "firing", "failed"),
        ({SIGNAL: UNREAD, RUNNING: MET}, "resolved", "unknown"),
        ({SIGNAL: MET, RUNNING: UNREAD}, "resolved", "unknown"),
        ({SIGNAL: UNREAD, RUNNING: MISSED}, "firing", "failed"),
        ({SIGNAL: MET, RUNNING: MISSED | {"before": 1.0}}, "resolved", "failed"),
        ({SIGNAL: None, RUNNING: UNREAD}, "firing", None),
        ({OTHER_METRIC: MET, CHECK: MISSED}, "resolved", "passed"),
        ({OTHER_METRIC: MET, CHECK: MISSED}, "expired", "unknown"),
        ({OTHER_METRIC: MET, CHECK: MISSED}, "firing", "unknown"),
        ({OTHER_METRIC: MISSED, CHECK: MISSED}, "firing", "failed"),
        ({CHECK: MISSED}, "resolved", "unknown"),
        ({CHECK: MISSED}, "expired", "failed"),
    ],
)
def test_the_result_follows_from_what_the_fix_was_meant_to_end(results, status, expected):
    outcomes = {
        check: CheckOutcome(check=check, judged_at=DONE, reason="", **result)
        for check, result in results.items()
        if result
    }
    verdict = decide_verdict(list(results), outcomes, [alert(status=status)])
    assert (verdict and verdict.result) == expected


@pytest.mark.parametrize(("latency", "is_met"), [(50.0, True), (400.0, False)])
def test_a_signal_that_disappears_passes_only_with_another_measurement(latency, is_met):
    registered = [Registered(check=check, before=400.0) for check in (SIGNAL, CHECK)]
    series = [samples([400.0], "search", "Errors"), samples([latency] * 40)]
    outcome, _ = judge_checks(registered, series, DONE, DONE.replace(minute=10))
    assert (outcome.met, outcome.seen) == (is_met, is_met)


@pytest.mark.parametrize(("listed", "is_failure"), [({("Deployment", "shop")}, True), (set(), False)])
def test_a_missing_workload_is_a_failure_only_if_the_cluster_has_listed_all_of_its_kind(listed, is_failure):
    check = CHECK.updated({"workload": WatchedWorkload(cluster="prod", name="Deployment shop/search")})
    cluster = ClusterState("prod", DONE, {}, frozenset(listed))
    (outcome,) = judge_checks([Registered(check=check, before=2)], (), DONE, DONE.replace(minute=10), "", [cluster])
    assert (outcome.met, outcome.seen) == (False, is_failure)
