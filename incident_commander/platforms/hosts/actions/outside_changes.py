"""Finds what a person or a tool has changed on a host, among the things that a fix had set there."""

from collections.abc import Iterator, Sequence
from datetime import datetime

from incident_commander.core.fixes.plan import FirewallEdit, HostStep
from incident_commander.core.hosts import FileChange, FirewallChange, HostReport, ProbeEvent
from incident_commander.diagnosis.words import quote_log_message
from incident_commander.fixes.journal import OutsideChange


def list_outside_changes(
    step: HostStep, report: HostReport, since: datetime, patched: Sequence[str] = ()
) -> Iterator[OutsideChange]:
    """Yield the changes to a step's release, file, limit, rule or `patched` files after a time on the host's clock."""

    def is_later(event: ProbeEvent) -> bool:
        return event.at > since and not event.is_by_probe

    for release in filter(is_later, report.releases):
        if step.subject and (release.subject, release.path) == (step.unit, step.subject.name):
            yield OutsideChange(step.host, f"{release.path} is at {release.now}", release.now == step.subject.present)
    edited = step.file or step.limit
    for file in filter(is_later, report.file_changes):
        if file.subject in patched or (edited and file.subject == edited.path):
            yield _describe_file_change(step, file, report)
    if any(_repeats(change, step.firewall) for change in filter(is_later, report.firewall_changes) if step.firewall):
        yield OutsideChange(step.host, "the change to the firewall was made again", is_revert=True)


def _describe_file_change(step: HostStep, file: FileChange, report: HostReport) -> OutsideChange:
    is_revert = _has_old_limit(step, report) if step.limit else _reverses_restore(file, report)
    manager = "" if file.manager in ("", "unknown") else f", and says that {file.manager} manages it"
    return OutsideChange(step.host, f"{file.subject} was changed again{manager}", is_revert)


def _reverses_restore(change: FileChange, report: HostReport) -> bool:
    """Return whether a change puts back the lines and the permissions that the change before it had replaced."""
    restores = (restore for restore in report.file_changes if restore.version == change.previous_version)
    return any(
        restore.is_by_probe and restore.before == change.now and restore.changed_lines == change.changed_lines
        for restore in restores
    )


def _has_old_limit(step: HostStep, report: HostReport) -> bool:
    values = {(limit.path, limit.name, limit.value) for service in report.services for limit in service.limits}
    return step.limit is not None and (step.limit.path, step.limit.setting, step.limit.present) in values


def _repeats(change: FirewallChange, undone: FirewallEdit) -> bool:
    if (change.what == "added") != undone.was_added:
        return False
    if undone.set_name:
        return change.set_name == undone.set_name and not set(undone.elements).isdisjoint(change.elements)
    return quote_log_message(change.as_iptables or change.text) == undone.rule
