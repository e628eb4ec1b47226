"""Finds causes other than our own changes: failing providers, expired certificates, noisy neighbours, lost nodes.

Each is recognised by the traces that only it leaves. The phrases are in `external_causes.toml`.
"""

import re
import tomllib
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path

from pydantic import RootModel

from ...domain.base import ServiceName
from ...domain.findings import FaultKind
from ...domain.telemetry import Observations, from_epoch
from ...domain.texts.secret_patterns import redacted
from ...domain.texts.wording import counted, full_stop
from ..anomalies.deviations import Deviation
from ..anomalies.metric_kinds import words_in
from ..call_graph import CallGraph, mentioned
from ..clues import Clue, Lead
from ..symptoms import Symptom
from ..words import multiple, quoted, sentence
from .affected_services import is_machine
from .resources import is_symptom, traffic_factor

_HOST = re.compile(
    r"(?:https?://|\b)((?:[a-z0-9-]+\.)+(?:com|io|net|org|dev|cloud|co|app|ai))(?!\.?[\w-])(?::\d+)?(/[\w./{}<>*-]*)?",
    re.IGNORECASE,
)
_VARIABLE = re.compile(r"\b[0-9a-f]*\d[0-9a-f]*\b|\d+")
_UNDER_A_SECOND = re.compile(r"(?<![\d.,])(\d{1,3}(\.\d+)? ?ms|0\.\d+ ?s(ec\w*)?)\b")
"""So small an error of a clock breaks no token or certificate."""
_LEAST_GROWTH = 1.6
_GREW = 1.25
_MORE_OFTEN = 3.0
_OFTEN = 3
_SHORTLY_SECONDS, _AT_ONCE_SECONDS, _JUST_AFTER_SECONDS = 3600.0, 300.0, 60.0
_LEAST_TEXT, _MOST_TEXT = 12, 160


@dataclass(frozen=True, slots=True)
class _Line:
    """A failing line of one service.

    Attributes:
        since: When it was first logged, seconds since the epoch.
    """

    service: ServiceName
    text: str
    since: float
    count: int

    @property
    def sentence(self) -> str:
        return _logged(self, self.count)


class _Phrases(RootModel[dict[str, tuple[str, ...]]]):
    pass


@lru_cache(maxsize=1)
def _phrases() -> dict[str, re.Pattern[str]]:
    path = Path(__file__).with_name("external_causes.toml")
    loaded = _Phrases.model_validate(tomllib.loads(path.read_text(encoding="utf-8"))).root
    return {name: re.compile("|".join(phrases), re.IGNORECASE) for name, phrases in loaded.items()}


def operational_leads(
    observations: Observations,
    found: tuple[Deviation, ...],
    symptoms: tuple[Symptom, ...],
    graph: CallGraph,
    names: frozenset[ServiceName],
    since: float,
    alerting: frozenset[ServiceName],
) -> tuple[Lead, ...]:
    """Return a lead for every cause without a change that the observations mention.

    Args:
        since: Shortly before the problem began, seconds since the epoch.
    """
    lines = tuple(_failing_lines(observations, since))
    return tuple(
        lead
        for lead in (
            *_outside(observations, lines, found, names),
            *_certificates(lines, names),
            *_credentials(observations, lines),
            *_neighbours(lines, found),
            *_jobs(observations, found, names),
            *_nodes(observations, lines, found),
            *_bad_data(lines, symptoms),
            *_clocks(observations, lines, found),
            *_demand(observations, found, graph, alerting),
        )
        if lead.weight > 0
    )


def _failing_lines(observations: Observations, since: float) -> Iterator[_Line]:
    """Yield warnings, errors, events and failed spans that came more often after `since` (epoch seconds) than before.

    One line for each template, with its other fields.
    """
    seen: dict[tuple[ServiceName, str], tuple[str, list[float]]] = {}
    for record in observations.logs:
        event = any(name in ("reason", "event_type") for name, _ in record.attributes)
        if record.level in ("WARN", "ERROR", "FATAL") or event:
            fields = " ".join(f"{name}={value}" for name, value in record.attributes if "trace" not in name)
            text = f"{record.message} {fields}".strip()
            seen.setdefault((record.service, _VARIABLE.sub("#", text)), (text, []))[1].append(record.at.timestamp())
    for span in observations.traces:
        if span.error:
            text = " ".join((span.name, *(value for _, value in span.attributes)))
            seen.setdefault((span.service, _VARIABLE.sub("#", text)), (text, []))[1].append(span.start.timestamp())
    before = max(since - observations.window.start.timestamp(), 1.0)
    after = max(observations.window.end.timestamp() - since, 1.0)
    for (service, _), (text, times) in seen.items():
        recent = [at for at in times if at >= since]
        if recent and len(recent) / after >= _MORE_OFTEN * (len(times) - len(recent)) / before:
            yield _Line(service, text, min(recent), len(recent))
    for summary in observations.log_summaries:
        if summary.bad and summary.count >= _MORE_OFTEN * max(1, summary.usual):
            yield _Line(summary.service, summary.template, since, summary.count)


def _logged(line: _Line, count: int) -> str:
    return f"{line.service} logged {counted(count, 'line')} like {quoted(_said(line.text))}."


def _said(text: str) -> str:
    """The message of a line without its other fields, cut at a word."""
    message = re.split(r" [\w.]+=", text, maxsplit=1)[0] if not re.match(r"^\S+=", text) else text
    return _cut(message if len(message) > _LEAST_TEXT else text)


def _cut(text: str) -> str:
    return text if len(text) <= _MOST_TEXT else text[:_MOST_TEXT].rpartition(" ")[0] + " ..."


def _outside(
    observations: Observations, lines: tuple[_Line, ...], found: tuple[Deviation, ...], names: frozenset[ServiceName]
) -> Iterator[Lead]:
    """Calls to external hosts that fail, and what the provider's status page says."""
    inside = {_letters(name) for name in names}
    by_service: dict[ServiceName, list[tuple[str, _Line]]] = {}
    for line in lines:
        called = _HOST.search(line.text)
        if called and _phrases()["failed"].search(line.text) and _letters(called[1].split(".")[0]) not in inside:
            by_service.setdefault(line.service, []).append((called[1].lower(), line))
    for service, calls in sorted(by_service.items()):
        total = sum(line.count for _, line in calls)
        if total < _OFTEN:
            continue
        host = max({h for h, _ in calls}, key=lambda each: (sum(line.count for h, line in calls if h == each), each))
        example = next(line for h, line in calls if h == host)
        refused = sum(line.count for _, line in calls if _phrases()["quota"].search(line.text)) > 0.5 * total
        fault: FaultKind = "quota_exhaustion" if refused else "dependency_failure"
        clues = [Clue("logs", f"Requests to an external service are failing: {_logged(example, total)}", 3.0)]
        for incident in observations.providers:
            hosts = {endpoint.split("/")[0].lower() for endpoint in incident.endpoints}
            if host in hosts or incident.provider.lower() in host:
                since, said = f"{incident.started_at:%H:%M}", _cut(incident.summary)
                what = (
                    f"The status page of {incident.provider} has reported a problem since {since} UTC: "
                    f"{full_stop(said)}"
                )
                clues.append(Clue("changes", what, 2.5, incident.started_at.timestamp()))
                break
        if 0.7 < traffic_factor(service, found) < 1.3:
            clues.append(Clue("metrics", f"Requests to {service} stayed at their usual rate.", 0.4))
        own = [d for d in found if d.series.service == service]
        outside = [d for d in own if {"provider", "upstream", "external"} & set(words_in(d.series.metric))]
        clues += [Clue("metrics", sentence(d), 1.0 * d.score, d.onset) for d in outside[:1] if d.harmful]
        first = min(line.since for _, line in calls)
        onset = min((d.onset for d in own if is_symptom(d) and d.harmful), default=first)
        yield Lead(service, fault, onset, tuple(clues), 0.8)


def _letters(name: str) -> str:
    return re.sub(r"[^a-z0-9]", "", name.lower())


def _lines_of(kind: str, lines: tuple[_Line, ...], at_least: int = 1) -> list[_Line]:
    """The lines with a phrase of a kind that came often enough."""
    return [line for line in lines if line.count >= at_least and _phrases()[kind].search(line.text)]


def _most_frequent(lines: list[_Line]) -> _Line:
    return max(lines, key=lambda line: (line.count, line.text))


def _certificates(lines: tuple[_Line, ...], names: frozenset[ServiceName]) -> Iterator[Lead]:
    expired = _lines_of("expired", lines)
    if not expired:
        return
    blamed: Counter[ServiceName] = Counter()
    for line in expired:
        others = [name for name in mentioned(re.sub(r"[/:\[\]()@]", " ", line.text), names) if name != line.service]
        for name in others or [line.service]:
            blamed[name] += line.count
    service = sorted(blamed.items(), key=lambda entry: (-entry[1], entry[0]))[0][0]
    clue = Clue("logs", _logged(expired[0], sum(line.count for line in expired)), 5.0)
    yield Lead(service, "certificate_expiry", min(line.since for line in expired), (clue,), 0.8)


def _credentials(observations: Observations, lines: tuple[_Line, ...]) -> Iterator[Lead]:
    """A secret that is refused; more certain if the log or the changes show that it was rotated shortly before."""
    refused = _lines_of("refused", lines, _OFTEN)
    if not refused:
        return
    most = _most_frequent(refused)
    clues = [Clue("logs", most.sentence, 2.5)]
    told = [(r.at.timestamp(), f"{r.service} logged {_cut(r.message)!r}") for r in observations.logs]
    told += [(c.at.timestamp(), f"{c.kind} {c.reference}: {_cut(c.summary)}") for c in observations.changes]
    exchanged = [
        (at, what)
        for at, what in told
        if -_JUST_AFTER_SECONDS <= most.since - at <= _SHORTLY_SECONDS and _phrases()["rotated"].search(what)
    ]
    if exchanged:
        at, what = max(exchanged)
        clues.append(
            Clue(
                "logs",
                f"Credentials changed shortly before, at {from_epoch(at):%H:%M:%S} UTC: {redacted(what)}.",
                2.5,
                at,
            )
        )
    yield Lead(most.service, "certificate_expiry", most.since, tuple(clues), 0.8)


def _neighbours(lines: tuple[_Line, ...], found: tuple[Deviation, ...]) -> Iterator[Lead]:
    """A service slowed down by other workloads on its machine."""
    held = {
        d.series.service: d
        for d in found
        if d.harmful_now and {"throttled", "throttling", "steal"} & set(words_in(d.series.metric))
    }
    busy = _lines_of("contended", lines)
    machines = [
        d
        for d in found
        if d.harmful_now
        and d.series.metric.lower().startswith("node")
        and d.meaning.kind in ("saturation", "other", "errors")
    ]
    for service, deviation in sorted(held.items()):
        clues = [Clue("metrics", sentence(deviation), 2.0 * deviation.score, deviation.onset)]
        grown = traffic_factor(service, found)
        asked = "stayed at their usual rate" if grown < _GREW else f"grew to {multiple(grown)} times the usual rate"
        clues.append(Clue("metrics", f"Requests to {service} {asked}.", 0.8 if grown < _GREW else -2.5))
        clues += [Clue("metrics", sentence(d), 1.2 * d.score, d.onset) for d in machines[:1]]
        clues += [Clue("logs", line.sentence, 1.5, line.since) for line in busy[:1]]
        if not machines and not busy:
            clues.append(Clue("metrics", "There is no sign that its node is overloaded.", -1.5))
        yield Lead(service, "noisy_neighbour", deviation.onset, tuple(clues), 0.5)


def _jobs(observations: Observations, found: tuple[Deviation, ...], names: frozenset[ServiceName]) -> Iterator[Lead]:
    """A service whose machine is busy since a job started there, although its traffic has not grown."""
    busy = [
        d
        for d in found
        if d.harmful_now and d.meaning.kind in ("saturation", "io") and d.meaning.resource in ("cpu", "disk")
    ]
    began = [r for r in observations.logs if busy and _phrases()["job_begins"].search(r.message)]
    for deviation in busy:
        service = deviation.series.service
        jobs = [
            r
            for r in began
            if -_JUST_AFTER_SECONDS <= deviation.onset - r.at.timestamp() <= _AT_ONCE_SECONDS
            and (r.service == service or service in mentioned(r.message, names))
        ]
        fills = deviation.meaning.resource == "disk" and deviation.capacity is not None
        if not jobs or fills:
            continue
        job, grown = max(jobs, key=lambda r: r.at), traffic_factor(service, found)
        if grown >= _GREW:
            continue
        said = (
            f"{job.service} logged {quoted(_cut(job.message))} at {job.at:%H:%M:%S} UTC, and {service} has been busy "
            "since."
        )
        clues = (
            Clue("logs", said, 3.0, job.at.timestamp()),
            Clue("metrics", sentence(deviation), 2.0 * deviation.score, deviation.onset),
            Clue("metrics", f"Requests to {service} stayed at their usual rate.", 0.8),
        )
        yield Lead(service, "noisy_neighbour", deviation.onset, clues, 0.5)


def _nodes(observations: Observations, lines: tuple[_Line, ...], found: tuple[Deviation, ...]) -> Iterator[Lead]:
    down = _lines_of("node_down", lines)
    if not down:
        return
    services = {s.service for s in observations.metrics if not is_machine(s.service, observations)}
    fewer = [
        d
        for d in found
        if d.harmful_now and d.meaning.kind == "availability" and not d.series.metric.startswith("node")
    ]
    suffering = [d for d in found if d.harmful_now and (is_symptom(d) or d in fewer) and d.series.service in services]
    if not suffering:
        return
    named = {name for line in down for name in mentioned(line.text, services)}
    worst = min(fewer or suffering, key=lambda d: (d.onset, -d.score))
    candidates = [d for d in suffering if d.series.service in named] or [worst]
    chosen = min(candidates, key=lambda d: (d.onset, -d.score)).series.service
    clues = [Clue("logs", down[0].sentence, 3.5)]
    clues += [Clue("metrics", sentence(d), 1.5 * d.score, d.onset) for d in fewer if d.series.service == chosen][:1]
    yield Lead(chosen, "node_failure", min(line.since for line in down), tuple(clues), 0.7)


def _bad_data(lines: tuple[_Line, ...], symptoms: tuple[Symptom, ...]) -> Iterator[Lead]:
    """The same message or record that fails repeatedly."""
    same = _lines_of("same_again", tuple(_lines_of("bad_data", lines, _OFTEN)))
    if not same:
        return
    most = _most_frequent(same)
    clues = [Clue("logs", f"The same record fails repeatedly: {most.sentence}", 3.2)]
    queue = [s for s in symptoms if s.kind in ("queue", "stale") and s.signal == "metrics"]
    clues += [Clue("metrics", s.text, 0.8, s.onset) for s in queue[:1]]
    yield Lead(most.service, "bad_data", most.since, tuple(clues), 0.6)


def _clocks(observations: Observations, lines: tuple[_Line, ...], found: tuple[Deviation, ...]) -> Iterator[Lead]:
    """A wrong clock: what the machine logs, and the first affected service."""
    said = [line for line in _lines_of("clock", lines, _OFTEN) if not _UNDER_A_SECOND.search(line.text)]
    if not said:
        return
    most = _most_frequent(said)
    service = most.service
    clues = [Clue("logs", most.sentence, 3.0)]
    if is_machine(service, observations) or not any(s.service == service for s in observations.metrics):
        suffering = [d for d in found if d.harmful_now and not is_machine(d.series.service, observations)]
        if not suffering:
            return
        first = min(suffering, key=lambda d: (d.onset, -d.score, d.series.service))
        service = first.series.service
        clues.append(Clue("metrics", sentence(first), 1.0 * first.score, first.onset))
    yield Lead(service, "node_failure", most.since, tuple(clues), 0.5)


def _demand(
    observations: Observations, found: tuple[Deviation, ...], graph: CallGraph, alerting: frozenset[ServiceName]
) -> Iterator[Lead]:
    """Traffic that grew at the entry point and in proportion at all services behind it."""
    grown = {
        d.series.service: d
        for d in found
        if d.meaning.kind == "traffic"
        and d.ongoing
        and d.excursion.direction == "up"
        and not {"sent", "queries", "bytes", "messages", "lps"} & set(words_in(d.series.metric))
    }
    asked = {s.service for s in observations.metrics if {"requests", "request", "rps"} & set(words_in(s.metric))}
    grown = {service: d for service, d in grown.items() if service in asked}
    if not grown or len(grown) < 0.6 * len(asked) or len(asked) < 2:
        return
    factors = {service: traffic_factor(service, found) for service in grown}
    entry_points = [service for service in grown if not (graph.callers.get(service, frozenset()) & asked)]
    entry_point = max(entry_points or sorted(grown), key=lambda service: (factors[service], service))
    if factors[entry_point] < _LEAST_GROWTH or min(factors.values()) < 0.5 * factors[entry_point]:
        return
    pressed = [
        d
        for d in found
        if d.harmful_now
        and d.meaning.kind in ("saturation", "latency", "errors")
        and d.onset >= grown[entry_point].onset - 90.0
    ]
    if not pressed:
        return
    where = min(
        (d for d in pressed if d.series.service in grown), key=lambda d: (-d.score, d.onset), default=pressed[0]
    )
    paged = sorted(service for service in alerting & grown.keys() if any(d.series.service == service for d in pressed))
    service = entry_point if any(d.series.service == entry_point for d in pressed) else where.series.service
    if len(paged) == 1:
        service = paged[0]
    clues = (
        Clue(
            "metrics",
            f"Requests to {entry_point} grew to {multiple(factors[entry_point])} times the usual rate, and they grew "
            f"similarly at {len(grown)} of {len(asked)} services.",
            4.0,
        ),
        Clue("metrics", f"Traffic rose first. {sentence(grown[entry_point])}", 0.6, grown[entry_point].onset),
    )
    yield Lead(service, "overload", grown[entry_point].onset, clues, 0.5)
