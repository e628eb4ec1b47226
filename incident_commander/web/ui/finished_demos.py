"""Lets /transparency show a demo incident that has run on this installation, in the same way as a saved recording."""

from pathlib import Path

from cachetools import LRUCache

from incident_commander.core.access.rights import Rights
from incident_commander.core.base import IncidentId
from incident_commander.core.store import Database
from incident_commander.demo.replay.recording import Recording, UnreadableRecording

from ..views.limited import Within
from ..views.pages.moved import INCIDENT_ID
from ..views.recording.folder import RecordingsFolder
from ..views.recording.recorder import record_finished_demo
from .operator import CALLER
from .services import get_running_services

MAX_CACHED_DEMOS = 8
"""How many recordings of finished demos stay in memory. Building one simulates its run again."""


class RecordingsAndDemos(RecordingsFolder):
    """The saved recordings, and the finished demo incidents, which are opened by their IDs and are not listed."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self._demos = LRUCache[tuple[str, Within], Recording](MAX_CACHED_DEMOS)

    async def open(self, name: str) -> Recording:
        """Read one recording. A demo incident is shown only to those who may read it on /ops.

        Raises:
            UnreadableRecording: The recording does not exist, or the viewer may not read it.
            NotRunning: The name is an incident's ID, and the incident response is not running.
        """
        if not INCIDENT_ID.fullmatch(name):
            return await super().open(name)
        operations, viewer = get_running_services().operations, CALLER.get(None)
        rights = viewer.rights if viewer else Rights()
        if not rights.has("read") and not (rights.has("practise") and await _is_open(operations.database, name)):
            raise UnreadableRecording("you may not read this incident; sign in with a role for all services")
        within = None if rights.has("read") else ()
        if (name, within) not in self._demos:
            self._demos[name, within] = await record_finished_demo(operations, IncidentId(name), within)
        return self._demos[name, within]


async def _is_open(database: Database, name: str) -> bool:
    async with database.read() as unit:
        incident = await unit.incidents.find(IncidentId(name))
        return incident is not None and await unit.practice.is_open_to_visitors(incident.practice_run)
