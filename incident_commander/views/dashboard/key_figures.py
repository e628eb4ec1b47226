"""The key figures of the last seven days with their trends. They are the figures of the Results page."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Literal

from ...business.periods import period_of
from ...business.results import LedgerResults
from ...domain.base import IncidentId, Value
from ...domain.provenance import Figure
from ...domain.texts import wording as text
from ..board import figure_row

DAYS = 7
WINDOW = f"{DAYS}d"
LABELS = {
    "mttr": "MTTR",
    "handled": "Incidents handled",
    "prevented": "Prevented",
    "cost_avoided": "Cost saved",
    "efficiency": "Fixed automatically",
}
"""By the keys of business/figures.py."""
_GOOD_DIRECTION = {"mttr": "down", "prevented": "up", "cost_avoided": "up", "efficiency": "up"}
"""More incidents handled is neither good nor bad."""


class KeyFigure(Value):
    """One figure of the real incidents.

    Attributes:
        value: Empty without data; `meaning` then says what is missing.
        change: Against the period before; empty unless both have data.
        days: The value of each day as a percentage of the highest, oldest first; -1 for a day without data.
        practice: The same figure of the practice incidents; empty without data.
    """

    key: str
    label: str
    value: str
    meaning: str
    change: str = ""
    direction: Literal["", "up", "down"] = ""
    tone: Literal["", "good", "bad"] = ""
    days: tuple[int, ...] = ()
    practice: str = ""


async def key_figures(
    results: LedgerResults, now: datetime, only: frozenset[IncidentId] | None = None
) -> tuple[KeyFigure, ...]:
    """The key figures of all incidents, or of only some."""
    week, before = [await results.of(period_of(WINDOW, end), only) for end in (now, now - timedelta(DAYS))]
    days = [await results.of(period_of("1d", now - timedelta(ago)), only) for ago in reversed(range(DAYS))]
    found = []
    for key, label in LABELS.items():
        figure = week.live.figures[key]
        row, practice = figure_row(figure), figure_row(week.practice.figures[key])
        known = row.known and week.live.incidents > 0
        shown = KeyFigure(
            key=key,
            label=label,
            value=row.text if known else "",
            meaning=text.sentence(row.note),
            days=_bars([figure_row(day.live.figures[key]).value for day in days]) if known else (),
            practice=practice.text if practice.known and week.practice.incidents else "",
        )
        compared = known and before.live.incidents
        found.append(_with_change(shown, figure, before.live.figures[key]) if compared else shown)
    return tuple(found)


def _with_change(shown: KeyFigure, figure: Figure, earlier: Figure) -> KeyFigure:
    now, before = figure_row(figure), figure_row(earlier)
    if now.value is None or before.value is None:
        return shown
    if now.text == before.text:
        return shown.updated({"change": f"Same as the previous {DAYS} days"})
    direction, good = "up" if now.value > before.value else "down", _GOOD_DIRECTION.get(shown.key)
    tone = "" if good is None else "good" if direction == good else "bad"
    return shown.updated({"change": f"{direction.title()} from {before.text}", "direction": direction, "tone": tone})


def _bars(values: Sequence[float | None]) -> tuple[int, ...]:
    highest = max((value for value in values if value is not None), default=0)
    return tuple(
        -1 if value is None else round(100 * max(0, value) / highest) if highest > 0 else 0 for value in values
    )
