"""Reads the logs of running containers and of their previous runs.

Failing containers are read first, followed by the newest pod of each workload.
"""

import asyncio
import re
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial

from incident_commander.core.base import ServiceName
from incident_commander.core.kubernetes import ClusterState, KubernetesEvent, Pod
from incident_commander.core.telemetry import LAST_WORDS, LogRecord, Window, mark_logs_as_sample
from incident_commander.telemetry.fields import parse_time_field
from incident_commander.telemetry.log_parsing.continuations import join_header_lines
from incident_commander.telemetry.log_parsing.helpers import API_HELPER
from incident_commander.telemetry.log_parsing.lines import read_line
from incident_commander.telemetry.log_parsing.records import find_time_field, parse_line_fields

from ..client.client import Kube
from ..client.errors import KubeError
from ..client.redaction import Redactors
from ..client.variables import Redactor
from .states import find_chronic_pods, has_failed

MAX_LOGS = 48
_PODS_IN_TROUBLE = 2
_LINES, _MAX_LOG_BYTES, _BASELINE_BYTES = 300, 2_000_000, 60_000
_LAST_SECONDS = 10.0
_STAMPED = re.compile(r"^(\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-]\d\d:\d\d)) (.*\S)", re.MULTILINE)
_NO_LOG = ("Request log error:", "unable to retrieve container logs")
_ERROR = re.compile(r"\w(?:Error|Exception):")
_FRAME = re.compile(r"at \S+ ?\(|File \"|Traceback |raise ")


@dataclass(frozen=True, slots=True)
class _Log:
    pod: Pod
    container: str
    previous: bool
    ended: bool
    troubled: bool


@dataclass(frozen=True, slots=True)
class _Origin:
    """What the parser needs to know about a log. The state of the whole cluster is too large to send to it."""

    service: ServiceName
    about: str
    source: str
    has_ended: bool
    redact: Redactor


async def read_container_logs(
    kube: Kube, state: ClusterState, window: Window
) -> tuple[list[LogRecord], list[KubeError]]:
    """Return the containers' log records and the errors from reading them.

    If several errors have the same remedy, only the first is returned.
    """
    wanted = await asyncio.to_thread(_choose_logs, state, window)
    chosen = wanted[:MAX_LOGS]
    origins = await asyncio.to_thread(_describe_origins, chosen, state)
    errors: dict[str, KubeError] = {}

    async def read(log: _Log) -> str:
        try:
            return await _text(kube, log, window)
        except KubeError as error:
            if log.troubled or error.status not in (400, 404):  # a healthy pod may have ended since the list
                errors.setdefault(error.remedy, error)
            return ""

    texts = await asyncio.gather(*map(read, chosen))
    lines = sum(text.count("\n") for text in texts)
    records = await API_HELPER.run(partial(_parse_logs, origins, texts, window), lines=lines)
    if left := sum(log.troubled for log in wanted[MAX_LOGS:]):
        reason = f"Kubernetes {kube.name}: the logs of {left} more failing containers were not read"
        errors[""] = KubeError(reason, "read fewer namespaces, or connect a log store")
    return records, list(errors.values())


def parse_dumped_logs(texts: Mapping[tuple[str, str], str], state: ClusterState, window: Window) -> list[LogRecord]:
    """Parse the logs from `kubectl cluster-info dump`. `texts` is keyed by `namespace/pod` and container name."""
    if not texts:
        return []
    redact, records = Redactors(state), list[LogRecord]()
    for rank, log in enumerate(_choose_logs(include_chronic_pods(state), window)):
        status = next(each for each in log.pod.statuses if each.name == log.container)
        running, ended = status.state.running, status.ended
        # The dump has one log for each container: that of its present run, or of its last if it is not running.
        if (log.ended and running) or (rank >= MAX_LOGS and not log.troubled):
            continue
        began = running and running.started_at
        at = (ended.finished_at if log.ended and ended else None if log.troubled else began) or state.at
        lines = _date_unstamped_lines(texts.get((log.pod.path, log.container), ""), at, state.at)
        records += _records(_describe_origin(log, state, redact), lines, window)
    return records


def include_chronic_pods(state: ClusterState) -> ClusterState:
    """Return the cluster state without its events.

    Events are used to recognise and skip pods that have been crashing for a long time. Without the events, the logs of
    those pods are read too.
    """
    return replace(state, objects={**state.objects, KubernetesEvent.kind: ()})


def _choose_logs(state: ClusterState, window: Window) -> list[_Log]:
    ranked: list[tuple[bool, int, _Log]] = []
    taken: Counter[tuple[str, str, str, bool]] = Counter()
    chronic = find_chronic_pods(state, window)
    for pod in sorted(state.of(Pod), key=lambda each: each.created, reverse=True):
        if pod.metadata.deletion_timestamp is not None or f"Pod {pod.path}" in chronic:
            continue
        for status in pod.statuses:
            failed, running = has_failed(status, window), status.state.running is not None
            troubled = failed or (running and not status.ready)
            if not troubled and not (running and status.name == pod.main.name):
                continue
            key = pod.metadata.namespace, state.service(pod), status.name, troubled
            taken[key] += 1
            if taken[key] > (_PODS_IN_TROUBLE if troubled else 1):
                continue
            logs = [_Log(pod, status.name, status.state.terminated is None, True, True)] if failed else []
            logs += [_Log(pod, status.name, False, False, troubled)] if running else []
            ranked += [(not troubled, taken[key], log) for log in logs]
    return [log for *_, log in sorted(ranked, key=lambda each: each[:2])]


async def _text(kube: Kube, log: _Log, window: Window) -> str:
    async def part(most: int, **limits: str) -> bytes:
        query = {
            "container": log.container,
            "previous": str(log.previous).lower(),
            "timestamps": "true",
            "sinceTime": f"{window.start:%Y-%m-%dT%H:%M:%SZ}",
            "limitBytes": str(most),
        }
        body = await kube.request("get", "pods/log", log.pod.metadata.namespace, log.pod.metadata.name, query | limits)
        return body if len(body) < most else body.rpartition(b"\n")[0]  # half of a secret would not be recognised

    text = await part(_MAX_LOG_BYTES, tailLines=str(_LINES))
    if text.count(b"\n") >= _LINES:
        # Without the start of the window, an error that is always there would look new.
        text = await part(_BASELINE_BYTES) + b"\n" + text
    return text.decode("utf-8", "replace")


def _describe_origins(logs: Sequence[_Log], state: ClusterState) -> list[_Origin]:
    redactors = Redactors(state)
    return [_describe_origin(log, state, redactors) for log in logs]


def _describe_origin(log: _Log, state: ClusterState, redactors: Redactors) -> _Origin:
    service, about = state.service(log.pod), f"container {log.container} of Pod {log.pod.path}"
    return _Origin(service, about, state.source, log.ended, redactors.of_service(service))


def _parse_logs(origins: Sequence[_Origin], texts: Sequence[str], window: Window) -> list[LogRecord]:
    records: list[LogRecord] = []
    for origin, text in zip(origins, texts, strict=True):
        records += _records(origin, _parse_stamped_lines(text), window)
    return records


def _parse_stamped_lines(text: str) -> Iterator[tuple[datetime, str]]:
    return ((datetime.fromisoformat(stamp), line) for stamp, line in dict.fromkeys(_STAMPED.findall(text)))


def _date_unstamped_lines(text: str, undated: datetime, latest: datetime) -> Iterator[tuple[datetime, str]]:
    """Yield the last lines of a log that lacks kubelet timestamps, as (time, line) pairs.

    A line that contains no time gets the time of the previous line.
    """
    at = undated
    for line in text.rstrip().rsplit("\n", _LINES)[-_LINES:]:
        if line.strip() and not line.startswith(_NO_LOG):
            stamped = _STAMPED.match(line)
            at = (parse_time_field(stamped[1]) if stamped else find_time_field(parse_line_fields(line) or {})[1]) or at
            yield min(at, latest), stamped[2] if stamped else line


def _records(origin: _Origin, lines: Iterator[tuple[datetime, str]], window: Window) -> list[LogRecord]:
    records, read = [], list(lines)
    for written, line in join_header_lines(read):
        at = written.astimezone(window.start.tzinfo)
        if window.start <= at < window.end:
            record = read_line(origin.redact(line), at, origin.service, origin.source)
            records.append(replace(record, attributes=(*record.attributes, ("object", origin.about))))
    if origin.has_ended and records:
        last = _last_words(records)
        records[last] = replace(records[last], attributes=(*records[last].attributes, (LAST_WORDS, origin.about)))
    return mark_logs_as_sample(records) if len(read) >= _LINES else records


def _last_words(records: list[LogRecord]) -> int:
    """Return the index of the log record that best explains why a container exited.

    This is the last error shortly before the end of the log, ignoring stack frames. If there is no such error, the last
    record is used.
    """
    return max(
        (
            index
            for index, each in enumerate(records)
            if (each.level in ("ERROR", "FATAL") or _ERROR.search(each.message))
            and not _FRAME.match(each.message)
            and (records[-1].at - each.at).total_seconds() <= _LAST_SECONDS
        ),
        default=len(records) - 1,
    )
