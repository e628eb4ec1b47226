"""Summarises a month's problems. Each figure has a confidence interval that shows how other months could differ."""

import math
from collections.abc import Callable, Sequence
from statistics import median

import numpy as np

from incident_commander.core.base import Value
from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.telemetry import FloatArray
from incident_commander.demo.simulator.load import create_random_generator
from incident_commander.diagnosis.learning.calibration import compute_wilson_interval

from .problems import Damage, MonthProblem

RESAMPLES = 2000
_DAY_SECONDS = 86_400


class Estimate(Value):
    """A figure and its 95 % interval. A duration is None if it is longer than the simulated time."""

    value: float | None
    low: float | None
    high: float | None


class ResponderScores(Value):
    """The results of the month for one responder.

    Attributes:
        outages: Problems that customers noticed.
        median_mttr_seconds: The median time to repair. Only outages that occurred with all three responders are
            counted. None if there are no such outages.
        availability: Share of the month's requests that were served normally.
    """

    outages: int
    median_mttr_seconds: Estimate | None
    availability: Estimate
    cost_usd: Estimate


class Repair(Value):
    """The median times of the outages to which Incident Commander responded with one particular action.

    Only outages that occurred with all three responders are counted.
    """

    action: ActionName
    outages: int
    deciding_seconds: float
    assumed_seconds: float
    mttr_seconds: float | None


class MonthScores(Value):
    """The JSON output of `bench month`. Everything except `ready_probes` is simulated, with assumed times and prices.

    Attributes:
        paired_outages: Faults that customers noticed with each of the three responders.
        mttr_ratio: Incident Commander's median MTTR divided by the engineer's.
        prevented: Problems that customers noticed with the engineer and with no response, but not with Incident
            Commander.
        caused: Problems that customers noticed with Incident Commander, but not with one of the other responders.
        cost_avoided_usd: The cost with the engineer minus the cost with Incident Commander.
        cost_avoided_per_incident_usd: The mean cost avoided for each problem that raised an alert.
        agreement: The share of incidents in which four of five agents agreed. Incidents without a vote are excluded.
        ready_probes: How many of the `probes` found the system ready to accept alerts. One probe is sent per second of
            wall-clock time.
    """

    seed: int
    days: int
    services: int
    commander: ResponderScores
    engineer: ResponderScores
    nobody: ResponderScores
    paired_outages: int
    mttr_ratio: Estimate | None
    repairs: tuple[Repair, ...]
    prevented: Estimate
    caused: int
    actions: int
    harmful_actions: int
    false_actions: int
    false_action_share: Estimate | None
    cost_avoided_usd: Estimate
    cost_avoided_per_incident_usd: Estimate | None
    agreement: Estimate | None
    probes: int
    ready_probes: int
    problems: tuple[MonthProblem, ...]


def score_month(
    problems: Sequence[MonthProblem], probes: Sequence[bool], *, seed: int, days: int, services: int, demand_rps: float
) -> MonthScores:
    """Summarise a month. `demand_rps` is the mean number of customer requests per second."""
    noticed = [p for p in problems if p.commander.outage and p.engineer.outage and p.nobody.outage]
    paired = [p for p in noticed if p.fault and p.alerted]
    actions = [p.action for p in problems if p.action]
    votes = [p.agreed for p in problems if p.agreed is not None]

    def responder(damage: Callable[[MonthProblem], Damage]) -> ResponderScores:
        requests = demand_rps * days * _DAY_SECONDS
        return ResponderScores(
            outages=sum(damage(p).outage for p in problems),
            median_mttr_seconds=_statistic([[_seconds(damage(p))] for p in paired], lambda rows: np.median(rows)),
            availability=_total([-damage(p).requests / requests for p in problems], start=1),
            cost_usd=_total([damage(p).cost_usd for p in problems]),
        )

    return MonthScores(
        seed=seed,
        days=days,
        services=services,
        commander=responder(lambda p: p.commander),
        engineer=responder(lambda p: p.engineer),
        nobody=responder(lambda p: p.nobody),
        paired_outages=len(paired),
        mttr_ratio=_statistic([[_seconds(p.commander), _seconds(p.engineer)] for p in paired], _ratio_of_medians),
        repairs=_repairs(paired),
        prevented=_total([p.engineer.outage and p.nobody.outage and not p.commander.outage for p in problems]),
        caused=sum(p.commander.outage and not (p.engineer.outage and p.nobody.outage) for p in problems),
        actions=len(actions),
        harmful_actions=sum(action.harmful for action in actions),
        false_actions=sum(action.false for action in actions),
        false_action_share=_share([action.false for action in actions]),
        cost_avoided_usd=_total([_avoided_usd(p) for p in problems]),
        cost_avoided_per_incident_usd=_statistic([[_avoided_usd(p)] for p in problems if p.alerted], np.mean),
        agreement=_share(votes),
        probes=len(probes),
        ready_probes=sum(probes),
        problems=tuple(problems),
    )


def _repairs(paired: Sequence[MonthProblem]) -> tuple[Repair, ...]:
    taken = [(p.action, _seconds(p.commander)) for p in paired if p.action]
    repairs = []
    for name in sorted({action.name for action, _ in taken}):
        same = [(action, seconds) for action, seconds in taken if action.name == name]
        repairs.append(
            Repair(
                action=name,
                outages=len(same),
                deciding_seconds=median(action.after_seconds for action, _ in same),
                assumed_seconds=same[0][0].takes_seconds,
                mttr_seconds=_finite(median(seconds for _, seconds in same)),
            )
        )
    return tuple(sorted(repairs, key=lambda repair: repair.deciding_seconds + repair.assumed_seconds))


def _seconds(damage: Damage) -> float:
    """Return the time to repair.

    An outage that never ended counts as infinitely long, so that it cannot improve the median.
    """
    return math.inf if damage.repair_seconds is None else damage.repair_seconds


def _avoided_usd(problem: MonthProblem) -> float:
    return problem.engineer.cost_usd - problem.commander.cost_usd


def _ratio_of_medians(rows: FloatArray) -> float:
    ours, theirs = (float(each) for each in np.median(rows, axis=0))
    return ours / theirs if 0 < theirs < math.inf else math.inf


def _total(amounts: Sequence[float], start: float = 0.0) -> Estimate:
    """Return a monthly total with its bootstrap confidence interval.

    In each resample, every problem gets a weight from a Poisson distribution, because the number of problems
    varies from month to month.
    """
    times = create_random_generator(0, 31).poisson(1.0, (RESAMPLES, len(amounts))).astype(np.float64)
    return _estimate(start + sum(amounts), start + times @ np.asarray(amounts, dtype=np.float64))


def _statistic(
    rows: Sequence[Sequence[float]], compute: Callable[[FloatArray], float | np.floating]
) -> Estimate | None:
    """Compute a statistic and its bootstrap interval from one row for each problem.

    Return None if there are no rows.
    """
    if not rows:
        return None
    table = np.asarray(rows, dtype=np.float64)
    picks = create_random_generator(0, 32).integers(len(rows), size=(RESAMPLES, len(rows)))
    return _estimate(float(compute(table)), np.array([compute(table[picked]) for picked in picks]))


def _estimate(value: float, resampled: FloatArray) -> Estimate:
    ordered = np.sort(resampled)
    tail = int(0.025 * len(ordered))
    return Estimate(value=_finite(value), low=_finite(ordered[tail]), high=_finite(ordered[-1 - tail]))


def _share(outcomes: Sequence[bool]) -> Estimate | None:
    if not outcomes:
        return None
    low, high = compute_wilson_interval(sum(outcomes), len(outcomes))
    return Estimate(value=sum(outcomes) / len(outcomes), low=low, high=high)


def _finite(value: float) -> float | None:
    return float(value) if math.isfinite(value) else None
