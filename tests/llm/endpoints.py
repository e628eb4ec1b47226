"""Asks a model endpoint through the AI services, as the application builds them."""

from incident_commander.core.llm.requests import Asked, MeteredAnswer
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.llm.ai_services import AiServices
from incident_commander.llm.chat import ANSWER, ChatTurn, TurnRequest
from incident_commander.server.connections import create_ai_services

from .model_server import ModelServer

ASKED = Asked(agent="diagnosis", incident_id="inc-1", is_urgent=True)
TOOLS = [
    {"name": name, "description": "A tool.", "inputSchema": {"json": {"type": "object", "properties": {}}}}
    for name in (ANSWER, "search_logs")
]


def services_of(server: ModelServer, database: Database, **settings: object) -> AiServices:
    services = create_ai_services(Settings(**server.settings | settings), database)
    assert services is not None
    return services


async def turn(services: AiServices, **changes: object) -> MeteredAnswer[ChatTurn]:
    request = {"system": "Judge.", "messages": [{"role": "user", "content": [{"text": "Why?"}]}], "tools": TOOLS}
    request |= {"max_tokens": 500, "seconds": 60}
    return await services.investigator.chat.turn(ASKED, TurnRequest("investigate", **request | changes))
