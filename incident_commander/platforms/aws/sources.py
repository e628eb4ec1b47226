"""Adds AWS accounts to the telemetry sources, and gives reported changes the accounts' names for their services."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from incident_commander.core.ports import ChangesPort
from incident_commander.core.telemetry import Change, Window, copy_result_gaps
from incident_commander.telemetry.merging import PlacedMetrics
from incident_commander.telemetry.sources import OptionalChanges, Sources

if TYPE_CHECKING:
    from .telemetry import AwsSource
    from .telemetry.names import AwsServiceNames


def add_aws_sources(sources: Sources, aws: Sequence["AwsSource"]) -> Sources:
    """Add all AWS accounts and regions to the other sources."""
    if not aws:
        return sources
    return replace(
        sources,
        every=(*sources.every, *aws),
        metrics=(*sources.metrics, PlacedMetrics([(source.place, source) for source in aws])),
        logs=(*sources.logs, *aws),
        traces=(*sources.traces, *aws),
        changes=(*(OptionalChanges(changes) for changes in sources.changes), *aws),
        topology=(*sources.topology, *aws),
        infrastructure=(*sources.infrastructure, *aws),
        aws=tuple(aws),
        adapt_changes=partial(NamedChanges, aws),
    )


class NamedChanges:
    """Renames the changes of a source. Implements `ChangesPort`.

    Args:
        skipped: The accounts whose changes are left out.
    """

    def __init__(self, accounts: Sequence["AwsSource"], changes: ChangesPort, skipped: Collection[str]) -> None:
        self._accounts = [source for source in accounts if source.account not in skipped]
        self._changes, self._skipped = changes, skipped

    async def changes(self, window: Window) -> tuple[Change, ...]:
        read = await self._changes.changes(window)
        if not any(change.account for change in read):
            return read
        known = [await source.names() for source in self._accounts]
        named = (_rename_change_service(change, known) for change in read if change.account not in self._skipped)
        return copy_result_gaps(read, named)


def _rename_change_service(change: Change, known: Sequence["AwsServiceNames"]) -> Change:
    own = change.service or ""
    candidates = (names.of(own) for names in known if own and names.place and names.place[0] == change.account)
    return change.updated({"service": next((name for name in candidates if name != own), change.service)})
