"""Stores reported changes without duplicates."""

import json

from sqlalchemy import select
from sqlmodel import col

from incident_commander.core.base import ServiceName
from incident_commander.core.change import ReportedChange
from incident_commander.core.telemetry import Window

from ..repository import Repository
from ..tables import ChangeRow


class Changes(Repository):
    """Provides access to the reported changes within one transaction."""

    async def add(self, reported: ReportedChange) -> bool:
        """Store a change. If a change with the same source, account and key exists, update it and return False."""
        query = select(ChangeRow).where(
            col(ChangeRow.source) == reported.source,
            col(ChangeRow.account) == reported.account,
            col(ChangeRow.key) == reported.key,
        )
        if (row := (await self._session.scalars(query)).first()) is not None:
            known = ReportedChange.model_validate_json(row.document)
            if (merged := known.with_report(reported)) != known:
                row.at, row.document = merged.change.at, merged.model_dump_json()
                await self._session.flush()
            return False
        self._session.add(
            ChangeRow(
                source=reported.source,
                account=reported.account,
                key=reported.key,
                at=reported.change.at,
                document=reported.model_dump_json(),
            )
        )
        await self._session.flush()
        return True

    async def between(self, window: Window) -> tuple[ReportedChange, ...]:
        """Return the changes made in a time window, oldest first."""
        query = select(col(ChangeRow.document)).where(col(ChangeRow.at) >= window.start, col(ChangeRow.at) < window.end)
        query = query.order_by(col(ChangeRow.at), col(ChangeRow.id))
        return await self._documents(ReportedChange, query)

    async def deploys(self, service: ServiceName, window: Window, most: int) -> tuple[ReportedChange, ...]:
        """Return the newest deploys of a service in a time window, newest first."""
        named = f'"service":{json.dumps(service, ensure_ascii=False)}'
        query = (
            select(col(ChangeRow.document))
            .where(col(ChangeRow.at) >= window.start, col(ChangeRow.at) < window.end)
            .where(col(ChangeRow.document).contains(named, autoescape=True))
            .where(col(ChangeRow.document).contains('"kind":"deploy"', autoescape=True))
            .order_by(col(ChangeRow.at).desc(), col(ChangeRow.id).desc())
            .limit(most)
        )
        found = await self._documents(ReportedChange, query)
        # A text of another change may contain the same words.
        return tuple(each for each in found if each.change.service == service and each.change.kind == "deploy")

    async def ever(self) -> bool:
        """Return whether any change was ever reported."""
        return (await self._session.execute(select(col(ChangeRow.id)).limit(1))).first() is not None
