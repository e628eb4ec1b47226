"""Proposals and votes for fixes on hosts. The service has no metrics, and only a probe of its caller alerts."""

from dataclasses import replace
from datetime import timedelta

import numpy as np
import pytest

from incident_commander.core.diagnosis.findings import Defect, Diagnosis, Evidence, Hypothesis
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.fixes.possible_fixes import FixRefused
from incident_commander.core.hosts import (
    Disk,
    FileChange,
    HostConnection,
    HostReport,
    HostService,
    HostState,
    Listener,
    Permissions,
    ServiceEvent,
    ServiceSample,
)
from incident_commander.core.llm.investigation import Citation
from incident_commander.core.telemetry import (
    AlertSignal,
    Change,
    LogRecord,
    Machine,
    MetricSeries,
    Observations,
    Service,
    Topology,
    Window,
)
from incident_commander.core.texts.wording import describe_action, describe_check_condition
from incident_commander.diagnosis.root_cause.incident_reading import build_incident_reading
from incident_commander.fixes.actions.platform_action import FixContext
from incident_commander.fixes.actions.platform_fixes import plan_order_on_platform
from incident_commander.fixes.agents import diagnosis, panel
from incident_commander.fixes.agents.fix_chance import estimate_fix_chance
from incident_commander.fixes.agents.plan_reason import describe_plan_reason
from incident_commander.fixes.agents.resolution import propose_plans
from incident_commander.fixes.agents.resolution.proposal import build_escalation_plan
from incident_commander.fixes.agents.supported import select_supported_plans
from incident_commander.fixes.catalogue import OutOfBounds, load_catalogue
from incident_commander.fixes.from_model import list_possible_fixes
from incident_commander.fixes.from_model.evidence import QUOTED_CHANGE_WARNING
from incident_commander.fixes.policy.former_targets import retarget_plan_to_listing
from incident_commander.platforms.aws.actions import ResourcesFile
from incident_commander.platforms.hosts.actions.evidence import list_host_defects
from incident_commander.telemetry.unconfigured import build_live_environment
from tests.conclusions import cause
from tests.fixes.agents.cases import case_of
from tests.fixes.consensus.ballot_box import NOW
from tests.fixes.sites import Hands, says

CATALOGUE = load_catalogue()
BEGAN = NOW - timedelta(minutes=3)
PATH = "/etc/app/app.conf"
DIFF = "@@ -1,1 +1,1 @@\n-port = 8080\n+port = eighty"
OWNER = Permissions(user="root", group="app", mode="0640")
EDIT = FileChange(
    subject=PATH, at=BEGAN - timedelta(seconds=4), what="content", before=OWNER, now=OWNER, services=("appd",),
    diff=DIFF, previous_version="v1", version="v2", is_restorable=True,
)  # fmt: skip
COMPLAINTS = tuple(
    LogRecord(BEGAN + timedelta(seconds=seconds), "app", "ERROR", f"cannot use {PATH}") for seconds in range(0, 180, 20)
)


def host(name="app-1", state="stopped", changes=(), allows=("restart", "restore_file"), **more):
    """A host whose service `appd` is known as `app`. Unless it is running, it went down when the incident began.

    If a file was changed, it exited with an error.
    """
    unit = HostService(
        name="appd", kind="listed", state=state, is_listed=True, allows=allows, has_check=True,
        started_at=NOW - timedelta(days=2),
    ).updated(more)  # fmt: skip
    reason = "exit-code 1" if changes else ""
    events = () if state == "running" else (ServiceEvent(subject="appd", at=BEGAN, what=state, reason=reason),)
    report = HostReport(
        now=NOW, hostname=name, sampled_at=NOW, first_sampled_at=NOW - timedelta(days=1), services=(unit,),
        service_events=events, file_changes=changes,
    )  # fmt: skip
    return HostState(name=name, machine=name, report=report, services=(("appd", "app"),))


def probe_signal(until=NOW, recovered_at=None):
    times = np.arange((NOW - timedelta(hours=1)).timestamp(), until.timestamp() + 1, 15.0)
    is_up = (times < BEGAN.timestamp()) | (times > (recovered_at or until).timestamp())
    series = MetricSeries("edge", "ProbeFailed", "", times, is_up.astype(float))
    return AlertSignal(
        "ProbeFailed", "edge", BEGAN + timedelta(minutes=1), expression="probe_success == 0",
        metrics=("probe_success",), series=series, threshold=0.0, direction="below", is_trusted=True,
    )  # fmt: skip


def observed(*hosts, kind="unknown"):
    services = (Service(name="edge", kind="edge", tier=1), Service(name="app", kind=kind, tier=1))
    changes = [
        Change(at=c.at, service="app", kind="config", reference=c.reference_on(h.name), summary="Edit", source="probe")
        for h in hosts
        for c in h.report.file_changes
    ]
    return Observations(
        Window(start=NOW - timedelta(hours=1), end=NOW), BEGAN, alerts=(probe_signal(),), hosts=hosts,
        topology=Topology(services=services, calls=(("edge", "app"),)), changes=tuple(changes),
    )  # fmt: skip


ON_HOSTS = replace(build_live_environment(says("allow")), executor=Hands(), offers=lambda action: bool(action.hosts))


def proposed(case, found=None):
    plans = propose_plans(case, found or diagnosis.examine(case).diagnosis, CATALOGUE).plans
    return select_supported_plans(plans, case.observations, ON_HOSTS)


def texts(plans):
    return [describe_action(each.action) for each in plans if each.action]


def blaming(fault, change=None, signal="metrics"):
    """A diagnosis without a defect."""
    evidence = Evidence(signal=signal, what="It fails.", when=BEGAN, service="app", weight=3, provenance=SEEN)
    found = Hypothesis(rank=1, service="app", fault=fault, change=change, probability=0.9, evidence=(evidence,))
    return Diagnosis(verdict="likely", hypotheses=(found,))


SEEN = observed().provenance
_FILES = [ServiceSample(BEGAN.timestamp() + 60 * at, 1, 1, 20 if at < 0 else 1024, 1, 1, 0, 0) for at in range(-9, 3)]
OUT_OF_FILES = host(state="running", open_files_limit=1024, samples=_FILES)


@pytest.mark.parametrize(
    ("seen", "fix"),
    [
        (observed(host()), "Restart app (appd) on app-1"),
        (observed(host(state="paused", paused_processes=1), kind="database"), "Restart app (appd) on app-1"),
        (observed(host(), host("app-2", "running")), "Restart app (appd) on app-1"),
        (observed(OUT_OF_FILES, host("app-2", "running")), "Restart app (appd) on app-1"),
        (observed(host(changes=(EDIT,))), f"Restore {PATH} on app-1"),
        (replace(observed(host(state="running", changes=(EDIT,))), logs=COMPLAINTS), f"Restore {PATH} on app-1"),
        (
            observed(host(changes=(EDIT,)), host("app-2", changes=(EDIT,)), host("app-3", "running")),
            f"Restore {PATH} on app-1 and app-2, one host at a time",
        ),
    ],
)
def test_the_cure_of_a_defect_on_a_host_gets_all_five_votes(seen, fix):
    case = case_of(seen)
    plans = proposed(case)
    assert texts(plans) == [fix]
    assert [vote.judgement.choice for vote in panel.collect_votes(case, plans)] == [plans[0].digest] * 5
    assert [(bool(check.alert), check.deadline_seconds) for check in plans[0].checks] == [(True, 240), (False, 180)]


@pytest.mark.parametrize(
    "seen",
    [
        observed(host(allows=())),
        observed(host(allows=()), host("app-2", "running")),
        observed(host(changes=(EDIT,), allows=("restart",))),
    ],
    ids=["not allowed", "another host's word", "broken file"],
)
def test_nothing_is_proposed_that_a_host_forbids_or_that_would_not_help(seen):
    assert texts(proposed(case_of(seen))) == []


@pytest.mark.parametrize(
    ("seen", "found", "fixes"),
    [
        (observed(host(state="running")), blaming("resource_leak"), ["Restart app (appd) on app-1"]),
        (observed(host(state="running"), kind="database"), blaming("resource_leak"), []),
        (observed(host(), kind="database"), blaming("service_down"), ["Restart app (appd) on app-1"]),
        (observed(host(state="running")), blaming("disk_full"), []),
        (observed(host(state="running"), host("app-2", "running")), blaming("resource_leak", signal="logs"), []),
        (replace(observed(host(state="running", changes=(EDIT,))), logs=COMPLAINTS), blaming("service_down"), []),
        (observed(host(state="running", changes=(EDIT,))), blaming("service_down"), ["Restart app (appd) on app-1"]),
        (
            observed(host(state="running", changes=(EDIT,)), kind="api"),
            blaming("bad_config", EDIT.reference_on("app-1")),
            [f"Restore {PATH} on app-1"],
        ),
    ],
)
def test_a_cause_without_a_defect_gets_the_fix_that_suits_it(seen, found, fixes):
    plans = propose_plans(case_of(seen), found, CATALOGUE).plans
    assert texts(plans) == fixes
    assert all(diagnosis.justifies_plan(found, plan) for plan in plans if plan.action)


def test_a_version_that_was_already_found_to_be_bad_is_never_restored():
    reverse = "@@ -1,1 +1,1 @@\n-port = eighty\n+port = 8080"
    corrected = {"at": BEGAN - timedelta(minutes=2), "diff": reverse, "previous_version": "v2", "version": "v3"}
    again = EDIT.updated({"previous_version": "v3", "version": "v4"})
    changes = (EDIT.updated({"at": BEGAN - timedelta(minutes=9)}), EDIT.updated(corrected), again)
    assert proposed(case_of(observed(host(changes=changes))))[0].action.hosts[0].file.version == "v3"


def test_a_restore_goes_back_to_before_the_problem_and_says_what_else_it_undoes():
    attempt = EDIT.updated({"at": NOW - timedelta(seconds=20), "previous_version": "v2", "version": "v3"})
    seen = observed(host(changes=(EDIT.updated({"manager": "ansible"}), attempt)))
    plan = proposed(case_of(seen), blaming("bad_config", EDIT.reference_on("app-1")))[0]
    (step,), (undo,) = plan.action.hosts, plan.undo.hosts
    assert (step.file.version, step.file.current, undo.file.version, undo.file.current) == ("v1", "v3", "v3", "v1")
    assert [warning.split()[:3] for warning in plan.warnings] == [
        ["This", "also", "undoes"],
        ["Ansible", "manages", PATH],
    ]
    assert "eighty" not in plan.model_dump_json()


@pytest.mark.parametrize(
    ("seen", "fault", "fixes"),
    [
        (observed(host()), "service_down", ["Restart app (appd) on app-1"]),
        (observed(host(changes=(EDIT,))), "service_down", [f"Restore {PATH} on app-1"]),
        (
            replace(observed(host(state="running", changes=(EDIT,))), logs=COMPLAINTS),
            "bad_config",
            [f"Restore {PATH} on app-1"],
        ),
        (observed(host(state="running")), "resource_leak", []),
        (observed(host(state="running"), kind="api"), "unknown", ["Restart app (appd) on app-1"]),
        (observed(OUT_OF_FILES, host("app-2", "running")), "resource_leak", ["Restart app (appd) on app-1"]),
    ],
)
def test_a_hosts_state_or_change_is_evidence_for_a_models_choice(seen, fault, fixes):
    possible = list_possible_fixes(case_of(seen), {0: cause("app", fault)}, CATALOGUE, has_executor=True)
    assert texts(fix.plan for fix in possible.fixes if fix.action.hosts) == fixes
    assert "eighty" not in possible.model_dump_json()


def test_a_fix_that_a_hosts_file_does_not_allow_is_not_offered_and_names_the_setting():
    possible = list_possible_fixes(
        case_of(observed(host(allows=()))), {0: cause("app", "unknown")}, CATALOGUE, has_executor=False
    )
    assert possible.fixes == ()
    assert [fix.blocked_by for fix in possible.blocked] == [
        "Add restart to `allow` under [service appd] in /etc/incident-commander/probe.ini on app-1."
    ]


def test_a_client_that_has_lost_its_connection_or_holds_too_many_can_be_restarted_whatever_its_kind():
    def restarts(held_before, held_now, server_name="store"):
        counts = {minute: held_before if minute < 0 else held_now for minute in range(-20, 3)}
        samples = [ServiceSample(BEGAN.timestamp() + 60 * at, 1, 1, 9, 1, 1, n, n) for at, n in counts.items()]
        client, place = (
            host(state="running", samples=tuple(samples)),
            {"protocol": "tcp", "address": "127.0.0.1", "port": 99},
        )
        since = NOW - timedelta(minutes=23)
        connection = HostConnection(
            service="appd", **place, first_seen=since, last_seen=NOW if held_now else BEGAN, samples=20, open=held_now
        )
        server = HostService(name="store", kind="listed", state="running", samples=tuple(samples))
        listener = Listener(service="store", **place, first_seen=since, last_seen=NOW)
        parts = {"services": (*client.report.services, server), "connections": (connection,), "listeners": (listener,)}
        client = client.updated(
            {"report": client.report.updated(parts), "services": (*client.services, ("store", server_name))}
        )
        possible = list_possible_fixes(
            case_of(observed(client)), {0: cause("app", "unknown")}, CATALOGUE, has_executor=False
        )
        return [" ".join(fact.text for fact in fix.support) for fix in possible.fixes if fix.action.name == "restart"]

    assert restarts(4, 4) == []
    assert "has risen from 4 to 82" in restarts(4, 82)[0]
    assert "store" in restarts(4, 0)[0]
    assert "no connection to app" not in " ".join(restarts(4, 0, server_name="app"))


def test_a_restore_is_described_in_plain_words_and_promises_no_check_that_the_host_lacks():
    plan = proposed(case_of(observed(host(changes=(EDIT,), has_check=False))))[0]
    assert describe_action(plan.undo) == f"Put back the newer version of {PATH} on app-1"
    assert describe_check_condition(plan.checks[-1]) == "app on app-1 stays up for 1 min"
    reason = describe_plan_reason(plan, None)
    assert f"its version from before {EDIT.at:%Y-%m-%d %H:%M:%S} UTC" in reason
    assert (reason.count("syntax"), "has no command that checks" in reason) == (1, True)


@pytest.mark.parametrize(
    ("lines", "warns"),
    [("-password [hidden]\n+password [hidden]", True), (" password [hidden]", False), ("+password [hidden]", False)],
)
def test_a_restore_warns_if_it_puts_back_an_earlier_secret(lines, warns):
    plan = proposed(case_of(observed(host(changes=(EDIT.updated({"diff": f"{DIFF}\n{lines}"}),)))))[0]
    assert any("also puts back an earlier secret" in each for each in plan.warnings) == warns


@pytest.mark.parametrize(("metric", "unit"), [("probe_success_ratio", "ratio"), ("instances", "count")])
def test_a_failed_probe_has_four_minutes_to_recover_although_no_alert_rule_reads_it(metric, unit):
    series = replace(probe_signal().series, service="app", metric=metric, unit=unit)
    context = FixContext(replace(observed(host()), alerts=(), metrics=(series,)), CATALOGUE, ())
    checks = plan_order_on_platform(CATALOGUE.action("restart", "app"), context).checks
    assert {each.deadline_seconds for each in checks if each.metric == metric} == {240}


def test_a_resource_that_is_listed_for_a_restart_takes_precedence_over_the_hosts():
    case = case_of(observed(host()))
    group = {"service": "app", "type": "ecs_service", "cluster": "prod", "name": "app", "max_count": 4}
    account = {"id": "111122223333", "region": "eu-west-1"}
    listing = ResourcesFile.model_validate({"accounts": {"shop": account}, "resources": [group]})
    both = replace(ON_HOSTS, listing=listing, offers=lambda action: bool(action.hosts) or listing.lists(action))
    plans = tuple(
        retarget_plan_to_listing(each, case.incident, case.observations.topology, both) for each in proposed(case)
    )
    assert texts(select_supported_plans(plans, case.observations, both)) == ["Restart app"]


def test_an_order_names_its_runbook_if_the_host_has_several():
    context = FixContext(observed(host(runbooks=("flush", "reindex"))), CATALOGUE, ("edge",))
    with pytest.raises(OutOfBounds, match="'name' must be one of flush and reindex"):
        plan_order_on_platform(Action(name="runbook", target="app"), context)
    plan = plan_order_on_platform(CATALOGUE.action("runbook", "app", {"name": "flush"}), context)
    assert describe_action(plan.action) == "Run the runbook flush of app on app-1"
    with pytest.raises(FixRefused, match="No restorable file of app changed"):
        plan_order_on_platform(Action(name="restore_file", target="app"), context)


def test_advice_without_a_cure_leaves_the_usual_actions_for_the_fault():
    advice = Defect(
        service="db", fault="disk_full", check="out_of_space", host="db-1", object="disk /", what="", fix="", since=NOW
    )
    full = Hypothesis(rank=1, service="db", fault="disk_full", probability=0.9, defect=advice)
    action = CATALOGUE.action("grow_storage", "db", {})
    plan = Plan(action=action, addresses="disk_full", undo=None, reversible=False, checks=(), rationale="")
    assert estimate_fix_chance(plan, full) == estimate_fix_chance(plan, full.updated({"defect": None})) > 0


def test_a_change_that_only_its_time_links_to_the_problem_can_be_ordered_but_is_not_offered_and_gets_no_votes():
    seen = observed(host(state="running", changes=(EDIT.updated({"diff": "@@ -1 +1 @@\n-motd = hi\n+motd = hello"}),)))
    case = case_of(seen)
    assert texts(proposed(case)) == []
    possible = list_possible_fixes(case, {0: cause("app", "bad_config")}, CATALOGUE, has_executor=True)
    assert "restore_file" not in [fix.action.name for fix in (*possible.fixes, *possible.blocked)]
    ordered = plan_order_on_platform(Action(name="restore_file", target="app"), FixContext(seen, CATALOGUE, ("edge",)))
    assert describe_action(ordered.action) == f"Restore {PATH} on app-1"
    votes = panel.collect_votes(case, (ordered, build_escalation_plan()))
    assert sum(vote.judgement.choice == ordered.digest for vote in votes) <= 2
    assert "still there" not in str(votes)


def test_a_model_can_undo_the_edit_that_it_quotes_only_if_a_measured_problem_followed_it():
    edit = EDIT.updated({"diff": "@@ -1 +1 @@\n-pattern = ^ab$\n+pattern = (a*)*b"})
    seen = observed(host(state="running", changes=(edit,)))

    def restores(seen, line):
        blamed = cause("app", "bad_config").updated({"citations": (Citation(quote=line, line=line, source="changes"),)})
        possible = list_possible_fixes(case_of(seen), {0: blamed}, CATALOGUE, has_executor=True)
        return [fix for fix in possible.fixes if fix.action.name == "restore_file"]

    (fix,) = restores(seen, "+pattern = (a*)*b")
    assert fix.plan.warnings[-1] == QUOTED_CHANGE_WARNING
    assert restores(seen, "app is slow") == []
    assert restores(replace(seen, metrics=(), alerts=()), "+pattern = (a*)*b") == []


def test_the_voters_cite_what_links_a_change_to_the_problem():
    case = case_of(observed(host(changes=(EDIT,))))
    votes = str(panel.collect_votes(case, proposed(case)))
    assert "app failed to start right after the change." in votes
    assert "still there: The setting" not in votes


def test_a_service_that_is_named_after_its_host_is_not_offered_a_reboot_or_more_instances():
    seen = observed(host("app"), kind="api")
    seen = replace(seen, topology=seen.topology.updated({"machines": (Machine(name="app"),)}))
    assert texts(proposed(case_of(seen))) == ["Restart the service appd on app"]
    possible = list_possible_fixes(case_of(seen), {0: cause("app", "overload")}, CATALOGUE, has_executor=False)
    assert {fix.action.name for fix in possible.fixes}.isdisjoint({"scale_out", "raise_pool"})
    assert "Restart app " not in possible.model_dump_json()


def test_no_restart_is_proposed_for_an_outage_that_has_ended():
    running = host(state="running")
    events = (
        ServiceEvent(subject="appd", at=BEGAN, what="stopped"),
        ServiceEvent(subject="appd", at=NOW - timedelta(seconds=30), what="started"),
    )
    case = case_of(observed(running.updated({"report": running.report.updated({"service_events": events})})))
    assert diagnosis.examine(case).diagnosis.title == "app went down, and is running again"
    assert texts(proposed(case)) == []
    assert texts(proposed(case, blaming("service_down"))) == []


@pytest.mark.parametrize("is_by_probe", [True, False])
@pytest.mark.parametrize("run_seconds", [0, 90])
def test_a_service_that_failed_again_after_a_start_is_not_reported_as_running(is_by_probe, run_seconds):
    failed, exited_at = host(state="stopped"), NOW - timedelta(seconds=10)
    started_at = exited_at - timedelta(seconds=run_seconds)
    events = (
        ServiceEvent(subject="appd", at=BEGAN, what="stopped", reason="signal SIGKILL"),
        ServiceEvent(subject="appd", at=started_at, what="started", is_by_probe=is_by_probe),
        ServiceEvent(subject="appd", at=exited_at, what="stopped", reason="exit-code 1", is_by_probe=is_by_probe),
    )
    unit = failed.report.services[0].updated({"state": "failed", "started_at": started_at})
    report = failed.report.updated({"service_events": events, "services": (unit,)})
    found = diagnosis.examine(case_of(observed(failed.updated({"report": report})))).diagnosis
    assert found.title == f"app was killed by SIGKILL at {BEGAN:%H:%M} UTC"
    assert "running again" not in found.model_dump_json()


@pytest.mark.parametrize(
    ("calls", "machine", "has_path"), [((), "web-1", False), ((), "app-1", False), ((("edge", "app"),), "web-1", True)]
)
def test_a_stop_at_the_same_time_is_only_a_lead_unless_a_call_leads_to_it(calls, machine, has_path):
    services = (
        Service(name="edge", kind="api", runs_on=(machine,)),
        Service(name="app", kind="api", runs_on=("app-1",)),
    )
    topology = Topology(services=services, calls=calls, machines=(Machine(name="app-1"), Machine(name="web-1")))
    seen = replace(observed(host()), topology=topology.with_unknown_calls())
    found = diagnosis.examine(case_of(seen)).diagnosis
    assert (found.hypotheses[0].service, found.cause is not None, found.has_path) == ("app", has_path, has_path)


@pytest.mark.parametrize("has_restart_command", [True, False])
def test_the_approver_learns_that_a_hosts_own_command_may_create_a_container_again(has_restart_command):
    (plan, *_) = proposed(case_of(observed(host(container_id="0123456789ab", has_restart_command=has_restart_command))))
    assert any("may create it again" in warning for warning in plan.warnings) == has_restart_command


def exited(reason, seconds=0, what="stopped", subject="appd"):
    return ServiceEvent(subject=subject, at=BEGAN + timedelta(seconds=seconds), what=what, reason=reason)


def after(*events, logged="", used_bytes=(), **more):
    """The telemetry of a host whose service is down after these events."""
    down = host(**more)
    samples = [(BEGAN.timestamp() + 60 * minute, used, 0) for minute, used in enumerate(used_bytes)]
    disks = (Disk(mount="/", size_bytes=10**9, inodes=100, samples=samples),)
    report = down.report.updated({"service_events": events, "disks": disks})
    logs = (LogRecord(BEGAN, "app", "ERROR", logged),) if logged else ()
    return replace(observed(down.updated({"report": report})), logs=logs)


FAILED_START = (exited("", -2, "restarted"), exited("exit-code 1"))


@pytest.mark.parametrize(
    ("seen", "is_proposed"),
    [
        (after(*FAILED_START), False),
        (after(exited("exit-code 1"), started_at=BEGAN - timedelta(seconds=1)), False),
        (after(exited("exit-code 1", 0, "restarted"), exited("start-limit-hit", 60)), False),
        (after(*(exited("exit-code 1", at, "restarted") for at in (0, 60)), exited("exit-code 1", 120)), False),
        (after(*FAILED_START, logged="open /srv/data/index: no such file or directory"), False),
        (after(exited("exit-code 1")), True),
        (after(exited("", -2, "restarted"), exited("signal SIGKILL")), True),
        (after(exited("", -2, "restarted"), exited("exit-code 143")), True),
        (after(exited("signal SIGKILL", 0, "restarted"), exited("start-limit-hit", 5)), True),
        (after(*FAILED_START, exited("", 60, "started", "postgresql")), True),
        (after(*FAILED_START, logged="connect to db:5432: connection refused"), True),
        (after(*FAILED_START, used_bytes=(10**9, 10**8)), True),
    ],
)
def test_a_service_whose_start_has_failed_is_restarted_only_if_something_may_have_recovered(seen, is_proposed):
    case = case_of(seen)
    assert bool(texts(proposed(case, blaming("service_down")))) is is_proposed
    (defect,) = {found.fix for found in list_host_defects(build_incident_reading(seen)) if found.check == "down"}
    assert ("a start of appd has already failed" in defect) is not is_proposed
    if not is_proposed:
        assert texts(proposed(case)) == []
