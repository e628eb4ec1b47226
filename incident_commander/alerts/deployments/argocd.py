"""Parses the last sync of an Argo CD `Application` from a notification that uses the documented template."""

import hashlib
import json
import re
from collections.abc import Mapping
from datetime import datetime
from urllib.parse import quote

from pydantic import JsonValue

from incident_commander.core.change import Progress

from ..naming.stages import PREVIEW, infer_environment_stage
from ..parsing.bad_alert import format_rejected_value
from .deployment import Ignored, ReportedDeployment, get_json_value, read_json_text, read_json_time

NAME = "Argo CD"

_PHASES: Mapping[str, Progress] = {
    "Running": "running", "Succeeded": "succeeded", "Failed": "failed", "Error": "failed",
}  # fmt: skip
_WITH_LAST_WORD = re.compile(r"(.+?)-((?:pre|non)-prod(?:uction)?|[^-]+)")
_WITH_FIRST_WORD = re.compile(r"((?:pre|non)-prod(?:uction)?|[^-]+)-(.+)")
_MAX_IMAGES = 20


def is_deployment(body: Mapping[str, JsonValue]) -> bool:
    """Return whether a body is an Argo CD application, or contains one under `application` or `app`."""
    return _application(body) is not None


def read(
    body: dict[str, JsonValue], _headers: Mapping[str, str], received_at: datetime
) -> ReportedDeployment | Ignored | None:
    """Parse an Argo CD notification. Return None if it contains no application."""
    if (application := _application(body)) is None:
        return None
    state = get_json_value(application, "status", "operationState")
    if (progress := _PHASES.get(phase := read_json_text(state, "phase"))) is None:
        return Ignored(
            f"The phase {format_rejected_value(phase)} of the last sync does not say that something was deployed."
        )
    if get_json_value(state, "operation", "sync", "dryRun") is True:
        return Ignored("The sync was a dry run.")
    if _is_self_healing(application, state):
        return Ignored("The sync was self-healing, which restores a revision that was already deployed.")
    name, labels = read_json_text(application, "metadata", "name"), get_json_value(application, "metadata", "labels")
    destination = get_json_value(application, "spec", "destination")
    environment = read_json_text(labels, "environment") or read_json_text(labels, "env")
    places = (
        (environment,)
        if environment
        else (read_json_text(destination, "namespace"), read_json_text(destination, "name"), name)
    )
    stage = next(filter(None, map(infer_environment_stage, places)), "")
    revision = _revision(get_json_value(state, "syncResult")) or _revision(get_json_value(state, "operation", "sync"))
    # While a sync runs, the images are still the old ones.
    images = get_json_value(application, "status", "summary", "images") if progress != "running" else None
    server = read_json_text(body, "argocd_url").rstrip("/")
    return ReportedDeployment(
        source="argocd",
        project=read_json_text(application, "metadata", "uid") or f"{server} {name}",
        id=read_json_text(state, "startedAt") or revision,
        progress=progress,
        at=read_json_time(state, "startedAt", received_at),
        service=read_json_text(labels, "service")
        or read_json_text(labels, "app.kubernetes.io/name")
        or _without_stage(name, stage),
        environment=environment or stage,
        stage=stage,
        revision=revision,
        author=read_json_text(state, "operation", "initiatedBy", "username") or NAME,
        link=f"{server}/applications/{quote(name)}" if server.startswith(("https://", "http://")) else "",
        details=(
            ("application", name),
            *(("image", read_json_text(each)) for each in (images[:_MAX_IMAGES] if isinstance(images, list) else ())),
        ),
        content=_content(application, state, images),
    )


def _application(body: Mapping[str, JsonValue]) -> JsonValue:
    for candidate in (body.get("application"), body.get("app"), dict(body)):
        if isinstance(get_json_value(candidate, "spec", "destination"), dict) and read_json_text(
            candidate, "metadata", "name"
        ):
            return candidate
    return None


def _is_self_healing(application: JsonValue, state: JsonValue) -> bool:
    """Return whether Argo CD started a sync only to undo a change that was made in the cluster."""
    sync = get_json_value(state, "operation", "sync")
    # An automated sync lists resources only if it is self-healing, also in versions that do not count the attempts.
    if get_json_value(state, "operation", "initiatedBy", "automated") is True and get_json_value(sync, "resources"):
        return True
    if not get_json_value(sync, "autoHealAttemptsCount"):
        return False
    # Some versions carry the count over to the sync of the next release.
    history, began = get_json_value(application, "status", "history"), read_json_text(state, "startedAt")
    entries = history if isinstance(history, list) else []
    earlier = [each for each in entries if read_json_text(each, "deployStartedAt") != began]
    return not earlier or _release(earlier[-1]) == _read_revisions_and_sources(application, state)


def _content(application: JsonValue, state: JsonValue, images: JsonValue) -> str:
    """Return a digest of what a sync applied. Helm parameters, for example, can change without a new revision."""
    revisions, sources = _read_revisions_and_sources(application, state)
    applied = [revisions, sources or images, get_json_value(state, "operation", "sync", "resources")]
    return hashlib.sha256(json.dumps(applied, sort_keys=True).encode()).hexdigest()


def _read_revisions_and_sources(application: JsonValue, state: JsonValue) -> tuple[JsonValue, JsonValue]:
    """Return the revisions and the sources of a sync, which has no result yet when it starts."""
    places = (
        get_json_value(state, "syncResult"),
        get_json_value(state, "operation", "sync"),
        get_json_value(application, "spec"),
    )
    revisions, sources = zip(*map(_release, places), strict=True)
    return next(filter(None, revisions), None), next(filter(None, sources), None)


def _release(holder: JsonValue) -> tuple[JsonValue, JsonValue]:
    revisions = get_json_value(holder, "revisions") or get_json_value(holder, "revision")
    return revisions, get_json_value(holder, "sources") or get_json_value(holder, "source")


def _revision(sync: JsonValue) -> str:
    """Return the revision of a sync. If the application has several sources, use the first."""
    several = get_json_value(sync, "revisions")
    return read_json_text(sync, "revision") or (
        read_json_text(several[0]) if isinstance(several, list) and several else ""
    )


def _without_stage(name: str, stage: str) -> str:
    """Remove the environment from an application's name, so that `cart-staging` and `staging-cart` both become `cart`.

    A leading word is removed only if it is the application's environment, so `dev-portal` in production keeps its name.
    """
    if (parts := _WITH_LAST_WORD.fullmatch(name)) and infer_environment_stage(parts[2]):
        return parts[1]
    parts = _WITH_FIRST_WORD.fullmatch(name)
    if (
        parts
        and stage not in ("", PREVIEW)
        and infer_environment_stage(parts[1]) == infer_environment_stage(name) == stage
    ):
        return parts[2]
    return name
