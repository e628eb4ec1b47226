"""The lab's machines: what it infers about them, and how a replay answers for their probes."""

import asyncio
import dataclasses
from datetime import UTC, datetime
from pathlib import Path
from signal import SIGHUP

import pytest

from incident_commander.core.hosts import HostReport, LogsAnswer
from incident_commander.core.telemetry import Window
from incident_commander.platforms.hosts.client import fleet
from incident_commander.platforms.hosts.client.client import ProbeClient, ProbeFailed

from . import archive, systems
from .connected import staged
from .description import Program
from .machines.known_programs import check_command, reload_method
from .machines.machine import Machine
from .machines.placement import own_machines, place
from .machines.view import has_rule, list_own_rules
from .recording import Json, Recording
from .replay import exported, replay
from .toy import ALERTED, LOG, OFF, ON, START, toy_recording, toy_system


def _report(at: int) -> Json:
    is_down = ON < at <= OFF
    stock = {"name": "stock", "kind": "listed", "state": "stopped" if is_down else "running", "is_listed": True}
    return {
        "hostname": "stock-1",
        "sampled_at": at,
        "first_sampled_at": START,
        "samples": [[at, 1000, 0.5]],
        "services": [stock | {"allows": ["restart"], "samples": [[at, 1, 1, 1, int(not is_down), 1, 0, 0]]}],
        "disks": [],
        "logs": [{"name": LOG, "service": "stock", "is_allowed": True}] * (at > ON),
        "service_events": [{"subject": "stock", "what": "stopped", "at": ON + 15, "after": ON}] * (at > ON),
        **{f"{kind}_changes": [] for kind in ("file", "package", "firewall")},
        "host_events": [],
    }


def _with_probe() -> Recording:
    times = [*range(START, ON, 60), *range(ON + 15, OFF + 75, 15)]
    return dataclasses.replace(toy_recording(), reports={"stock-1": [_report(at) for at in times]})


def _time(seconds: float) -> datetime:
    return datetime.fromtimestamp(seconds, UTC)


def test_a_replayed_probe_answers_as_of_the_simulated_time(tmp_path: Path) -> None:
    async def ask() -> tuple[HostReport, HostReport, LogsAnswer]:
        async with staged(toy_system(tmp_path), _with_probe(), ON - 1) as scene:
            assert scene.settings.topology_file is None
            probe: ProbeClient = (await fleet.load_fleet(scene.settings).hosts())[0].probe
            before = await probe.report(_time(START))
            scene.move_to(ON + 35)
            request = {"token": "a" * 16, "service": "stock", "expires_at": OFF, "dry_run": False}
            with pytest.raises(ProbeFailed, match="cannot be changed"):
                await probe.act({"operation": "restart", **request})
            return (
                before,
                await probe.report(_time(ON - 60)),
                await probe.logs([LOG], Window(start=_time(ON), end=_time(OFF))),
            )

    before, during, logs = asyncio.run(ask())
    assert (before.services[0].state, before.service_events, len(before.samples)) == ("running", (), 11)
    assert during.now == _time(ON + 35)
    assert [(each.at - ON, each.processes) for each in during.services[0].samples] == [(-30, 1), (15, 0), (30, 0)]
    assert [len(chunk.lines) for chunk in logs.logs[0].chunks] == [3, 3, 1]


def test_a_recording_with_probes_is_packed_replayed_and_exported(tmp_path: Path) -> None:
    system = toy_system(tmp_path)
    archive.pack(system, [_with_probe()])
    recording = archive.load(system, "crash")
    assert recording.reports == _with_probe().reports
    replayed = asyncio.run(replay(system, recording, until=ALERTED + 5))
    assert replayed.answers
    assert not any(each.of_kind("action.requested") for each in replayed.incidents)
    assert asyncio.run(exported(system, recording))


@pytest.mark.parametrize(
    ("system", "program", "machine"),
    [
        ("registry", "registry2", "app2"),
        ("registry", "redis-exporter", "infra1"),
        ("registry", "load", None),
        ("magazine", "varnishncsa", "edge1"),
        ("ticketshop", "pretix-worker", "worker1"),
        ("webmail", "rsyslog", "mx01"),
        ("webmail", "blackbox-exporter", None),
        ("coldchain", "sensors", None),
    ],
)
def test_a_program_is_placed_on_the_machine_that_its_description_points_to(
    system: str, program: str, machine: str | None
) -> None:
    assert place(systems.named(system), {}).get(program) == machine


def test_another_companys_server_gets_no_probe() -> None:
    assert list(own_machines(systems.named("magazine"))) == ["edge1", "web1", "db1"]


@pytest.mark.parametrize(
    ("program", "check", "reload"),
    [
        (Program("web", "exec nginx -c /etc/web.conf -g 'daemon off;'"), "nginx -t -c /etc/web.conf", SIGHUP),
        (Program("edge", "haproxy -db -f /etc/a.cfg -f /etc/b.cfg"), "haproxy -c -f /etc/a.cfg -f /etc/b.cfg", None),
        (Program("pool", "pgpool -u postgres -f /etc/nginx"), None, None),
        (Program("web", "nginx", check="own check", reload="own reload"), "own check", "own reload"),
    ],
)
def test_a_well_known_program_gets_its_usual_check_and_reload(program: Program, check: str, reload: object) -> None:
    assert (check_command(program), reload_method(program)) == (check, reload)


@pytest.mark.parametrize(
    ("rule", "owners"),
    [
        ("ip saddr 10.0.0.1 ip daddr 10.0.0.12 drop # handle 80", ["db"]),
        ("tcp dport 80 drop # handle 2", ["web"]),
        ("chain input { # handle 80", ["web", "db"]),
    ],
)
def test_a_firewall_rule_belongs_to_the_machine_that_it_names(rule: str, owners: list[str]) -> None:
    machines = [Machine("web", "10.0.0.1", [], [80], [], []), Machine("db", "10.0.0.12", [], [5432], [], [])]
    assert [each.name for each in machines if has_rule(each, rule, machines)] == owners


def test_a_chain_belongs_to_the_machine_that_jumps_to_it_whichever_clients_it_names() -> None:
    web, db = Machine("web", "10.0.0.1", [], [80], [], []), Machine("db", "10.0.0.12", [], [5432], [], [])
    clients = ["chain clients { # handle 1", "ip saddr 10.0.0.1 accept # handle 3", "reject # handle 4", "}"]
    lines = [*clients, "chain input { # handle 2", "ip daddr 10.0.0.12 jump clients # handle 5", "}"]
    assert list_own_rules(db, lines, [web, db]) == lines
    assert list_own_rules(web, lines, [web, db]) == [lines[0], "}", lines[4], "}"]
