"""Names the later changes that are lost when an earlier change is undone."""

from collections.abc import Iterable, Sequence
from datetime import timedelta

from incident_commander.core.aws.account import Resource
from incident_commander.core.telemetry import Change
from incident_commander.core.texts.wording import format_aws_setting_value, join_with_and

_ONE_RELEASE = timedelta(minutes=2)
"""The time within which the calls and reports of one release follow each other."""


def find_later_releases(release: Change, changes: Iterable[Change]) -> list[Change]:
    """Return the releases of the same service that followed one, oldest first. A restart is not a release."""
    deploys = (change for change in changes if change.kind == "deploy" and change.service == release.service)
    later = (deploy for deploy in deploys if deploy.at > release.at + _ONE_RELEASE)
    return sorted((deploy for deploy in later if not _is_same_release(deploy, release)), key=lambda deploy: deploy.at)


def describe_overwritten_releases(later: Sequence[Change]) -> str:
    """Return a sentence that says which later releases a rollback undoes, or an empty string if there are none."""
    attributions = list(dict.fromkeys(map(_author_and_time, later)))
    if not attributions:
        return ""
    noun = "deployment" if len(attributions) == 1 else "deployments"
    return f"This also undoes the later {noun} {join_with_and(attributions)}."


def describe_overwritten_setting(resource: Resource, setting: str, undone: Change, changes: Iterable[Change]) -> str:
    """Return a sentence that says whose later value is lost by undoing a change, or an empty string if none is."""
    current = resource.settings.get(setting, "")
    if _value_set(undone, setting) in (None, current):
        return ""
    of_resource = (change for change in changes if change.call and change.call.resource == resource.id)
    later = (change for change in of_resource if change.at > undone.at and _value_set(change, setting) == current)
    latest = max(later, key=lambda change: change.at, default=None)
    attribution = f" {_author_and_time(latest)}" if latest and latest.call and latest.call.name else ""
    return f"This overwrites a later change{attribution}, which set {setting} to {format_aws_setting_value(current)}."


def _value_set(change: Change, setting: str) -> str | None:
    """Return the value that a change gave to a setting, or None if it failed or did not touch the setting."""
    if change.call is None or change.call.error:
        return None
    return next((edit.after for edit in change.call.edits if edit.setting == setting), None)


def _is_same_release(one: Change, other: Change) -> bool:
    if one.reference == other.reference:
        return True
    # The detail of an ECS deployment begins with its task definition.
    has_task_definition = one.reference.startswith("ecs-svc/") and bool(one.detail)
    return has_task_definition and one.detail.split(";")[0] == other.detail.split(";")[0]


def _author_and_time(change: Change) -> str:
    time = f"at {change.at:%H:%M} UTC"
    return f"by {change.author} {time}" if change.author else time
