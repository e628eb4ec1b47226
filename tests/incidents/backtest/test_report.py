"""What counts as agreement, harm and saved time, and what stays not known."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.core.telemetry import Change
from incident_commander.incidents.backtest.outcomes import EpisodeOutcome, infer_outcome_from_changes
from incident_commander.incidents.backtest.report import BacktestReport, EstimateRange, build_backtest_report
from incident_commander.incidents.backtest.wording import build_backtest_headlines, format_backtest_report

from .pasts import DAY, at, episode


def told(**fields: object) -> BacktestReport:
    return build_backtest_report(
        DAY, [episode()], [], [EpisodeOutcome.model_validate({"source": "person", "episode": "inc-1-1"} | fields)]
    )


@pytest.mark.parametrize(
    ("outcome", "named", "agreed", "harm"),
    [
        ({}, "not known", "not known", "not known"),
        ({"cause_service": "Orders", "cause_kinds": ["bad_deploy"]}, "right", "not known", "not known"),
        ({"cause_service": "orders", "fix": "rollback"}, "right service", "yes", "no"),
        ({"fix": "rollback"}, "not known", "not known", "not known"),
        ({"cause_service": "orders", "fix": "restart"}, "right service", "no", "not known"),
        ({"cause_service": "cart", "fix": "rollback"}, "wrong", "no", "yes"),
        ({"cause_service": "db", "fix": "rollback", "fix_service": "orders"}, "wrong", "yes", "no"),
        ({"cause_service": "none"}, "wrong", "no", "yes"),
        ({"cause_service": "none", "rating": "harmless"}, "wrong", "no", "no"),
        ({"fix": "restart", "rating": "right"}, "not known", "yes", "no"),
        ({"cause_service": "orders", "fix": "rollback", "rating": "harmful"}, "right service", "no", "yes"),
        ({"rating": "right", "rated": "Restart cart"}, "not known", "not known", "not known"),
    ],
)
def test_an_episode_is_judged_by_what_is_known(outcome: dict[str, object], named: str, agreed: str, harm: str) -> None:
    (row,) = told(**outcome).rows
    assert (row.named, row.agreed, row.harm) == (named, agreed, harm)


def test_without_any_outcome_harm_is_not_known_rather_than_none() -> None:
    figures = {each.name: each.value for each in build_backtest_headlines(build_backtest_report(DAY, [episode()], []))}
    assert (
        figures["Would have done harm"] == figures["Agreed with responders"] == figures["Minutes saved"] == "not known"
    )


def test_no_harm_in_one_action_proves_little() -> None:
    assert told(rating="right").harm.share == EstimateRange(low=0, high=0.793)


@pytest.mark.parametrize(
    ("fixed_at", "low", "high"), [(at(81), 13.4, 19.2), (at(64), 0, 2.2), (at(60), 0, 0), (None, 19.4, 25.2)]
)
def test_minutes_saved_end_when_people_began_their_fix(fixed_at: object, low: float, high: float) -> None:
    assert told(rating="right", fixed_at=fixed_at).rows[0].minutes_saved == EstimateRange(low=low, high=high)


@settings(max_examples=25, deadline=None, derandomize=True)
@given(st.lists(st.tuples(st.integers(0, 29), st.sampled_from(["right", "harmful", None])), min_size=1, max_size=9))
def test_the_saving_is_within_its_interval_and_below_the_length_of_the_incidents(cases) -> None:
    episodes = [episode(number) for number in range(len(cases))]
    stated = [
        EpisodeOutcome(source="person", episode=each.name, fixed_at=at(60 * number + minutes), rating=rating)
        for number, (each, (minutes, rating)) in enumerate(zip(episodes, cases, strict=True))
    ]
    saved = build_backtest_report(DAY, episodes, [], stated).saved
    assert (saved is None) == all(rating is None for _, rating in cases)
    assert saved is None or 0 <= saved.interval.low <= saved.minutes <= saved.interval.high <= 30 * len(cases)


def test_a_list_of_faults_finds_its_incidents_by_time_and_a_missed_fault_is_said() -> None:
    stated = [
        EpisodeOutcome(source="person", paged_at=at(minutes), cause_service=name)
        for minutes, name in ((117, "b"), (400, "c"))
    ]
    report = build_backtest_report(DAY, [episode(1), episode(2)], [], stated)
    assert [row.outcome and row.outcome.cause_service for row in report.rows] == [None, "b"]
    assert format_backtest_report(report)[-1] == "No matching incident at 2026-11-24 18:40: Fault of c."


@pytest.mark.parametrize(
    ("minutes", "service", "summary", "fix"),
    [
        (85, "orders", 'Revert "new pricing"', "rollback"),
        (85, "orders", "orders 2.1 is live", None),
        (85, "billing", "rollback", "nothing"),
        (65, "orders", "rollback", "nothing"),
        (95, "orders", "rollback", "nothing"),
    ],
)
def test_a_change_counts_as_the_fix_only_shortly_before_the_end(minutes, service, summary, fix) -> None:
    found = infer_outcome_from_changes(
        episode(), [Change(at=at(minutes), service=service, kind="deploy", reference="r", summary=summary)]
    )
    assert (found.fix if found else "nothing") == fix


def test_a_deployment_to_staging_is_not_the_fix() -> None:
    change = Change(at=at(85), service="orders", kind="deploy", reference="r", summary="rollback")
    assert infer_outcome_from_changes(episode(), [change.updated({"environment": "production"})])
    assert infer_outcome_from_changes(episode(), [change.updated({"environment": "staging"})]) is None


def test_a_fault_without_an_alert_does_not_take_the_incident_of_the_next() -> None:
    stated = [
        EpisodeOutcome(source="person", paged_at=at(m), cause_service=name) for m, name in ((50, "quiet"), (58, "loud"))
    ]
    report = build_backtest_report(DAY, [episode(1)], [], stated)
    assert (report.rows[0].outcome, report.unmatched) == (stated[1], (stated[0],))


def test_text_from_outside_cannot_steer_a_terminal() -> None:
    assert "\x1b" not in "".join(format_backtest_report(build_backtest_report(DAY, [episode(title="a\x1b[2Jb")], [])))


def test_what_could_not_be_read_stands_next_to_an_episode_without_a_cause() -> None:
    blind = episode().updated({"cause": None, "missing_data": "Missing data: Prometheus timed out."})
    (line,) = (
        each for each in format_backtest_report(build_backtest_report(DAY, [blind], [])) if "No cause found" in each
    )
    assert "Prometheus timed out" in line
