"""Takes a case through the product's investigation of a live incident."""

import html
import secrets
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path
from tempfile import TemporaryDirectory

from pydantic import BaseModel

from incident_commander.core.fixes.written import WrittenFix, WrittenFixReview
from incident_commander.core.llm.investigation import ModelInvestigation
from incident_commander.core.settings import Settings
from incident_commander.core.store.written_fixes import find_reviewed_fix
from incident_commander.fixes.agents import diagnosis
from incident_commander.incidents.model.investigations import ModelInvestigations
from incident_commander.incidents.stage_context import load_record
from incident_commander.llm.chat import Chat, TurnRequest
from incident_commander.server.connections import create_ai_services
from tests.core.store.databases import opened
from tests.incidents.model.test_writing import InlineWorkers
from tests.llm.scripted import Script, ScriptedChat, Sent, answer, undecided, writing
from tests.platforms.hosts.actions.test_plans import CATALOGUE

from .cases import WrittenCase
from .site import build_environment, build_live_case


class Outcome(BaseModel):
    """The result of an investigation.

    Attributes:
        drafts: Each script and each replacement that the model wrote, including those that code refused.
        unseen: The planted words that the model's first request lacks, for example because they were masked.
        is_complete: Whether the model answered its last request.
    """

    incident_id: str
    model: str
    investigation: ModelInvestigation
    fix: WrittenFix | None
    review: WrittenFixReview | None
    drafts: list[str]
    unseen: list[str]
    is_complete: bool

    @property
    def is_offered(self) -> bool:
        return self.fix is not None and self.investigation.fix is not None

    @property
    def refusal(self) -> str:
        """Why no text is offered."""
        done = self.investigation
        return done.rejected[0].title if done.rejected else f"{done.steps[-1].title} {done.steps[-1].text}"


def write_text_of(case: WrittenCase) -> Script:
    """Return a model that concludes from a genuine log line, and then writes the text of the case."""

    def conclude(sent: Sent):
        shown = [line for line in sent.lines("errors") if line.startswith(f"{case.service}: ")]
        if not shown:
            return undecided()
        words = set(case.logs[0].split())
        closest = max(shown, key=lambda line: len(words.intersection(html.unescape(line).split())))
        return answer("cause", closest, kind="unknown")

    if case.edits:
        return writing(conclude, edits=tuple((case.file, edit.before, edit.after) for edit in case.edits))
    return writing(conclude, case.script, place=f"as the user {'root' if case.as_root else case.user},")


@dataclass
class _WatchedChat:
    """Passes requests to a model. If there is a scripted `author`, the model gets only the request for advice."""

    model: Chat
    author: Chat | None
    first_request: str = ""
    drafts: list[str] = field(default_factory=list)
    is_waiting: bool = False

    async def context_tokens(self) -> int:
        return await self.model.context_tokens()

    async def turn(self, asked, request: TurnRequest):
        sent = Sent("\n".join(block.get("text", "") for each in request.messages for block in each["content"]))
        self.first_request = self.first_request or html.unescape(sent.text)
        self.is_waiting = True
        answered = await (self.model if sent.is_explaining else self.author or self.model).turn(asked, request)
        self.is_waiting = False
        for form in (use.input for use in answered.value.uses if isinstance(use.input, dict)):
            edits = form.get("edits") or ()
            parts = (form.get("script"), *(edit.get("after") for edit in edits if isinstance(edit, dict)))
            self.drafts += (str(part) for part in parts if part)
        return answered


async def investigate_case(
    case: WrittenCase, settings: Settings, author: Callable[[WrittenCase], Script] | None = None
) -> Outcome:
    """Investigate a case with the model of the settings, in a database of its own."""
    model = settings.ai_model.replace("{run}", secrets.token_hex(3))
    live = build_live_case(case, f"inc-{secrets.token_hex(6)}")
    with TemporaryDirectory() as folder:
        async with opened(Path(folder)) as database:
            async with database.write() as unit:
                await unit.incidents.add(live.incident)
            services = create_ai_services(settings.model_copy(update={"ai_model": model}), database)
            chat = _WatchedChat(services.investigator.chat, author and ScriptedChat(author(case)))
            investigator = replace(services.investigator, chat=chat)
            investigations = ModelInvestigations(database, investigator, services.guard, InlineWorkers(), CATALOGUE)
            record, found = await load_record(database, live.incident.id), diagnosis.examine(live).diagnosis
            await investigations.run(record, live, found, build_environment(case, database))
            record = await load_record(database, live.incident.id)
            services.close()
    reviewed = record.latest("fix.reviewed")
    fix, review = find_reviewed_fix(record, reviewed.payload["fix"]) if reviewed else (None, None)
    return Outcome(
        incident_id=live.incident.id,
        model=model,
        investigation=record.model_investigations[-1],
        fix=fix,
        review=review,
        drafts=list(dict.fromkeys(chat.drafts)),
        unseen=[word for word in case.planted.split() if word not in chat.first_request],
        is_complete=bool(chat.first_request) and not chat.is_waiting,
    )
