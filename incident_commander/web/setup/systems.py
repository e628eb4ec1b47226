"""Connects, tests and disconnects systems through the connectors of their platforms, and stores each test's result."""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cache

from pydantic import BaseModel

from incident_commander.core.access import Operator
from incident_commander.core.base import UtcDatetime
from incident_commander.core.configuration.editor import SectionChange, SectionEditor
from incident_commander.core.configuration.permission import explain_file_precedence
from incident_commander.core.entries import NotSaved
from incident_commander.core.extensions.entry_points import load_built_in_entry_points
from incident_commander.core.files.sections import SECTIONS
from incident_commander.core.health import HealthRow
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import ValueKey
from incident_commander.platforms.connecting import (
    ConnectionContext,
    ConnectionField,
    ConnectionQuestion,
    ConnectionStep,
    Connector,
    FormAnswers,
    TestedConnection,
)
from incident_commander.platforms.platform import get_platform

from .fresh_systems import add_policy_reset
from .live import LiveConnections

MAX_ANSWER_LENGTH = 2048
"""The length of the longest one-line answer. ARNs and URLs are limited to this many characters."""
MAX_SECRET_LENGTH = 100_000
"""The length of the longest secret, in characters. A kubeconfig with its certificates has about 6,000."""


class SystemTest(BaseModel):
    """The result of a system's last test."""

    at: UtcDatetime
    rows: tuple[HealthRow, ...] = ()

    @property
    def has_answered(self) -> bool:
        """Whether no check failed outright. A degraded system has answered."""
        return all(row.state != "down" for row in self.rows)


class SystemTests(BaseModel):
    """The last test of each system, by its platform and its name."""

    platforms: dict[str, dict[str, SystemTest]] = {}


_TESTS = ValueKey("setup/system tests", SystemTests)


@cache
def load_connectors() -> dict[str, Connector]:
    """Return the connector of each platform that has one, by the platform's name. The first call blocks."""
    connectors = {name: get_platform(name).load_connector() for name in load_built_in_entry_points("platforms")}
    return {name: connector for name, connector in connectors.items() if connector is not None}


async def find_connector(platform: str) -> Connector:
    """Return the connector of a platform. Raises NotSaved if it has none."""
    connector = (await asyncio.to_thread(load_connectors)).get(platform)
    if connector is None:
        raise NotSaved("This kind of system cannot be connected in the browser. Reload the page, and choose another.")
    return connector


async def read_system_tests(unit: Unit) -> SystemTests:
    """Return the last test of each system."""
    return await unit.values.get(_TESTS) or SystemTests()


@dataclass(frozen=True, slots=True)
class SystemConnections:
    """What an admin does with systems on the Setup page. Its methods raise NotSaved with a remedy.

    Attributes:
        server_url: The address at which the admin's browser reaches this server.
    """

    sections: SectionEditor
    connections: LiveConnections
    who: Operator
    server_url: str

    async def begin(self, platform: str) -> Connector:
        """Return a platform's connector if the admin may connect its systems now."""
        connector = await find_connector(platform)
        await self.sections.require_allowed(self.who, *connector.sections)
        await self.connections.reload()
        return connector

    async def build_instructions(self, platform: str, options: FormAnswers) -> Sequence[ConnectionStep]:
        """Make the keys that are missing, and return what the admin must do on the system."""
        connector = await self.begin(platform)
        answers = read_answers(connector.option_fields, options)
        if change := await asyncio.to_thread(connector.make_keys, self.connections.settings):
            await self._save(change)
        return await connector.build_instructions(self._build_context(), answers)

    async def connect(self, platform: str, form: FormAnswers) -> ConnectionQuestion | TestedConnection:
        """Test the system that the admin has entered. Save it, unless the admin must first answer a question."""
        connector = await self.begin(platform)
        answers = read_answers((*connector.option_fields, *connector.connection_fields), form)
        tested = await connector.test(self._build_context(), {**answers, "confirmed": form.get("confirmed", "")})
        if isinstance(tested, ConnectionQuestion):
            return tested
        await self._save(tested.change)
        await self._record(platform, tested.name, tested.rows)
        return tested

    async def check(self, platform: str, name: str) -> Sequence[HealthRow]:
        """Test a configured system, and store the result."""
        connector = await self._find_owner(platform, name)
        rows = await connector.check(self.connections.settings, name)
        await self._record(platform, name, rows)
        if connector.discovers:
            await self.connections.refresh()
            await self.connections.reload()
        return rows

    async def disconnect(self, platform: str, name: str) -> None:
        """Remove a saved system, and the result of its last test."""
        connector = await self._find_owner(platform, name)
        change, settings = connector.disconnect(name), self.sections.settings
        edits = {
            section: edit
            for section, edit in change.edits.items()
            if section in connector.sections or not settings.is_set(SECTIONS[section].setting)
        }
        await self._save(replace(change, edits=edits, widens=False))
        await self._record(platform, name, None)

    async def replace_keys(self, platform: str) -> None:
        """Replace a platform's keys. Its systems count as broken until they pass a test with the new keys."""
        connector = await self.begin(platform)
        change = None
        if connector.can_replace_keys:
            change = await asyncio.to_thread(connector.make_keys, self.connections.settings, replaces=True)
        if change is None:
            raise NotSaved("The server has made no keys for this kind of system, so there are none to replace.")
        await self._save(change)
        detail = "The keys were replaced. Follow the instructions for connecting it again, and then test it."
        for name in await self._list_names(connector):
            await self._record(platform, name, [HealthRow(name=name, state="down", detail=detail)])

    async def _find_owner(self, platform: str, name: str) -> Connector:
        connector = await find_connector(platform)
        await self.connections.reload()
        if name not in await self._list_names(connector):
            raise NotSaved("This system is no longer connected.")
        return connector

    async def _list_names(self, connector: Connector) -> list[str]:
        systems = await asyncio.to_thread(connector.list_systems, self.connections.settings)
        return [system.name for system in systems]

    async def _save(self, change: SectionChange) -> None:
        if not explain_file_precedence(self.sections.settings, "policy"):
            change = add_policy_reset(change)
        await self.sections.save(self.who, change)
        await self.connections.reload()

    async def _record(self, platform: str, name: str, rows: Sequence[HealthRow] | None) -> None:
        async with self.sections.database.write() as unit:
            tests = await read_system_tests(unit)
            of_platform = tests.platforms.setdefault(platform, {})
            of_platform.pop(name, None)
            if rows is not None:
                of_platform[name] = SystemTest(at=self.sections.database.now(), rows=tuple(rows))
            await unit.values.put(_TESTS, tests)

    def _build_context(self) -> ConnectionContext:
        return ConnectionContext(self.connections.settings, self.server_url)


def read_answers(fields: Sequence[ConnectionField], form: FormAnswers) -> dict[str, str]:
    """Return the answer to each field, and nothing else of the form. Raises NotSaved if one is missing or too long."""
    answers = {}
    for field in fields:
        answer = form.get(field.name, "").strip()
        limit = MAX_SECRET_LENGTH if field.kind == "secret" else MAX_ANSWER_LENGTH
        if field.is_required and not answer:
            raise NotSaved(f'Fill in the field "{field.label}".')
        if len(answer) > limit:
            raise NotSaved(f'The field "{field.label}" can have at most {limit:,} characters.')
        answers[field.name] = answer
    return answers
