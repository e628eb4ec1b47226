"""Describes the changes of files, code, packages and firewall rules on hosts. No change holds the content of a file."""

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from fnmatch import fnmatchcase

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.host_programs import remove_unit_instance
from incident_commander.core.discovery.programs import split_lower_case_words
from incident_commander.core.hosts import (
    PROBE_POLICY_FILE,
    FileChange,
    FirewallChange,
    HostRelease,
    HostReport,
    HostState,
    PackageChange,
    Permissions,
    ProbeEvent,
)
from incident_commander.core.telemetry import Change, Window
from incident_commander.core.texts.host_texts import describe_order_change, describe_release, describe_set_change
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import capitalise_first_letter
from incident_commander.core.utilities.grouping import group_by

from ..defects.rollouts import find_first_save

MAX_CHANGES_PER_HOST = 50
"""An upgrade can change hundreds of files. The newest changes are listed, and those of services are preferred."""
MAX_NAMED_ITEMS = 3

_PROBE_FILES = (f"{PROBE_POLICY_FILE}*", "/etc/*/incident-commander-probe", "/etc/systemd/*/incident-commander-probe.*")
"""The probe's policy with its drafts, its entries for cron and sudo, and its units. No service depends on them."""
_FILE_SUMMARIES = {
    "content": "{path} was changed on {host}",
    "created": "{path} was created on {host}",
    "deleted": "{path} was deleted on {host}",
    "permissions": "The permissions of {path} on {host} were changed from {before} to {now}",
}


def list_host_changes(hosts: Iterable[HostState], window: Window) -> list[Change]:
    """Return the changes in a window, oldest first, without Incident Commander's own changes and files.

    A change that belongs to no service is attributed to the machine. Each is of the kind `config` and has a source,
    so it is never offered for a rollback.
    """
    changes: list[Change] = []
    fleet = tuple(hosts)
    for host in fleet:
        if host.report is not None:
            own = sorted(_changes_of(host, host.report, window, fleet), key=lambda each: each.at)
            of_machine = [each for each in own if each.service == host.machine]
            of_services = [each for each in own if each.service != host.machine]
            changes += [*of_machine, *of_services][-MAX_CHANGES_PER_HOST:]
    return sorted(changes, key=lambda each: each.at)


def _changes_of(host: HostState, report: HostReport, window: Window, fleet: Sequence[HostState]) -> Iterator[Change]:
    def counts(event: ProbeEvent) -> bool:
        # A change that the report's own sample noticed has the time of that sample, which is after the window.
        return not event.is_by_probe and event.at >= window.start and event.earliest < window.end

    for file in filter(counts, report.file_changes):
        if not any(fnmatchcase(file.subject, pattern) for pattern in _PROBE_FILES):
            yield from _file_changes(host, file, find_first_save(file, report, fleet))
    for release in filter(counts, report.releases):
        if release.form != "package":  # It is listed with the other packages of the same upgrade.
            yield _release_change(host, release)
    packages = group_by(
        filter(counts, report.package_changes),
        lambda package: (package.at, _service_of_package(host, report, package.subject)),
    )
    for (_, service), together in packages.items():
        yield _change(host, together[0], service, "packages", _packages_summary(host, together))
    rules = group_by(filter(counts, report.firewall_changes), lambda rule: rule.at)
    for changed in rules.values():
        yield _change(host, changed[0], ServiceName(host.machine), "firewall", _firewall_summary(host, changed))


def _file_changes(host: HostState, file: FileChange, began: datetime) -> Iterator[Change]:
    summary = _FILE_SUMMARIES[file.what].format(
        path=file.subject, host=host.name, before=_permissions(file.before), now=_permissions(file.now)
    )
    services = dict.fromkeys(filter(None, map(host.service_named, file.services)))
    for service in services or (ServiceName(host.machine),):
        yield Change(
            at=began,
            service=service,
            kind="config",
            reference=file.reference_on(host.name),
            summary=summary,
            files=(file.subject,),
            source=host.source,
        )


def _release_change(host: HostState, release: HostRelease) -> Change:
    return Change(
        at=release.earliest,
        service=host.service_named(release.subject) or ServiceName(host.machine),
        kind="config",
        reference=release.reference_on(host.name),
        summary=capitalise_first_letter(describe_release(release, host.name)),
        source=host.source,
    )


def _change(host: HostState, event: ProbeEvent, service: ServiceName, what: str, summary: str) -> Change:
    reference = f"{host.name}:{what}@{event.at:%Y%m%dT%H%M%SZ}"
    return Change(
        at=event.earliest, service=service, kind="config", reference=reference, summary=summary, source=host.source
    )


def _permissions(permissions: Permissions | None) -> str:
    return f"{permissions.user}:{permissions.group} {permissions.mode}" if permissions else "unknown"


def _service_of_package(host: HostState, report: HostReport, package: str) -> ServiceName:
    """Return the service that a package is named after, as in `postgresql-16`, or that runs it, or else the machine."""
    words = split_lower_case_words(package)
    for unit, service in host.services:
        own = split_lower_case_words(remove_unit_instance(unit))
        if own and words[: len(own)] == own:
            return service
    users = (release.subject for release in report.releases if (release.form, release.path) == ("package", package))
    return next(filter(None, map(host.service_named, users)), ServiceName(host.machine))


def _packages_summary(host: HostState, packages: Sequence[PackageChange]) -> str:
    def described(package: PackageChange) -> str:
        if not package.before:
            return f"{package.subject} {package.now} was installed"
        if not package.now:
            return f"{package.subject} {package.before} was removed"
        return f"{package.subject} went from {package.before} to {package.now}"

    return (
        f"Packages were changed on {host.name}: "
        f"{format_shortened_list(list(map(described, packages)), MAX_NAMED_ITEMS)}"
    )


def _describe_firewall_change(change: FirewallChange) -> str:
    if change.set_name:
        return describe_set_change(change)
    if change.order:
        return describe_order_change(change)
    return f'"{change.text}" was {change.what} in the chain {change.chain}'


def _firewall_summary(host: HostState, rules: Sequence[FirewallChange]) -> str:
    described = list(map(_describe_firewall_change, rules))
    return f"The firewall of {host.name} was changed: {format_shortened_list(described, MAX_NAMED_ITEMS)}"
