"""Reads and diagnoses the incidents that the leader puts in this worker's queue. It never writes to the ledger."""

import asyncio
import itertools
import logging
import os
import secrets
import socket
from collections.abc import Awaitable, Callable
from datetime import datetime

from dbos import DBOS, SetWorkflowID

from incident_commander.core.base import IncidentId
from incident_commander.core.health import HealthRow
from incident_commander.core.store import Database
from incident_commander.telemetry.source import SourceGroup

from ..readings import Purpose, SharedReading
from ..workflows.encryption import EncryptingSerializer
from ..workflows.engine import Engine
from .offers import OFFER, READ, SCHEMA, VERSION, FollowerOffer, load_terms
from .terms import Terms, can_read_all_sources, find_worker_objection

PART = "shared investigations"
"""The name of the follower's row in /health."""
NO_WORK = "This worker takes no investigations from the leader."
_OFFER_SECONDS, _POLL_SECONDS = 1.0, 0.2

_log = logging.getLogger(__name__)


class Follower:
    """Offers slots to the leader for as long as this worker can do the same work as the leader.

    Args:
        problems: Contains a health row for as long as this worker offers no slots.
    """

    def __init__(
        self,
        database: Database,
        url: str,
        slots: int,
        sources: SourceGroup,
        read: Callable[[IncidentId, datetime, Purpose], Awaitable[SharedReading]],
        problems: dict[str, HealthRow],
    ) -> None:
        self._database, self._slots, self._sources, self._problems = database, slots, sources, problems
        self._engine = Engine(url, EncryptingSerializer(lambda: database.cipher))
        self._objection: Callable[[], str] = lambda: ""

        async def workflow(incident_id: IncidentId, now: datetime, purpose: Purpose) -> SharedReading | None:
            with self._engine.supervise_workflow():
                try:
                    reading = await read(incident_id, now, purpose)
                except Exception:  # noqa: BLE001 - the workflow must end, or the leader would keep waiting
                    _log.exception("incident=<%s> | could not be read, so the leader does the work", incident_id)
                    return None
                return None if self._objection() else reading  # a source may have failed just now

        self._workflow = workflow
        self._create_offer: Callable[[], Awaitable[None]] | None = None

    async def run(self, read_terms: Callable[[], Terms], started: Callable[[], None]) -> None:
        """Take work until cancelled."""
        if self._create_offer is None:
            DBOS.workflow(name=READ)(self._workflow)
            self._create_offer = DBOS.workflow(name=OFFER)(_hold_offer)
        # The name is new at each launch, so that DBOS has nothing to recover.
        name = f"{socket.gethostname()}-{os.getpid()}-{secrets.token_hex(3)}"
        async with self._engine.launch_as_follower(name, VERSION, SCHEMA):
            started()
            await self._sources.check()
            for beat in itertools.count():
                if await DBOS.get_workflow_status_async(name) is None:  # at first, and after a long silence
                    with SetWorkflowID(name):
                        await self._create_offer()
                    await DBOS.register_queue_async(name, polling_interval_sec=_POLL_SECONDS)
                own = read_terms()
                slots = self._slots if await self._is_fit(own) else 0
                offer = FollowerOffer(
                    beat=beat,
                    slots=slots,
                    terms=own.shared_digest(),
                    reads_all=can_read_all_sources(self._sources.list_states()),
                )
                await DBOS.update_workflow_attributes_async(name, offer.model_dump())
                await asyncio.sleep(_OFFER_SECONDS)

    async def _is_fit(self, own: Terms) -> bool:
        if (leader := await load_terms(self._database)) is None:
            return False
        self._objection = lambda: find_worker_objection(own, self._sources.list_states(), leader)
        if why := self._objection():
            if PART not in self._problems:
                _log.warning("%s %s", NO_WORK, why)
            self._problems[PART] = HealthRow(name=PART, state="degraded", detail=f"{NO_WORK} {why}")
        else:
            self._problems.pop(PART, None)
        return not why


async def _hold_offer() -> None:
    """The empty workflow whose attributes hold an `FollowerOffer`."""
