"""Keeps the threads of DBOS from querying its database while the worker is idle. DBOS has no setting for this."""

import threading
import time

from dbos import DBOS

from incident_commander.core.utilities.activity import SLOW_POLL_SECONDS, Activity


def limit_polling(dbos: DBOS, activity: Activity) -> None:
    """Slow down the polling of a launched engine's queues while the worker is idle."""
    # This thread only serves delayed workflows and workflows with a timeout, and we start neither.
    dbos._background_jobs_stop_event.set()
    for stop in dbos.background_thread_stop_events:
        _prolong_pauses(stop, activity)


def _prolong_pauses(stop: threading.Event, activity: Activity) -> None:
    """Make a thread, which pauses by waiting for `stop`, repeat its pause while the worker is idle."""
    pause = stop.wait

    def wait(timeout: float | None = None) -> bool:
        ends_at = time.monotonic() + SLOW_POLL_SECONDS
        while not pause(timeout):
            if not timeout or not activity.is_idle or time.monotonic() >= ends_at:
                return False
        return True

    stop.wait = wait  # type: ignore[method-assign]
