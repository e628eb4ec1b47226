"""The event handlers that correct or remove what was learned from an incident."""

from incident_commander.core.access import validate_reason
from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.diagnosis.fault_kinds import FAULTS
from incident_commander.core.diagnosis.memory import Cause
from incident_commander.core.store.manual_changes import record_settings_change
from incident_commander.core.texts.wording import format_as_label
from incident_commander.incidents.learning.remembered_fixes import remove_remembered_fix
from incident_commander.web.views.incident.learning import NOTHING
from incident_commander.web.views.memory import describe_remembered_cause
from incident_commander.web.views.operations import Operations

from ..operator import Form, OperatorState, handle_form

KINDS = tuple((kind, format_as_label(kind)) for kind in FAULTS)
CAUSES = ((NOTHING, "Nothing was wrong"), *KINDS)
MAX_NAME_LENGTH = 128


class MemoryState(OperatorState):
    @handle_form("memory")
    async def correct(self, operations: Operations, by: str, form: Form) -> str:
        """Correct the cause of an incident."""
        cause, reason = read_form_cause(form), validate_reason(form["reason"])
        said = await operations.memory.correct(_incident(form), cause, by, reason)
        return f"Corrected: {describe_remembered_cause(said.cause)}."

    @handle_form("memory")
    async def forget(self, operations: Operations, by: str, form: Form) -> str:
        incident = _incident(form)
        await operations.memory.forget(incident, by, validate_reason(form["reason"]))
        return f"{incident} is removed. The audit log records who removed it and why."

    @handle_form("memory")
    async def forget_fix(self, operations: Operations, by: str, form: Form) -> str:
        async with operations.database.write() as unit:
            if (fix := await remove_remembered_fix(unit, form["fix"])) is None:
                raise ValueError("this fix is no longer remembered")
            await record_settings_change(
                unit, by, f"removed the remembered fix of {fix.incident_id}: {validate_reason(form['reason'])}"
            )
        return "The fix is removed. The audit log records who removed it and why."


def read_form_cause(form: dict[str, str]) -> Cause | None:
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


def read_faulty_link(form: dict[str, str]) -> ServiceName | None:
    """Return the other end of the faulty link in the form, if it has one. Raises ValueError for an invalid name."""
    name = form.get("link_to", "").strip()
    return _service(name) if name else None


def read_second_cause(form: dict[str, str]) -> Cause | None:
    """Return the second fault in the form, if it names a service for one. Raises ValueError like `read_form_cause`."""
    name = form.get("second_service", "").strip()
    return read_form_cause({"service": name, "fault": form.get("second_fault", "")}) if name else None


def _service(name: str) -> ServiceName:
    if not name or len(name) > MAX_NAME_LENGTH or not name.isprintable():
        raise ValueError("enter the name of the service that was at fault, as it appears in your alerts")
    return ServiceName(name)


def _incident(form: dict[str, str]) -> IncidentId:
    return IncidentId(str(form.get("incident", ""))[:MAX_NAME_LENGTH])
