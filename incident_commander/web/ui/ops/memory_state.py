"""The event handlers that correct or remove what was learned from an incident."""

from typing import get_args

import reflex as rx

from incident_commander.core.access import reason_of
from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.diagnosis.memory import Cause
from incident_commander.core.texts.wording import sentence
from incident_commander.web.views.incident.learning import NOTHING
from incident_commander.web.views.memory import cause_text
from incident_commander.web.views.operations import Operations

from ..operator import OperatorState, act

FAULTS: dict[str, FaultKind] = {kind: kind for kind in get_args(FaultKind)}
KINDS = tuple((kind, sentence(kind)) for kind in FAULTS)
CAUSES = ((NOTHING, "Nothing was wrong"), *KINDS)
LONGEST_NAME = 128


class MemoryState(OperatorState):
    @rx.event(background=True)
    async def correct(self, form: dict[str, str]) -> None:
        """Correct the cause of an incident."""

        async def work(operations: Operations, by: str) -> str:
            cause, reason = cause_of(form), reason_of(str(form.get("reason", "")))
            said = await operations.memory.correct(_incident(form), cause, by, reason)
            return f"Corrected: {cause_text(said.cause)}."

        await act(self, "memory", work)

    @rx.event(background=True)
    async def forget(self, form: dict[str, str]) -> None:

        async def work(operations: Operations, by: str) -> str:
            incident = _incident(form)
            await operations.memory.forget(incident, by, reason_of(str(form.get("reason", ""))))
            return f"{incident} is removed. The ledger records who removed it and why."

        await act(self, "memory", work)


def cause_of(form: dict[str, str]) -> Cause | None:
    """Return the cause in the form, or None if nothing was wrong.

    Raises:
        ValueError: The kind of fault or the service is missing.
    """
    fault, service = str(form.get("fault", "")), str(form.get("service", "")).strip()
    if fault == NOTHING:
        return None
    if fault not in FAULTS:
        raise ValueError(f"the kind of fault is {fault[:40]!r}; choose one from the list")
    return Cause(service=_service(service), fault=FAULTS[fault])


def link_of(form: dict[str, str]) -> ServiceName | None:
    """Return the other end of the faulty link in the form, if it has one. Raises ValueError for an invalid name."""
    name = form.get("link_to", "").strip()
    return _service(name) if name else None


def second_cause_of(form: dict[str, str]) -> Cause | None:
    """Return the second fault in the form, if it names a service for one. Raises ValueError like `cause_of`."""
    name = form.get("second_service", "").strip()
    return cause_of({"service": name, "fault": form.get("second_fault", "")}) if name else None


def _service(name: str) -> ServiceName:
    if not name or len(name) > LONGEST_NAME or not name.isprintable():
        raise ValueError("enter the name of the service that was at fault, as it appears in your alerts")
    return ServiceName(name)


def _incident(form: dict[str, str]) -> IncidentId:
    return IncidentId(str(form.get("incident", ""))[:LONGEST_NAME])
