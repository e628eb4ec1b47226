"""Defines the shared option `--fault VOTER=FAULT`, which makes a voter fail."""

from collections.abc import Sequence
from typing import Annotated

import typer

from incident_commander.core.fixes.ballot import VOTERS, Voter
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.fixes.consensus.faults import FAULT_KINDS

Faults = Annotated[
    list[str] | None,
    typer.Option(
        "--fault",
        metavar="VOTER=FAULT",
        help=f"Make an agent fail, as in detection=lie. Can be repeated. Faults are {', '.join(FAULT_KINDS)}.",
    ),
]


def parse_fault_options(given: Sequence[str] | None) -> dict[Voter, VoterFault]:
    """Parse the `--fault` options into a mapping from voter to fault.

    Raises:
        typer.BadParameter: a voter or fault is unknown, or a voter has two faults.
    """
    faults: dict[Voter, VoterFault] = {}
    for each in given or ():
        name, _, kind = each.partition("=")
        voter = next((voter for voter in VOTERS if voter == name), None)
        fault = next((fault for fault in FAULT_KINDS if fault == kind), None)
        if voter is None or fault is None:
            raise typer.BadParameter(
                f"{each!r} is not VOTER=FAULT; voters are {', '.join(VOTERS)}, faults {', '.join(FAULT_KINDS)}"
            )
        if voter in faults:
            raise typer.BadParameter(f"{voter} is given two faults, {faults[voter]} and {fault}; choose one")
        faults[voter] = fault
    return faults
