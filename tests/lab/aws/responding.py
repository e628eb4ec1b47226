"""Takes an account's alarms to a voted plan in this process, which costs much less than starting a server.

Unlike a server, it receives all alarms before it begins, and then investigates each incident once.
"""

from incident_commander.composition.environments import build_environments
from incident_commander.composition.models import build_models
from incident_commander.composition.response import build_response
from incident_commander.domain.base import utc_now
from incident_commander.paging.incident_text import cause_line
from incident_commander.response.stage_context import load_record

from ..connected import OnlyGiven
from ..in_process import Directly, InThisProcess, foundation, logged_errors
from .reading import accepted

FILES = ("IC_DATA_DIR", "IC_RESOURCES_FILE", "IC_TOPOLOGY_FILE")
"""The server's settings that are used. Without the policy file, no plan waits for an approval, and none runs."""


async def incidents_of(account, variables):
    """Return the open incidents in the form that `judging.py` reads.

    Args:
        variables: The environment variables that a server for this account would get.
    """
    files = {name.removeprefix("IC_").lower(): variables[name] for name in FILES}
    settings = OnlyGiven(**files, cache_dir=f"{files['data_dir']}/cache")
    async with foundation(settings, utc_now, InThisProcess(1)) as base:
        environments = build_environments(base, None, None, frozenset())
        try:
            with logged_errors() as errors:
                await _respond(account, base, environments)
            errors.check()
        finally:
            await environments.connections.close()
        return [_as_json(await load_record(base.database, each.id)) for each in await _open_incidents(base.database)]


async def _respond(account, base, environments):
    response = build_response(base, environments, build_models(base), base.settings.memory)
    await environments.connections.check()
    for parsed in accepted(account.due_events(), utc_now()):
        await response.intake.accept(parsed.alerts)
        await response.intake.record_changes(parsed.changes)
    lifecycle = Directly(base.database, environments, response.stages)
    for incident in await _open_incidents(base.database):
        await lifecycle.investigate(incident.id, 1)


async def _open_incidents(database):
    async with database.read() as unit:
        incidents = await unit.incidents.all()
    return sorted((each for each in incidents if each.status != "closed"), key=lambda each: each.opened_at)


def _as_json(record):
    events = [{"kind": each.kind, "payload": each.payload} for each in record.events]
    notification = {"kind": "update.published", "payload": {"body": cause_line(record)}}
    return {
        "diagnosis": record.diagnosis and record.diagnosis.model_dump(mode="json"),
        "events": [*events, notification],
        "certificates": [
            {"certificate": {"plan_digest": plan.digest}, "plan": plan.model_dump(mode="json")} for plan in record.plans
        ],
    }
