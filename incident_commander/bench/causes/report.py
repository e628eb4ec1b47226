"""Defines the result of `bench causes`, and formats it as text."""

from collections.abc import Sequence
from typing import Literal

from pydantic import Field

from incident_commander.core.base import Value

from ..figures import format_or_dash, format_text_table
from .scores import (
    POOLED,
    Bin,
    CalibrationGroup,
    CaseScore,
    Confident,
    RightAnswerCount,
    ScoreSummary,
    build_calibration_bins,
    summarise_case_scores,
)
from .with_model import ModelComparison, format_model_comparison

WeightsUsed = Literal["held_out", "shipped", "single_set", "fitted"]
_WEIGHTS: dict[WeightsUsed, str] = {
    "held_out": "Each set is scored with weights that were fitted on the other sets only.",
    "shipped": "All sets are scored with the shipped weights, which may have been fitted on these sets.",
    "single_set": "There is no other set to fit weights on, so the shipped weights are used. "
    "They may have been fitted on this set.",
    "fitted": "The weights were fitted on these sets and written to diagnosis/evidence.toml. "
    "Expect lower scores on other systems.",
}
_ACCURACY = """\
Top-1, top-3 and the three baselines (top-1 / top-3) count only the cases with a fault.
Kind counts the cases in which both the service and the kind of fault are right.
"Left alone" counts the cases without a fault in which no cause was called likely or confirmed."""
_CONFIDENCE = """\
Wrong means the wrong service, or a cause where nothing was wrong. The number in brackets counts further answers with
the right service and a wrong kind. The service and cause columns show the mean stated probability, followed by the
share of answers that were right."""
_ABLATION = """\
Each row shows what changes when the rule's weight is zero: the number of right answers, and the mean log loss.
A useful rule has negative numbers for service and kind, and a positive number for log loss."""


class Ablation(Value):
    """The effect of setting the weight of one evidence rule to zero.

    Attributes:
        applies: The number of cases in which the rule gives evidence.
        service: The change in the number of cases with the right service.
        kind: The change in the number of cases with the right service and kind of fault.
        log_loss: The change in the mean log loss of all cases, in nats.
        most_affected: The set whose mean log loss changes most, or None if no set changes.
        its_log_loss: The change in the mean log loss of the `most_affected` set.
    """

    rule: str
    applies: int
    service: int
    kind: int
    log_loss: float
    most_affected: str | None
    its_log_loss: float


class CausesReport(Value):
    """The JSON output of `bench causes`.

    In `pooled` and in the probability bins, every case is counted once.
    """

    weights: WeightsUsed
    sets: tuple[ScoreSummary, ...]
    pooled: ScoreSummary
    service_bins: tuple[Bin, ...]
    cause_bins: tuple[Bin, ...]
    ablation: tuple[Ablation, ...]
    cases: tuple[CaseScore, ...]
    model: ModelComparison | None = Field(default=None, exclude_if=lambda compared: compared is None)


def build_causes_report(
    cases: Sequence[CaseScore], weights: WeightsUsed, ablation: Sequence[Ablation] = ()
) -> CausesReport:
    """Summarise the cases for each set and for all sets together. There must be at least one case."""
    names = dict.fromkeys(each.set for each in cases)
    return CausesReport(
        weights=weights,
        sets=tuple(summarise_case_scores(name, [each for each in cases if each.set == name]) for name in names),
        pooled=summarise_case_scores(POOLED, cases),
        service_bins=build_calibration_bins([(each.service_probability, each.top1) for each in cases]),
        cause_bins=build_calibration_bins([(each.probability, each.cause_right) for each in cases]),
        ablation=tuple(ablation),
        cases=tuple(cases),
    )


def format_causes_report(report: CausesReport, *, misses: bool = False) -> str:
    """Format the report as tables. If requested, add a line for each case that was not solved."""
    summaries = (*report.sets, report.pooled)
    parts = [_WEIGHTS[report.weights], _accuracy(summaries), _ACCURACY, _confidence(summaries), _CONFIDENCE]
    parts.append(_bins(report))
    if report.ablation:
        parts += [_ablation(report.ablation), _ABLATION]
    if misses:
        missed = [_miss(each) for each in report.cases if not each.solved]
        parts.append("\n".join(missed) or "Every case was solved.")
    if report.model is not None:
        parts.append(format_model_comparison(report.model))
    return "\n\n".join(parts)


def _accuracy(summaries: Sequence[ScoreSummary]) -> str:
    head = ("set", "cases", "top-1", "top-3", "kind", "left alone", "z-score", "BARO", "least ready", "CPU per case")
    rows = [
        (
            each.name,
            str(each.cases),
            _format_count(each.top1),
            format_or_dash(each.top3.share, ".2f"),
            _format_count(each.kind),
            f"{each.left_alone.right} of {each.left_alone.of}" if each.left_alone.of else "-",
            *(
                " / ".join(format_or_dash(count.share, ".2f") for count in both)
                for both in (each.zscore, each.baro, each.least_ready)
            ),
            f"{each.cpu_seconds:.2f} s",
        )
        for each in summaries
    ]
    return format_text_table(head, rows)


def _confidence(summaries: Sequence[ScoreSummary]) -> str:
    head = ("set", "wrong likely", "wrong confirmed", "wrong confident service", "service", "cause")
    rows = [
        (
            each.name,
            _wrong(each.likely),
            _wrong(each.confirmed),
            f"{each.confident_service.wrong} of {each.confident_service.answers}",
            _format_calibration(each.service_calibration),
            _format_calibration(each.cause_calibration),
        )
        for each in summaries
    ]
    return format_text_table(head, rows)


def _bins(report: CausesReport) -> str:
    rows = [
        (of, f"{each.low:.2f} to {each.high:.2f}", str(each.answers), f"{each.stated:.2f}", f"{each.right:.2f}")
        for of, bins in (("service", report.service_bins), ("cause", report.cause_bins))
        for each in bins
    ]
    return format_text_table(("probability of", "range", "answers", "stated", "right"), rows)


def _ablation(rules: Sequence[Ablation]) -> str:
    rows = [
        (
            each.rule,
            str(each.applies),
            f"{each.service:+d}",
            f"{each.kind:+d}",
            f"{each.log_loss:+.4f}",
            f"{each.most_affected} ({each.its_log_loss:+.3f})" if each.most_affected else "-",
        )
        for each in rules
    ]
    return format_text_table(("without the rule", "cases", "service", "kind", "log loss", "most affected set"), rows)


def _miss(case: CaseScore) -> str:
    label = f"{case.service} ({' or '.join(case.kinds) or 'any kind'})" if case.service else "no fault"
    answer = f"{', '.join(case.answer)} ({case.kind}, {case.probability:.2f}, {case.verdict})"
    return f"{case.set}/{case.case}: expected {label}, got {answer if case.answer else 'no hypothesis'}"


def _format_count(count: RightAnswerCount) -> str:
    return f"{count.share:.2f} ({count.right} of {count.of})" if count.of else "-"


def _wrong(confident: Confident) -> str:
    return f"{confident.wrong} of {confident.answers} (+{confident.wrong_kind})"


def _format_calibration(calibration: CalibrationGroup) -> str:
    return f"{calibration.stated:.2f} / {calibration.right:.2f}"
