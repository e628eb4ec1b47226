"""Checks the configuration before `up` or `worker` starts, and for `doctor`. The checks do not create anything."""

import os
import socket
from collections.abc import Callable, Iterator
from difflib import get_close_matches
from pathlib import Path

from ..access import require_safe_bind, token_source
from ..access.identity import group_roles
from ..access.senders import Senders
from ..actions.policy_file import load_policy
from ..business.cost_file import load_costs
from ..domain.settings import BadSettings, Settings
from ..domain.texts.env_file import env_values, unread_lines
from ..ingest.queue_messages import Queue
from ..ingest.webhooks.sender_file import load_senders
from ..reasoning.endpoints.endpoint import endpoint_of
from ..reasoning.models import load_models
from ..store.url import sqlite_file
from .keys import LEDGER_FILE, given_ledger_key

_SOURCES = ("prometheus", "loki", "tempo", "jaeger", "datadog", "opensearch", "aws", "topology", "repositories", "git")
"""The name prefixes of the telemetry source settings."""


def require_startable(settings: Settings, host: str) -> None:
    """Run all CHECKS for a server on `host`. Raises the first error, which says what is wrong and where."""
    for check in CHECKS.values():
        check(settings.model_copy(update={"host": host}))


def port_problem(host: str, port: int) -> str:
    """Return why a port cannot be bound, or an empty string if it can."""
    try:
        socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET).close()
    except OSError as error:
        remedy = "If another server is still running on this port, stop it. Otherwise, choose another port with --port."
        return f"cannot serve on port {port} of {host}: {error.strerror}. {remedy}"
    return ""


def ignored_settings() -> Iterator[str]:
    """Describe each unknown `IC_` name, and each line of `.env` that has no effect. Values are never shown."""
    file = Path(".env")
    places = dict.fromkeys(os.environ, "the environment")
    if file.is_file():
        places |= dict.fromkeys(env_values(file), ".env")
        yield from (f"line {line} of .env is not NAME=value and is ignored" for line in unread_lines(file))
    for name, place in sorted(places.items()):
        field = name.lower().removeprefix("ic_")
        if field != name.lower() and field not in Settings.model_fields:
            (nearest,) = get_close_matches(field, Settings.model_fields, 1, cutoff=0)
            yield f"{name} in {place} is not a setting and is ignored; the nearest is IC_{nearest.upper()}"
        elif name.upper().startswith("REFLEX_") and name.upper() not in os.environ:
            yield f"{name} in {place} is ignored; Reflex reads {name.upper()} only from the environment, so export it"


def _database(settings: Settings) -> None:
    for url in (settings.database_url, settings.workflow_database_url):
        if url and (file := sqlite_file(url)):
            _require_writable(file.parent, "the folder in the database's URL")


def _secret_key(settings: Settings) -> None:
    given, file = given_ledger_key(settings), settings.keys_dir / LEDGER_FILE
    if given is not None and file.exists() and given.fingerprint != given.load(file).fingerprint:
        raise BadSettings(
            f"IC_SECRET_KEY does not match the keys in {settings.keys_dir}; "
            "set it to what `incident-commander secret-key` prints"
        )


def _retention(settings: Settings) -> None:
    if settings.archive_dir is not None:
        _require_writable(settings.archive_dir, "IC_ARCHIVE_DIR")
    elif settings.retention_days is not None:
        settings.resolved_archive_dir()


def _policy(settings: Settings) -> None:
    if settings.policy_file is not None:
        load_policy(settings.policy_file)


# The following checks import late: apprise and the AWS client load slowly.


def _notifications(settings: Settings) -> None:
    if _any_set(settings, "notify", "slack", "jira", "github_issues"):
        from ..connections import routing_of, slack_of
        from ..onboarding.saved import NOTHING_SAVED
        from ..paging.channels.trackers import tracker_of

        routing_of(settings, NOTHING_SAVED)  # only the configured routes can prevent a start
        slack_of(settings)
        tracker_of(settings)


def _status_page(settings: Settings) -> None:
    if settings.status_file is not None:
        from ..views.reports.status.file import load_status_file

        load_status_file(settings.status_file)


def _actions(settings: Settings) -> None:
    if settings.resources_file is not None:
        from ..actions.aws import load_resources

        load_resources(settings.resources_file)


def _hosts(settings: Settings) -> None:
    if settings.hosts_file is not None:
        from ..hosts.hosts_file import load_hosts_file

        load_hosts_file(settings.hosts_file)


def _telemetry(settings: Settings) -> None:
    if settings.cloudwatch_metrics is not None:
        from ..telemetry.aws import load_readings

        load_readings(settings.cloudwatch_metrics)
    if _any_set(settings, "kubernetes", *_SOURCES):
        from ..connections import sources_of
        from ..telemetry.unconfigured import NoTelemetry

        sources_of(settings, NoTelemetry())


def _team_knowledge(settings: Settings) -> None:
    if _any_set(settings, "runbook_urls", "runbook_headers", "mcp_servers"):
        from ..reasoning.investigation.team_knowledge import TeamKnowledge

        TeamKnowledge.of(settings)


def _people(settings: Settings) -> None:
    group_roles(settings)
    Senders(settings.alert_secrets)
    if settings.oidc_issuer:
        from ..access.oidc import Provider

        Provider(settings)


def _operator_token(settings: Settings) -> None:
    require_safe_bind(settings.host, token_source(settings.operator_token, settings.keys_dir))


def _any_set(settings: Settings, *prefixes: str) -> bool:
    return any(name.startswith(prefixes) for name in settings.model_fields_set)


def _require_writable(folder: Path, setting: str) -> None:
    there = next(each for each in (folder.resolve(), *folder.resolve().parents) if os.path.exists(each))
    if not there.is_dir():
        raise BadSettings(f"{there} is not a folder; set {setting} to one")
    if not os.access(there, os.W_OK | os.X_OK):
        raise BadSettings(f"{there} is not writable; fix its permissions or {setting}")


CHECKS: dict[str, Callable[[Settings], object]] = {
    "data": lambda settings: _require_writable(settings.data_dir, "IC_DATA_DIR"),
    "database": _database,
    "secret key": _secret_key,
    "retention": _retention,
    "policy": _policy,
    "costs": lambda settings: load_costs(settings.cost_file),
    "notifications": _notifications,
    "status page": _status_page,
    "actions": _actions,
    "hosts file": _hosts,
    "telemetry": _telemetry,
    "sender files": lambda settings: load_senders(settings.alert_senders),
    "queues": lambda settings: [Queue.at(url) for url in settings.sqs_queue_urls],
    "models": lambda settings: endpoint_of(settings) or load_models().with_ids(settings.model_ids),
    "team knowledge": _team_knowledge,
    "access": _people,
    "operator token": _operator_token,
}
"""The startup checks, keyed by the row name that `doctor` displays."""
