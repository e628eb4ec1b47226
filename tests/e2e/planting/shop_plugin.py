"""A plugin with one service, whose newest release fails. Its metrics cannot be read while it is rolled back."""

from collections.abc import Iterator
from datetime import datetime
from pathlib import Path

import numpy as np

from incident_commander.plugins import (
    Action,
    ActionExecutor,
    Change,
    JsonObject,
    MetricSeries,
    Options,
    TelemetrySource,
    Window,
)

BAD_RELEASE, GOOD_RELEASE = 2, 1
REFERENCE = "zqplanted-release"
"""The ID of the failing release. It begins with the planted word."""


class Shop:
    def __init__(self, options: Options) -> None:
        self._service, self._release = options["service"], Path(options["release"])
        self._released_at = datetime.fromisoformat(options["released_at"])

    def metrics(self, window: Window) -> Iterator[MetricSeries]:
        if int(self._release.read_text()) == GOOD_RELEASE:
            raise ConnectionError("the monitoring is down")
        times = np.arange(window.start.timestamp(), window.end.timestamp(), 15.0)
        noise = 1 + np.random.default_rng(1).normal(0, 0.03, times.size)
        errors = np.where(times > self._released_at.timestamp(), 0.4, 0.002)
        yield MetricSeries(self._service, "error_ratio", "ratio", times, errors * noise)
        yield MetricSeries(self._service, "request_rate", "per_second", times, 50 * noise[::-1])

    def changes(self, window: Window) -> Iterator[Change]:
        yield Change(
            at=self._released_at, service=self._service, kind="deploy", reference=REFERENCE, summary="2.0 is live"
        )

    def offers(self) -> list[tuple[str, str]]:
        return [("rollback", self._service)]

    def state(self, action: Action) -> JsonObject:
        return {"release": int(self._release.read_text())}

    def goal(self, action: Action, state: JsonObject) -> JsonObject:
        return {"release": GOOD_RELEASE}

    def apply(self, action: Action, goal: JsonObject, token: str) -> None:
        draft = self._release.with_suffix(".draft")
        draft.write_text(str(goal["release"]))
        draft.replace(self._release)


SOURCE, EXECUTOR = TelemetrySource(connect=Shop), ActionExecutor(connect=Shop)
