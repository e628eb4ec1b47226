"""Parses GitHub's `deployment` and `deployment_status` webhooks."""

from collections.abc import Mapping
from datetime import datetime, timedelta

from pydantic import JsonValue

from incident_commander.core.change import Progress
from incident_commander.core.utilities.json_texts import parse_shallow_json

from ..naming.stages import PREVIEW, PRODUCTION, infer_environment_stage
from ..parsing.bad_alert import format_rejected_value
from .deployment import Ignored, ReportedDeployment, get_json_value, read_json_text, read_json_time

NAME = "GitHub"

_STATES: Mapping[str, Progress] = {
    "": "requested", "pending": "requested", "queued": "requested", "waiting": "waiting", "in_progress": "running",
    "success": "succeeded", "failure": "failed", "error": "failed",
}  # fmt: skip
_MAX_RUN_DURATION = timedelta(minutes=30)
"""A deployment that took longer than this probably spent some of the time waiting for an approval."""


def is_deployment(body: Mapping[str, JsonValue]) -> bool:
    """Return whether a body is a GitHub deployment event, or the ping that GitHub sends to a new webhook."""
    has_deployment = isinstance(body.get("deployment"), dict) and isinstance(body.get("repository"), dict)
    return has_deployment or {"zen", "hook_id"} <= body.keys()


def read(
    body: dict[str, JsonValue], headers: Mapping[str, str], received_at: datetime
) -> ReportedDeployment | Ignored | None:
    """Parse a GitHub webhook. Return None if the request is not from GitHub."""
    event = headers.get("x-github-event", "")
    if not event and not is_deployment(body):
        return None
    if event == "ping" or "zen" in body:
        return Ignored("The webhook works. It needs the events 'Deployments' and 'Deployment statuses'.")
    # Other events, such as `workflow_job`, contain a deployment too.
    if event not in ("", "deployment", "deployment_status") or not isinstance(body.get("deployment"), dict):
        return Ignored(f"GitHub's event {format_rejected_value(event)} does not report a deployment.")
    deployment, status = body["deployment"], body.get("deployment_status")
    if (progress := _STATES.get(state := read_json_text(status, "state"))) is None:
        return Ignored(f"The state {format_rejected_value(state)} does not say that something was deployed.")
    environment = read_json_text(status, "environment") or read_json_text(deployment, "environment")
    place, project = _place_and_project(environment)
    payload = _payload(deployment)
    commit, ref = read_json_text(deployment, "sha"), read_json_text(deployment, "ref")
    links = (
        read_json_text(status, "log_url"),
        read_json_text(status, "target_url"),
        read_json_text(body, "workflow_run", "html_url"),
    )
    repository = read_json_text(body, "repository", "html_url")
    return ReportedDeployment(
        source="github",
        project=repository or read_json_text(body, "repository", "full_name"),
        id=read_json_text(deployment, "id") or f"{environment} {commit}",
        progress=progress,
        at=_began(deployment, status, progress, received_at),
        service=read_json_text(payload, "service")
        or project
        or read_json_text(body, "repository", "name")
        or read_json_text(body, "repository", "full_name").rpartition("/")[2],
        environment=environment,
        stage=_stage(deployment, place),
        revision=commit or ref,
        author=read_json_text(deployment, "creator", "login") or read_json_text(body, "sender", "login"),
        link=next(filter(None, links), f"{repository}/commit/{commit}" if repository and commit else ""),
        details=(
            ("commit", commit),
            ("version", read_json_text(payload, "version")),
            ("ref", ref),
            ("description", read_json_text(deployment, "description")),
        ),
        # GitHub Actions always reports that a queued job has started. Other tools may report only the outcome.
        started=False if state == "queued" and body.get("workflow_run") else None,
    )


def _payload(deployment: JsonValue) -> JsonValue:
    """Return the deployment's custom payload.

    GitHub forwards it unchanged, so it may be an object, a JSON string or any other text.
    """
    payload = get_json_value(deployment, "payload")
    if isinstance(payload, str):
        try:
            payload = parse_shallow_json(payload)
        except ValueError, RecursionError:
            return None
    return payload


def _place_and_project(environment: str) -> tuple[str, str]:
    """Split a Vercel environment name into the environment and the project.

    The project is empty unless the repository has several projects.
    """
    place, _, project = environment.partition(" \N{EN DASH} ")
    return (place, project) if infer_environment_stage(place) else (environment, "")


def _began(deployment: JsonValue, status: JsonValue, progress: Progress, received_at: datetime) -> datetime:
    """Estimate when the deployment began, using only this webhook."""
    created = read_json_time(deployment, "created_at", received_at)
    reported = read_json_time(status, "created_at", received_at) if status else created
    return reported if progress == "running" or reported - created > _MAX_RUN_DURATION else min(created, reported)


def _stage(deployment: JsonValue, environment: str) -> str:
    if get_json_value(deployment, "production_environment") is True:
        return PRODUCTION
    # `production_environment` is false by default for every name but `production`, so false says nothing.
    return infer_environment_stage(environment) or (
        PREVIEW if get_json_value(deployment, "transient_environment") is True else ""
    )
