"""Defines what each importer provides."""

from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import NamedTuple

from ..client import Client
from ..model import Organisation

COMPARED_PERIOD = timedelta(days=90)
"""How far ahead the imported schedules are compared with the old tool's."""


class ImportProgress(NamedTuple):
    """How far an import has come. `step` is a phrase such as `Reading people`, and `share` runs from 0 to 1."""

    step: str
    share: float


ReportProgress = Callable[[ImportProgress], None]


class ProgressWithWaits:
    """Passes progress on, but shows a wait for the tool's rate limit for as long as any request is waiting."""

    def __init__(self, show: ReportProgress, title: str) -> None:
        self._show = show
        self._wait_step = f"Waiting for the rate limit of {title}"
        self._latest = ImportProgress("Connecting", 0)
        self._waiting_requests = 0

    def report(self, progress: ImportProgress) -> None:
        """Show the latest progress."""
        self._latest = progress
        self._show(ImportProgress(self._wait_step, progress.share) if self._waiting_requests else progress)

    @contextmanager
    def waiting(self) -> Iterator[None]:
        """Mark the time during which one request waits."""
        self._waiting_requests += 1
        self.report(self._latest)
        try:
            yield
        finally:
            self._waiting_requests -= 1
        self.report(self._latest)


@dataclass(frozen=True, slots=True)
class ImportSource:
    """An on-call tool from which an organisation can be imported.

    Attributes:
        name: The tool's name on the command line, such as `grafana-oncall`.
        regions: The address of the API in each region, with the default first. It is empty for a self-hosted tool.
        key_advice: A sentence that says where to create a key, and which rights it needs.
        headers: Returns the headers of every request, given the API key.
        read: Reads the organisation, with the final shifts from the given time on. It raises ImportFailed.
    """

    name: str
    title: str
    regions: Mapping[str, str]
    key_advice: str
    headers: Callable[[str], Mapping[str, str]]
    read: Callable[[Client, datetime, ReportProgress], Awaitable[Organisation]]
