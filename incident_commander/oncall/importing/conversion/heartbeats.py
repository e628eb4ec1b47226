"""Converts heartbeats into definitions, and merges them with those of earlier imports."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from datetime import timedelta
from math import ceil
from urllib.parse import quote

from pydantic import ValidationError

from incident_commander.alerts.opsgenie.definitions import Definition
from incident_commander.alerts.opsgenie.imported_heartbeats import ImportedHeartbeat

from ..model import HeartbeatToImport, ImportFinding, Organisation

_PRIORITIES = {"critical": "P1", "high": "P2", "medium": "P3", "low": "P4"}
_MINUTES_PER_UNIT = {"days": 24 * 60, "hours": 60, "minutes": 1}
_PING_IT = (
    "Make the job ping that path on this server, with the header 'Authorization: GenieKey KEY' and any key that may "
    "send alerts."
)
_DEFINE_IT = "Define it with POST /v2/heartbeats and the API key of its job."


@dataclass(slots=True)
class HeartbeatPlan:
    """All imported heartbeats after an import, and what to report about them."""

    heartbeats: dict[str, ImportedHeartbeat]
    findings: list[ImportFinding] = field(default_factory=list)

    def note(self, name: str, problem: str, advice: str, *, affects_paging: bool = True) -> None:
        self.findings.append(
            ImportFinding(kind="heartbeat", subject=name, problem=problem, advice=advice, affects_paging=affects_paging)
        )


def plan_heartbeats(
    organisation: Organisation, earlier: Mapping[str, ImportedHeartbeat], active: Collection[str]
) -> HeartbeatPlan:
    """Replace the definitions from the same tool. `active` has the names of the heartbeats that are monitored here."""
    tool, own = organisation.tool, dict[str, ImportedHeartbeat]()
    # Version 0.5 imported a heartbeat for each of Grafana OnCall's integrations, and jobs may still ping it by name.
    integrations = {integration.name for integration in (organisation.integrations or {}).values()}
    plan = HeartbeatPlan({name: each for name, each in earlier.items() if each.tool != tool or name in integrations})
    for heartbeat in organisation.heartbeats:
        definition = _definition(heartbeat)
        if definition is None or definition.name in own:
            problem = "It was not imported, because its name is used twice or one of its fields is too long."
            plan.note(heartbeat.name, problem, _DEFINE_IT)
            continue
        name = definition.name
        own[name] = ImportedHeartbeat(tool=tool, definition=definition)
        if name not in active:
            plan.note(name, f"It waits for its first ping at {build_heartbeat_ping_path(name)}.", _PING_IT)
        elif earlier.get(name) != own[name]:
            problem = "A heartbeat with this name is already active here, and keeps its own interval and tags."
            advice = "To change it, use PATCH /v2/heartbeats/NAME with the API key of its job."
            plan.note(name, problem, advice, affects_paging=False)
    plan.heartbeats |= own
    for name in sorted(earlier.keys() - plan.heartbeats.keys()):
        if name in active:
            problem = f"This heartbeat no longer exists in {tool}. It stays active here, because its job has pinged it."
            plan.note(name, problem, "If its job no longer runs, delete it with DELETE /v2/heartbeats/NAME.")
        else:
            problem = f"This inactive heartbeat no longer exists in {tool}, so it is removed here too."
            plan.note(name, problem, "Nothing, if that is intended.", affects_paging=False)
    return plan


def build_heartbeat_ping_path(name: str) -> str:
    """Return the path that a heartbeat's job must request."""
    return f"/v2/heartbeats/{quote(name, safe='')}/ping"


def _definition(heartbeat: HeartbeatToImport) -> Definition | None:
    minutes = max(1, ceil(heartbeat.interval / timedelta(minutes=1)))
    unit = next(unit for unit, length in _MINUTES_PER_UNIT.items() if minutes % length == 0)
    fields = {
        "name": heartbeat.name,
        "description": heartbeat.description,
        "interval": minutes // _MINUTES_PER_UNIT[unit],
        "intervalUnit": unit,
        "enabled": heartbeat.is_enabled,
        "alertMessage": heartbeat.message,
        # A tag such as `team:Payments` becomes a label of the alert, and the last one takes precedence.
        "alertTags": [*heartbeat.tags, *(f"{label}:{value}" for label, value in heartbeat.labels.items())],
        "alertPriority": _PRIORITIES[heartbeat.severity],
    }
    try:
        return Definition.model_validate(fields)
    except ValidationError:
        return None
