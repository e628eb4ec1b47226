"""The agents and a model get the fix for a runaway process, a full disk or a bad release, from a host's report."""

from dataclasses import replace
from datetime import timedelta

import numpy as np
import pytest

from incident_commander.core.hosts import (
    Disk,
    DiskSample,
    FileGrowth,
    FileWriter,
    HostConnection,
    HostRelease,
    HostSample,
    HostService,
    Listener,
    Permit,
    RunawayFile,
    RunawayProcess,
    ServiceSample,
)
from incident_commander.core.llm.investigation import Citation
from incident_commander.core.telemetry import LogRecord, Machine, MetricSeries
from incident_commander.core.texts.wording import describe_plan
from incident_commander.fixes.agents import diagnosis, panel
from incident_commander.fixes.from_model import list_possible_fixes
from incident_commander.platforms.hosts.telemetry.changes import list_host_changes
from tests.conclusions import cause
from tests.fixes.agents.cases import case_of
from tests.fixes.consensus.ballot_box import NOW

from . import test_plans
from .test_plans import BEGAN, CATALOGUE, host, proposed

LOG = "/var/log/export.log"
TIMES = [BEGAN.timestamp() + 60 * minute for minute in range(-20, 4)]
STOP = "Stop the process 4711 (export.sh, user dev) on app-1"
CITED_PROCESS = "app-1: 3|the process 4711 (export.sh, user dev) holds a lock on /run/app.lock"
OTHER_PROCESS = {"id": "4712:1", "pid": 4712, "program": "backup", "group": "backup"}
NOT_ALLOWED = Permit(refusal="To allow this, add stop_process to `allow` in probe.ini.", needs_setting=True)


def observed(*hosts):
    """Return the observations of a system whose service `app` runs on some hosts."""
    seen, names = test_plans.observed(*hosts), [state.name for state in hosts]
    edge, app = seen.topology.services
    placed = {"machines": [Machine(name=name) for name in names], "services": [edge, app.updated({"runs_on": names})]}
    return replace(seen, topology=seen.topology.updated(placed))


def runaway(resource, amount, **more):
    return RunawayProcess(
        id="4711:1", pid=4711, started_at=BEGAN, program="export.sh", user="dev", group="export.sh", resource=resource,
        amount=amount, first_seen=BEGAN, last_seen=NOW, stop=Permit(),
    ).updated(more)  # fmt: skip


def with_report(state, **fields):
    return state.updated({"report": state.report.updated(fields)})


def with_errors(seen, message):
    logs = (LogRecord(BEGAN + timedelta(seconds=seconds), "app", "ERROR", message) for seconds in range(0, 180, 10))
    return replace(seen, logs=tuple(logs), changes=tuple(list_host_changes(seen.hosts, seen.window)))


def full_disk(path=LOG, has_writer=True, refusal_to_move=""):
    writers, move = [runaway("disk", 9e9, subject=LOG)] * has_writer, Permit(refusal=refusal_to_move)
    samples = [DiskSample(at, 1e9 if at < BEGAN.timestamp() else 1e10, 1) for at in TIMES]
    disk = Disk(mount="/", size_bytes=10**10, inodes=1e6, grown=[FileGrowth(path=path, bytes=9e9)], samples=samples)
    file = RunawayFile(path=path, inode="7", mount="/", bytes=9e9, move_to="/spare", move=move, truncate=Permit())
    state = with_report(host(state="running"), disks=[disk], runaway_files=[file], runaway_processes=writers)
    return with_errors(observed(state), "saving an order failed: No space left on device")


def busy_cpu(**more):
    samples = [ServiceSample(at, at - BEGAN.timestamp(), 1, 1, 1, 1, 0, 0) for at in TIMES[20:]]
    script = HostService(name="export.sh", kind="process", state="running", started_at=BEGAN, samples=samples)
    state = host(state="running")
    processes = [runaway("cpu", 1, **more)]
    return observed(with_report(state, services=[*state.report.services, script], runaway_processes=processes))


def taken_memory():
    memory = {"memory_bytes": 10**10, "samples": [HostSample(at, 1e8, 1) for at in TIMES]}
    state = with_report(host(state="running"), **memory, runaway_processes=[runaway("memory", 9e9)])
    return with_errors(observed(state), "fork failed: Cannot allocate memory")


def held_connections(total):
    state = host(state="running", samples=[ServiceSample(NOW.timestamp(), 1, 1, 1, 1, 1, total, 0)])
    endpoint = {"protocol": "tcp", "address": "127.0.0.1", "port": 5432, "first_seen": BEGAN, "last_seen": NOW}
    sockets = {
        "listeners": [Listener(service="appd", **endpoint)],
        "connections": [HostConnection(service="export.sh", open=90, **endpoint)],
    }
    holder = runaway("connections", 90, subject="127.0.0.1", port=5432)
    return observed(with_report(state, **sockets, runaway_processes=[holder]))


def bad_release(*names):
    release = HostRelease(
        subject="appd", at=BEGAN - timedelta(seconds=5), form="link", path="/srv/app", before="v1", now="v2", id="1",
        restore=Permit(),
    )  # fmt: skip
    states = (with_report(host(name, "running"), releases=[release]) for name in names)
    return with_errors(observed(*states), "GET /cart failed: KeyError: 'price'")


@pytest.mark.parametrize(
    ("seen", "steps"),
    [
        (full_disk(), [STOP, f"Move {LOG} to /spare on app-1"]),
        (full_disk(has_writer=False, refusal_to_move="No room."), [f"Irreversibly truncate {LOG} on app-1"]),
        (busy_cpu(), [STOP]),
        (taken_memory(), [STOP]),
        (
            bad_release("app-1", "app-2"),
            ["Switch /srv/app from v2 back to v1, and restart app on app-1 and app-2, one host at a time"],
        ),
    ],
)
def test_the_agents_agree_on_the_fix(seen, steps):
    case = case_of(seen)
    (plan,) = [plan for plan in proposed(case) if plan.action]
    assert [describe_plan(step) for step in plan.all_steps] == steps
    assert [vote.judgement.choice for vote in panel.collect_votes(case, proposed(case))] == [plan.digest] * 5


@pytest.mark.parametrize("seen", [full_disk("/var/lib/shop/orders.dat", has_writer=False), busy_cpu(stop=NOT_ALLOWED)])
def test_the_agents_propose_nothing_on_a_host_for_what_may_be_data_or_is_not_allowed(seen):
    assert not [plan for plan in proposed(case_of(seen)) if plan.action and plan.action.hosts]


def list_stops(seen):
    fixes = list_possible_fixes(case_of(seen), {0: cause("app", "overload")}, CATALOGUE, has_executor=True)
    return [fix.blocked_by for fix in (*fixes.fixes, *fixes.blocked) if fix.action.name == "stop_process"]


def test_a_model_is_offered_a_stop_only_if_the_process_can_explain_the_incident():
    long_ago = NOW - timedelta(hours=5)
    steady = runaway("cpu", 0.4, started_at=long_ago, first_seen=long_ago)

    assert list_stops(held_connections(total=100)) == [""]
    assert list_stops(held_connections(total=400)) == []
    assert list_stops(observed(with_report(host(state="running"), runaway_processes=[steady]))) == []
    assert list_stops(busy_cpu(stop=NOT_ALLOWED)) == [NOT_ALLOWED.refusal.replace("probe.ini", "probe.ini on app-1")]


def offer_for_citing(line, *, has_symptom=True, **more):
    idle = runaway("", 0, **more)
    state = with_report(host(state="running"), stoppable_processes=[idle, idle.updated(OTHER_PROCESS)])
    seen = (
        with_error_ratio(observed(state), "app", 1.0)
        if has_symptom
        else replace(observed(state), metrics=(), alerts=())
    )
    blamed = cause("app", "overload", citations=(Citation(quote=line, line=line, source="processes on app-1"),))
    fixes = list_possible_fixes(case_of(seen), {0: blamed}, CATALOGUE, has_executor=True).fixes
    return case_of(seen), [fix.plan for fix in fixes if fix.action.name == "stop_process"]


@pytest.mark.parametrize("line", [CITED_PROCESS, "app-1: export.sh on app-1 connects to 10.0.0.9 tcp port 5432"])
def test_a_model_is_offered_the_stop_of_an_idle_process_that_it_cites_with_a_warning(line):
    case, (plan,) = offer_for_citing(line)

    assert describe_plan(plan) == STOP
    assert "No check confirms that it causes the problem." in plan.warnings[-1]
    assert "process_is_gone" in [check.goal for check in plan.checks]
    assert not [plan for plan in proposed(case) if plan.action and plan.action.name == "stop_process"]


def test_an_idle_process_is_not_offered_without_its_citation_or_without_a_symptom():
    assert offer_for_citing("app: saving an order failed")[1] == []
    assert offer_for_citing("app: appd on app-1 is running", service="appd", group="appd")[1] == []
    assert offer_for_citing(CITED_PROCESS, has_symptom=False)[1] == []


def with_error_ratio(seen, service, level):
    times = np.arange(seen.window.start.timestamp(), NOW.timestamp() + 1, 15.0)
    series = MetricSeries(service, "error_ratio", "ratio", times, level * (times >= BEGAN.timestamp()))
    return replace(seen, metrics=(*seen.metrics, series))


def test_a_service_that_is_blamed_for_its_hosts_full_disk_gets_the_hosts_fix():
    path, seen = "/var/lib/app/export.tmp", full_disk()
    writer = FileWriter(pid=4711, started_at=BEGAN, program="export.sh", user="dev")
    report = seen.hosts[0].report
    state = with_report(
        seen.hosts[0],
        disks=[report.disks[0].updated({"grown": [FileGrowth(path=path, bytes=9e9, writer=writer)]})],
        runaway_files=[report.runaway_files[0].updated({"path": path})],
        runaway_processes=[runaway("disk", 9e9, subject=path)],
    )
    seen = with_error_ratio(replace(seen, hosts=(state,)), "app", 1.0)
    (errors,) = seen.metrics
    name = 'node_filesystem_avail_bytes{mountpoint="/var/lib/app"}'
    free = MetricSeries("app-1", name, "bytes", errors.timestamps, 9e9 * (1 - errors.values))
    case = case_of(replace(seen, metrics=(errors, free)))
    assert diagnosis.examine(case).diagnosis.hypotheses[0].service == "app"
    (plan,) = [plan for plan in proposed(case) if plan.action]
    assert [describe_plan(step) for step in plan.all_steps] == [STOP, f"Move {path} to /spare on app-1"]
    assert [vote.judgement.choice for vote in panel.collect_votes(case, proposed(case))] == [plan.digest] * 5


def test_a_fix_of_two_steps_has_the_warnings_of_both():
    plan = proposed(case_of(full_disk()))[0]
    assert "for as long as it runs" in plan.steps[1].warnings[-1]
    assert set(plan.warnings) == {*plan.steps[0].warnings, *plan.steps[1].warnings}


@pytest.mark.parametrize(("error_ratio", "thresholds"), [(0.2, [0.3]), (1.0, [])])
def test_a_guard_that_cannot_fail_is_left_out(error_ratio, thresholds):
    plan = proposed(case_of(with_error_ratio(full_disk(), "edge", error_ratio)))[0]
    assert [check.threshold for check in plan.checks if check.guard] == thresholds
