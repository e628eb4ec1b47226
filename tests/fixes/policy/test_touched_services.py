"""The policy, the roles and the checks cover every service that a fix touches, whoever chose the fix."""

from dataclasses import replace

import pytest

from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.fixes.policy import Circumstances, FixPlace
from incident_commander.core.hosts import ConfiguredLimit, HostService
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.actions.platform_fixes import plan_order_on_platform
from incident_commander.fixes.actions.touched_services import add_resource_sharers
from incident_commander.fixes.catalogue import OutOfBounds
from incident_commander.fixes.from_model import list_possible_fixes
from incident_commander.fixes.policy.policy import FilePolicy
from incident_commander.fixes.policy.rules import Rule
from incident_commander.platforms.aws.actions import ResourcesFile
from tests.conclusions import cause
from tests.fixes.agents.cases import case_of
from tests.fixes.sites import incident, plan_to
from tests.platforms.hosts.actions.test_plans import CATALOGUE, EDIT, NOW, PATH, host, observed, proposed
from tests.platforms.hosts.actions.test_runaway_plans import (
    LOG,
    bad_release,
    full_disk,
    runaway,
    with_error_ratio,
    with_report,
)

PAYMENTS = HostService(name="payd", kind="listed", state="running", is_listed=True, also_allows=["restore_release"])
LIMIT = ConfiguredLimit(path=PATH, name="workers", resource="workers", value=2, maximum=8)


def with_payments(seen, payments=PAYMENTS, **fields):
    (state,) = seen.hosts
    state = with_report(state, services=(*state.report.services, payments), **fields)
    return replace(seen, hosts=(state.updated({"services": (*state.services, ("payd", "payments"))}),))


def shared_release(form="link", **payments):
    seen = bad_release("app-1")
    releases = [seen.hosts[0].report.releases[0].updated({"subject": name, "form": form}) for name in ("appd", "payd")]
    return with_payments(seen, PAYMENTS.updated(payments), releases=releases)


def shared_file():
    return with_payments(observed(host(changes=(EDIT.updated({"services": ("appd", "payd")}),))))


def shared_limit():
    seen = observed(host(also_allows=("raise_limit",), limits=(LIMIT,)))
    return with_payments(seen, PAYMENTS.updated({"limits": (LIMIT,)}))


def written_file():
    return with_payments(full_disk(), runaway_processes=[runaway("disk", 9e9, subject=LOG, service="payd")])


def order(seen, name="restore_release", target="app", **arguments):
    return plan_order_on_platform(
        Action(name=name, target=target, arguments=arguments), FixContext(seen, CATALOGUE, ("edge",))
    )


def decide(plan, *rules, **policy):
    own = Rule(id="own", decision="allow", actions=[plan.action.name], services=[plan.action.target])
    circumstances = Circumstances(NOW, places=[FixPlace("host app-1", "appd")])
    return FilePolicy(name="test", rules=(own, *rules), **policy).authorise(incident(), plan, circumstances)


def rule(decision, action, service="payments", **more):
    return Rule(id="other", decision=decision, actions=[action], services=[service], **more)


@pytest.mark.parametrize(
    ("seen", "ordered", "restarts"),
    [
        (shared_release(), {}, True),
        (shared_release(also_allows=()), {}, False),
        (shared_release("package", also_allows=()), {}, True),
        (shared_file(), {"name": "restore_file"}, False),
        (shared_limit(), {"name": "raise_limit", "value": "4"}, False),
        (with_payments(observed(host(members=("payd",)))), {"name": "restart"}, True),
        (with_payments(observed(host(dependents=("payd",)))), {"name": "restart"}, True),
        (written_file(), {"name": "truncate_file", "target": "app-1"}, False),
    ],
)
def test_a_rule_for_a_touched_service_denies_the_fix(seen, ordered, restarts):
    plan = order(seen, **ordered)
    assert plan.listed_targets == (plan.action.target, "payments")
    assert "payd on app-1" in plan.warnings[0]
    assert CATALOGUE.takes_back(plan) == plan.reversible
    assert any(check.units == (("app-1", "payd"),) for check in plan.checks) == restarts
    for name in ("payments", "payd"):
        assert decide(plan, rule("deny", plan.action.name, name)).decision == "deny"
        assert (decide(plan, rule("deny", "restart", name)).decision == "deny") == restarts


def test_the_plans_of_the_agents_and_of_a_model_have_the_service_and_guard_its_errors():
    case = case_of(with_error_ratio(shared_release(), "payments", 0.0))
    offered = list_possible_fixes(case, {0: cause("app", "bad_deploy")}, CATALOGUE, has_executor=True).fixes
    for plans in (proposed(case), [fix.plan for fix in offered]):
        plan = next(plan for plan in plans if plan.action and plan.action.name == "restore_release")
        assert plan.listed_targets == ("app", "payments")
        assert ("payments", "error_ratio") in [(check.service, check.metric) for check in plan.checks if check.guard]


@pytest.mark.parametrize(("level", "decision"), [("off", "needs_approval"), ("automatic", "allow")])
def test_off_in_the_table_denies_nothing_to_another_service(level, decision):
    fixes = {"host app-1": {"payd": {"restart": "off", "restore_release": level}}}
    assert decide(order(shared_release()), fixes=fixes).decision == decision


def test_only_somebody_who_may_approve_for_both_services_approves():
    plan, theirs = order(shared_release()), rule("needs_approval", "restore_release", approvers=["Ben", "Cho"])
    assert decide(plan, theirs, approvers=["Ada", "Ben"]).approvers == ("Ben",)
    assert decide(plan, theirs, approvers=["Ada"]).decision == "deny"


@pytest.mark.parametrize("also_allows", [(), ("restore_release",)])
@pytest.mark.parametrize(
    "theirs",
    [
        rule("needs_approval", "restart", approvers=["Ben"]),
        rule("needs_approval", "rollback", "payd", approvers=["Ben"]),
        rule("allow", "restore_release", approvers=["Ben"], verdicts=["likely"], hours=["Mon 00:00-00:01 UTC"]),
        rule("allow", "restore_release", approvers=["Ben"], tiers=[1]),
    ],
)
def test_the_approvers_of_a_touched_service_apply_although_its_rule_does_not_allow_this_fix(theirs, also_allows):
    decided = decide(order(shared_release(also_allows=also_allows)), theirs)
    assert (decided.decision, decided.approvers) == ("needs_approval", ("Ben",))


def test_the_approvers_for_a_restart_apply_to_a_service_that_the_fix_restarts():
    scaling = rule("needs_approval", "scale_out", approvers=["Cho"]).updated({"id": "scaling"})
    theirs = rule("needs_approval", "restart", approvers=["Ben"])
    assert decide(order(shared_release()), scaling, theirs).approvers == ("Ben",)
    assert decide(order(shared_release(also_allows=())), scaling, theirs).approvers == ("Ben", "Cho")


def test_the_default_approvers_apply_to_a_touched_service_without_a_list():
    ours = rule("needs_approval", "restore_release", "app", approvers=["Ada", "Ben"])
    assert decide(order(shared_release()), ours, approvers=["Ben", "Cho"]).approvers == ("Ben",)


def test_a_list_for_another_action_on_all_services_does_not_apply():
    assert decide(order(shared_release()), rule("needs_approval", "failover", "*", approvers=["Ben"])).approvers == ()


def test_an_aws_resource_that_is_listed_for_two_services_touches_both():
    groups = {"orders": "web", "payments": "web", "search": "search"}
    resources = [
        {"service": service, "type": "auto_scaling_group", "name": name, "max_count": 9}
        for service, name in groups.items()
    ]
    accounts = {"shop": {"id": "123456789012", "region": "eu-west-1"}}
    listing = ResourcesFile.model_validate({"accounts": accounts, "resources": resources})
    restart, scale = (add_resource_sharers(plan_to(name), listing, observed()) for name in ("restart", "scale_out"))
    assert restart.listed_targets == scale.listed_targets == ("orders", "payments")
    assert [decide(plan, rule("deny", "restart")).decision for plan in (restart, scale)] == ["deny", "needs_approval"]
    assert CATALOGUE.takes_back(scale)


def test_the_touched_services_are_stored_and_signed_but_cannot_be_ordered():
    plan = order(with_payments(observed(host(members=("payd",)))), "restart")
    assert Plan.model_validate_json(plan.model_dump_json()) == plan
    assert plan.digest != plan.updated({"action": plan.action.updated({"also_touches": ()})}).digest
    with pytest.raises(OutOfBounds, match="determined automatically"):
        CATALOGUE.action("restart", "app", {"also_touches": "[]"})


def test_the_rules_and_roles_for_another_name_of_the_same_process_apply_to_its_fix():
    names = (("payments", "app"), ("10.0.0.2:8080", "app"))
    plan = order(observed(host().updated({"other_names": names})), "restart")
    assert plan.listed_targets == ("app", "payments")
    assert "This fix also affects payments, which uses the same process." in plan.warnings
    assert decide(plan, rule("deny", "restart")).decision == "deny"
    assert decide(plan).decision == "needs_approval"
    assert decide(plan, rule("allow", "restart")).decision == "allow"
