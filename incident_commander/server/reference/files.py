"""Lists the keys and columns of user-supplied files, based on the models that parse the files."""

import json
import pkgutil
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import Annotated, Literal, get_args, get_origin

from pydantic import BaseModel
from pydantic.fields import FieldInfo

from incident_commander.core.files.toml import read_toml
from incident_commander.core.fixes.plan import ActionName

from .markdown import format_code_list, format_markdown_table

_FILES = {
    "policy": "fixes.policy.policy_file:FilePolicy",
    "routes": "oncall.routes.routing_file:RoutingFile",
    "resources": "platforms.aws.actions.resources_file:ResourcesFile",
    "clusters": "platforms.kubernetes.client.clusters_file:_File",
    "hosts": "platforms.hosts.client.hosts_file:HostsFile",
    "topology": "telemetry.topology_file:_Written",
    "prometheus": "telemetry.prometheus.queries:Queries",
    "cloudwatch": "platforms.aws.telemetry.metrics.readings:CloudWatchReadings",
    "datadog": "telemetry.datadog.readings:DatadogReadings",
    "sender": "alerts.webhooks.sender_file:Sender",
    "status": "web.views.reports.status.file:StatusFile",
    "mcp": "llm.investigation.mcp_tools.servers_file:_File",
    "stage": "server.deploy.stages:DeploymentStage",
    "costs": "incidents.impact.cost_file:_COLUMNS",
    "export": "incidents.backtest.export_records:COLUMNS",
    "sheet": "incidents.backtest.sheet:_COLUMNS",
}
"""The model of each TOML file, and the columns of each CSV file."""


def format_file_keys(path: str) -> str:
    """Return a Markdown table of the keys in a TOML table such as `policy.rules`.

    Raises ValueError unless every key has a description.
    """
    fields = {name: field for model in reversed(_models_at(path)) for name, field in model.model_fields.items()}
    if path == "stage":
        del fields["name"]  # it is the name of the table
    meanings = _meanings(path, set(fields))
    rows = ((f"`{name}`", _default(fields[name]), text + _choices(fields[name])) for name, text in meanings.items())
    return format_markdown_table(("Key", "Default", "Meaning"), rows)


def format_resource_types() -> str:
    """Return a table of the keys of each resource type, excluding the keys that all types share."""
    models = _models_at("resources.resources")
    common = set.intersection(*(set(model.model_fields) for model in models))
    rows = (
        (
            format_code_list(get_args(model.model_fields["type"].annotation)),
            format_code_list(
                name for name, field in model.model_fields.items() if name not in common and field.is_required()
            ),
            format_code_list(
                name for name, field in model.model_fields.items() if name not in common and not field.is_required()
            ),
        )
        for model in models
    )
    return format_markdown_table(("Type", "Required keys", "Optional keys"), rows)


def format_csv_columns(file: str) -> str:
    """Return a Markdown table of the columns of a CSV file. Raises ValueError unless every column has a description."""
    found = pkgutil.resolve_name(f"incident_commander.{_FILES[file]}")
    meanings = _meanings(file, {column.name for column in found})
    rows = (
        (f"`{each.name}`", "Yes" if each.required else "No", meanings[each.name], format_code_list(each.also))
        for each in found
    )
    return format_markdown_table(("Column", "Required", "Meaning", "Other accepted headings"), rows)


@cache
def _load_key_descriptions() -> dict[str, dict[str, str]]:
    return read_toml(Path(__file__).with_name("file_keys.toml"))


def _meanings(path: str, actual: set[str]) -> dict[str, str]:
    if different := actual ^ _load_key_descriptions()[path].keys():
        raise ValueError(f"[{path}] of server/reference/file_keys.toml and the code differ in {sorted(different)}")
    return _load_key_descriptions()[path]


def _models_at(path: str) -> list[type[BaseModel]]:
    """Return the models for the TOML table at a path. A table with a `type` key has several models."""
    file, *steps = path.split(".")
    models = [pkgutil.resolve_name(f"incident_commander.{_FILES[file]}")]
    for step in steps:
        parts = _parts(models[0].model_fields[step].annotation)
        models = [part for part in parts if isinstance(part, type) and issubclass(part, BaseModel)]
    return models


def _parts(annotation: object) -> Iterator[object]:
    yield annotation
    for argument in get_args(annotation)[: 1 if get_origin(annotation) is Annotated else None]:
        yield from _parts(argument)


def _default(field: FieldInfo) -> str:
    if field.is_required():
        return "Required"
    default = field.get_default(call_default_factory=True)
    if isinstance(default, BaseModel) or default in (None, "", (), [], {}):
        return ""
    return f"`{json.dumps(default) if isinstance(default, bool | tuple) else default}`"


def _choices(field: FieldInfo) -> str:
    """Describe a field's allowed values in a sentence.

    Long lists of values have their own table and are not repeated.
    """
    values = [value for part in _parts(field.annotation) if get_origin(part) is Literal for value in get_args(part)]
    is_listed = len(values) > 1 and set(values) != set(get_args(ActionName))
    return f" Values: {format_code_list(value for value in values if value)}." if is_listed else ""
