"""The server of `up`. If SHORTEN_WAITS is set, a check does not wait for a source that cannot be read."""

import os
import runpy
from datetime import timedelta

from incident_commander.fixes.verification import metric_watch
from incident_commander.incidents.fixing import logged_reason, verification


def shorten_waits() -> None:
    begin_watch = metric_watch.MetricWatch.__init__

    # Plans get their deadlines in other processes, so the deadline is replaced where it is used.
    def begin_short_watch(watch, *arguments, **options):
        begin_watch(watch, *arguments, **options)
        if options["read_error"]:
            watch._deadline = options["now"]

    metric_watch.MetricWatch.__init__ = begin_short_watch
    verification.POLL = timedelta(seconds=5)
    verification.SETTLING_TIME = timedelta(0)


if __name__ == "__main__":
    if os.environ.get("SHORTEN_WAITS"):
        shorten_waits()
    logged_reason.MAX_READING_SECONDS = 120.0  # On a busy machine, the page would go out without the quotation.
    runpy.run_module("incident_commander.server.cli.server", run_name="__main__")
