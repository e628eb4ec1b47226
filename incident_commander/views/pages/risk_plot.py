"""Plots a risk: the resource's history, its limit, and the range of time in which the limit is expected."""

from datetime import UTC, datetime

import numpy as np

from ...domain.risk import Risk
from ...domain.texts import wording as text
from ..charts import HEIGHT, WIDTH, ChartView, Curve, Row, Series, Tick, draw

_STEPS = 120


def risk_plot(risk: Risk) -> ChartView:
    """Return a risk's chart. It has no curves if the risk has no history, as is the case for a defect."""
    if risk.limit is None or len(risk.points) < 2:
        return ChartView()
    times, values = np.array(risk.points).T
    start, earliest = times[0], risk.earliest.timestamp()
    due = max((risk.latest or risk.expected_at).timestamp(), times[-1])
    span = max(1.0, 1.05 * (due - start))
    grid = np.linspace(start, start + span, _STEPS + 1)
    history = [float(np.interp(at, times, values)) for at in grid[grid <= times[-1]]]
    limit, last = text.quantity(risk.limit, risk.unit), text.quantity(values[-1], risk.unit)
    series = (
        Series(name="Value", tone="ours", values=tuple(history)),
        Series(name="Limit", tone="limit", values=(risk.limit,) * len(grid)),
    )
    summary = f"It was {text.quantity(values[0], risk.unit)} and is now {last}. The limit is {limit}."
    title = risk.subject or text.metric_text(risk.metric)
    chart = draw(risk.id, title, summary, series, interval_seconds=span / _STEPS, unit=risk.unit, from_zero=False)
    left = WIDTH * max(0.0, earliest - start) / span
    right = max(left + 5, WIDTH * (due - start) / span) if risk.latest else WIDTH
    expected = Curve(name="expected", tone="human", path="", area=f"M{left:.0f} 0H{right:.0f}V{HEIGHT:g}H{left:.0f}Z")

    def clock(at: float, form: str = "%d %b %H:%M") -> str:
        return datetime.fromtimestamp(at, UTC).strftime(form)

    form = "%d %b" if span > 3 * 86400 else "%a %H:%M"
    return chart.updated(
        {
            "axis": "UTC",
            "bands": (Curve(name=f"limit {limit}", tone="limit", path="", area=""), expected),
            "curves": tuple(curve.updated({"area": ""}) for curve in chart.curves),
            "time_ticks": tuple(Tick(at=at, text=clock(start + span * at / 100, form)) for at in (10, 30, 50, 70, 90)),
            "rows": tuple(
                Row(time=clock(times[place]), cells=(text.quantity(values[place], risk.unit), limit))
                for place in sorted({0, len(times) // 2, len(times) - 1})
            ),
        }
    )
