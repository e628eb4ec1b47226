"""The Investigate tab does not present unread, sampled or hidden telemetry as absent, and its counts match its rows."""

from dataclasses import replace

from incident_commander.web.views.investigate.tab import build_investigate_view

from .sample import SUMMARY, log, metric, period, trace
from .test_tab import address_of, data_of, tab


def with_items(*items, **fields):
    return SUMMARY.updated({"items": (*SUMMARY.items, *items), **fields})


def seen_by(within, summary=SUMMARY, **query):
    """The tab of a public incident of `db`, for a reader who has a role for some services."""
    data = data_of(services=("db",), public=True).with_summary(summary.updated({"gaps": ()}), within)
    return build_investigate_view(data, replace(address_of(**query), within=within))


def test_the_time_that_a_live_query_adds_is_marked_in_the_rows_that_were_not_read_again():
    assert not any(row.unread for row in (*tab().logs.rows, *tab().metrics.rows))

    summary = with_items(metric("later", "db", 1, 1, trace=trace([1] * 41)), queried=("later",))
    view = tab(summary)
    rows = {row.id: row for row in (*view.alerts.rows, *view.logs.rows, *view.metrics.rows)}
    assert rows.pop("later").unread == ()
    assert {(each.left, each.width) for row in rows.values() for each in row.unread} == {(50, 50)}
    assert all(row.unread[0].text.startswith("Nothing was read for this row after 12:05:00") for row in rows.values())

    later = tab(summary, item="disk", **period(25, 35))
    (row,) = later.logs.rows
    assert (row.figures, row.unread[0].left, row.unread[0].width) == ("not read in this range", 0, 100)
    assert "read only by live queries" in later.notices[0]


def test_a_metric_that_is_no_longer_reported_is_not_marked_as_unread():
    view = tab(with_items(metric("gone", "db", 1, 0, trace=trace([1] * 14))))
    assert [row.unread for row in view.metrics.rows if row.id == "gone"] == [()]


def test_every_count_of_a_sampled_pattern_is_a_lower_bound():
    summary = SUMMARY.updated({"items": (log("busy", "db", "busy", range(14, 20), is_sampled=True),)})
    (row,) = tab(summary).logs.rows
    assert row.figures == "at least 60 lines"
    assert "Before the problem: no sampled lines. Since the problem began: at least 60 lines." in row.notes
    assert row.plot.label.endswith("The highest has at least 10 lines.")
    assert set(row.plot.readings.split("|")) == {"no sampled lines", "at least 10 lines"}
    assert tab(summary, **period(14, 16)).logs.rows[0].figures == "at least 20 lines in this range"


def test_a_visitor_of_a_public_incident_is_told_what_they_have_no_access_to():
    view = seen_by(())
    assert view.logs.note == "You do not have access to the logs of this incident."
    assert view.changes.note == (
        "No deployment or restart is known for the services that you can see. "
        "You do not have access to the changes of other services."
    )
    assert view.overview.normal == "No service that you can see is known to be healthy."

    quiet = SUMMARY.updated({"items": (SUMMARY.item("disk"), SUMMARY.item("threads"))})
    abnormal = seen_by((), quiet).overview.abnormal
    assert abnormal == "Something is abnormal in db, but nothing that you have access to shows it."


def test_a_reader_of_some_services_is_told_that_the_others_are_hidden():
    assert seen_by(("db",), q="refused").logs.note.endswith("You do not have access to the logs of other services.")
    assert "access" not in seen_by(("db",), service="db", q="refused").logs.note
    other = seen_by(("db",), service="web")
    for signal in ("changes", "logs", "metrics"):
        assert getattr(other, signal).note == f"You do not have access to the {signal} of the selected service."


def test_the_top_line_counts_the_changed_rows_including_the_slight_changes():
    slight = [metric(f"slight_{number}", "mail", 10, 11, weight=0.02) for number in range(4)]
    view = tab(with_items(*slight))
    assert (len(view.metrics.rows), len(view.logs.rows), len(view.facts.rows)) == (6, 2, 1)
    assert view.overview.abnormal == (
        "6 metrics, 2 log patterns and 1 finding, with the clearest changes in db, web and cache."
    )
    assert tab(SUMMARY.updated({"items": (SUMMARY.item("errors"), *slight)})).overview.abnormal == (
        "A problem was reported for web, but no other metric or log pattern stands out. "
        "There are slight changes in 4 metrics."
    )


def test_the_normal_line_is_marked_as_good_only_if_a_service_is_healthy():
    assert tab(SUMMARY.updated({"gaps": ()})).overview.has_healthy
    assert not tab(SUMMARY.updated({"services": SUMMARY.services[:2]})).overview.has_healthy
