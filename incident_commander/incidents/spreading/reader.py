"""Does the read-only part of an investigation or a recheck on behalf of the leader."""

from dataclasses import replace
from datetime import datetime

from incident_commander.core.base import IncidentId
from incident_commander.core.ports import Environment
from incident_commander.core.record import IncidentRecord
from incident_commander.fixes.agents import detection, diagnosis, prediction

from ..learning.memory import recall_similar_incidents
from ..readings import Purpose, SharedReading, obtain_agent_answer
from ..stage_context import load_record
from ..stages import Stages


async def read_incident(
    stages: Stages, environment: Environment, incident_id: IncidentId, now: datetime, purpose: Purpose | None
) -> SharedReading:
    """Read an incident's telemetry, and ask the agents that its purpose needs first, if any. Nothing is stored."""
    record = await load_record(stages.database, incident_id)
    case = await stages.case_at(record, environment, now)
    reading = SharedReading(now, case.observations, case.impact)
    if purpose is None:
        return reading
    if purpose == "recheck":
        await obtain_agent_answer(stages.analysts, prediction.examine, case, reading)
    else:
        found = (await obtain_agent_answer(stages.analysts, detection.examine, case, reading)).value
        # Similar incidents are recalled by the anomalies, which the leader has not recorded yet.
        payload = {"anomalies": [each.model_dump(mode="json") for each in found.anomalies], "evidence": []}
        detected = record.events[-1].model_copy(update={"kind": "anomalies.detected", "payload": payload})
        record = IncidentRecord(record.incident, (*record.events, detected))
        case = replace(case, recalled=await recall_similar_incidents(stages.memory, record, case.alerts))
    await obtain_agent_answer(stages.analysts, diagnosis.examine, case, reading)
    return reading
