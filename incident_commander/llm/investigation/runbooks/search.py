"""Searches the team's folder of runbooks and its Bedrock knowledge base."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from itertools import chain, zip_longest
from pathlib import Path

from pydantic import BaseModel, Field

from incident_commander.core.alert import Alert
from incident_commander.core.llm.requests import Asked, Passage
from incident_commander.core.llm.usage import Usage
from incident_commander.llm.ports import Retriever
from incident_commander.llm.reasoner import LOCAL
from incident_commander.llm.retrieval.library import load_runbook_passages, rank_passages
from incident_commander.llm.retrieval.relevance import select_by_keywords, select_relevant

from ..citations import Section
from ..tools import Tool, ToolError
from .pages import split_long_paragraphs

MAX_PASSAGES = 4
MAX_ALERTS = 5


class RunbookQuery(BaseModel):
    """Search the team's runbooks. They give advice and are not evidence of a cause."""

    query: str = Field(max_length=200, description="a few keywords")


@dataclass(frozen=True, slots=True)
class RunbookSearch:
    """The runbook search for one incident.

    Attributes:
        passages: The sections of the runbooks in the folder.
        problems: Why the folder could not be read.
        used: Collects the usage records of the calls to the knowledge base.
    """

    asked: Asked
    knowledge_base: Retriever | None
    passages: Sequence[Passage] = ()
    problems: tuple[str, ...] = ()
    used: list[Usage] = field(default_factory=list)

    async def with_folder(self, folder: Path | None) -> RunbookSearch:
        """Return a copy of this search that uses the current files in the folder."""
        try:
            return (
                self
                if folder is None
                else replace(self, passages=await asyncio.to_thread(load_runbook_passages, folder))
            )
        except OSError as error:
            name = Path(str(error.filename or folder)).name
            return replace(self, problems=(f"The runbook {name} in IC_RUNBOOKS_DIR cannot be read: {error.strerror}.",))

    async def about(self, alerts: Sequence[Alert]) -> tuple[list[Section], list[str]]:
        """Return the passages that are clearly about one of the alerts, and a message for each search that failed."""
        named = ((each.name[:200], name) for each in alerts for name in (each.service or "", each.original_service))
        subjects = list(dict.fromkeys(named))[:MAX_ALERTS]
        query = " ".join(chain.from_iterable(subjects))

        def select(passages: Sequence[Passage]) -> list[Passage]:
            relevant = {passage for name, service in subjects for passage in select_relevant(passages, [name], service)}
            return [passage for passage in passages if passage in relevant]

        def local() -> list[Passage]:
            fitting = select(self.passages)
            return _in_order(rank_passages(query, fitting, MAX_PASSAGES), fitting)

        remote, problems = await self._retrieved(query)
        found = _merge_passages(await asyncio.to_thread(local), select(remote))
        sections = [Section(f"runbook {each.title}", _lines(each), is_evidence=False) for each in found]
        return sections, [*self.problems, *problems]

    def tools(self) -> tuple[Tool, ...]:
        """Return the `search_runbooks` tool if there is anything to search."""

        async def run(given: RunbookQuery) -> Section:
            remote, problems = await self._retrieved(given.query)
            fitting = await asyncio.to_thread(select_by_keywords, self.passages, given.query)
            local = await asyncio.to_thread(rank_passages, given.query, fitting, MAX_PASSAGES)
            found = _merge_passages(local, select_by_keywords(remote, given.query))
            if problems and not found:
                raise ToolError(problems[0])
            lines = [line for each in found for line in (f"# {each.title}", *_lines(each))]
            return Section("runbooks", lines, is_evidence=False)

        has_runbooks = self.passages or self.knowledge_base is not None
        return (Tool.of("search_runbooks", RunbookQuery, run, is_external=True),) if has_runbooks else ()

    async def _retrieved(self, query: str) -> tuple[Sequence[Passage], list[str]]:
        if self.knowledge_base is None or not query.strip():
            return (), []
        answered = await self.knowledge_base.retrieve(self.asked, query, MAX_PASSAGES)
        self.used.extend(answered.used)
        if answered.provenance == LOCAL:
            return (), [f"The knowledge base could not be searched: {answered.fell_back.rstrip('.')}."]
        return answered.value, []


def _in_order(found: Sequence[Passage], written: Sequence[Passage]) -> list[Passage]:
    """Group passages by file, with the best-matching file first. Sections keep their original order within a file."""
    files, texts = [each.where for each in found], [each.text for each in written]
    return sorted(found, key=lambda each: (files.index(each.where), texts.index(each.text)))


def _merge_passages(local: Sequence[Passage], remote: Sequence[Passage]) -> list[Passage]:
    in_turn = (each for pair in zip_longest(local, remote) for each in pair if each is not None)
    return list({each.text: each for each in in_turn}.values())[:MAX_PASSAGES]


def _lines(passage: Passage) -> list[str]:
    return split_long_paragraphs(passage.text.splitlines())
