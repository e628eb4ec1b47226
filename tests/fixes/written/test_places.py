"""A command to copy is offered on every platform, with the names that a usable command needs."""

from dataclasses import replace

import pytest

from incident_commander.fixes.written.blanks import list_offered_blanks
from tests.conclusions import cause
from tests.fixes.agents.cases import case_of
from tests.platforms.aws.actions.test_cures import CARTS, errors, observations
from tests.platforms.hosts.actions.test_plans import CATALOGUE, host, observed
from tests.platforms.kubernetes.defects.shop import Shop

pytestmark = pytest.mark.usefixtures("long_computation")


def observe_crashing_pod():
    shop = Shop()
    shop.crash("cart")
    return shop.observations("cart")


@pytest.mark.parametrize(
    ("observe", "alerting", "target", "names"),
    [
        (lambda: observed(host(state="running")), "edge", "app", ["appd on the host app-1"]),
        (lambda: observed(host(state="running")), "edge", "app-1", ["It is the host app-1"]),
        (lambda: replace(observed(host(state="stopped")), alerts=(), metrics=()), "app", "app", ["appd"]),
        (observe_crashing_pod, "cart", "cart", ["Deployment cart in the namespace shop of the cluster test"]),
        (lambda: observations(errors("cart")), "cart", "carts", [CARTS, "region eu-west-1", "account 111122223333"]),
        (lambda: observations(errors("cart"), resources=()), "cart", "cart", ["Only its telemetry is known"]),
    ],
    ids=["service on a host", "host", "host without metrics", "Kubernetes", "AWS", "Prometheus"],
)
def test_a_copy_is_offered_with_its_place_and_can_be_verified(observe, alerting, target, names):
    case = case_of(observe())
    alerts = tuple(alert.updated({"service": alerting}) for alert in case.alerts)
    case = replace(case, incident=case.incident.updated({"services": (alerting,)}), alerts=alerts)
    (blank,) = (one for one in list_offered_blanks(case, {0: cause(target)}, CATALOGUE) if one.fix.kind == "copy")
    assert (blank.fix.target, blank.plan.action) == (target, None)
    assert any(not check.guard for check in blank.plan.checks)
    assert all(name in blank.description for name in names)
