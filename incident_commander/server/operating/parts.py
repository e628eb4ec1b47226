"""Lists the sections of the configuration. Precedence, reloading, origins and health rows follow from this list.

Every setting is in `ESSENTIAL` or in one of `PARTS`. Building a section creates nothing and uses no network. Some
functions import late, because the AWS client and other libraries load slowly.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import Any

from pydantic import JsonValue

from incident_commander.alerts.queue_messages import SqsQueue
from incident_commander.alerts.webhooks.sender_file import find_sender_files, load_senders
from incident_commander.core.configuration.section import ConfigurationSection, explain_failure
from incident_commander.core.extensions.entry_points import (
    list_built_in_references,
    list_plugin_entry_points,
    load_built_in_entry_points,
)
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.files.sections import SECTIONS, SectionName
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.fixes.policy.policy_file import load_policy
from incident_commander.incidents.impact.cost_file import load_costs
from incident_commander.llm.endpoints.endpoint import build_model_endpoint
from incident_commander.llm.models import load_models
from incident_commander.oncall.channels import Channel, create_channels
from incident_commander.oncall.channels.trackers import create_issue_tracker
from incident_commander.oncall.routes.reloading import ROUTES
from incident_commander.platforms.platform import Platform, get_platform
from incident_commander.telemetry.prometheus import PrometheusSource
from incident_commander.telemetry.prometheus.queries import load_queries
from incident_commander.telemetry.sources import Sources
from incident_commander.telemetry.topology_file import TopologyFile
from incident_commander.web.setup.saved import (
    AI_RESOURCE_SETTINGS,
    SAVED_CHANNELS,
    SAVED_CORRECTIONS,
    SAVED_MODEL,
    SAVED_PROMETHEUS,
    SAVED_TEXT_IN_MESSAGES,
    create_saved_channels,
)

from .data_folder import require_writable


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
    *("alert_access", "alert_secrets", "sns_topics", "pagerduty_routing_keys"),
)
"""The settings of the database, the key and access. No value can safely replace a wrong one, so it prevents a start."""


def _set(**values: object) -> Callable[[Settings], Mapping[str, object]]:
    return lambda _: values


def _keep_usable[T](entries: Iterable[T], check: Callable[[T], object]) -> list[T]:
    """Return the entries of a list that pass a check, so that one wrong entry does not switch the others off."""
    return [entry for entry in entries if not explain_failure(partial(check, entry))]


def _create_channels(urls: list[str]) -> list[Channel]:
    return list(create_channels(urls, "correct IC_NOTIFY_URLS"))


def _check_slack(settings: Settings) -> None:
    from ..connections import create_slack_client

    create_slack_client(settings)


def _load_status_page(settings: Settings) -> object:
    from incident_commander.web.views.reports.status.file import load_status_file

    return load_status_file(settings.find_file("status"))


def _read_resource_names(settings: Settings) -> JsonValue:
    return dict(get_platform("aws").load_service_names(settings)) if settings.find_file("resources") else None


def _snapshot_topology(settings: Settings) -> JsonValue:
    return TopologyFile(file).dump_statements() if (file := settings.find_file("topology")) else None


def _check_source(name: str, settings: Settings) -> None:
    """Create the built-in telemetry source that has this entry point."""
    add = load_built_in_entry_points("telemetry_sources")[name]
    assert callable(add)
    add(Sources(), settings)
    if name == "prometheus" and (saved := SAVED_PROMETHEUS.find(settings)):
        PrometheusSource(saved.locate(settings))


def _check_platform_file(setting: str, settings: Settings) -> None:
    for platform in list_platforms(Platform):
        platform.validate_file(setting, settings)


def _check_tempo(settings: Settings) -> None:
    _check_source("traces", settings.model_copy(update={"jaeger_url": ""}))


def _check_jaeger(settings: Settings) -> None:
    _check_source("traces", settings.model_copy(update={"tempo_url": ""}))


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


def _load_mcp_servers(settings: Settings) -> object:
    from incident_commander.llm.investigation.mcp_tools.servers_file import load_servers

    return load_servers(file) if (file := settings.find_file("mcp")) else ()


def _usable_sender_files(settings: Settings) -> Mapping[str, list[Path]]:
    readable = _keep_usable(settings.alert_senders, lambda path: find_sender_files([path]))
    return {"alert_senders": _keep_usable(find_sender_files(readable), lambda file: load_senders([file]))}


def _file(
    name: str,
    table: SectionName,
    effect: str,
    build: Callable[[Settings], object],
    **options: Any,  # noqa: ANN401 - each option has another type
) -> ConfigurationSection:
    """Return the section of a file that defines the live environment."""
    file = SECTIONS[table]
    return ConfigurationSection(name, (file.setting,), effect, build, file=file, in_environment=True, **options)


def _source(name: str, settings: tuple[str, ...], build: Callable[[Settings], object]) -> ConfigurationSection:
    saved = SAVED_PROMETHEUS if "prometheus_url" in settings else None
    effect = f"{name} is not read."
    return ConfigurationSection(
        name, settings, effect, build, saved=saved, in_environment=saved is not None, group="telemetry"
    )


def _build_source_parts() -> Iterator[ConfigurationSection]:
    """Yield a section for each source in `telemetry/` whose settings begin with the name of its entry point."""
    for name, reference in list_built_in_references("telemetry_sources").items():
        settings = _select_setting_names(f"{name}_", without=("prometheus_queries", "datadog_metrics"))
        if settings and reference.startswith("incident_commander.telemetry."):
            title = "OpenSearch" if name == "opensearch" else name.capitalize()
            yield _source(title, settings, partial(_check_source, name))


def _queries(name: str, table: SectionName, build: Callable[[Settings], object]) -> ConfigurationSection:
    return _file(name, table, "Only the built-in queries are used.", build, restores_files=True, group="telemetry")


_NO_ACTIONS = "No new action can run, but actions can still be rolled back."
_NO_AI_TEXT = "ai_text_in_messages"
_HARMLESS = (
    *("log_format", "log_level", "analysis_processes", "concurrent_investigations", "heartbeat_seconds"),
    *("worker_slot", "demo_seconds", "cache_dir", "recordings_dir"),
)

URLS = ConfigurationSection(
    "notification URLs",
    ("notify_urls",),
    "Only the valid URLs are notified.",
    lambda settings: _create_channels(settings.notify_urls) or create_saved_channels(settings),
    saved=SAVED_CHANNELS,
    off=lambda settings: {"notify_urls": _keep_usable(settings.notify_urls, lambda url: _create_channels([url]))},
    snapshot=lambda settings: list(settings.notify_urls) or None,
    last_good_effect="The last valid URLs are notified.",
    group="notifications",
)
ISSUE_TRACKER = ConfigurationSection(
    "issue tracker",
    _select_setting_names("jira_", "github_issues_"),
    "No issues are created for action items.",
    create_issue_tracker,
    live=True,
    also_reads=("github_url", "github_token"),
    group="notifications",
)
STATUS_PAGE = ConfigurationSection(
    "status page",
    ("status_file",),
    "There is no status page.",
    _load_status_page,
    live=True,
    file=SECTIONS["status"],
    restores_files=True,
)
COPIES = ConfigurationSection(
    "commands to copy",
    ("offer_copies",),
    "No command is offered to copy.",
    lambda settings: settings.offer_copies,
    live=True,
    off=_set(offer_copies=False),
    group="actions",
)
MODELS = ConfigurationSection(
    "models",
    _select_setting_names("ai", "model_ids", "agentcore_", without=(_NO_AI_TEXT, *AI_RESOURCE_SETTINGS)),
    "No language model is used.",
    _check_model,
    saved=SAVED_MODEL,
)
AI_RESOURCES = ConfigurationSection(
    "AI resources", AI_RESOURCE_SETTINGS, "No language model is used.", live=True, group="models"
)
MODEL_TEXT = ConfigurationSection(
    "model's text", (_NO_AI_TEXT,), "Messages do not contain the model's own text.", saved=SAVED_TEXT_IN_MESSAGES
)
MCP_SERVERS = _file("MCP servers", "mcp", "They are not used.", _load_mcp_servers, group="team knowledge")
PARTS = (
    URLS,
    ROUTES,
    ConfigurationSection(
        "retention",
        ("retention_days", "archive_dir"),
        "No incident is archived.",
        _check_retention,
        off=_set(retention_days=None),
    ),
    ConfigurationSection(
        "summary expiry",
        ("summary_retention_days",),
        "Telemetry does not expire.",
        off=_set(summary_retention_days=None),
    ),
    _file(
        "policy",
        "policy",
        _NO_ACTIONS,
        lambda settings: (file := settings.find_file("policy")) and load_policy(file),
        guards_actions=True,
    ),
    ConfigurationSection("approval timeout", ("approval_wait_hours",), _NO_ACTIONS, guards_actions=True),
    _file(
        "costs",
        "costs",
        "The last valid prices apply. If there are none, incidents get no cost.",
        lambda settings: load_costs(settings.find_file("costs")),
        off=_set(),  # Unsetting the file would replace the recorded prices with an industry average.
    ),
    ConfigurationSection(
        "slack",
        _select_setting_names("slack_"),
        "Approval requests are not sent to Slack.",
        _check_slack,
        group="notifications",
    ),
    ISSUE_TRACKER,
    STATUS_PAGE,
    COPIES,
    _file(
        "resources file",
        "resources",
        "The AWS accounts and alarm queues in this file are not read, and no action can run on its resources.",
        partial(_check_platform_file, "resources_file"),
        snapshot=_read_resource_names,
        group="actions",
    ),
    ConfigurationSection("webhook secrets", ("runbook_secrets",), "No action can call a webhook."),
    _file(
        "hosts file",
        "hosts",
        "The hosts are not read, and no action can run on them.",
        partial(_check_platform_file, "hosts_file"),
    ),
    _file(
        "clusters file",
        "clusters",
        "The clusters are not read, and no action can run in them.",
        partial(_check_platform_file, "kubernetes_file"),
        group="telemetry",
    ),
    # A policy's rules can depend on the names, kinds and tiers in the topology file.
    _file(
        "topology file",
        "topology",
        f"Alerts are routed by the service names that they arrive with, and no log files are read. {_NO_ACTIONS}",
        _snapshot_topology,
        snapshot=_snapshot_topology,
        last_good_effect=f"Its last valid service names apply, but no log files are read. {_NO_ACTIONS}",
        guards_actions=True,
        group="telemetry",
    ),
    ConfigurationSection("corrections", (), "They are not used.", saved=SAVED_CORRECTIONS, in_environment=True),
    # A file comes before the sources that read it, so that they stay on if only the file is broken.
    _queries(
        "Prometheus queries",
        "prometheus_queries",
        lambda settings: load_queries(settings.find_file("prometheus_queries")),
    ),
    _queries("CloudWatch metrics", "cloudwatch_metrics", partial(_check_platform_file, "cloudwatch_metrics")),
    _queries("Datadog metrics", "datadog_metrics", _check_datadog_metrics),
    *_build_source_parts(),
    _source("Tempo", _select_setting_names("tempo_"), _check_tempo),
    _source("Jaeger", _select_setting_names("jaeger_"), _check_jaeger),
    ConfigurationSection(
        "AWS regions", ("aws_regions",), "They are not read.", partial(_check_source, "aws"), group="telemetry"
    ),
    ConfigurationSection(
        "repositories",
        ("repositories", "github_url", "github_token", *_select_setting_names("gitlab_")),
        "The code changes of deployments are not read.",
        _check_repositories,
        file=SECTIONS["repositories"],
        in_environment=True,
        files=_find_repositories_file,
        off=_set(repositories=""),  # The issue tracker still needs the address of its own GitHub server.
        group="telemetry",
    ),
    _file(
        "sender files",
        "senders",
        "The other sender files still apply. If an alert cannot be read without it, its sender is asked to retry.",
        lambda settings: load_senders(settings.find_senders()),
        off=_usable_sender_files,
        list_members=lambda path: find_sender_files([path]),
        restores_files=True,
    ),
    ConfigurationSection(
        "queues",
        ("sqs_queue_urls",),
        "Only the queues with a valid URL are read.",
        lambda settings: [SqsQueue.at(url) for url in settings.sqs_queue_urls],
        off=lambda settings: {"sqs_queue_urls": _keep_usable(settings.sqs_queue_urls, SqsQueue.at)},
    ),
    MODELS,
    AI_RESOURCES,
    MODEL_TEXT,
    ConfigurationSection(
        "runbook folder", ("runbooks_dir",), "It is not searched.", _check_runbook_folder, group="team knowledge"
    ),
    ConfigurationSection(
        "runbook links",
        ("runbook_urls", "runbook_headers"),
        "Linked runbooks are not read.",
        _check_runbook_links,
        group="team knowledge",
    ),
    MCP_SERVERS,
    ConfigurationSection(
        "plugin settings",
        ("disabled_plugins", "plugin_options"),
        "No plugin is loaded, and the senders of their alerts are asked to retry.",
        off=lambda _: {"disabled_plugins": [entry.name for entry in list_plugin_entry_points()]},
    ),
    ConfigurationSection("plugin actions", ("plugin_live_actions",), "All actions of plugins are dry runs."),
    ConfigurationSection("voters", ("voters", "voter_keys"), "Incidents are not investigated."),
    ConfigurationSection("memory", ("memory",), "Past incidents are not recalled.", off=_set(memory="off")),
    ConfigurationSection(
        "risk scan", ("risk_scan_minutes",), "Nothing is scanned for risks.", off=_set(risk_scan_minutes=0)
    ),
    ConfigurationSection(
        "alert expiry", ("alert_expiry_hours",), "Alerts do not expire.", off=_set(alert_expiry_hours=0)
    ),
    ConfigurationSection(
        "silence after closing",
        ("close_silence_minutes",),
        "Closing an incident silences its alerts for only one minute.",
        off=_set(close_silence_minutes=1),
    ),
    ConfigurationSection(
        "practice runs", ("practice_runs",), "Visitors can start one run at a time.", off=_set(practice_runs=1)
    ),
    ConfigurationSection("heartbeat", ("heartbeat_url",), "No heartbeat is sent."),
    ConfigurationSection(
        "push services", ("push_services",), "Only the push services of the common browsers are allowed."
    ),
    ConfigurationSection(
        "PagerDuty's API", _select_setting_names("pagerduty_api_"), "PagerDuty's schedules and incidents are not read."
    ),
    ConfigurationSection("PagerDuty's webhooks", ("pagerduty_webhook_secrets",), "They are refused."),
    ConfigurationSection("tracing", ("otlp_endpoint",), "Traces are not exported."),
    ConfigurationSection("own metrics", ("cloudwatch_installation",), "No metrics are published to CloudWatch."),
    ConfigurationSection(
        "ledger mirror", _select_setting_names("ledger_mirror_"), "The ledger is not copied to DynamoDB."
    ),
    *(ConfigurationSection(f"IC_{name.upper()}", (name,), "Its default value applies.") for name in _HARMLESS),
)
"""The sections that do not prevent a start, in the order in which they are checked."""


def get_section_part(name: SectionName) -> ConfigurationSection:
    """Return the section that has a file or a saved text."""
    return next(part for part in PARTS if SECTIONS[name].setting in part.settings)


def find_section_problem(settings: Settings, name: SectionName) -> str:
    """Return why a section cannot be loaded, or an empty string if it can."""
    return get_section_part(name).find_problem(settings)
