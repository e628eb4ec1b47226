"""Reads Kubernetes cluster dumps as telemetry, using the same functions as for live clusters."""

import gc
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from datetime import datetime, timedelta
from functools import cache
from pathlib import Path

from incident_commander.core.base import utc_now
from incident_commander.core.provenance import Provenance
from incident_commander.core.telemetry import Change, LogRecord, Observations, Topology, Window
from incident_commander.platforms.kubernetes.client.redaction import redacted
from incident_commander.platforms.kubernetes.telemetry.container_logs import dumped_logs
from incident_commander.platforms.kubernetes.telemetry.rollouts import rollouts
from incident_commander.platforms.kubernetes.telemetry.topology import topology_of

from ..topology.merging import merged_topology
from .dump.files import lacking, read_dumps

_LOOKBACK = timedelta(minutes=60)
"""How far before the alert to look for logs and rollouts. Live incidents use the same period."""


def with_clusters(seen: Observations, files: Sequence[Path], folder: Path) -> Observations:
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
        topology=merged_topology((seen.topology, dumped.topology)),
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
    now = max((state.at for state in states), default=fired_at or utc_now())
    began = min(fired_at or now, now)
    window = Window(start=began - _LOOKBACK, end=now + timedelta(seconds=1))
    logs: list[LogRecord] = []
    changes: list[Change] = []
    topologies: list[Topology] = []
    for dump, state in zip(dumps, states, strict=True):
        gaps += lacking(dump, state)
        logs += dumped_logs({(each.pod, each.container): each.text for each in dump.logs}, state, window)
        if fired_at is not None and dump.exported is None:
            changes += rollouts(state, window)
            topologies.append(topology_of(state))
    return Observations(
        window=window,
        onset_hint=began,
        logs=tuple(sorted(logs, key=lambda record: record.at)),
        changes=tuple(changes),
        topology=merged_topology(topologies),
        gaps=tuple(gaps),
        provenance=Provenance(kind="recorded", source="local"),
        clusters=tuple(map(redacted, states)),
    )
