"""Reads the changes that were reported to Incident Commander's endpoints, as evidence for live incidents."""

from datetime import datetime, timedelta

from ..domain.base import ServiceName
from ..domain.change import ReportedChange
from ..domain.ports import SourceUnavailable
from ..domain.telemetry import Change, Gap, Window
from ..store import Database

_REMEMBERED = timedelta(days=90)
_MOST_DEPLOYS = 50


class RecordedChanges:
    """Provides the stored changes as evidence for real incidents. Implements `ChangesPort`.

    Practice runs have their own port and never see these changes.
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
        return _deployments_once(reported)

    async def deploys_before(self, service: ServiceName, before: datetime) -> tuple[Change, ...]:
        """Return a service's most recent deployments in the 90 days before the given time, newest first."""
        async with self._database.read() as unit:
            reported = await unit.changes.deploys(
                service, Window(start=before - _REMEMBERED, end=before), _MOST_DEPLOYS
            )
        return tuple(each.change for each in reported if each.progress != "waiting")


def _deployments_once(reported: tuple[ReportedChange, ...]) -> tuple[Change, ...]:
    """Return the changes in order, with the events of each deployment merged into one change.

    The merged change has the time of the first event and the status of the last.
    """
    changes: dict[tuple[str | None, ...], Change] = {}
    for each in reported:
        if each.progress == "waiting":
            continue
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
)
