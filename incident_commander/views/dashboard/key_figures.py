"""The key figures of the last seven days with their trends. They are the figures of the Results page."""

from collections.abc import Sequence
from datetime import datetime

from ...business.periods import period_of
from ...business.results import LedgerResults
from ...domain.base import Value
from ..results import trend_rows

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
_WITHOUT_DATA = {"prevented": "Measured only in practice", "handled": "No real incidents"}
"""Shorter than the figure's own note."""


class KeyFigure(Value):
    """One figure of the real incidents.

    Attributes:
        value: Empty without data.
        note: The change against the period before, or why there is no data.
        tone: That of a `TrendRow`.
        days: The value of each day as a percentage of the highest, oldest first; 0 for a day without data.
        practice: The same figure of the practice incidents; empty without data.
    """

    key: str
    label: str
    value: str = ""
    note: str = ""
    meaning: str = ""
    tone: str = "neutral"
    days: tuple[int, ...] = ()
    practice: str = ""


async def key_figures(
    results: LedgerResults, now: datetime, within: tuple[str, ...] | None = None
) -> tuple[KeyFigure, ...]:
    """The key figures of all incidents, or of the real incidents of some services."""
    trend = await results.trend(period_of(WINDOW, now), now, within=within)
    real, practice = trend_rows(trend), trend_rows(trend, practice=True)
    practised = within is None and trend.results.practice.incidents > trend.results.practice.open
    found = []
    for key, label in LABELS.items():
        row = real[key]
        figure = KeyFigure(
            key=key,
            label=label,
            note=_WITHOUT_DATA.get(key, row.note.removesuffix(".")),
            meaning=row.note,
            practice=practice[key].text if practised and practice[key].known else "",
        )
        if row.known and trend.results.live.incidents:
            change = f"{row.change} from the week before" if row.change else "No earlier week to compare"
            figure = figure.updated({"value": row.text, "note": change, "tone": row.tone, "days": _bars(row.history)})
        found.append(figure)
    return tuple(found)


def _bars(values: Sequence[float | None]) -> tuple[int, ...]:
    heights = [max(0, value or 0) for value in values]
    highest = max(heights, default=0) or 1
    return tuple(round(100 * height / highest) for height in heights)
