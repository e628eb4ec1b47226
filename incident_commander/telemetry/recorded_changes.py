"""Reads the changes that were reported to Incident Commander's endpoints, as evidence for live incidents."""

from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.change import ReportedChange
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.store import Database
from incident_commander.core.telemetry import Change, Gap, Window

_REMEMBERED = timedelta(days=90)
_MAX_DEPLOYS = 50


class RecordedChanges:
    """Provides the stored changes as evidence for real incidents. Implements `ChangesPort`.

    Demo runs have their own port and never see these changes.
    """

    def __init__(self, database: Database) -> None:
        self._database = database

    async def changes(self, window: Window) -> tuple[Change, ...]:
        """Return the changes that were reported in a window.

        Raise an error if changes have never been reported, because an empty result would then be misleading.

        Raises:
            SourceUnavailable: No change was ever reported.
        """
        async with self._database.read() as unit:
            reported = await unit.changes.between(window)
            if not reported and not await unit.changes.ever():
                raise SourceUnavailable(_NEVER)
            before = Window(start=window.start - _REMEMBERED, end=window.start)
            earlier: list[ReportedChange] = []
            for service in {each.change.service for each in reported if each.source == "argocd"}:
                earlier += reversed(await unit.changes.deploys(service, before, _MAX_DEPLOYS)) if service else ()
        return _deployments_once(each for each in _effective((*earlier, *reported)) if each.change.at >= window.start)

    async def deploys_before(self, service: ServiceName, before: datetime) -> tuple[Change, ...]:
        """Return a service's most recent deployments in the 90 days before the given time, newest first."""
        async with self._database.read() as unit:
            reported = await unit.changes.deploys(service, Window(start=before - _REMEMBERED, end=before), _MAX_DEPLOYS)
        return tuple(each.change for each in _effective(reversed(reported)))[::-1]


def _effective(reported: Iterable[ReportedChange]) -> Iterator[ReportedChange]:
    """Yield the changes, oldest first, except deployments that never ran and syncs of what was already deployed."""
    deployed: dict[tuple[str | None, ...], ReportedChange] = {}
    for each in reported:
        if each.source == "argocd":
            lines = (line for line in each.change.detail.splitlines() if not line.startswith("image="))
            application = each.change.service, *lines
            last = deployed.get(application)
            is_repeated = last is not None and _repeats(each, last)
            if each.progress == "succeeded":
                deployed[application] = each
            elif not is_repeated:  # an unfinished sync may have replaced a part of the last release
                deployed.pop(application, None)
            if is_repeated:
                continue
        if each.has_run is not False:
            yield each


def _repeats(sync: ReportedChange, last: ReportedChange) -> bool:
    """Return whether a sync applied the same release as the last one. Without digests, the images are compared."""
    if sync.content and last.content:
        return sync.content == last.content
    has_same_images = set(sync.change.detail.splitlines()) <= set(last.change.detail.splitlines())
    return sync.change.reference == last.change.reference and has_same_images


def _deployments_once(reported: Iterable[ReportedChange]) -> tuple[Change, ...]:
    """Return the changes in order, with the events of each deployment merged into one change.

    The merged change has the time of the first event and the status of the last.
    """
    changes: dict[tuple[str | None, ...], Change] = {}
    for each in reported:
        change = each.change
        deployment = each.source == "eventbridge" and change.kind == "deploy"
        key = each.source, each.account, *((change.service, change.reference) if deployment else (each.key,))
        began = changes[key].at if key in changes else change.at
        account = each.account if each.source == "eventbridge" else ""
        changes[key] = change.model_copy(update={"at": began, "account": account})
    return tuple(changes.values())


_NEVER = Gap(
    signal="changes",
    reason="no deployments or other changes have been reported",
    remedy="send deployments to /api/alerts/eventbridge or /v2/change/enqueue",
    has_no_source=True,
)
