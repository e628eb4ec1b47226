"""Runs the configured model on recorded incidents as a server would, or replays the model's recorded answers."""

import asyncio
import logging
import tempfile
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, replace
from datetime import datetime
from importlib.util import find_spec
from itertools import count
from pathlib import Path
from typing import Literal

from pydantic import TypeAdapter

from incident_commander.core.alert import Alert
from incident_commander.core.base import Fingerprint, IncidentId, ServiceName
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.diagnosis.findings import Diagnosis, Impact, Verdict
from incident_commander.core.fixes.possible_fixes import ChosenValues, PossibleFixes
from incident_commander.core.incident import Incident
from incident_commander.core.llm.investigation import ConversationStep, ModelInvestigation, SuggestedCause
from incident_commander.core.llm.requests import Asked, Guarded, MeteredAnswer
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, upgrade_schema
from incident_commander.core.telemetry import AlertSignal, Observations
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.fixes.from_model import list_possible_fixes
from incident_commander.incidents.model.investigations import screen_case
from incident_commander.incidents.model.tools import build_case_overview, build_recorded_case_tools
from incident_commander.llm.ai_services import AiServices
from incident_commander.llm.answers_file import NOT_RECORDED, RecordedAnswers, RecordedChat, compute_request_digest
from incident_commander.llm.endpoints.endpoint import build_model_endpoint
from incident_commander.llm.investigation.citations import Section
from incident_commander.llm.investigation.investigator import Investigator, mark_shared_causes
from incident_commander.llm.investigation.team_knowledge import TeamKnowledge
from incident_commander.llm.masking import Masks
from incident_commander.llm.ports import Guard
from incident_commander.llm.reasoner import LOCAL

from ..connections import create_ai_services
from ..operating.logs import log_to_stderr
from ..operating.saved_settings import apply_saved_model
from .stored_conclusions import CaseRequests, StoredConclusions

_GUARDED, _RUNBOOKS = TypeAdapter(Guarded), TypeAdapter(tuple[Section, ...])


class NoModel(Exception):
    """No language model is available. The message says what to configure or install."""


@contextmanager
def open_model_trial(
    record: Path | None, replay: Path | None, even_if_confirmed: bool, report: Callable[[str], None]
) -> Iterator[ModelTrial]:
    """Set up a trial with the configured model. If `replay` is given without `record`, the settings are not read.

    Raises:
        NoModel, BadSettings, AnswersFileError: The trial cannot start.
    """
    # MCP servers would describe the present, not the incident.
    unused = {"mcp_servers_file": None}
    settings = None if replay and not record else apply_saved_model(read_installed_settings()).model_copy(update=unused)
    if settings is not None and settings.ai == "off":
        raise NoModel(
            "No language model is configured. Connect one with `incident-commander init`, set IC_AI as "
            "docs/integrations/model-endpoints.md describes, or use recorded answers with --replay FILE."
        )
    if find_spec("strands") is None:
        raise NoModel("An investigation by a model needs the Strands package. Install incident-commander[ai].")
    if settings is not None:
        build_model_endpoint(settings)  # Mistakes in the settings are reported before any case is read.
    log_to_stderr()
    logging.getLogger("strands").setLevel(logging.CRITICAL)  # It logs the names of tools that a model made up.
    with tempfile.TemporaryDirectory(prefix="incident-commander-model-") as folder:
        yield ModelTrial(settings, Path(folder), RecordedAnswers(replay, record), even_if_confirmed, report)


class ModelTrial:
    """Runs a model on any number of cases. Usage is stored in `folder` and counts towards the daily budget.

    Args:
        settings: The settings, or None to use only recorded answers.
        report: A callback that receives progress messages.
    """

    def __init__(
        self,
        settings: Settings | None,
        folder: Path,
        answers: RecordedAnswers,
        even_if_confirmed: bool,
        report: Callable[[str], None],
    ) -> None:
        self.answers, self.report = answers, report
        self._settings, self._even_if_confirmed = settings, even_if_confirmed
        self._url, self._key = f"sqlite:///{folder / 'usage.db'}", folder / "ledger.key"
        self._stored = StoredConclusions(answers.entries)
        self._numbers = count(1)
        if settings is not None:
            upgrade_schema(self._url)

    @property
    def provenance(self) -> Literal["live", "recorded"]:
        """The origin of the answers: `recorded` if any answer was read from a file, and `live` otherwise."""
        return "recorded" if self._settings is None or self.answers.replayed else "live"

    def asks_about(self, verdict: Verdict) -> bool:
        """Return whether the model should investigate a case with this verdict."""
        return self._even_if_confirmed or verdict != "confirmed"

    def case(self, seen: Observations, alerting: Mapping[ServiceName, datetime], impact: Impact | None) -> Case:
        """Wrap recorded telemetry in a new incident, so that the case has its own budget."""
        unnamed = (AlertSignal("alert", service, since) for service, since in alerting.items())
        signals = (*seen.alerts, *(each for each in unnamed if all(a.service != each.service for a in seen.alerts)))
        began = min((each.fired_at for each in signals), default=seen.window.end)
        incident = Incident(
            id=IncidentId(f"case-{next(self._numbers)}"),
            title=signals[0].name if signals else "alert",
            status="open",
            severity="high",
            services=tuple(sorted(alerting)),
            sources=("case",),
            clock="wall",
            began_at=began,
            opened_at=began,
        )
        return Case(incident, tuple(map(_alert, signals)), seen, impact, seen.window.end)

    def consult(self, case: Case, found: Diagnosis) -> ModelInvestigation:
        """Have the model investigate a case."""

        async def consulted() -> ModelInvestigation:
            async with self._services() as services:
                return await self._investigate(services, case, found)

        return asyncio.run(consulted())

    @asynccontextmanager
    async def _services(self) -> AsyncIterator[AiServices | None]:
        """Create new AI services for each case, so that an open circuit breaker does not affect later cases."""
        database = Database(self._url, self._key)
        if self._settings is None or (services := create_ai_services(self._settings, database)) is None:
            yield None
            return
        await database.open()
        try:
            await services.open()
            await services.warm()  # Slow imports must not count towards the time limit.
            yield services
        finally:
            services.close()
            await database.close()

    async def _investigate(self, services: AiServices | None, case: Case, found: Diagnosis) -> ModelInvestigation:
        asked, live = Asked.about("diagnosis", case.incident), services.investigator if services else None
        chat = RecordedChat(self.answers, live.chat if live else None)
        investigator, missing = live or Investigator(chat), self.answers.missing

        async def max_tokens() -> int:
            return investigator.max_tokens

        tokens = await self.answers.limit("tokens", max_tokens if live else None)
        investigator = replace(investigator, chat=chat, knowledge=TeamKnowledge(), max_tokens=tokens)
        guard = _RecordedGuard(self.answers, services.guard if services else None)
        case = await screen_case(guard, asked, case)
        overview = build_case_overview(case)
        overview = replace(overview, sections=(*overview.sections, *await self._runbooks(live, asked, case)))

        async def note(step: ConversationStep) -> None:
            if step.kind != "call" or step.text not in ("", NOT_RECORDED):
                self.report(_progress(step))

        async def list_fixes(faults: Mapping[int, SuggestedCause], chosen: ChosenValues | None = None) -> PossibleFixes:
            return list_possible_fixes(case, faults, load_catalogue(), has_executor=False, chosen=chosen)

        tools = build_recorded_case_tools(case, overview.onset)
        done = await investigator.investigate(asked, overview, tools, (), note, list_fixes)
        requests = CaseRequests(compute_request_digest("retrieve", _runbook_request(case)), guard.digest)
        is_unanswered = self.answers.missing > missing and not done.has_answer
        if is_unanswered and (stored := self._stored.take(requests, case, overview)) is not None:
            done, self.answers.missing = stored, missing
        return mark_shared_causes(done, found)

    async def _runbooks(self, live: Investigator | None, asked: Asked, case: Case) -> tuple[Section, ...]:
        """Return the runbook passages that match the alerts.

        The passages are recorded, because a replay cannot look them up.
        """

        async def ask() -> MeteredAnswer[tuple[Section, ...]]:
            async with (live.knowledge if live else TeamKnowledge()).about(asked, case.alerts) as known:
                for problem in known.problems:
                    self.report(problem)
                mask = Masks().mask
                masked = (replace(each, lines=mask("\n".join(each.lines)).split("\n")) for each in known.runbooks)
                return MeteredAnswer(tuple(masked), LOCAL)

        request = _runbook_request(case)
        return (await self.answers.answer("retrieve", request, _RUNBOOKS, ask if live else None, ())).value


_PROGRESS = {"question": "Asking: ", "tool": "Tool call: ", "answer": "", "rejected": "Rejected: "}


def _progress(step: ConversationStep) -> str:
    if step.kind == "call":
        return f"{step.title}: {step.text}"
    return f"{step.summary}: {step.title}" if step.summary else _PROGRESS[step.kind] + step.title


def _runbook_request(case: Case) -> object:
    return [(each.name, each.service) for each in case.alerts]


@dataclass(slots=True)
class _RecordedGuard:
    """A `Guard` that records only whether a text was blocked, because the full result has sensitive values.

    Attributes:
        digest: The hash of the latest request, or an empty string if there was none.
    """

    answers: RecordedAnswers
    guard: Guard | None
    digest: str = ""

    async def check(
        self, asked: Asked, text: str, source: Literal["input", "output"], grounds: str = "", question: str = ""
    ) -> MeteredAnswer[Guarded]:
        async def ask() -> MeteredAnswer[Guarded]:
            assert self.guard is not None
            said = await self.guard.check(asked, text, source, grounds, question)
            return replace(said, value=Guarded(text="", blocked=said.value.blocked))

        self.digest = compute_request_digest("guard", text)
        return await self.answers.answer("guard", text, _GUARDED, ask if self.guard else None, Guarded(text=""))


def _alert(signal: AlertSignal) -> Alert:
    return Alert(
        fingerprint=Fingerprint(signal.key),
        name=signal.name,
        service=signal.service,
        severity="high",
        status="firing",
        labels=dict(signal.labels),
        annotations={"summary": signal.text},
        starts_at=signal.fired_at,
        ends_at=None,
        source="case",
        received_at=signal.fired_at,
    )
