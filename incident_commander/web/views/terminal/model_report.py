"""Reports what a language model said about a recorded incident, as JSON and as text for the terminal."""

from collections.abc import Iterator, Sequence
from decimal import Decimal
from typing import Literal, Self

from pydantic import Field

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.findings import Diagnosis
from incident_commander.core.fixes.plan import Action
from incident_commander.core.llm.investigation import (
    Citation,
    Conclusion,
    ModelFix,
    ModelInvestigation,
    ServiceJudgement,
    SuggestedCause,
)
from incident_commander.core.llm.opinion import build_model_opinion
from incident_commander.core.llm.usage import Usage, Usd
from incident_commander.core.marks import has_kind, mark_text
from incident_commander.core.terminal.layout import format_terminal_section, wrap_paragraph
from incident_commander.core.texts.fault_texts import format_fault_phrase
from incident_commander.core.texts.model_texts import describe_model_conclusion, format_suggested_cause_phrase
from incident_commander.core.texts.proposal_texts import describe_irreversibility
from incident_commander.core.texts.wording import (
    add_full_stop,
    describe_action,
    describe_check_condition,
    describe_plan,
    format_count,
)

from ..model.opinion import OpinionView

LABEL = "suggested by the model"
NOT_ASKED = "The model was not asked, because the cause is confirmed. Add --even-if-confirmed to ask it anyway."
REQUESTS_DIFFER = mark_text(
    "requests_differ", "The recorded requests differ from today's, so the investigation could not be replayed."
)
"""How `ended` begins for an investigation that was only read from a file of recorded answers."""


class CallTotals(Value):
    """The cost and duration of a set of AI service calls.

    Attributes:
        usd: The cost of the calls that have a price. It is None if there were calls and all of them are unpriced.
        unpriced_calls: The calls whose cost is unknown, which `usd` does not include.
        seconds: The time spent waiting for the answers.
    """

    tokens: int
    usd: Usd | None
    unpriced_calls: int
    seconds: float

    @classmethod
    def of(cls, usage: Sequence[Usage]) -> Self:
        """Add up the calls that were not answered locally."""
        calls = [each for each in usage if each.service is not None]
        priced = [each.cost.usd for each in calls if each.cost.usd is not None]
        return cls(
            tokens=sum((each.input_tokens or 0) + (each.output_tokens or 0) for each in calls),
            usd=sum(priced, Decimal(0)) if priced or not calls else None,
            unpriced_calls=len(calls) - len(priced),
            seconds=round(sum(each.latency_ms for each in calls) / 1000, 3),
        )

    @property
    def cost(self) -> str:
        if self.usd is None:
            return "unpriced"
        unpriced = f" and {format_count(self.unpriced_calls, 'unpriced call')}" if self.unpriced_calls else ""
        return f"${self.usd:.4f}{unpriced}"


class RejectedClaim(Value):
    """A model's answer that was rejected.

    `invented` lists the quotations and figures that were not in the model's input.
    """

    service: ServiceName | None
    reason: str
    invented: tuple[str, ...]


class ModelReport(Value):
    """The field `model` of `diagnose --with-model --json`.

    Attributes:
        examined: The services that the model named or quoted in its answer.
        judgements: The same causes as `suggestions`, for programs that were written for earlier versions.
        possible_fixes: The actions that the model could choose from.
        fix: The action that the model chose, or None if it chose none.
        distinct_tokens: The tokens of the conversation if each is counted once. `spent` counts them in every call.
        failures: The reason for each call that gave no usable answer.
        requests_differ: Whether the conclusion was read from a recording that could not be replayed. If so, its
            citations were not checked.
        opinion: The model's conclusion, whether it is the incident's answer, and what the built-in checks say.
    """

    asked: bool
    provenance: Literal["live", "recorded"]
    ended: str
    model: str = ""
    label: str = LABEL
    examined: tuple[ServiceName, ...] = ()
    suggestions: tuple[SuggestedCause, ...] = ()
    conclusion: Conclusion | None = None
    possible_fixes: tuple[Action, ...] = ()
    fix: ModelFix | None = None
    judgements: tuple[ServiceJudgement, ...] = ()
    rejected: tuple[RejectedClaim, ...] = ()
    calls: int = 0
    failures: tuple[str, ...] = ()
    spent: CallTotals = CallTotals.of(())
    distinct_tokens: int = 0
    requests_differ: bool = Field(default=False, exclude_if=lambda differ: not differ)
    opinion: OpinionView | None = None


def build_model_report(
    done: ModelInvestigation | None, provenance: Literal["live", "recorded"], found: Diagnosis | None = None
) -> ModelReport:
    """Summarise a model's investigation. Pass None for a case in which the model was not consulted.

    Args:
        found: The result of the built-in checks. Without it, the report does not say what the incident's answer is.
    """
    if done is None:
        return ModelReport(asked=False, provenance=provenance, ended=NOT_ASKED)
    calls = [step for step in done.steps if step.kind == "call"]
    cited = done.conclusion.citations if done.conclusion else ()
    named = (*(each.service for each in done.suggestions), *(each.service for each in cited))
    requests_differ = has_kind(done.ended, "requests_differ")
    opinion = build_model_opinion(done, found.cause) if found and not requests_differ else None
    return ModelReport(
        asked=True,
        provenance=provenance,
        ended=done.ended,
        model=done.model,
        examined=tuple(dict.fromkeys(filter(None, named))),
        suggestions=done.suggestions,
        conclusion=done.conclusion,
        possible_fixes=done.possible_fixes,
        fix=done.fix,
        judgements=done.suggestions,
        rejected=tuple(RejectedClaim(service=s.service, reason=s.title, invented=s.invented) for s in done.rejected),
        calls=len(calls),
        failures=tuple(step.text for step in calls if step.text),
        spent=CallTotals.of(done.usage),
        distinct_tokens=done.distinct_tokens,
        requests_differ=requests_differ,
        opinion=OpinionView.of(opinion) if opinion else None,
    )


def format_model_report(report: ModelReport) -> str:
    """Return the report as text without control characters."""
    return "\n".join(_lines(report) if report.asked else wrap_paragraph(report.ended, ""))


def _lines(report: ModelReport) -> Iterator[str]:
    name = f" ({report.model}, {report.provenance})" if report.model else f" ({report.provenance})"
    yield from wrap_paragraph(f"INVESTIGATION BY THE MODEL{name}. It does not change the verdict above.", "")
    if report.requests_differ:
        yield from ("", *wrap_paragraph(report.ended, ""))
    if opinion := report.opinion:
        yield ""
        yield from wrap_paragraph(opinion.text, "Answer:  ")
        yield from wrap_paragraph(opinion.summary, "The model's summary: ")
    for each in report.suggestions:
        yield from _claim(_cause_title(each), each.explanation, each.citations, each.check_next)
    if (found := report.conclusion) and not report.suggestions:
        yield from _claim(describe_model_conclusion(found, ()), found.explanation, found.citations, found.check_next)
    yield from _fix_lines(report)
    if not report.requests_differ:
        yield from _run_lines(report)


def _run_lines(report: ModelReport) -> Iterator[str]:
    yield from format_terminal_section("Rejected claims", [each.reason for each in report.rejected], "-")
    yield from format_terminal_section("Failed calls", list(dict.fromkeys(report.failures)), "-")
    yield ""
    yield from wrap_paragraph(report.ended, "")
    invented = sum(len(each.invented) for each in report.rejected)
    for label, value in (
        ("Calls", f"{report.calls}, of which {len(report.failures)} failed"),
        ("Claims", f"{int(report.conclusion is not None)} accepted, {len(report.rejected)} rejected"),
        ("Citations", f"{invented} rejected"),
        ("Tokens", f"{report.spent.tokens:,}" if report.spent.tokens or not report.calls else "not reported"),
        ("Cost", report.spent.cost),
        ("Time", f"{report.spent.seconds:.1f} s"),
    ):
        yield f"{label}:".ljust(15) + value


def _fix_lines(report: ModelReport) -> Iterator[str]:
    yield from format_terminal_section("Possible fixes", [describe_action(each) for each in report.possible_fixes], "-")
    if (fix := report.fix) is None:
        if report.possible_fixes:
            yield from ("", "The model proposes none of them.")
        return
    label = "Chosen by the model, but not proposed" if fix.withheld else "Fix proposed by the model"
    lasting = [describe_irreversibility(len(fix.plan.steps))] if fix.plan.undo is None else []
    yield from format_terminal_section("Warnings about the model's fix", [*fix.plan.warnings, *lasting], "-")
    yield from _claim(f"{label}: {add_full_stop(describe_plan(fix.plan))}", fix.reason, fix.evidence, "")
    yield from wrap_paragraph(fix.withheld, "  Withheld:   ")
    for check in fix.plan.checks:
        yield from wrap_paragraph(describe_check_condition(check), "  Verify:     ")


def _cause_title(cause: SuggestedCause) -> str:
    label = f"{LABEL.capitalize()}, as a simultaneous fault" if cause.is_simultaneous else LABEL.capitalize()
    phrase = format_suggested_cause_phrase(cause) if cause.link_to else format_fault_phrase(cause.fault, cause.service)
    agrees = " The built-in checks found the same cause." if cause.agrees else ""
    unknown = "" if cause.is_monitored or cause.link_to else " There is no telemetry for this component."
    confidence = f" ({cause.confidence} confidence)" if cause.confidence else ""
    return f"{label}: {phrase}{confidence}.{agrees}{unknown}"


def _claim(title: str, explanation: str, citations: Sequence[Citation], check_next: str) -> Iterator[str]:
    yield ""
    yield from wrap_paragraph(title, "")
    yield from wrap_paragraph(explanation, "  Why:        ")
    for line in dict.fromkeys(f"{each.line} ({each.source})" for each in citations):
        yield from wrap_paragraph(line, "  Evidence:   ")
    yield from wrap_paragraph(check_next, "  Check next: ")
