"""`incident-commander settings`: lists every setting with its variable, its default and its current value."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import typer
from pydantic import SecretStr
from pydantic.fields import FieldInfo

from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.files.sections import SECTIONS
from incident_commander.core.settings import RECORDINGS, Settings, get_setting_variable
from incident_commander.web.setup.saved import SAVED_CHANNELS, list_setup_variables, list_unreadable_values

from ..operating.preflight import describe_ignored_settings
from ..operating.saved_settings import read_saved_settings
from ..reference.markdown import format_markdown_table

CHECKOUT = RECORDINGS.parents[1]
_PAGE = """\
# Settings

You configure Incident Commander with environment variables, or with lines such as `IC_PORT=8080` in a `.env` file in
the folder where you start it. Most changes need a restart of the server.

- Write lists and objects as JSON, for example `IC_AWS_REGIONS='["eu-west-1"]'`.
- An empty value is the same as an unset variable. A misspelt `IC_` variable causes a warning with the correct name.
- A variable takes precedence over what is saved on the [Setup page](../how-to/setup.md) or with `config apply`.
    **Settings > System health** shows where each value comes from.
- [File formats](file-formats.md) describes the files that settings refer to. A changed file needs no restart.

`incident-commander settings` prints the current values, and `incident-commander doctor` tests them.
"""
_COMMON = (
    "IC_PUBLIC_URL",
    "IC_ANONYMOUS",
    "IC_ALERT_SECRETS",
    "IC_NOTIFY_URLS",
    "IC_NOTIFY_FILE",
    "IC_PROMETHEUS_URL",
    "IC_AWS_REGIONS",
    "IC_KUBERNETES_FILE",
    "IC_POLICY_FILE",
    "IC_RESOURCES_FILE",
    "IC_DATABASE_URL",
    "IC_SECRET_KEY",
)
"""The settings that most teams need. The page lists them first, and again in their own sections."""
_SECTIONS = {
    "Server and storage": "",
    "Addresses and proxies": "HOST|PORT|PUBLIC_URL|BACKEND_URL|ALLOWED_ORIGINS|TRUSTED_PROXIES",
    "Sign-in and roles": "OPERATOR_|API_TOKEN|ANONYMOUS|BROWSER_|TEAMS|GROUP_|SESSION_|OIDC_|PROXY_",
    "Receiving alerts": "ALERT_|SNS_|SQS_|CLOSE_|PAGERDUTY_ROUTING",
    "Notifications and reports": "NOTIFY_|HEARTBEAT_|STATUS_|COST_|SLACK_|PAGERDUTY_(API|WEBHOOK)",
    "Metrics": "PROMETHEUS_|AWS_|CLOUDWATCH_METRICS|DATADOG_|TOPOLOGY_",
    "Logs and traces": "LOKI_|OPENSEARCH_|TEMPO_|JAEGER_",
    "Repositories and issue trackers": "REPOSITORIES|GITHUB_|GITLAB_|JIRA_",
    "Decisions and actions": "MEMORY|VOTER|APPROVAL_|POLICY_|RESOURCES_|KUBERNETES_|HOSTS_|RUNBOOK_SECRETS",
    "Language models": "AI|MODEL_|KNOWLEDGE_|Q_|AGENTCORE_|DIAGNOSIS_|RUNBOOKS_|RUNBOOK_(URLS|HEADERS)|MCP_",
    "Demo runs": "PRACTICE_|DEMO_|RECORDINGS_",
    "Plugins": "DISABLED_PLUGINS|PLUGIN_",
}
"""The sections of the settings page, each with a pattern that matches the prefixes of its variables.

Variables that match no other section are listed in the first section.
"""
_SHOWN_IF_SAVED = ("ai", "ai_model", "ai_region", "ai_text_in_messages")


@dataclass(frozen=True)
class _Row:
    variable: str
    default: str
    is_now: str
    """The current value, or an empty string if it is the default. Secrets are never shown."""
    description: str


def settings(
    markdown: bool = typer.Option(False, "--markdown", help="Print the page docs/reference/settings.md."),
) -> None:
    """List every setting with its current value and its meaning. Secrets are not shown."""
    if markdown:
        typer.echo(format_settings_reference(), nl=False)
        return
    current = read_installed_settings()
    saved = _describe_saved_settings(current)
    for row in _rows(current):
        value = row.is_now or saved.get(row.variable) or row.default or "(empty)"
        typer.echo(f"{row.variable} = {value}\n    {row.description}")
    for ignored in describe_ignored_settings():
        typer.echo(ignored, err=True)


def format_settings_reference() -> str:
    """Return the Markdown of docs/reference/settings.md."""
    lines = {
        row.variable: (f"`{row.variable}`", row.default and f"`{row.default}`", row.description)
        for row in _rows(Settings.model_construct())
    }
    tables = {"What most teams need": [lines[variable] for variable in _COMMON], **{name: [] for name in _SECTIONS}}
    for variable, line in lines.items():
        section = next(name for name in reversed(_SECTIONS) if re.match(f"IC_({_SECTIONS[name]})", variable))
        tables[section].append(line)
    headings = ("Variable", "Default", "Meaning")
    return _PAGE + "".join(f"\n## {name}\n\n{format_markdown_table(headings, rows)}\n" for name, rows in tables.items())


def _describe_saved_settings(current: Settings) -> dict[str, str]:
    """Return the text to show for each variable whose value was saved on the Setup page or with `init`."""
    saved = read_saved_settings(current)
    for problem in list_unreadable_values(saved):
        typer.echo(problem.detail, err=True)
    values = list_setup_variables(saved) | {"notify_urls": SAVED_CHANNELS.find(saved) or None}
    values |= {section.setting: current.find_file(name) for name, section in SECTIONS.items()}
    return {
        get_setting_variable(name): f"{_shown(value)} (saved in the database)"
        if name in _SHOWN_IF_SAVED
        else "(saved in the database, not shown)"
        for name, value in values.items()
        if value is not None
    }


def _rows(current: Settings) -> Iterator[_Row]:
    for name, field in Settings.model_fields.items():
        default, value = field.get_default(call_default_factory=True), getattr(current, name)
        changed = "" if value == default else "(set, not shown)" if _is_secret(field, value) else _shown(value)
        yield _Row(get_setting_variable(name), _shown(default), changed, field.description or "")


def _is_secret(field: FieldInfo, value: object) -> bool:
    parts = value.values() if isinstance(value, dict) else value if isinstance(value, list) else (value,)
    return not field.repr or any(isinstance(part, SecretStr) for part in parts)


def _shown(value: object) -> str:
    if isinstance(value, Path) and value.is_relative_to(CHECKOUT):
        value = value.relative_to(CHECKOUT)
    if isinstance(value, list) and value:
        return json.dumps(value, default=str)
    return "" if value in (None, "", [], {}) else str(value).lower() if isinstance(value, bool) else str(value)
