"""Reads the resources of verified fixes again and again, until each fix is in the code. Only the leader runs this."""

import logging
import re
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from typing import NamedTuple

from incident_commander.core.base import JsonObject
from incident_commander.core.fixes.followed import FollowedFix, list_followed_fixes
from incident_commander.core.fixes.lasting import LastingChange
from incident_commander.core.ports import Environments, OutcomeUnknown
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.record import IncidentRecord
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.manual_changes import load_record_with_follow_ups
from incident_commander.core.telemetry import Window
from incident_commander.core.texts.wording import add_full_stop, format_as_one_line
from incident_commander.fixes.journal import JournalExecutor
from incident_commander.fixes.routing import RoutingExecutor
from incident_commander.oncall.service import Notifications
from incident_commander.telemetry.connected import create_deploy_diffs
from incident_commander.telemetry.source import SourceMisconfigured

from ..collecting.releases import find_suspected_release
from ..postmortem.action_items import SavedItem, list_saved_items
from .brief import write_brief, write_task
from .marks import FollowMark, list_marks
from .recording import create_follow_up, load_holder, record_changes, remove_follow_up
from .standing import has_relapsed, judge_fix

LOOK_SECONDS = 15.0
MAX_PAUSE = timedelta(minutes=5)
"""The pause between two readings of a fix is a tenth of the fix's age, up to this."""
MAX_FOLLOWED_DAYS = 30
MAX_NEVER_READ = timedelta(days=1)
"""How long a fix is tried that has never been readable, for example because its host has an older probe."""
MAX_UNREADABLE = timedelta(minutes=15)
"""How long a resource may be unreadable before its follow-up says so. A short outage is not worth an event."""

_TOO_OLD = f"The resource is no longer read, because the fix is more than {MAX_FOLLOWED_DAYS} days old."
_UNMANAGED = "The state may be out of date, because the resource no longer shows which tool manages it."
_ON_GITHUB = re.compile(r"(?:github:|.*\bgithub\.com[:/])([\w-]+/[\w.-]+?)(?:\.git)?/?")
_log = logging.getLogger(__name__)


class _Reading(NamedTuple):
    """What a fix has changed. If that could not be read, `changes` is None, and `problem` says why once it lasts."""

    changes: Sequence[LastingChange] | None
    problem: str = ""


class FixFollower:
    """Creates the follow-up of each verified fix that a tool would undo, and keeps its state current.

    Args:
        get_settings: Returns the present settings, which name the repository of each service.
    """

    def __init__(
        self,
        database: Database,
        environments: Environments,
        notifications: Notifications,
        get_settings: Callable[[], Settings],
    ) -> None:
        self._database = database
        self._environments = environments
        self._notifications = notifications
        self._get_settings = get_settings
        self._due_at: dict[str, datetime] = {}
        self._failing_since: dict[str, datetime] = {}

    async def look(self, now: datetime | None = None) -> None:
        """Read each fix that is due. One that raises an error is not due again at once, so it holds up no other."""
        now = now or self._database.now()
        async with self._database.read() as unit:
            marks = await list_marks(unit)
        self._due_at = {mark.keys[0]: self._due_at.get(mark.keys[0], now) for mark in marks}
        for mark in marks:
            if self._due_at[mark.keys[0]] <= now:
                self._due_at[mark.keys[0]] = now + MAX_PAUSE
                await self._follow(mark, await self._read_unless_in_code(mark, now), now)
                self._due_at[mark.keys[0]] = now + min(MAX_PAUSE, (now - mark.verified_at) / 10)

    async def _read_unless_in_code(self, mark: FollowMark, now: datetime) -> _Reading:
        """Read a fix. One that is in the code has news only if both its alerts and the faulty values are back.

        A tool's evidence can mislead. For example, a deployment of another branch can apply the right values.
        """
        if mark.in_code_at is None:
            return await self._read(mark, now)
        async with self._database.read() as unit:
            incident = await unit.incidents.get(mark.incident_id)
            has_returned = await has_relapsed(unit, incident, Window(start=mark.in_code_at, end=now))
        changes = (await self._read(mark, now)).changes if has_returned else None
        return _Reading(changes if any(change.standing == "overwritten" for change in changes or ()) else None)

    async def _read(self, mark: FollowMark, now: datetime) -> _Reading:
        executor = (await self._environments.environment(None)).executor
        try:
            if not isinstance(executor, JournalExecutor | RoutingExecutor):
                raise OutcomeUnknown("its system is no longer set up for fixes")
            changes = [change for key in mark.keys if (change := await executor.read_lasting_change(key))]
        except OutcomeUnknown as error:
            _log.warning("incident=<%s>, error=<%s> | cannot read what became of its fix", mark.incident_id, error)
            has_lasted = now - self._failing_since.setdefault(mark.keys[0], now) >= MAX_UNREADABLE
            reason = f"The state may be out of date, because the resource cannot be read: {redact_secrets(str(error))}"
            return _Reading(None, add_full_stop(format_as_one_line(reason, 400)) if has_lasted else "")
        self._failing_since.pop(mark.keys[0], None)
        return _Reading(changes, "" if changes else _UNMANAGED)

    async def _follow(self, stored: FollowMark, reading: _Reading, now: datetime) -> None:
        """Record what has changed. Most readings change nothing, and so block no other writer."""
        task = write_task(stored.service, reading.changes) if reading.changes and not stored.item else ""
        mark = stored.updated({"item": SavedItem(text=task).id}) if task else stored
        async with self._database.read() as unit:
            if not await unit.values.has(mark.key):  # A later fix has taken its place.
                return
            origin, holder = await load_record_with_follow_ups(unit, mark.incident_id), await load_holder(unit, mark)
            fields, following = await self._judge(unit, origin, mark, reading, now)
        is_unwanted = stored.item not in list_saved_items(holder) if stored.item else reading.changes == []
        if is_unwanted or _was_undone(origin, mark):
            async with self._database.write() as unit:
                await remove_follow_up(unit, mark, "The fix was undone, so the code does not need it.")
                await unit.values.delete(mark.key)
            return
        changed = (
            {**fields, "task": task} if task else _select_changed(fields, list_followed_fixes(holder).get(mark.item))
        )
        if changed or following != stored:
            await self._store(mark, task, changed, following)

    async def _store(self, mark: FollowMark, task: str, changed: JsonObject, following: FollowMark | None) -> None:
        async with self._database.write() as unit:
            if task:
                await create_follow_up(unit, mark, task)
            if changed:
                await record_changes(unit, self._notifications, mark, changed)
            await (unit.values.put(mark.key, following) if following else unit.values.delete(mark.key))

    async def _judge(
        self, unit: Unit, origin: IncidentRecord, mark: FollowMark, reading: _Reading, now: datetime
    ) -> tuple[JsonObject, FollowMark | None]:
        """Return the fields of `FollowedFix` that a reading gives, and the mark, unless the fix needs no more."""
        is_old = now - mark.verified_at > (timedelta(days=MAX_FOLLOWED_DAYS) if mark.item else MAX_NEVER_READ)
        if not reading.changes:
            problem = _TOO_OLD if is_old and mark.in_code_at is None else reading.problem
            return {"problem": problem} if problem else {}, None if is_old else mark
        judged = await judge_fix(unit, origin.incident, mark, reading.changes, now)
        code, release = _name_repository(self._get_settings(), mark.service), await find_suspected_release(origin, unit)
        places = map(_ON_GITHUB.fullmatch, (*(change.repository for change in reading.changes), code))
        fields: JsonObject = {
            "standing": judged.standing,
            "evidence": judged.evidence,
            "problem": _TOO_OLD if is_old and judged.standing != "in_code" else "",
            "brief": write_brief(mark.service, reading.changes, code, release, origin.incident.scope),
            "repositories": [*dict.fromkeys(place[1] for place in places if place)],
        }
        return fields, None if is_old else judged.mark


def _name_repository(settings: Settings, service: str) -> str:
    try:
        return create_deploy_diffs(settings, None).name_repository(service) if settings.find_repositories() else ""
    except SourceMisconfigured as error:
        _log.warning("service=<%s>, error=<%s> | its brief names no repository", service, error)
        return ""


def _select_changed(fields: JsonObject, known: FollowedFix | None) -> JsonObject:
    before = known.model_dump(mode="json") if known else fields
    return {name: value for name, value in fields.items() if value != before[name]}


def _was_undone(record: IncidentRecord, mark: FollowMark) -> bool:
    undos = (event.payload for event in record.of_kind("rollback.received") if event.payload["applied"])
    return any(str(undo["idempotency_key"]).startswith(mark.keys) for undo in undos)
