"""Runs the incident commands that operators submit through forms, and returns the matching undo commands."""

from collections import defaultdict
from collections.abc import Collection, Mapping
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from pydantic import TypeAdapter

from incident_commander.alerts import merge_into_incident, move_to_incident, split_off_incident
from incident_commander.core.access import validate_reason
from incident_commander.core.access.form_fields import Line
from incident_commander.core.base import Fingerprint, IncidentId
from incident_commander.core.fixes.manual import Closure
from incident_commander.core.fixes.plan import Argument
from incident_commander.core.incident import SILENCE_AFTER_RESOLVE
from incident_commander.core.privacy.log_access import LogAccess
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.reader_zone import find_time_zone, parse_typed_time
from incident_commander.core.texts.wording import join_sentences
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.incidents.people import edits, pins, requests
from incident_commander.incidents.people.action_items import IssueAsked
from incident_commander.incidents.people.assignment import (
    assign_incident,
    can_be_told,
    describe_missing_role,
    record_handover,
    withdraw_assignment,
)
from incident_commander.incidents.people.hints import record_hint
from incident_commander.incidents.people.permission import parse_incident_reference
from incident_commander.incidents.people.reopening import reopen_incident
from incident_commander.incidents.people.responders import ResponderAsked, add_responder
from incident_commander.incidents.people.undoing import request_undo
from incident_commander.oncall.decisions.entitlement import Entitlement
from incident_commander.oncall.decisions.histories import load_alert_holders
from incident_commander.oncall.decisions.teams import Responder, Share, load_responder_share
from incident_commander.oncall.silences import SilenceAsked, end_silence, set_silence
from incident_commander.web.views.incident.learning import format_cause_label_notice
from incident_commander.web.views.limited import Within
from incident_commander.web.views.operations import Operations
from incident_commander.web.views.pages.incident.data import IncidentData

from ...operator import Form
from ..memory_state import read_faulty_link, read_form_cause, read_second_cause
from .coordination_commands import run_coordination_command

DURATIONS = {"1 hour": 60, "15 minutes": 15, "4 hours": 240, "1 day": 1440, "1 week": 10080}
"""The durations in minutes that can be chosen for a snooze or a silence. The first one is the default."""
# An undo takes one click, so the person gives no reason, and none is recorded in their name.
_WITHOUT_REASON = {"reason": "", "is_undo": "yes"}


class Done(NamedTuple):
    """The result of a command.

    It has a message for the operator and the form fields of the undo command. The fields are None if the command cannot
    be undone.
    """

    notice: str
    undo: Form | None = None


async def run_incident_command(
    operations: Operations,
    by: str,
    fields: Mapping[str, object],
    services: Collection[str] | None = None,
    readable: Within = (),
    log_access: LogAccess = None,
) -> Done:
    """Run the command that is named in the form field `do`.

    `services` are those to which the person's role is limited, or None if it covers all services. `readable` are
    those that the person may read, in the same form, and `log_access` are those whose logs they may read.

    Raises ValueError if a field is invalid. Exceptions from the command are propagated.
    """
    form = defaultdict(str, {name: str(value) for name, value in fields.items() if value is not None})
    database, key = operations.database, IncidentId(form["incident"])
    routing = operations.notifications.routing
    entitlement = Entitlement(database, routing, Responder.person(routing, by, services))
    match form["do"]:
        case "silence":
            silence = await set_silence(database, by, _silence(form), is_limited=services is not None)
            said = f"{silence.subject}: silenced until {silence.ends_at:%d %b %H:%M} UTC."
            return Done(said, {"do": "end-silence", "silence": silence.id})
        case "end-silence":
            return Done(f"{(await end_silence(database, by, form['silence'])).mask().subject}: no longer silenced.")
        case "take" | "hand-over":
            return await _assign(operations, key, entitlement, form)
        case "add-responder":
            wanted = ResponderAsked(name=form["name"], message=form["message"])
            added = await add_responder(database, routing, key, by, wanted)
            warnings = (describe_missing_role(routing, person) for person in added.request.people)
            return Done(join_sentences(added.notice, *warnings))
        case "note" | "update" | "withdraw-update" | "role" | "call" | "follow-up" | "mark-follow-up":
            return Done(await run_coordination_command(operations, key, by, form))
        case "pin" | "unpin":
            return await _pin(operations, key, by, form, readable)
        case "edit":
            asked = requests.EditAsked.model_validate(
                {name: form.get(name) for name in ("title", "severity", "public")}
            )
            async with database.read() as unit:
                before = await unit.incidents.get(key)
            await edits.check_edit_permission(entitlement, key, asked)
            await edits.edit_incident(database, key, by, asked)
            return Done(
                "Saved the changes.", {name: str(getattr(before, name)) for name in asked.model_dump(exclude_none=True)}
            )
        case "snooze":
            until = compute_end_time(form["lasts"], datetime.now(UTC)) if form["lasts"] else None
            snooze = requests.SnoozeAsked(until=until)
            await edits.check_edit_permission(entitlement, key, snooze)
            await edits.snooze_incident(database, key, by, snooze)
            return Done(f"Snoozed for {form['lasts']}.", {"lasts": ""}) if until else Done("Ended the snooze.")
        case "close" | "resolve":
            await entitlement.to_close(key)
            return await _close(operations, key, by, form)
        case "reopen":
            return await _reopen(
                operations, key, entitlement, validate_reason(form["reason"], required=not form["is_undo"])
            )
        case "investigate":
            await operations.manual.investigate(key, by, "on the incident's page")
            return Done("The agents will investigate again as soon as their current work is done.")
        case "hint":
            given = {"kind": form["kind"], "subject": form["subject"], "withdraw": bool(form["withdraw"])}
            await record_hint(database, key, by, requests.HintAsked.model_validate(given))
            return Done("The agents are investigating again.", {"withdraw": "" if form["withdraw"] else "yes"})
        case "postmortem":
            edited = {"markdown": form["markdown"], "revision": form["revision"]}
            await edits.require_readable_postmortem(database, key, log_access)
            await edits.edit_postmortem(database, key, by, requests.PostmortemAsked.model_validate(edited))
            return Done("Saved the postmortem.")
        case "publish":
            public = requests.PostmortemAsked.model_validate({name: form[name] for name in ("markdown", "revision")})
            await edits.publish_postmortem(database, key, by, public)
            return Done("Published the postmortem." if public.markdown else "Withdrew the public postmortem.")
        case "issue":
            choices = IssueAsked.model_validate({name: form[name] for name in IssueAsked.model_fields if form[name]})
            created = await operations.action_items.create(key, form["item"], by, choices)
            return Done(f"Created the issue {created.url}")
        case "undo-fix":
            await request_undo(operations.orders, key, by, requests.UndoAsked(plan=form["plan"], reason=form["reason"]))
            return Done("The fix is being undone. The service is checked afterwards.")
        case "confirm-cause" | "correct-cause" | "withdraw-label" | "reset-weights":
            return await _teach(operations, key, by, form)
        case "merge" | "move":
            return await _regroup(operations, key, entitlement, form)
    raise ValueError(f"there is no command {form['do'][:40]!r}")


def format_argument_field_name(action: str, argument: str) -> str:
    """Return the name of the form's field for an argument of an action."""
    return f"argument:{action}:{argument}"


async def _pin(operations: Operations, key: IncidentId, by: str, form: Form, readable: Within) -> Done:
    """Pin or unpin an item. The form has only its ID, which is looked up in the data that the person may read."""
    database = operations.database
    if form["do"] == "unpin":
        await pins.unpin_item(database, key, by, form["item"], readable)
        return Done("Removed the pin from the timeline and the postmortem.")
    data = await IncidentData.of_stored(key, database, operations.environments, readable, needs_summary=True)
    assert data.summary is not None
    await pins.pin_item(database, key, by, data.summary, form["item"])
    return Done("Pinned to the timeline and the postmortem.")


async def _teach(operations: Operations, key: IncidentId, by: str, form: Form) -> Done:
    learning, reason = operations.learning, validate_reason(form["reason"], required=form["do"] == "reset-weights")
    number = form["model_investigation"]
    match form["do"]:
        case "confirm-cause" if number:
            if not number.isdecimal():
                raise ValueError(f"{number[:40]!r} is not the number of an investigation")
            return Done(format_cause_label_notice(await learning.confirm_model(key, by, reason, int(number))))
        case "confirm-cause":
            return Done(format_cause_label_notice(await learning.confirm(key, by, reason, form["diagnosis"])))
        case "correct-cause":
            cause, link_to, second = read_form_cause(form), read_faulty_link(form), read_second_cause(form)
            return Done(
                format_cause_label_notice(
                    await learning.correct(key, cause, by, reason, link_to=link_to, second=second)
                )
            )
        case "withdraw-label":
            await learning.withdraw(key, by, reason)
            return Done("Withdrew the stated cause. This incident no longer affects future diagnoses.")
        case _:
            await learning.reset(by, reason)
            return Done("The default weights are in use again.")


async def _close(operations: Operations, key: IncidentId, by: str, form: Form) -> Done:
    fixed, manual = form["do"] == "resolve", operations.manual
    closure = TypeAdapter[Closure | None](Closure | None).validate_python(
        "fixed_by_hand" if fixed else form["closure"] or None
    )
    if closure is None and not form["reason"].strip() and not form["is_undo"]:
        raise ValueError("Choose a reason for closing the incident, or describe it under Details.")
    closed = await manual.close(
        key,
        by,
        validate_reason(form["reason"], required=False),
        closure,
        silence=min(manual.silence, SILENCE_AFTER_RESOLVE) if fixed else None,
        alerts_ended=bool(form["alerts_ended"]),
    )
    notice = "Resolved." if fixed else "Closed."
    if closed.silenced_until is not None:
        notice += f" It reopens at {closed.silenced_until:%H:%M} UTC if an alert is still firing."
    return Done(notice, {"do": "reopen", **_WITHOUT_REASON})


async def _reopen(operations: Operations, key: IncidentId, entitlement: Entitlement, reason: str) -> Done:
    by = entitlement.responder.name
    incident, was_merged = await reopen_incident(operations.manual, operations.intake, entitlement, key, by, reason)
    async with operations.database.read() as unit:
        is_firing = await unit.alerts.any_firing(key)
    unpaged = "Nobody is paged" if incident.is_only_declared else "No alert is firing, so nobody is paged"
    paging = "" if is_firing else f" {unpaged}, and it is acknowledged in your name."
    if was_merged:
        return Done(f"Undid the merge. “{incident.title}” is a separate incident again.{paging}")
    return Done(f"Reopened.{paging}", {"do": "close", "closure": "", **_WITHOUT_REASON})


async def _assign(operations: Operations, key: IncidentId, entitlement: Entitlement, form: Form) -> Done:
    """Acknowledge or hand over. With the field `restore`, which Undo sets, acknowledge in the earlier holder's name."""
    database, routing = operations.database, operations.notifications.routing
    by, share = entitlement.responder.name, await _share(entitlement, key, all_teams=bool(form["all_teams"]))
    # If the earlier holder cannot be told that they have the incident again, Undo lets it escalate.
    earlier = share.holder if share.holder == by or can_be_told(routing, share.holder) else ""
    undo = {"do": "hand-over", "to": earlier, "restore": "yes", "reason": ""}
    if not (name := by if form["do"] == "take" else TypeAdapter(Line).validate_python(form["to"])):
        await withdraw_assignment(database, key, by)
        return Done("Removed the acknowledgement.", undo)
    name, reason = await operations.assignees.find(name, key, by), validate_reason(form["reason"], required=False)
    if name != by and not form["restore"]:
        await record_handover(database, routing, key, name, by, reason, share=share)
        paged = (
            "They are being paged."
            if routing.channels_of(name)
            else "They have no channel of their own, so notify them yourself."
        )
        return Done(f"Handed over to {name}. {paged} {describe_missing_role(routing, name)}".rstrip(), undo)
    if form["take_over"] or form["restore"]:
        share = share.take_over()
    await assign_incident(database, routing, key, name, by, reason, share=share)
    if share.only_answers:
        return Done("You have joined as a responder. To take over the incident, select More, then Take over.")
    if share.others:
        return Done(f"Acknowledged for your team. Paging continues for {format_shortened_list(share.others, 3)}.", undo)
    return Done("Acknowledged." if name == by else f"The incident is assigned to {name} again.", undo)


async def _share(entitlement: Entitlement, key: IncidentId, *, all_teams: bool) -> Share:
    database, routing = entitlement.database, entitlement.routing
    own = await load_responder_share(database, routing, key, entitlement.responder)
    if not all_teams:
        return own
    whole = await load_responder_share(database, routing, key, Responder())
    await entitlement.to_take(key, whole)
    return replace(whole, answers=own.answers)


async def _regroup(operations: Operations, key: IncidentId, entitlement: Entitlement, form: Form) -> Done:
    by = entitlement.responder.name
    database, context, other = (
        operations.database,
        await operations.intake.live_context(),
        parse_incident_reference(form["other"]),
    )
    reason = validate_reason(form["reason"], required=False)
    if form["do"] == "merge":
        if not other:
            raise ValueError("Choose the incident to merge into this one.")
        async with database.read() as unit:
            merged = await unit.incidents.get(other)
        await entitlement.to_merge(other)
        holders = await load_alert_holders(database, entitlement.routing, other)
        await merge_into_incident(database, context, key, other, by, reason, learn=True, holders=holders)
        undo = {"do": "reopen", "incident": other, **_WITHOUT_REASON}
        return Done(f"Merged “{merged.title}” into this incident.", None if merged.ended_at else undo)
    alert = Fingerprint(form["fingerprint"])
    await entitlement.to_move(key, alert)
    if other:
        return Done(
            f"Moved the alert to “{(await move_to_incident(database, context, key, alert, other, by, reason)).title}”."
        )
    new = await split_off_incident(database, context, key, [alert], by, reason)
    undo = {"do": "merge", "other": new.id, **_WITHOUT_REASON}
    return Done(f"Moved the alert to the new incident “{new.title}”.", undo)


def compute_end_time(duration: str, start: datetime) -> datetime:
    """Return the time at which one of the `DURATIONS` ends."""
    if duration not in DURATIONS:
        raise ValueError(f"choose one of {', '.join(DURATIONS)}")
    return start + timedelta(minutes=DURATIONS[duration])


def _silence(form: Form) -> SilenceAsked:
    start, end = (parse_typed_time(form[name], find_time_zone(form["zone"])) for name in ("from", "until"))
    period = {"starts_at": start, "ends_at": end or compute_end_time(form["lasts"], start or datetime.now(UTC))}
    return SilenceAsked.model_validate(
        {name: form[name] for name in ("alert", "service", "environment", "matchers", "reason")} | period
    )


def read_order_form(form: Form) -> requests.OrderAsked:
    """Build the request to run an action from a submitted form.

    Normally, each argument has its own form field. For an action that a model suggested, all arguments are in the
    `arguments` field as JSON.
    """
    asked = requests.OrderAsked.model_validate(
        {name: form[name] for name in ("plan", "action", "target", "reason") if form[name]}
    )
    known = load_catalogue()[asked.action].arguments if asked.action else {}
    arguments = TypeAdapter(dict[str, Argument]).validate_json(form.get("arguments") or "{}")
    for name, spec in known.items():
        if written := form[format_argument_field_name(form["action"], name)].strip():
            arguments[name] = _number(name, written) if spec.type == "number" else written
    return requests.OrderAsked.model_validate({**dict(asked), "arguments": arguments})


def _number(name: str, written: str) -> float:
    try:
        return float(written)
    except ValueError as error:
        raise ValueError(f"{text.format_as_label(name)} must be a number such as 1.5, not {written[:40]!r}.") from error
