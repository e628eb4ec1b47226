"""The kinds of effects that a change can have at run time."""

from dataclasses import dataclass
from typing import Literal

from .settings import ChangedSetting

EffectKind = Literal[
    "setting",
    "guard_lost",
    "handling_lost",
    "validation_lost",
    "release_lost",
    "acquire_added",
    "lock_lost",
    "lock_added",
    "bound_lost",
    "timeout_lost",
    "reuse_lost",
    "ack_lost",
    "whole_kept",
    "parallel_lost",
    "growth",
    "thread_added",
    "calls_in_loop",
    "blocking_added",
    "pattern_added",
    "cache_key",
    "cache_lost",
    "retry_added",
    "idempotence_lost",
    "transaction_lost",
    "crash_added",
    "dearer_query",
    "index_dropped",
    "column_lost",
    "table_locked",
    "contract",
    "condition",
    "dependency",
    "more_lines",
    "logic",
    "unseen",
    "inert",
]
"""What a change does. `unseen` means that its content is unknown, and `inert` that it does nothing at run time."""


@dataclass(frozen=True, slots=True)
class Effect:
    """One runtime effect of a change.

    Attributes:
        weight: The weight of the effect if it matches the symptoms, in [0, 1].
        description: A description that completes a sentence beginning with "It".
        setting: The changed setting, if any.
        names: Distinctive identifiers and strings from the change that may also appear in telemetry.
    """

    kind: EffectKind
    weight: float
    description: str
    setting: ChangedSetting | None = None
    names: frozenset[str] = frozenset()
