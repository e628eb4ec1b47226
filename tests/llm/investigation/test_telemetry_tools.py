"""The tools read one component or all of them, say what they left out, and keep to a person's services."""

import re
from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.core.aws.account import (
    AccountSnapshot,
    Edit,
    Grant,
    Link,
    NetworkRule,
    Resource,
    ResourceReport,
)
from incident_commander.core.hosts import HostReport, HostState
from incident_commander.core.kubernetes import KINDS
from incident_commander.core.telemetry import Change, LogRecord, Span
from incident_commander.llm.chat import ToolUse
from incident_commander.llm.investigation.conversation import MAX_TOOL_RESULT_BYTES
from incident_commander.llm.investigation.telemetry_tools import build_telemetry_tools, list_readers
from incident_commander.llm.investigation.tools import ToolError
from tests.fixes.agents.shop import BROKE, CHECKOUT, DATABASE, GATEWAY, NOW, deploy, errors
from tests.platforms.kubernetes.defects.shop import Shop as ClusterShop

from ..incident import OVERVIEW, SEEN, investigated
from ..scripted import undecided

TOOLS = [each.name for each in list_readers()]
SHARED = Resource(
    kind="security_group",
    noun="security group",
    id="sg-1",
    name="shared-firewall",
    rules=(NetworkRule(direction="in", peer="sg-2", ports=(5432, 5432)),),
)
UNASSIGNED = Change(at=BROKE, service=None, kind="commit", reference="c0ffee", summary="unassigned commit")


def function(service, *uses, **fields):
    links = tuple(Link(kind="uses", to=each) for each in uses)
    usual = {"id": f"arn:{service}", "name": service, "service": service, "settings": {"Timeout": "3"}}
    return Resource(kind="lambda_function", noun="Lambda function", links=links, **usual | fields)


def account(*resources):
    return (AccountSnapshot("123456789012", "eu-west-1", NOW, resources),)


def host(name, *services):
    units = [{"name": each, "kind": "unit", "state": "running"} for each in services]
    report = HostReport(now=NOW, hostname=name, sampled_at=NOW, first_sampled_at=BROKE, services=units)
    return HostState(name=name, report=report, services=tuple(zip(services, services, strict=True)))


def two_teams():
    """Telemetry of every kind for cart and payroll. Some objects of payroll have the name of cart, or its owner's."""
    cluster = ClusterShop()
    cluster.app("payroll")
    cluster.app("cart", namespace="payroll", env={"TEAM": "payroll"})
    cluster.add("Backup", "payroll-archive", owner=cluster.add("Tenant", "cart"), spec={"bucket": "payroll"})
    for name in ("payroll", "cart-bcdfgc-x7k2p"):
        cluster.event("Pod", name, "Wedged", "The spindle does not turn.")
    cluster.add("Event", "own", involvedObject={"kind": "Deployment", "name": "cart", "namespace": "shop"})
    names = ("cart", "payroll")
    return replace(
        SEEN,
        metrics=tuple(replace(SEEN.metrics[0], service=each) for each in names),
        discovered=tuple(replace(SEEN.metrics[1], service=each) for each in names),
        instances=tuple(replace(SEEN.metrics[0], service=each, instance=f"{each}-1") for each in names),
        logs=tuple(line for each in names for line in errors(each, "the export failed")),
        traces=tuple(Span(each, "1", None, each, "export", BROKE, 10, True) for each in names),
        changes=(*(deploy(each, BROKE, "release 12") for each in names), UNASSIGNED),
        clusters=(replace(cluster.state(), names={"payroll/*": "payroll"}),),
        accounts=account(
            function("cart", SHARED.id, "arn:payroll"),
            function("payroll", SHARED.id),
            function("payroll", id="arn:other", name="cart", settings={"Team": "payroll"}),
            SHARED,
        ),
        hosts=(host("node-1", *names),),
    )


TWO_TEAMS = two_teams()


async def section(name, seen=SEEN, within=None, **arguments):
    (tool,) = (each for each in build_telemetry_tools(seen, OVERVIEW.onset, within) if each.name == name)
    return await tool.run(arguments)


async def read(name, seen=SEEN, within=None, **arguments):
    return (await section(name, seen, within, **arguments)).lines


def components(lines):
    return {line.partition(": ")[0] for line in lines if not line.startswith(("-: ", "["))}


def test_only_tools_that_have_data_are_offered():
    offered = {each.name for each in build_telemetry_tools(SEEN, OVERVIEW.onset)}
    assert offered == {"search_logs", "list_metrics", "read_metric", "read_traces"}


@pytest.mark.parametrize("name", TOOLS)
async def test_each_tool_reads_all_components_or_one(name):
    more = {"kind": "Deployment"} if name == "read_cluster_objects" else {}
    assert components(await read(name, TWO_TEAMS, **more)) >= {"cart", "payroll"}
    assert components(await read(name, TWO_TEAMS, component="Payroll", **more)) == {"payroll"}
    assert components(await read(name, TWO_TEAMS, component="payroll", containing="zebra", **more)) == set()


@pytest.mark.parametrize("name", TOOLS)
async def test_an_unknown_component_is_an_error(name):
    with pytest.raises(ToolError, match=r"There are no .* of that component"):
        await read(name, replace(TWO_TEAMS, changes=TWO_TEAMS.changes[:2]), component="billing")


async def test_one_metric_is_compared_across_components_with_the_largest_change_first():
    lines = await read("list_metrics", containing="ERROR")
    assert [line.partition(": ")[0] for line in lines[:2]] == [CHECKOUT, GATEWAY]
    assert len(lines) == 4
    assert re.fullmatch(r"gateway: error_ratio 0\.\d+% \(.*\) before, 20% \(.*\) since, 20% at 09:59:45\.", lines[1])


async def test_a_metric_over_time_shows_when_it_changed():
    name, course = await read("read_metric", component=CHECKOUT, containing="error_ratio")
    points = dict(re.findall(r"(\d\d:\d\d:\d\d) ([\d.]+)%", course))
    assert name == "checkout: error_ratio"
    assert all(float(value) < 1 for at, value in points.items() if at < "09:51")
    assert [round(float(value)) for at, value in points.items() if at >= "09:52"] == [40] * 8


@pytest.mark.parametrize(
    ("containing", "found"),
    [("SPINDLE", 2), ("turns spindle", 1), ("speed|upstream", 2), ("error", 2), ("tenant=7", 1), ("zebra", 0)],
)
async def test_a_log_search_matches_words_levels_and_fields(containing, found):
    seen = replace(SEEN, logs=(*SEEN.logs, LogRecord(BROKE, CHECKOUT, "INFO", "paid", (("tenant", "7"),))))
    assert len(await read("search_logs", seen, containing=containing)) == found


async def test_similar_log_lines_are_counted_together():
    assert await read("search_logs", component=GATEWAY) == [
        "gateway: ERROR (no earlier log, 20 since; 09:52:00 to 09:58:20) upstream answered 500"
    ]


async def test_a_long_stack_trace_keeps_its_last_cause():
    frames = "\n".join(f"\tat mill.Spindle.turn(Spindle.java:{number})" for number in range(40))
    logs = errors(DATABASE, f"The request failed\n{frames}\nCaused by: no torque\n{frames}", 1)
    (line,) = await read("search_logs", replace(SEEN, logs=logs))
    assert line.endswith("The request failed ... at mill.Spindle.turn(Spindle.java:0) Caused by: no torque")


async def test_the_fields_and_events_of_a_cluster_can_be_read():
    cluster = ClusterShop()
    cluster.crash("cart")
    cluster.event("Pod", "cart", "Wedged", "The spindle does not turn.")

    async def objects(**arguments):
        return await read("read_cluster_objects", cluster.observations(), component="cart", **arguments)

    assert "-: Pod objects of cart" in await objects()
    assert await objects(kind="Deployment", containing="store_") == [
        "cart: Deployment shop/cart",
        "cart: spec.containers[0].env[0]: STORE_HOST=store",
        "cart: spec.containers[0].env[1]: STORE_PORT=80",
    ]
    assert "cart: status.containerStatuses[0].state.waiting.reason: CrashLoopBackOff" in await objects(kind="pod")
    assert [line.split(": ")[-1] for line in await objects(kind="Event")] == ["The spindle does not turn."]
    assert await objects(kind="Secret") == []


async def test_an_aws_resource_is_read_with_the_shared_resources_that_it_uses():
    facts = {
        "earlier": (Edit(setting="Timeout", before="30", after="3", at=BROKE),),
        "reports": (ResourceReport(text="Task timed\nout"),),
        "grants": (Grant(policy="basic", allows=False, actions=("s3:GetObject",), resources=("*",)),),
    }
    seen = replace(SEEN, accounts=account(function("cart", SHARED.id, **facts), SHARED))
    changed, *others = (line.strip() for line in await read("read_aws_resources", seen, component="cart"))
    assert re.fullmatch("cart: Lambda function cart changed .*Timeout.*30.* at 09:52:00", changed)
    assert others == [
        "cart: Lambda function cart reports Task timed out",
        "cart: Lambda function cart has Timeout=3",
        "cart: Lambda function cart refers to security group shared-firewall",
        "cart: Lambda function cart policy basic denies s3:GetObject on *",
        "-: security group shared-firewall allows inbound sg-2 ports 5432",
    ]


async def test_a_tool_says_how_many_metrics_objects_or_diff_lines_it_left_out():
    assert "18 more metrics were left out" in (await section("read_metric")).notes

    cluster = ClusterShop()
    for _ in range(3):
        cluster.roll_out("cart")
    pods = await section("read_cluster_objects", cluster.observations(), component="cart", kind="Pod")
    assert pods.notes == ["2 more objects were left out"]

    seen = replace(SEEN, changes=(UNASSIGNED.updated({"detail": "\n".join(f"+line {n}" for n in range(40))}),))
    assert (await read("read_changes", seen))[-1] == "-: [15 more lines were left out]"
    assert (await read("read_changes", seen, containing="c0ffee"))[-1] == "-: +line 39"


@pytest.mark.parametrize("name", TOOLS)
async def test_a_long_result_is_cut_and_says_so(name):
    names = [f"service-{number}" for number in range(400)]
    cluster = ClusterShop()
    for each in names[:40]:
        cluster.app(each)
    seen = replace(
        SEEN,
        metrics=tuple(replace(SEEN.metrics[0], service=each) for each in names),
        logs=tuple(line for each in names for line in errors(each, "the export failed", 1)),
        traces=tuple(Span(each, "1", None, each, "export", BROKE, 10, True) for each in names),
        changes=tuple(deploy(each, BROKE - timedelta(hours=1), "release 12") for each in names),
        clusters=(cluster.state(),),
        accounts=account(*map(function, names)),
        hosts=(host("node-1", *names),),
    )
    turns = iter([ToolUse(name=name, input={"kind": "Pod"}), undecided()])
    done, _ = await investigated(lambda sent: next(turns), tools=build_telemetry_tools(seen, OVERVIEW.onset))
    (result,) = (step.text for step in done.steps if step.kind == "tool")
    shown = [line for line in result.splitlines()[1:-1] if not line.startswith("[")]
    note = [line for line in result.splitlines() if line.startswith("[")][-1]
    assert len(result.encode()) <= MAX_TOOL_RESULT_BYTES
    assert note.endswith(" were left out]")
    total = len(names) + (name == "read_host")  # One more line describes the host.
    if name not in ("read_metric", "read_cluster_objects"):
        assert note == f"[{total - len(shown)} more lines were left out]"


@pytest.mark.parametrize("name", TOOLS)
async def test_a_limited_person_gets_nothing_of_other_services_and_nothing_that_is_shared(name):
    async def everything(within):
        lines = []
        for kind in ("", *KINDS, "Backup", "Tenant") if name == "read_cluster_objects" else ("",):
            for component in ("", "cart"):
                lines += await read(name, TWO_TEAMS, within, component=component, kind=kind)
        return "\n".join(lines)

    limited = await everything(["cart"])
    assert "cart: " in limited
    assert "payroll" in await everything(None)
    assert re.findall("payroll|shared-firewall|unassigned|Node|web", limited) == []


@pytest.mark.parametrize("name", TOOLS)
async def test_a_limited_person_cannot_tell_whether_another_component_exists(name):
    said = set()
    for component in ("payroll", "shared-firewall", "node-1", "-", "billing"):
        with pytest.raises(ToolError) as raised:
            await read(name, TWO_TEAMS, ["cart"], component=component)
        said.add(str(raised.value))
    assert len(said) == 1


async def test_a_limited_person_can_read_the_revisions_of_their_own_deployment():
    lines = await read("read_cluster_objects", TWO_TEAMS, ["cart"], kind="ReplicaSet", containing="image")
    assert lines == ["cart: ReplicaSet shop/cart-bcdfgc", "cart: spec.containers[0].image: registry.example/cart:1"]


@pytest.mark.parametrize(
    ("containing", "is_found"),
    [("password=hunter2s", False), ("anna@ex", False), ("anna@example.com", True), ("login password", True)],
)
async def test_a_masked_value_cannot_be_guessed_letter_by_letter(containing, is_found):
    seen = replace(SEEN, logs=errors(DATABASE, "login of anna@example.com with password=hunter2secret", 1))
    search = next(each for each in build_telemetry_tools(seen, BROKE) if each.name == "search_logs")
    assert bool((await search.run({"containing": containing})).lines) == is_found
