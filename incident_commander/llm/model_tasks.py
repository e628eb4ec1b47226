"""Uses language models to assess an incident's severity, category and cause, and to draft text.

Each task has a local fallback, which uses only the results of the built-in checks.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Literal

from pydantic import BaseModel, ConfigDict, Field

from incident_commander.core.alert import Severity
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.llm.requests import (
    LOCAL_CATEGORIES,
    Analysis,
    Asked,
    Draft,
    MeteredAnswer,
    PatternCategory,
    PatternOpinion,
    SeverityOpinion,
    Situation,
    Suspicion,
)

from .converse import Converse
from .costs.budget import Budget
from .figures import extract_figures
from .models import ModelTask
from .prompts import Prompt, build_prompt
from .reasoner import Reasoner, UnusableAnswer, fall_back_to

MAX_OBSERVATIONS = 60
MAX_SUSPICIONS = 3
MAX_DRAFT_LENGTH = 4_000
"""The maximum length of a draft in characters. A draft within the token limit is shorter than this."""


class ModelTasks:
    """Asks language models the questions that need only one request each.

    Args:
        converse: The client for the models. If None, no model is configured and every answer is local.
    """

    def __init__(self, reasoner: Reasoner, budget: Budget, converse: Converse | None) -> None:
        self._reasoner = reasoner
        self._budget = budget
        self._converse = converse

    async def classify(self, asked: Asked, situation: Situation) -> MeteredAnswer[SeverityOpinion]:
        """Return the severity of an incident. The local fallback uses the severity of the alerts."""
        local = SeverityOpinion(severity=situation.severity)
        return await self._ask_in_form("classify", asked, situation, _SeverityForm, _severity, local)

    async def match(self, asked: Asked, situation: Situation) -> MeteredAnswer[PatternOpinion]:
        """Return the category of an incident. The fallback is the fault that the built-in checks rank first."""
        return await self._ask_in_form("match", asked, situation, _PatternForm, _pattern, _local_pattern(situation))

    async def analyse(self, asked: Asked, situation: Situation) -> MeteredAnswer[Analysis]:
        """Return the likely causes.

        The fallback is the result of the built-in checks. Models are not shown it, so they cannot simply repeat it.
        """
        read, local = partial(_analysis, situation=situation), Analysis(suspicions=situation.suspicions)
        return await self._ask_in_form("analyse", asked, situation, _AnalysisForm, read, local)

    async def draft(self, asked: Asked, wanted: str, facts: Mapping[str, str], ours: str) -> MeteredAnswer[Draft]:
        """Draft a text for people. A draft with a number that is not in the facts is rejected.

        Args:
            wanted: What to write.
            facts: All facts that the draft may state, by name.
            ours: The text from the built-in template, which is used if no model answers.
        """

        local = fall_back_to(Draft(text=ours))
        if self._converse is None:
            return await self._reasoner.ask("draft", asked, (), local)
        told = {"what is asked for": wanted, **facts}
        candidates = await self._converse.in_words(
            "draft",
            build_prompt("draft", told),
            lambda text: _draft(text, told),
            await self._budget.left(asked),
        )
        return await self._reasoner.ask("draft", asked, candidates, local)

    async def _ask_in_form[F: BaseModel, T](
        self, task: ModelTask, asked: Asked, situation: Situation, form: type[F], read: Callable[[F], T], fallback: T
    ) -> MeteredAnswer[T]:
        """Have a model fill in a form about an incident, and convert the form with `read`."""

        if self._converse is None:
            return await self._reasoner.ask(task, asked, (), fall_back_to(fallback))
        left = await self._budget.left(asked)
        candidates = await self._converse.in_form(task, about(task, situation), form, read, left)
        return await self._reasoner.ask(task, asked, candidates, fall_back_to(fallback))


class ModelTaskForm(BaseModel):
    """What a model fills in, with nothing beside."""

    model_config = ConfigDict(extra="forbid", frozen=True)


class SuspicionForm(ModelTaskForm):
    """One cause."""

    service: str = Field(description="one of the list of services")
    fault: FaultKind
    reason: str = Field(min_length=1, max_length=2000)


class _SeverityForm(ModelTaskForm):
    severity: Literal["CRITICAL", "HIGH", "MEDIUM", "LOW"]


class _PatternForm(ModelTaskForm):
    category: PatternCategory
    reasoning: str = Field(min_length=1, max_length=2000)


class _AnalysisForm(ModelTaskForm):
    suspicions: tuple[SuspicionForm, ...] = Field(max_length=MAX_SUSPICIONS)
    next_question: str = Field(max_length=500)


_SEVERITIES: Mapping[str, Severity] = {"CRITICAL": "critical", "HIGH": "high", "MEDIUM": "medium", "LOW": "low"}


def about(task: ModelTask, situation: Situation) -> Prompt:
    """Return a prompt about an incident: its title, its services and the observations."""
    seen = situation.observations[:MAX_OBSERVATIONS]
    return build_prompt(
        task,
        {
            "incident": f"{situation.title}\nthe worst severity that an alert says: {situation.severity}",
            "services": "\n".join(situation.services),
            "observations": "\n".join(seen),
        },
    )


def _severity(form: _SeverityForm) -> SeverityOpinion:
    return SeverityOpinion(severity=_SEVERITIES[form.severity])


def _pattern(form: _PatternForm) -> PatternOpinion:
    return PatternOpinion(category=form.category, reasoning=form.reasoning)


def _local_pattern(situation: Situation) -> PatternOpinion:
    for suspicion in situation.suspicions:
        category = LOCAL_CATEGORIES[suspicion.fault]
        if category is not None:
            kind = suspicion.fault.replace("_", " ")
            return PatternOpinion(category=category, reasoning=f"{kind} at {suspicion.service} is suspected")
    return PatternOpinion(category=None, reasoning="local analysis suspects no fault with a category")


def _analysis(form: _AnalysisForm, situation: Situation) -> Analysis:
    """Convert a model's answer to an analysis. Raises Unusable if the answer names an unknown service."""
    known = {str(service): service for service in situation.services}
    suspicions = []
    for each in form.suspicions:
        if each.service not in known:
            raise UnusableAnswer(f"it suspects {each.service!r}, which is none of the services")
        suspicions.append(Suspicion(service=known[each.service], fault=each.fault, reason=each.reason))
    return Analysis(suspicions=tuple(suspicions), next_question=form.next_question)


def _draft(text: str, told: Mapping[str, str]) -> Draft:
    if len(text) > MAX_DRAFT_LENGTH:
        raise UnusableAnswer(f"its draft has {len(text)} characters, too many for a paragraph")
    made_up = extract_figures(text) - extract_figures("\n".join([*told, *told.values()]))
    if made_up:
        raise UnusableAnswer(f"its draft has numbers that are not in the facts: {', '.join(sorted(made_up)[:5])}")
    # The text is sent to chat channels and terminals, so control characters are removed.
    return Draft(text="".join(each if each.isprintable() or each in "\n\t" else " " for each in text))
