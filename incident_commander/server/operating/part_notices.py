"""Notifies the admins of broken parts. Each problem is reported once, whichever worker finds it first."""

import time
from collections.abc import Callable, Mapping, Sequence

from incident_commander.core.health import HealthRow
from incident_commander.core.store import Database
from incident_commander.core.store.keys import AnyText, KeyFamily
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.oncall.service import Notifications

MAX_NAMED = 3
"""How many parts the subject of a notice lists."""

Problems = Mapping[str, tuple[str, HealthRow]]
"""For the name of each broken part: a text that identifies its problem, and the row that describes it."""


_REPORTED = KeyFamily("reported parts/{}", dict[str, AnyText])


class PartNotices:
    """Sends a notice about each new problem. A problem is new again after it has been corrected.

    Args:
        topic: The name under which the reported problems are stored.
        settle_seconds: How long the problems must stay the same before they count as present or as corrected.
    """

    def __init__(
        self,
        database: Database,
        notifications: Notifications,
        topic: str,
        find_problems: Callable[[], Problems],
        settle_seconds: float,
    ) -> None:
        self._database, self._notifications, self._key = database, notifications, _REPORTED.of(topic)
        self._find_problems, self._settle_seconds = find_problems, settle_seconds
        self._seen: dict[str, str] | None = None
        self._seen_since = 0.0
        self._reported: dict[str, str] | None = None

    async def send(self) -> None:
        """Queue one notice about the problems that no worker has reported yet."""
        problems = self._find_problems()
        causes = {name: cause for name, (cause, _) in problems.items()}
        if causes != self._seen:
            self._seen, self._seen_since = causes, time.monotonic()
        if causes == self._reported:
            return
        if time.monotonic() - self._seen_since < self._settle_seconds:
            if causes:
                self._database.activity.wake()  # so that the notice is sent on time
            return
        if causes or await self._has_reported_any():
            await self._report(problems, causes)
        self._reported = causes

    async def _has_reported_any(self) -> bool:
        """Return whether a problem is stored. Finding that out in a write transaction would wake every worker."""
        async with self._database.read(urgent=True) as unit:
            return bool(await unit.values.get(self._key))

    async def _report(self, problems: Problems, causes: Mapping[str, str]) -> None:
        digests = {name: self._database.seal(f"part {cause}".encode())[:16] for name, cause in causes.items()}
        async with self._database.write(urgent=True) as unit:
            earlier = await unit.values.get(self._key) or {}
            known = {name: earlier.get(name, "").split() for name in digests}
            new = [name for name, digest in digests.items() if digest not in known[name]]
            if new:
                await self._notifications.warn_admins(unit, *_compose([problems[name][1] for name in new]))
            # Workers can see different problems in one part, so earlier ones are kept until the part works.
            now = {name: " ".join(sorted({*known[name], digests[name]})) for name in digests}
            if now != earlier:
                await unit.values.put(self._key, now)
        self._notifications.courier.wake()


def _compose(rows: Sequence[HealthRow]) -> tuple[str, str]:
    """Return the subject and the body of a notice."""
    subject = (
        f"Part of Incident Commander is not working: {format_shortened_list([row.name for row in rows], MAX_NAMED)}"
    )
    details = "\n".join(f"- {row.name}: {row.detail}" for row in rows)
    return subject, f"Alerts are still accepted and paged, but an admin needs to correct the following.\n{details}"
