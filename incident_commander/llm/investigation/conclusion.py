"""Asks a model for its conclusion about an incident, and checks the conclusion against what the model was shown."""

import re
from dataclasses import replace
from functools import partial
from typing import Annotated

from pydantic import BaseModel, BeforeValidator, Field

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.llm.investigation import Citation, Conclusion, Confidence, Outcome, SuggestedCause

from ..prompts import load_request_text
from .briefing.overview import Overview
from .citations import MIN_QUOTE_LENGTH, Checked, Shown
from .conversation import AnswerRejected, ModelQuestion, Participants, ask_model, reject_invented_evidence

MAX_CAUSES = 3
MAX_TITLE_LENGTH, MAX_SUMMARY_LENGTH = 120, 300
"""The limits in characters, within which both fit into one notification."""
_NAME = re.compile(r"(?!.*[.:].*/)[A-Za-z0-9][A-Za-z0-9._:/-]{1,99}")  # never a URL, because it appears in messages

Answer = tuple[Conclusion, tuple[SuggestedCause, ...]]

# A model may capitalise a choice, or give a single quotation instead of a list.
_Chosen = BeforeValidator(lambda said: said.strip().lower().replace(" ", "_") if isinstance(said, str) else said)
_Listed = BeforeValidator(lambda said: [said] if isinstance(said, str) else said)


class _Claim(BaseModel):
    # The evidence comes first, because a model writes the fields in this order.
    evidence: Annotated[list[str], _Listed] = Field(default=[], max_length=6, description="copied exactly")
    explanation: str = Field(max_length=1200)
    component: str = Field(default="", max_length=200, description="where the problem starts; only for a cause")
    kind: Annotated[FaultKind, _Chosen] = "unknown"
    link_to: str = Field(default="", max_length=200, description="only for a broken link: its other end")
    simultaneous: bool = Field(default=False, description="true for a separate fault, false for an alternative")
    confidence: Annotated[Confidence, _Chosen]


class _Form(BaseModel):
    findings: list[_Claim] = Field(min_length=1, max_length=MAX_CAUSES, description="the likeliest first")
    outcome: Annotated[Outcome, _Chosen]
    title: str = Field(default="", max_length=MAX_TITLE_LENGTH, description="what is wrong, in at most ten words")
    summary: str = Field(default="", max_length=MAX_SUMMARY_LENGTH, description="one plain sentence")
    check_next: str = Field(default="", max_length=900, description="the steps that a person should take")


async def ask_for_conclusion(participants: Participants, overview: Overview) -> Answer | None:
    """Return the model's conclusion and its causes, or None if it gave no answer that passed the checks."""
    accept = partial(_accept, overview)
    question = ModelQuestion("investigate", "What caused this incident?", overview.sections, _Form, accept)
    if participants.earlier:
        question = replace(question, title="Does the conclusion still hold?", request=load_request_text("follow_up"))
    return await ask_model(participants, question)


def _accept(overview: Overview, form: _Form, shown: Shown) -> Answer:
    first, check_next = form.findings[0], form.check_next.strip()
    causes: dict[object, SuggestedCause] = {}
    for claim in form.findings if form.outcome == "cause" else ():
        cause = _cause(claim, overview, shown)
        if not causes:
            cause = cause.updated({"check_next": check_next, "is_simultaneous": False})
        causes.setdefault((cause.service, cause.fault), cause)
    title, summary = " ".join(form.title.split()).rstrip("."), " ".join(form.summary.split())
    reject_invented_evidence(shown.check((), f"{title}\n{summary}"))
    if form.outcome == "cannot_tell" and not check_next:
        raise AnswerRejected("The answer does not say in `check_next` what a person should check.")
    conclusion = Conclusion(
        outcome=form.outcome,
        confidence=first.confidence,
        explanation=first.explanation.strip(),
        citations=_check_claim(first, shown, needs_quotation=form.outcome != "cannot_tell").citations,
        check_next=check_next,
        title=title,
        summary=summary,
    )
    return conclusion, tuple(causes.values())


def _cause(claim: _Claim, overview: Overview, shown: Shown) -> SuggestedCause:
    checked, named = _check_claim(claim, shown), claim.component.strip()
    known = overview.names.get(shown.masks.unmask(named).lower())
    if known is None and not (_NAME.fullmatch(named) and shown.mentions(named)):
        raise AnswerRejected(
            "The component is neither in the list of components nor a single name that occurs in the data."
        )
    service = known or ServiceName(named)
    link_to = _other_end(claim, service, overview, shown)
    ends = (service, link_to) if link_to else (service,)
    if not any(_concerns(each, end, overview) for each in checked.evidence for end in ends):
        raise AnswerRejected(
            f"No quotation is evidence about {named}. Quote a metric, log message, object or change of that component, "
            "or of one that calls it or that it calls."
        )
    return SuggestedCause(
        service=service,
        role="cause",
        fault=claim.kind,
        explanation=claim.explanation.strip(),
        citations=checked.citations,
        confidence=claim.confidence,
        is_monitored=known is not None,
        link_to=link_to,
        is_simultaneous=claim.simultaneous,
    )


def _other_end(claim: _Claim, service: ServiceName, overview: Overview, shown: Shown) -> ServiceName | None:
    """Return the component at the other end of a broken link, or None if the claim is not about a link."""
    if not (named := claim.link_to.strip()):
        return None
    known = overview.names.get(shown.masks.unmask(named).lower())
    if known is None:
        raise AnswerRejected(
            "`link_to` is not in the list of components. If one end of the link has no telemetry, give that end as "
            "`component`, and the other end as `link_to`."
        )
    return None if known == service else known


def _check_claim(claim: _Claim, shown: Shown, *, needs_quotation: bool = True) -> Checked:
    checked = shown.check(claim.evidence, claim.explanation)
    reject_invented_evidence(checked)
    if needs_quotation and not checked.citations:
        raise AnswerRejected(f"The claim has no quotation of at least {MIN_QUOTE_LENGTH} characters.")
    return checked


def _concerns(cited: Citation, service: ServiceName, overview: Overview) -> bool:
    """Return whether a line can be evidence about a component, which may itself be too broken to report anything."""
    graph = overview.graph
    if graph is None or cited.service in (service, None) or service.casefold() in cited.line.casefold():
        return True
    if cited.service is not None and service in overview.hosted.get(cited.service, ()):
        return True
    is_placed = service in graph.callers or service in graph.callees
    return cited.service in (*graph.dependents(service), *graph.dependencies(service)) or not is_placed
