"""Stores the fixes of a model that have worked, with the faults that they cured.

A fix is stored as a candidate when it is proposed, because only then is its fault's telemetry at hand. The verdict on
the fix later decides whether it is remembered. Both values are archived with their incident.
"""

import hashlib
import re
from datetime import datetime

from incident_commander.core.base import IncidentId, ServiceName, UtcDatetime, Value
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.fixes.written import WrittenFix, WrittenFixReview
from incident_commander.core.llm.investigation import SuggestedCause
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily, ValueKey
from incident_commander.fixes.written.signature import FaultSignature

MAX_REMEMBERED_FIXES = (
    200  # All of them are read if one has ended a firing alert. The one that worked longest ago is dropped.
)
MAX_HISTORY_SENTENCES = 10


class RememberedFix(Value):
    """A patch, a command or a listed action of a model, and the fault that it is for.

    Attributes:
        incident_id: The incident in which it was proposed or, once it is remembered, in which it last worked.
        written: The text and its review, or None for a listed action.
        faults: The model's conclusion, by the position among its suggestions.
        alerts: The names and the services of the alerts that it has ended.
        recovered_at: When it last passed its verification. Until then, it is when the model proposed it.
    """

    incident_id: IncidentId
    plan: Plan
    written: tuple[WrittenFix, WrittenFixReview] | None
    faults: dict[int, SuggestedCause]
    signature: FaultSignature
    alerts: frozenset[tuple[str, ServiceName | None]] = frozenset()
    recovered_at: UtcDatetime
    history: tuple[str, ...] = ()

    @property
    def id(self) -> str:
        """Identifies the same text or the same actions in the same place, in any incident."""
        if self.written is None:
            return _identify_plan(self.plan)
        return self.written[0].updated({"incident_id": "any", "occurrence": 0, "limits": None}).content_digest()


# The `alerts` of each remembered fix, by its ID. Those of a removed fix stay until the next fix is remembered.
_ENDED_ALERTS = ValueKey("remembered-fix-alerts", dict[str, frozenset[tuple[str, ServiceName | None]]])
_CANDIDATES = KeyFamily("fix-candidate/{}/{}", RememberedFix)
_REMEMBERED = KeyFamily("remembered-fix/{}/{}", RememberedFix)


def identify_action(action: Action) -> str:
    """Return what stays the same if an action on hosts is needed again. Its process IDs and versions do not."""
    steps = {
        (
            step.host,
            step.unit,
            step.runbook,
            step.file and step.file.path,
            step.limit and (step.limit.path, step.limit.setting),
            step.subject and re.sub(r"^\d+ ", "", step.subject.name),
            step.firewall and (step.firewall.rule, step.firewall.set_name, step.firewall.chain),
        )
        for step in action.hosts
    }
    return " ".join((action.name, action.target, *sorted(map(repr, steps))))


async def store_candidate(database: Database, fix: RememberedFix) -> None:
    """Store a fix that is about to be offered, so that its result can be recorded."""
    async with database.write() as unit:
        await unit.values.put(_CANDIDATES.of(fix.incident_id, fix.written[1].fix if fix.written else fix.id), fix)


async def read_candidate(unit: Unit, incident_id: IncidentId, plan: Plan) -> RememberedFix | None:
    """Return the candidate that was stored for a plan in an incident, or None if there is none."""
    return await unit.values.get(_CANDIDATES.of(incident_id, plan.written_fix or _identify_plan(plan)))


async def remember_fix(unit: Unit, incident_id: IncidentId, plan: Plan, at: datetime) -> None:
    """Remember a plan that has passed its verification, if it is a candidate and has ended an alert."""
    alerts = await unit.alerts.of_incident(incident_id)
    ended = {(alert.name, alert.service) for alert in alerts if alert.status != "firing"}
    if not ended or (fix := await read_candidate(unit, incident_id, plan)) is None:
        return
    earlier = await remove_remembered_fix(unit, fix.id) or fix
    fix = fix.updated({"alerts": earlier.alerts | ended, "recovered_at": at, "history": earlier.history})
    await _store_with_history(unit, fix, "It worked", incident_id, at)
    fixes = await list_remembered_fixes(unit)
    await unit.values.put(_ENDED_ALERTS, {known.id: known.alerts for known in fixes})
    for oldest in fixes[MAX_REMEMBERED_FIXES:]:
        await remove_remembered_fix(unit, oldest.id)


async def forget_failed_fix(unit: Unit, incident_id: IncidentId, plan: Plan) -> None:
    """Remove the fix of a plan that has failed, if it is remembered."""
    if fix := await read_candidate(unit, incident_id, plan):
        await remove_remembered_fix(unit, fix.id)


async def note_denied_fix(unit: Unit, incident_id: IncidentId, plan: Plan, by: str, at: datetime) -> None:
    """Add a denial to the history of a plan's fix, if it is remembered."""
    candidate = await read_candidate(unit, incident_id, plan)
    if candidate and (fix := await remove_remembered_fix(unit, candidate.id)):
        await _store_with_history(unit, fix, f"{by} denied it", incident_id, at)


async def list_familiar_alerts(unit: Unit, incident_id: IncidentId) -> set[tuple[str, ServiceName | None]]:
    """Return the names and services of the firing alerts that a remembered fix has ended. No fix is read for this."""
    ended = {key for keys in (await unit.values.get(_ENDED_ALERTS) or {}).values() for key in keys}
    alerts = await unit.alerts.of_incident(incident_id) if ended else ()
    return {(alert.name, alert.service) for alert in alerts if alert.status == "firing"} & ended


async def list_remembered_fixes(unit: Unit) -> list[RememberedFix]:
    """Return the remembered fixes, beginning with the one that worked most recently."""
    documents = await unit.values.documents(_REMEMBERED.prefix, "", MAX_REMEMBERED_FIXES + 1)
    return sorted(map(_REMEMBERED.parse, documents.values()), key=lambda fix: fix.recovered_at, reverse=True)


async def remove_remembered_fix(unit: Unit, fix_id: str) -> RememberedFix | None:
    """Remove a fix and return it, or return None if it is not remembered."""
    if fix := next((fix for fix in await list_remembered_fixes(unit) if fix.id == fix_id), None):
        await unit.values.delete(_REMEMBERED.of(fix.incident_id, fix_id))
    return fix


def _identify_plan(plan: Plan) -> str:
    return hashlib.sha256("\n".join(map(identify_action, plan.actions)).encode()).hexdigest()


async def _store_with_history(unit: Unit, fix: RememberedFix, what: str, where: IncidentId, at: datetime) -> None:
    history = (*fix.history, f"{what} on {at:%d %b %Y at %H:%M} UTC, in the incident {where}.")[-MAX_HISTORY_SENTENCES:]
    await unit.values.put(_REMEMBERED.of(fix.incident_id, fix.id), fix.updated({"history": history}))
