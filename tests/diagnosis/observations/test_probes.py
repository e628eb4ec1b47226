"""A probe that fails only on its expected text or header is not reported as failing requests."""

from dataclasses import replace

import pytest

from incident_commander.core.telemetry import AlertSignal

from .test_walk import ALERTED, FAILING, found, logged, moved

HOME, LOGIN = "https://shop.example/", "https://shop.example/login"
WRONG_CONTENT = "gets a response, but not with the expected content"
PROBE_FAILS = replace(FAILING, metrics=(moved("web", "probe_success_ratio", "ratio", 1, 0),))


def probe_alert(address, failure):
    finding = f"The probe of {address} {failure}."
    return AlertSignal("ProbeFailed", "web", ALERTED, labels=(("instance", address),), finding=finding)


def probe_series(address, *failed_checks):
    series = (moved("web", "probe_success", "", 1, 0), *(moved("web", name, "", 0, 1) for name in failed_checks))
    return tuple(replace(each, instance=address) for each in series)


@pytest.mark.parametrize(
    "evidence",
    [
        {"alerts": (probe_alert(HOME, WRONG_CONTENT),)},
        {"discovered": probe_series(HOME, "probe_failed_due_to_regex")},
        {"discovered": probe_series(HOME, "probe_failed_due_to_cel")},
    ],
)
def test_a_probe_that_fails_only_on_its_content_says_so(evidence):
    diagnosis = found(replace(PROBE_FAILS, **evidence), "web")
    assert diagnosis.cause is None
    assert "web responds, but not with the expected text or header" in diagnosis.title
    assert diagnosis.quotations == (f"the probe of {HOME} {WRONG_CONTENT}",)
    assert "requests to web fail" not in diagnosis.model_dump_json()


@pytest.mark.parametrize(
    "evidence",
    [
        {"alerts": (probe_alert(HOME, WRONG_CONTENT), probe_alert(LOGIN, "gets a response with the status 404"))},
        {"discovered": (*probe_series(HOME, "probe_failed_due_to_regex"), *probe_series(LOGIN))},
    ],
)
def test_requests_still_fail_if_another_probe_of_the_service_fails_for_another_reason(evidence):
    assert "requests to web fail" in found(replace(PROBE_FAILS, **evidence), "web").title


def test_a_failing_dependency_explains_the_wrong_content():
    logs = logged("web", "mysql: server is running with the --read-only option")
    diagnosis = found(replace(PROBE_FAILS, alerts=(probe_alert(HOME, WRONG_CONTENT),), logs=logs), "web")
    assert diagnosis.cause.service == "mysql"
