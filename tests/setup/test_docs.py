"""What the documents show is what the program takes."""

import json
import re
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path

from incident_commander.alerts import build_alertmanager_sns_config
from incident_commander.alerts.sources.aws_changes import WITHOUT_DATA_EVENTS, list_change_event_types
from incident_commander.alerts.sources.eventbridge import ALARM_CONFIGURATION, ALARMS
from incident_commander.core.aws.permission import build_iam_policy
from incident_commander.fixes.consensus.faults import FAULT_KINDS
from incident_commander.fixes.consensus.rule import load_quorum_rule
from incident_commander.fixes.policy.policy_file import load_policy
from incident_commander.llm.costs.prices import load_prices
from incident_commander.llm.models import load_models
from incident_commander.llm.services import load_services
from incident_commander.oncall.routes.routing_file import load_routing
from incident_commander.platforms.aws.actions import load_resources
from incident_commander.platforms.aws.resource_types import list_resource_reads
from incident_commander.platforms.aws.telemetry import load_readings
from incident_commander.platforms.aws.telemetry.permissions import READING, READING_APIS
from incident_commander.platforms.aws.telemetry.place import derive_iam_action
from incident_commander.telemetry.prometheus import load_queries
from incident_commander.telemetry.topology_file import TopologyFile

from ..running import REPOSITORY

DOCUMENTS = [REPOSITORY / "README.md", *sorted((REPOSITORY / "docs").rglob("*.md"))]


def test_the_policy_shown_is_a_valid_policy(tmp_path: Path) -> None:
    (example,) = re.findall(
        r"```toml\n(.*?)```", (REPOSITORY / "docs" / "how-to/policy.md").read_text(), flags=re.DOTALL
    )
    (tmp_path / "policy.toml").write_text(example)
    policy = load_policy(tmp_path / "policy.toml")
    assert [each.decision for each in policy.rules] == ["allow", "allow", "needs_approval", "deny"]
    assert [freeze.excepted for freeze in policy.freezes] == [("rate_limit",)]


def test_the_quorum_described_is_the_one_installed() -> None:
    installed = load_quorum_rule()
    text = " ".join((REPOSITORY / "docs" / "concepts/voting.md").read_text().split())
    assert f"n = {installed.n} and f = {installed.f}, so a certificate needs {installed.required} votes." in text


def shown(name: str, kind: str) -> list[str]:
    """The examples of a kind that a document shows."""
    return re.findall(rf"```{kind}\n(.*?)```", (REPOSITORY / "docs" / name).read_text(), flags=re.DOTALL)


def test_the_telemetry_files_shown_are_valid_files(tmp_path: Path) -> None:
    (queries,) = shown("integrations/prometheus.md", "toml")
    (calls,) = shown("integrations/telemetry.md", "toml")
    resources, metrics = shown("integrations/aws-telemetry.md", "toml")
    path = tmp_path / "shown.toml"
    path.write_text(queries)
    of_prometheus = load_queries(path)
    assert of_prometheus.readings[0].metric == "checkout_failed_rate"
    assert of_prometheus.services.keys() == {"checkout"}
    path.write_text(calls)
    assert TopologyFile(path).get_state().detail.startswith("7 calls")
    path.write_text(resources)
    assert load_resources(path).services == {"ShopStack-CheckoutService-1X2Y3Z": "checkout"}
    path.write_text(metrics)
    assert load_readings(path).sets[0].namespace == "Shop"


def test_the_notification_routes_shown_are_valid(tmp_path: Path) -> None:
    example, with_a_team, with_steps, with_urgent_rules = shown("how-to/paging.md", "toml")
    (tmp_path / "notify.toml").write_text(example)
    assert load_routing(tmp_path / "notify.toml").routes[1].then == ("ben", "ana")
    (tmp_path / "notify.toml").write_text(example.partition("[[routes]]")[0] + with_a_team)
    assert load_routing(tmp_path / "notify.toml").routes[0].then == ("ben", "leads")
    teams = with_a_team.partition("[[routes]]")[0] + 'support = ["ana", "ben"]\n'
    (tmp_path / "notify.toml").write_text(example.partition("[[routes]]")[0] + teams + with_steps)
    assert load_routing(tmp_path / "notify.toml").routes[0].takes_turns
    (tmp_path / "notify.toml").write_text(with_urgent_rules)
    assert [step.rules for step in load_routing(tmp_path / "notify.toml").routes[0].steps] == ["ordinary", "urgent"]


def test_the_schedules_shown_are_valid(tmp_path: Path) -> None:
    examples = shown("how-to/schedules.md", "toml")
    assert examples
    for example in examples:
        is_addition = example.startswith(("[[schedules.", "[schedules."))
        (tmp_path / "notify.toml").write_text(examples[0] + example if is_addition else example)
        assert "shop" in load_routing(tmp_path / "notify.toml").schedules


def test_the_permissions_shown_are_those_of_the_calls_that_telemetry_makes() -> None:
    (policy,) = shown("reference/aws-access.md", "json")
    code = "".join(
        path.read_text() for path in (REPOSITORY / "incident_commander/platforms/aws/telemetry").rglob("*.py")
    )
    calls = re.findall(r'"([a-z0-9]+)",\s*"((?:List|Get|Batch|Describe|Start|Stop|Filter|Lookup)[A-Za-z]+)"', code)
    described = (read.call for read in list_resource_reads())
    needed = {derive_iam_action(call) for call in (*map(":".join, calls), *described)} - {"sts:GetCallerIdentity"}
    needed |= {"cloudformation:GetTemplate", "cloudformation:ListStackResources"}  # These show if a fix is in the code.
    assert {*READING.actions, *READING_APIS.actions} == needed | {
        action for read in list_resource_reads() for action in read.actions
    }
    assert json.loads(policy) == build_iam_policy((READING, READING_APIS))


def test_every_file_that_a_document_links_to_is_there() -> None:
    link = re.compile(r"\]\((?!https?:|#)([^)#]+)[^)]*\)")
    links = [(document, target) for document in DOCUMENTS for target in link.findall(document.read_text())]
    assert links
    for document, target in links:
        assert (document.parent / target).exists(), f"{document.name} links to {target}"


def test_the_alert_docs_show_the_alertmanager_configuration_and_the_supported_events() -> None:
    text = (REPOSITORY / "docs" / "integrations/aws-alerts.md").read_text()
    assert f"```yaml\n{build_alertmanager_sns_config()}```" in text
    reference = (REPOSITORY / "docs" / "reference/alerts.md").read_text()
    (pattern,) = re.findall(r"```json\n(\{\s*\"detail-type\".*?)```", reference, flags=re.DOTALL)
    assert json.loads(pattern) == {
        "detail-type": [*ALARMS, ALARM_CONFIGURATION, *list_change_event_types()],
        "detail": WITHOUT_DATA_EVENTS,
    }


def test_every_way_to_fail_is_described() -> None:
    text = (REPOSITORY / "docs" / "how-to/transparency.md").read_text()
    (table,) = re.findall(r"\| Fault \| What the agent does \|.*?\n\n", text, flags=re.DOTALL)
    assert re.findall(r"^\| (\w+) \|", table, flags=re.MULTILINE)[1:] == list(FAULT_KINDS)


def test_the_services_of_aws_are_shown_with_their_permissions_and_the_listed_prices() -> None:
    text = (REPOSITORY / "docs" / "integrations/aws-ai-services.md").read_text()
    (table,) = re.findall(r"^\| Service \|.*?\n\n", text, flags=re.DOTALL | re.MULTILINE)
    rows = {row.split("|")[1].strip(): row for row in table.splitlines() if row.startswith("| ")}
    services = load_services()
    assert [name for name in rows if name != "Service"] == [service.name for service in services]
    for service in services:
        permissions = {call.action for call in service.calls}
        assert service.asks is not None or permissions == set(re.findall(r"`([a-z-]+:[A-Za-z]+)`", rows[service.name]))
        assert all(f"`IC_{name.upper()}" in rows[service.name] for way in service.needs for name in way[1:])
    models, prices, at = load_models().models, load_prices(), datetime(2026, 11, 29, tzinfo=UTC)
    for model in models.values():
        given, taken = (prices.of_tokens(model.id_in("eu-west-1"), *tokens, at).usd for tokens in _MILLIONS)
        assert given is not None
        assert taken is not None
        assert f"{_usd(given)} / {_usd(taken)}" in rows[model.service]


_MILLIONS = ((1_000_000, 0), (0, 1_000_000))


def _usd(price: Decimal) -> str:
    return f"{price:.2f}" if price == round(price, 2) else f"{price.normalize():f}"
