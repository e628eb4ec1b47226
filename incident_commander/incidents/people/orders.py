"""Accepts a person's order to run an action. The next investigation runs the action instead of holding a vote."""

import asyncio
import json
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import datetime, timedelta

from incident_commander.core.access.rights import Forbidden, Rights
from incident_commander.core.base import Digest, IncidentId, ServiceName
from incident_commander.core.files.sections import SYSTEM_SECTIONS
from incident_commander.core.fixes.action_names import HOST_ACTIONS
from incident_commander.core.fixes.manual import Order
from incident_commander.core.fixes.plan import Action, ApprovalAnswer, Authorisation, Plan
from incident_commander.core.fixes.possible_fixes import FixRefused
from incident_commander.core.incident import Incident
from incident_commander.core.ports import Environment, Environments
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change, require_open_real_incident
from incident_commander.core.story.fix_run import find_plan
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.unseen_changes import find_unseen_warnings
from incident_commander.fixes.actions.general import build_general_candidate, plan_general_fix
from incident_commander.fixes.actions.kind import get_action_kind
from incident_commander.fixes.actions.platform_action import (
    FixContext,
)
from incident_commander.fixes.actions.platform_fixes import plan_order_on_platform
from incident_commander.fixes.actions.touched_services import add_resource_sharers
from incident_commander.fixes.agents.defect_fixes import list_defects_with_impact
from incident_commander.fixes.agents.signs import read_signs
from incident_commander.fixes.catalogue import Catalogue
from incident_commander.fixes.completion import complete_plan
from incident_commander.fixes.policy.authority import explain_missing_approval
from incident_commander.fixes.policy.former_targets import is_listed
from incident_commander.fixes.policy.gate import Gate
from incident_commander.fixes.policy.known_limits import is_irreversible_here

from ..collecting.file_diffs import store_file_diffs
from ..collecting.observe import collect_telemetry, find_wave_start
from ..fixing.authorisation import explain_policy_refusal
from ..fixing.verification import has_passed_checks
from .requests import OrderAsked

ORDER_LIFE = timedelta(minutes=10)
"""How long an order stays valid. After a longer delay, such as a slow restart, the situation may have changed."""
OUTDATED_REVIEW = "Nothing was run, because this review is out of date. Select Cancel, and review the fix again."
_UNVERIFIABLE = "the action was not run, because no metric or cluster state would show whether it helped"


@dataclass(frozen=True, slots=True)
class Orders:
    """Checks, signs and records orders.

    Attributes:
        answer: Sends an answer to an investigation that is waiting for approval.
    """

    database: Database
    environments: Environments
    catalogue: Catalogue
    gate: Gate
    answer: Callable[[IncidentId, ApprovalAnswer], Awaitable[None]]

    async def give(self, incident_id: IncidentId, by: str, asked: OrderAsked, rights: Rights | None = None) -> Order:
        """Draft and sign an order in one step, for a caller who does not see the plan first.

        Raises the errors of `draft`. NotPossible is also raised if the order would destroy something that it does not
        name, or if the person has not read that a part of it cannot be shown.
        """
        order = await self.draft(incident_id, by, asked, rights)
        (action,) = order.plan.actions
        ordered = action.updated({"arguments": asked.arguments})
        if asked.action and (naming := get_action_kind(action).find_unnamed_loss(ordered, action)):
            raise NotPossible(
                "Nothing was run, because the order does not name all that it would destroy. "
                f"The fix would be: {text.describe_action(action)}. To run it, send the arguments {json.dumps(naming)}"
            )
        unseen = find_unseen_warnings(order.plan)
        if asked.shown is not None and not all(warning in asked.shown for warning in unseen):
            raise NotPossible(text.join_sentences("Nothing was run yet.", *unseen))
        return await self.sign(order, rights)

    async def draft(self, incident_id: IncidentId, by: str, asked: OrderAsked, rights: Rights | None = None) -> Order:
        """Resolve a request into an unsigned order, whose plan names all that it will touch. It leaves no event.

        Args:
            rights: The person's rights, or None if they may approve fixes for all services.

        Raises:
            UnknownIncident: There is no such incident.
            OutOfBounds: The catalogue does not allow the arguments.
            Forbidden: The person's role does not cover every service that the plan touches.
            NotPossible: The action is forbidden by the policy, the kill switch or the incident's state, or it cannot be
                run or verified.
        """
        environment = await self.environments.environment(None)
        now = await environment.clock.now()
        async with self.database.read() as unit:
            record = await require_idle_record(unit, incident_id, now)
        if asked.action is None:
            plan = _proposed_plan(record, Digest(asked.plan), environment)
        else:
            action = self.catalogue.action(asked.action, ServiceName(asked.target), asked.arguments)
            action = _on_present_service(action, record.incident, environment)
            plan = await self._plan(record, action, f"Ordered by {by}: {asked.reason}", environment)
        if obstacle := plan.actions[0].obstacle:
            raise NotPossible(obstacle)
        order = Order(
            incident_id=incident_id, plan=plan, by=by, reason=asked.reason, given_at=now, expires_at=now + ORDER_LIFE
        )
        await self._require_permitted(order, record.incident, environment, rights)
        return order

    async def sign(self, order: Order, rights: Rights | None = None) -> Order:
        """Sign and record a draft with exactly its plan, if that is still permitted. Raises the errors of `draft`."""
        incident_id, by = order.incident_id, order.by
        environment = await self.environments.environment(None)
        now = await environment.clock.now()
        async with self.database.read() as unit:
            record = await require_idle_record(unit, incident_id, now)
        has_acted = any(event.occurred_at > order.given_at for event in record.of_kind("action.received"))
        if has_acted or now >= order.expires_at:
            raise NotPossible(OUTDATED_REVIEW)
        order = order.updated({"given_at": now, "expires_at": now + ORDER_LIFE})
        await self._require_permitted(order, record.incident, environment, rights)
        async with self.database.write() as unit:
            record, order = await require_idle_record(unit, incident_id, now), unit.ledger.sign_order(order)
            await record_manual_change(unit, incident_id, "order.given", by, order.model_dump(mode="json"))
        if record.incident.status == "awaiting_approval":
            reason = f"{by} ordered an action instead"
            await self.answer(incident_id, ApprovalAnswer(answer="expired", by=by, reason=reason, answered_at=now))
        return order

    async def _require_permitted(
        self, order: Order, incident: Incident, environment: Environment, rights: Rights | None
    ) -> None:
        services = order.plan.listed_targets
        if rights is not None and (missing := [name for name in services if not rights.has("approve", [name])]):
            raise Forbidden(
                f"this needs the role approver for {text.join_with_and(missing)}, which the fix also changes"
            )
        decided = await self.gate.decide(incident, order.plan, environment, ordered=True)
        if refused := explain_order_refusal(decided, order):
            raise NotPossible(refused)

    async def _plan(self, record: IncidentRecord, action: Action, rationale: str, environment: Environment) -> Plan:
        incident = record.incident
        if not runs_on_hosts(action, environment):
            _require_offered(action, environment)
        async with self.database.read() as unit:
            alerts = await unit.alerts.of_incident(incident.id)
        seen, _ = await collect_telemetry(
            environment.narrow_to(incident), find_wave_start(incident, alerts), await environment.clock.now(), alerts
        )
        plan = await asyncio.to_thread(
            _plan_order, action, FixContext(seen, self.catalogue, incident.services), environment
        )
        if not plan.checks:
            raise NotPossible(_UNVERIFIABLE)
        plan = await complete_plan(plan, seen, environment)
        if plan.action and is_irreversible_here(environment.policy, plan.action):  # A webhook undoes nothing.
            plan = plan.updated({"reversible": False})
        # A file may have changed since the last diagnosis, and the order's review shows its diff.
        await store_file_diffs(self.database, incident.id, record.diagnosis, seen)
        return add_resource_sharers(plan.updated({"rationale": rationale}), environment.listing, seen)


def _plan_order(action: Action, context: FixContext, environment: Environment) -> Plan:
    """Return the plan for a platform's use that an order means, or else for the general action. Raises NotPossible."""
    telemetry, has_fixed_steps = context.telemetry, get_action_kind(action).has_fixed_steps
    is_named_runbook = environment.read_runbooks is not None and "name" in action.arguments
    try:
        is_on_platform = runs_on_hosts(action, environment) or is_named_runbook or has_fixed_steps
        if is_on_platform and (plan := plan_order_on_platform(action, context)):
            return plan
    except FixRefused as refusal:
        if not environment.offers(action):  # Otherwise, a plugin or a cluster runs what the host would not.
            raise NotPossible(str(refusal)) from refusal
    _require_offered(action, environment)
    if has_fixed_steps:
        raise NotPossible(f"the present settings of {action.target} could not be read, so none can be changed")
    use = build_general_candidate(action, read_signs(telemetry).get(action.target), telemetry)
    return plan_general_fix(use, context, list_defects_with_impact(telemetry))


def may_be_ordered(action: Action, environment: Environment) -> bool:
    """Return whether something is set up that may run an action, once it has its arguments."""
    if get_action_kind(action).spec.is_written:
        return False
    is_named_runbook = environment.read_runbooks is not None and get_action_kind(action).has_own_terms
    return environment.offers(action) or is_named_runbook or runs_on_hosts(action, environment)


def runs_on_hosts(action: Action, environment: Environment) -> bool:
    """Return whether the target's hosts are asked for an action, because the resources file does not list it."""
    is_host_action = environment.host_services is not None and action.name in HOST_ACTIONS
    return is_host_action and not is_listed(action, environment)


def _proposed_plan(record: IncidentRecord, digest: Digest, environment: Environment) -> Plan:
    plan = find_plan(record, digest)
    if plan is None or plan.action is None:
        raise NotPossible("this incident has no proposed action with this plan digest")
    if plan.steps:
        raise NotPossible("a fix with several steps cannot be ordered; approve it, or order one step at a time")
    _require_offered(plan.action, environment)
    if plan.cure is not None and not plan.checks:
        raise NotPossible(_UNVERIFIABLE)
    return plan


def _require_offered(action: Action, environment: Environment) -> None:
    if environment.executor is not None and environment.offers(action):
        return
    files = "IC_RESOURCES_FILE and IC_KUBERNETES_FILE"
    if environment.host_services is not None:
        files = "IC_RESOURCES_FILE, IC_KUBERNETES_FILE and the policy file of the service's host"
    if environment.file_sections.isdisjoint(SYSTEM_SECTIONS):
        files = "Your systems and Fixes on the Setup page"
    raise NotPossible(f"nothing is set up to run this: {text.describe_action(action)}; see {files}")


def _on_present_service(action: Action, incident: Incident, environment: Environment) -> Action:
    """If an order uses a former name, check its result on the service that has the metrics now."""
    present = next((service for service, original in incident.origins if original == action.target), action.target)
    renamed = action.updated({"target": present, "listed_as": action.target})
    is_former_name = present != action.target and action.target not in incident.services
    return renamed if is_former_name and environment.offers(renamed) else action


def explain_order_refusal(decided: Authorisation, order: Order) -> str:
    """Return why the policy blocks an order, or an empty string if the order may run."""
    return explain_policy_refusal(decided, order.plan) or explain_missing_approval(
        decided, order.approval, order.plan, order.given_at
    )


async def require_idle_record(unit: Unit, incident_id: IncidentId, now: datetime) -> IncidentRecord:
    """Return the record of an open incident, checking that no action is ordered, running or being verified.

    A fix that has passed its checks only waits for its alerts to clear, so it gives way to an order.
    """
    record = IncidentRecord(
        await require_open_real_incident(unit, incident_id), await unit.ledger.of_incident(incident_id)
    )
    gives_way = has_passed_checks(record) and not (record.waiting_order(now) or record.waiting_undo)
    if record.is_acting(now) and not gives_way:
        raise NotPossible("another action is pending, running or being verified; wait for its result")
    return record
