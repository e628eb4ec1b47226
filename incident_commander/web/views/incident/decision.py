"""Shows what followed the decision on an incident: the action and its checks."""

from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.earlier_wording.reasons import update_stored_wording
from incident_commander.core.fixes.attempts import list_received_steps
from incident_commander.core.fixes.ballot import Tally
from incident_commander.core.fixes.plan import Check, CheckOutcome, Receipt
from incident_commander.core.incident import Incident
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import convert_to_reader_zone, format_local_date_time, format_local_time
from incident_commander.fixes.consensus.certificate import list_certificate_supporters
from incident_commander.incidents.event_text.words import ENDED_WORDS

from ..local_times import Verbatim


class ActionView(Value):
    """The action that was taken, who authorised it, and its certificate.

    Attributes:
        told_only: Whether the plan was only recorded or recommended, and not run. A person can then report whether the
            plan was right.
    """

    state: Literal["none", "waiting", "requested", "applied", "not_applied", "refused", "unknown", "nothing"] = "none"
    state_text: str = ""
    text: str = ""
    detail: str = ""
    output: Verbatim = ""
    at: str = ""
    kind: str = ""
    source: str = ""
    policy: str = ""
    approval: Verbatim = ""
    rollback: str = ""
    rollback_state: str = ""
    certificate: str = ""
    certificate_text: Verbatim = ""
    told_only: bool = False


class CheckRow(Value):
    """A check registered before the action, with its outcome."""

    text: str
    state: Literal["met", "unmet", "pending"]
    state_text: str
    observed: str
    reason: str
    guard: bool


def build_action_view(record: IncidentRecord) -> ActionView:
    """Return the view of the action that carried out the certified plan."""
    tally, authorisation = record.tally, record.authorisation
    approval = next((each for each in reversed(record.approvals) if each.proposal is None), None)
    chosen, fix = record.chosen, record.newest_fix
    view = ActionView(
        policy=text.format_clause_as_sentence(update_stored_wording(authorisation.reason)) if authorisation else "",
        approval=f"{text.format_as_label(approval.answer)} by {approval.by}: {approval.reason}".removesuffix(": ")
        if approval
        else "",
        text=text.describe_plan(chosen) if chosen else "",
        told_only=authorisation is not None and authorisation.trust in ("observe", "advise"),
    ).model_copy(update={**_certificate(record.incident, tally), **_describe_rollback(fix)})
    if order := record.order:
        said = f"{order.by} chose it without a vote at {format_local_date_time(order.given_at)}: {order.reason}"
        view = view.updated({"certificate": order.plan.digest, "certificate_text": said, "approval": ""})
        if order.plan.is_by_hand:
            view = view.updated({"certificate_text": order.announcement, "policy": ""})
    if fields := _describe_progress(fix):
        return view.model_copy(update=fields)
    if chosen is not None and chosen.action is None:
        return view.model_copy(update={"state": "nothing", "state_text": "Handed to a person"})
    if chosen is not None:
        over = record.incident.ended_at is not None or record.incident.status == "escalated"
        return view.model_copy(update={"state": "waiting", "state_text": "Not applied" if over else "Waiting to run"})
    return view


def _certificate(incident: Incident, tally: Tally | None) -> dict[str, str]:
    certificate = tally.certificate if tally else None
    if certificate is None:
        return {}
    at = certificate.issued_at
    issued = (
        f"{convert_to_reader_zone(at):%H:%M:%S} simulated time"
        if incident.clock == "simulated"
        else format_local_date_time(at)
    )
    return {
        "certificate": certificate.plan_digest,
        "certificate_text": (
            f"{len(list_certificate_supporters(certificate))} of {certificate.rule.n} agents signed it at "
            f"{issued}; {certificate.rule.required} were needed."
        ),
    }


def _describe_progress(fix: IncidentRecord) -> dict[str, str]:
    """Return the fields for the newest step of a fix. There are none if it has not begun."""
    newest = fix.latest("action.requested", "action.received", "action.refused", "action.unknown")
    if newest is None:
        return {}
    if newest.kind == "action.received":
        steps = text.describe_actions(list_received_steps(fix))
        return {**_build_receipt_fields(Receipt.model_validate(newest.payload)), "text": steps}
    at, reason = format_local_time(newest.occurred_at), str(newest.payload.get("reason", ""))
    if newest.kind == "action.requested":
        return {"state": "requested", "state_text": "Running", "at": at}
    if newest.kind == "action.refused":
        return {"state": "refused", "state_text": "Refused", "detail": reason, "at": at}
    return {"state": "unknown", "state_text": "Outcome unknown", "detail": reason, "at": at}


def _build_receipt_fields(receipt: Receipt) -> dict[str, str]:
    return {
        "state": "applied" if receipt.applied else "unknown" if receipt.ended == "unknown" else "not_applied",
        "state_text": "Applied" if receipt.applied else text.format_as_label(ENDED_WORDS[receipt.ended]),
        "detail": update_stored_wording(receipt.detail),
        "output": receipt.output,
        "at": format_local_time(receipt.received_at),
        "kind": receipt.provenance.kind,
        "source": receipt.provenance.source,
    }


def _describe_rollback(fix: IncidentRecord) -> dict[str, str]:
    newest = fix.latest("rollback.requested", "rollback.received", "rollback.refused", "rollback.unknown")
    if newest is None:
        return {}
    if newest.kind == "rollback.requested":
        return {"rollback": "The result has not arrived yet.", "rollback_state": "Rollback requested"}
    if newest.kind == "rollback.received":
        receipt = Receipt.model_validate(newest.payload)
        said = ROLLED_BACK if receipt.applied else f"Rollback {ENDED_WORDS[receipt.ended]}"
        return {"rollback": f"{text.describe_action(receipt.action)}. {receipt.detail}", "rollback_state": said}
    said = "Rollback refused" if newest.kind == "rollback.refused" else "Rollback outcome unknown"
    return {"rollback": str(newest.payload["reason"]), "rollback_state": said}


ROLLED_BACK = "Rolled back"
NO_DATA = "no data"
_CHECK_STATES = {"met": "Passed", "unmet": "Failed", "pending": "Pending"}


def check_rows(record: IncidentRecord) -> tuple[CheckRow, ...]:
    """Return the registered checks, with their results so far."""
    outcomes = {outcome.check.content_digest(): outcome for outcome in record.newest_fix.check_outcomes}
    return tuple(_check(check, outcomes.get(check.content_digest())) for check in record.checks)


def _format_observed_value(check: Check, observed: float | None) -> str:
    if observed is None:
        return NO_DATA
    if check.goal:
        return "yes" if observed else "no"
    if check.units:
        return "running" if observed else "not running"
    if check.workload:
        return text.format_count(round(observed), "ready replica")
    return text.format_quantity(observed, text.check_unit(check))


def _check(check: Check, outcome: CheckOutcome | None) -> CheckRow:
    state: Literal["met", "unmet", "pending"] = "pending" if outcome is None else "met" if outcome.met else "unmet"
    return CheckRow(
        text=text.describe_check_condition(check),
        state=state,
        state_text="Unknown" if outcome and not outcome.seen else _CHECK_STATES[state],
        observed=_format_observed_value(check, outcome.observed) if outcome else "",
        reason=outcome.reason if outcome else "",
        guard=check.guard,
    )
