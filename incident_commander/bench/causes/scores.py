"""Compares diagnoses with their labels, and summarises the comparisons."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from itertools import pairwise
from statistics import fmean
from typing import Self

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.findings import Diagnosis, FaultKind, Verdict

from .baselines import Baselines, compute_baseline_rankings
from .labelled import LabelledCase

POOLED = "all cases"
TOP = 3
"""The number of different services that the top-3 score considers."""
BIN_EDGES = (0.0, 0.3, 0.5, 0.7, 0.85, 1.0)
"""The edges of the probability bins.

The edges include the probability thresholds of the verdicts. The bins are wide enough to be well populated with a few
hundred cases.
"""


@dataclass(frozen=True, slots=True)
class CaseLabel:
    """The fields of a `LabelledCase` that are needed for scoring. The telemetry is left out.

    `right` lists all services that count as right.
    """

    set: str
    name: str
    group: str
    service: ServiceName | None
    right: frozenset[ServiceName]
    kinds: tuple[str, ...]
    baselines: Baselines

    @classmethod
    def of(cls, case: LabelledCase) -> Self:
        """Return the label of a case, with the answers of the baselines."""
        right = frozenset(() if case.service is None else (case.service, *case.also_right))
        kinds = (*case.kinds, *case.other_kinds)
        return cls(
            case.set, case.name, case.group, case.service, right, kinds, compute_baseline_rankings(case.observations)
        )


class CaseScore(Value):
    """The comparison of one diagnosis with its label.

    Attributes:
        service: The labelled service, or None if nothing was wrong.
        kinds: The labelled kinds of fault.
        answer: The first three distinct services in the ranked hypotheses, regardless of the verdict.
        kind: The kind of fault of the first hypothesis.
        probability: The probability of the first hypothesis, or 0 if there is none.
        service_probability: The probability that the first service is at fault.
        service_verdict: The verdict on that service.
        kind_right: Whether the first hypothesis has the right service and a right kind; None if no kind is labelled.
        zscore: Whether the z-score baseline is right at top-1 and at top-3. `baro` and `least_ready` hold the same
            results for the other two baselines. `least_ready` needs a case with cluster state.
    """

    set: str
    case: str
    group: str
    service: ServiceName | None
    kinds: tuple[str, ...]
    answer: tuple[ServiceName, ...]
    kind: FaultKind | None
    probability: float
    verdict: Verdict
    service_probability: float
    service_verdict: Verdict
    top1: bool
    top3: bool
    kind_right: bool | None
    zscore: tuple[bool, bool]
    baro: tuple[bool, bool]
    least_ready: tuple[bool, bool] | None = None
    cpu_seconds: float

    @property
    def cause_right(self) -> bool:
        """Whether the first hypothesis has the right service and, if the kind of fault is labelled, the right kind."""
        return self.top1 and self.kind_right is not False

    @property
    def solved(self) -> bool:
        """Whether the diagnosis found the right cause.

        A case without a fault is solved if the diagnosis does not rate any cause as likely or confirmed.
        """
        return self.cause_right if self.service else self.verdict == "inconclusive"


class RightAnswerCount(Value):
    """The number of right answers out of a number of cases."""

    right: int
    of: int

    @classmethod
    def among(cls, results: Iterable[bool]) -> Self:
        """Count the results that are true."""
        listed = list(results)
        return cls(right=sum(listed), of=len(listed))

    @property
    def share(self) -> float | None:
        """The share of right answers, or None if there are no cases."""
        return self.right / self.of if self.of else None


class Confident(Value):
    """The counts of the answers that have one particular verdict.

    Attributes:
        wrong: Answers that blame the wrong service, or that blame a service although nothing was wrong.
        wrong_kind: Answers with the right service but the wrong kind of fault.
    """

    answers: int
    wrong: int
    wrong_kind: int


class CalibrationGroup(Value):
    """The mean predicted probability of a group of answers, and the share that were right. Ideally, they are equal."""

    answers: int
    stated: float
    right: float


class Bin(CalibrationGroup):
    """The calibration of the answers whose predicted probability is between `low` and `high`."""

    low: float
    high: float


class ScoreSummary(Value):
    """The scores of one set, or of all cases together.

    Attributes:
        top1: The top-1 score on the cases with a fault. `top3` and the baselines `zscore` and `baro` (top-1, top-3) use
            the same cases.
        least_ready: The score of the `least_ready` baseline on the cases that have a fault and cluster state.
        kind: The score on the cases with a labelled kind of fault.
        left_alone: The cases without a fault in which no cause is rated as likely or confirmed.
        confident_service: The answers whose service is rated as likely or confirmed, even if the kind is unknown.
        service_calibration: The calibration of the first service's probability.
        cause_calibration: The calibration of the first hypothesis's probability.
        cpu_seconds: The mean CPU time of one diagnosis, not counting the time to read the case.
    """

    name: str
    cases: int
    top1: RightAnswerCount
    top3: RightAnswerCount
    kind: RightAnswerCount
    left_alone: RightAnswerCount
    likely: Confident
    confirmed: Confident
    confident_service: Confident
    service_calibration: CalibrationGroup
    cause_calibration: CalibrationGroup
    zscore: tuple[RightAnswerCount, RightAnswerCount]
    baro: tuple[RightAnswerCount, RightAnswerCount]
    least_ready: tuple[RightAnswerCount, RightAnswerCount]
    cpu_seconds: float


def score_diagnosis(label: CaseLabel, diagnosis: Diagnosis, cpu_seconds: float = 0.0) -> CaseScore:
    """Compare a diagnosis with its label."""

    def hits(services: Sequence[ServiceName]) -> tuple[bool, bool]:
        return not label.right.isdisjoint(services[:1]), not label.right.isdisjoint(services[:TOP])

    first, place = next(iter(diagnosis.hypotheses), None), diagnosis.location
    answer = tuple(dict.fromkeys(each.service for each in diagnosis.hypotheses))[:TOP]
    top1, top3 = hits(answer)
    kind = first.fault if first else None
    return CaseScore(
        set=label.set,
        case=label.name,
        group=label.group,
        service=label.service,
        kinds=label.kinds,
        answer=answer,
        kind=kind,
        probability=first.probability if first else 0.0,
        verdict=diagnosis.verdict,
        service_probability=place.probability if place else 0.0,
        service_verdict=place.verdict if place else "inconclusive",
        top1=top1,
        top3=top3,
        kind_right=top1 and kind in label.kinds if label.kinds else None,
        zscore=hits(label.baselines.zscore),
        baro=hits(label.baselines.baro),
        least_ready=hits(label.baselines.least_ready) if label.baselines.least_ready else None,
        cpu_seconds=cpu_seconds,
    )


def summarise_case_scores(name: str, cases: Sequence[CaseScore]) -> ScoreSummary:
    faults = [each for each in cases if each.service]
    ready = [each.least_ready for each in faults if each.least_ready]
    return ScoreSummary(
        name=name,
        cases=len(cases),
        top1=RightAnswerCount.among(each.top1 for each in faults),
        top3=RightAnswerCount.among(each.top3 for each in faults),
        kind=RightAnswerCount.among(each.kind_right for each in cases if each.kind_right is not None),
        left_alone=RightAnswerCount.among(each.solved for each in cases if not each.service),
        likely=_confident([each for each in cases if each.verdict == "likely"]),
        confirmed=_confident([each for each in cases if each.verdict == "confirmed"]),
        confident_service=_confident([each for each in cases if each.service_verdict != "inconclusive"]),
        service_calibration=_calibration([(each.service_probability, each.top1) for each in cases]),
        cause_calibration=_calibration([(each.probability, each.cause_right) for each in cases]),
        zscore=(
            RightAnswerCount.among(each.zscore[0] for each in faults),
            RightAnswerCount.among(each.zscore[1] for each in faults),
        ),
        baro=(
            RightAnswerCount.among(each.baro[0] for each in faults),
            RightAnswerCount.among(each.baro[1] for each in faults),
        ),
        least_ready=(
            RightAnswerCount.among(each[0] for each in ready),
            RightAnswerCount.among(each[1] for each in ready),
        ),
        cpu_seconds=fmean(each.cpu_seconds for each in cases),
    )


def build_calibration_bins(answers: Sequence[tuple[float, bool]]) -> tuple[Bin, ...]:
    """Group (predicted probability, is right) pairs into bins, and return the calibration of each non-empty bin."""
    bins = []
    for low, high in pairwise(BIN_EDGES):
        if inside := [each for each in answers if low <= each[0] and (each[0] < high or high == BIN_EDGES[-1])]:
            bins.append(Bin(low=low, high=high, **_calibration(inside).model_dump()))
    return tuple(bins)


def _confident(cases: Sequence[CaseScore]) -> Confident:
    return Confident(
        answers=len(cases),
        wrong=sum(not each.top1 for each in cases),
        wrong_kind=sum(each.top1 and not each.cause_right for each in cases),
    )


def _calibration(answers: Sequence[tuple[float, bool]]) -> CalibrationGroup:
    stated, right = zip(*answers, strict=True)
    return CalibrationGroup(answers=len(answers), stated=fmean(stated), right=fmean(right))
