"""A firewall change is undone only if it blocks measured traffic, and the approval says what that opens."""

from dataclasses import replace
from datetime import timedelta

import pytest

from incident_commander.core.hosts import HostReport, HostState
from incident_commander.core.telemetry import LogRecord
from incident_commander.core.texts.wording import describe_action
from incident_commander.fixes.agents import diagnosis, panel
from incident_commander.fixes.from_model import list_possible_fixes
from incident_commander.platforms.hosts.telemetry.changes import list_host_changes
from tests.conclusions import cause
from tests.fixes.agents.cases import case_of

from .test_plans import BEGAN, CATALOGUE, NOW, observed, proposed, texts

OWN, EDGE, CLIENT = "10.0.0.3", "10.0.0.2", "203.0.113.9"
SEEN = {"first_seen": NOW - timedelta(days=1), "last_seen": NOW, "protocol": "tcp", "port": 8080}
PLACE = {"tool": "nft", "table": "inet filter", "chain": "input", "hook": "input"}
USES_BANS = PLACE | {"text": "tcp dport 8080 ip saddr @bans drop"}


def change(text, seconds=-20, undo=(), **fields):
    times = {"after": BEGAN + timedelta(seconds=seconds - 10), "at": BEGAN + timedelta(seconds=seconds)}
    offer = {"change": "a" * 16, "services": ["app"], "elements": fields.get("elements", ()), **dict(undo)}
    return PLACE | times | {"subject": text, "text": text, "what": "added", "undo": offer} | fields


def ban(*addresses, **fields):
    return change("@bans", set_name="bans", elements=addresses, **fields)


def machine(name, service, address, allows=(), **report):
    unit = {
        "name": service,
        "kind": "unit",
        "state": "running",
        "also_allows": allows,
        "started_at": SEEN["first_seen"],
    }
    times = {"now": NOW, "sampled_at": NOW, "first_sampled_at": SEEN["first_seen"]}
    report = HostReport.model_validate({"hostname": name, "addresses": [address], "services": [unit]} | times | report)
    return HostState(name=name, machine=name, report=report, services=((service, service),), source="probe")


def case_with(*changes, rules=(USES_BANS,), clients=(), is_called=True, allows=("restore_firewall",)):
    """Return a case in which only the caller of the blocked service has an alert."""
    port, firewall = SEEN | {"service": "app", "address": "0.0.0.0"}, {"rules": rules, "usual_clients": clients}
    app = machine("app-1", "app", OWN, allows, listeners=[port], firewall_changes=changes, firewall=firewall)
    edge = machine("edge-1", "edge", EDGE, connections=[SEEN | {"service": "edge", "address": OWN}] * is_called)
    seen = observed(app, edge)
    text = LogRecord(BEGAN, "edge", "ERROR", f"unban {CLIENT} and {EDGE}: connection to app timed out")
    return case_of(replace(seen, changes=tuple(list_host_changes(seen.hosts, seen.window)), logs=(text,) * 9))


def offered_to_model(case, service):
    fixes = list_possible_fixes(case, {0: cause(service, "unknown")}, CATALOGUE, has_executor=True).fixes
    return [fix for fix in fixes if fix.action.name == "restore_firewall" and fix.support]


ORDER = ("reject", f"ip saddr {EDGE} tcp dport 8080 accept")
OPENS = "This opens the firewall of app-1 to "
CURES = {
    "a rule": (
        case_with(change("tcp dport { 8080, 9000-9100 } drop")),
        'Remove the firewall rule "tcp dport { 8080, 9000-9100 } drop" on app-1',
        ("TCP traffic from any address to any address on ports 8080 and 9000-9100.", "more"),
    ),
    "a ban": (
        case_with(ban("198.51.100.1", EDGE)),
        f"Remove {EDGE} from the firewall set bans on app-1",
        (f"TCP traffic from {EDGE} to any address on port 8080.", "only"),
    ),
    "a usual client": (
        case_with(ban(CLIENT), clients=[(CLIENT, 8080)]),
        f"Remove {CLIENT} from the firewall set bans on app-1",
        (f"TCP traffic from {CLIENT} to any address on port 8080.", "only"),
    ),
    "a counter": (
        case_with(change("ip saddr 10.0.0.0/24 counter drop", packets=5), is_called=False),
        'Remove the firewall rule "ip saddr 10.0.0.0/24 counter drop" on app-1',
        ("traffic from 10.0.0.0/24 to any address on any port.", "more"),
    ),
    "a new order": (
        case_with(
            change("(the order of the rules)", order=ORDER, earlier_order=ORDER[::-1]),
            rules=[PLACE | {"text": text} for text in ORDER],
        ),
        "Restore the earlier order of the rules in the firewall chain input on app-1",
        (f"TCP traffic from {EDGE} to any address on port 8080.", "only"),
    ),
    "a deleted rule": (
        case_with(change("tcp dport != 22 accept", what="removed"), rules=[PLACE | {"text": "drop"}]),
        'Put back the firewall rule "tcp dport != 22 accept" on app-1',
        ("TCP traffic from any address to any address on any port except 22.", "more"),
    ),
}


@pytest.mark.parametrize("name", CURES)
def test_the_agents_propose_the_fix_and_first_say_what_it_opens(name):
    case, description, (opened, extent) = CURES[name]
    plans = proposed(case)
    assert texts(plans) == [description]
    assert plans[0].warnings[0] == OPENS + opened
    assert plans[0].warnings[1].startswith(f"The rule covers {extent} ")
    assert [vote.judgement.choice for vote in panel.collect_votes(case, plans)] == [plans[0].digest] * 5
    assert plans[0].checks[0].service == "edge"
    assert describe_action(plans[0].undo).split()[0] != description.split()[0]


@pytest.mark.parametrize("blamed", ["app", "app-1", "edge", "edge-1"])
def test_a_model_can_choose_the_fix_whichever_end_it_blames(blamed):
    case, description, _ = CURES["a ban"]
    assert [describe_action(fix.action) for fix in offered_to_model(case, blamed)] == [description]


UNJUSTIFIED = {
    "only a log line names the address": case_with(ban(CLIENT)),
    "the address was new": case_with(ban(CLIENT, undo={"newcomers": [CLIENT]}), clients=[(CLIENT, 8080)]),
    "no traffic was measured": case_with(ban(EDGE), is_called=False),
    "it is a response": case_with(ban(EDGE, seconds=120)),
    "another rule blocks it too": case_with(ban(EDGE), change("tcp dport 8080 drop", seconds=120)),
    "the probe would refuse": case_with(ban(EDGE, undo={"obstacle": "It is too old."})),
    "it concerns no allowed service": case_with(ban(EDGE, undo={"services": []})),
}


@pytest.mark.parametrize("name", UNJUSTIFIED)
def test_nothing_is_opened_without_measured_traffic_that_the_fix_would_let_pass(name):
    assert texts(proposed(UNJUSTIFIED[name])) == []
    assert offered_to_model(UNJUSTIFIED[name], "app") == []


def test_a_host_that_does_not_allow_the_action_gets_only_a_command():
    case = case_with(ban(EDGE) | {"undo": None}, allows=())
    answer = diagnosis.examine(case).diagnosis
    assert answer.cause.defect.command.startswith("sudo nft delete element")
    assert "restore_firewall" not in answer.model_dump_json()
    assert texts(proposed(case)) == []
