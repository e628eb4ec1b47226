"""The saved recordings, as files in one folder."""

import asyncio
import re
from dataclasses import dataclass
from pathlib import Path

from cachetools import LRUCache
from pydantic import Field

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.incident import IncidentStatus
from incident_commander.core.story import Certainty, build_story
from incident_commander.core.utilities.grouping import group_by
from incident_commander.demo.replay.recording import Recording, UnreadableRecording, load_recording

from ..incident.insights import list_answering_services

SUFFIX = ".json"
FEATURED_SCENARIOS = ("database_cascade", "api_overload", "memory_leak", "security_breach")
"""The scenarios that /transparency offers by name. It opens with the first."""
_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]{0,99}")
_MAX_CACHED_RECORDINGS = 16
"""How many recordings are cached in memory; other recordings are read from disk again."""


class RecordingCard(Value):
    """A recording in the folder, or a file that cannot be played.

    Attributes:
        name: The name by which the recording is opened, which is the file name without its suffix.
        title: The title of the recording. If the file cannot be played, this is the file name, and the fields that
            describe the run are None.
        certainty: How certain the cause is in the incident's story, or None if it is not known.
        acceptable: Whether the decision was right, according to the run's report.
        services: Each AI service that answered during the run, with its location.
        investigated: Whether a real language model investigated the incident and gave an answer.
        has_service_results: Whether AI services or their local implementations answered, and no mock server did.
        problem: Why the file cannot be played, and what to do. It is empty if the file can be played.
    """

    name: str
    title: str
    scenario: str | None = None
    seed: int | None = Field(default=None, ge=0)
    recorded_at: UtcDatetime | None = None
    status: IncidentStatus | None = None
    certainty: Certainty | None = None
    acceptable: bool | None = None
    services: tuple[tuple[str, str], ...] = ()
    investigated: bool = False
    has_service_results: bool = False
    problem: str = ""


@dataclass(frozen=True, slots=True)
class _Read:
    """A cached card, with the modification time and size that its file had when the card was created."""

    stamp: tuple[int, int]
    card: RecordingCard


class RecordingsFolder:
    """The recordings in a folder. A file is reloaded when it changes. A missing folder counts as empty."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._cards: dict[str, _Read] = {}
        self._recordings = LRUCache[str, tuple[tuple[int, int], Recording]](_MAX_CACHED_RECORDINGS)
        self._reading = asyncio.Lock()

    async def cards(self) -> tuple[RecordingCard, ...]:
        """Return a card for every recording, sorted by name. If a file cannot be played, its card gives the reason."""
        async with self._reading:
            return await asyncio.to_thread(self._list)

    async def playable(self) -> list[RecordingCard]:
        """Return the cards of the readable recordings. Runs that were resolved with the right action come first."""
        cards = [card for card in await self.cards() if not card.problem]
        return sorted(cards, key=lambda card: (card.status != "resolved", not card.acceptable))

    async def list_featured(self) -> list[RecordingCard]:
        """Return one recording of each featured scenario that has any, preferably with results of the AI services."""
        cards = sorted(await self.playable(), key=lambda card: (not card.has_service_results, not card.investigated))
        by_scenario = group_by(cards, lambda card: card.scenario)
        return [by_scenario[scenario][0] for scenario in FEATURED_SCENARIOS if scenario in by_scenario]

    async def default_name(self) -> str:
        """Return the name of the recording to show first, or an empty string if none can be played."""
        cards = await self.list_featured() or await self.playable()
        return cards[0].name if cards else ""

    async def open(self, name: str) -> Recording:
        """Read one recording.

        Raises:
            UnreadableRecording: The recording does not exist or cannot be played. The message gives the reason.
        """
        async with self._reading:
            return await asyncio.to_thread(self._open, name)

    def _list(self) -> tuple[RecordingCard, ...]:
        names = self._names()
        self._cards = {name: read for name, read in self._cards.items() if name in names}
        return tuple(self._card(name) for name in names)

    def _names(self) -> tuple[str, ...]:
        try:
            return tuple(sorted(path.stem for path in self._folder.iterdir() if path.suffix == SUFFIX))
        except OSError:
            return ()

    def _card(self, name: str) -> RecordingCard:
        known = self._cards.get(name)
        try:
            stamp = self._stamp(name)
            if known is not None and known.stamp == stamp:
                return known.card
            recording = self._open(name)
        except UnreadableRecording as error:
            return RecordingCard(name=name, title=name + SUFFIX, problem=str(error))
        record = recording.shown_record
        calls = record.ai_answers.usage if record else ()
        card = RecordingCard(
            name=name,
            title=recording.title,
            scenario=recording.run.scenario,
            seed=recording.run.seed,
            recorded_at=recording.recorded_at,
            status=recording.report.status,
            certainty=build_story(record).cause.certainty if record else None,
            acceptable=recording.report.plan.acceptable,
            services=list_answering_services(record.ai_usage) if record else (),
            investigated=bool(record and record.standing_investigation),
            has_service_results=bool(calls) and not any(call.is_stand_in for call in calls),
        )
        self._cards[name] = _Read(stamp, card)
        return card

    def _open(self, name: str) -> Recording:
        stamp = self._stamp(name)
        known = self._recordings.get(name)
        if known is None or known[0] != stamp:
            known = self._recordings[name] = stamp, load_recording(self._path(name))
        return known[1]

    def _path(self, name: str) -> Path:
        """Return the path of a recording. The path is guaranteed to be inside the folder."""
        if not _NAME.fullmatch(name):
            raise UnreadableRecording(
                f"{name[:100]!r} is not a valid recording name; use at most 100 letters, digits, - and _"
            )
        path = self._folder / f"{name}{SUFFIX}"
        if path.is_symlink() or not path.is_file():
            known = ", ".join(each for each in self._names() if _NAME.fullmatch(each)) or "none"
            raise UnreadableRecording(f"there is no recording {name!r}; available: {known}")
        return path

    def _stamp(self, name: str) -> tuple[int, int]:
        try:
            found = self._path(name).stat()
        except OSError as error:
            raise UnreadableRecording(f"{name}{SUFFIX} cannot be read: {error.strerror}") from error
        return found.st_mtime_ns, found.st_size
