"""Works out from the earlier calls in CloudTrail which values a call replaced, and which tool manages its resource."""

from collections.abc import Iterable, Iterator

from incident_commander.core.aws.account import AccountSnapshot, Edit, ManagedBy, Resource
from incident_commander.core.telemetry import Change


def list_unknown_settings(change: Change, resource: Resource) -> list[str]:
    """Return the settings of a change whose earlier values are unknown."""
    return [name for name, value in _values(change, resource) if resource.edit_by(name, value, change.at) is None]


def add_change_history(
    resource: Resource, change: Change, earlier: Iterable[Change], state: AccountSnapshot
) -> Resource:
    """Return a resource with the values that a change replaced, and with the tool that earlier calls came from.

    Args:
        earlier: Calls from before the change, the latest first. Those on other resources are ignored.
    """
    own = [each for each in earlier if (changed := state.changed_by(each.call)) and changed.id == resource.id]
    tools = (ManagedBy(tool=each.call.tool) for each in own if each.call and each.call.tool)
    edits = (*resource.earlier, *_edits(change, resource, own))
    return resource.model_copy(update={"earlier": edits, "managed_by": resource.managed_by or next(tools, None)})


def _edits(change: Change, resource: Resource, earlier: list[Change]) -> Iterator[Edit]:
    last_set = {name: (each.at, value) for each in reversed(earlier) for name, value in _values(each, resource)}
    for name, value in _values(change, resource):
        if name not in last_set:
            continue
        (at, before), known = last_set[name], resource.edit_by(name, value, change.at)
        # A reading after the earlier call is more reliable, because auto scaling also changes settings.
        if known is None or (known.seen_at and known.at and known.at <= at):
            yield Edit(setting=name, before=before, after=value, seen_at=change.at)


def _values(change: Change, resource: Resource) -> Iterator[tuple[str, str]]:
    """Yield the settings of a resource that a call wrote, with their new values."""
    for edit in change.call.edits if change.call and not change.call.error else ():
        if (name := resource.setting_called(edit.setting)) and edit.after is not None:
            yield name, edit.after
