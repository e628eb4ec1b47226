"""The Investigate tab shows what the address selects, and never presents unread telemetry as normal."""

from dataclasses import replace
from typing import get_args
from urllib.parse import parse_qsl
from zoneinfo import ZoneInfo

import pytest

from incident_commander.core.diagnosis.telemetry_summary import (
    EventKind,
    FactOrigin,
    ServiceSummary,
    build_summary_item_id,
)
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import AlertSignal, Gap, Snapshot
from incident_commander.core.texts.reader_zone import use_reader_zone
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.telemetry.unconfigured import build_live_environment
from incident_commander.web.views.investigate.axis import Axis
from incident_commander.web.views.investigate.clues import build_clue_rows
from incident_commander.web.views.investigate.excerpts import extract_log_excerpt
from incident_commander.web.views.investigate.plots import draw_line_plot
from incident_commander.web.views.investigate.rows import EVENT_NAMES, ORIGIN_NAMES
from incident_commander.web.views.investigate.selection import InvestigateSelection
from incident_commander.web.views.investigate.tab import build_investigate_view
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.incident.data import IncidentData
from tests.core.store.databases import alert, incident
from tests.web.ui import story

from .sample import FULL_DISK, INCONCLUSIVE, SUMMARY, log, metric, period, trace


def data_of(summary=SUMMARY, diagnosis=INCONCLUSIVE, status="escalated", **fields) -> IncidentData:
    events = story.events(("diagnosis.made", "diagnosis", story.json(diagnosis), 70.0))
    record = IncidentRecord(incident(status=status, **fields), events)
    return IncidentData("inc-1", record, (), Snapshot(), "needs_you", summary=summary)


def address_of(**query) -> PageAddress:
    return PageAddress.of("/ops/incidents/inc-1", {"tab": "investigate", **query})


def tab(summary=SUMMARY, **query):
    return build_investigate_view(data_of(summary), address_of(**query))


def follow(href: str, summary=SUMMARY):
    return tab(summary, **dict(parse_qsl(href.removeprefix("?"))))


def ids(*lanes) -> list[str]:
    return [row.id for lane in lanes for row in lane.rows]


def everything(view) -> list[str]:
    return ids(view.alerts, view.changes, view.facts, view.logs, view.metrics)


def test_the_tab_opens_with_what_changed_and_the_rest_is_one_click_away():
    view = tab()
    assert everything(view) == ["errors", "release", "stopped", "disk", "refused", "disk_used", "latency"]
    assert view.alerts.rows[0].figures == "0 → 30, threshold 5"
    assert (view.axis.onset, view.axis.alert, view.changes.markers[0].at) == (70, 75, 25)
    assert (view.logs.more, view.metrics.more) == ("Show 1 more", "Show 2 more")
    assert ids(follow(view.logs.more_href).logs) == ["disk", "refused", "served"]
    assert view.logs.rows[0].lines[0].text == FULL_DISK
    assert "5 of the 900 series and 3 of the 290 log lines" in view.coverage


def test_the_overview_puts_failures_before_sources_that_are_not_connected():
    overview = tab().overview
    assert overview.abnormal == "2 metrics, 2 log patterns and 1 finding in db, web and cache."
    assert overview.normal == "Nothing stands out in what was read from mail."
    assert overview.unread == "The log server timed out. No telemetry from search. No source is connected for traces."


def test_logs_that_could_not_be_read_do_not_look_quiet():
    without_logs = SUMMARY.updated({"items": tuple(each for each in SUMMARY.items if each.kind != "log")})
    assert tab(without_logs).logs.note.startswith("Not all logs could be read: the log server timed out.")
    assert tab(service="mail").logs.note.endswith("No logs were collected from mail.")


def test_an_empty_search_says_whose_logs_were_read_and_whose_were_never_collected():
    summary = SUMMARY.updated({"gaps": ()})
    assert tab(summary, service="db", q="zebra").logs.note == (
        "The logs of db were read, but nothing stored matches this selection."
    )
    assert tab(summary, q="zebra").logs.note.endswith("No logs were collected from cache, mail and search.")
    assert tab(summary, service="cache").metrics.note == "No metrics were collected from cache."


def test_a_service_without_logs_shows_the_lines_of_others_that_mention_it():
    mention, other = (log(name, "web", f"no answer from {name}:25", range(15, 20)) for name in ("mail", "mail-relay"))
    lane = tab(SUMMARY.updated({"items": (*SUMMARY.items, mention, other)}), service="mail").logs
    assert (ids(lane), lane.note) == (["mail"], "No logs were collected from mail.")


def test_alerts_of_one_rule_show_the_labels_in_which_they_differ():
    alerts = [alert().updated({"labels": {"job": "broker", "queue": queue}}) for queue in ("mail", "orders")]
    items = (
        metric("LongQueue", "web", 0, 9, id=build_summary_item_id("alert", AlertSignal.of(each).key), alert="LongQueue")
        for each in alerts
    )
    data = replace(data_of(SUMMARY.updated({"items": tuple(items)})), alerts=tuple(alerts))
    rows = build_investigate_view(data, address_of()).alerts.rows
    assert [(row.badge, row.title, row.labels, row.plot.area) for row in rows] == [
        ("Alert", "LongQueue", "queue=mail", ""),
        ("Same alert", "", "queue=orders", ""),
    ]


def test_abnormal_services_and_hosts_that_are_not_on_the_map_are_listed_apart():
    more = (ServiceSummary(name="web1", state="normal", is_machine=True), ServiceSummary(name="smtp", state="abnormal"))
    found = tab(SUMMARY.updated({"services": (*SUMMARY.services, *more)})).services
    groups = (found.troubled, found.others, found.hosts)
    assert [[each.name for each in group] for group in groups] == [["smtp"], ["mail"], ["web1"]]


def test_the_topology_is_not_called_missing_when_the_map_shows_calls():
    gap = Gap(signal="topology", reason="no metrics about calls", remedy="add some", has_no_source=True)
    summary = SUMMARY.updated({"gaps": (gap,)})
    assert "topology" not in tab(summary).overview.unread
    assert "topology" in tab(summary.updated({"calls": ()})).overview.unread


@pytest.mark.parametrize(
    ("line", "search", "quoted"),
    [
        ("2026-01-01T10:00:00.123Z [error] the disk is full", "", "the disk is full"),
        ("ERROR job 3deb5f4f-e16d-4537-8df4-c9a1305418e3 failed", "", "job 3deb…18e3 failed"),
        (
            "upload" + " to a host" * 30 + ": timeout",
            "",
            "upload to a host to … a host to a host to a host: timeout",
        ),
        (
            "bye" + " tls=N" * 30 + ' lr="535 Authentication failed" time=5',
            "",
            'bye tls=N tls=N tls=N … lr="535 Authentication failed" …',
        ),
        ("Caused by: timed out" + " in frame" * 30, "", "Caused by: timed out in frame in frame in frame in frame …"),
        ("job 3deb5f4f-e16d-4537-8df4-c9a1305418e3 failed", "e16d", "job 3deb5f4f-e16d-4537-8df4-c9a1305418e3 failed"),
    ],
)
def test_an_excerpt_keeps_the_telling_part_of_a_line(line, search, quoted):
    assert extract_log_excerpt(line, 60, search) == quoted


def test_each_of_the_first_three_clues_leads_to_its_row_whatever_the_filters_are():
    clues = build_clue_rows(SUMMARY, InvestigateSelection.of(address_of(service="mail", q="nothing", **period(1, 3))))
    assert [each.text for each in clues] == [
        "A disk of db is full",
        "Deployment in web",
        "latency of web went from 10 to 900",
    ]
    for clue in clues:
        view = follow(clue.href)
        assert (view.focused, everything(view)) == (clue.id, ["errors", clue.id])


def test_a_service_includes_the_items_that_point_at_it_and_is_deselected_by_a_second_click():
    (db,) = (each for each in tab().services.drawn if each.name == "db")
    view = follow(db.href)
    assert everything(view) == ["errors", "disk", "refused", "disk_used"]
    assert view.changes.note == "Nothing that is stored matches this selection."
    (selected,) = (each for each in view.services.drawn if each.is_selected)
    assert follow(selected.href) == follow(view.filters[0].href) == tab()


def test_a_time_range_keeps_what_happened_in_it_and_counts_its_lines():
    view = tab(**period(11, 15))
    assert everything(view) == ["errors", "disk", "disk_used", "latency"]
    assert (view.logs.rows[0].figures, view.filters[0].label) == ("10 lines in this range", "11:56:00 to 12:00:00 UTC")
    assert everything(tab(**period(4, 6))) == ["errors", "release"]


def test_a_time_range_finds_a_change_that_the_summary_considers_normal():
    spike = metric("restarts", "mail", 0, 0, trace=trace([0] * 8 + [7, 7] + [0] * 11))
    summary = SUMMARY.updated({"items": (*SUMMARY.items, spike)})
    assert "restarts" not in ids(tab(summary).metrics)
    assert [(row.id, row.figures) for row in tab(summary, **period(8, 10)).metrics.rows] == [("restarts", "0 → 7")]


@pytest.mark.parametrize(
    ("search", "found"),
    [
        ("SPACE left", ["disk"]),
        ("space refused", []),
        ("space|served", ["disk", "served"]),
        ("web 42 error", ["refused"]),
    ],
)
def test_the_log_search_needs_all_words_of_one_alternative(search, found):
    assert ids(tab(q=search).logs) == found


def test_a_row_quotes_the_part_of_a_long_line_that_the_search_found():
    assert tab(q="end<").logs.rows[0].quote.endswith("path/end</b>")


def test_every_kind_of_event_and_finding_has_a_name():
    assert (set(EVENT_NAMES), set(ORIGIN_NAMES)) == (set(get_args(EventKind)), set(get_args(FactOrigin)))


def test_a_metric_that_was_found_and_added_stays_among_the_plots():
    (found,) = tab(find="mail queue").metrics.rows
    added = dict(parse_qsl(found.add_href[1:]))["metric"]
    (row,) = (row for row in tab(metric=added, service="db").metrics.rows if row.is_added)
    assert row.id == "queue_length"
    assert "queue_length" not in ids(follow(row.add_href).metrics)


def test_twelve_different_metrics_are_chosen_by_weight_and_shown_in_the_order_in_which_they_began():
    repeats = (metric(f"copy{n}", f"host{n}", 1, 9).updated({"name": f"load on host{n}"}) for n in range(9))
    others = (metric(f"m{minute}", "db", 1, 9, minute) for minute in range(13, 0, -1))
    summary = SUMMARY.updated({"items": (*repeats, *others)})
    assert ids(tab(summary).metrics) == [*(f"m{minute}" for minute in range(4, 14)), "copy0", "copy1"]
    assert "m1" in ids(tab(summary, open="m1").metrics)


def test_a_plot_is_broken_where_values_are_missing_and_the_cursor_shows_none_there():
    plot = draw_line_plot(trace([0.5, 0.5, None, 1.0], "ratio"), Axis.of(SUMMARY))
    assert (plot.line, plot.readings, plot.step) == ("M0 50L50 50h0M150 0h0", "50%|50%||100%", 5)


def test_times_are_in_the_readers_zone():
    with use_reader_zone(ZoneInfo("Asia/Kathmandu")):
        view = tab()
    assert (view.axis.zone, view.axis.ticks[0].text, view.logs.rows[0].began) == ("Asia/Kathmandu", "17:30", "17:44:00")


@pytest.mark.parametrize(
    "query",
    [
        {"from": "soon", "to": "5"},
        {"from": "9", "to": "3"},
        {"from": "1"},
        {"from": "²", "to": "9" * 5000},
        {"item": "<script>", "metric": ",,a b,", "more": "all", "open": "é", "other": "1"},
    ],
)
def test_bad_parameters_are_dropped(query):
    assert address_of(**query) == address_of()


def test_a_link_to_something_that_is_not_stored_says_so():
    view = tab(item="gone", **period(100, 200))
    assert (view.focused, view.filters, len(view.notices)) == ("", (), 2)


def test_only_a_web_address_becomes_a_link_to_the_source():
    summary = SUMMARY.updated({"items": (SUMMARY.items[1], SUMMARY.items[3].updated({"link": "javascript:alert(1)"}))})
    assert [row.link for row in tab(summary).logs.rows] == ["https://logs.example/?q=1", ""]


def test_an_empty_tab_says_why():
    empty, address = SUMMARY.updated({"items": (), "is_partial": True}), address_of()
    blind = replace(data_of(empty), live=build_live_environment(DenyAll()))
    assert build_investigate_view(blind, address).nothing == "There is no telemetry for this incident"
    assert build_investigate_view(data_of(empty, status="open"), address).nothing == "The telemetry is being read"
    assert build_investigate_view(data_of(empty), address).nothing == "No telemetry is stored for this incident"
    limited = replace(address, within=("cart",))
    assert build_investigate_view(data_of(empty), limited).nothing == "You do not have access to this telemetry"
    assert tab(SUMMARY.updated({"is_partial": True})).notices[0].startswith("Only the plots and changes")
    expired = replace(data_of(SUMMARY.updated({"is_partial": True})), has_expired_summary=True)
    assert "of this incident have expired" in build_investigate_view(expired, address).notices[0]


def list_service_states(view):
    services = view.services
    return {row.name: row.state for row in (*services.drawn, *services.troubled, *services.others, *services.hosts)}


def test_a_service_with_a_finding_is_not_also_normal_before_its_summary_is_stored():
    services = tuple(service.updated({"state": "normal", "is_alerting": False}) for service in SUMMARY.services)
    view = tab(SUMMARY.updated({"services": services, "gaps": (), "is_partial": True}))
    assert view.overview.abnormal.endswith("in db, web and cache.")
    assert view.overview.normal == "Nothing stands out in what was read from mail and search."
    assert list_service_states(view)["db"] == "abnormal"


def test_the_service_of_the_cause_is_never_shown_as_normal():
    in_mail = story.DIAGNOSIS.updated({"hypotheses": (story.DIAGNOSIS.hypotheses[0].updated({"service": "mail"}),)})
    view = build_investigate_view(data_of(SUMMARY.updated({"gaps": ()}), in_mail), address_of())
    assert view.cause.headline == "Likely: the connection pool of mail is exhausted."
    assert list_service_states(view)["mail"] == "suspected"
    assert (view.overview.normal, view.overview.has_healthy) == ("No service is known to be healthy.", False)


def test_nothing_gets_a_green_tick_while_a_source_could_not_be_read():
    failed, complete = tab(), tab(SUMMARY.updated({"gaps": ()}))
    assert (list_service_states(failed)["mail"], failed.overview.has_healthy) == ("partly_read", False)
    assert (list_service_states(complete)["mail"], complete.overview.has_healthy) == ("normal", True)


def test_metrics_that_are_shown_are_not_said_to_have_no_source():
    gap = Gap(signal="metrics", reason="no source of metrics is configured", remedy="connect one", has_no_source=True)
    blind = SUMMARY.updated({"gaps": (gap,)})
    assert tab(blind).overview.unread.endswith(
        "To see more metrics, connect a source such as Prometheus or CloudWatch."
    )
    assert tab(blind.updated({"items": ()})).overview.unread.endswith("No source is connected for metrics.")
