"""A database gets a new name in the pooler and in two of its clients, and a third client is forgotten."""

from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.core.fixes.steps import join_plans
from incident_commander.core.hosts import ServiceEvent
from incident_commander.core.llm.investigation import Citation
from incident_commander.core.telemetry import Service, Topology
from incident_commander.core.texts.wording import describe_action
from incident_commander.fixes.agents import diagnosis
from incident_commander.fixes.from_model import list_possible_fixes
from incident_commander.platforms.hosts.telemetry.changes import list_host_changes
from tests.conclusions import cause
from tests.fixes.agents.cases import case_of

from .test_plans import CATALOGUE, COMPLAINTS, EDIT, PATH, blaming, host, observed, proposed, texts

POOLER_DIFF = "@@ -1 +1 @@\n-shop = host=db1\n+shop_main = host=db1"
CLIENT_DIFF = "@@ -1 +1 @@\n-database = host=pooler dbname=shop\n+database = host=pooler dbname=shop_main"
RESTORES = [f"Restore /etc/{name}.ini on {name}-1" for name in ("orders", "pooler", "search")]


def changed_host(name, diff, seconds=0):
    edit = {
        "subject": f"/etc/{name}.ini",
        "diff": diff,
        "services": (name,),
        "at": EDIT.at + timedelta(seconds=seconds),
    }
    state = host(f"{name}-1", "running", (EDIT.updated(edit),))
    report = state.report.updated({"services": (state.report.services[0].updated({"name": name}),)})
    return state.updated({"report": report, "services": ((name, name),)})


def renamed(search_diff=CLIENT_DIFF, search_seconds=1):
    """Return the telemetry after the rollout. The forgotten client is `app`, which has the alert."""
    changed = {
        "pooler": changed_host("pooler", POOLER_DIFF, 30),
        "orders": changed_host("orders", CLIENT_DIFF),
        "search": changed_host("search", search_diff, search_seconds),
    }
    seen, clients = observed(host(state="running"), *changed.values()), ("app", "orders", "search")
    changes = (change.updated({"service": name}) for change, name in zip(seen.changes, changed, strict=True))
    topology = Topology(
        services=tuple(Service(name=name, kind="api") for name in (*clients, "pooler")),
        calls=tuple((name, "pooler") for name in clients),
    )
    return replace(seen, changes=tuple(changes), topology=topology, alerts=(replace(seen.alerts[0], service="app"),))


def list_fixes(seen, quoted):
    blamed = cause("app", "bad_config").updated({"citations": (Citation(quote=quoted, line=quoted, source="changes"),)})
    return list_possible_fixes(case_of(seen), {0: blamed}, CATALOGUE, has_executor=True)


def list_restores(seen, quoted="+shop_main = host=db1"):
    fixes = (fix for fix in list_fixes(seen, quoted).fixes if fix.action.name == "restore_file")
    return dict(sorted({describe_action(fix.action): fix for fix in fixes}.items()))


def test_a_model_that_blames_the_forgotten_client_can_undo_the_whole_rollout():
    restores = list_restores(renamed())
    assert list(restores) == RESTORES
    orders, pooler, search = restores.values()
    assert "/etc/orders.ini on orders-1 was changed in the same rollout." in pooler.description
    assert "/etc/search.ini on search-1 was changed in the same rollout." in pooler.description

    part, whole = join_plans([pooler.plan, orders.plan]), join_plans([pooler.plan, orders.plan, search.plan])
    assert [warning.split()[0] for warning in part.warnings if "rollout" in warning] == ["/etc/search.ini"]
    assert not any("rollout" in warning for warning in whole.warnings)
    assert sum(bool(check.alert) for check in whole.checks) == 1


def test_a_rollout_that_nothing_links_to_the_problem_is_not_offered():
    assert list_restores(renamed(), "app is slow") == {}


@pytest.mark.parametrize("seen", [renamed(search_seconds=-300), renamed("@@ -1 +1 @@\n-workers = 4\n+workers = 8")])
def test_a_change_at_another_time_or_of_another_value_is_no_part_of_the_rollout(seen):
    assert list(list_restores(seen)) == RESTORES[:2]


@pytest.mark.parametrize(
    ("kind", "client", "expected"), [("cache", "app", RESTORES), ("cache", "mailer", []), ("database", "app", [])]
)
def test_the_forgotten_client_may_show_only_in_the_queue_that_it_consumes(kind, client, expected):
    seen = renamed()
    services = (*seen.topology.services, Service(name="jobs", kind=kind), Service(name="mailer", kind="api"))
    topology = Topology(services=services, calls=(*seen.topology.calls, (client, "jobs")))
    seen = replace(seen, topology=topology, alerts=(replace(seen.alerts[0], service="jobs"),))
    assert list(list_restores(seen)) == expected


@pytest.mark.parametrize(
    ("diff", "restarts", "is_offered"),
    [
        (POOLER_DIFF, (-1,), True),
        (POOLER_DIFF, (), False),
        (POOLER_DIFF, (30,), False),
        (POOLER_DIFF, (-1, 52), False),
        ("@@ -1 +1 @@\n-pool_size = 20\n+pool_size = 40", (-1,), False),
    ],
)
def test_a_file_saved_after_the_alert_is_a_response_unless_the_rollout_restarted_its_service(
    diff, restarts, is_offered
):
    pooler, seen = changed_host("pooler", diff, 50), renamed()
    events = [ServiceEvent(subject="pooler", what="restarted", at=EDIT.at + timedelta(seconds=at)) for at in restarts]
    pooler = pooler.updated({"report": pooler.report.updated({"service_events": tuple(events)})})
    hosts = [pooler if state.name == pooler.name else state for state in seen.hosts]
    hosts = tuple(state.updated({"source": "probe"}) for state in hosts)
    alert = replace(seen.alerts[0], fired_at=EDIT.at + timedelta(seconds=25))
    seen = replace(seen, hosts=hosts, changes=tuple(list_host_changes(hosts, seen.window)), alerts=(alert,))
    assert (RESTORES[1] in list_restores(seen, "/etc/pooler.ini")) == is_offered


def test_the_built_in_checks_propose_no_part_of_a_rollout():
    alone = replace(observed(host(state="running", changes=(EDIT.updated({"diff": CLIENT_DIFF}),))), logs=COMPLAINTS)
    assert texts(proposed(case_of(alone))) == [f"Restore {PATH} on app-1"]

    case = case_of(replace(alone, hosts=(*alone.hosts, changed_host("pooler", POOLER_DIFF))))
    assert texts(proposed(case)) == []
    assert f"Restore {PATH} on app-1" not in texts(proposed(case, blaming("bad_config", alone.changes[0].reference)))
    assert "changed together with /etc/pooler.ini on pooler-1" in diagnosis.examine(case).diagnosis.next_question


def test_a_blamed_file_that_no_service_lists_names_the_setting_for_the_next_time():
    unlisted = {"services": (), "diff": "", "version": "", "previous_version": "", "is_restorable": False}
    seen = observed(host(state="running", changes=(EDIT.updated({"subject": "/srv/routes.csv", **unlisted}),)))
    seen = replace(seen, changes=(seen.changes[0].updated({"service": "app-1", "files": ("/srv/routes.csv",)}),))
    possible = list_fixes(seen, "the file /srv/routes.csv on app-1 was changed")
    (fix,) = possible.blocked
    assert fix.description.startswith("Restore /srv/routes.csv on app-1.")
    assert fix.blocked_by == (
        "Add /srv/routes.csv to `files` under [service appd] in /etc/incident-commander/probe.ini on app-1. "
        "That helps only the next time, because the probe has no earlier version of this file."
    )
    assert "restore_file" not in {action.name for action in possible.actions}
    assert list_fixes(seen, "app is slow").blocked == ()
