"""Decides whether a person may make a request, based on the request's access rule and the services that it affects."""

import asyncio
import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from datetime import UTC, datetime

from pydantic import TypeAdapter

from incident_commander.core.access import Operator, Unauthenticated
from incident_commander.core.access.attempts import ClientLimit
from incident_commander.core.access.identity import Identity
from incident_commander.core.access.rights import Forbidden, Right, Rights, find_lowest_role
from incident_commander.core.access.rules import AccessRule
from incident_commander.core.base import Digest, IncidentId, RunId
from incident_commander.core.configuration.permission import explain_all_editing_off
from incident_commander.core.fixes.drill import is_drill_id
from incident_commander.core.fixes.manual import find_silenced_service
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.matchers import Matchers
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit, UnknownIncident
from incident_commander.core.store.drills import LATEST_DRILL
from incident_commander.core.store.repositories.risks import read_open_risk
from incident_commander.core.story.fix_run import find_plan
from incident_commander.oncall.silences import list_silences

RUNS_BURST, RUNS_SECONDS = 30, 10
"""The rate limit for a client's simulated runs: the burst size, and the seconds between runs after the burst."""

Fields = Mapping[str, object]
"""The objects that a request refers to, keyed by the field names of the pages' forms."""

_MATCHERS = TypeAdapter[tuple[str, ...]](Matchers)
_FOR = {
    "all": " for all services",
    "incident": " for a service of this incident",
    "both incidents": " for a service of each incident",
    "target": " for every service that the fix changes, or for all services to allow a class of fixes",
    "service": " for this service",
    "silence": " for all services, or for the one service that the silence names",
    "risk": " for the service of this risk",
    "kill switch": "; to allow actions again, approver for all services",
}


class TooManyRuns(Exception):
    """A limit on simulated runs has been reached. The message says which one."""


class Permission:
    """Enforces the table of access rights in the same way for the API and the pages."""

    def __init__(self, identity: Identity) -> None:
        self.identity = identity
        self._database = identity.accounts.database
        self._runs = ClientLimit(RUNS_BURST, RUNS_SECONDS)
        self._starting = asyncio.Lock()

    async def require(
        self, who: Operator, rule: AccessRule, fields: Callable[[], Awaitable[Fields]], client: str
    ) -> None:
        """Check that the access rule allows the request.

        `fields` is a function that returns the request's fields. It is called only if the decision depends on those
        fields.

        Raises:
            Unauthenticated: The request is not allowed, and nobody is signed in.
            Forbidden, TooManyRuns: The request is not allowed.
        """
        match rule.needs:
            case "nothing" | "sender" | "signature" | "link":
                return
            case "account":
                allowed, needed = who.has_account, "a sign-in with your own account, not a token"
            case right:
                allowed = await self._allows(who.rights, right, rule, fields)
                allowed = allowed or await self._allows_as_demo(who.rights, rule, fields)
                needed = f"the role {find_lowest_role(right)}{_FOR.get(rule.over, '')}"
        if not allowed and not who.name:
            raise Unauthenticated("token", "this needs the operator token or an account", "sign in, or send a token")
        if not allowed:
            raise Forbidden(f"this needs {needed}")
        if rule.configures and (reason := explain_all_editing_off(self.identity.settings)):
            raise Forbidden(reason)
        if rule.limited and (wait := self._runs.take(f"@{who.name}" if who.name else client)):
            raise TooManyRuns(f"you have started too many simulated runs; try again in {wait} s")

    @contextlib.asynccontextmanager
    async def place_for_a_run(self, who: Operator, *, involves_team: bool = False) -> AsyncIterator[None]:
        """Reserve a slot while a demo run starts. Anonymous visitors can use only half the slots.

        Args:
            involves_team: Whether the run needs a person's approval, or alerts from the team's own monitoring.

        Raises:
            TooManyRuns: There is no free slot.
            Unauthenticated: The run involves the team, which this visitor may not see.
        """
        if involves_team and not (who.is_signed_in or who.rights.has("read")):
            problem = "a demo with a person's approval or with external alerts needs a sign-in"
            raise Unauthenticated("token", problem, "sign in, or send a token")
        max_runs = self.identity.settings.practice_runs * (2 if who.name else 1)
        async with self._starting:
            async with self._database.read() as unit:
                if len(await unit.practice.active()) >= max_runs:
                    raise TooManyRuns(f"{max_runs} demo runs are in progress, which is the limit; wait for one to end")
            yield

    async def _allows_as_demo(self, rights: Rights, rule: AccessRule, read: Callable[[], Awaitable[Fields]]) -> bool:
        """Return whether a request is only about a demo run that everybody who can start demos may watch."""
        if not (rule.demos and rights.has("practise")):
            return False
        fields = await read()
        written = str(fields.get("incident" if rule.over == "incident" else "run") or "")
        if not written.isprintable():
            return False
        async with self._database.read() as unit:
            if rule.over != "incident":
                return await unit.practice.is_open_to_visitors(RunId(written))
            incident = await unit.incidents.find(IncidentId(written))
            return incident is not None and await unit.practice.is_open_to_visitors(incident.practice_run)

    async def _allows(
        self, rights: Rights, right: Right, rule: AccessRule, read: Callable[[], Awaitable[Fields]]
    ) -> bool:
        if rights.has("approve" if rule.over == "kill switch" else right) and rights.has(right):
            return True
        somewhere = rights.has_somewhere(right)
        if rule.over in ("all", "any"):
            return somewhere and rule.over == "any"
        if not somewhere and not (right == "read" and rights.has_somewhere("browse")):
            return False
        sent = await read()
        fields = {name: str(value) for name, value in sent.items() if value is not None}
        if rule.over == "silence":
            with contextlib.suppress(ValueError):  # invalid matchers name no service
                matchers = _MATCHERS.validate_python(sent.get("matchers") or ())
                fields["service"] = find_silenced_service(fields.get("service", "").strip(), matchers)
        if rule.over == "kill switch":
            return fields.get("turn") == "on"
        try:
            async with self._database.read() as unit:
                return await _covers(unit, rights, right, rule, fields)
        except UnknownIncident:
            return False


def parse_incident_reference(written: str) -> IncidentId:
    """Extract the incident id from user input, which is either an id or a link to the incident."""
    return IncidentId(written.strip().partition("?")[0].rstrip("/").rpartition("/")[2])


async def _covers(unit: Unit, rights: Rights, right: Right, rule: AccessRule, fields: dict[str, str]) -> bool:
    """Return whether a person's service-scoped rights cover every object that the fields refer to."""
    if rule.over == "silence" and fields.get("do") == "end-silence":
        known = await list_silences(unit, datetime.now(UTC))
        return rights.has(right, [name for each in known if each.id == fields.get("silence") for name in each.services])
    if rule.over in ("silence", "service"):
        return rights.has(right, [fields.get("service", "").strip()])
    if rule.over == "risk":
        risk = await read_open_risk(unit.values, fields.get("risk", ""))
        return risk is not None and rights.has(right, risk.names_for_roles)
    if rule.over == "target":
        plan = await _find_plan(unit, fields.get("incident", ""), Digest(fields.get("plan", "")))
        targets = [fields["target"].strip()] if fields.get("target") else []
        if fields.get("plan") or not targets:
            targets += plan.listed_targets if plan and plan.action else [""]
        return not fields.get("class") and all(rights.has(right, [target]) for target in targets)
    incident = await _incident(unit, fields.get("incident", ""))
    other = parse_incident_reference(fields.get("other", "")) if rule.over == "both incidents" else None
    if other and not rights.has(right, (await _incident(unit, other)).established_services):
        return False
    return rights.has(right, incident.established_services) or (right == "read" and incident.public)


async def _find_plan(unit: Unit, incident_id: str, digest: Digest) -> Plan | None:
    drill = await unit.values.get(LATEST_DRILL) if is_drill_id(incident_id) else None
    if drill is not None and drill.id == incident_id:
        return drill.plan
    incident = await _incident(unit, incident_id)
    return find_plan(IncidentRecord(incident, await unit.ledger.of_incident(incident.id)), digest)


async def _incident(unit: Unit, written: str) -> Incident:
    return await unit.incidents.get(IncidentId(written if written.isprintable() else ""))
