"""Writes the overview of an incident that a model reads first. It states observations, but no verdict."""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime

from incident_commander.core.alert import DEMO_RUN_LABEL
from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.privacy.redaction import redact_field
from incident_commander.core.telemetry import AlertSignal, Change, Observations
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.missing_data import is_alerting_service_without_logs
from incident_commander.core.texts.wording import format_as_one_line
from incident_commander.diagnosis.call_graph import CallGraph
from incident_commander.diagnosis.changes.in_effect import find_changes_in_effect
from incident_commander.diagnosis.root_cause.alerts import ReadAlert
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.diagnosis.root_cause.traces.request_changes import find_request_changes

from ..citations import Section
from ..platform import InvestigatedPlatform
from ..telemetry_tools import describe_change_with_diff, interleave_groups
from .changed_metrics import list_metric_changes
from .coverage import SAMPLED_LOGS, SAMPLED_TRACES, describe_data_starts, describe_data_window, list_true_gaps
from .log_groups import PREFIX, SimilarLogLines, group_log_lines
from .log_values import find_log_differences, format_log_differences
from .metric_lines import describe_series_levels
from .onset import describe_earlier_episodes, estimate_incident_onset
from .operations import compare_traced_operations
from .platform_states import HostFact, StateBriefing
from .unknown_callers import find_unknown_callers

_FAIR_SHARE = 5
"""The number of entries that one component gets in a section before all the others have had their turn."""
_MAX_LINES, _MAX_NAMES = 45, 15
_MAX_MINOR_LINES = 8
"""The length of the sections about slight changes and earlier episodes, which must not crowd out the others."""
_MAX_DIFF_LINES = 12
_NAMING_LABELS = ("alertname", "metric_namespace", "metric")
_SKIPPED_LABELS = ("alertname", "severity", DEMO_RUN_LABEL)
_MAX_LABELS, _MAX_LABEL_LENGTH = 6, 160
_DIGITS = re.compile(r"\d+")
_ROUTINE_DISTANCE_FACTOR = 10
"""A routine change, such as a replaced task, ranks like a change that is this many times as far from the onset."""

Entry = tuple[ServiceName, str]
"""A component, and one or more lines about it."""


@dataclass(frozen=True, slots=True)
class Overview:
    """What a model is told about an incident, and what is needed to check its answer. The object can be pickled.

    Attributes:
        onset: The time at which all comparisons are split into "before" and "since".
        names: The known component for each name and alias, in lower case.
        graph: The call graph, or None if calls are probably missing from it.
        hosted: The services on each machine whose host was read.
    """

    sections: tuple[Section, ...]
    onset: datetime
    names: Mapping[str, ServiceName] = field(default_factory=dict)
    graph: CallGraph | None = None
    hosted: Mapping[ServiceName, Collection[ServiceName]] = field(default_factory=dict)


def build_incident_overview(observations: Observations, alerting: Mapping[ServiceName, datetime]) -> Overview:
    """Write the overview. This takes about as long as a diagnosis, so the server runs it in a worker process.

    Args:
        alerting: The time at which each service began to alert.
    """
    reading = IncidentReading(observations, alerting)
    seen, onset = reading.telemetry, estimate_incident_onset(reading)
    groups, changed = group_log_lines(seen, onset), list_metric_changes(reading, onset)
    metrics = [(each.series.service, f"{each.series.service}: {each.said}") for each in changed if not each.is_minor]
    minor = [(each.series.service, f"{each.series.service}: {each.said}") for each in changed if each.is_minor]
    routine, traces = [*_routine(groups)], [*_traces(reading, onset)]
    earlier = [*describe_earlier_episodes(reading, groups, onset)]
    defects = [(each.service, _defect(each.stored)) for each in reading.defects]
    names = {*reading.names, *reading.components.machines, *_owners((*metrics, *minor, *traces, *defects))}
    briefing = describe_platform_states(seen, onset)
    hosted = {host.component: {service for _, service in host.services} for host in seen.hosts}
    names.update(hosted, *hosted.values())
    silent = {each.service for each in groups if each.has_stopped} - {each.service for each in groups if each.since}
    sampled = {each.service for each in groups if each.is_sampled}
    states = {
        "alerting": reading.alerted,
        "changed metrics": _owners(metrics),
        "rising errors": {each.service for each in groups if each.is_bad and each.has_risen},
        "log lines stopped": silent - sampled,
        "log lines stopped in the sample": silent & sampled,
        "worse traces": _owners(traces),
        "defects": {name for cause in reading.defects for name in (cause.service, *cause.affected)},
        "listed under hosts": {fact.component for fact in briefing.host_facts if not fact.is_minor},
        "changed log lines": _owners(routine) - silent,
        "listed under changes": {each.service for each in seen.changes if each.service and not is_routine(each)},
        "slight or older changes in metrics": _owners(minor) - _owners(metrics),
    }
    providers = [f"{each.provider} since {each.started_at:%H:%M}: {each.summary}" for each in seen.providers]
    sections = (
        Section("times", [_times(seen, onset)], is_evidence=False),
        Section("alerts", [line for each in reading.alerts for line in _alert(each, onset)], is_evidence=False),
        Section("components", [*_components(reading, names, states)], is_evidence=False),
        _section("changed metrics, largest first", metrics),
        _section("errors and warnings", _errors(seen, groups), PREFIX),
        _section("other log lines that began, stopped or changed", routine, PREFIX),
        replace(_section("traces", traces), notes=[SAMPLED_TRACES] * bool(traces)),
        _section("defects in clusters and AWS accounts", defects),
        *briefing.sections,
        Section("changes", [*_changes(reading, onset)], is_by_service=True),
        Section("status pages of providers", providers),
        _minor_section("slight or older changes in metrics", minor),
        replace(_minor_section("earlier episodes, which ended before the onset", earlier), is_evidence=False),
        Section("not monitored", [*_describe_monitoring_gaps(reading)], is_evidence=False),
    )
    names.update(e.service for part in (seen.discovered, seen.traces, seen.changes) for e in part if e.service)
    known = seen.topology.main_names() | {name.lower(): name for name in names}
    graph = reading.graph if reading.components.are_calls_known(*reading.names) else None
    return Overview(sections, onset, known, graph, hosted)


def describe_platform_states(seen: Observations, onset: datetime) -> StateBriefing:
    """Return what is notable in the states of all platforms, apart from their defects."""
    sections: list[Section] = []
    host_facts: list[HostFact] = []
    for platform in list_platforms(InvestigatedPlatform):
        if briefing := platform.describe_state(seen, onset):
            sections += briefing.sections
            host_facts += briefing.host_facts
    return StateBriefing(sections, host_facts)


def _owners(entries: Iterable[Entry]) -> set[ServiceName]:
    return {name for name, _ in entries}


def _section(name: str, entries: Iterable[Entry], prefix: str = "", share: int = _FAIR_SHARE) -> Section:
    texts = (text for _, text in interleave_groups(dict.fromkeys(entries), lambda each: each[0], share))
    # Only the entries about log lines have several lines. In the others, a line break would be untrusted text.
    lines = [line for text in texts for line in (text.split("\n") if prefix else [text])]
    return Section(name, lines, is_by_service=True, prefix=prefix, max_lines=_MAX_LINES)


def _minor_section(name: str, entries: Iterable[Entry]) -> Section:
    return replace(_section(name, entries, share=2), max_lines=_MAX_MINOR_LINES)


def _times(seen: Observations, onset: datetime) -> str:
    said = [
        f"The data runs {describe_data_window(seen)}. "
        f"'Before' and 'since' refer to the estimated onset, {onset:%H:%M:%S}."
    ]
    if onset <= seen.window.start:
        said.append("There is no data from before the onset, so the problem may be older.")
    if seen.provenance.kind != "live":
        said.append(f"This is a {seen.provenance.kind} case, and the tools have nothing beyond its data.")
    return " ".join((*said, *describe_data_starts(seen)))


def _alert(read: ReadAlert, onset: datetime) -> Iterator[str]:
    alert = read.alert
    of = f" of {alert.service}" if alert.service else ""
    yield " ".join(f"{alert.name or 'An alert'}{of} fires since {alert.fired_at:%H:%M:%S}. {alert.text}".split())
    if alert.expression:
        yield f"  Rule: {' '.join(alert.expression.split())}"
    if watched := _watched_metric(dict(alert.labels)):
        yield f"  It watches the CloudWatch metric {watched}"
    elif labels := _format_labels(alert):
        yield f"  Labels: {labels}"
    if alert.series is not None and alert.series.values.size:
        yield f"  Value: {describe_series_levels(alert.series, onset)} {read.sentence.partition(' UTC. ')[2]}"


def _format_labels(alert: AlertSignal) -> str:
    """Format the labels that add to an alert's name and service. The instance, such as a probed address, is first."""
    telling = [(name, value) for name, value in alert.labels if name not in _SKIPPED_LABELS and value != alert.service]
    telling.sort(key=lambda label: label[0] != "instance")
    pairs = [format_as_one_line(f"{name}={redact_field(name, value)}", _MAX_LABEL_LENGTH) for name, value in telling]
    return format_shortened_list(pairs, _MAX_LABELS) if pairs else ""


def _watched_metric(labels: Mapping[str, str]) -> str:
    """Describe what a CloudWatch alarm watches, or return an empty string for any other alert."""
    if "metric_namespace" not in labels:
        return ""
    others = [f"{name}={value}" for name, value in labels.items() if name not in _NAMING_LABELS]
    metric = f"{labels['metric_namespace']} {labels.get('metric', '')}"
    return " ".join(f"{metric}, with {format_shortened_list(others, _MAX_NAMES)}.".split())


def _components(
    reading: IncidentReading, names: Iterable[ServiceName], states: Mapping[str, Collection[ServiceName]]
) -> Iterator[str]:
    topology, collected = reading.telemetry.topology, group_components_by_signal(reading)
    listed = {each.name: each for each in topology.services}
    assumed = {(each.service, each.value) for each in topology.inferred if each.about == "call" and each.is_assumed}
    assumed |= reading.graph.guessed
    unknown_callers = find_unknown_callers(reading.telemetry.hosts, reading.graph)
    for name in sorted(names, key=lambda name: ([name not in each for each in states.values()], name)):
        known = listed.get(name)
        about = [known.program or known.kind, *(f"on {each}" for each in known.runs_on[:2])] if known else []
        about = [each for each in about if each != "unknown"] + ["machine"] * (name in reading.components.machines)
        calls = [each + "?" * ((name, each) in assumed) for each in sorted(reading.graph.callees.get(name, ()))]
        title = f"{name} ({', '.join(about)})" if about else name
        line = f"{title}: {_state(name, states, collected)}"
        if calls:
            line += f"; calls {format_shortened_list(calls, _MAX_NAMES)}"
        if client_hosts := sorted(unknown_callers.get(name, ())):
            line += f"; is called by something on {format_shortened_list(client_hosts, _MAX_NAMES)}"
        yield line


def _state(
    name: ServiceName, states: Mapping[str, Collection[ServiceName]], collected: Mapping[str, Collection[ServiceName]]
) -> str:
    """Return what is abnormal about a component, or else which of its data shows no change."""
    if abnormal := [what for what, having in states.items() if name in having]:
        return ", ".join(abnormal)
    kinds = [what for what, having in collected.items() if name in having]
    return f"no change seen in its {' or '.join(kinds)}" if kinds else "no metrics or logs collected"


def group_components_by_signal(reading: IncidentReading) -> dict[str, set[ServiceName]]:
    """Return the components that have each kind of telemetry."""
    seen = reading.telemetry
    return {
        "metrics": {each.service for each in (*seen.metrics, *seen.discovered) if each.values.size},
        "logs": {each.service for each in seen.logs} | {each.service for each in seen.log_summaries},
        "traces": set(reading.traced),
        "host's report": {
            name for host in seen.hosts if host.report for name in (host.component, *dict(host.services).values())
        },
    }


def _errors(seen: Observations, groups: Sequence[SimilarLogLines]) -> Iterator[Entry]:
    varied = interleave_groups(groups, lambda each: (each.service, _DIGITS.sub("", each.lines[0].message)[:60]), 2)
    for group in (each for each in varied if each.is_bad and each.is_current):
        found = [each for each in find_log_differences(group) if each.has_shifted or group.has_risen]
        yield group.service, "\n".join((str(group), *format_log_differences(group, found)))
    for each in seen.log_summaries:
        if each.count > 2 * each.usual:
            template = " ".join(each.template.split())
            yield each.service, f"{each.service}: summary ({each.usual} before, {each.count} since) {template}"


def _routine(groups: Sequence[SimilarLogLines]) -> Iterator[Entry]:
    """Yield the routine lines that began or stopped at the onset, and then single ones and those that shifted."""
    routine = (each for each in groups if not each.is_bad and (each.since or each.has_stopped))
    for group in sorted(routine, key=lambda each: not (each.has_stopped or (each.has_risen and each.since > 1))):
        shifted = (
            [each for each in find_log_differences(group) if each.has_shifted] if group.usual and group.since else []
        )
        if shifted or group.has_risen or group.has_stopped:
            yield group.service, "\n".join((str(group), *format_log_differences(group, shifted)))


def _traces(reading: IncidentReading, onset: datetime) -> Iterator[Entry]:
    """Yield the places where requests leave their usual path, and the operations that got slower or fail more often."""
    seen = reading.telemetry
    for service, diversion in find_request_changes(seen.traces, onset.timestamp(), seen.logs).diverted.items():
        yield service, f"{service}: {diversion.sentence}"
    yield from (
        (each.service, each.sentence) for each in compare_traced_operations(seen.traces, onset) if each.is_worse
    )


def _defect(found: Defect) -> str:
    others = [each for each in found.affected if each != found.service]
    also = f" (also affects {format_shortened_list(others, _MAX_NAMES)})" if others else ""
    return f"{found.service}: {found.object}, since {found.since:%m-%d %H:%M}{also}: {found.what}"


def _changes(reading: IncidentReading, onset: datetime) -> Iterator[str]:
    """Yield the changes, nearest to the onset first. A deployed commit is listed with its deployment."""

    def distance(entry: tuple[float, ServiceName | None, Change]) -> float:
        return abs(entry[0] - onset.timestamp()) * (_ROUTINE_DISTANCE_FACTOR if is_routine(entry[2]) else 1)

    changes = reading.telemetry.changes
    placed = find_changes_in_effect(changes, reading.names)
    entries = [
        (each.at, each.service, change) for each in placed for change in (each.activated_by, each.change) if change
    ]
    known = {id(change) for _, _, change in entries}
    others = [(each.at.timestamp(), each.service, each) for each in changes if id(each) not in known]
    listed: set[str] = set()
    for _, service, change in sorted((*entries, *others), key=distance):
        # A change of a shared resource is in effect for each service that uses it.
        if (key := f"{change.at} {change.reference} {change.summary}") not in listed:
            yield from describe_change_with_diff(change, service, _MAX_DIFF_LINES)
        listed.add(key)


def is_routine(change: Change) -> bool:
    """Return whether a change is a call that failed and so changed nothing, or scaling that nobody asked for."""
    return bool(change.call.error) if change.call else change.kind == "scaling" and not change.author


def _describe_monitoring_gaps(reading: IncidentReading) -> Iterator[str]:
    seen, collected = reading.telemetry, group_components_by_signal(reading)
    yield from (f"logs: {gap.reason}" for gap in seen.gaps if is_alerting_service_without_logs(gap))
    for what in ("metrics", "logs"):
        if lacking := sorted(reading.names - collected[what]):
            which = format_shortened_list(lacking, _MAX_NAMES) if collected[what] else "any component"
            yield f"No {what} were collected from {which}."
    if any(each.is_sampled for each in seen.logs):
        yield SAMPLED_LOGS
    if not reading.components.are_calls_known(*reading.names):
        yield "The list of calls is probably incomplete. A call with a question mark is only assumed."
    yield from (f"{each.claim}: {each.what}." for each in reading.observations if each.kind == "unmonitored")
    others = (gap for gap in list_true_gaps(seen) if not is_alerting_service_without_logs(gap))
    yield from dict.fromkeys(f"{gap.signal}: {gap.reason}" for gap in others if gap.signal != "impact")
