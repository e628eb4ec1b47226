"""Metric evidence has a small plot, ratios of probabilities are capped, and long documents are folded."""

from incident_commander.web.views.incident.findings import build_hypothesis_rows, format_probability_ratio
from incident_commander.web.views.markdown import render_html_around_figure
from tests.web.ui.recorded import kept


def test_each_piece_of_metric_evidence_for_the_cause_has_a_plot_of_its_metric():
    recording = kept("memory_leak-3.json")
    first, conclusion, *others = build_hypothesis_rows(recording.record, recording.traces)[0].evidence
    assert not conclusion.plot.path, "it says that no dependency explains the fault, and cites no metric"
    evidence = (first, *others)
    assert [bool(row.plot.path) for row in evidence] == [row.signal == "metrics" for row in evidence]
    assert evidence[0].plot.label.startswith("accounts memory utilization from ")
    assert evidence[1].plot.label.startswith("accounts latency ")


def test_evidence_has_no_plot_if_its_metric_was_not_stored():
    evidence = build_hypothesis_rows(kept("memory_leak-3.json").record)[0].evidence
    assert {row.plot.path for row in evidence} == {""}


def test_a_large_ratio_is_capped():
    assert [format_probability_ratio(ratio) for ratio in (9.56, 136_261)] == ["9.56 times", "over 100 times"]


def test_each_section_after_the_first_can_be_folded():
    before, after = render_html_around_figure("# T\n\n## A\n\na\n\n## B\n\nb\n\n> ## Quoted\n\n## C\n\nc", folded=True)
    assert "<details>" not in before
    assert after.count("<details>") == 2
    assert after.endswith("<details><summary><h4>C</h4>\n</summary><p>c</p>\n</details>")
