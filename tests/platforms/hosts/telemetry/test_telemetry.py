import json
from datetime import timedelta
from functools import partial
from types import SimpleNamespace

from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.diagnosis.risk import HISTORY
from incident_commander.core.telemetry import LogRecord, MetricSeries, Suspect, Window
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.diagnosis.meaning import infer_metric_measure
from incident_commander.incidents.collecting.observe import has_telemetry
from incident_commander.incidents.model.wider_telemetry import WiderTelemetry
from incident_commander.incidents.risks.assessing import assess_capacities
from incident_commander.llm.investigation.briefing.overview import build_incident_overview
from incident_commander.platforms.hosts.telemetry.series import build_host_details
from incident_commander.web.setup.coverage import coverage_of

from .fleets import NOW, Host, System, T, chunk, unit

LOG = ("shop", "/var/log/shop.log")


def host_with(lines=None, **report):
    return Host("web1", "10.0.0.1", {"services": [unit("shop"), unit("rsyslog")], **report}, lines or {})


def lines_in(seen):
    return [(round(T - each.at.timestamp()), each.service, each.level, each.message) for each in seen.logs]


async def test_hosts_count_as_telemetry_and_an_answer_is_reused_by_the_next_stage():
    host = host_with({LOG: [chunk(60, 30, "started")]})
    system = System(host)

    await system.observed("shop")
    (covered,) = coverage_of(await system.observed("shop")).services

    assert set(covered.read) == {"cpu", "memory", "logs"}
    assert has_telemetry(system.environment)
    assert [each["operation"] for each in host.requests] == ["report", "logs"]


async def test_the_missing_data_begins_with_an_alerting_service_that_has_no_log_lines():
    reason = "no log lines of the alerting service shop were found"
    silent = await System(host_with()).observed("shop")
    logging = await System(host_with({LOG: [chunk(60, 30, "started")]})).observed("shop")

    assert describe_missing_data(Diagnosis(verdict="inconclusive", gaps=silent.gaps[::-1])).startswith(
        f"Missing data: {reason}"
    )
    (unmonitored,) = [part for part in build_incident_overview(silent, {}).sections if part.name == "not monitored"]
    assert unmonitored.lines[0] == f"logs: {reason}"
    assert reason not in [gap.reason for gap in logging.gaps]


async def test_lines_are_read_in_the_zone_of_the_host_or_of_the_program_or_else_dated_by_their_chunk():
    logs = {
        LOG: [chunk(120, 60, "2026-03-02 12:58:30 ERROR in local time"), chunk(60, 10, "panic: no time of its own")],
        ("shop", "/var/log/utc.log"): [chunk(60, 10, "2026-03-02 11:59:20 WARN in UTC", line_count=9)],
    }

    seen = await System(host_with(logs, utc_offset_seconds=3600)).observed("shop")

    assert [(ago, message) for ago, _, _, message in lines_in(seen)] == [
        (90, "ERROR in local time"),
        (40, "WARN in UTC"),
        (10, "panic: no time of its own"),
    ]
    assert [each.is_sampled for each in seen.logs] == [False, True, False]


async def test_syslog_lines_go_to_the_service_in_their_tag_and_no_line_is_read_twice():
    journal = json.dumps({"__REALTIME_TIMESTAMP": str(int((T - 40) * 1e6)), "PRIORITY": "3", "MESSAGE": "it broke"})
    syslog = ("Mar  2 11:59:20 web1 shop[7]: it broke", "Mar  2 11:59:25 web1 CRON[9]: a job")
    logs = {
        ("shop", "journal:shop"): [chunk(60, 0, journal)],
        ("rsyslog", "/var/log/syslog"): [chunk(60, 10, *syslog, "Mar  2 11:59:30 web1 shop/smtp[8]: error: no route")],
        LOG: [chunk(60, 10, "2026-03-02 11:59:40 ERROR also in Loki")],
    }
    stored = LogRecord(NOW - timedelta(seconds=19), "shop", "ERROR", "2026-03-02 11:59:40 ERROR also in Loki")

    seen = await System(host_with(logs), logs=(stored,)).observed("shop")

    assert lines_in(seen) == [
        (40, "shop", "ERROR", "shop: it broke"),
        (30, "shop", "ERROR", "shop/smtp: error: no route"),
        (19, "shop", "ERROR", stored.message),
    ]


def has_message_among(messages, line):
    return line.message in messages


async def test_a_search_is_applied_before_the_lines_are_sampled():
    system = System(host_with({LOG: [chunk(60, 10, *(f"2026-03-02 11:59:20 INFO id={n}" for n in range(2400)))]}))
    seen = await system.observed("shop")
    wanted = {f"INFO id={number}" for number in range(550, 558)}

    searching = system.environment.hosts.apply_search(partial(has_message_among, wanted))
    found = await searching.logs(seen.hosts, ["shop"], seen.window)

    assert wanted <= {each.message for each in found if not each.is_sampled}
    assert await system.environment.hosts.logs(seen.hosts, ["shop"], seen.window) == seen.logs


async def test_a_follow_up_asks_only_for_new_lines_and_a_small_answer_holds_few_logs():
    host = host_with({("shop", f"/var/log/{number}.log"): [chunk(900, 840, f"line {number}")] for number in range(5)})
    system = System(host)
    await system.observed("shop")
    host.requests.clear()
    host.lines["shop", "/var/log/0.log"].append(chunk(0, -50, "a later line"))
    system.advance(60)

    seen = await system.observed("shop")

    asked = [each for each in host.requests if each["operation"] == "logs"]
    assert [(len(each["logs"]), T - each["start"]) for each in asked] == [(3, 60), (2, 60)]
    assert len(seen.logs) == 6


async def test_a_log_that_the_host_does_not_allow_is_a_gap_with_its_remedy():
    host = host_with(logs=[{"name": "/srv/shop/app.log", "service": "shop", "is_allowed": False}])

    (gap,) = [each for each in (await System(host).observed("shop")).gaps if each.signal == "logs"]

    assert gap.reason == "/srv/shop/app.log on web1 could not be read: the host does not allow it"
    assert "`logs` under [read]" in gap.remedy


async def test_changes_are_on_the_clock_of_the_server_and_hold_no_content():
    ahead = T + 600
    edit = {"subject": "/etc/shop/app.conf", "at": ahead - 90, "what": "content", "services": ["shop"], "diff": "+x"}
    package = {"subject": "libssl3", "at": ahead - 80, "manager": "dpkg", "before": "3.0", "now": "3.1"}
    rule = {"subject": "r", "what": "added", "tool": "nft", "table": "inet f", "chain": "input", "text": "drop"}
    host = host_with(
        {LOG: [chunk(-540, -590, "2026-03-02 12:09:30 ERROR it broke")]},
        file_changes=[edit, edit | {"at": ahead - 10, "is_by_probe": True}],
        package_changes=[package],
        firewall_changes=[rule | {"at": ahead, "after": ahead - 30}],
    )
    host.now = ahead

    seen = await System(host).observed("shop")

    assert [(T - each.at.timestamp(), each.service, each.summary) for each in seen.changes] == [
        (90, "shop", "/etc/shop/app.conf was changed on web1"),
        (80, "web1", "Packages were changed on web1: libssl3 went from 3.0 to 3.1"),
        (30, "web1", 'The firewall of web1 was changed: "drop" was added in the chain input'),
    ]
    assert [T - change.latest.timestamp() for change in seen.changes] == [90, 80, 0], "the last one has only a range"
    assert {(each.kind, each.source, each.detail) for each in seen.changes} == {("config", "the probe on web1", "")}
    assert seen.changes[0].reference == seen.hosts[0].report.file_changes[0].reference_on("web1")
    assert lines_in(seen) == [(30, "shop", "ERROR", "ERROR it broke")]


async def test_samples_become_series_that_are_understood_unless_another_source_has_them():
    samples = [[T - 60 * ago, 600 - 30 * ago, 1e8, 1000 - 90 * ago, 1, 4, 0, 0] for ago in range(10, 0, -1)]
    seen = await System(host_with(services=[unit("shop", samples=samples, open_files_limit=1024)])).observed("shop")
    series = {each.metric: each for each in (*seen.discovered, *seen.constant)}
    known = [MetricSeries("shop", "cpu_cores", "count", *[series["process_open_fds"].timestamps] * 2)]

    others = build_host_details(seen.hosts, [Suspect("shop")], seen.window, known).discovered

    assert set(series["process_cpu_seconds_total"].values) == {0.5}
    assert {each.metric: infer_metric_measure(each.metric).kind for each in others} == {
        "process_open_fds": "usage",
        "process_max_fds": "limit",
    }


async def test_a_filling_disk_and_an_expiring_certificate_are_risks():
    samples = [[T - 3600 * ago, 9e9 - 5e7 * ago, 10] for ago in range(120, -1, -1)]
    disk = {"mount": "/srv", "size_bytes": 10**10, "inodes": 1000, "samples": samples}
    certificate = {"path": "/etc/shop/site.crt", "services": ["shop"], "expires_at": T + 2 * 86_400}
    (port,) = System(host_with(disks=[disk], certificates=[certificate])).environment.capacities
    window = Window(start=NOW - HISTORY, end=NOW)

    found = (await port.capacities(window, 10)).found

    risks = [each.risk for each in assess_capacities(found, {}, NOW, ()).values()]
    assert [(each.service, each.kind, each.name) for each in risks] == [
        ("web1", "disk", "/srv"),
        ("shop", "expiry", "/etc/shop/site.crt"),
    ]
    assert [each.id for each in await port.capacities_of((risks[0].locator,), window)] == [risks[0].id]


async def test_a_model_can_read_earlier_lines_and_changes_of_the_same_hosts():
    edit = {"subject": "/etc/shop/app.conf", "at": T - 7000, "what": "content", "services": ["shop"]}
    system = System(host_with({LOG: [chunk(7000, 6940, "earlier"), chunk(60, 30, "lately")]}, file_changes=[edit]))
    seen = await system.observed("shop")
    wider = WiderTelemetry(SimpleNamespace(observations=seen, alerts=()), system.environment)
    earlier = Window(start=NOW - timedelta(hours=3), end=seen.window.start)

    logs, changes = [await wider.read(signal, "shop", earlier) for signal in ("logs", "changes")]

    assert wider.signals == {"logs", "changes"}
    assert (len(seen.logs), seen.changes) == (1, ())
    assert [each.message for each in logs.logs] == ["earlier", "lately"]
    assert [each.files for each in changes.changes] == [("/etc/shop/app.conf",)]
