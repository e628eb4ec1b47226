"""Reads Kubernetes cluster dumps as telemetry, using the same functions as for live clusters."""

import gc
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from datetime import datetime, timedelta
from functools import cache
from pathlib import Path

from incident_commander.core.base import get_utc_now
from incident_commander.core.provenance import Provenance
from incident_commander.core.telemetry import Change, LogRecord, Observations, Topology, Window
from incident_commander.telemetry.case_folder.dump.files import find_dump_gaps, read_dumps
from incident_commander.telemetry.topology.merging import merge_topologies

from ..client.redaction import redact_cluster_state
from .container_logs import parse_dumped_logs
from .rollouts import list_rollouts
from .topology import build_cluster_topology

_LOOKBACK = timedelta(minutes=60)
"""How far before the alert to look for logs and rollouts. Live incidents use the same period."""


def add_cluster_dump(seen: Observations, files: Sequence[Path], folder: Path) -> Observations:
    """Return the observations of a case merged with the data from its cluster dump."""
    dumped = read_clusters(files, folder, seen.onset_hint)
    recorded = {(each.service, each.kind, each.reference) for each in seen.changes}
    changes = [each for each in dumped.changes if (each.service, each.kind, each.reference) not in recorded]
    start = min((seen.window.start, *(each.at for each in dumped.logs[:1])))
    return replace(
        seen,
        # Metrics must not look as if they had stopped.
        window=seen.window if seen.metrics else Window(start=start, end=max(seen.window.end, dumped.window.end)),
        logs=tuple(sorted((*seen.logs, *dumped.logs), key=lambda record: record.at)),
        changes=tuple(sorted((*seen.changes, *changes), key=lambda change: change.at)),
        topology=merge_topologies((seen.topology, dumped.topology)),
        gaps=(*dumped.gaps, *seen.gaps),
        clusters=dumped.clusters,
    )


@contextmanager
def _without_garbage_collection() -> Iterator[None]:
    """Pause garbage collection.

    Loading a dump creates about a million objects that have no reference cycles. Scanning them repeatedly would slow
    loading by a third.
    """
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if not _has_frozen_objects():
            _has_frozen_objects.cache_clear()  # the process may freeze some later
            # This moves the new objects to the oldest generation, so that the next collection does not scan them all.
            gc.freeze()
            gc.unfreeze()
        if was_enabled:
            gc.enable()


@cache
def _has_frozen_objects() -> bool:
    """Return whether `gc.freeze` was called. This is cached, because counting the objects visits each of them."""
    return gc.get_freeze_count() > 0


@_without_garbage_collection()
def read_clusters(files: Sequence[Path], folder: Path, fired_at: datetime | None = None) -> Observations:
    """Return the redacted cluster states and container logs in a dump. Unreadable parts are reported as gaps.

    If `fired_at` is given, the rollouts and the topology are also derived from the dump. They are not derived for a
    dump that Incident Commander exported, because an export stores them in separate files.
    """
    dumps, gaps = read_dumps(files, folder)
    states = [dump.state(fired_at) for dump in dumps]
    now = max((state.at for state in states), default=fired_at or get_utc_now())
    began = min(fired_at or now, now)
    window = Window(start=began - _LOOKBACK, end=now + timedelta(seconds=1))
    logs: list[LogRecord] = []
    changes: list[Change] = []
    topologies: list[Topology] = []
    for dump, state in zip(dumps, states, strict=True):
        gaps += find_dump_gaps(dump, state)
        logs += parse_dumped_logs({(each.pod, each.container): each.text for each in dump.logs}, state, window)
        if fired_at is not None and dump.exported is None:
            changes += list_rollouts(state, window)
            topologies.append(build_cluster_topology(state))
    return Observations(
        window=window,
        onset_hint=began,
        logs=tuple(sorted(logs, key=lambda record: record.at)),
        changes=tuple(changes),
        topology=merge_topologies(topologies),
        gaps=tuple(gaps),
        provenance=Provenance(kind="recorded", source="local"),
        clusters=tuple(map(redact_cluster_state, states)),
    )
