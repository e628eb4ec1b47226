"""Sender files: the built-in ones, their format, and what happens when one has a mistake."""

import copy
import json
import re
import textwrap
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path

import pytest
from pydantic import JsonValue

from incident_commander.alerts import BadAlert, Parsed, TooManyAlerts, parse_alertmanager, parse_generic
from incident_commander.alerts.parsing.limits import MAX_ALERTS
from incident_commander.alerts.sources import Post, any_sender
from incident_commander.alerts.sources.generic import read_webhook
from incident_commander.alerts.webhooks.conversion import recognise_sender
from incident_commander.alerts.webhooks.examples import check_sender_examples, example_bodies
from incident_commander.alerts.webhooks.sender_file import Sender, SenderFileError, load_built_in_senders, load_senders

NOW = datetime(2026, 3, 1, 12, 30, tzinfo=UTC)
DOCS = Path(__file__).parents[2] / "docs"
PROBES, VARIANTS = (
    textwrap.dedent(block)
    for block in re.findall(r"```toml\n(.*?) *```", (DOCS / "how-to/sender-files.md").read_text(), re.S)
)
PROBE: dict[str, JsonValue] = {"probe": {"id": 17, "label": "Login is slow", "app": "accounts"}, "state": "red"}
each_built_in = pytest.mark.parametrize("sender", load_built_in_senders(), ids=lambda sender: sender.file.path.stem)


def loaded(folder: Path, text: str, encoding: str = "utf-8") -> Sender:
    (folder / "probes.toml").write_text(text, encoding)
    (sender,) = load_senders([folder])
    return sender


def read(body: JsonValue, *senders: Sender) -> Parsed:
    return any_sender.ENDPOINT.read(Post(body, {}, NOW, senders))


def example(name: str, number: int = 0) -> dict:
    """The body of a built-in sender's example."""
    sender = next(each for each in load_built_in_senders() if each.file.path.stem == name)
    return copy.deepcopy(list(example_bodies(sender))[number])


_PAGES_OF_SENDERS = (
    "azure-monitor.md", "google-cloud-monitoring.md", "grafana.md", "netdata.md", "new-relic.md", "sentry.md",
    "uptime-kuma.md",
)  # fmt: skip


@each_built_in
def test_the_examples_of_a_built_in_sender_pass_and_match_no_other_sender(sender: Sender) -> None:
    assert check_sender_examples(sender, [other for other in load_built_in_senders() if other is not sender]) == []
    pages = (DOCS / "integrations" / name for name in (*_PAGES_OF_SENDERS, "other-tools.md"))
    assert any(sender.name in " ".join(page.read_text().split()) for page in pages)


def damaged(value: JsonValue) -> Iterator[JsonValue]:
    """Copies of a body in which one field has a value of another type."""
    if isinstance(value, dict):
        for name, inside in value.items():
            for other in (None, 7, [{"a": None}, "b"], *damaged(inside)):
                yield {**value, name: other}


@each_built_in
def test_a_field_of_an_unexpected_type_never_loses_the_alert(sender: Sender) -> None:
    bodies = list(damaged(next(example_bodies(sender))))
    assert bodies
    for body in bodies:
        parsed = read_webhook(sender, body, NOW)
        assert [alert.canonical() for alert in parsed.alerts] or "ignored" in parsed.notes[-1], body


@pytest.mark.parametrize(
    ("name", "source", "id"),
    [
        ("better-stack", "better stack", "9"), ("opsgenie", "opsgenie", "a-3"), ("pingdom", "pingdom", "4"),
        ("sentry-issues", "sentry", "88"), ("uptime-kuma", "uptime-kuma", "4"), ("new-relic", "", "5d0c"),
        ("honeycomb", "", "hT7"), ("kapacitor", "", "cpu:host=hall-7"), ("mongodb-atlas", "", "66f1"),
    ],
)  # fmt: skip
def test_alerts_keep_the_identity_under_which_released_versions_stored_them(name: str, source: str, id: str) -> None:
    stored = parse_generic({"id": id, "source": source}, NOW).alerts[0]
    assert read(example(name)).alerts[0].fingerprint == stored.fingerprint


def test_repetitions_of_a_stateless_azure_rule_are_one_alert_for_each_dimension() -> None:
    first, again, other = (example("azure-monitor", 3) for _ in range(3))
    again["data"]["essentials"]["alertId"] += "0"
    other["data"]["alertContext"]["condition"]["allOf"][0]["dimensions"][0]["value"] = "lifts"
    one, two, three = (read(body).alerts[0] for body in (first, again, other))
    assert one.fingerprint == two.fingerprint != three.fingerprint
    assert (one.expires_after_seconds, one.resolves) == (86_400, None)


def test_netdatas_nodes_and_sentrys_kinds_of_alerts_are_kept_apart() -> None:
    elsewhere = example("netdata") | {"message": "Warning, Memory in use = 91%, on hall-8"}
    bodies = (example("netdata"), elsewhere, example("sentry-issues"), example("sentry-metric-alerts"))
    assert len({read(body).alerts[0].fingerprint for body in bodies}) == 4


def test_a_netdata_alert_without_a_node_says_that_it_covers_all_nodes() -> None:
    for severity in ("critical", "clear"):
        parsed = read(example("netdata") | {"message": "Memory in use = 99%", "severity": severity})
        assert "names no node" in parsed.notes[0]
        assert parsed.alerts[0].annotations["note"] == parsed.notes[0]
    assert "note" not in read(example("netdata")).alerts[0].annotations


def test_the_words_of_an_errors_title_do_not_resolve_its_alert() -> None:
    body = example("sentry-issues")
    body["data"]["event"]["title"] = "[Recovered] panic in the seat search"
    assert read(body).alerts[0].status == "firing"


def test_a_known_webhook_at_another_endpoint_is_sent_to_the_generic_one() -> None:
    with pytest.raises(BadAlert, match="Azure Monitor") as refused:
        parse_alertmanager(example("azure-monitor"), NOW)
    assert "/api/alerts/generic" in refused.value.remedy


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_the_file_in_the_documentation_works(tmp_path: Path, encoding: str) -> None:
    sender = loaded(tmp_path, (PROBES + VARIANTS).replace("\n", "\r\n"), encoding)
    assert check_sender_examples(sender) == []
    assert read(PROBE, sender).alerts[0].resolves
    report = read({**PROBE, "kind": "report"}, sender)
    assert (report.alerts, report.notes) == (
        (),
        ("This message from Probes was ignored. Weekly reports are not alerts.",),
    )
    (certificate,) = read({**PROBE, "kind": "certificate"}, sender).alerts
    assert (certificate.name, certificate.expires_after_seconds) == ("The certificate of accounts expires soon", 86_400)


def test_a_custom_file_takes_precedence_over_a_built_in_one(tmp_path: Path) -> None:
    own = 'name = "Mine"\nrecognise = ["check_id"]\nexpires_after = "1h"\nalert.title = "lower(check_name)"'
    assert read(example("pingdom"), loaded(tmp_path, own)).alerts[0].name == "ticket shop"


def test_a_body_can_hold_several_alerts(tmp_path: Path) -> None:
    sender = loaded(
        tmp_path,
        """name = "Halls"\nrecognise = ["doors"]\neach = "doors"\nresolves = true\nwords.resolved = [false]
        words.firing = [true]
        alert = { id = "n", title = "concat('Door ', n)", status = "stuck", service = "body().hall" }""",
    )
    parsed = read({"hall": "north", "doors": [{"n": 0, "stuck": True}, {"n": 1, "stuck": False}]}, sender)
    assert [(each.name, each.status, each.service) for each in parsed.alerts] == [
        ("Door 0", "firing", "north"),
        ("Door 1", "resolved", "north"),
    ]
    assert read({"doors": "all stuck"}, sender).alerts[0].name == "Alert from Halls"
    with pytest.raises(TooManyAlerts):
        read({"doors": [{}] * (MAX_ALERTS + 1)}, sender)


def test_a_list_is_recognised_by_its_first_entry(tmp_path: Path) -> None:
    sender = loaded(tmp_path, 'each = "@"\n' + PROBES)
    assert [alert.status for alert in read([PROBE, {**PROBE, "state": "green"}], sender).alerts] == [
        "firing",
        "resolved",
    ]
    for other in ([], [7], [{"state": "red"}], [example("azure-activity-log")]):
        assert recognise_sender(other, (sender, *load_built_in_senders())) is None


def test_a_severity_that_no_example_has_is_reported(tmp_path: Path) -> None:
    text = PROBES.replace('severity = "state"', 'severity = "probe.level"').replace('severity = "critical", ', "")
    (problem,) = check_sender_examples(loaded(tmp_path, 'default_severity = "high"\n' + text))
    assert "alert.severity: it found nothing in any example" in problem


def test_an_expression_that_fails_only_loses_its_field(tmp_path: Path) -> None:
    sender = loaded(tmp_path, PROBES.replace('status = "state"', 'status = "abs(state)"'))
    parsed = read({**PROBE, "state": "green"}, sender)
    assert [(alert.status, alert.service) for alert in parsed.alerts] == [("firing", "accounts")]
    assert parsed.notes[0].startswith("probes.toml: `alert.status` failed on this body")


def test_a_condition_that_fails_loses_no_alert_and_takes_none_from_others(tmp_path: Path) -> None:
    sender = loaded(tmp_path, PROBES.replace('recognise = ["probe.id", "state"]', 'when = "abs(state)"'))
    assert read(PROBE, sender).alerts[0].name == "Login is slow"
    assert read({"name": "Lift stands", "state": "open"}, sender).alerts[0].name == "Lift stands"


def test_bodies_without_an_id_and_a_title_stay_different_alerts(tmp_path: Path) -> None:
    sender = loaded(tmp_path, PROBES)
    one, other = (read({"probe": {"id": None, "what": what}, "state": "red"}, sender).alerts[0] for what in "ab")
    assert one.fingerprint != other.fingerprint
    assert json.loads(one.annotations["body"])["probe"]["what"] == "a"


@pytest.mark.parametrize(
    ("right", "wrong", "message"),
    [
        ('"probe.label"', '"probe..label"', r"probes.toml:7: alert.title: .*not a JMESPath expression"),
        ('"probe.label"', '"upper(probe.label)"', r"alert.title: there is no function upper\(\); use one of .*lower"),
        ('"probe.label"', '"match(probe.label)"', r"alert.title: match\(\) has 1 arguments; give it 2"),
        ('"probe.label"', "\"match(probe.label, '(')\"", "alert.title: .* is not a regular expression"),
        ('"probe.label"', "7", "alert.title: this must be a JMESPath expression"),
        ('severity = "state"', 'severity = "critical"', """alert.severity: .*write "'critical'" for the fixed"""),
        ('status = "state"', 'status = "firing"', 'alert.status: .*"@.firing" if the body has such a field'),
        ("service =", "servce =", "alert.servce: unknown key.*service"),
        ('title = "probe.label"', "", "alert.title: it is missing"),
        ("resolves = true", "", "resolves: set either"),
        ("resolves = true", 'expires_after = "soon"', "expires_after: 'soon' is not a duration"),
        ('recognise = ["probe.id", "state"]', "", "recognise: it is missing"),
        ('{"probe"', "{probe", "examples.0.body: this is not JSON"),
        ("[alert]", "[alert", "probes.toml is not TOML"),
    ],
)
def test_a_mistake_names_the_file_the_key_and_the_remedy(tmp_path: Path, right: str, wrong: str, message: str) -> None:
    with pytest.raises(SenderFileError, match=message):
        loaded(tmp_path, PROBES.replace(right, wrong, 1))


@pytest.mark.parametrize(
    ("right", "wrong", "message"),
    [
        ('"probe.app"', '"probe.ap"', "examples.0.expect.service: the body gives '' and not 'accounts'"),
        ('id = "probe.id"', 'id = "[probe.id, state]"', "examples.1: it does not resolve an earlier"),
        ('"probe.id", "state"', '"probe.id", "colour"', "examples.0: it has no colour"),
        ('{ status = "resolved" }', "{}", "there is no resolved example"),
    ],
)
def test_a_wrong_example_is_reported(tmp_path: Path, right: str, wrong: str, message: str) -> None:
    assert message in check_sender_examples(loaded(tmp_path, PROBES.replace(right, wrong, 1)))[0]
