"""Reads GitLab's `Deployment Hook`."""

import re
from collections.abc import Mapping
from datetime import datetime

from pydantic import JsonValue

from incident_commander.core.change import Progress

from ..naming.stages import stage_named
from ..parsing.bad_alert import shown
from .deployment import Deployment, Ignored, text_at, time_at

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


def read(body: dict[str, JsonValue], headers: Mapping[str, str], received_at: datetime) -> Deployment | Ignored | None:
    """Parse a GitLab webhook. Return None if the request is not from GitLab."""
    event = headers.get("x-gitlab-event") or text_at(body, "object_kind")
    if not is_deployment(body):
        return Ignored(f"GitLab's event {shown(event)} does not report a deployment.") if event else None
    if (progress := _STATUSES.get(status := text_at(body, "status"))) is None:
        return Ignored(f"The status {shown(status)} does not say that something was deployed.")
    environment, path = text_at(body, "environment"), text_at(body, "project", "path_with_namespace")
    # Only the link has the whole hash of the commit.
    whole = _COMMIT.search(text_at(body, "commit_url"))
    commit = whole[1] if whole else text_at(body, "short_sha")
    return Deployment(
        source="gitlab",
        project=text_at(body, "project", "web_url") or path,
        id=text_at(body, "deployment_id") or f"{text_at(body, 'deployable_id')} {environment} {commit}",
        progress=progress,
        at=time_at(body, "status_changed_at", received_at),
        # A project's `name` is for display, such as "Menu API".
        service=path.rpartition("/")[2] or text_at(body, "project", "name"),
        environment=environment,
        stage=_stage(environment.lower(), text_at(body, "environment_tier")),
        revision=commit,
        author=text_at(body, "user", "username") or text_at(body, "user", "name"),
        link=text_at(body, "deployable_url") or text_at(body, "commit_url"),
        details=(("commit", commit), ("ref", text_at(body, "ref")), ("description", text_at(body, "commit_title"))),
        # A deployment can fail or be cancelled before it runs. GitLab reports `running` for each one that does run.
        started=False if progress in ("failed", "cancelled") else None,
    )


def _stage(name: str, tier: str) -> str:
    """Return the stage of an environment. GitLab's guess, such as `staging` for `prod/wordpress`, is not trusted."""
    stage, guess = stage_named(tier), _GUESSED_FROM.get(tier)
    if guess is None or not guess.search(name):
        return stage or stage_named(name)
    is_whole_word = any(guess.fullmatch(word) or stage_named(word) == stage for word in re.findall("[a-z]+", name))
    return stage_named(name) or (stage if is_whole_word else "")
