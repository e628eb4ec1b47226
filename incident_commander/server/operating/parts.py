"""Divides the settings into parts, and defines how each part is checked and what applies while it is broken.

Every setting is in `ESSENTIAL` or in one of `PARTS`. The checks create nothing and use no network. They import late,
because Apprise and the AWS client load slowly.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import TypeVar

from pydantic import JsonValue

from incident_commander.alerts.queue_messages import SqsQueue
from incident_commander.alerts.webhooks.sender_file import find_sender_files, load_senders
from incident_commander.core.extensions.entry_points import (
    list_built_in_references,
    list_plugin_entry_points,
    load_built_in_entry_points,
)
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.files.file_copy import FileCopy
from incident_commander.core.files.sections import SECTIONS, SectionName
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.settings import BadSettings, Settings, get_setting_default
from incident_commander.core.texts.wording import add_full_stop
from incident_commander.fixes.policy.policy_file import load_policy
from incident_commander.incidents.impact.cost_file import load_costs
from incident_commander.llm.endpoints.endpoint import build_model_endpoint
from incident_commander.llm.models import load_models
from incident_commander.platforms.platform import Platform, get_platform

from .data_folder import require_writable

T = TypeVar("T")


def _select_setting_names(*prefixes: str, without: tuple[str, ...] = ()) -> tuple[str, ...]:
    return tuple(name for name in Settings.model_fields if name.startswith(prefixes) and name not in without)


ESSENTIAL = (
    *("data_dir", "database_url", "workflow_database_url", "secret_key"),
    *("host", "port", "public_url", "backend_url", "allowed_origins", "trusted_proxies"),
    *(
        "operator_token",
        "api_token",
        "anonymous",
        "browser_editing",
        "teams",
        "group_roles",
        "session_hours",
        *_select_setting_names("oidc_", "proxy_"),
    ),
    *("alert_secrets", "sns_topics", "pagerduty_routing_keys"),
)
"""The settings of the database, the key and access. No value can safely replace a wrong one, so it prevents a start."""


@dataclass(frozen=True, slots=True)
class OptionalPart:
    """A feature that the server can run without.

    Attributes:
        settings: The names of its settings.
        effect: Says what applies while it is off.
        check: Raises an error if the part cannot be used. It runs only if one of the settings is given.
        files: Returns the files that the check reads. By default, these are the paths in its settings.
        off: Returns the values that switch it off. By default, all its settings are unset. The values must not allow
            more than the configured ones could have, or send data anywhere else.
        snapshot: Returns what is stored while the part works, for use while it is broken.
        last_good_effect: Replaces `effect` if such a snapshot is used.
        guards_actions: Whether it limits actions, so that no action may start while it is broken.
        group: The name of its row in `doctor`, if that is not `name`.
    """

    name: str
    settings: tuple[str, ...]
    effect: str
    check: Callable[[Settings], object] | None = None
    files: Callable[[Settings], Iterable[Path]] | None = field(default=None, kw_only=True)
    off: Callable[[Settings], Mapping[str, object]] | None = field(default=None, kw_only=True)
    snapshot: Callable[[Settings], JsonValue] | None = field(default=None, kw_only=True)
    last_good_effect: str = field(default="", kw_only=True)
    guards_actions: bool = field(default=False, kw_only=True)
    group: str = field(default="", kw_only=True)

    def is_given(self, settings: Settings) -> bool:
        """Return whether any of the part's settings differs from its default. A part without settings always is."""
        if any(settings.find_file(name) for name, section in SECTIONS.items() if section.setting in self.settings):
            return True
        return not self.settings or any(getattr(settings, name) != get_setting_default(name) for name in self.settings)

    def require_usable(self, settings: Settings) -> None:
        """Raise an error that says what is wrong, if the part is configured and cannot be used."""
        if self.check is not None and self.is_given(settings):
            self.check(settings)

    def find_problem(self, settings: Settings) -> str:
        """Return why the part cannot be used, or an empty string if it can."""
        try:
            self.require_usable(settings)
        except Exception as error:  # noqa: BLE001 - whatever is wrong with a part, alerts must still be paged
            return str(error) or type(error).__name__
        return ""

    def find_files(self, settings: Settings) -> tuple[Path, ...]:
        """Return the files and folders that the check reads."""
        if self.files is not None:
            return tuple(self.files(settings))
        values = (getattr(settings, name) for name in self.settings if self.check is not None)
        entries = (entry for value in values for entry in (value if isinstance(value, list) else [value]))
        return tuple(entry for entry in entries if isinstance(entry, Path))

    def off_values(self, settings: Settings) -> Mapping[str, object]:
        """Return the values that switch the part off, by the name of their setting."""
        return self.off(settings) if self.off else {name: get_setting_default(name) for name in self.settings}


def _set(**values: object) -> Callable[[Settings], Mapping[str, object]]:
    return lambda _: values


def _keep_usable(entries: Iterable[T], check: Callable[[T], object]) -> list[T]:
    """Return the entries of a list that pass a check, so that one wrong entry does not switch the others off."""
    usable = []
    for entry in entries:
        try:
            check(entry)
        except Exception:  # noqa: BLE001 - the part's own check has reported the first wrong entry
            continue
        usable.append(entry)
    return usable


def _check_urls(urls: list[str]) -> None:
    from incident_commander.oncall.channels import create_channels

    create_channels(urls, "correct IC_NOTIFY_URLS")


def _check_routes(settings: Settings) -> None:
    from incident_commander.web.setup.saved import NOTHING_SAVED

    from ..connections import create_routing

    create_routing(settings.model_copy(update={"notify_urls": []}), NOTHING_SAVED)


def _snapshot_routes(settings: Settings) -> JsonValue:
    from incident_commander.oncall.routes.documents import build_routes_document
    from incident_commander.oncall.routes.routing_file import load_routing

    return build_routes_document(load_routing(settings.notify_file)) if settings.notify_file else None


def _check_slack(settings: Settings) -> None:
    from ..connections import create_slack_client

    create_slack_client(settings)


def _check_tracker(settings: Settings) -> None:
    from incident_commander.oncall.channels.trackers import create_issue_tracker

    create_issue_tracker(settings)


def _check_status_page(settings: Settings) -> None:
    from incident_commander.web.views.reports.status.file import load_status_file

    load_status_file(settings.find_file("status"))


def _read_resource_names(settings: Settings) -> JsonValue:
    return dict(get_platform("aws").load_service_names(settings)) if settings.find_file("resources") else None


def _snapshot_topology(settings: Settings) -> JsonValue:
    from incident_commander.telemetry.topology_file import TopologyFile

    return TopologyFile(file).dump_statements() if (file := settings.find_file("topology")) else None


def _snapshot_copies(name: SectionName, settings: Settings) -> JsonValue:
    """Return the text of each file of a section by its path. Only sections that grant no access may be restored so."""
    copy = settings.find_file(name)
    if not isinstance(copy, FileCopy) or copy.is_saved:
        return None
    return {file.label: file.text for file in copy.members or (copy,)}


def restore_file_copies(snapshot: JsonValue) -> tuple[FileCopy, ...]:
    """Return the files in the snapshot of a section that grants no access."""
    texts = snapshot if isinstance(snapshot, dict) else {}
    return tuple(FileCopy(label, str(text), Path(label).parent) for label, text in texts.items())


def _check_source(name: str, settings: Settings) -> None:
    """Create the built-in telemetry source that has this entry point."""
    from incident_commander.telemetry.sources import Sources

    add = load_built_in_entry_points("telemetry_sources")[name]
    assert callable(add)
    add(Sources(), settings)


def _check_platform_file(setting: str, settings: Settings) -> None:
    for platform in list_platforms(Platform):
        platform.validate_file(setting, settings)


def _check_tempo(settings: Settings) -> None:
    _check_source("traces", settings.model_copy(update={"jaeger_url": ""}))


def _check_jaeger(settings: Settings) -> None:
    _check_source("traces", settings.model_copy(update={"tempo_url": ""}))


def _check_queries(settings: Settings) -> None:
    from incident_commander.telemetry.prometheus.queries import load_queries

    load_queries(settings.find_file("prometheus_queries"))


def _check_datadog_metrics(settings: Settings) -> None:
    from incident_commander.telemetry.datadog.readings import load_readings

    load_readings(settings.find_file("datadog_metrics"))


def _check_repositories(settings: Settings) -> None:
    from incident_commander.telemetry.connected import create_deploy_diffs

    if settings.find_repositories():
        create_deploy_diffs(settings, None)


def _find_repositories_file(settings: Settings) -> list[Path]:
    given = settings.repositories.strip()
    return [Path(given)] if given and not given.startswith("{") else []


def _check_retention(settings: Settings) -> None:
    if isinstance(settings.archive_dir, Path):
        require_writable(settings.archive_dir, "IC_ARCHIVE_DIR")
    else:
        settings.resolved_archive_dir()


def _check_model(settings: Settings) -> None:
    if build_model_endpoint(settings) is None:
        load_models().with_ids(settings.model_ids)


def _check_runbook_folder(settings: Settings) -> None:
    if settings.runbooks_dir is not None and not settings.runbooks_dir.is_dir():
        raise BadSettings(f"{settings.runbooks_dir} is not a folder; correct IC_RUNBOOKS_DIR")


def _check_runbook_links(settings: Settings) -> None:
    from incident_commander.llm.investigation.runbooks.links import RunbookSites

    RunbookSites.of(settings)


def _check_mcp_servers(settings: Settings) -> None:
    from incident_commander.llm.investigation.mcp_tools.servers_file import load_servers

    if file := settings.find_file("mcp"):
        load_servers(file)


def _usable_sender_files(settings: Settings) -> Mapping[str, list[Path]]:
    readable = _keep_usable(settings.alert_senders, lambda path: find_sender_files([path]))
    return {"alert_senders": _keep_usable(find_sender_files(readable), lambda file: load_senders([file]))}


def _source(name: str, settings: tuple[str, ...], check: Callable[[Settings], object]) -> OptionalPart:
    return OptionalPart(name, settings, f"{name} is not read.", check, group="telemetry")


def _build_source_parts() -> Iterator[OptionalPart]:
    """Yield a part for each source in `telemetry/` whose settings begin with the name of its entry point."""
    for name, reference in list_built_in_references("telemetry_sources").items():
        settings = _select_setting_names(f"{name}_", without=("prometheus_queries", "datadog_metrics"))
        if settings and reference.startswith("incident_commander.telemetry."):
            title = "OpenSearch" if name == "opensearch" else name.capitalize()
            yield _source(title, settings, partial(_check_source, name))


def _queries(name: str, section: SectionName, check: Callable[[Settings], object]) -> OptionalPart:
    settings, snapshot = (SECTIONS[section].setting,), partial(_snapshot_copies, section)
    return OptionalPart(
        name, settings, "Only the built-in queries are used.", check, snapshot=snapshot, group="telemetry"
    )


_NO_ACTIONS = "No new action can run, but actions can still be rolled back."
_NO_AI_TEXT = "ai_text_in_messages"
_HARMLESS = (
    *("log_format", "log_level", "analysis_processes", "concurrent_investigations", "heartbeat_seconds"),
    *("worker_slot", "demo_seconds", "cache_dir", "recordings_dir"),
)

URLS = OptionalPart(
    "notification URLs",
    ("notify_urls",),
    "Only the valid URLs are notified.",
    lambda settings: _check_urls(settings.notify_urls),
    off=lambda settings: {"notify_urls": _keep_usable(settings.notify_urls, lambda url: _check_urls([url]))},
    snapshot=lambda settings: list(settings.notify_urls) or None,
    last_good_effect="The last valid URLs are notified.",
    group="notifications",
)
ROUTES = OptionalPart(
    "routes",
    ("notify_file",),
    "The last valid routes apply.",
    _check_routes,
    off=_set(),
    snapshot=_snapshot_routes,
    group="notifications",
)
PARTS = (
    URLS,
    ROUTES,
    OptionalPart(
        "retention",
        ("retention_days", "archive_dir"),
        "No incident is archived.",
        _check_retention,
        off=_set(retention_days=None),
    ),
    OptionalPart(
        "summary expiry",
        ("summary_retention_days",),
        "Telemetry does not expire.",
        off=_set(summary_retention_days=None),
    ),
    OptionalPart(
        "policy",
        ("policy_file",),
        _NO_ACTIONS,
        lambda settings: (file := settings.find_file("policy")) and load_policy(file),
        guards_actions=True,
    ),
    OptionalPart("approval timeout", ("approval_wait_hours",), _NO_ACTIONS, guards_actions=True),
    OptionalPart(
        "costs",
        ("cost_file",),
        "The last valid prices apply. If there are none, incidents get no cost.",
        lambda settings: load_costs(settings.find_file("costs")),
        off=_set(),  # Unsetting the file would replace the recorded prices with an industry average.
    ),
    OptionalPart(
        "slack",
        _select_setting_names("slack_"),
        "Approval requests are not sent to Slack.",
        _check_slack,
        group="notifications",
    ),
    OptionalPart(
        "issue tracker",
        _select_setting_names("jira_", "github_issues_"),
        "No issues are created for action items.",
        _check_tracker,
        group="notifications",
    ),
    OptionalPart(
        "status page",
        ("status_file",),
        "There is no status page.",
        _check_status_page,
        snapshot=partial(_snapshot_copies, "status"),
    ),
    OptionalPart(
        "resources file",
        ("resources_file",),
        "Its AWS accounts are not read, and no action can run on its resources.",
        partial(_check_platform_file, "resources_file"),
        snapshot=_read_resource_names,
        group="actions",
    ),
    OptionalPart("webhook secrets", ("runbook_secrets",), "No action can call a webhook."),
    OptionalPart(
        "hosts file",
        ("hosts_file",),
        "The hosts are not read, and no action can run on them.",
        partial(_check_platform_file, "hosts_file"),
    ),
    OptionalPart(
        "clusters file",
        ("kubernetes_file",),
        "The clusters are not read, and no action can run in them.",
        partial(_check_platform_file, "kubernetes_file"),
        group="telemetry",
    ),
    # A policy's rules can depend on the names, kinds and tiers in the topology file.
    OptionalPart(
        "topology file",
        ("topology_file",),
        f"Alerts are routed by the service names that they arrive with, and no log files are read. {_NO_ACTIONS}",
        _snapshot_topology,
        snapshot=_snapshot_topology,
        last_good_effect=f"Its last valid service names apply, but no log files are read. {_NO_ACTIONS}",
        guards_actions=True,
        group="telemetry",
    ),
    # A file comes before the sources that read it, so that they stay on if only the file is broken.
    _queries("Prometheus queries", "prometheus_queries", _check_queries),
    _queries("CloudWatch metrics", "cloudwatch_metrics", partial(_check_platform_file, "cloudwatch_metrics")),
    _queries("Datadog metrics", "datadog_metrics", _check_datadog_metrics),
    *_build_source_parts(),
    _source("Tempo", _select_setting_names("tempo_"), _check_tempo),
    _source("Jaeger", _select_setting_names("jaeger_"), _check_jaeger),
    OptionalPart(
        "AWS regions", ("aws_regions",), "They are not read.", partial(_check_source, "aws"), group="telemetry"
    ),
    OptionalPart(
        "repositories",
        ("repositories", "github_url", "github_token", *_select_setting_names("gitlab_")),
        "The code changes of deployments are not read.",
        _check_repositories,
        files=_find_repositories_file,
        off=_set(repositories=""),  # The issue tracker still needs the address of its own GitHub server.
        group="telemetry",
    ),
    OptionalPart(
        "sender files",
        ("alert_senders",),
        "The other sender files still apply. If an alert cannot be read without it, its sender is asked to retry.",
        lambda settings: load_senders(settings.find_senders()),
        off=_usable_sender_files,
        snapshot=partial(_snapshot_copies, "senders"),
    ),
    OptionalPart(
        "queues",
        ("sqs_queue_urls",),
        "Only the queues with a valid URL are read.",
        lambda settings: [SqsQueue.at(url) for url in settings.sqs_queue_urls],
        off=lambda settings: {"sqs_queue_urls": _keep_usable(settings.sqs_queue_urls, SqsQueue.at)},
    ),
    OptionalPart(
        "models",
        _select_setting_names(
            "ai", "model_ids", "knowledge_", "q_business_", "agentcore_", "diagnosis_", without=(_NO_AI_TEXT,)
        ),
        "No language model is used.",
        _check_model,
    ),
    OptionalPart("model's text", (_NO_AI_TEXT,), "Messages do not contain the model's own text."),
    OptionalPart(
        "runbook folder", ("runbooks_dir",), "It is not searched.", _check_runbook_folder, group="team knowledge"
    ),
    OptionalPart(
        "runbook links",
        ("runbook_urls", "runbook_headers"),
        "Linked runbooks are not read.",
        _check_runbook_links,
        group="team knowledge",
    ),
    OptionalPart(
        "MCP servers", ("mcp_servers_file",), "They are not used.", _check_mcp_servers, group="team knowledge"
    ),
    OptionalPart(
        "plugin settings",
        ("disabled_plugins", "plugin_options"),
        "No plugin is loaded, and the senders of their alerts are asked to retry.",
        off=lambda _: {"disabled_plugins": [entry.name for entry in list_plugin_entry_points()]},
    ),
    OptionalPart("plugin actions", ("plugin_live_actions",), "All actions of plugins are dry runs."),
    OptionalPart("voters", ("voters", "voter_keys"), "Incidents are not investigated."),
    OptionalPart("memory", ("memory",), "Past incidents are not recalled.", off=_set(memory="off")),
    OptionalPart("risk scan", ("risk_scan_minutes",), "Nothing is scanned for risks.", off=_set(risk_scan_minutes=0)),
    OptionalPart("alert expiry", ("alert_expiry_hours",), "Alerts do not expire.", off=_set(alert_expiry_hours=0)),
    OptionalPart(
        "silence after closing",
        ("close_silence_minutes",),
        "Closing an incident silences its alerts for only one minute.",
        off=_set(close_silence_minutes=1),
    ),
    OptionalPart(
        "practice runs", ("practice_runs",), "Visitors can start one run at a time.", off=_set(practice_runs=1)
    ),
    OptionalPart("heartbeat", ("heartbeat_url",), "No heartbeat is sent."),
    OptionalPart("push services", ("push_services",), "Only the push services of the common browsers are allowed."),
    OptionalPart(
        "PagerDuty's API", _select_setting_names("pagerduty_api_"), "PagerDuty's schedules and incidents are not read."
    ),
    OptionalPart("PagerDuty's webhooks", ("pagerduty_webhook_secrets",), "They are refused."),
    OptionalPart("tracing", ("otlp_endpoint",), "Traces are not exported."),
    OptionalPart("own metrics", ("cloudwatch_installation",), "No metrics are published to CloudWatch."),
    OptionalPart("ledger mirror", _select_setting_names("ledger_mirror_"), "The ledger is not copied to DynamoDB."),
    *(OptionalPart(f"IC_{name.upper()}", (name,), "Its default value applies.") for name in _HARMLESS),
)
"""The parts that do not prevent a start, in the order in which they are checked."""


def get_section_part(name: SectionName) -> OptionalPart:
    """Return the part that a section configures."""
    return next(part for part in PARTS if SECTIONS[name].setting in part.settings)


def format_part_problem(reason: str) -> str:
    """Return an error as a sentence that pages and notices may show."""
    return add_full_stop(redact_secrets(reason).replace("`", '"'))


def find_section_problem(settings: Settings, name: SectionName) -> str:
    """Return why a section cannot be loaded, or an empty string if it can."""
    return get_section_part(name).find_problem(settings)
