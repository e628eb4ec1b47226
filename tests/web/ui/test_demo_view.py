"""What /demo shows of a run: the report's figures, plain sentences, an honest end."""

from itertools import pairwise
from pathlib import Path

import pytest

from incident_commander.core.texts import wording as text
from incident_commander.demo.replay.case_results import CaseResult, CaseResults, compute_case_figures
from incident_commander.demo.replay.recording import Recording
from incident_commander.web.ui.demo.assumptions import (
    NotTaken,
    build_assumption_rows,
    format_assumed_figure,
    load_default_figures,
    parse_figure,
    reset_figures,
    resolve_figure_values,
)
from incident_commander.web.ui.demo.frames import Played
from incident_commander.web.ui.demo.many_cases import compare_with_stored_cases, summarise_stored_cases
from incident_commander.web.ui.demo.narration import (
    format_elapsed_time,
    list_checked_predictions,
    narrate_agent_response,
    narrate_engineer_response,
)
from incident_commander.web.ui.demo.view import build_demo_view, format_scenario_label
from tests.web.ui.recorded import FIGURES, FILES, courses, kept, recording


def played(of: Recording, **prices: float) -> Played:
    return Played(of, resolve_figure_values(of.assumptions, prices))


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_at_the_end_the_figures_are_the_reports(file: Path) -> None:
    of = kept(file.name)
    shown = played(of)
    end, clock = shown.frame(shown.seconds), of.report.clock
    for seconds, cell in (
        (clock.mttd_seconds, end.ours.mttd),
        (clock.mttr_seconds, end.ours.mttr),
        (clock.baseline_mttr_seconds, end.human.mttr),
    ):
        assert cell.text == text.format_duration(seconds) if seconds is not None else cell.state == "never"
    if clock.mttd_seconds is not None:
        assert end.human.mtta.text == text.format_duration(round(of.baseline.acknowledged_seconds - clock.mttd_seconds))
    comparison = of.record.comparison if of.record else None
    if comparison is not None:
        assert end.ours.usd.text == text.format_whole_usd(comparison.ours_usd)
        assert end.human.usd.text == text.format_whole_usd(comparison.human_usd)
        assert end.nobody.usd.text == text.format_whole_usd(comparison.nobody_usd)
        assert end.saved == text.format_whole_usd(round(comparison.human_usd - comparison.ours_usd, 2))


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_every_recording_that_comes_with_the_product_can_be_shown(file: Path) -> None:
    of = kept(file.name)
    view = build_demo_view(played(of), "recorded")
    assert view.when.endswith(f"{of.recorded_at:%b %Y} with version {of.versions['incident-commander']}")
    assert view.ending.title
    assert view.ending.really
    assert view.result
    assert len(view.ours) > 3
    checked = [outcome for outcome in of.shown_record.counted_outcomes if outcome != "unscored"]
    assert sorted(line.state for line in view.predictions) == sorted(checked)
    for step in view.steps:  # from its first event on, a step shows exactly one update
        assert [each.until for each in step.updates[:-1]] == [each.at for each in step.updates[1:]]
        assert step.at == step.updates[0].at <= view.seconds < step.updates[-1].until
    assert [line.state for line in view.predictions].count("hit") <= of.report.predictions.hits


def test_figures_run_with_the_clock_until_they_are_reached() -> None:
    shown = played(recording())
    assert (shown.frame(30).ours.mttd.text, shown.frame(30).ours.mttd.state) == ("30 s", "running")
    assert (shown.frame(65).ours.mttd.text, shown.frame(65).ours.mttd.state) == ("1 min 5 s", "reached")
    assert shown.frame(200).ours.mttr.state == "running"
    assert shown.frame(300).ours.mttr.text == "5 min"
    assert shown.frame(0).ours.usd.text == "$0"


def test_savings_are_counted_against_the_human_and_never_against_nobody() -> None:
    shown = played(recording())
    end = shown.frame(shown.seconds)
    assert (end.ours.usd.text, end.human.usd.text, end.nobody.usd.text) == ("$48", "$168", "$288")
    assert (end.saved, end.gain) == ("$120", "saved")


def test_a_run_that_cost_customers_more_than_the_human_says_so() -> None:
    shown = played(recording(told=courses(ours=60, human=20)))
    end = shown.frame(shown.seconds)
    assert (end.saved, end.gain) == ("-$120", "lost")


def test_another_price_costs_the_same_run_anew() -> None:
    shown = played(recording(), usd_per_failed_request=0.04)
    assert shown.frame(shown.seconds).saved == "$240"


def test_the_steps_show_the_cause_the_vote_and_the_fix_with_time_to_read_each() -> None:
    shown = played(recording())
    assert {step.name: step.updates[-1].text for step in shown.steps} == {
        "Alert": "An alert fires: checkout-api fails 12% of its requests.",
        "Diagnose": "Likely: the connection pool of orders-db is exhausted.",
        "Vote": "4 of 5 agents agree: Raise the connection pool of orders-db (size 80).",
        "Fix": "Action applied: Raise the connection pool of orders-db (size 80).",
        "Verify": "Resolved.",
    }
    assert [vote.state for vote in shown.steps[2].updates[0].votes] == ["for"] * 4 + ["abstained"]
    starts = [shown.pace.playback_seconds(step.at) for step in shown.steps]
    assert min(later - earlier for earlier, later in pairwise(starts)) > 3
    assert shown.pace.simulated_seconds(60) == shown.seconds


def test_the_steps_of_a_run_that_was_handed_over_claim_no_fix() -> None:
    shown = played(kept("database_cascade-1.json"))
    fix, verify = shown.steps[3:]
    assert (fix.updates[0].text, fix.tone) == ("Escalated to a responder.", "warn")
    assert [each.text for each in verify.updates] == ["This step did not take place."]
    assert shown.frame(shown.seconds).ours.status == "Handed over"


def test_each_responder_has_a_status_that_follows_its_events() -> None:
    frames = [played(recording()).frame(seconds) for seconds in (0, 70, 100, 400, 800, 900)]
    assert [(frame.ours.status, frame.human.status) for frame in frames] == [
        ("No alert", "No alert"),
        ("Investigating", "Being paged"),
        ("Fix applied", "Being paged"),
        ("Recovered", "Investigating"),
        ("Recovered", "Fix applied"),
        ("Recovered", "Recovered"),
    ]


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_the_stored_figures_of_a_case_give_the_saving_that_the_page_shows(file: Path) -> None:
    of = kept(file.name)
    saved = compute_case_figures(of.courses, of.answer).saved_usd(resolve_figure_values(of.assumptions, {}))
    assert saved == pytest.approx(played(of).saved_usd_at(1e9), abs=0.05)


def test_a_case_is_ranked_among_the_other_stored_cases_at_the_same_prices(tmp_path: Path) -> None:
    file, of = tmp_path / "results.json", recording()
    assert compare_with_stored_cases(played(of), {}, file) == ""
    others = {1: courses(ours=10), 2: courses(ours=50), 3: courses(ours=70), of.run.seed: of.courses}
    cases = [
        CaseResult(scenario=of.run.scenario, seed=seed, ending="fixed", figures=compute_case_figures(each, of.answer))
        for seed, each in others.items()
    ]
    file.write_text(CaseResults(computed_at=of.recorded_at, command="bench", cases=cases).model_dump_json())
    assert compare_with_stored_cases(played(of), {}, file) == (
        "Of 3 other simulated cases, 1 saved more than this one and 1 recovered sooner. "
        "The median saving is $30, and the median time to recover is 12 min 30 s."
    )
    at_revenue = compare_with_stored_cases(played(of, usd_per_failed_request=0.1), {"revenue": 36_000}, file)
    assert "1 saved more than this one and 1 recovered sooner. The median saving is $150," in at_revenue


def test_both_sides_are_told_in_the_order_of_time() -> None:
    of = recording()
    ours, human = narrate_agent_response(of), narrate_engineer_response(of)
    for told in (ours, human):
        assert [sentence.at for sentence in told] == sorted(sentence.at for sentence in told)
    words = " ".join(sentence.text for sentence in ours)
    assert "An alert fires: checkout-api fails 12% of its requests." in words
    assert "Likely: the connection pool of orders-db is exhausted." in words
    assert "4 of 5 agents agree, 4 needed." in words
    assert "Action applied: Raise the connection pool of orders-db (size 80)." in words
    assert "1 of 1 check passed." in words
    assert words.endswith("Resolved.")
    assert [sentence.text for sentence in human][1:3] == [
        "The first alert fires.",
        "The engineer on call acknowledges the page and starts to investigate.",
    ]


def test_customers_who_were_well_before_the_alarm_are_not_told_as_mended() -> None:
    of = recording(told=courses(ours=4, human=4), onset=False, executed=False, acceptable=True, status="closed")
    told = [sentence.text for sentence in (*narrate_agent_response(of), *narrate_engineer_response(of))]
    assert "Customers are no longer affected." not in told
    assert narrate_engineer_response(of)[-1].text == "There was nothing for the engineer to fix."


def test_a_run_without_an_alarm_is_told_too() -> None:
    of = recording(alarm=False, executed=False, acceptable=True, onset=False, mttr_seconds=None)
    view = build_demo_view(played(of), "run")
    assert [sentence.text for sentence in view.ours][-1] == "No alert fired, so nothing was investigated."
    end = played(of).frame(1e9)
    assert (end.ours.mttd.text, end.human.mtta.text) == ("No alert", "No alert")
    assert view.predictions == ()


def test_that_there_was_no_fault_is_not_told_before_the_end() -> None:
    shown = played(recording(onset=False, executed=False, acceptable=True, mttr_seconds=None, status="closed"))
    assert shown.frame(shown.seconds - 1).ours.mttd.state == "reached"
    assert shown.frame(shown.seconds).ours.mttd.text == "No fault to detect"


@pytest.mark.parametrize(
    ("of", "tone", "title"),
    [
        (recording(), "good", "The agents found the root cause and fixed it"),
        (recording(correct=False), "warn", "The fix worked, but the diagnosis was wrong"),
        (recording(acceptable=False, status="escalated"), "bad", "The agents applied the wrong fix"),
        (recording(status="escalated"), "warn", "The fix was right, but was not verified in time"),
        (
            recording(executed=False, acceptable=True, status="escalated"),
            "good",
            "The agents were right to take no action",
        ),
        (
            recording(executed=False, acceptable=True, correct=False, status="escalated"),
            "warn",
            "Taking no action was right, but the diagnosis was wrong",
        ),
        (
            recording(executed=False, acceptable=False, named=False, correct=False, status="escalated"),
            "warn",
            "The agents were not sure and paged the engineer",
        ),
        (
            recording(executed=False, acceptable=False, correct=False, status="escalated"),
            "bad",
            "The diagnosis was wrong",
        ),
        (
            recording(executed=False, acceptable=False, status="escalated"),
            "warn",
            "The diagnosis was right, but no fix was applied",
        ),
    ],
)
def test_the_end_says_honestly_how_it_came_out(of: Recording, tone: str, title: str) -> None:
    ending = build_demo_view(played(of), "run").ending
    assert (ending.tone, ending.title) == (tone, title)
    assert ending.really.startswith("Report readers hold all sessions of orders-db.")


def test_a_person_who_was_called_is_not_counted_as_a_repair() -> None:
    of = recording(status="escalated", mttr_seconds=None, executed=False, acceptable=False)
    shown = played(of)
    assert shown.frame(shown.seconds).ours.mttr.state == "never"
    assert "does not simulate the engineer's response" in build_demo_view(shown, "run").result


def test_the_engineer_who_was_called_repairs_it_later_than_alone() -> None:
    shown = played(kept("ddos_attack-3.json"))
    view = build_demo_view(shown, "recorded")
    human, ours, nobody = (shown.usd_at(course, shown.seconds) for course in ("human", "ours", "nobody"))
    end = shown.frame(shown.seconds).ours
    assert human < ours < nobody
    assert (view.saved[0], view.compared[:9]) == ("$", "more than")
    assert f"The shop recovered after {end.recovery.text} instead of" in view.result.replace("\xa0", " ")
    assert "The engineer finds the root cause and applies the right fix." in [sentence.text for sentence in view.ours]
    assert end.mttr.text.startswith("Handed over after")


def test_many_cases_are_counted_from_their_file(tmp_path: Path) -> None:
    file, when = tmp_path / "results.json", recording().recorded_at
    assert "bench scenarios --save" in summarise_stored_cases(file).summary
    cases = [CaseResult(scenario="a", seed=n, ending=end) for n, end in enumerate(("fixed", "fixed", "approved"))]
    file.write_text(CaseResults(computed_at=when, command="bench", cases=cases).model_dump_json())
    many = summarise_stored_cases(file)
    assert many.summary == (
        "Of 3 cases: 2 fixed automatically, 1 fixed after an approval, 0 handed to a person, 0 got a wrong fix"
    )
    assert many.date == when.date().isoformat()


def test_a_prediction_says_by_when_and_how_it_came_out() -> None:
    (line,) = list_checked_predictions(recording())
    assert (line.text, line.by) == ("checkout-api error ratio above 5%", "4 min")
    assert line.state == "hit"
    assert line.outcome == "The response prevented this. It happened in the simulation in which nobody responded."


def test_the_chart_says_in_words_what_it_shows() -> None:
    chart = build_demo_view(played(recording()), "run").chart
    assert [curve.tone for curve in chart.curves] == ["nobody", "human", "ours"]
    assert "Incident Commander: $48" in chart.summary
    assert [mark.text for mark in chart.marks] == ["Alert", "Automatic fix", "Engineer's fix"]


@pytest.mark.parametrize(
    ("seconds", "shown"), [(0, "0 s"), (59.4, "59 s"), (65, "1 min 5 s"), (6450, "1 h 47 min"), (-3, "0 s")]
)
def test_the_clock_is_written_like_every_duration(seconds: float, shown: str) -> None:
    assert format_elapsed_time(seconds) == shown


def test_a_scenario_has_a_name_that_a_person_reads() -> None:
    assert [format_scenario_label(name) for name in ("ddos_attack", "api_overload", "memory_leak")] == [
        "DDoS attack",
        "API overload",
        "Memory leak",
    ]


@pytest.mark.parametrize("wrote", ["0", "0.02", " 240 ", "1e3", ".5"])
def test_a_figure_is_a_number_from_nothing_up(wrote: str) -> None:
    assert parse_figure("usd_per_failed_request", wrote) == float(wrote)


@pytest.mark.parametrize(
    ("wrote", "why"),
    [
        ("", "empty"),
        ("   ", "empty"),
        ("-1", "negative"),
        ("-1e309", "negative"),
        ("1e309", "too large"),
        ("1000001", "too large"),
        ("nan", "not a number"),
        ("inf", "too large"),
        ("two", "not a number"),
        ("1_000", "not a number"),
        ("1,000", "not a number"),
        ("\u0663", "not a number"),
        ("9" * 5000, "not a number"),
        ("<script>", "not a number"),
    ],
)
def test_another_figure_is_refused_with_why_and_what_is_possible(wrote: str, why: str) -> None:
    with pytest.raises(NotTaken, match=rf"{why}; give a number from 0 to 1,000,000 \(USD\)") as refused:
        parse_figure("usd_per_failed_request", wrote)
    assert len(str(refused.value)) < 200


def test_what_the_viewer_chose_is_told_from_what_ships() -> None:
    (failed, *others) = build_assumption_rows(
        FIGURES, {"usd_per_failed_request": 0.5}, {"human_notice_seconds": "not a number"}
    )
    assert (failed.value, failed.shipped, failed.yours) == ("0.5", "0.02", True)
    assert [row.yours for row in others] == [False] * 3
    assert [row.problem for row in others] == ["", "not a number", ""]
    assert [row.group for row in (failed, *others)] == ["price", "price", "human", "other"]


def test_a_runs_own_choices_can_be_put_back_to_what_shipped() -> None:
    (notice,) = (figure for figure in FIGURES if figure.name == "human_notice_seconds")
    chosen = notice.model_copy(update={"value": 5.0, "shipped": 60.0})
    assert reset_figures([chosen]) == (notice,)


def test_every_shipped_figure_names_its_source() -> None:
    shipped = build_assumption_rows(load_default_figures(), {}, {})
    assert {"price", "human", "other"} == {row.group for row in shipped}
    assert all(row.source for row in shipped)


@pytest.mark.parametrize(("value", "shown"), [(240.0, "240"), (0.005, "0.005"), (5e-05, "0.00005"), (0.0, "0")])
def test_a_figure_is_written_without_an_exponent(value: float, shown: str) -> None:
    assert format_assumed_figure(value) == shown


def test_a_run_that_harmed_no_customer_is_not_said_to_have_failed_to_recover() -> None:
    shown = played(kept("storage_failure-1.json"))
    end = shown.frame(shown.seconds)
    assert (end.ours.usd.text, end.nobody.recovery.text) == ("$0", "Did not recover")
    assert end.ours.recovery.text.startswith("No customer impact")
