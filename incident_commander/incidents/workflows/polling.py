"""Keeps the threads of DBOS from querying its database while the worker is idle. DBOS has no setting for this."""

import threading
import time

from dbos import DBOS
from dbos._utils import INTERNAL_QUEUE_NAME

from incident_commander.core.utilities.activity import SLOW_POLL_SECONDS, Activity


def limit_polling(dbos: DBOS, activity: Activity) -> None:
    """Slow down the polling of a launched engine's queues while the worker is idle."""
    # This thread only serves delayed workflows and workflows with a timeout, and we start neither.
    dbos._background_jobs_stop_event.set()
    for event in (*dbos.background_thread_stop_events, dbos._queue_wake_event(INTERNAL_QUEUE_NAME)):
        _prolong_pauses(event, activity)


def _prolong_pauses(event: threading.Event, activity: Activity) -> None:
    """Make a thread, which pauses by waiting for `event`, repeat its pause while the worker is idle."""
    pause = event.wait

    def wait(timeout: float | None = None) -> bool:
        ends_at = time.monotonic() + SLOW_POLL_SECONDS
        while not pause(timeout):
            if not timeout or not activity.is_idle or time.monotonic() >= ends_at:
                return False
        return True

    event.wait = wait  # type: ignore[method-assign]
