"""The first screen of an incident, and the answers to questions about it."""

from dataclasses import replace

import pytest

from incident_commander.core.settings import RECORDINGS
from incident_commander.core.telemetry import AlertTrace, Change, MetricTrace, Snapshot, Window
from incident_commander.demo.replay.recording import load_recording
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.pages.incident.overview import describe_symptom
from incident_commander.web.views.pages.incident.page import build_incident_tab
from incident_commander.web.views.pages.incident.plots import draw_incident_plots
from incident_commander.web.views.pages.incident.questions import search_incident_facts
from incident_commander.web.views.pages.topology import build_topology_view
from incident_commander.web.views.reports.figure import build_postmortem_figure
from tests.core.store.databases import alert
from tests.core.story.ledgers import BEGAN, DATABASE, OPENED, RELEASE, Ledger
from tests.web.ui import story


@pytest.fixture(scope="module")
def leak():
    recordings = map(load_recording, sorted(RECORDINGS.glob("memory*")))
    return IncidentData.of_recording(
        "recording-leak", next(each for each in recordings if each.report.status == "resolved")
    )


def test_the_first_plot_and_the_end_of_the_path_are_at_the_cause(leak):
    view, cause = build_incident_tab(leak, "now", story.RULE), leak.record.diagnosis.cause
    assert view.plots[0].title.startswith(f"{cause.service} memory")
    assert [mark.text for mark in view.plots[0].marks] == ["alert", "fix"]
    assert view.plots[0].bands[0].name.startswith("usual ")
    assert (view.topology.path[-1].name, view.topology.path[-1].role) == (cause.service, "cause")


def test_the_alerts_signal_is_plotted_first_with_its_threshold(leak):
    trace = leak.snapshot.traces[0].updated({"metric": "Leak", "service": "orders", "unit": "percent"})
    snapshot = leak.snapshot.updated({"alert": AlertTrace(name="Leak", key="1", trace=trace, threshold=95)})
    first, *others = draw_incident_plots(leak.record, snapshot)
    assert (first.title, first.bands[-1].name) == ("Alert Leak: orders", "threshold 95%")
    assert ([curve.tone for curve in first.curves], len(others)) == (["ours", "limit"], len(snapshot.traces))


def test_a_point_in_time_is_not_plotted_as_a_duration(leak):
    started = leak.snapshot.traces[0].updated({"unit": "seconds", "values": (1.8e9, 1.8e9 + 60)})
    assert draw_incident_plots(leak.record, leak.snapshot.updated({"traces": (started,)})) == ()


def test_values_that_differ_only_by_a_rounding_error_can_be_plotted(leak):
    steady = leak.snapshot.traces[0].updated({"values": (0.3, 0.1 + 0.2) * 60})
    (plot,) = draw_incident_plots(leak.record, leak.snapshot.updated({"traces": (steady,)}))
    assert plot.value_ticks[0].text != plot.value_ticks[-1].text


def test_services_that_call_each_other_are_drawn_once(leak):
    cause = leak.record.diagnosis.cause.service
    assert [node.name for node in build_topology_view(leak.record, [(cause, "peer"), ("peer", cause)]).path] == [
        "peer",
        cause,
    ]


def test_a_question_gets_the_evidence_or_is_told_that_there_is_none(leak):
    assert search_incident_facts("Why?", leak).facts[0].text.startswith("Cause. Likely: accounts has run out of memory")
    assert search_incident_facts("is it raining", leak).facts == ()


def test_no_deploy_is_only_said_of_a_time_that_was_read(leak):
    assert search_incident_facts("did payments deploy today?", leak).text.startswith("This is not known")
    deploy = Change(at=story.at(5), service="payments", kind="deploy", reference="v42", summary="new client")
    read = {"window": Window(start=story.at(0), end=story.at(60)), "changes": (deploy,), "all_changes": True}
    data = replace(leak, snapshot=leak.snapshot.updated(read))
    (fact,) = search_incident_facts("Did Payments deploy today?", data).facts
    assert (fact.text[:22], fact.href) == ("Deploy v42 of payments", "/ops/incidents/recording-leak?tab=evidence")
    assert search_incident_facts("was checkout released?", data).text.startswith(
        "No change to checkout was recorded from"
    )


@pytest.mark.parametrize(
    ("services", "title"),
    [
        (("cart", "gateway"), "gateway error ratio"),
        (("cart", "checkout"), "checkout error ratio (the likely cause is in checkout)"),
        (("mail", "cart"), "cart error ratio (cart also has an alert)"),
    ],
)
def test_the_first_plot_is_about_the_service_of_the_title_or_says_why_it_is_not(services, title):
    incident = OPENED.updated({"title": "HighErrorRatio on gateway", "services": ("gateway", "cart")})
    snapshot = Snapshot(traces=tuple(sample_trace(service, "error_ratio") for service in services))
    assert draw_incident_plots(Ledger(incident).diagnose(RELEASE).record, snapshot)[0].title == title


def test_the_plot_of_another_alert_than_that_of_the_title_says_so():
    record = Ledger(OPENED.updated({"services": ("checkout", "cart")})).record
    snapshot = Snapshot(alert=AlertTrace(name="Errors", key="1", trace=sample_trace("cart", "error_ratio")))
    (plot,) = draw_incident_plots(record, snapshot)
    assert plot.title == "Alert Errors: cart error ratio (another alert of this incident)"


def test_the_evidence_of_a_rejected_diagnosis_is_not_plotted():
    snapshot = Snapshot(traces=(sample_trace("orders-db", "disk_used_ratio"), sample_trace("checkout", "error_ratio")))
    ledger = Ledger().diagnose(DATABASE)
    assert build_postmortem_figure(ledger.record, snapshot).title.startswith("orders-db")
    record = ledger.label("payments", "bad_config").record
    assert build_postmortem_figure(record, snapshot).title.startswith("checkout error ratio")
    assert [plot.title for plot in draw_incident_plots(record, snapshot)] == ["checkout error ratio"]


def sample_trace(service, metric):
    return MetricTrace(service=service, metric=metric, unit="ratio", start=BEGAN, interval_seconds=15, values=(0, 0.3))


def test_cleared_alerts_are_quoted_as_they_fired(leak):
    fired, ledger = alert().updated({"annotations": {"summary": "9 errors are too many."}}), Ledger()
    ledger.write("alert.grouped", {"fingerprint": fired.fingerprint, "alert": fired})
    cleared = fired.updated({"status": "resolved", "annotations": {"summary": "0 errors are not too many."}})
    data = replace(leak, record=ledger.record, alerts=(cleared,), counts={})
    assert describe_symptom(data) == "The alerts have cleared. They reported: 9 errors are too many."


def test_after_the_alerts_have_cleared_only_the_one_in_the_title_is_quoted(leak):
    earlier = alert().updated(
        {"name": "SlowPages", "status": "resolved", "annotations": {"summary": "Pages are slow."}}
    )
    named = earlier.updated({"name": "InstanceDown", "fingerprint": "f" * 16, "annotations": {}})
    record = Ledger().record
    record = replace(record, incident=record.incident.updated({"title": f"InstanceDown on {named.service}"}))
    assert (
        describe_symptom(replace(leak, record=record, alerts=(earlier, named), counts={})) == "The alerts have cleared."
    )
