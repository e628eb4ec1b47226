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
from ..parsing.fields import as_text, shorten, starts_or_received

_MOST_CHARACTERS = 1024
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
class Deployment:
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


def as_change(deployment: Deployment, service: str, received_at: datetime) -> ReportedChange:
    """Convert a deployment into a change.

    A non-empty `service` overrides the deployment's service. Raises BadAlert if neither is set.
    """
    name = text_at(service) or deployment.service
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
            detail=shorten("\n".join(f"{field}={text}" for field, text in fields if text)),
            environment=deployment.stage,
        ),
        source=deployment.source,
        key=hashlib.sha256("\x00".join((deployment.project, deployment.id, name)).encode()).hexdigest(),
        progress=deployment.progress,
        started=deployment.started,
        content=deployment.content,
        received_at=received_at,
    )


def value_at(document: JsonValue, *path: str) -> JsonValue:
    """Return the value at a path of keys in a JSON document, or None if there is none."""
    for key in path:
        document = document.get(key) if isinstance(document, dict) else None
    return document


def text_at(document: JsonValue, *path: str) -> str:
    """Return the string or number at a path of keys as one line of text, or an empty string if there is none."""
    value = value_at(document, *path)
    return "" if isinstance(value, dict | list) else " ".join(shorten(as_text(value), _MOST_CHARACTERS).split())


def time_at(document: JsonValue, key: str, received_at: datetime) -> datetime:
    """Return the time in a field, or `received_at` if the field is missing or invalid."""
    return starts_or_received(value_at(document, key), key, received_at, [])
