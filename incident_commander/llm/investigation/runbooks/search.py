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
from incident_commander.llm.retrieval.vectors import split_search_words

from ..citations import Section
from ..tools import Tool, ToolError
from .pages import split_long_paragraphs

MAX_PASSAGES = 4
MAX_ALERTS = 5

_FILLERS = frozenset(
    split_search_words("an and are as at be by do for from has have how in is it no not of on or the to what with")
)
_COMMON = _FILLERS.union(
    split_search_words(
        "above alarm alert alerts api app aws below check count critical down error errors failed failing failure"
    ),
    split_search_words(
        "high kube kubernetes low many prod production rate runbook server service slow threshold too up usage"
    ),
)
"""Words that are common in alerts and runbooks on any subject."""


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

    async def with_folder(self, folder: Path | None) -> "RunbookSearch":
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

        def local() -> list[Passage]:
            fitting = [each for each in self.passages if any(_is_about(each, *subject) for subject in subjects)]
            return _in_order(rank_passages(query, fitting, MAX_PASSAGES), fitting)

        remote, problems = await self._retrieved(query)
        # A vector search always returns its nearest passages, however far away they are.
        near = [
            each
            for each in remote
            if set(split_search_words(f"{each.title} {each.text}")) & (set(split_search_words(query)) - _COMMON)
        ]
        found = _merge_passages(await asyncio.to_thread(local), near)
        sections = [Section(f"runbook {each.title}", _lines(each), is_evidence=False) for each in found]
        return sections, [*self.problems, *problems]

    def tools(self) -> tuple[Tool, ...]:
        """Return the `search_runbooks` tool if there is anything to search."""

        async def run(given: RunbookQuery) -> Section:
            keywords = " ".join(word for word in split_search_words(given.query) if word not in _FILLERS)
            remote, problems = await self._retrieved(given.query)
            found = _merge_passages(
                await asyncio.to_thread(rank_passages, keywords, self.passages, MAX_PASSAGES), remote
            )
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


def _is_about(passage: Passage, alert: str, service: str) -> bool:
    """Return whether a runbook passage is about an alert.

    This is the case if the passage mentions the alert, has the service in its title, or shares two key words with the
    alert's name.
    """
    title, whole = split_search_words(passage.title), split_search_words(f"{passage.title} {passage.text}")
    name, own = split_search_words(alert), set(split_search_words(service)) - _COMMON
    telling = set(name) - _COMMON - own
    if name and f" {' '.join(name)} " in f" {' '.join(whole if len(name) > 1 else title)} ":
        return bool(telling) or len(name) > 1
    if own and own <= set(title):
        return True
    return len(telling.intersection(whole)) + bool(own and own <= set(whole)) >= 2 or (
        bool(telling) and telling <= set(title)
    )


def _in_order(found: Sequence[Passage], written: Sequence[Passage]) -> list[Passage]:
    """Group passages by file, with the best-matching file first. Sections keep their original order within a file."""
    files, texts = [each.where for each in found], [each.text for each in written]
    return sorted(found, key=lambda each: (files.index(each.where), texts.index(each.text)))


def _merge_passages(local: Sequence[Passage], remote: Sequence[Passage]) -> list[Passage]:
    in_turn = (each for pair in zip_longest(local, remote) for each in pair if each is not None)
    return list({each.text: each for each in in_turn}.values())[:MAX_PASSAGES]


def _lines(passage: Passage) -> list[str]:
    return split_long_paragraphs(passage.text.splitlines())
