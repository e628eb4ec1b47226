"""Gives the recordings, the AWS accounts and the clusters one interface: a case's truth, and a way to export it."""

import asyncio
import importlib
import re
import sys
import zlib
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import pytest

from incident_commander.core.telemetry import Topology
from incident_commander.incidents.export.case_secrets import hide_case_secrets
from incident_commander.telemetry.case_folder import CaseAlert, CaseFolder
from incident_commander.telemetry.case_folder.writing import write_case

from .. import archive, eks, systems
from ..aws import reading
from ..names import components_of
from ..replay import exported
from .hard import clusters
from .labelled.planting import PlantedLine, with_planted_lines

_HARD_ACCOUNT = f"{__package__}.hard.account"


@dataclass(frozen=True)
class LabCase:
    """An incident with its truth.

    Attributes:
        components: Any of these is the right answer. Empty for a false alarm.
        reason: A right explanation matches all of these patterns, in any letter case.
        meanings: Returns the components that a name can mean in the case's topology.
        write: Writes the case folder.
    """

    components: tuple[str, ...]
    reason: tuple[str, ...]
    meanings: Callable[[str, Topology], frozenset[str]]
    write: Callable[[Path], None]


def lab_case(address: str, planted: Sequence[PlantedLine] = ()) -> LabCase:
    """Return the case with an address such as `SYSTEM/FAULT`, `aws-ACCOUNT/FAULT` or `eks/CASE`.

    `SYSTEM/FAULT@first` is the incident at its first alert, and not just before the fault ends. In a recording,
    `FAULT` may also be a scenario with several faults, and `planted` is added to its logs. Such a scenario, and the
    sources `aws-hard` and `eks-hard`, have their truth in the labels of the hard set.
    """
    source, name = address.split("/")
    if source == "eks":
        case = {each.name: each for each in eks.CASES}[name]
        return LabCase(case.services, case.reason, partial(_own_names, str.lower), case.write)
    if source == "eks-hard":
        return LabCase((), (), partial(_own_names, str.lower), partial(clusters.write_cluster, name))
    if source == "aws-hard":
        return _in_account(_HARD_ACCOUNT, name)
    if source.startswith("aws-"):
        return _in_account(source.removeprefix("aws-"), name)
    return _recorded(source, name.removesuffix("@first"), name.endswith("@first"), planted)


def _recorded(source: str, name: str, at_first_alert: bool, planted: Sequence[PlantedLine]) -> LabCase:
    system = systems.named(source)

    def write(folder: Path) -> None:
        recording = with_planted_lines(archive.load(system, name), planted)
        write_case(folder, asyncio.run(exported(system, recording, at_first_alert=at_first_alert)))

    def meanings(said: str, topology: Topology) -> frozenset[str]:
        return components_of(said, system, topology)

    if name not in system.faults:
        return LabCase((), (), meanings, write)
    fault = system.faults[name]
    reason = tuple("|".join(map(re.escape, group)) for group in fault.words)
    return LabCase(fault.components, reason, meanings, write)


def _in_account(source: str, name: str) -> LabCase:
    if (modules := str(Path(reading.__file__).parent)) not in sys.path:
        sys.path.append(modules)  # the AWS lab's modules import each other by their plain names
    runner = importlib.import_module("run")
    account_class, faults = runner.load(source)
    fault = {each.name: each for _, each in faults}[name]

    def write(folder: Path) -> None:
        runner.leave_real_accounts()
        emulator, number = runner.Emulator(), zlib.crc32(name.encode())
        try:
            account = account_class(emulator, f"11{number:010}", seed=number % 1000)
            account.build(fault)
            write_case(folder, asyncio.run(_read(account)))
        finally:
            emulator.close()

    short = partial(account_class.short, account_class)  # it uses only the attributes of the class
    return LabCase(fault.services, fault.reason, partial(_own_names, short), write)


async def _read(account: object) -> CaseFolder:
    with pytest.MonkeyPatch.context() as patch:
        async with reading.connected(account, patch) as sources:
            seen, _ = await reading.observed(account, sources)
    first = seen.alerts[0]
    alert = CaseAlert(service=first.service, fired_at=first.fired_at, summary=first.name)
    return hide_case_secrets(CaseFolder(alert, seen, diagnosed_at=seen.window.end))


def _own_names(short: Callable[[str], str], said: str, topology: Topology) -> frozenset[str]:
    return frozenset(map(short, (said, topology.main_names().get(said.lower(), said))))
