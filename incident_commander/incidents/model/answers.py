"""Lets a language model answer people's questions about an incident, using the investigation tools."""

import asyncio
import contextlib
import logging
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING

from incident_commander.core.aws.lookups.ports import LookupLog
from incident_commander.core.base import ServiceName
from incident_commander.core.incident import Incident
from incident_commander.core.llm.questions import Inquiry, ModelReply
from incident_commander.core.llm.requests import Asked
from incident_commander.core.ports import Environment, Environments
from incident_commander.core.record import IncidentRecord
from incident_commander.fixes.agents.case import Case
from incident_commander.llm.investigation.answering import Answerer
from incident_commander.llm.investigation.conversation import Allowance
from incident_commander.telemetry.sources import Sources, open_live_environment

from .aws_lookups import store_aws_lookup
from .investigations import ModelInvestigations, screen_case
from .tools import build_case_overview, build_incident_tools

if TYPE_CHECKING:
    from ..stages import Stages

MAX_CONCURRENT_QUESTIONS = 3
"""The maximum number of questions that a model answers concurrently in one process."""
MAX_TOKENS_PER_QUESTION = 30_000
READ_SECONDS = 30.0
"""The time limit for reading telemetry for the tools. If it is exceeded, the model gets only the stored facts."""
_EXTRA_SECONDS = 60.0
"""The time allowed for runbooks and guardrails, in addition to the model's time limit."""

log = logging.getLogger(__name__)


class ModelAnswers:
    """Answers questions using the same model, knowledge and limits as `investigations`.

    Args:
        connect: A function that creates new telemetry sources, so that a failed read does not affect the sources that
            the incident response uses.
    """

    def __init__(
        self,
        investigations: ModelInvestigations,
        stages: Stages,
        environments: Environments,
        connect: Callable[[], Sources],
    ) -> None:
        self._investigations, self._stages = investigations, stages
        self._environments, self._connect = environments, connect
        self._places = asyncio.Semaphore(MAX_CONCURRENT_QUESTIONS)

    def covers(self, incident: Incident) -> bool:
        """Return whether the model may be asked about this incident."""
        return self._investigations.covers(incident)

    async def answer(self, record: IncidentRecord, inquiry: Inquiry, show: Callable[[ModelReply], None]) -> ModelReply:
        """Return the model's answer, or the reason why there is none.

        `show` receives the partial answer as it is written.
        """
        if self._places.locked():
            return ModelReply(
                notes=(f"The model is answering {MAX_CONCURRENT_QUESTIONS} other questions. Ask again in a moment.",)
            )
        seconds = READ_SECONDS + self._investigations.investigator.max_seconds + _EXTRA_SECONDS
        try:
            async with self._places, asyncio.timeout(seconds):
                return await self._answer(record, inquiry, show)
        except TimeoutError:
            return ModelReply(notes=(f"The model did not answer within {seconds:g} seconds.",))
        except Exception as error:
            log.exception("incident=<%s> | a question could not be answered by a model", record.incident.id)
            return ModelReply(notes=(f"Asking the model failed with {type(error).__name__}. See the server's log.",))

    async def _answer(self, record: IncidentRecord, inquiry: Inquiry, show: Callable[[ModelReply], None]) -> ModelReply:
        incident, investigator = record.incident, self._investigations.investigator
        asked = _build_caller(incident)
        answerer = Answerer(investigator.chat, self._investigations.guard)
        problems: list[str] = []
        async with contextlib.AsyncExitStack() as stack:
            case = None
            if inquiry.within is None or inquiry.within:
                environment = await self._environments.environment(incident.practice_run)
                if environment.traits.own_monitoring:
                    environment = await stack.enter_async_context(
                        open_live_environment(self._connect, environment.policy)
                    )
                try:
                    async with asyncio.timeout(READ_SECONDS):
                        case = await self._case(asked, record, environment, inquiry)
                        overview = (await self._stages.analysts.examine(build_case_overview, case)).value
                except TimeoutError:
                    problems.append("Telemetry could not be read in time, so the model got only the stored evidence.")
                else:
                    names = dict.fromkeys(map(ServiceName, (*inquiry.services, *sorted(overview.names.values()))))
                    services = [name for name in names if inquiry.within is None or name.lower() in inquiry.within]
                    inquiry = replace(inquiry, services=services)
                    within = None if inquiry.within is None else services
                    screen = partial(screen_case, self._investigations.guard, asked)
                    lookups = LookupLog(partial(store_aws_lookup, self._investigations.database, incident.id))
                    tools = build_incident_tools(
                        case, environment, overview.onset, within, screen=screen, lookups=lookups
                    )
                    answerer = replace(answerer, tools=tools if services else ())
            if case is not None and inquiry.within is None:
                known = await stack.enter_async_context(investigator.knowledge.about(asked, case.alerts))
                answerer = replace(answerer, runbooks=known.runbooks, tools=(*answerer.tools, *known.tools))
                problems += known.problems
            allowance = Allowance(min(MAX_TOKENS_PER_QUESTION, investigator.max_tokens), investigator.max_seconds)
            reply = await answerer.answer(asked, inquiry, allowance, show)
        return reply.updated({"notes": (*reply.notes, *problems)})

    async def _case(self, asked: Asked, record: IncidentRecord, environment: Environment, inquiry: Inquiry) -> Case:
        until = record.incident.ended_at or await environment.clock.now()
        case = await self._stages.case_at(record, environment, until)
        if not inquiry.may_read_diffs:
            hosts = tuple(each.without_diffs() for each in case.observations.hosts)
            case = replace(case, observations=replace(case.observations, hosts=hosts))
        return await screen_case(self._investigations.guard, asked, case)


def _build_caller(incident: Incident) -> Asked:
    """Return the caller for a question. One about an incident that has ended cannot use the reserved budget."""
    asked = Asked.about("communication", incident)
    return asked if incident.ended_at is None else replace(asked, is_urgent=False)
