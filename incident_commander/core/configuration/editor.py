"""Changes the saved sections for an admin: whole or not at all, recorded in the ledger, and announced."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field, replace
from datetime import timedelta

from ..access import Operator
from ..entries import NotSaved
from ..files.sections import SECTIONS, SectionName
from ..settings import Settings
from ..store import Database, Unit
from ..store.manual_changes import record_settings_change
from .permission import explain_editing_off, explain_file_precedence, require_fresh_sign_in
from .stored import (
    SavedSections,
    SectionDocument,
    format_section,
    read_sections,
    read_sections_revision,
    write_sections,
)

MAX_ATTEMPTS = 5
"""How often a change is tried if another change is saved while it is being validated."""
MAX_FIRST_SETUP_AGE = timedelta(hours=1)
"""Until the first account is this old, admins are not notified of their own changes, because Setup makes many."""
MORE_ACCESS = "gave Incident Commander more access"
"""What the subject of an announcement says after the name of the person who made the change."""
MAX_FIRST_ACCESS_EVENTS = 50
"""An installation whose ledger has this many changes of access is not new."""


@dataclass(frozen=True, slots=True)
class SectionChange:
    """A change of the saved sections.

    Attributes:
        summary: What the admin did, without secrets, such as "connected the host web-1".
        edits: For each section, a function that changes its content in place, or raises NotSaved. It may be called
            more than once. A section that it leaves empty is removed.
        widens: Whether the change connects a system or allows more. It then needs a fresh sign-in, and is announced.
        keys, keys_for_actions: The private keys to store or replace, by name.
        also: Stores anything else that belongs to the change, in the same transaction.
    """

    summary: str
    edits: Mapping[SectionName, Callable[[SectionDocument], None]] = field(default_factory=dict)
    widens: bool = True
    keys: Mapping[str, str] = field(default_factory=dict, repr=False)
    keys_for_actions: Mapping[str, str] = field(default_factory=dict, repr=False)
    also: Callable[[Unit], Awaitable[None]] | None = None


@dataclass(slots=True)
class SectionEditor:
    """Saves changes of the sections. Its methods raise NotSaved, and nothing has changed then.

    Attributes:
        settings: The settings from the environment, without anything that is saved.
        find_problem: Returns why a section cannot be loaded with the given settings, or an empty string if it can.
        announce: Queues a message, given its subject and its body, for the admins except the one that it names.
    """

    database: Database
    settings: Settings
    find_problem: Callable[[Settings, SectionName], str]
    announce: Callable[[Unit, str, str, str], Awaitable[None]]

    async def read(self) -> SavedSections:
        """Return what is saved now."""
        async with self.database.read() as unit:
            return await read_sections(self.database, unit)

    async def explain_locked(self, *names: SectionName) -> str:
        """Return why some sections cannot be changed in the browser, or an empty string if all of them can."""
        for name in names:
            if reason := explain_file_precedence(self.settings, name):
                return reason
        grants_access = not names or any(SECTIONS[name].grants_access for name in names)
        async with self.database.read() as unit:
            return await explain_editing_off(self.settings, unit, grants_access=grants_access)

    async def require_allowed(self, who: Operator, *names: SectionName, widens: bool = True) -> None:
        """Raise NotSaved unless an admin may change some sections now. Call it before contacting a new system."""
        if reason := await self.explain_locked(*names):
            raise NotSaved(reason)
        if widens:
            require_fresh_sign_in(who)

    async def save(self, who: Operator, change: SectionChange) -> None:
        """Validate and store a change. Every worker uses it within seconds."""
        await self.require_allowed(who, *change.edits, widens=change.widens)
        for _ in range(MAX_ATTEMPTS):
            before = await self.read()
            # Loading a section can take seconds, and alerts must not wait for the write lock meanwhile.
            after = await asyncio.to_thread(self._apply, before, change)
            async with self.database.write() as unit:
                if await read_sections_revision(unit) != before.revision:
                    continue
                await write_sections(self.database, unit, after)
                if change.also is not None:
                    await change.also(unit)
                await self.record(unit, who.name, change.summary, widens=change.widens)
                return
        raise NotSaved("Nothing was saved, because other admins are changing the configuration. Try again.")

    async def record(self, unit: Unit, by: str, summary: str, *, widens: bool, headline: str = MORE_ACCESS) -> None:
        """Write a change to the ledger, and announce it under `headline` if it can give more access."""
        await record_settings_change(unit, by, summary)
        if widens:
            await self.announce_widening(unit, by, summary, headline)

    async def announce_widening(self, unit: Unit, by: str, summary: str, headline: str = MORE_ACCESS) -> None:
        """Tell the admins that somebody has given more access. Telling that person too exposes a stolen session."""
        advice = f"If you did not expect this, review it at {self.settings.resolved_public_url()}/ops/settings."
        left_out = by if await self._is_first_setup(unit) else ""
        await self.announce(unit, f"{by} {headline}", f"{by} {summary}. {advice}", left_out)

    async def _is_first_setup(self, unit: Unit) -> bool:
        events = await unit.ledger.recent("access.changed", MAX_FIRST_ACCESS_EVENTS)
        if not 0 < len(events) < MAX_FIRST_ACCESS_EVENTS:
            return False
        return self.database.now() - min(event.recorded_at for event in events) < MAX_FIRST_SETUP_AGE

    def _apply(self, before: SavedSections, change: SectionChange) -> SavedSections:
        texts = dict(before.texts)
        for name, edit in change.edits.items():
            document = before.parse(name)
            edit(document)
            texts[name] = format_section(document)
        after = replace(
            before,
            texts={name: text for name, text in texts.items() if text},
            keys={**before.keys, **change.keys},
            keys_for_actions={**before.keys_for_actions, **change.keys_for_actions},
        )
        changed = after.apply_to(self.settings)
        for name in change.edits:
            if problem := self.find_problem(changed, name):
                raise NotSaved(f"Nothing was saved: {problem}")
        return after
