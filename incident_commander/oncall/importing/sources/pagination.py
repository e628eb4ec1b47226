"""Helps importers to read many resources: concurrently, page by page, and with progress reports."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from urllib.parse import quote

from ..client import MAX_CONCURRENT_REQUESTS, PartUnreadable
from ..model import ImportFinding
from .source import ImportProgress, ReportProgress

MAX_PAGES = 1000
"""The maximum number of pages in one list, which ends a list that would otherwise never end."""
_LEFT_OUT = "It was left out, and saving removes anything that an earlier import took from it."
_READ_AGAIN = "If you use it, check that the key may read it, and import again before you save."
KEEPS_EARLIER_IMPORT = "It was left out, but what an earlier import took from it stays."
"""The effect of a schedule, or of its overrides, that could not be read."""
TAKES_OTHER_ROUTES = "Its alerts take a later route, or else the last route."
"""The effect of routing rules that could not be read."""


@dataclass(frozen=True, slots=True)
class ImportStage:
    """A part of an import, during which the progress runs from the share `start` to the share `end`."""

    report: ReportProgress
    step: str
    start: float
    end: float

    def reached(self, done: int, total: int) -> None:
        """Report that some of the stage's objects have been read."""
        share = min(1.0, done / total) if total else 0.0
        self.report(ImportProgress(self.step, min(self.end, self.start + (self.end - self.start) * share)))

    async def read_each[T, R](self, items: Sequence[T], read: Callable[[T], Awaitable[R]]) -> list[R]:
        """Read something for each item concurrently, in their order. The first failure cancels the rest."""
        waiting = iter(enumerate(items))
        results: dict[int, R] = {}

        async def work() -> None:
            for position, item in waiting:
                results[position] = await read(item)
                self.reached(len(results), len(items))

        self.reached(0, len(items))
        workers = [asyncio.create_task(work()) for _ in range(MAX_CONCURRENT_REQUESTS)]
        try:
            await asyncio.gather(*workers)
        finally:
            for worker in workers:
                worker.cancel()
            await asyncio.gather(*workers, return_exceptions=True)
        return [results[position] for position in range(len(items))]


async def read_if_available[T](request: Awaitable[T]) -> T | None:
    """Return a response, or None if it cannot be read. The caller must report that, or read it in another way."""
    try:
        return await request
    except PartUnreadable:
        return None


async def read_optional_part[T](
    request: Awaitable[T], subject: str, findings: list[ImportFinding], effect: str = _LEFT_OUT
) -> T | None:
    """Return something that an import can do without. If it cannot be read, add a finding and return None.

    Args:
        effect: A sentence that says what happens without it.
    """
    try:
        return await request
    except PartUnreadable as failure:
        problem = f"This part of the account could not be read, because {failure.reason}. {effect}"
        findings.append(ImportFinding(kind="account", subject=subject, problem=problem, advice=_READ_AGAIN))
        return None


async def read_optional_list[T](
    request: Awaitable[list[T]], subject: str, findings: list[ImportFinding], effect: str = _LEFT_OUT
) -> list[T]:
    """Return a list as `read_optional_part` does, or an empty list if it cannot be read."""
    return await read_optional_part(request, subject, findings, effect) or []


def build_endless_list_error(path: str) -> PartUnreadable:
    """Return the error for a list whose pages repeat or never end."""
    message = f"{path} returned too many pages of results; check the address of the API, and try again"
    return PartUnreadable(message, "its list did not end")


def quote_path_segment(identifier: str) -> str:
    """Return an ID from a response as one segment of a path."""
    return quote(identifier, safe="")
