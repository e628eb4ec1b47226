"""Asks the AI services about an incident. Each service is called at the stage where its answer is useful.

The answers are shown to people. They affect neither the diagnosis nor the vote.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Coroutine, Iterator, Sequence
from dataclasses import replace
from datetime import datetime
from functools import reduce, wraps
from typing import TYPE_CHECKING

from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import Diagnosis, Evidence, Hypothesis
from incident_commander.core.event import Update
from incident_commander.core.incident import Incident
from incident_commander.core.llm.requests import (
    AiAnswers,
    Analysis,
    Asked,
    Draft,
    Guarded,
    Knowledge,
    MeteredAnswer,
    Outcome,
    Passage,
    Situation,
    Suspicion,
)
from incident_commander.core.marks import mark_text
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.fault_texts import format_fault_title
from incident_commander.core.texts.wording import describe_time_range
from incident_commander.fixes.agents.case import Case
from incident_commander.llm.retrieval.relevance import select_relevant

if TYPE_CHECKING:
    from incident_commander.llm.ai_services import AiServices

log = logging.getLogger(__name__)


SIMILAR = 5
"""The number of passages about similar incidents to use."""
MAX_SYMPTOMS = 12
"""The maximum number of observations to include in a document search."""


def _catching_errors[**P](ask: Callable[P, Awaitable[AiAnswers]]) -> Callable[P, Coroutine[None, None, AiAnswers]]:
    """Make a question log any error, and return the error as its answer."""

    @wraps(ask)
    async def caught(*args: P.args, **kwargs: P.kwargs) -> AiAnswers:
        try:
            return await ask(*args, **kwargs)
        except Exception as error:
            log.exception("asking the reasoning services failed")
            return AiAnswers(trouble=f"{type(error).__name__}: {error}"[:500])

    return caught


class AiAdvisor:
    """Asks the AI services about an incident.

    The AI services are not expected to raise exceptions. If a service does raise an exception, the incident response
    continues without that service, and the returned answer gives the reason.

    Args:
        practice: Whether to ask about demo incidents too.
        remembers: Whether to store the outcome of incidents in the AI service's memory.
    """

    def __init__(self, ai_services: AiServices, practice: bool = False, remembers: bool = True) -> None:
        self._ai_services = ai_services
        self._demo = practice
        self.remembers = remembers

    def hears(self, incident: Incident) -> bool:
        """Return whether the AI services are asked about this incident."""
        return incident.traits.may_use_models or (self._demo and incident.self_test is None)

    @_catching_errors
    async def on_severity(self, case: Case, seen: Sequence[Evidence]) -> AiAnswers:
        """Ask the AI services how severe the incident is. This is called after detection."""
        asked_by = Asked.about("detection", case.incident)
        _, situation, screened = await self._screened(asked_by, case, situation_of(case, None, seen))
        said = await self._ai_services.opinions.classify(asked_by, situation)
        return screened.with_(AiAnswers(severity=said.value, usage=said.used))

    @_catching_errors
    async def on_causes(self, case: Case, found: Diagnosis | None, seen: Sequence[Evidence]) -> AiAnswers:
        """Ask for suspected causes and for similar incidents.

        This is called after the built-in checks have made their diagnosis.
        """
        asked_by = Asked.about("diagnosis", case.incident)
        shown, situation, screened = await self._screened(asked_by, case, situation_of(case, found, seen))
        # Each separately: if one fails, the answers of the others are still used and none is left running.
        said = await asyncio.gather(
            self._organisation_knowledge(shown, situation),
            self._analysed(shown, situation),
            self._similar(shown, situation),
        )
        return reduce(AiAnswers.with_, said, screened)

    @_catching_errors
    async def on_kind(self, case: Case, found: Diagnosis | None, seen: Sequence[Evidence]) -> AiAnswers:
        """Ask which known pattern the incident matches."""
        asked_by = Asked.about("prediction", case.incident)
        _, situation, screened = await self._screened(asked_by, case, situation_of(case, found, seen))
        said = await self._ai_services.opinions.match(asked_by, situation)
        return screened.with_(AiAnswers(pattern=said.value, usage=said.used))

    @_catching_errors
    async def on_remedies(self, case: Case, found: Diagnosis | None, seen: Sequence[Evidence]) -> AiAnswers:
        """Ask what the organisation's documents say about fixing this kind of incident."""
        asked_by = Asked.about("resolution", case.incident)
        _, situation, screened = await self._screened(asked_by, case, situation_of(case, found, seen))
        lead = found.hypotheses[0] if found and found.hypotheses else None
        said = await self._ai_services.organisation.ask(asked_by, _guidance_question(lead, situation))
        return screened.with_(
            AiAnswers(guidance=_drop_unrelated_passages(said.value, case, situation), usage=said.used)
        )

    @_catching_errors
    async def on_words(self, incident: Incident, update: Update) -> AiAnswers:
        """Ask for a draft summary of how the incident ended.

        The result contains no draft if no model wrote one, or if the guardrail blocked it.
        """
        asked_by = Asked.about("communication", incident)
        wanted = "A short paragraph for people who were not there: what happened, why, and how it ended."
        facts = {"subject": update.subject, "facts": update.body}
        said = await self._ai_services.opinions.draft(asked_by, wanted, facts, update.body)
        if _is_local(said):
            return AiAnswers(usage=said.used)
        checked = await self._ai_services.guard.check(asked_by, said.value.text, "output", update.body)
        draft = None if checked.value.blocked else said.value
        return AiAnswers(
            draft=draft, guarded=_guard_findings("a draft", checked.value), usage=(*said.used, *checked.used)
        )

    @_catching_errors
    async def on_end(self, incident: Incident, outcome: Outcome) -> AiAnswers:
        """Store how the incident ended in the AI service's memory."""
        said = await self._ai_services.memory.remember(Asked.about("memory", incident), outcome)
        return AiAnswers(remembered=said.value.where, trace=said.value.trace, usage=said.used)

    async def _screened(self, asked_by: Asked, case: Case, situation: Situation) -> tuple[Case, Situation, AiAnswers]:
        """Check the text of alerts and changes with the guardrail.

        If the guardrail blocks the text, it is removed from the returned case and situation. Results are cached by
        text, so the guardrail is called again only when alerts or changes are added.
        """
        outside = tuple(_external_text(case))
        checked = await self._ai_services.guard.check(asked_by, "\n".join(outside), "input")
        if checked.value.blocked:
            kept = tuple(each for each in situation.observations if each not in outside)
            situation = situation.model_copy(update={"observations": kept})
            case = replace(case, observations=replace(case.observations, changes=()))
        screened = AiAnswers(guarded=_guard_findings("alerts and changes", checked.value), usage=checked.used)
        return case, situation, screened

    @_catching_errors
    async def _organisation_knowledge(self, case: Case, situation: Situation) -> AiAnswers:
        """Return what the organisation's documents say about such incidents."""
        said = await self._ai_services.organisation.ask(Asked.about("diagnosis", case.incident), _question(situation))
        return AiAnswers(knowledge=_drop_unrelated_passages(said.value, case, situation), usage=said.used)

    @_catching_errors
    async def _analysed(self, case: Case, situation: Situation) -> AiAnswers:
        """Return the causes that a model suspects, checked against the observations."""
        asked_by = Asked.about("diagnosis", case.incident)
        said = await self._ai_services.opinions.analyse(asked_by, situation)
        if _is_local(said) or not said.value.suspicions:
            return AiAnswers(analysis=said.value, usage=said.used)
        grounds = "\n".join(situation.observations)
        claim = "\n".join(f"{cause.fault} of {cause.service}: {cause.reason}" for cause in said.value.suspicions)
        checked = await self._ai_services.guard.check(asked_by, claim, "output", grounds)
        analysis = Analysis(next_question=said.value.next_question) if checked.value.blocked else said.value
        return AiAnswers(
            analysis=analysis, guarded=_guard_findings("suspicions", checked.value), usage=(*said.used, *checked.used)
        )

    @_catching_errors
    async def _similar(self, case: Case, situation: Situation) -> AiAnswers:
        """Return the relevant passages from documents and memory, the most similar first."""
        asked_by, looked_for = Asked.about("diagnosis", case.incident), _question(situation)
        service = situation.services[0] if situation.services else ServiceName("unknown-service")
        written, remembered = await asyncio.gather(
            self._ai_services.retriever.retrieve(asked_by, looked_for, SIMILAR),
            self._ai_services.memory.recall(asked_by, service, looked_for, SIMILAR),
        )
        passages = list({(each.title, each.text): each for each in (*written.value, *remembered.value)}.values())
        used = (*written.used, *remembered.used)
        if not passages:
            return AiAnswers(usage=used)
        # The symptoms find the passages, but they would rank one about an affected caller above one about the cause.
        subject = _describe_cause(situation.suspicions[0]) if situation.suspicions else looked_for
        embedded = await self._ai_services.embedder.embed(asked_by, [subject, *(each.text for each in passages)])
        ranked = [passages[index] for index in embedded.value.rank_by_similarity()]
        return AiAnswers(similar=_select_relevant(ranked, case, situation)[:SIMILAR], usage=(*used, *embedded.used))


def add_model_draft(update: Update, ai_answers: AiAnswers) -> Update:
    """Prepend the model's draft, if any, to the update's text, and name the service that wrote the draft."""
    by = ai_answers.by("draft")
    if ai_answers.draft is None or by is None or by.service is None:
        return update
    whose = mark_text(
        "draft", f"\n\nDrafted by {by.service} ({by.provenance.source}); the facts, by Incident Commander:"
    )
    return update.model_copy(update={"body": f"{ai_answers.draft.text}{whose}\n{update.body}"})


def situation_of(case: Case, found: Diagnosis | None, seen: Sequence[Evidence]) -> Situation:
    """Describe an incident for a model: what was observed, without the conclusions of the built-in checks.

    The causes that the built-in checks suspect are included only for use by the local fallbacks.

    Args:
        seen: The evidence from detection.
    """
    suspected = found.hypotheses if found else ()
    return Situation(
        title=case.incident.title,
        severity=case.incident.severity,
        services=tuple(dict.fromkeys(_services(case, suspected))),
        observations=tuple(dict.fromkeys((*_observations(suspected, seen), *_external_text(case)))),
        suspicions=tuple(
            Suspicion(
                service=each.service,
                fault=each.fault,
                reason="; ".join(evidence.what for evidence in each.evidence[:2]) or "local analysis ranks it so",
            )
            for each in suspected[:3]
        ),
    )


def _is_local(said: MeteredAnswer[Analysis] | MeteredAnswer[Draft]) -> bool:
    return not said.used or said.used[-1].service is None


def _guard_findings(what: str, checked: Guarded) -> tuple[str, ...]:
    """Return the guard's findings, each prefixed with `what`, the name of the checked text."""
    rated = () if checked.grounding is None else (f"grounding rated {checked.grounding:.2f}",)
    return tuple(f"{what}: {finding}" for finding in (*checked.findings, *rated))


def _drop_unrelated_passages(answer: Knowledge, case: Case, situation: Situation) -> Knowledge:
    """Return an answer without its unrelated search results. A written answer keeps all the sources that it cites."""
    if answer.text:
        return answer
    return answer.updated({"passages": _select_relevant(answer.passages, case, situation)})


def _select_relevant(passages: Sequence[Passage], case: Case, situation: Situation) -> tuple[Passage, ...]:
    """Return the passages about the alerts or the most likely cause.

    The symptoms are no topics, because they mention every service that the failure has reached.
    """
    topics = list({alert.name for alert in case.alerts}) or [situation.title]
    if not situation.suspicions:
        return select_relevant(passages, topics, next(iter(case.incident.services), ""))
    lead = situation.suspicions[0]
    return select_relevant(passages, [*topics, _describe_cause(lead)], lead.service)


def _describe_cause(cause: Suspicion) -> str:
    return f"{text.format_identifier(cause.fault)}: {format_fault_title(cause.fault, cause.service)}"


def _question(situation: Situation) -> str:
    symptoms = "; ".join(situation.observations[:MAX_SYMPTOMS])
    return f"What is known of incidents such as {situation.title}? Symptoms: {symptoms}"


def _guidance_question(lead: Hypothesis | None, situation: Situation) -> str:
    what = f"{text.format_identifier(lead.fault)} of {lead.service}" if lead else situation.title
    return f"How can we fix {what}? Symptoms: {'; '.join(situation.observations[:MAX_SYMPTOMS])}"


def _services(case: Case, suspected: Sequence[Hypothesis]) -> Iterator[ServiceName]:
    yield from case.incident.services
    yield from (each.service for each in suspected)
    yield from (service.name for service in case.observations.topology.services)


def _observations(suspected: Sequence[Hypothesis], seen: Sequence[Evidence]) -> Iterator[str]:
    """Yield the evidence for and against the suspected causes, and the abnormal signals."""
    for hypothesis in suspected:
        told = (*hypothesis.evidence, *hypothesis.against)
        yield from (hypothesis.defect.what,) if hypothesis.defect else ()
        # A diagnosis of an earlier version may include a model's suspicion, which another model would repeat.
        yield from (evidence.what for evidence in told if evidence.signal != "model")
    yield from (evidence.what for evidence in seen)


def _external_text(case: Case) -> Iterator[str]:
    """Yield the text that comes from external sources: alerts and changes."""
    for alert in case.alerts:
        yield " ".join((f"alert {alert.name} of {alert.service or 'no service'}:", *alert.annotations.values()))
    for change in case.observations.changes:
        yield f"{change.kind} {describe_time_range(change.at, change.latest, datetime.isoformat)}: {change.summary}"
