"""Writes the overview of an incident that a model reads first. It states observations, and not the rules' verdict."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from ...analysis.call_graph import CallGraph
from ...analysis.changes.in_effect import changes_in_effect
from ...analysis.root_cause.alerts import ReadAlert
from ...analysis.root_cause.reading import MAX_ALERT_DELAY_SECONDS, IncidentReading
from ...analysis.root_cause.traces.request_changes import request_changes
from ...analysis.words import sentence
from ...domain.base import ServiceName
from ...domain.findings import Defect
from ...domain.telemetry import Observations, from_epoch
from ...domain.texts.messages import some_of
from .citations import Section
from .log_groups import PREFIX, log_groups
from .operations import compared_operations
from .telemetry_tools import change_lines, family_of, in_turns, levels, with_help

_FAIR_SHARE = 5
"""The number of lines that one component gets in a section before all the others have had their turn."""
_MOST_LINES, _MOST_NAMED = 45, 15
_MOST_DIFF_LINES = 12
_DIGITS = re.compile(r"\d+")
_SIZE_OF_SHIFT = 0.5
"""The size, from 0 to 1, at which a change in a metric of unknown meaning is listed."""
_LAG, _MOMENT = timedelta(seconds=30), timedelta(seconds=10)
"""Metrics show a problem about `_LAG` late. If errors show it earlier, the onset is `_MOMENT` before the first one."""

Entry = tuple[ServiceName, str]


@dataclass(frozen=True, slots=True)
class Overview:
    """What a model is told about an incident, and what is needed to check its answer. The object can be pickled.

    Attributes:
        onset: The time at which all comparisons are split into "before" and "since".
        names: The known component for each name and alias, in lower case.
        graph: The call graph, or None if calls are probably missing from it.
    """

    sections: tuple[Section, ...]
    onset: datetime
    names: Mapping[str, ServiceName] = field(default_factory=dict)
    graph: CallGraph | None = None


def overview_of(observations: Observations, alerting: Mapping[ServiceName, datetime]) -> Overview:
    """Write the overview. This takes about as long as a diagnosis, so the server runs it in a worker process.

    Args:
        alerting: The time at which each service began to alert.
    """
    reading = IncidentReading(observations, alerting)
    seen, onset = reading.telemetry, _onset(reading)
    groups = log_groups(seen, onset)
    risen = [each for each in groups if each.has_risen]
    varied = in_turns(groups, lambda each: (each.lines[0].service, _DIGITS.sub("", each.lines[0].message)[:60]), 2)
    errors = [(each.lines[0].service, str(each)) for each in varied if each.is_bad and each.since]
    errors += [
        (each.service, f"{each.service}: summary ({each.usual} before, {each.count} since) {each.template}")
        for each in seen.log_summaries
        if each.count > 2 * each.usual
    ]
    ended = (each for each in groups if not each.since and (each.expected or 0) >= _FAIR_SHARE)
    stopped = [each for each in ended if each.lines[-1].at - each.lines[0].at > onset - each.lines[-1].at]
    routine = [(each.lines[0].service, str(each)) for each in (*risen, *stopped) if not each.is_bad]
    metrics, traces = [*_metrics(reading, onset.timestamp())], [*_traces(reading, onset)]
    defects = [(each.service, _defect(each.stored)) for each in reading.defects]
    names = {*reading.names, *reading.components.machines, *(name for name, _ in (*metrics, *traces, *defects))}
    counts = {
        "alerting": Counter(reading.alerted),
        "changed metrics": Counter(name for name, _ in metrics),
        "rising errors": Counter(each.lines[0].service for each in risen if each.is_bad),
        "log lines stopped": Counter(each.lines[0].service for each in stopped),
        "worse traces": Counter(name for name, _ in traces),
        "defects": Counter(name for cause in reading.defects for name in (cause.service, *cause.affected)),
    }
    times = (
        f"The data runs from {seen.window.start:%Y-%m-%d %H:%M:%S} to {seen.window.end:%H:%M:%S} UTC. "
        f"'Before' and 'since' refer to the estimated onset, {onset:%H:%M:%S}."
    ) + (f" The log lines begin at {min(each.at for each in seen.logs):%H:%M:%S}." if seen.logs else "")
    providers = [f"{each.provider} since {each.started_at:%H:%M}: {each.summary}" for each in seen.providers]
    sections = (
        Section("times", [times], is_evidence=False),
        Section("alerts", [line for each in reading.alerts for line in _alert(each, onset)], is_evidence=False),
        Section("components", [*_components(reading, names, counts)], is_evidence=False),
        _section("changed metrics, largest first", metrics),
        _section("errors and warnings", errors, PREFIX),
        _section("other log lines that began or stopped", routine, PREFIX),
        _section("traces", traces),
        _section("defects in clusters and AWS accounts", defects),
        Section("changes", [*_changes(reading, onset)], is_by_service=True),
        Section("status pages of providers", providers),
        Section("not monitored", [*_unmonitored(reading)], is_evidence=False),
    )
    names.update(e.service for part in (seen.discovered, seen.traces, seen.changes) for e in part if e.service)
    known = seen.topology.main_names() | {name.lower(): name for name in names}
    return Overview(
        sections, onset, known, reading.graph if reading.components.are_calls_known(*reading.names) else None
    )


def _onset(reading: IncidentReading) -> datetime:
    """Estimate when the incident began, from the metrics and from the errors that are new."""
    seen, onset = reading.telemetry, from_epoch(reading.period.onset) - _LAG
    errors = [each for each in log_groups(seen, onset) if each.is_bad and each.since]
    firsts = [each.lines[0].at for each in errors if each.has_risen and each.lines[0].at > onset - 4 * _LAG]
    if (
        errors and reading.first_affected_at is None
    ):  # nothing dates the problem but the alert, which may have waited for long
        quiet = max(min(each.at for each in seen.logs) + 10 * _LAG, onset - timedelta(seconds=MAX_ALERT_DELAY_SECONDS))
        firsts += [each.lines[0].at for each in errors if each.lines[0].at > quiet and each.before >= _FAIR_SHARE]
    return min(firsts) - _MOMENT if firsts and min(firsts) < onset else onset


def _section(name: str, entries: Iterable[Entry], prefix: str = "") -> Section:
    lines = [line for _, line in in_turns(dict.fromkeys(entries), lambda each: each[0], _FAIR_SHARE)]
    return Section(name, lines, is_by_service=True, prefix=prefix, most_lines=_MOST_LINES)


def _alert(read: ReadAlert, onset: datetime) -> Iterator[str]:
    alert = read.alert
    of = f" of {alert.service}" if alert.service else ""
    yield " ".join(f"{alert.name or 'An alert'}{of} fires since {alert.fired_at:%H:%M:%S}. {alert.text}".split())
    if alert.expression:
        yield f"  Rule: {' '.join(alert.expression.split())}"
    if alert.series is not None and alert.series.values.size:
        yield f"  Value: {levels(alert.series, onset)} {read.sentence.partition(' UTC. ')[2]}"


def _components(
    reading: IncidentReading, names: Iterable[ServiceName], counts: Mapping[str, Counter[ServiceName]]
) -> Iterator[str]:
    topology = reading.telemetry.topology
    listed = {each.name: each for each in topology.services}
    assumed = {(each.service, each.value) for each in topology.inferred if each.about == "call" and each.is_assumed}
    for name in sorted(names, key=lambda name: ([not each[name] for each in counts.values()], name)):
        known = listed.get(name)
        about = [known.program or known.kind, *(f"on {each}" for each in known.runs_on[:2])] if known else []
        about = [each for each in about if each != "unknown"] + ["machine"] * (name in reading.components.machines)
        calls = [each + "?" * ((name, each) in assumed) for each in sorted(reading.graph.callees.get(name, ()))]
        state = ", ".join(what for what, each in counts.items() if each[name]) or "no change seen"
        title = f"{name} ({', '.join(about)})" if about else name
        yield f"{title}: {state}" + (f"; calls {some_of(calls, _MOST_NAMED)}" if calls else "")


def _metrics(reading: IncidentReading, onset: float) -> Iterator[Entry]:
    """Yield one line for each metric that changed, in order of size and then of time.

    A metric with labels is represented by the two series that changed most. Changes that had ended before the onset
    are left out.
    """
    found = [
        *((e.score, e.onset, e.series, sentence(e)) for e in reading.deviations if e.ended is None or e.ended >= onset),
        *((each.size, each.since, each.series, f"{each.what}.") for each in reading.observations if each.series),
        *((_SIZE_OF_SHIFT, onset, each.series, each.sentence) for each in reading.shifts),
    ]
    families: dict[object, set[tuple[str, str]]] = {}
    for _, _, series, said in sorted(found, key=lambda each: (-round(each[0] * 4), each[1])):
        described, key = families.setdefault(family_of(series), set()), (series.metric, series.instance)
        if key not in described and len(described) < 2:
            yield series.service, f"{series.service}: {said if described else with_help(said, series)}"
            described.add(key)


def _traces(reading: IncidentReading, onset: datetime) -> Iterator[Entry]:
    """Yield the places where requests leave their usual path, and the operations that got slower or fail more often."""
    seen = reading.telemetry
    for service, diversion in request_changes(seen.traces, onset.timestamp(), seen.logs).diverted.items():
        yield service, f"{service}: {diversion.sentence}"
    yield from ((each.service, each.sentence) for each in compared_operations(seen.traces, onset) if each.is_worse)


def _defect(found: Defect) -> str:
    others = [each for each in found.affected if each != found.service]
    also = f" (also affects {some_of(others, _MOST_NAMED)})" if others else ""
    return f"{found.service}: {found.object}, since {found.since:%m-%d %H:%M}{also}: {found.what}"


def _changes(reading: IncidentReading, onset: datetime) -> Iterator[str]:
    """Yield the changes, nearest to the onset first. A deployed commit is listed with its deployment."""
    changes = reading.telemetry.changes
    placed = changes_in_effect(changes, reading.names)
    entries = [
        (each.at, each.service, change) for each in placed for change in (each.activated_by, each.change) if change
    ]
    known = {id(change) for _, _, change in entries}
    others = [(each.at.timestamp(), each.service, each) for each in changes if id(each) not in known]
    ordered = sorted((*entries, *others), key=lambda each: abs(each[0] - onset.timestamp()))
    listed: set[str] = set()
    for _, service, change in ordered:  # a change of a shared resource is listed for each service that uses it
        if (key := f"{change.at} {change.reference} {change.summary}") not in listed:
            yield from change_lines(change, service, _MOST_DIFF_LINES)
        listed.add(key)


def _unmonitored(reading: IncidentReading) -> Iterator[str]:
    seen = reading.telemetry
    measured = {each.service for each in (*seen.metrics, *seen.discovered)}
    for what, have in (("metrics", measured), ("log lines", {each.service for each in seen.logs})):
        if lacking := sorted(reading.names - have):
            yield f"There are no {what} of {some_of(lacking, _MOST_NAMED) if have else 'any component'}."
    if not reading.components.are_calls_known(*reading.names):
        yield "The list of calls is probably incomplete. A call with a question mark is only assumed."
    yield from (f"{each.about}: {each.what}." for each in reading.observations if each.kind == "unmonitored")
    yield from dict.fromkeys(f"{each.signal}: {each.reason}" for each in seen.gaps)
