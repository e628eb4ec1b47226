"""The event handlers of the controls on /ops."""

from collections.abc import Sequence
from typing import Literal, get_args

import reflex as rx

from incident_commander.core.access import validate_reason
from incident_commander.core.base import Digest, IncidentId
from incident_commander.core.configuration.keys_copy import confirm_keys_copy
from incident_commander.core.configuration.permission import require_fresh_sign_in
from incident_commander.core.fixes.ballot import VOTERS
from incident_commander.core.fixes.operator import WORLDS, TrustChange
from incident_commander.core.fixes.plan import TRUST_LEVELS, ActionName, Argument, TrustLevel
from incident_commander.core.store import Unit
from incident_commander.core.traits import World
from incident_commander.incidents.fixing.approvals import Reviewer, acknowledge_for_approver
from incident_commander.incidents.fixing.pending_approval import PendingApproval
from incident_commander.incidents.people.assignment import acknowledge_own_share
from incident_commander.incidents.people.copies import report_copy_run
from incident_commander.oncall.decisions.teams import Responder
from incident_commander.web.views.operations import Operations
from incident_commander.web.views.operator import describe_trust_change, describe_trust_raise

from ..operator import CALLER, TOAST, Form, OperatorState, handle_form, run_control

APPROVALS, KILL_SWITCH = f"{TOAST}approvals", f"{TOAST}kill-switch"
RESTORE_TRUST = f"{TOAST}restore trust"
REPORT_COPY = f"{TOAST}report copy"
CONFIRM_KEYS = f"{TOAST}confirm keys"
ARGUMENT = "argument:"
"""The prefix of form fields that change an argument of the action."""
CLASSES: tuple[ActionName, ...] = get_args(ActionName)


class ControlState(OperatorState):
    @handle_form(APPROVALS)
    async def approve(self, operations: Operations, by: str, form: Form) -> str:
        """Approve a plan, either as proposed or with modified arguments."""
        incident, plan = IncidentId(_field(form, "incident")), Digest(_field(form, "plan"))
        reason = validate_reason(_field(form, "reason"), required=False)
        asked = await _request(self, operations, incident, plan)
        arguments = read_changed_arguments(asked, form) if asked else {}
        scope: Literal["plan", "class"] = "class" if _field(form, "class") else "plan"
        shown, responder = _field(form, "shown"), _responder(operations, by)
        reviewer = Reviewer(CALLER.get(), _field(form, "written_fix"))
        await operations.approvals.answer(
            incident,
            plan,
            "approved",
            by,
            reason,
            scope,
            arguments or None,
            shown=shown,
            responder=responder,
            reviewer=reviewer,
        )
        return f"Approved by {by}." + (" The agents vote again on the changed fix." if arguments else "")

    @handle_form(APPROVALS)
    async def deny(self, operations: Operations, by: str, form: Form) -> str:
        """Deny a plan with a reason. If the form field `take` is set, the operator will fix the incident manually."""
        reason = validate_reason(_field(form, "reason"))
        incident, plan = IncidentId(_field(form, "incident")), Digest(_field(form, "plan"))
        await _request(self, operations, incident, plan)
        await operations.approvals.answer(incident, plan, "denied", by, reason)
        if _field(form, "take"):
            routing = operations.notifications.routing
            await acknowledge_own_share(
                operations.database, routing, incident, _responder(operations, by), takes_over=True
            )
        return f"Denied by {by}. The agents will not run this fix."

    @handle_form(REPORT_COPY)
    async def report_copy(self, operations: Operations, by: str, form: Form) -> str:
        """Record that the caller has run the copied command that the page showed, and have it verified."""
        reviewer = Reviewer(CALLER.get(), _field(form, "written_fix"))
        incident = await report_copy_run(operations.orders, IncidentId(_field(form, "incident")), reviewer)
        routing, responder = operations.notifications.routing, _responder(operations, by)
        await acknowledge_for_approver(operations.database, routing, incident, responder, "ran the command")
        return f"Recorded that {by} ran the command. The recovery is being checked."

    @handle_form(KILL_SWITCH)
    async def throw_kill_switch(self, operations: Operations, by: str, form: Form) -> str:
        """Turn the kill switch on or off with immediate effect."""
        on = _choice(("on", "off"), form, "turn") == "on"
        switch = await operations.trust.throw_kill_switch(on, by, validate_reason(_field(form, "reason")))
        return "The kill switch is on." if switch.on else "The kill switch is off."

    @handle_form("trust")
    async def set_trust(self, operations: Operations, by: str, form: Form) -> str:
        """Set the trust level of a class of actions. Raising it for real incidents gives more access."""
        action, level = _choice(CLASSES, form, "action"), _choice(TRUST_LEVELS, form, "level")
        return await _set_trust(operations, by, action, _choice(WORLDS, form, "world"), level, _field(form, "reason"))

    @handle_form(RESTORE_TRUST)
    async def restore_trust(self, operations: Operations, by: str, form: Form) -> str:
        """Let a class of actions run in real incidents again, after an approval."""
        action = _choice(CLASSES, form, "action")
        return await _set_trust(operations, by, action, "live", "approve", _field(form, "reason"))

    @handle_form("quarantined")
    async def release_agent(self, operations: Operations, by: str, form: Form) -> str:
        voter = _choice(VOTERS, form, "voter")
        await operations.quarantine.release(voter, by, validate_reason(_field(form, "reason")))
        return f"The {voter} agent is released, and its votes count again."

    @handle_form("faults")
    async def end_fault(self, operations: Operations, by: str, form: Form) -> str:
        """Remove the fault that was injected into a live voter."""
        voter = _choice(VOTERS, form, "voter")
        await operations.faults.inject(voter, None, by, validate_reason(_field(form, "reason")))
        return f"The injected fault was removed from the {voter} agent."

    @handle_form("advice")
    async def report_advice(self, operations: Operations, by: str, form: Form) -> str:
        """Save feedback on whether a plan was right. This applies to plans that were only recorded or recommended."""
        incident, right = IncidentId(_field(form, "incident")), _choice(("yes", "no"), form, "right") == "yes"
        change = await operations.trust.report(incident, right, by, validate_reason(_field(form, "reason")))
        unchanged = "Nothing changed. This fix was already rated, or ratings do not count at its present level."
        return unchanged if change is None else describe_trust_change(change)

    @rx.event(background=True)
    async def reset_practice(self) -> None:
        """End all demo runs."""

        async def work(operations: Operations, by: str) -> str:
            await operations.company.reset()
            return "All demo runs are ended. Their incidents stay in the list."

        await run_control(self, "practice", work)

    @rx.event(background=True)
    async def confirm_keys(self) -> None:
        """Record that the caller keeps a copy of the installation's keys."""

        async def work(operations: Operations, by: str) -> str:
            await confirm_keys_copy(operations.database, by)
            return "Recorded that a copy of the keys is kept."

        await run_control(self, CONFIRM_KEYS, work)


async def _set_trust(
    operations: Operations, by: str, action: ActionName, world: World, level: TrustLevel, reason: str
) -> str:
    async def confirm(unit: Unit, change: TrustChange) -> None:
        require_fresh_sign_in(CALLER.get())
        await operations.setup.sections.announce_widening(unit, by, describe_trust_raise(change))

    change = await operations.trust.put(action, world, level, by, validate_reason(reason), on_raise=confirm)
    return describe_trust_change(change)


def _responder(operations: Operations, by: str) -> Responder:
    return Responder.person(operations.notifications.routing, by, CALLER.get().rights.within("respond"))


async def _request(
    state: OperatorState, operations: Operations, incident: IncidentId, plan: Digest
) -> PendingApproval | None:
    """Return the approval request that is being answered, or None if it is not pending.

    The confirmation message uses the request to name the incident.
    """
    pending = await operations.approvals.pending()
    options = (option for each in pending for option in each.options)
    asked = next((each for each in options if (each.incident_id, each.plan) == (incident, plan)), None)
    async with state:
        state.about = asked.title if asked else ""
    return asked


def read_changed_arguments(asked: PendingApproval, form: Form) -> dict[str, Argument]:
    """Return the arguments that the form changes.

    Raises:
        ValueError: A numeric argument is not a number. The message names the argument.
    """
    found: dict[str, Argument] = {}
    for field in asked.arguments:
        written = str(form.get(ARGUMENT + field.name, field.value)).strip()
        if written == str(field.value):
            continue
        value = _number(field.name, written) if field.type == "number" else written
        if value != field.value:
            found[field.name] = value
    return found


def _number(name: str, written: str) -> float:
    try:
        return float(written)
    except ValueError as error:
        raise ValueError(f"{name} is {written[:40]!r}, which is not a number; write digits, such as 1.5") from error


def _choice[T: str](options: Sequence[T], form: Form, name: str) -> T:
    """Return the option chosen in a form field.

    Raises:
        ValueError: There is no such option.
    """
    written = _field(form, name)
    if written not in options:
        raise ValueError(f"{name} is {written[:40]!r}; choose one of {', '.join(options)}")
    return options[options.index(written)]


def _field(form: Form, name: str) -> str:
    """Return a form field as the browser sent it. Return an empty string if it is missing."""
    return str(form.get(name) or "")[:2000]
