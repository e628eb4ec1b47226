"""Helps importers to read many resources: concurrently, page by page, and with progress reports."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from typing import TypeVar
from urllib.parse import quote

from ..client import MAX_CONCURRENT_REQUESTS, ImportFailed, ImportRefused
from ..model import ImportFinding
from .source import ImportProgress, ReportProgress

MAX_PAGES = 1000
"""The maximum number of pages in one list, which ends a list that would otherwise never end."""
_UNAVAILABLE = (HTTPStatus.PAYMENT_REQUIRED, HTTPStatus.FORBIDDEN, HTTPStatus.NOT_FOUND, HTTPStatus.GONE)

T = TypeVar("T")
R = TypeVar("R")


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

    async def read_each(self, items: Sequence[T], read: Callable[[T], Awaitable[R]]) -> list[R]:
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


async def read_if_available(request: Awaitable[T]) -> T | None:
    """Return a response, or None if the account's plan or the key does not include the resource."""
    try:
        return await request
    except ImportRefused as refusal:
        if refusal.status not in _UNAVAILABLE:
            raise
        return None


async def read_optional_list(request: Awaitable[list[T]], subject: str, findings: list[ImportFinding]) -> list[T]:
    """Return a list that an import can do without. If it is not available, add a finding and return an empty list."""
    listed = await read_if_available(request)
    if listed is None:
        findings.append(build_unavailable_finding(subject))
    return listed or []


def build_unavailable_finding(subject: str) -> ImportFinding:
    """Return the finding for a resource that could not be read."""
    return ImportFinding(
        kind="account",
        subject=subject,
        problem="These could not be read, because your plan or the API key does not include them.",
        advice="If you use them, import again with a key that has permission to read the whole configuration.",
    )


def build_endless_list_error(path: str) -> ImportFailed:
    """Return the error for a list whose pages repeat or never end."""
    return ImportFailed(f"{path} returned too many pages of results; check the address of the API, and try again")


def quote_path_segment(identifier: str) -> str:
    """Return an ID from a response as one segment of a path."""
    return quote(identifier, safe="")
