"""Works out which configured names decide about each alert. This module also runs on version 0.4.

`version_0_4.json` is its output in a checkout of commit c75552e5, to which this folder was copied:

    python -m tests.compatibility.renamed_services.decisions > version_0_4.json
"""

import asyncio
import json
import tempfile
from dataclasses import replace
from pathlib import Path
from unittest.mock import AsyncMock

from incident_commander.alerts import Intake, parse_alertmanager
from incident_commander.core.access.rights import Rights
from incident_commander.core.fixes.plan import Action, Plan
from incident_commander.core.fixes.policy import Circumstances
from incident_commander.fixes.policy import policy
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.routing_file import RoutingFile
from incident_commander.oncall.silenced import covers_alert
from incident_commander.oncall.silences import SilencedAlerts
from tests.alerts.worlds import NOON, Worlds
from tests.core.store.databases import opened

from .systems import SYSTEMS, labels_in

try:
    from incident_commander.fixes.policy.former_targets import retarget_plan_to_listing
except ImportError:  # version 0.4 ran a plan as it was proposed

    def plan_as_listed(plan, *_):
        return plan


async def decisions_about(system, folder):
    """Return, for each alert of a system and each kind of configuration, the names that apply to the alert."""
    found, worlds = {}, Worlds(topology=system)
    topology, environment = await system.topology(), await worlds.environment(None)
    for key, written in system.alerts.items():
        (own := folder / key).mkdir()
        async with opened(own) as database:
            labels = {"alertname": "Failing", "severity": "critical", **labels_in(written)}
            sent = parse_alertmanager({"alerts": [{"status": "firing", "labels": labels}]}, NOON).alerts
            (incident_id,) = (await Intake(database, worlds, AsyncMock()).accept(sent)).opened
            async with database.read() as unit:
                incident, (alert,) = await unit.incidents.get(incident_id), await unit.alerts.of_incident(incident_id)
        by_name = {
            name: _of_paging(name, alert) | _of_rights(name, incident, topology, environment) for name in system.names
        }
        questions = by_name[system.names[0]]
        found[key] = {each: " ".join(name for name in system.names if by_name[name][each]) for each in questions}
        found[key]["service"] = alert.service
    return found


def _of_paging(name, alert):
    critical = RouteCriteria.of(alert)
    medium, mute = replace(critical, severity="medium"), {"notify": []}
    return {
        "route pages": "team" in _paged(critical, {"services": name}),
        "route pages a warning": "team" in _paged(medium, {"services": name}),
        "route leaves it to the default": "default" in _paged(critical, {"services": name}),
        "route leaves a warning to the default": "default" in _paged(medium, {"services": name}),
        "route for other services pages": "team" in _paged(critical, {"matchers": f"service!={name}"}, mute),
        "mute": not _paged(critical, {"services": name} | mute),
        "mute by matcher": not _paged(critical, {"matchers": f"service={name}"} | mute),
        "mute of other services": not _paged(critical, {"matchers": f"service!={name}"} | mute),
        "silence": covers_alert(SilencedAlerts(service=name).draft(), critical),
        "silence by matcher": covers_alert(SilencedAlerts(matchers=f"service={name}").draft(), critical),
    }


def _paged(criteria, first, last=None):
    routes = [{"notify": "team"} | first, last or {"notify": "default"}]
    routing = Routing((), RoutingFile(people={"team": {"notify": []}, "default": {"notify": []}}, routes=routes))
    taken = (
        routing.routes_for(criteria, NOON) if hasattr(routing, "routes_for") else [routing.route_for(criteria, NOON)]
    )
    return {person for route in taken for person in route.notify}


def _of_rights(name, incident, topology, environment):
    """Propose a restart of the alert's service, when the resources file lists only `name`."""

    def is_listed(action):
        return getattr(action, "listed_target", action.target) == name

    action = Action(name="restart", target=next(iter(incident.services), "nothing"))
    proposed = Plan(action=action, addresses=None, undo=None, reversible=False, checks=(), rationale="")
    plan = retarget_plan_to_listing(
        proposed, incident, topology, replace(environment, executor=AsyncMock(), offers=is_listed)
    )

    def decision(*rules, **more):
        listed = [{"id": str(number), "actions": ["restart"], **each} for number, each in enumerate(rules)]
        written = policy.FilePolicy.model_validate({"name": "test", "rules": listed, **more})
        return written.authorise(incident, plan, Circumstances(NOON, topology.established())).decision

    everything = {"decision": "allow"}
    window = {"id": "work", "services": [name], "hours": "Mon-Sun 00:00-24:00 UTC", "reason": "work"}
    return {
        "role": Rights.of([f"responder:{name}"], {}).has("respond", incident.established_services),
        "rule allows": is_listed(plan.action) and decision({"decision": "allow", "services": [name]}) == "allow",
        "rule denies": decision(everything, {"decision": "deny", "services": [name]}) == "deny",
        "rule asks": decision(everything, {"decision": "needs_approval", "services": [name]}) == "needs_approval",
        "maintenance asks": decision(everything, maintenance=[window]) == "needs_approval",
    }


async def _print_all():
    found = {}
    for name, system in SYSTEMS.items():
        with tempfile.TemporaryDirectory() as folder:
            found[name] = await decisions_about(system, Path(folder))
    lines = (f"{json.dumps(name)}: {json.dumps(alerts)}" for name, alerts in found.items())
    print("{\n" + ",\n".join(lines) + "\n}")


if __name__ == "__main__":
    asyncio.run(_print_all())
