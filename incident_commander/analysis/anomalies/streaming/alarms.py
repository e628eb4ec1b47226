"""Combines the surprises of a row into a score and groups rows of the same event."""

import math
from collections import deque

ALARM_SCORE = 0.5
"""Scores above this are worth an alarm; noise exceeds it in fewer than one in a thousand rows."""
_EVENT_SHARE = 0.1
_SHORTEST_EVENT_ROWS = 10
_LONGEST_EVENT_ROWS = 500
_CLEARLY_WORSE = 1.1
_HALF_WAY = 16.0
"""The strength in nats that scores `ALARM_SCORE`."""


class Alarms:
    """Scores rows by their strength: the Euclidean norm of the surprises of all signals.

    The norm is close to the largest surprise if one signal reacts, and larger if several do. Each event raises one
    alarm, as with KNN-CAD and ARTime on the Numenta benchmark; an event lasts a tenth of the rows so far, within
    bounds.
    """

    __slots__ = ("_event",)

    def __init__(self) -> None:
        self._event: deque[tuple[int, float]] = deque()

    def score(self, row: int, evidence: float) -> float:
        """Return the score of a row in [0, 1].

        Args:
            row: Its number, ascending from call to call; rows without evidence may be left out.
            evidence: The sum of the squares of its surprises.
        """
        if evidence <= 0.0:
            return 0.0
        strength = math.sqrt(evidence)
        highest = self._highest_of_event(row)
        self._extend_event(row, strength)
        score = strength / (strength + _HALF_WAY)
        # A slow rise is never clearly worse than the row before, but must still raise its one alarm.
        first_alarm = highest <= _HALF_WAY < strength
        return score if first_alarm or strength > _CLEARLY_WORSE * highest else 0.5 * score

    def _highest_of_event(self, row: int) -> float:
        length = min(max(_SHORTEST_EVENT_ROWS, int(_EVENT_SHARE * row)), _LONGEST_EVENT_ROWS)
        while self._event and self._event[0][0] < row - length:
            self._event.popleft()
        return self._event[0][1] if self._event else 0.0

    def _extend_event(self, row: int, strength: float) -> None:
        """Store only strengths that may still become the highest, in descending order, as in any running maximum."""
        while self._event and self._event[-1][1] <= strength:
            self._event.pop()
        self._event.append((row, strength))
