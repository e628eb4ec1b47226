"""Names the later changes that are lost when an earlier change is undone."""

from collections.abc import Iterable, Sequence
from datetime import timedelta

from ...domain.account import Resource
from ...domain.telemetry import Change
from ...domain.texts.wording import listed, setting_value

_ONE_RELEASE = timedelta(minutes=2)
"""The time within which the calls and reports of one release follow each other."""


def later_releases(release: Change, changes: Iterable[Change]) -> list[Change]:
    """Return the releases of the same service that followed one, oldest first. A restart is not a release."""
    own = (each for each in changes if each.kind == "deploy" and each.service == release.service)
    later = (each for each in own if each.at > release.at + _ONE_RELEASE and not _deploys_the_same(each, release))
    return sorted(later, key=lambda each: each.at)


def overwritten_release(later: Sequence[Change]) -> str:
    """Return a sentence that says which later releases a rollback undoes, or an empty string if there are none."""
    made = [*dict.fromkeys(_by_and_at(each) for each in later)]
    return f"This also undoes the later deployment{'s' * (len(made) > 1)} {listed(made)}." if made else ""


def overwritten_setting(resource: Resource, setting: str, undone: Change, changes: Iterable[Change]) -> str:
    """Return a sentence that says whose later value is lost by undoing a change, or an empty string if none is."""
    current = resource.settings.get(setting, "")
    later = [
        each
        for each in changes
        if each.at > undone.at and each.call and each.call.resource == resource.id
        and _value_set(each, setting) == current
    ]  # fmt: skip
    if _value_set(undone, setting) in (None, current):
        return ""
    latest = max(later, key=lambda each: each.at, default=None)
    made = f" {_by_and_at(latest)}" if latest and latest.call and latest.call.name else ""
    return f"This overwrites a later change{made}, which set {setting} to {setting_value(current)}."


def _value_set(change: Change, setting: str) -> str | None:
    edits = change.call.edits if change.call and not change.call.error else ()
    return next((each.after for each in edits if each.setting == setting), None)


def _deploys_the_same(one: Change, other: Change) -> bool:
    """Return whether two reports are about one release. The detail of an ECS deployment begins with its definition."""
    is_of_ecs = one.reference.startswith("ecs-svc/") and bool(one.detail)
    return one.reference == other.reference or (is_of_ecs and one.detail.split(";")[0] == other.detail.split(";")[0])


def _by_and_at(change: Change) -> str:
    return f"{f'by {change.author} ' if change.author else ''}at {change.at:%H:%M} UTC"
