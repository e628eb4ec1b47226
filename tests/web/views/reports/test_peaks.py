"""A postmortem states the same peak as its plot."""

import re

import pytest

from incident_commander.demo.replay.recording import Recording
from incident_commander.web.views.charts import ChartView
from incident_commander.web.views.pages.incident.data import IncidentData
from incident_commander.web.views.reports.figure import PostmortemFigure, build_postmortem_figure
from incident_commander.web.views.reports.peaks import apply_plotted_peak
from incident_commander.web.views.reports.postmortems import load_postmortem
from tests.web.ui.recorded import FILES

FIGURE = PostmortemFigure(title="A plot", metric="Error ratio of shop", chart=ChartView(lowest="0.1%", highest="33.3%"))
ROSE = "began to rise at 09:31:20 UTC, from 1% to"


@pytest.mark.parametrize(
    ("written", "shown"),
    [
        (f"- Error ratio of shop {ROSE} a peak of 12.5%.", f"- Error ratio of shop {ROSE} a peak of 33.3%."),
        (
            f"Evidence: error ratio of shop {ROSE} a peak of 12.5%, and",
            f"Evidence: error ratio of shop {ROSE} a peak of 33.3%, and",
        ),
        (
            f"- Cache error ratio of shop {ROSE} a peak of 1,200.5 ms.",
            f"- Cache error ratio of shop {ROSE} 1,200.5 ms before the diagnosis.",
        ),
    ],
)
def test_only_the_plotted_metric_has_a_peak_and_it_is_that_of_the_plot(written, shown):
    assert apply_plotted_peak(written, FIGURE) == shown


def test_every_peak_in_the_postmortem_of_a_recording_is_the_highest_plotted_value():
    compared = 0
    for file in FILES:
        recording = Recording.model_validate_json(file.read_bytes())
        if recording.record is None:
            continue
        data = IncidentData.of_recording(file.stem, recording)
        figure = build_postmortem_figure(data.record, data.snapshot)
        markdown = load_postmortem(data.record, "internal", None, figure=figure).markdown
        for peak in re.findall(r"a peak of (.+?)[.,;](?:\s|$)", markdown):
            assert f"highest {peak}," in figure.chart.summary
            assert f"peak of {peak}" in figure.title
            compared += 1
    assert compared
