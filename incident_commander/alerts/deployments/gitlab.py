"""Reads GitLab's `Deployment Hook`."""

import re
from collections.abc import Mapping
from datetime import datetime

from pydantic import JsonValue

from incident_commander.core.change import Progress

from ..naming.stages import infer_environment_stage
from ..parsing.bad_alert import format_rejected_value
from .deployment import Ignored, ReportedDeployment, read_json_text, read_json_time

NAME = "GitLab"

_STATUSES: Mapping[str, Progress] = {
    "running": "running", "success": "succeeded", "failed": "failed", "canceled": "cancelled",
}  # fmt: skip
_GUESSED_FROM = {
    "development": re.compile("dev|review|trunk"),
    "testing": re.compile("test|tst|int|ac(?:ce)?pt|qa|qc|control|quality"),
    "staging": re.compile("sta?g|mode?l|pre|demo|non"),
}
"""The parts of a name from which GitLab guesses a tier that is not set. See `Environment#guess_tier` in GitLab."""
_COMMIT = re.compile(r"/commit/([0-9a-f]{7,64})$")


def is_deployment(body: Mapping[str, JsonValue]) -> bool:
    """Return whether a body is a GitLab deployment event."""
    return body.get("object_kind") == "deployment" and isinstance(body.get("project"), dict)


def read(
    body: dict[str, JsonValue], headers: Mapping[str, str], received_at: datetime
) -> ReportedDeployment | Ignored | None:
    """Parse a GitLab webhook. Return None if the request is not from GitLab."""
    event = headers.get("x-gitlab-event") or read_json_text(body, "object_kind")
    if not is_deployment(body):
        return (
            Ignored(f"GitLab's event {format_rejected_value(event)} does not report a deployment.") if event else None
        )
    if (progress := _STATUSES.get(status := read_json_text(body, "status"))) is None:
        return Ignored(f"The status {format_rejected_value(status)} does not say that something was deployed.")
    environment, path = read_json_text(body, "environment"), read_json_text(body, "project", "path_with_namespace")
    # Only the link has the whole hash of the commit.
    whole = _COMMIT.search(read_json_text(body, "commit_url"))
    commit = whole[1] if whole else read_json_text(body, "short_sha")
    return ReportedDeployment(
        source="gitlab",
        project=read_json_text(body, "project", "web_url") or path,
        id=read_json_text(body, "deployment_id") or f"{read_json_text(body, 'deployable_id')} {environment} {commit}",
        progress=progress,
        at=read_json_time(body, "status_changed_at", received_at),
        # A project's `name` is for display, such as "Menu API".
        service=path.rpartition("/")[2] or read_json_text(body, "project", "name"),
        environment=environment,
        stage=_stage(environment.lower(), read_json_text(body, "environment_tier")),
        revision=commit,
        author=read_json_text(body, "user", "username") or read_json_text(body, "user", "name"),
        link=read_json_text(body, "deployable_url") or read_json_text(body, "commit_url"),
        details=(
            ("commit", commit),
            ("ref", read_json_text(body, "ref")),
            ("description", read_json_text(body, "commit_title")),
        ),
        # A deployment can fail or be cancelled before it runs. GitLab reports `running` for each one that does run.
        started=False if progress in ("failed", "cancelled") else None,
    )


def _stage(name: str, tier: str) -> str:
    """Return the stage of an environment. GitLab's guess, such as `staging` for `prod/wordpress`, is not trusted."""
    stage, guess = infer_environment_stage(tier), _GUESSED_FROM.get(tier)
    if guess is None or not guess.search(name):
        return stage or infer_environment_stage(name)
    is_whole_word = any(
        guess.fullmatch(word) or infer_environment_stage(word) == stage for word in re.findall("[a-z]+", name)
    )
    return infer_environment_stage(name) or (stage if is_whole_word else "")
