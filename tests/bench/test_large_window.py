"""The generated telemetry of `bench investigate` has the size that was asked for, and shows its fault."""

from incident_commander.bench.performance.large_window import FAILING, LargeWindow
from incident_commander.incidents.summaries.content.summarising import summarise_telemetry

from ..fixes.agents.shop import NOW


def test_the_first_clue_is_about_the_failing_service():
    telemetry = LargeWindow(series=300, lines=10_000, end=NOW)
    summary = summarise_telemetry(telemetry.observations(), {}, None)
    assert (summary.series_read, summary.lines_read) == (300, 10_000)
    assert summary.item(summary.clues[0]).service == FAILING
