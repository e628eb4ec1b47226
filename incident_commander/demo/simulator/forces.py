"""Applies a scenario's external influences, such as faults and extra load, as fixed functions of time."""

from dataclasses import dataclass
from typing import Literal

from .state import Influence

Parameter = Literal[
    "surge", "bots", "work", "stall", "leak_connections", "sessions", "leak_memory", "failing", "pool_share",
    "clients_retry", "hit_loss", "hostile", "costly", "fill_logs", "fill_spool", "fill_data", "intruder_reads",
    "export_reads", "stolen_cpu", "denied", "probes", "pentest",
]  # fmt: skip
_MULTIPLIERS: frozenset[str] = frozenset({"work", "stall", "pool_share"})


@dataclass(frozen=True, slots=True)
class Force:
    """One external influence on one service, such as a fault or extra load.

    Attributes:
        position: The index of the service in the company.
        size: The force's full strength, in the parameter's own unit (see Influence).
        start: When the force begins, in seconds since the simulation began. It then grows linearly to full strength
            over `ramp_seconds`.
        end: When the force begins to fade by itself, again over `ramp_seconds`, or None if it never does.
        cleared_by: The actions on that service that end the force permanently.
    """

    position: int
    parameter: Parameter
    size: float
    start: float
    ramp_seconds: float
    end: float | None = None
    cleared_by: frozenset[str] = frozenset()

    def strength(self, at: float) -> float:
        """Return the force's relative strength at a time, from 0 to 1."""
        if at < self.start:
            return 0.0
        ramp = max(self.ramp_seconds, 1.0)
        rising = min(1.0, (at - self.start) / ramp)
        if self.end is None:
            return rising
        if at >= self.end + ramp:
            return 0.0
        return min(rising, 1.0 if at <= self.end else 1.0 - (at - self.end) / ramp)


def apply_forces(forces: tuple[Force, ...], cleared: set[int], at: float, influence: Influence) -> None:
    """Add the effect that each force has at time `at` to `influence`.

    Forces whose index in `forces` is in `cleared` are skipped.
    """
    for number, force in enumerate(forces):
        if number in cleared:
            continue
        strength = force.strength(at)
        if strength <= 0.0:
            continue
        values: list[float] = getattr(influence, force.parameter)
        if force.parameter in _MULTIPLIERS:
            values[force.position] *= 1.0 + (force.size - 1.0) * strength
        else:
            values[force.position] += force.size * strength
