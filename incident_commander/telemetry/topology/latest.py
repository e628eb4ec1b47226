"""Answers with a source's previous topology while the source is slow, so that grouping does not wait for it."""

import asyncio
import time

from incident_commander.core.ports import KnownTopologyPort, NotConfigured, SourceUnavailable, TopologyPort
from incident_commander.core.telemetry import Gap, Topology

WAIT_SECONDS = 1.0
"""How long callers wait for a source, counted from when it was asked. Senders of alerts time out after about five."""


class LatestTopology:
    """The newest topology that one source has given."""

    def __init__(self, source: TopologyPort) -> None:
        self._source = source
        self._last: Topology | None = None
        self._reading: asyncio.Task[Topology | SourceUnavailable] | None = None
        self._until = 0.0

    async def topology(self) -> Topology:
        """Return the source's topology, or its previous one if it is slow or fails. A slow read continues.

        Raises:
            SourceUnavailable: The source has never answered.
        """
        if self._reading is None or self._reading.done():
            self._reading, self._until = asyncio.create_task(self._read()), time.monotonic() + WAIT_SECONDS
        done, _ = await asyncio.wait([self._reading], timeout=max(0.0, self._until - time.monotonic()))
        reason = f"the source did not answer within {WAIT_SECONDS:g} s"
        slow = SourceUnavailable(Gap(signal="topology", reason=reason, remedy="wait until it has listed its services"))
        answer = next((task.result() for task in done if not task.cancelled()), slow)
        if isinstance(answer, Topology):
            return answer
        if self._last is None or isinstance(answer, NotConfigured):
            raise answer
        return self._last

    async def _read(self) -> Topology | SourceUnavailable:
        source = self._source
        try:
            self._last = await (source.known_topology() if isinstance(source, KnownTopologyPort) else source.topology())
        except SourceUnavailable as error:
            return error
        return self._last
