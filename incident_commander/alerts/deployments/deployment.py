"""Defines a tool-independent report of a deployment, and converts it into a change."""

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime

from pydantic import JsonValue

from incident_commander.core.base import ServiceName
from incident_commander.core.change import ChangeSource, Progress, ReportedChange
from incident_commander.core.telemetry import Change

from ..parsing.bad_alert import BadAlert
from ..parsing.fields import convert_json_to_text, read_start_time, truncate_alert_text

_MAX_FIELD_LENGTH = 1024
"""The maximum length of one field of a deployment."""
_OUTCOMES: Mapping[Progress, str] = {
    "requested": "was requested", "waiting": "is waiting for approval", "running": "started",
    "cancelled": "was cancelled", "failed": "failed", "succeeded": "succeeded",
}  # fmt: skip


@dataclass(frozen=True, slots=True)
class Ignored:
    """A webhook that was ignored because it reports no deployment. `reason` explains this in a sentence."""

    reason: str


@dataclass(frozen=True, kw_only=True, slots=True)
class ReportedDeployment:
    """The information that one webhook contains about a deployment.

    Attributes:
        project: The repository or application within which `id` is unique.
        environment: The environment, as the tool names it.
        stage: The normalised environment, such as `production` or `staging`. Empty if it is unknown.
        revision: The commit or version that was deployed.
        details: Additional fields for the change's detail. `commit`, `version` and `image` are used to find the diff.
        started: False if the deployment has not run, unless another of its webhooks says that it has.
        content: A digest of what was applied, for a tool that applies the same release repeatedly.
    """

    source: ChangeSource
    project: str
    id: str
    progress: Progress
    at: datetime
    service: str
    environment: str
    stage: str
    revision: str
    author: str
    link: str
    details: tuple[tuple[str, str], ...]
    started: bool | None = None
    content: str = ""


def convert_deployment_to_change(deployment: ReportedDeployment, service: str, received_at: datetime) -> ReportedChange:
    """Convert a deployment into a change.

    A non-empty `service` overrides the deployment's service. Raises BadAlert if neither is set.
    """
    name = read_json_text(service) or deployment.service
    if not name:
        remedy = "add ?service=NAME to the address of the webhook"
        raise BadAlert("body", deployment.project, "the deployment does not say what was deployed", remedy)
    where = f" to {deployment.environment}" if deployment.environment else ""
    outcome = f"Deployment {_OUTCOMES[deployment.progress]}"
    fields = (*deployment.details, ("environment", deployment.environment), ("link", deployment.link))
    return ReportedChange(
        change=Change(
            at=deployment.at,
            service=ServiceName(name),
            kind="deploy",
            reference=deployment.revision or deployment.id,
            summary=f"{outcome}: {name} {deployment.revision[:12]}".rstrip() + where,
            author=deployment.author,
            detail=truncate_alert_text("\n".join(f"{field}={text}" for field, text in fields if text)),
            environment=deployment.stage,
        ),
        source=deployment.source,
        key=hashlib.sha256("\x00".join((deployment.project, deployment.id, name)).encode()).hexdigest(),
        progress=deployment.progress,
        started=deployment.started,
        content=deployment.content,
        received_at=received_at,
    )


def get_json_value(document: JsonValue, *path: str) -> JsonValue:
    """Return the value at a path of keys in a JSON document, or None if there is none."""
    for key in path:
        document = document.get(key) if isinstance(document, dict) else None
    return document


def read_json_text(document: JsonValue, *path: str) -> str:
    """Return the string or number at a path of keys as one line of text, or an empty string if there is none."""
    value = get_json_value(document, *path)
    return (
        ""
        if isinstance(value, dict | list)
        else " ".join(truncate_alert_text(convert_json_to_text(value), _MAX_FIELD_LENGTH).split())
    )


def read_json_time(document: JsonValue, key: str, received_at: datetime) -> datetime:
    """Return the time in a field, or `received_at` if the field is missing or invalid."""
    return read_start_time(get_json_value(document, key), key, received_at, [])
