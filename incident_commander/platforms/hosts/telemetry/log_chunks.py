"""Fetches the chunks of logs from hosts, and keeps the finished ones so that a follow-up asks only for new ones."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from incident_commander.core.discovery.host_programs import has_role
from incident_commander.core.hosts import HostLog, HostReport
from incident_commander.core.telemetry import Window, convert_epoch_to_utc
from incident_commander.telemetry.log_parsing.helpers import HOST_HELPER

from ..client.client import ListedHost
from .log_lines import ParsedChunk, parse_log_chunks
from .reports import MAX_REUSE_SECONDS

MAX_ANSWER_CHARACTERS = 400_000
"""The size of a compressed answer that is asked for. It holds about 20,000 lines, which take a few seconds to parse."""
MAX_KEPT_CHARACTERS = 32_000_000
"""The size of all entries that are kept between readings."""
ENTRY_OVERHEAD_CHARACTERS = 200
"""The memory that an entry needs besides its text."""
MIN_FINISHED_SECONDS = 60
"""The age from which a chunk no longer grows. The journal's chunks are whole minutes."""


@dataclass(frozen=True, slots=True)
class FetchedLog:
    """The chunks of a log from `start` until `end`, in Unix seconds on the host's clock.

    Attributes:
        problem: Why the probe could not read it.
    """

    start: float
    end: float
    chunks: tuple[ParsedChunk, ...]
    problem: str = ""

    @property
    def finished_until(self) -> float:
        return max(self.start, (self.end // MIN_FINISHED_SECONDS - 1) * MIN_FINISHED_SECONDS)


class LogChunks:
    """The recently fetched parts of the hosts' logs."""

    def __init__(self) -> None:
        self._logs: dict[tuple[str, str], FetchedLog] = {}
        self._sizes: dict[tuple[str, str], int] = {}

    async def fetch(
        self, host: ListedHost, report: HostReport, offset_seconds: float, logs: Sequence[HostLog], window: Window
    ) -> dict[str, FetchedLog]:
        """Return some logs of a host by their names, with at most one request.

        Raises:
            ProbeFailed: The request failed.
            SourceUnavailable: The answer could not be parsed, because the helper process failed.
        """
        start, end = (max(0.0, at.timestamp() + offset_seconds) for at in (window.start, window.end))
        kept = {each.name: log for each in logs if (log := self._kept(host, each, start))}
        current = {name for name, log in kept.items() if end - log.end < MAX_REUSE_SECONDS}
        missing = {each.name: each for each in logs if each.name not in current}
        if not missing:
            return kept
        first = min(kept[name].finished_until if name in kept else start for name in missing)
        asked = Window(start=convert_epoch_to_utc(first), end=convert_epoch_to_utc(max(first, end)))
        answer = await host.probe.logs(list(missing), asked, MAX_ANSWER_CHARACTERS)
        for name, lines in {each.name: each for each in answer.logs if each.name in missing}.items():
            is_shared = has_role(missing[name].service, "syslog")
            parse = partial(parse_log_chunks, lines, report, offset_seconds, is_shared=is_shared)
            new = await HOST_HELPER.run(parse, lines=sum(len(chunk.lines) for chunk in lines.chunks))
            # The probe may have merged its last samples, so a new chunk can begin before the time that was asked for.
            boundary = min((first, *(chunk.after for chunk in new)))
            old = [each for each in kept[name].chunks if start <= each.until <= boundary] if name in kept else []
            kept[name] = FetchedLog(start, min(end, answer.now.timestamp()), (*old, *new), lines.problem)
            self._keep((host.name, name), kept[name])
        return kept

    def _kept(self, host: ListedHost, log: HostLog, start: float) -> FetchedLog | None:
        kept = self._logs.get((host.name, log.name))
        return kept if kept and kept.start <= start <= kept.end and not kept.problem else None

    def _keep(self, key: tuple[str, str], log: FetchedLog) -> None:
        self._sizes.pop(key, None)
        self._logs[key] = log
        texts = (entry.text for chunk in log.chunks for _, entry in chunk.entries)
        self._sizes[key] = sum(len(text) + ENTRY_OVERHEAD_CHARACTERS for text in (*texts, *key))
        excess = sum(self._sizes.values()) - MAX_KEPT_CHARACTERS
        while excess > 0:
            oldest = next(iter(self._sizes))
            excess -= self._sizes.pop(oldest)
            del self._logs[oldest]
