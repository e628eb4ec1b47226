"""Fits a run into one minute of playback. It slows down where events are close together, so that each can be read."""

from collections.abc import Iterable

import numpy as np

PLAYBACK_SECONDS = 60.0
_READING_WEIGHT = 2.0
"""How much longer playback stays on an event with text to read than on any other event."""


class PlaybackPace:
    """Converts between simulated seconds and seconds of playback.

    Args:
        length_seconds: The length of the run, in simulated seconds.
        to_read: The simulated times of the events that have text to read.
        others: The simulated times of the other events.
    """

    def __init__(self, length_seconds: float, to_read: Iterable[float], others: Iterable[float]) -> None:
        weights = dict.fromkeys((0.0, *others), 1.0) | dict.fromkeys(to_read, _READING_WEIGHT)
        moments = sorted(moment for moment in weights if moment < length_seconds)
        totals = np.cumsum([0.0, *(weights[moment] for moment in moments)])
        self._simulated = [*moments, length_seconds]
        self._playback = totals / max(1.0, totals[-1]) * PLAYBACK_SECONDS

    def simulated_seconds(self, playback_seconds: float) -> float:
        """Return the time in the run that is shown after so many seconds of playback."""
        return float(np.interp(playback_seconds, self._playback, self._simulated))

    def playback_seconds(self, simulated_seconds: float) -> float:
        """Return after how many seconds of playback a time in the run is shown."""
        return float(np.interp(simulated_seconds, self._simulated, self._playback))
