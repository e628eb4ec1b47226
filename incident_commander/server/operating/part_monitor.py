"""Watches the configured files of a running server, and reports the parts that are broken or switched off."""

import asyncio
import json
import logging
import time
from collections.abc import Hashable
from pathlib import Path

from incident_commander.core.health import HealthRow
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.core.texts.wording import add_full_stop

from .essential_files import ESSENTIAL_FILES
from .last_good import store_snapshots
from .parts import PARTS, OptionalPart

LOOK_SECONDS = 1.0
RECHECK_SECONDS = 300.0
"""How often a file is checked although it has not changed. A file that it refers to, such as a key, may have."""

_WATCHED = (*PARTS, *ESSENTIAL_FILES)
_RESTART = "Correct it, and then restart the server."
_STILL_RUNNING = "The server still uses what it loaded earlier, but would run without it after a restart."

_log = logging.getLogger(__name__)


class PartMonitor:
    """Knows which parts of this worker's configuration are broken, and stores snapshots of those that work.

    Args:
        settings: The settings in effect, in which the parts that were broken at the start are switched off.

    Attributes:
        problems: What is wrong now, by the name of the part.
    """

    def __init__(self, settings: Settings, database: Database) -> None:
        self._settings, self._database = settings, database
        self._off = {part.name: off for part in PARTS if (off := settings.switched_off(part.settings[0]))}
        # Only a restart reads the settings again, so a part with an invalid value is not watched.
        unparsed = {name for name, off in self._off.items() if not off.configured}
        watched = (part for part in _WATCHED if part.name not in unparsed)
        self._files = {part.name: files for part in watched if (files := part.find_files(self._given(part)))}
        self._checked: dict[str, tuple[Hashable, float]] = {}
        self._snapshots: dict[str, bytes] = {}
        self.problems = {name: _make_presentable(off.reason) for name, off in self._off.items()}

    async def take_snapshots(self) -> None:
        """Log the parts that are off, and read the snapshots of the others, which `store_snapshots` then stores."""
        for row in self.rows():
            _log.error("part=<%s> | %s", row.name, row.detail)
        for part in PARTS:
            if part.snapshot is not None and part.name not in self._off:
                await asyncio.to_thread(self._take_snapshot, part)

    async def store_snapshots(self) -> None:
        """Store the snapshots that have not been stored yet."""
        if self._snapshots:
            await store_snapshots(self._database, self._snapshots)
            self._snapshots = {}

    async def look(self) -> None:
        """Check the files that have changed, in another thread."""
        before, self.problems = self.problems, await asyncio.to_thread(self._find_problems)
        for name, reason in self.problems.items() - before.items():
            _log.error("part=<%s> | %s", name, reason)
        await self.store_snapshots()

    def rows(self) -> tuple[HealthRow, ...]:
        """Return a health row for each part that is broken, or is repaired but still off."""
        return tuple(row for part in _WATCHED if (row := self._row(part)))

    def why_no_actions(self) -> str:
        """Return why no new action may run on real systems, or an empty string if no broken part prevents that."""
        for part in PARTS:
            if part.guards_actions and part.name in self.problems:
                return f"No action can run, because the {part.name} cannot be used: {self.problems[part.name]}"
            if part.guards_actions and part.name in self._off:
                return f"No action can run until the server is restarted, because the {part.name} could not be used."
        return ""

    def _row(self, part: OptionalPart) -> HealthRow | None:
        off, reason = self._off.get(part.name), self.problems.get(part.name)
        if off is None and reason is None:
            return None
        effect = (off and off.last_good is not None and part.last_good_effect) or part.effect
        if part.reloads:
            detail = f"{reason} {effect} The corrected file applies without a restart."
            return HealthRow(name=part.name, state="degraded", detail=detail) if reason else None
        if reason is None:
            detail = f"It is valid again, but stays off until you restart the server. {effect}"
            return HealthRow(name=part.name, state="degraded", detail=detail)
        if off is not None:
            return HealthRow(name=part.name, state="down", detail=f"{reason} {effect} {_RESTART}")
        if part in ESSENTIAL_FILES:
            return HealthRow(name=part.name, state="degraded", detail=f"{reason} {effect}")
        meanwhile = "No new action can run until you correct it." if part.guards_actions else _STILL_RUNNING
        return HealthRow(name=part.name, state="degraded", detail=f"{reason} {meanwhile}")

    def _given(self, part: OptionalPart) -> Settings:
        """Return the settings in effect, but with one part as it was configured."""
        off = self._off.get(part.name)
        return self._settings.with_nothing_off().model_copy(update=off.configured) if off else self._settings

    def _find_problems(self) -> dict[str, str]:
        problems = dict(self.problems)
        for part in _WATCHED:
            if part.name not in self._files or not self._is_due(part):
                continue
            if reason := part.find_problem(self._given(part)):
                problems[part.name] = _make_presentable(reason)
            else:
                problems.pop(part.name, None)
        return problems

    def _is_due(self, part: OptionalPart) -> bool:
        """Return whether a part's files must be checked again, and take a snapshot if they have changed."""
        state, now = tuple(map(_read_state, self._files[part.name])), time.monotonic()
        earlier_state, checked_at = self._checked.get(part.name, (None, now))
        if state == earlier_state and now - checked_at < RECHECK_SECONDS:
            return False
        self._checked[part.name] = state, now
        if state != earlier_state:
            self._take_snapshot(part)
        return True

    def _take_snapshot(self, part: OptionalPart) -> None:
        given = self._given(part)
        if part.snapshot is None or part.find_problem(given):
            return
        try:
            self._snapshots[part.name] = json.dumps(part.snapshot(given)).encode()
        except Exception as error:  # noqa: BLE001 - the file was changed after the check, so it is read again
            _log.warning("part=<%s>, error=<%s> | no snapshot was taken", part.name, type(error).__name__)


def _read_state(path: Path) -> Hashable:
    """Return a value that changes whenever a file, or a file directly in a folder, is changed or replaced."""
    try:
        path = path.expanduser()
        files = (path, *sorted(path.glob("*.[tT][oO][mM][lL]"))) if path.is_dir() else (path,)
        return tuple((stat.st_ino, stat.st_size, stat.st_ctime_ns) for stat in map(Path.stat, files))
    except (OSError, RuntimeError) as error:
        return str(error)


def _make_presentable(reason: str) -> str:
    return add_full_stop(redact_secrets(reason).replace("`", '"'))
