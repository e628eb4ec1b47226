"""What is stored or listed for a service keeps working after discovery joins it with another one, or splits it."""

from dataclasses import dataclass, replace
from datetime import timedelta
from unittest.mock import AsyncMock

import pytest

from incident_commander.alerts import Intake
from incident_commander.alerts.naming.aws_resources import rename_incident_services
from incident_commander.core.diagnosis.risk import Risk
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.fixes.policy import Circumstances
from incident_commander.core.impact import Costs, Price, Range
from incident_commander.core.store.repositories.incident_list import Filters
from incident_commander.core.telemetry import (
    Change,
    FormerName,
    Inference,
    LogRecord,
    Observations,
    Service,
    Topology,
    Window,
)
from incident_commander.fixes.policy.former_targets import retarget_plan_to_listing
from incident_commander.fixes.policy.policy import FilePolicy
from incident_commander.incidents.collecting.former_names import (
    add_inherited_telemetry,
    find_successor_services,
    list_former_symptoms,
)
from incident_commander.incidents.impact.former_prices import apply_priced_names
from incident_commander.incidents.impact.impact import Outage
from incident_commander.incidents.risks.routes import RiskRoutes
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.routing_file import RoutingFile
from incident_commander.oncall.silences import IncidentSilenceAsked, silence_incident
from incident_commander.telemetry.topology.merging import merge_topologies

from ..alerts.worlds import NOON, Worlds
from ..oncall.team import team
from ..telemetry.topology.test_platforms import serving
from .renamed_services.systems import MONITORED, TASKS, labels_in

ROUTES = """routes = [
    { services = "cart-http", notify = "ben" }, { services = "cart", notify = "ana" }, { notify = "cy" },
]"""
JOINED = Topology(
    services=(Service(name="cart", kind="api", aliases=("cart-http",)),),
    inferred=(
        Inference(service="cart", about="service", reason="It is scraped."),
        Inference(service="cart", about="alias", value="cart-http", reason="It has the same pods."),
    ),
    former_names=(FormerName(name="cart-http", service="cart", aliases=("cart-http",)),),
)


@dataclass
class Discovery:
    found: Topology

    async def topology(self):
        return self.found


def discover(shop, found):
    shop.intake = Intake(shop.database, Worlds(shop.clock, topology=Discovery(found)), AsyncMock())


async def stored(shop, key):
    incident = await shop.incident(key)
    async with shop.database.read() as unit:
        return incident, await unit.alerts.of_incident(incident.id)


@pytest.mark.parametrize(("before", "after"), [(Topology(), JOINED), (JOINED, Topology())])
async def test_a_firing_alert_pages_once_and_resolves_when_discovery_changes(tmp_path, before, after):
    routes = """routes = [
        { services = "cart", notify = "ana" }, { services = "cart-http", notify = "ben" }, { notify = "cy" },
    ]"""
    async with team(tmp_path, routes) as shop:
        discover(shop, before)
        assert "ben: CRITICAL, needs you" in await shop.fire("Errors", service="cart-http")
        first = await shop.incident("Errors")
        discover(shop, after)
        assert await shop.fire("Errors", service="cart-http", source="generic") == []
        assert {each.service for each in (await stored(shop, "Errors"))[1]} == set(first.services)
        await shop.resolve("Errors")
        assert (await shop.incident("Errors")).status == "closed"


async def test_the_team_of_a_joined_service_is_paged_although_the_other_team_has_acknowledged(tmp_path):
    async with team(tmp_path, ROUTES) as shop:
        discover(shop, JOINED)
        assert await shop.fire("Memory", service="cart") == ["ana: CRITICAL, needs you"]
        await shop.acknowledge_for_team("Memory", "ana")
        assert "ben" in " ".join(await shop.fire("Errors", service="cart-http"))
        assert await shop.wait(600) == ["ben: CRITICAL, not acknowledged"]


async def test_a_role_for_one_name_cannot_silence_the_alerts_of_the_other_in_their_common_incident(tmp_path):
    async with team(tmp_path, ROUTES) as shop:
        discover(shop, JOINED)
        await shop.fire("Memory", service="cart")
        await shop.fire("Errors", service="cart-http")
        asked = IncidentSilenceAsked.model_construct(ends_at=shop.now + timedelta(hours=1), reason="work")
        await silence_incident(shop.database, (await shop.incident("Errors")).id, "ana", asked, within=("cart",))
        assert await shop.wait(600) == ["ben: CRITICAL, not acknowledged"]


async def test_a_sender_cannot_choose_the_original_service(tmp_path):
    async with team(tmp_path, ROUTES) as shop:
        await shop.silence(60, service="wiki")
        assert await shop.fire("Errors", service="cart", replaced_service="wiki") == ["ana: CRITICAL, needs you"]


async def test_the_list_of_incidents_finds_both_names_and_shows_only_the_old_role_the_incident(tmp_path):
    async with team(tmp_path, ROUTES) as shop:
        discover(shop, JOINED)
        await shop.fire("Errors", service="cart-http")
        asked = [{"service": "cart"}, {"service": "cart-http"}, {"within": ("cart-http",)}, {"within": ("cart",)}]
        await shop.resolve("Errors")
        async with shop.database.read() as unit:
            assert [await unit.incident_list.ended_since(Filters(**each), NOON) for each in asked] == [1, 1, 1, 0]


@pytest.mark.parametrize("discovered", [JOINED, Topology()])
@pytest.mark.parametrize(
    ("listed", "rules", "decision"),
    [
        ("cart-http", {"cart-http": "allow"}, "allow"),
        ("cart-http", {"cart": "allow"}, "deny"),
        ("cart-http", {"cart": "needs_approval"}, "deny"),
        ("cart-http", {"cart-http": "allow", "cart": "deny"}, "deny"),
        ("cart", {"cart-http": "allow"}, "deny"),
        ("cart", {"cart-http": "needs_approval"}, "deny"),
        ("cart", {"cart": "allow"}, "needs_approval"),
        ("cart", {"cart*": "allow"}, "allow"),
        ("cart", {"*": "allow", "cart-http": "deny"}, "deny"),
    ],
)
async def test_a_permission_belongs_to_the_listed_resource(tmp_path, discovered, listed, rules, decision):
    async with team(tmp_path, ROUTES) as shop:
        discover(shop, discovered)
        await shop.post("Errors", service="cart-http")
        incident, alerts = await stored(shop, "Errors")
    environment = await Worlds().environment(None)
    environment = replace(environment, executor=AsyncMock(), offers=lambda action: action.listed_target == listed)
    diagnosed, _ = rename_incident_services(incident, alerts, JOINED)
    action = Action(name="restart", target=diagnosed.services[0])
    proposed = Plan(action=action, addresses=None, undo=action, reversible=True, checks=(), rationale="")
    plan = retarget_plan_to_listing(proposed, diagnosed, JOINED, environment)
    written = [{"id": name, "services": [name], "actions": ["restart"], "decision": rules[name]} for name in rules]
    decided = FilePolicy(name="test", rules=written).authorise(
        incident, plan, Circumstances(NOON, JOINED.established())
    )
    assert (plan.action.target, plan.undo.listed_target, decided.decision) == ("cart", listed, decision)


async def test_logs_deployments_prices_and_symptoms_under_the_old_name_belong_to_the_new_service(tmp_path):
    async with team(tmp_path, ROUTES) as shop:
        discover(shop, JOINED)
        await shop.post("Errors", service="cart-http")
        incident, alerts = await stored(shop, "Errors")
    window = Window(start=NOON, end=NOON + timedelta(hours=1))
    logs = (LogRecord(NOON, "cart-http", "ERROR", "No space left on device"),)
    changes = (Change(at=NOON, service="cart-http", kind="deploy", reference="v2", summary="Release"),)
    seen = add_inherited_telemetry(Observations(window, NOON, logs=logs, changes=changes), alerts)
    assert [each.service for each in (*seen.logs, *seen.changes)] == ["cart", "cart"]
    assert list_former_symptoms(["alert Errors at cart"], find_successor_services(alerts)) == (
        "alert Errors at cart-http",
    )
    costs = Costs(prices=(Price(service="cart-http", item="revenue", amount=Range.of(1, 2, 2), source="books"),))
    outage = Outage((window,), frozenset({"cart"}), frozenset(), ())
    assert apply_priced_names(outage, costs, incident, JOINED).alerting == {"cart-http"}


async def test_the_parts_of_a_stated_service_get_its_tier_and_calls_but_no_permission_from_them():
    services = (Service(name="fargate", kind="api", tier=1), Service(name="db", kind="database"))
    stated = Topology(services=services, calls=(("fargate", "db"),), is_stated=True)
    merged = merge_topologies([stated, await TASKS.topology()])
    assert {each.name for each in merged.services if each.tier == 1} == {"fargate", "billing", "search"}
    assert set(merged.callers("db")) == {"fargate", "billing", "search"}
    assert (merged.established().services, merged.established().calls) == (services, stated.calls)


@pytest.mark.parametrize(
    ("targets", "expected"),
    [
        (TASKS.alerts.values(), {("billing", "fargate"), ("search", "fargate")}),
        ([MONITORED.alerts["requests"]], {("basket", "basket-http")}),
        (["job=wiki instance=10.9.0.1:8080 replaced_service=cart"], {("wiki", "wiki")}),
    ],
)
async def test_a_risk_is_routed_and_silenced_under_its_original_service(tmp_path, targets, expected):
    metrics = ("up", "process_open_fds", "process_max_fds")
    series = [{"__name__": name, **labels_in(each)} for each in targets for name in metrics]
    async with serving(tmp_path, series) as (environment, seen):
        found = (await environment.capacities[0].capacities(seen.window, 100)).found
    risks = [Risk.model_construct(service=each.series.service, labels=dict(each.labels)) for each in found]
    routing = Routing((), RoutingFile(routes=[{"notify": []}]))
    matched = {(each.service, *RiskRoutes().match(each, "medium", routing, NOON)[0].services) for each in risks}
    assert matched == {(each.service, each.original_service) for each in risks} == expected
