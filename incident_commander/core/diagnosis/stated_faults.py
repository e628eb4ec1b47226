"""Compares a model's conclusion with the faults that a person, or the built-in checks, found in an incident."""

from collections.abc import Sequence
from typing import Literal

from ..base import ServiceName
from ..llm.investigation import ModelInvestigation
from ..texts.model_texts import remove_untrusted_name
from .findings import Diagnosis
from .labels import CauseLabel, StatedFault
from .memory import Cause

Review = Literal["confirmed", "corrected"]


def build_stated_faults(
    cause: Cause | None, link_to: ServiceName | None = None, second: Cause | None = None
) -> tuple[StatedFault, ...]:
    """Return the faults that a person entered. If `cause` is None, nothing was wrong, and the result is empty."""
    if cause is None:
        return ()
    is_link = link_to is not None and link_to.casefold() != cause.service.casefold()
    first = StatedFault(service=cause.service, fault=cause.fault, link_to=link_to if is_link else None)
    if second is None or second == cause:
        return (first,)
    return first, StatedFault(service=second.service, fault=second.fault)


def find_diagnosed_fault(diagnosis: Diagnosis | None) -> StatedFault | None:
    """Return the diagnosed cause, or the failing service if only that was found. Return None if neither was."""
    if diagnosis is None or (known := diagnosis.cause or diagnosis.place) is None:
        return None
    return StatedFault(service=known.service, fault=diagnosis.cause.fault if diagnosis.cause else "unknown")


def list_concluded_faults(investigation: ModelInvestigation, *, with_names: bool = False) -> tuple[StatedFault, ...]:
    """Return the faults that a model concluded. It is empty if nothing is wrong, or if the alert rule is faulty.

    Args:
        with_names: Whether to name a component without telemetry. That name is untrusted, and not for every reader.
    """
    causes = investigation.faults if with_names else map(remove_untrusted_name, investigation.faults)
    return tuple(StatedFault(service=each.service, fault=each.fault, link_to=each.link_to) for each in causes)


def review_concluded_faults(concluded: Sequence[StatedFault], label: CauseLabel) -> Review | None:
    """Return whether a person's label confirms or corrects the faults that a model concluded.

    Return None if the label leaves that open. A diagnosis names only one component, so a person who confirms its cause
    says nothing about a second fault, or about the other end of a link.
    """
    stated = label.faults
    if _are_among(concluded, stated) and _are_among(stated, concluded):
        return "confirmed"
    is_part_confirmed = label.confirms and any(_is_part_of(one, other) for one in stated for other in concluded)
    return None if is_part_confirmed else "corrected"


def _are_among(faults: Sequence[StatedFault], others: Sequence[StatedFault]) -> bool:
    return all(any(_is_same(one, other) for other in others) for one in faults)


def _is_same(one: StatedFault, other: StatedFault) -> bool:
    return one.components == other.components and _is_same_kind(one, other)


def _is_part_of(part: StatedFault, whole: StatedFault) -> bool:
    return part.components < whole.components or _is_same(part, whole)


def _is_same_kind(one: StatedFault, other: StatedFault) -> bool:
    """Return whether the kinds of two faults agree. An unknown kind contradicts no other."""
    return one.fault == other.fault or "unknown" in (one.fault, other.fault)
