"""Builds the charts of /transparency from a recording's data."""

from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.web.views.recording.analytics import ImpactView
from incident_commander.web.views.recording.calibration import HeldView

from ..components.charts import HEIGHT, WIDTH, ChartRow, ChartSeries, ChartView, SvgCurve, Tick, Tone, draw_line_chart

_TONES: dict[str, Tone] = {"ours": "ours", "human": "human", "nobody": "nobody"}


def draw_impact(impact: ImpactView) -> ChartView:
    """Build the chart of the cost to customers for all three responders. The chart is empty if prices are missing."""
    if not impact.curves:
        return ChartView()
    moments: list[tuple[float, str, Tone]] = []
    if impact.alerted_seconds is not None:
        moments.append((impact.alerted_seconds, "first alert", "plain"))
    if impact.acted_seconds is not None:
        moments.append((impact.acted_seconds, "action", "ours"))
    since = f"since {format_local_time(impact.start)}" if impact.start else ""
    return draw_line_chart(
        "impact",
        f"Cost to customers {since}",
        "; ".join(f"{curve.name} {curve.total}, {curve.well}" for curve in impact.curves),
        tuple(ChartSeries(name=curve.name, tone=_TONES[curve.tone], values=curve.usd) for curve in impact.curves),
        interval_seconds=impact.interval_seconds,
        unit="USD",
        marks=moments,
    )


def draw_reliability(held: HeldView) -> ChartView:
    """Build the chart of stated probabilities against actual outcomes. The dashed line shows perfect calibration."""
    if not held.bands:
        return ChartView()
    points = [f"{band.stated * WIDTH:.1f} {(1.0 - band.true_share) * HEIGHT:.1f}" for band in held.bands]
    ticks = tuple(Tick(at=at, text=f"{at}%") for at in range(0, 101, 25))
    return ChartView(
        name="reliability",
        title=f"How often a stated probability came true ({held.name})",
        summary="; ".join(f"stated {band.stated_text}, came true {band.true_text}" for band in held.bands),
        axis="Stated",
        curves=(
            SvgCurve(name="came true", tone="ours", path="M" + "L".join(points), area=""),
            SvgCurve(name="perfect calibration", tone="limit", path=f"M0 {HEIGHT:g}L{WIDTH:g} 0", area=""),
        ),
        time_ticks=ticks,
        value_ticks=ticks,
        rows=tuple(ChartRow(time=band.text, cells=(band.true_text, band.stated_text)) for band in held.bands),
    )
