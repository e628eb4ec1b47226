"""Gives the changes that AWS events report the service names that their accounts use."""

from collections.abc import Collection, Sequence
from typing import TYPE_CHECKING

from incident_commander.core.ports import ChangesPort
from incident_commander.core.telemetry import Change, Window, copy_result_gaps

if TYPE_CHECKING:
    from incident_commander.platforms.aws.telemetry import AwsSource
    from incident_commander.platforms.aws.telemetry.names import AwsServiceNames


class NamedChanges:
    """Renames the changes of a source. Implements `ChangesPort`.

    Args:
        skipped: The accounts whose changes are left out.
    """

    def __init__(self, changes: ChangesPort, accounts: Sequence["AwsSource"], skipped: Collection[str] = ()) -> None:
        self._changes, self._accounts, self._skipped = changes, accounts, skipped

    async def changes(self, window: Window) -> tuple[Change, ...]:
        read = await self._changes.changes(window)
        if not any(each.account for each in read):
            return read
        known = [await each.names() for each in self._accounts]
        named = (_rename_change_service(each, known) for each in read if each.account not in self._skipped)
        return copy_result_gaps(read, named)


def _rename_change_service(change: Change, known: Sequence["AwsServiceNames"]) -> Change:
    own = change.service or ""
    found = (names.of(own) for names in known if own and names.place and names.place[0] == change.account)
    return change.updated({"service": next((name for name in found if name != own), change.service)})
