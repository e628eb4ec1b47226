"""The agents, a model and a person select from one list of uses, so a rule about a use holds for all of them."""

from dataclasses import replace

import pytest

from incident_commander.core.fixes.plan import Action
from incident_commander.core.fixes.possible_fixes import FixRefused
from incident_commander.core.hosts import HostState
from incident_commander.fixes.actions.general import build_general_candidate, plan_general_fix
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.actions.platform_fixes import plan_order_on_platform
from incident_commander.fixes.agents import diagnosis, resolution
from incident_commander.fixes.agents.signs import read_signs
from incident_commander.fixes.catalogue import OutOfBounds
from incident_commander.fixes.from_model import list_possible_fixes
from tests.conclusions import cause
from tests.platforms.hosts.actions.test_plans import CATALOGUE, host, observed
from tests.platforms.hosts.actions.test_runaway_plans import full_disk

from .agents.test_attacks_volumes_thefts import filling, lines

STATEMENT_LOG = lines("orders-db", "statement log rotated, 2.1 GiB in the last minute, 41 files kept")
GROWTH = CATALOGUE.action("grow_storage", "orders-db")


def order(name, seen, target="app"):
    return plan_order_on_platform(Action(name=name, target=target), FixContext(seen, CATALOGUE, ("edge",)))


@pytest.mark.parametrize(("said", "is_ruled_out"), [((), False), (STATEMENT_LOG, True)], ids=["data", "logs"])
def test_only_a_person_can_enlarge_a_disk_that_logs_fill_and_is_warned(said, is_ruled_out):
    case = filling(*said)
    seen, ranked = case.observations, resolution.propose_plans(case, diagnosis.examine(case).diagnosis, CATALOGUE)
    offered = list_possible_fixes(case, {0: cause("orders-db", "disk_full")}, CATALOGUE, has_executor=True)
    assert (GROWTH not in [plan.action for plan in ranked.plans], GROWTH not in offered.actions) == (is_ruled_out,) * 2

    use = build_general_candidate(GROWTH, read_signs(seen)["orders-db"], seen)
    ordered = plan_general_fix(use, FixContext(seen, CATALOGUE, ()))
    assert ordered.checks
    assert any("would fill a larger one too" in warning for warning in ordered.warnings) == is_ruled_out


def test_a_disk_may_be_enlarged_for_logs_that_a_new_setting_asks_for():
    seen = filling(*STATEMENT_LOG).observations
    signs = replace(read_signs(seen)["orders-db"], reconfigured=True)
    assert build_general_candidate(GROWTH, signs, seen).ruled_out == ""


@pytest.mark.parametrize(("path", "is_ruled_out"), [("/var/log/app.log", True), ("/var/lib/app/data.db", False)])
def test_a_host_measures_what_fills_its_disk(path, is_ruled_out):
    use = build_general_candidate(CATALOGUE.action("grow_storage", "app"), None, full_disk(path))
    assert bool(use.ruled_out) == is_ruled_out


def test_a_person_who_restarts_a_running_database_is_warned():
    warnings = order("restart", observed(host(state="running"), kind="database")).warnings
    assert warnings[0] == "This fix is not recommended. The service stores data, and it is still running."


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("restart", r"The host does not allow this fix. Add restart to `allow` under \[service appd\]"),
        ("restore_file", "No restorable file of app changed before the problem began"),
        ("restore_firewall", "No recorded change of a firewall blocks the traffic of app"),
        ("raise_limit", "The host probe has found no limit in the configuration files of app"),
    ],
)
def test_an_order_that_cannot_run_says_why(name, reason):
    with pytest.raises(FixRefused, match=reason):
        order(name, observed(host(allows=())))


def test_an_order_says_that_the_probe_is_too_old():
    with pytest.raises(OutOfBounds, match="The host probe on app-1 is too old for restore_release"):
        order("restore_release", observed(host(allows=())))


def test_an_order_names_the_host_that_has_not_reported():
    with pytest.raises(FixRefused, match="There is no report from app-1"):
        order("restart", replace(observed(), hosts=(HostState(name="app-1"),)))
