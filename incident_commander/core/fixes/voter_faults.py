"""Defines the faults that can be injected into a voting agent to test how the other agents cope."""

from typing import Literal

from ..base import Value
from .ballot import Voter

VoterFault = Literal["lie", "flip", "silent", "slow", "equivocate", "forge", "replay", "collude", "injected"]
"""The kinds of fault that a voter can have. `fixes.consensus.faults` defines how each kind affects the vote."""


class FaultInjection(Value):
    """The injection of a fault into a live voter, or its removal if `fault` is None.

    This is the payload of `fault.injected`.
    """

    voter: Voter
    fault: VoterFault | None
    by: str
    reason: str
