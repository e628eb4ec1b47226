"""Simulates volumes: how they fill, the effect on writes, and how they are freed and enlarged."""

from .state import RESTING_LITTER, TICK_SECONDS, Influence, SimulationState

_SLOWER_FROM = 96.0
_FAILING_FROM = 99.5
_FREED_SHARE = 0.95
MAX_VOLUME_FACTOR = 16.0
"""Largest size of a volume, as a multiple of its initial size."""


def fill_volume(state: SimulationState, influence: Influence, i: int, usual_per_tick: float) -> None:
    """Fill a volume for one tick. A nearly full volume is slower, and writes to a full volume fail."""
    minutes = TICK_SECONDS / 60.0
    litter = (influence.fill_logs[i] + influence.fill_spool[i]) * minutes / state.volume[i]
    data = usual_per_tick / state.volume[i] + influence.fill_data[i] * minutes / state.volume[i]
    before = state.disk[i]
    state.disk[i] = min(100.0, before + data + litter)
    if litter > 0.0:
        state.litter[i] += min(litter, state.disk[i] - before)
    disk = state.disk[i]
    state.io[i] = influence.stall[i]
    state.write_failing[i] = 0.0
    if disk > _SLOWER_FROM:
        state.io[i] *= 1.0 + (disk - _SLOWER_FROM) / (100.0 - _SLOWER_FROM)
        state.write_failing[i] = min(1.0, max(0.0, (disk - _FAILING_FROM) / (100.0 - _FAILING_FROM)))


def free_volume(state: SimulationState, i: int) -> None:
    """Delete everything on a volume except its data."""
    freed = _FREED_SHARE * state.litter[i]
    state.disk[i] = max(0.0, state.disk[i] - freed)
    state.litter[i] -= freed


def grow_volume(state: SimulationState, i: int, factor: float) -> None:
    """Multiply the size of a volume."""
    state.volume[i] *= factor
    state.disk[i] /= factor
    state.litter[i] /= factor


def move_to_standby(state: SimulationState, i: int) -> None:
    """Switch to the standby's volume, which has the replicated data but no logs or temporary files."""
    if state.disk[i] > 0.0:
        state.disk[i] = max(0.0, state.disk[i] - max(0.0, state.litter[i] - RESTING_LITTER))
        state.litter[i] = min(state.litter[i], RESTING_LITTER)
