"""Describes the events that concern the whole installation."""

from incident_commander.core.earlier_wording.reasons import read_event_reason
from incident_commander.core.event import Event, EventKind
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.oncall.absence import COVER_REMOVED, Absence
from incident_commander.core.oncall.override import Override
from incident_commander.core.oncall.trial_mode import TrialMode
from incident_commander.core.texts import wording as text

from .base import EventText, capitalise_prose, get_payload_text


def describe_installation_event(event: Event) -> EventText | None:
    """Describe an event about risks, automation or settings. Return None for any other event."""
    payload = event.payload
    reason = read_event_reason(event)
    by = get_payload_text(payload, "by")
    match event.kind:
        case "risk.found" | "risk.handled" | "risk.scored":
            change = text.format_identifier(
                get_payload_text(payload, "change") or get_payload_text(payload, "status") or "found"
            )
            return EventText(
                f"Risk for {get_payload_text(payload, 'service')}: {change}", get_payload_text(payload, "what"), "mark"
            )
        case "scan.switched":
            return EventText(f"{by} switched {'on' if payload.get('on') else 'off'} the scan of {payload['source']}")
        case "kill_switch.thrown":
            return EventText(f"{by} {'stopped' if payload.get('on') else 'resumed'} all actions", reason, "warn")
        case "trial_mode.started" | "trial_mode.changed" | "trial_mode.ended":
            return _trial_mode(event.kind, TrialMode.model_validate(payload))
        case "trust.changed":
            return _trust_changed(event, reason)
        case "fault.injected" if fault := get_payload_text(payload, "fault"):
            return EventText(f'{by} injected the fault "{fault}" into the {payload["voter"]} agent', reason, "warn")
        case "fault.injected":
            return EventText(f"{by} removed the injected fault from the {payload['voter']} agent", reason, "mark")
        case "agent.quarantined":
            title = f"The {payload['voter']} agent was suspended: {text.format_identifier(reason)}"
            return EventText(title, get_payload_text(payload, "detail"), "warn")
        case "silence.set" | "silence.ended":
            return EventText(
                text.format_as_label(event.kind.replace(".", " ")), Silence.model_validate(payload).mask().subject
            )
        case "override.set" | "override.removed":
            verb = "added" if event.kind == "override.set" else "removed"
            return EventText(f"{event.actor} {verb} an override", Override.model_validate(payload).summary)
        case "absence.covered" if event.key.endswith(COVER_REMOVED):
            return EventText(f"{event.actor} removed cover from an absence", Absence.model_validate(payload).summary)
        case "absence.added" | "absence.covered":
            what = "an absence" if event.kind == "absence.added" else "cover for an absence"
            return EventText(f"{event.actor} added {what}", Absence.model_validate(payload).summary)
        case "routes.changed":
            verb = "undid a change to" if payload.get("is_undo") else "changed"
            detail = get_payload_text(payload, "summary") or get_payload_text(payload, "changes")
            return EventText(f"{event.actor} {verb} the on-call setup", detail)
    return None


def _trial_mode(kind: EventKind, trial: TrialMode) -> EventText:
    if kind == "trial_mode.ended":
        return EventText(f"{trial.by} ended trial mode" if trial.by else "Trial mode ended", "Paging resumed.", "mark")
    change = "started" if kind == "trial_mode.started" else "changed the end of"
    return EventText(f"{trial.by} {change} trial mode", f"Paging is off until {trial.end_text}.", "warn")


def _trust_changed(event: Event, reason: str) -> EventText:
    action, before, after = (
        text.format_identifier(get_payload_text(event.payload, key)) for key in ("action", "before", "after")
    )
    if before == after:
        return EventText(f'Track record of "{action}" updated', capitalise_prose(reason), "quiet")
    return EventText(
        f'The level of "{action}" under Allowed fixes changed from {before} to {after}',
        capitalise_prose(reason),
        "warn",
    )
