"""Defines the model that investigates a demo run while the run is being recorded."""

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from incident_commander.core.settings import Settings
from incident_commander.core.store import Database

from ..connections import create_ai_services

if TYPE_CHECKING:
    from incident_commander.llm.answers_file import RecordedAnswers
    from incident_commander.llm.investigation.investigator import Investigator


@dataclass(frozen=True, slots=True)
class RecordedModel:
    """A model endpoint that investigates the run, even if AWS provides the other AI services.

    Attributes:
        settings: The settings of the endpoint. If IC_AI is `off`, all answers come from `answers`.
        answers: The answers to replay, and the file for new answers.
    """

    settings: Settings
    answers: RecordedAnswers

    def investigator(self, database: Database) -> Investigator:
        """Create the investigator without calling the model."""
        from incident_commander.llm.answers_file import RecordedChat
        from incident_commander.llm.investigation.investigator import Investigator
        from incident_commander.llm.investigation.team_knowledge import TeamKnowledge

        # An investigation through an endpoint cannot search the Bedrock knowledge base.
        settings = self.settings.model_copy(update={"knowledge_base_id": ""})
        if (services := create_ai_services(settings, database)) is not None:
            return replace(services.investigator, chat=RecordedChat(self.answers, services.investigator.chat))
        limits = settings.ai_investigation_tokens, settings.ai_investigation_seconds
        return Investigator(RecordedChat(self.answers), TeamKnowledge.of(settings), *limits)
