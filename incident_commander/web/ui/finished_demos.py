"""Lets /transparency show a demo incident that has run on this installation, in the same way as a saved recording."""

from pathlib import Path

from cachetools import LRUCache

from incident_commander.core.base import IncidentId
from incident_commander.demo.replay.recording import Recording, UnreadableRecording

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
        self._demos = LRUCache[str, Recording](MAX_CACHED_DEMOS)

    async def open(self, name: str) -> Recording:
        """Read one recording. A demo incident is shown only to those who may read it on /ops.

        Raises:
            UnreadableRecording: The recording does not exist, or the viewer may not read it.
            NotRunning: The name is an incident's ID, and the incident response is not running.
        """
        if not INCIDENT_ID.fullmatch(name):
            return await super().open(name)
        viewer = CALLER.get(None)
        if viewer is None or viewer.rights.within("read") is not None:
            raise UnreadableRecording("you may not read demo incidents; sign in with a role for all services")
        if name not in self._demos:
            self._demos[name] = await record_finished_demo(get_running_services().operations, IncidentId(name))
        return self._demos[name]
