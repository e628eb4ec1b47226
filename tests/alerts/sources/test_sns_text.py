"""Plain text that is published to a topic becomes alerts, with labels and a status if Alertmanager wrote it."""

import textwrap

import pytest

from incident_commander.alerts import BadAlert, parse_alertmanager, parse_sns
from incident_commander.alerts.queue_messages import SqsQueue, parse_queued

from .test_cloudwatch import NOW, by_sns, notification, only

LABELS = {"alertname": "HighErrorRate", "path": "a = b", "service": "cart", "severity": "critical"}


def list_alert(labels=LABELS, description="5% fail"):
    pairs = "".join(f" - {name} = {value}\n" for name, value in labels.items())
    return f"Labels:\n{pairs}Annotations:\n - description = {description}\nSource: http://prometheus/graph\n"


def write_message(firing="", resolved=""):
    sections = {"Firing": firing, "Resolved": resolved}
    return "5% fail\n" + "".join(f"\nAlerts {name}:\n{text}\n\n" for name, text in sections.items() if text)


def test_the_default_text_gives_the_same_alert_as_a_webhook():
    alert = only(by_sns(write_message(list_alert())))
    sent = only(parse_alertmanager({"alerts": [{"status": "firing", "labels": LABELS}]}, NOW))
    assert (alert.fingerprint, alert.labels) == (sent.fingerprint, LABELS)
    assert (alert.status, alert.service, alert.severity) == ("firing", "cart", "critical")
    assert (alert.annotations, alert.generator_url) == ({"description": "5% fail"}, "http://prometheus/graph")


@pytest.mark.parametrize("indent", ["", "  "])  # Amazon's version of the template indents the headings.
def test_each_alert_has_the_status_of_its_section(indent):
    web, store = (list_alert(LABELS | {"service": name}) for name in ("web", "store"))
    text = textwrap.indent(
        write_message(list_alert() + web, store), indent, lambda line: line.endswith(("g:\n", "d:\n"))
    )
    text = text.replace(":\nLabels:", f":\n{indent * 2}Labels:")
    statuses = {alert.service: alert.status for alert in by_sns(text).alerts}
    assert statuses == {"cart": "firing", "web": "firing", "store": "resolved"}


@pytest.mark.parametrize("description", ["a\n\nb", "a\nAlerts Resolved:\n3", "a\nLabels:\nb", "a\nSource: the log"])
def test_a_description_of_several_lines_changes_no_alert(description):
    first, second = by_sns(write_message(list_alert(description=description) + list_alert({"alertname": "B"}))).alerts
    assert (first.labels, first.annotations["description"]) == (LABELS, description)
    assert (second.name, second.status) == ("B", "firing")


def test_an_alert_whose_labels_were_cut_off_is_reported_and_the_others_are_read():
    parsed = by_sns(f"Alerts Firing:\n{list_alert()}Labels:\n - alertname = Hi")
    assert ([alert.labels for alert in parsed.alerts], len(parsed.bad)) == ([LABELS], 1)


def test_a_queue_reads_the_default_text_without_its_envelope():
    queue = SqsQueue.in_account("111122223333", "eu-west-1", "alerts")
    assert only(parse_queued(write_message(list_alert()), queue, NOW, NOW)).labels == LABELS
    with pytest.raises(BadAlert, match="not JSON"):
        parse_queued("poison", queue, NOW, NOW)


def publish(text, subject=None):
    return only(parse_sns(notification(text) | {"Subject": subject}, NOW))


def test_any_other_text_is_an_urgent_alert_that_ends_without_its_sender():
    alert = publish("The backup failed\non db-1")
    assert (alert.name, alert.status, alert.severity, alert.resolves) == ("The backup failed", "firing", "high", False)
    assert alert.annotations["summary"] == "The backup failed\non db-1"
    first, second = publish("on db-1", "Backup"), publish("on db-2", "Backup")
    assert first.name == second.name == "Backup"
    assert first.fingerprint != second.fingerprint


def test_the_default_subject_gives_the_status_of_a_custom_text():
    firing, resolved = publish("5% fail", "[FIRING:2] Errors (cart)"), publish("Fine", "[RESOLVED] Errors (cart)")
    assert (firing.name, firing.status, resolved.status) == ("Errors (cart)", "firing", "resolved")
    assert firing.fingerprint == resolved.fingerprint
