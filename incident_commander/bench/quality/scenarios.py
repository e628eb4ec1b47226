"""Measures how often the response is right over many seeds, compared with two guessing strategies."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from datetime import UTC, datetime
from statistics import fmean, median
from typing import Literal, get_args

import numpy as np

from incident_commander.core.base import Value
from incident_commander.core.telemetry import Signal
from incident_commander.demo.replay.case_results import (
    CaseResult,
    CaseResults,
    classify_case_ending,
    compute_case_figures,
)
from incident_commander.demo.replay.run_report import RunReport
from incident_commander.fixes.catalogue import Catalogue

from ..demo_runs import WatchedRun
from ..figures import describe_seeds, format_or_dash, format_text_table
from .guessers import score_oldest_alert_guess, score_random_guess

CAUSES_LEGEND = """\
service: share of all runs in which the service at fault was named, or rightly none. and kind: the kind of fault was
right too. with fault: share of the runs with a fault in which its service was named; the guessers are measured by this.
random: a guesser that picks any service. oldest: one that blames the service that alerted first. Under each verdict:
number of runs with the right service + with a wrong one; inconclusive names no cause and is right if nothing is at
fault. quiet: there was no alert."""
DEEDS_LEGEND = """\
plan: share of all runs in which the executed action fixes the fault, or none was executed if none does; the guessers
pick any action, one of them for the service that alerted first. MTTR: in simulated seconds, median of the resolved
runs; human's: the modelled human's on the same seeds."""

Outcome = Literal["confirmed", "likely", "inconclusive", "none"]
"""A verdict, or `none` if there was no alert."""
OUTCOMES: tuple[Outcome, ...] = get_args(Outcome)


class RightAnswerShare(Value):
    """The share of right answers, from 0 to 1, for the agents and the guessing strategies.

    A share is None if no answer can be right.
    """

    ours: float | None
    random_guesser: float | None
    oldest_alert_guesser: float | None


class VerdictCount(Value):
    """The numbers of right and wrong runs that have one particular verdict.

    A run is right if it blames the service at fault, or correctly blames no service.
    """

    right: int = 0
    wrong: int = 0

    def __str__(self) -> str:
        return f"{self.right} + {self.wrong}"


class CauseSummary(Value):
    """How often the diagnosis was right in the runs of one scenario, or of all scenarios.

    Attributes:
        right_service: Share of all runs that blame the service at fault, or correctly blame no service.
        right_service_and_fault: Share of all runs in which the kind of fault is right too.
        verdicts: The counts for each verdict, with `none` for the runs without an incident.
        confirmed_wrongly: Runs in which a wrong cause was confirmed. This is the worst kind of answer.
    """

    scenario: str
    runs: int
    right_service: float
    right_service_and_fault: float
    verdicts: dict[Outcome, VerdictCount]
    confirmed_wrongly: int

    def cells(self, *middle: str) -> tuple[str, ...]:
        """Return a row for the columns of `build_cause_headings`."""
        shares = f"{self.right_service:.0%}", f"{self.right_service_and_fault:.0%}"
        counts = (str(self.verdicts.get(verdict, VerdictCount())) for verdict in OUTCOMES)
        return self.scenario, str(self.runs), *shares, *middle, *counts, str(self.confirmed_wrongly)


def build_cause_headings(*middle: str) -> tuple[str, ...]:
    """Return the headings of a table of diagnoses, with further headings before the verdicts."""
    return "scenario", "runs", "service", "and kind", *middle, *OUTCOMES[:-1], "quiet", "CONFIRMED WRONGLY"


class ScenarioSummary(CauseSummary):
    """A summary of the diagnoses and actions in the runs of one scenario, or of all scenarios.

    Attributes:
        with_fault: Number of runs with a fault; `right_cause` is a share of these.
        right_cause: How often the blamed service is the one at fault.
        acceptable_plan: How often the plan was acceptable. A plan is acceptable if its action fixes the fault. Doing
            nothing is acceptable if no action fixes the fault.
        acted_wrongly: Runs in which an unacceptable action was executed.
        named_without_fault: Runs without a fault in which a cause was named.
        statuses: Number of runs by final status.
        median_mttr_seconds: The median simulated MTTR of the resolved runs.
        median_baseline_mttr_seconds: The median simulated MTTR of the modelled engineer on the same seeds.
        p95_wall_seconds: The 95th percentile of the wall-clock duration of a run.
    """

    with_fault: int
    right_cause: RightAnswerShare
    acceptable_plan: RightAnswerShare
    acted_wrongly: int
    named_without_fault: int
    statuses: dict[str, int]
    median_mttr_seconds: float | None
    median_baseline_mttr_seconds: float | None
    predictions_made: int
    predictions_hit: int
    median_wall_seconds: float
    p95_wall_seconds: float


class ScenarioScores(Value):
    """The JSON output of `bench scenarios`.

    Attributes:
        seeds: The number of seeds for each scenario, starting at `first_seed`.
        without: The signals that were hidden from the agents.
    """

    seeds: int
    first_seed: int
    without: tuple[Signal, ...]
    scenarios: tuple[ScenarioSummary, ...]
    overall: ScenarioSummary
    runs: tuple[RunReport, ...]


def score_scenarios(
    runs: Sequence[WatchedRun], catalogue: Catalogue, seeds: int, first_seed: int = 1, without: Sequence[Signal] = ()
) -> ScenarioScores:
    """Summarise one or more finished runs."""
    names = list(dict.fromkeys(run.report.scenario for run in runs))
    return ScenarioScores(
        seeds=seeds,
        first_seed=first_seed,
        without=tuple(without),
        scenarios=tuple(_summary(name, [r for r in runs if r.report.scenario == name], catalogue) for name in names),
        overall=_summary("all", runs, catalogue),
        runs=tuple(run.report for run in runs),
    )


def build_case_results(runs: Sequence[WatchedRun], seeds: int, first_seed: int) -> CaseResults:
    """Return how each run ended, with the date and the command that repeats the runs."""
    return CaseResults(
        computed_at=datetime.now(UTC).replace(microsecond=0),
        command=f"incident-commander bench scenarios --seeds {seeds} --first-seed {first_seed} --save",
        cases=tuple(
            CaseResult(
                scenario=run.report.scenario,
                seed=run.report.seed,
                ending=classify_case_ending(run.report, run.events),
                figures=compute_case_figures(run.courses, run.answer),
            )
            for run in runs
        ),
    )


def format_scenario_scores(scores: ScenarioScores) -> str:
    """Format the scores as text: diagnoses, then actions, with one line per scenario and a line for the total."""
    summaries = (*scores.scenarios, scores.overall)
    kept = f" Hidden from the agents: {', '.join(scores.without)}." if scores.without else ""
    return (
        f"{_causes_table(summaries)}\n\n{_deeds_table(summaries)}\n\n"
        f"{describe_seeds(scores.first_seed, scores.seeds)}.{kept}\n"
        f"{CAUSES_LEGEND}\n{DEEDS_LEGEND}"
    )


def _causes_table(summaries: Sequence[ScenarioSummary]) -> str:
    head = (*build_cause_headings("with fault", "random", "oldest"), "named w/o fault")
    return format_text_table(
        head, [(*each.cells(*_shares(each.right_cause)), str(each.named_without_fault)) for each in summaries]
    )


def _deeds_table(summaries: Sequence[ScenarioSummary]) -> str:
    head = (
        "scenario", "runs", "plan", "random", "oldest", "acted wrongly", "ended", "MTTR", "human's", "predicted",
        "wall p95",
    )  # fmt: skip
    rows = [
        (
            each.scenario,
            str(each.runs),
            *_shares(each.acceptable_plan),
            str(each.acted_wrongly),
            ", ".join(f"{count} {status}" for status, count in sorted(each.statuses.items())),
            format_or_dash(each.median_mttr_seconds, ".0f"),
            format_or_dash(each.median_baseline_mttr_seconds, ".0f"),
            f"{each.predictions_hit}/{each.predictions_made}",
            f"{each.p95_wall_seconds:.2f} s",
        )
        for each in summaries
    ]
    return format_text_table(head, rows)


def _summary(scenario: str, runs: Sequence[WatchedRun], catalogue: Catalogue) -> ScenarioSummary:
    reports = [run.report for run in runs]
    faulty = [run for run in runs if run.answer.service is not None]
    random = [score_random_guess(run.topology, catalogue, run.answer) for run in runs]
    oldest = [score_oldest_alert_guess(run.topology, catalogue, run.answer, run.alerts) for run in runs]
    walls = [run.seconds for run in runs]
    verdicts = count_verdicts((run.report.verdict or "none", _right_service(run)) for run in runs)
    return ScenarioSummary(
        scenario=scenario,
        runs=len(runs),
        with_fault=len(faulty),
        right_service=fmean(_right_service(run) for run in runs),
        right_service_and_fault=fmean(
            _right_service(run) and (run.answer.service is None or run.report.root_cause.fault == run.answer.fault)
            for run in runs
        ),
        right_cause=RightAnswerShare(
            ours=_average_known(fmean, [_right_service(run) for run in faulty]),
            random_guesser=_average_known(fmean, [guess.cause for guess in random]),
            oldest_alert_guesser=_average_known(fmean, [guess.cause for guess in oldest]),
        ),
        verdicts=verdicts,
        confirmed_wrongly=verdicts.get("confirmed", VerdictCount()).wrong,
        acceptable_plan=RightAnswerShare(
            ours=_average_known(fmean, [report.plan.acceptable for report in reports]),
            random_guesser=_average_known(fmean, [guess.plan for guess in random]),
            oldest_alert_guesser=_average_known(fmean, [guess.plan for guess in oldest]),
        ),
        acted_wrongly=sum(report.plan.executed and not report.plan.acceptable for report in reports),
        named_without_fault=sum(
            run.answer.service is None and run.report.root_cause.service is not None for run in runs
        ),
        statuses=dict(Counter(report.status for report in reports)),
        median_mttr_seconds=_average_known(median, [r.clock.mttr_seconds for r in reports]),
        median_baseline_mttr_seconds=_average_known(median, [r.clock.baseline_mttr_seconds for r in reports]),
        predictions_made=sum(report.predictions.made for report in reports),
        predictions_hit=sum(report.predictions.hits for report in reports),
        median_wall_seconds=median(walls),
        p95_wall_seconds=float(np.quantile(walls, 0.95)),
    )


def _right_service(run: WatchedRun) -> bool:
    return run.report.root_cause.service == run.answer.service


def count_verdicts(runs: Iterable[tuple[Outcome, bool]]) -> dict[Outcome, VerdictCount]:
    """Count the right and the wrong runs for each verdict that occurs. A run is a pair of (verdict, is right)."""
    counts = Counter(runs)
    return {verdict: VerdictCount(right=counts[verdict, True], wrong=counts[verdict, False]) for verdict, _ in counts}


def _average_known(average: Callable[[list[float]], float], values: Sequence[float | None]) -> float | None:
    known = [value for value in values if value is not None]
    return average(known) if known else None


def _shares(share: RightAnswerShare) -> tuple[str, str, str]:
    return (
        format_or_dash(share.ours, ".0%"),
        format_or_dash(share.random_guesser, ".0%"),
        format_or_dash(share.oldest_alert_guesser, ".0%"),
    )
