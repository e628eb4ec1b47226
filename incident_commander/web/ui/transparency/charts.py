"""Builds the chart that shows how well the scores are calibrated."""

from incident_commander.web.views.recording.calibration import HeldView

from ..components.charts import HEIGHT, WIDTH, ChartRow, ChartView, SvgCurve, Tick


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
