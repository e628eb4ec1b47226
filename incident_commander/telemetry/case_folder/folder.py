"""Reads a case folder, and reports each missing or invalid file as a gap."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from operator import attrgetter, itemgetter
from pathlib import Path

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Impact
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.marks import mark_text
from incident_commander.core.provenance import Provenance
from incident_commander.core.telemetry import (
    Gap,
    MetricSeries,
    Observations,
    Signal,
    Topology,
    Window,
    convert_epoch_to_utc,
)
from incident_commander.core.texts.missing_data import UNKNOWN_FILE_NAME

from ..platform import RecordedPlatform
from .alert import FILE as ALERT
from .alert import CaseAlert, read_alert
from .context import read_commits, read_deploys, read_flags, read_topology
from .documents import COMPRESSED, CaseFolderError, Skipped, UnusableFile
from .dump.files import NAMES, find_dump_files
from .exact_export import ReadingFile, read_accounts, read_lookups, read_reading, read_series, read_signals
from .hosts import read_hosts
from .instances import combine_series_by_service
from .logs import read_logs, read_patterns
from .metrics import DAYS_AFTER, DAYS_BEFORE, TOO_DISTANT, read_metrics
from .status import read_status
from .traces import read_traces

METRICS, LOGS, PATTERNS = "metrics.csv", "logs.ndjson", "patterns.json"
TRACES, STATUS, CONTEXT = "traces.json", "status_feed.json", "context"
DEPLOYS, COMMITS, FLAGS, TOPOLOGY = (f"context/{name}.json" for name in ("deploys", "commits", "flags", "topology"))
READING, SIGNALS, SERIES = "reading.json", "alert_signals.ndjson", "series.ndjson"
CLUSTER, ACCOUNTS, HOSTS = NAMES[0], "aws.json", "hosts.ndjson"
LOOKUPS = "aws_lookups.ndjson"
_CONTENTS: dict[str, tuple[Signal, str]] = {
    READING: ("alerts", "entries"),
    METRICS: ("metrics", "rows"),
    LOGS: ("logs", "lines"),
    PATTERNS: ("logs", "entries"),
    TRACES: ("traces", "entries"),
    STATUS: ("alerts", "entries"),
    DEPLOYS: ("changes", "entries"),
    COMMITS: ("changes", "entries"),
    FLAGS: ("changes", "entries"),
    TOPOLOGY: ("topology", "entries"),
    SIGNALS: ("alerts", "lines"),
    SERIES: ("metrics", "lines"),
    ACCOUNTS: ("account", "resources"),
    HOSTS: ("host", "lines"),
    LOOKUPS: ("account", "lines"),
}
"""The signal of each file, and the word for its entries. Both appear in the gap for what cannot be read."""
KNOWN = frozenset((ALERT, CLUSTER, *_CONTENTS))
_ANSWERS = ("ground_truth", "ground-truth")
"""The name prefixes of ground truth files. These files are never opened."""
_DATA = (".json", ".ndjson", ".jsonl", ".csv", ".log", ".txt")
_PERMISSIONS = "check its permissions"
_LAG = timedelta(minutes=5)
"""The metrics still count as covering an alert that fired up to this long after the last sample."""


@dataclass(frozen=True, slots=True)
class CaseFolder:
    """A recorded incident.

    Attributes:
        observations: The telemetry. Its window covers the metrics, logs and traces, but changes may lie outside it.
        impact: The impact on customers at the time, or None if it is not known.
        diagnosed_at: The time at which an exported case was diagnosed, or None if the folder does not record it.
    """

    alert: CaseAlert
    observations: Observations
    impact: Impact | None = None
    diagnosed_at: datetime | None = None

    @property
    def alerting(self) -> Mapping[ServiceName, datetime]:
        """The time at which each service's first alert fired."""
        fired = [(each.service, each.fired_at) for each in self.observations.alerts]
        latest_first = sorted(fired or [(self.alert.service, self.alert.fired_at)], key=itemgetter(1), reverse=True)
        return {service: since for service, since in latest_first if service is not None}


def read_case(folder: Path) -> CaseFolder:
    """Read a case folder. Only alert.json is required, and other missing or invalid files are reported as gaps.

    Raises:
        CaseFolderError: The folder does not exist or has no valid alert. The message says what to do.
    """
    _check(folder)
    alert = read_alert(folder / ALERT)
    fired_at = alert.fired_at
    files = _Files(folder)
    reading = next(iter(files.read(READING, read_reading)), None)
    series = files.read(METRICS, lambda path, skipped: read_metrics(path, skipped, fired_at.timestamp()))
    logs = files.read(LOGS, lambda path, skipped: _near(read_logs(path, skipped), fired_at, attrgetter("at"), skipped))
    summaries = files.read(PATTERNS, read_patterns)
    traces = files.read(
        TRACES, lambda path, skipped: _near(read_traces(path, skipped), fired_at, attrgetter("start"), skipped)
    )
    providers = files.read(STATUS, read_status)
    changes = (*files.read(DEPLOYS, read_deploys), *files.read(COMMITS, read_commits), *files.read(FLAGS, read_flags))
    metrics, instances = combine_series_by_service(series, changes)
    topologies = [reading.complete_topology(each) if reading else each for each in files.read(TOPOLOGY, read_topology)]
    signals, more = files.read(SIGNALS, read_signals), files.read(SERIES, read_series)
    accounts, dump = files.read(ACCOUNTS, read_accounts), files.dump()
    hosts = files.read(HOSTS, read_hosts)
    lookups = files.read(LOOKUPS, read_lookups)
    empty = reading.empty if reading else ()
    missing = files.missing(traced=bool(dump) or any(span.parent_id for span in traces), empty=empty)
    observations = Observations(
        window=_window(fired_at, metrics, (*(record.at for record in logs), *(span.start for span in traces))),
        onset_hint=fired_at,
        metrics=metrics,
        logs=logs,
        traces=traces,
        changes=tuple(sorted(changes, key=lambda change: change.at)),
        log_summaries=summaries,
        providers=providers,
        accounts=accounts,
        hosts=hosts,
        aws_lookups=lookups,
        topology=topologies[0] if topologies else Topology(),
        gaps=(*files.gaps, *missing, *files.unknown()),
        provenance=Provenance(kind="recorded", source="local"),
        alerts=signals if signals or SIGNALS in empty else (alert.signal(metrics),),
        instances=(*instances, *(each.series() for each in more if each.group == "instances")),
        discovered=tuple(each.series() for each in more if each.group == "discovered"),
        constant=tuple(each.series() for each in more if each.group == "constant"),
    )
    for platform in list_platforms(RecordedPlatform) if dump else ():
        observations = platform.add_dump(observations, dump, folder)
    if reading is None:
        return CaseFolder(alert, observations)
    return CaseFolder(alert, _as_exported(observations, reading), reading.impact, reading.diagnosed_at)


def find_standalone_dump(path: Path) -> list[Path]:
    """If the path is a cluster dump without an alert, return its files. Otherwise, return an empty list."""
    try:
        if path.is_dir():
            return [] if (path / ALERT).exists() else find_dump_files(path)
        return [path] if path.exists() and path.name != ALERT else []
    except OSError, ValueError:
        return []  # `read_case` says why it cannot be opened


def _as_exported(observations: Observations, reading: ReadingFile) -> Observations:
    """Apply the metadata from an export's reading.json to the observations, and return the result."""
    origin = reading.provenance
    return replace(
        observations,
        window=reading.window,
        onset_hint=reading.onset_hint,
        metrics=reading.describe_series(observations.metrics),
        gaps=(*reading.gaps, *observations.gaps),
        provenance=origin.updated({"kind": "recorded"}) if origin.kind == "live" else origin,
        sources=reading.sources,
    )


class _Files:
    """Reads the files of one folder and collects the gaps."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        # If a file is there in both forms, the uncompressed one is read.
        self._present = {name.removesuffix(COMPRESSED): name for name in sorted(_names(folder), reverse=True)}
        self.gaps: list[Gap] = []

    def read[T](self, name: str, reader: Callable[[Path, Skipped], Iterable[T]]) -> tuple[T, ...]:
        """Return the parsed content of a file, or an empty tuple if the file does not exist or is unusable."""
        if name not in self._present:
            return ()
        skipped = Skipped(self._present[name], *_CONTENTS[name])
        try:
            found = tuple(reader(self._folder / self._present[name], skipped))
        except UnusableFile as error:
            skipped.break_off(error)
            found = ()
        self.gaps.extend(skipped.list_gaps())
        return found

    def dump(self) -> list[Path]:
        """Return the files of the cluster dump, and exclude them from the report of unknown files."""
        try:
            found = find_dump_files(self._folder)
        except OSError as error:
            self.gaps.append(Gap(signal="cluster", reason=f"the dump cannot be listed: {error}", remedy=_PERMISSIONS))
            return []
        for path in found:
            self._present.pop(path.relative_to(self._folder).as_posix().removesuffix(COMPRESSED), None)
        return found

    def missing(self, traced: bool, empty: Sequence[str]) -> tuple[Gap, ...]:
        """Return a gap for each kind of telemetry whose file is missing.

        If `traced` is true, other files provide the topology, so a missing topology file is not reported.
        """
        wanted: tuple[tuple[Signal, tuple[str, ...], str], ...] = (
            ("metrics", (METRICS,), "no metrics are available"),
            ("logs", (LOGS,), "no log lines are available"),
            ("traces", (TRACES,), "it is not known where requests are slow or fail"),
            ("changes", (DEPLOYS, COMMITS, FLAGS), "the list of changes may be incomplete"),
            ("topology", () if traced else (TOPOLOGY,), "the calls between services are known only from log lines"),
        )
        found = []
        for signal, names, harm in wanted:
            absent = [name for name in names if name not in self._present and name not in empty]
            if absent:
                listed = " and ".join((", ".join(absent[:-1]), absent[-1])) if len(absent) > 1 else absent[0]
                reason = mark_text("missing_file", f"there is no {listed}: {harm}")
                found.append(Gap(signal=signal, reason=reason, remedy=f"export {listed} with the case"))
        return tuple(found)

    def unknown(self) -> tuple[Gap, ...]:
        """Return a gap for each data file with an unrecognized name."""
        return tuple(
            Gap(
                signal="changes" if name.startswith(CONTEXT) else "alerts",
                reason=f"{self._present[name]!a} was not read: {UNKNOWN_FILE_NAME}",
                remedy=f"check it yourself, or rename it to one of {', '.join(sorted(KNOWN))}",
            )
            for name in sorted(self._present.keys() - KNOWN)
            if name.endswith(_DATA)
        )


def _check(folder: Path) -> None:
    try:
        if not folder.is_dir():
            raise CaseFolderError(f"{folder} is not a folder; specify the folder that contains {ALERT}")
        if not (folder / ALERT).exists():
            inner = folder / "data"
            hint = f"use {inner}" if (inner / ALERT).exists() else f"specify the folder that contains {ALERT}"
            raise CaseFolderError(f"{folder} does not contain {ALERT}; {hint}")
    except (OSError, ValueError) as error:
        raise CaseFolderError(f"{folder} cannot be opened: {error}; specify a folder that contains {ALERT}") from error


def _names(folder: Path) -> Sequence[str]:
    """Return the relative names of the files in the folder and its `context` folder, except the ground truth."""
    try:
        paths = [*folder.iterdir(), *((folder / CONTEXT).iterdir() if (folder / CONTEXT).is_dir() else ())]
    except OSError as error:
        raise CaseFolderError(f"{folder} cannot be listed: {error.strerror or error}; {_PERMISSIONS}") from error
    return [
        path.relative_to(folder).as_posix()
        for path in paths
        if path.name != CONTEXT and not path.name.startswith((*_ANSWERS, "."))
    ]


def _near[T](items: Iterable[T], fired_at: datetime, at: Callable[[T], datetime], skipped: Skipped) -> tuple[T, ...]:
    """Return the items whose time is close enough to the alert, in time order, and count the others as skipped."""
    found = sorted(items, key=at)
    earliest, latest = fired_at - timedelta(days=DAYS_BEFORE), fired_at + timedelta(days=DAYS_AFTER)
    near = tuple(each for each in found if earliest <= at(each) <= latest)
    if len(near) < len(found):
        skipped.skip("some line", TOO_DISTANT, len(found) - len(near))
    return near


def _window(fired_at: datetime, metrics: tuple[MetricSeries, ...], others: tuple[datetime, ...]) -> Window:
    """Return the window from the first observation until just after the last one.

    If the metrics cover the time of the alert, the window ends with the last metric sample. Extending it to later log
    lines would make it look as if the metrics had stopped.
    """
    firsts = [convert_epoch_to_utc(float(series.timestamps[0])) for series in metrics]
    lasts = [convert_epoch_to_utc(float(series.timestamps[-1])) for series in metrics]
    end = max(lasts, default=fired_at)
    if not metrics or end < fired_at - _LAG:
        end = max((fired_at, end, *others))
    return Window(start=min((fired_at, *firsts, *others)), end=end + timedelta(seconds=1))
