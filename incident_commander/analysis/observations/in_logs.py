"""Finds facts in log lines, events and failed spans: new errors, restarts, and logs that fell silent."""

import math
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise

from ...domain.base import ServiceName
from ...domain.telemetry import DATABASE_FINDING, Observations, Signal, from_epoch
from ...domain.texts.wording import counted
from ..logs.database_findings import text_of
from ..logs.patterns import templates_of
from ..meaning.errors import ParsedError, excerpt_of, parse_error
from ..meaning.observation_kinds import CONNECTING, OF_CLOUD_ROLE, observation_kind
from ..words import quoted
from .components import Components
from .observation import Observation
from .period import Period

MONITORING = "monitoring_denied"
"""The form of a rejected login by an exporter, which affects no user."""

_MORE_OFTEN = 4.0
"""A known error is evidence if it is at least this many times as frequent as before."""
_HOLDS_SECONDS, _OVER_SECONDS = 600.0, 60.0
_SURE = 6
"""The number of lines at which an error counts in full."""
_REGULAR, _SILENT_GAPS = 15, 4.0
"""A log has fallen silent if it had this many lines, and now has a gap this many times as long as most before."""
_BY_MONITORING = re.compile(
    r"""(?:user|role|as)\W{1,3}[\w-]*(?:exporter|prometheus|monitor(?:ing)?|metrics|telegraf|datadog|zabbix)["'@ \\]"""
    r"|stub_status|server-status|/metrics\b"
)
_TO_MONITORING = re.compile(
    r"\b(?:otel|otlp|opentelemetry|jaeger|zipkin|statsd|sentry\.io|pushgateway)\b", re.IGNORECASE
)
_NUMBERS = re.compile(r"\b[0-9a-f]*\d[0-9a-f]*\b")


@dataclass(slots=True)
class _Group:
    """Similar messages of one service, as (time, text) pairs."""

    service: ServiceName
    signal: Signal
    is_routine: bool = True
    lines: list[tuple[float, str]] = field(default_factory=list)


def observe_logs(seen: Observations, period: Period, components: Components) -> Iterator[Observation]:
    """Yield a fact for each reason that a service gives much more often than before, and for each silent log."""
    firsts = [float(each.timestamps[0]) for each in seen.metrics if each.timestamps.size]
    # A log store may return only errors, so the first line does not say when the telemetry begins.
    begins = min(firsts, default=seen.window.start.timestamp())
    split = period.baseline_end(begins)
    if not firsts and all(record.level not in ("DEBUG", "INFO") for record in seen.logs):
        split = begins  # a snapshot of errors has no baseline
    new: defaultdict[tuple[ServiceName, str, ServiceName | None], list[tuple[_Group, ParsedError]]] = defaultdict(list)
    regular = {record.service for record in seen.logs if record.at.timestamp() < split}
    for group in _groups(seen):
        recent = [line for line in group.lines if line[0] >= split] or _announced(group, period)
        earlier = len(group.lines) - len(recent)
        is_novel = not earlier and len(recent) >= _REGULAR and group.service in regular and components.is_discovered
        if not recent or not (reason := _reason(group, recent[len(recent) // 2][1], is_novel=is_novel)):
            continue
        expected = earlier * max(min(period.now, recent[-1][0]) - recent[0][0], 60.0) / max(split - begins, 1.0)
        # A program logs its start once, so a restart is new even if the first start is in the baseline.
        if reason.kind == "changed" and group.is_routine and recent[0][0] > period.first_alert:
            continue
        if not earlier or len(recent) >= _MORE_OFTEN * max(expected, 1.0) or (reason.kind == "changed" and earlier < 3):
            group.lines = [line for line in recent if not earlier or line[0] >= period.onset - 120] or recent
            peer = components.blamed_in(group.service, reason, recent[len(recent) // 2][1])
            new[group.service, reason.kind, peer].append((group, reason))
    latest = {record.service: record.at.timestamp() for record in sorted(seen.logs, key=lambda record: record.at)}
    for (service, _, peer), similar in new.items():
        fact = _fact(service, peer, similar, period, components)
        last = max(group.lines[-1][0] for group, _ in similar)
        # A service that goes on logging, and no longer complains, has got over the error.
        quiet = min(latest.get(service, last), period.first_alert) - last - _OVER_SECONDS
        is_over = (
            quiet > 0
            and not observation_kind(fact.kind).is_event
            and sum(len(each.lines) for each, _ in similar) >= _SURE
        )
        yield replace(fact, size=fact.size * math.exp(-quiet / _OVER_SECONDS)) if is_over else fact
    yield from _silences(seen, period, split)
    for record in seen.logs:
        if record.level == "WARN" and (DATABASE_FINDING, "locks") in record.attributes:
            what = text_of(record).removesuffix(".")
            yield Observation("locked", record.service, record.service, "logs", what, record.at.timestamp())


def _announced(group: _Group, period: Period) -> list[tuple[float, str]]:
    """Return the lines of a fault that was first announced shortly before the baseline ends."""
    reason = _reason(group, group.lines[0][1]) if group.lines[0][0] >= period.onset - _HOLDS_SECONDS else None
    return group.lines if reason and reason.kind == "node_lost" else []


def _groups(seen: Observations) -> list[_Group]:
    groups: dict[object, _Group] = {}
    for record, template in zip(seen.logs, templates_of(seen.logs), strict=True):
        said = [value for name, value in record.attributes if name in ("reason", "error", "err", "exception")]
        group = groups.setdefault((record.service, template, *said[:1]), _Group(record.service, "logs"))
        is_event = any(name in ("reason", "event_type", DATABASE_FINDING) for name, _ in record.attributes)
        group.is_routine &= record.level in ("DEBUG", "INFO") and not is_event
        extra = "".join(f": {each}" for each in said if each not in record.message)
        group.lines.append((record.at.timestamp(), record.message + extra))
    for span in (span for span in seen.traces if span.error):
        if text := " ".join(value for name, value in span.attributes if re.search("error|exception|message", name)):
            group = groups.setdefault((span.service, _NUMBERS.sub("", text)), _Group(span.service, "traces", False))
            group.lines.append((span.start.timestamp(), text))
    for each in (each for each in seen.log_summaries if each.bad and each.count >= _MORE_OFTEN * max(1, each.usual)):
        lines = [(seen.onset_hint.timestamp(), each.template)] * min(each.count, 1000)
        groups[each] = _Group(each.service, "logs", False, lines)
    for group in groups.values():
        group.lines.sort()
    return list(groups.values())


def _reason(group: _Group, text: str, *, is_novel: bool = False) -> ParsedError | None:
    reason = parse_error(text, is_routine=group.is_routine)
    is_of_call = reason and (observation_kind(reason.kind).about in ("peer", "dns") or reason.kind in OF_CLOUD_ROLE)
    if reason and is_of_call and _TO_MONITORING.search(reason.line):
        return None  # no request waits for the export of telemetry
    if reason is None and group.is_routine and is_novel and " HTTP/" not in text:
        return ParsedError("new_message", False, text, excerpt_of(text))
    if reason is None:
        return None if group.is_routine else ParsedError("error", False, text, excerpt_of(text))
    if reason.kind in ("bad_login", "forbidden", *OF_CLOUD_ROLE) and _BY_MONITORING.search(reason.line):
        return ParsedError(MONITORING, False, reason.line, reason.excerpt)
    return reason


def _fact(
    service: ServiceName,
    peer: ServiceName | None,
    similar: Sequence[tuple[_Group, ParsedError]],
    period: Period,
    components: Components,
) -> Observation:
    group, reason = max(similar, key=lambda each: (not each[1].is_vague, len(each[0].lines), each[1].excerpt))
    times = sorted(at for each, _ in similar for at, _ in each.lines)
    form = observation_kind(reason.kind)
    least = 1.0 if form.is_event else 0.3 if group.is_routine or form.weight < 0.6 else 0.5
    least = max(least, 0.9) if form.weight >= 1.0 and not group.is_routine else least  # a full disk is never routine
    size = min(1.0, least + (1.0 - least) * (len(times) - 1) / (_SURE - 1))
    # What a platform announces stays true for a while, although it is not repeated.
    size *= period.timeliness(times[0], times[-1] + (_HOLDS_SECONDS if form.is_event and form.faults else 0.0))
    since = f"{from_epoch(times[0]):%H:%M} UTC"
    often = (
        f"at {since}" if len(times) == 1 or reason.kind == "changed" else f"{counted(len(times), 'time')} since {since}"
    )
    what = f"{service} {'logged' if group.signal == 'logs' else 'reported'} {quoted(reason.excerpt)} {often}"
    # Several hosts do not fail at once, so errors about several are about the way to them.
    texts = (
        ()
        if peer or components.has_forward_proxy
        else (reason.line, *(text[:600] for each, _ in similar[:5] for _, text in each.lines[-_SURE:]))
    )
    hosts = set(filter(None, map(components.external_host, texts)))
    host = hosts.pop() if len(hosts) == 1 else ""
    if reason.kind in (*CONNECTING, "name_not_found"):  # a start causes some of these, which end before any alert
        size *= math.exp(-max(0.0, period.first_alert - times[-1] - 20.0) / 20.0)
    if host and reason.kind in (*CONNECTING, "failing", "error", "name_not_found", "rate_limited"):
        if components.is_discovered and reason.kind in CONNECTING:
            return Observation("unknown_host", ServiceName(host), service, group.signal, what, times[0], size)
        name = "rate_limited" if reason.kind == "rate_limited" else "provider"
        return Observation(name, service, service, group.signal, what, times[0], size)
    return Observation(
        reason.kind, peer or service, service, group.signal, what, times[0], size, reason.is_vague, bool(peer)
    )


def _silences(seen: Observations, period: Period, split: float) -> Iterator[Observation]:
    if any(gap.signal == "logs" for gap in seen.gaps):
        return
    times: defaultdict[ServiceName, list[float]] = defaultdict(list)
    for record in seen.logs:
        times[record.service].append(record.at.timestamp())
    for service, own in times.items():
        gaps = list(pairwise((*sorted(own), period.now)))
        usual = sorted(later - at for at, later in gaps if later < split and later - at >= 1.0)
        longest = max(_SILENT_GAPS * max(usual[: len(usual) * 19 // 20], default=0.0), 45.0)
        for at, later in gaps if len(usual) >= _REGULAR else ():
            if at >= split and later - at >= longest and later >= period.first_alert - 30:
                what = f"{service} logged regularly until {from_epoch(at):%H:%M} UTC and then fell silent"
                yield Observation("idle", service, service, "logs", what, at, period.timeliness(at, later))
                break
