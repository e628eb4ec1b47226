"""Describes what has happened to a host, and to its services, files, code, packages and firewall."""

from collections.abc import Iterator
from dataclasses import replace

from incident_commander.core.hosts import FileChange, FirewallChange, ProbeEvent
from incident_commander.core.texts.host_texts import (
    describe_limit_change,
    describe_order_change,
    describe_release,
    describe_set_change,
    format_file_permissions,
)
from incident_commander.core.texts.wording import append_time_range
from incident_commander.core.utilities.grouping import group_by
from incident_commander.llm.investigation.briefing.platform_states import HostFact

from ..defects.firewall_excerpts import describe_changed_chains
from ..defects.firewall_ruleset import list_firewall_steps
from .facts import InspectedHost

_MAX_SEPARATE_EVENTS = 2
"""More events of one kind for one service, as in a crash loop, are counted in one line."""
_SERVICE_EVENTS = {
    "paused": "was paused by a signal such as SIGSTOP",
    "out_of_memory": "lost a process, which the kernel killed for lack of memory",
}
_HOST_EVENTS = {
    "booted": "the host {host} was rebooted",
    "out_of_memory": "the kernel of {host} killed a process for lack of memory",
    "read_only": "the file system {subject} on {host} became read-only",
}


def describe_host_events(host: InspectedHost) -> Iterator[HostFact]:
    """Yield all events in a host's report, also those that concern no known component."""
    report = host.report
    yield from _service_events(host)
    for change in report.file_changes:
        yield from _file_facts(change, host)
    for package in report.package_changes:
        versions = f"from {package.before or 'not installed'} to {package.now or 'not installed'}"
        text = f"the package {package.subject} on {host.name} changed {versions}"
        yield _fact(host, "package", package, text, is_minor=not package.before)
    for release in report.releases:
        yield _fact(host, "release", release, describe_release(release, host.name), release.subject)
    for limit in report.limit_changes:
        yield _fact(host, "service", limit, describe_limit_change(limit, host.name), limit.subject)
    for step in list_firewall_steps(report):
        excerpts = describe_changed_chains(step) if report.firewall else {}
        for rule in step.changes:
            yield _fact(host, "firewall", rule, _describe_firewall_change(rule, host.name) + excerpts.get(rule, ""))
    for event in report.host_events:
        yield _fact(host, "host", event, _HOST_EVENTS[event.what].format(host=host.name, subject=event.subject))


def _service_events(host: InspectedHost) -> Iterator[HostFact]:
    alike = group_by(
        host.report.service_events, lambda event: (event.subject, event.what, event.reason, event.is_by_probe)
    )
    for events in alike.values():
        first, last = events[0], events[-1]
        reason = f" ({first.reason})" if first.reason else ""
        text = f"the service {first.subject} on {host.name} {_SERVICE_EVENTS.get(first.what, first.what)}{reason}"
        if len(events) > _MAX_SEPARATE_EVENTS:
            text += f", {len(events)} times until {host.time(last.at)}"
            events = [first]
        is_minor = not host.is_component(first.subject)
        yield from (_fact(host, "service", each, text, each.subject, is_minor=is_minor) for each in events)


def _file_facts(change: FileChange, host: InspectedHost) -> Iterator[HostFact]:
    """Yield a change for each component that uses the file, or else for the machine."""
    owners = f" (of {', '.join(change.services)})" if change.services else ""
    subject = f"the {'folder' if change.is_folder else 'file'} {change.subject}{owners} on {host.name}"
    text = f"{subject} was {change.what if change.what in ('created', 'deleted') else 'changed'}"
    if change.before and change.now and change.before != change.now:
        before = format_file_permissions(change.before)
        after = format_file_permissions(change.now)
        text += f"; its owner and mode went from {before} to {after}"
    if change.what == "content" and not change.diff:
        text += "; no diff is available"
    if change.manager:
        text += f"; a configuration manager owns it ({change.manager})"
    users = [name for name in change.services if host.is_component(name)] or change.services[:1] or [""]
    return (_fact(host, "file", change, text, name, diff=change.diff) for name in users)


def _describe_firewall_change(change: FirewallChange, host: str) -> str:
    place = f"{change.tool} table {change.table}, chain {change.chain}"
    text = f"a firewall rule on {host} was {change.what} ({place}): {change.text}"
    if change.order:
        text = f"on {host}, {describe_order_change(change)} ({change.tool} table {change.table})"
    if change.set_name:
        text = f"{describe_set_change(change)} on {host}, which these rules use: {'; '.join(change.used_by)}"
    return text if change.packets is None else f"{text} (matched packets: {change.packets})"


def _fact(
    host: InspectedHost,
    topic: str,
    event: ProbeEvent,
    text: str,
    service: str = "",
    *,
    diff: str = "",
    is_minor: bool = False,
) -> HostFact:
    when = f"between {host.time(event.after)} and {host.time(event.at)}" if event.after else host.time(event.at)
    actor = " during an action of Incident Commander," if event.is_by_probe else ""
    fact = host.fact(topic, f"{when}{actor} {text}", service, at=event.earliest, diff=diff, is_minor=is_minor)
    return replace(fact, undated=append_time_range(f"{actor} {text}".strip(), event.earliest, event.at))
