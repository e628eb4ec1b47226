"""Parses the last sync of an Argo CD `Application` from a notification that uses the documented template."""

import hashlib
import json
import re
from collections.abc import Mapping
from datetime import datetime
from urllib.parse import quote

from pydantic import JsonValue

from incident_commander.core.change import Progress

from ..naming.stages import PREVIEW, stage_named
from ..parsing.bad_alert import shown
from .deployment import Deployment, Ignored, text_at, time_at, value_at

NAME = "Argo CD"

_PHASES: Mapping[str, Progress] = {
    "Running": "running", "Succeeded": "succeeded", "Failed": "failed", "Error": "failed",
}  # fmt: skip
_WITH_LAST_WORD = re.compile(r"(.+?)-((?:pre|non)-prod(?:uction)?|[^-]+)")
_WITH_FIRST_WORD = re.compile(r"((?:pre|non)-prod(?:uction)?|[^-]+)-(.+)")
_MOST_IMAGES = 20


def is_deployment(body: Mapping[str, JsonValue]) -> bool:
    """Return whether a body is an Argo CD application, or contains one under `application` or `app`."""
    return _application(body) is not None


def read(body: dict[str, JsonValue], _headers: Mapping[str, str], received_at: datetime) -> Deployment | Ignored | None:
    """Parse an Argo CD notification. Return None if it contains no application."""
    if (application := _application(body)) is None:
        return None
    state = value_at(application, "status", "operationState")
    if (progress := _PHASES.get(phase := text_at(state, "phase"))) is None:
        return Ignored(f"The phase {shown(phase)} of the last sync does not say that something was deployed.")
    if value_at(state, "operation", "sync", "dryRun") is True:
        return Ignored("The sync was a dry run.")
    if _is_self_healing(application, state):
        return Ignored("The sync was self-healing, which restores a revision that was already deployed.")
    name, labels = text_at(application, "metadata", "name"), value_at(application, "metadata", "labels")
    destination = value_at(application, "spec", "destination")
    environment = text_at(labels, "environment") or text_at(labels, "env")
    places = (environment,) if environment else (text_at(destination, "namespace"), text_at(destination, "name"), name)
    stage = next(filter(None, map(stage_named, places)), "")
    revision = _revision(value_at(state, "syncResult")) or _revision(value_at(state, "operation", "sync"))
    # While a sync runs, the images are still the old ones.
    images = value_at(application, "status", "summary", "images") if progress != "running" else None
    server = text_at(body, "argocd_url").rstrip("/")
    return Deployment(
        source="argocd",
        project=text_at(application, "metadata", "uid") or f"{server} {name}",
        id=text_at(state, "startedAt") or revision,
        progress=progress,
        at=time_at(state, "startedAt", received_at),
        service=text_at(labels, "service") or text_at(labels, "app.kubernetes.io/name") or _without_stage(name, stage),
        environment=environment or stage,
        stage=stage,
        revision=revision,
        author=text_at(state, "operation", "initiatedBy", "username") or NAME,
        link=f"{server}/applications/{quote(name)}" if server.startswith(("https://", "http://")) else "",
        details=(
            ("application", name),
            *(("image", text_at(each)) for each in (images[:_MOST_IMAGES] if isinstance(images, list) else ())),
        ),
        content=_content(application, state, images),
    )


def _application(body: Mapping[str, JsonValue]) -> JsonValue:
    for candidate in (body.get("application"), body.get("app"), dict(body)):
        if isinstance(value_at(candidate, "spec", "destination"), dict) and text_at(candidate, "metadata", "name"):
            return candidate
    return None


def _is_self_healing(application: JsonValue, state: JsonValue) -> bool:
    """Return whether Argo CD started a sync only to undo a change that was made in the cluster."""
    sync = value_at(state, "operation", "sync")
    # An automated sync lists resources only if it is self-healing, also in versions that do not count the attempts.
    if value_at(state, "operation", "initiatedBy", "automated") is True and value_at(sync, "resources"):
        return True
    if not value_at(sync, "autoHealAttemptsCount"):
        return False
    # Some versions carry the count over to the sync of the next release.
    history, began = value_at(application, "status", "history"), text_at(state, "startedAt")
    entries = history if isinstance(history, list) else []
    earlier = [each for each in entries if text_at(each, "deployStartedAt") != began]
    return not earlier or _release(earlier[-1]) == _synced(application, state)


def _content(application: JsonValue, state: JsonValue, images: JsonValue) -> str:
    """Return a digest of what a sync applied. Helm parameters, for example, can change without a new revision."""
    revisions, sources = _synced(application, state)
    applied = [revisions, sources or images, value_at(state, "operation", "sync", "resources")]
    return hashlib.sha256(json.dumps(applied, sort_keys=True).encode()).hexdigest()


def _synced(application: JsonValue, state: JsonValue) -> tuple[JsonValue, JsonValue]:
    """Return the revisions and the sources of a sync, which has no result yet when it starts."""
    places = (value_at(state, "syncResult"), value_at(state, "operation", "sync"), value_at(application, "spec"))
    revisions, sources = zip(*map(_release, places), strict=True)
    return next(filter(None, revisions), None), next(filter(None, sources), None)


def _release(holder: JsonValue) -> tuple[JsonValue, JsonValue]:
    revisions = value_at(holder, "revisions") or value_at(holder, "revision")
    return revisions, value_at(holder, "sources") or value_at(holder, "source")


def _revision(sync: JsonValue) -> str:
    """Return the revision of a sync. If the application has several sources, use the first."""
    several = value_at(sync, "revisions")
    return text_at(sync, "revision") or (text_at(several[0]) if isinstance(several, list) and several else "")


def _without_stage(name: str, stage: str) -> str:
    """Remove the environment from an application's name, so that `cart-staging` and `staging-cart` both become `cart`.

    A leading word is removed only if it is the application's environment, so `dev-portal` in production keeps its name.
    """
    if (parts := _WITH_LAST_WORD.fullmatch(name)) and stage_named(parts[2]):
        return parts[1]
    parts = _WITH_FIRST_WORD.fullmatch(name)
    if parts and stage not in ("", PREVIEW) and stage_named(parts[1]) == stage_named(name) == stage:
        return parts[2]
    return name
