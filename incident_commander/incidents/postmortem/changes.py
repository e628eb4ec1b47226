"""Finds the deployments and other changes behind an incident, for the key events of its postmortem."""

from collections.abc import Iterator, Sequence
from datetime import datetime

from incident_commander.core.fixes.action_classes import find_action_class
from incident_commander.core.fixes.plan import Action
from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import Story, select_cause_events
from incident_commander.core.story.fix_run import find_newest_run
from incident_commander.core.telemetry import Change

MAX_CHANGES = 3
"""The number of changes that the postmortem's two pages have room for."""


def list_causing_changes(record: IncidentRecord, story: Story, changes: Sequence[Change]) -> list[tuple[datetime, str]]:
    """Return the time and the summary of the changes that a successful fix undid, or that the cause began with."""
    blamed = set(_list_blamed_references(record, story))
    causing = {change.reference: (change.at, change.summary) for change in changes if change.reference in blamed}
    run = find_newest_run(record) if story.fix.state == "fixed" else None
    if run is not None:
        earlier = [change for change in changes if change.at <= run.request.occurred_at]
        for action in run.plan.actions:
            causing = dict(_list_undone_changes(action, earlier, story)) | causing
    return sorted(causing.values())[:MAX_CHANGES]


def _list_blamed_references(record: IncidentRecord, story: Story) -> Iterator[str]:
    diagnosis = select_cause_events(record).diagnosis
    if diagnosis is None or not story.cause.is_known or story.cause.found_by not in ("checks", "both"):
        return
    for cause in diagnosis.hypotheses[:1]:
        yield cause.change or ""
        yield from (cause.defect.change, cause.defect.rollout) if cause.defect else ()


def _list_undone_changes(
    action: Action, changes: Sequence[Change], story: Story
) -> Iterator[tuple[str, tuple[datetime, str]]]:
    """Yield the reference of each change that an action undid, with its time and its summary."""
    for host, file in action.restored_files:
        if file.changed_at is not None:
            yield file.change, (file.changed_at, f"{file.path} was changed on {host}")
    if not action.restored_files and find_action_class(action.name, action.hosts).removes_cause:
        undone = [change for change in changes if _is_undone_by(action, change, story)]
        if newest := max(undone, key=lambda change: change.at, default=None):
            yield newest.reference, (newest.at, newest.summary)


def _is_undone_by(action: Action, change: Change, story: Story) -> bool:
    if reference := action.arguments.get("reference"):
        return change.reference == reference
    if path := action.arguments.get("path"):
        return change.reference.partition(":")[0] in action.host_names and f":{path}@" in change.reference
    return story.cause.fault == "bad_deploy" and (change.kind, change.service) == ("deploy", action.target)
