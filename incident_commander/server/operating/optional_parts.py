"""Runs the parts of a worker that intake and paging do not need, so that their failures cannot stop either."""

import asyncio
import logging
from collections.abc import Awaitable, Callable

from incident_commander.core.health import HealthRow
from incident_commander.core.store.upkeep.outage import summarise_database_error

SLOW_SECONDS = 10.0
"""How long a part may take to start before it is reported as down."""
RETRY_SECONDS = 5.0

Part = Callable[[Callable[[], None]], Awaitable[None]]
"""A function that runs a part, and calls its argument as soon as the part has started."""

_log = logging.getLogger(__name__)


async def keep_part_running(
    name: str, part: Part, explain: Callable[[str], str], problems: dict[str, HealthRow]
) -> None:
    """Run a part until it returns, and start it again after each failure.

    Args:
        explain: Turns the reason for a failure into a message that gives its effect and the remedy.
        problems: Contains a health row under `name` for as long as the part is down.
    """

    def failed(reason: str) -> None:
        row = HealthRow(name=name, state="down", detail=explain(reason))
        if problems.get(name) != row:
            _log.error("part=<%s> | %s", name, row.detail)
        problems[name] = row

    def started() -> None:
        slow.cancel()
        if problems.pop(name, None):
            _log.info("part=<%s> | works again", name)

    try:
        while True:
            slow = asyncio.get_running_loop().call_later(SLOW_SECONDS, failed, "it does not answer")
            try:
                return await part(started)
            except Exception as error:  # noqa: BLE001 - most causes are fixed outside this process
                failed("it does not answer" if isinstance(error, TimeoutError) else summarise_database_error(error))
            finally:
                slow.cancel()
            await asyncio.sleep(RETRY_SECONDS)
    finally:
        problems.pop(name, None)
