"""The kinds of systems that can be connected on the Setup page, each with its connected systems."""

import asyncio
from collections.abc import Mapping, Sequence
from itertools import chain
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.texts.messages import format_as_sentence, format_shortened_list
from incident_commander.core.texts.wording import join_with_and
from incident_commander.platforms.connecting import ConnectedSystem, Connector
from incident_commander.web.setup.service import Setup
from incident_commander.web.setup.systems import SystemTest, load_connectors, read_system_tests

from .step import ChecklistStep

MAX_NAMES_SHOWN = 3


class SystemRow(Value):
    """A connected system. `problems` are the checks that did not pass in its last test."""

    platform: str
    name: str
    detail: str
    result: Literal["untested", "answered", "failed"] = "untested"
    problems: tuple[HealthRow, ...] = ()


class SystemKind(Value):
    """A kind of system.

    Attributes:
        locked: Why its systems cannot be changed in the browser. It is empty if they can.
        problem: Why its systems cannot be listed. It is usually empty.
    """

    platform: str
    title: str
    locked: str = ""
    problem: str = ""
    systems: tuple[SystemRow, ...] = ()
    can_replace_keys: bool = False


async def list_system_kinds(setup: Setup) -> tuple[SystemKind, ...]:
    """Return each kind with its systems, without using the network. Only admins may see their details."""
    async with setup.sections.database.read() as unit:
        tests = await read_system_tests(unit)
    kinds = []
    for platform, connector in (await asyncio.to_thread(load_connectors)).items():
        of_platform = tests.platforms.get(platform, {})
        kind = await asyncio.to_thread(_describe_kind, platform, connector, setup.connections.settings, of_platform)
        kinds.append(kind.updated({"locked": await setup.sections.explain_locked(*connector.sections)}))
    return tuple(sorted(kinds, key=lambda kind: kind.title))


def build_systems_step(
    kinds: Sequence[SystemKind], sources: Sequence[HealthRow], metrics: ChecklistStep, *, is_for_admin: bool
) -> ChecklistStep:
    """Return the step's status. It is done when a system has answered a test or a real request.

    Args:
        sources: The state of the hosts, clusters and accounts after their last use on this worker.
    """
    systems = list(chain.from_iterable(kind.systems for kind in kinds))
    if problem := _describe_failures(kinds, systems, sources):
        without_names = ChecklistStep(state="problem", status="There is a problem with a connected system.")
        return problem if is_for_admin else without_names
    if metrics.state == "problem":
        return ChecklistStep(state="problem", status=metrics.status)
    if any(system.result == "answered" for system in systems) or any(row.result == "ok" for row in sources):
        titles = join_with_and([kind.title for kind in kinds if kind.systems])
        return ChecklistStep(state="done", status=f"Connected: {titles}." if titles else "Your systems have answered.")
    if metrics.state == "done":
        return ChecklistStep(state="done", status=metrics.status)
    if systems or sources:
        return ChecklistStep(status="No connected system has been tested yet.")
    return ChecklistStep(status="No system is connected yet.")


def _describe_failures(
    kinds: Sequence[SystemKind], systems: Sequence[SystemRow], sources: Sequence[HealthRow]
) -> ChecklistStep | None:
    """Return a status that names the systems whose test or last use has failed, or None if there are none."""
    failing_sources = tuple(row for row in sources if row.state in ("down", "degraded"))
    names = [system.name for system in systems if system.result == "failed"]
    names += [kind.title for kind in kinds if kind.problem]
    names = names or [row.name for row in failing_sources]
    if not names:
        return None
    status = f"There is a problem with {format_shortened_list(names, MAX_NAMES_SHOWN)}."
    return ChecklistStep(state="problem", status=status, rows=failing_sources)


def _describe_kind(
    platform: str, connector: Connector, settings: Settings, tests: Mapping[str, SystemTest]
) -> SystemKind:
    kind = SystemKind(platform=platform, title=connector.title)
    try:
        systems = connector.list_systems(settings)
    except (ValueError, OSError) as error:
        return kind.updated({"problem": format_as_sentence(str(error))})
    rows = tuple(_describe_system(platform, system, tests.get(system.name)) for system in systems)
    return kind.updated({"systems": rows, "can_replace_keys": connector.can_replace_keys and bool(rows)})


def _describe_system(platform: str, system: ConnectedSystem, test: SystemTest | None) -> SystemRow:
    row = SystemRow(platform=platform, name=system.name, detail=system.detail)
    if test is None:
        return row
    problems = tuple(check for check in test.rows if check.state in ("down", "degraded"))
    return row.updated({"result": "answered" if test.has_answered else "failed", "problems": problems})
