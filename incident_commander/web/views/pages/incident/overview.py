"""Builds the Overview tab of an incident: its story, with the facts that support it."""

from typing import Annotated

from incident_commander.alerts.grouping.titles import is_about
from incident_commander.core.alert import SEVERITIES, Alert
from incident_commander.core.base import Value
from incident_commander.core.record import IncidentRecord, find_latest_impact
from incident_commander.core.story import Story, StoryCause
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.diagnosis_texts import list_quotations_beyond_alert
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.core.texts.model_texts import list_opinion_notes
from incident_commander.core.texts.reader_zone import convert_to_reader_zone, format_zone_name
from incident_commander.core.times import compute_incident_times
from incident_commander.incidents.model.follow_up import is_awaiting_request
from incident_commander.oncall.incident_text import describe_assignment
from incident_commander.web.views.incident.alerts import (
    LinkRow,
    build_alert_link_rows,
    count_firing_alerts,
    format_day_and_time,
)
from incident_commander.web.views.incident.learning import ConfirmButton, build_cause_label_view
from incident_commander.web.views.local_times import BY_MODEL, VERBATIM, Verbatim, localise_model_text_times
from incident_commander.web.views.model.trace import ONLY_ON_REQUEST

from .data import IncidentData
from .responders import list_briefings

MAX_SYMPTOM_CHARACTERS = 160
"""Three lines on a phone. The list of alerts has the whole text."""


class CauseHeadline(Value):
    """The story's cause, with what it rests on.

    Attributes:
        certainty: The story's word. It is empty if there is not even a lead.
        model_notes: The model's summary and its simultaneous faults, if the model found the cause.
        quotation: The first measurement or log line that the built-in checks quote, if they found it.
        missing: What could not be read, if the cause is uncertain.
        confirm: The button that confirms this cause. There is none if it cannot be confirmed.
        suspect: The service that the built-in checks blame, which a person can rule out.
        other_causes: The buttons that confirm another answer instead.
    """

    headline: str = ""
    certainty: str = ""
    basis: str = ""
    disagreement: str = ""
    model_notes: Annotated[tuple[str, ...], BY_MODEL] = ()
    quotation: str = ""
    missing: str = ""
    suspect: Verbatim = ""
    confirm: tuple[ConfirmButton, ...] = ()
    other_causes: tuple[ConfirmButton, ...] = ()


class IncidentOverview(Value):
    """The Overview tab, apart from the fix card, the plot and the alerts. An empty text is not shown.

    Attributes:
        warning: Why the displayed state of the incident may be misleading.
        assignment: A handover or an acknowledgement that is not complete.
        declarations: Each person who declared the incident, with what they wrote, and the last handover's message.
        note: The newest note that is not an update, with its author.
        links: The alerts' runbook and dashboards.
        model_offer: Why the connected model has not investigated the incident, if a person can ask it to.
    """

    cause: CauseHeadline = CauseHeadline()
    warning: str = ""
    assignment: Verbatim = ""
    declarations: Annotated[tuple[str, ...], VERBATIM] = ()
    note: Verbatim = ""
    began: str = ""
    affected: str = ""
    checked: str = ""
    links: tuple[LinkRow, ...] = ()
    model_offer: str = ""


def build_incident_overview(data: IncidentData, story: Story) -> IncidentOverview:
    """Return the Overview tab for an incident's story."""
    record = data.record
    note = next((note for note in reversed(record.of_kind("incident.noted")) if "update" not in note.payload), None)
    overview = IncidentOverview(
        cause=_build_headline(record, story.cause),
        note=f"Note by {note.actor}: {text.format_as_one_line(str(note.payload['text']), 400)}" if note else "",
    )
    if risk := record.incident.risk:
        began = f"The risk was assessed on {format_day_and_time(risk.at)}."
        return overview.updated({"began": began, "affected": f"{risk.service}. No alert has reported this risk."})
    checked_at = None if story.is_over or data.is_blind else data.checked_at
    return overview.updated(
        {
            "warning": _warn_of_misleading_state(data),
            "assignment": describe_assignment(record),
            "declarations": list_briefings(record, data.alerts),
            "began": _describe_start(record),
            "affected": _list_affected_services(data),
            "checked": format_day_and_time(checked_at) if checked_at else "",
            "links": tuple(link for link in build_alert_link_rows(data.alerts) if link.name != "Source"),
            "model_offer": ONLY_ON_REQUEST if _can_request_model(data) else "",
        }
    )


def describe_symptom(data: IncidentData) -> str:
    """Say what is broken, in the words of the most severe alert, and how many customers it affects."""
    return text.join_sentences(_quote_alert(data), _describe_impact(data.record))


def _can_request_model(data: IncidentData) -> bool:
    return data.has_model and data.record.incident.ended_at is None and is_awaiting_request(data.record)


def _quote_alert(data: IncidentData) -> str:
    alerts = [alert for alert in data.alerts if not alert.is_declared]
    if not alerts:
        return ""
    title = data.record.incident.title
    quotable = [alert for alert in alerts if alert.status == "firing" or _is_in_title(alert, title)] or alerts
    worst = min(quotable, key=lambda alert: (alert.status != "firing", SEVERITIES.index(alert.severity)))
    summary = text.format_as_one_line(_find_firing_summary(worst, data.record), MAX_SYMPTOM_CHARACTERS)
    said = "" if summary.rstrip(".") in title else text.add_full_stop(summary)
    if count_firing_alerts(data.counts) <= data.open_declarations:
        return f"The alerts have cleared. They reported: {said}" if said else "The alerts have cleared."
    is_title_about_other_alert = any(_is_in_title(alert, title) for alert in alerts) and not _is_in_title(worst, title)
    return f"Another alert says: {said}" if said and is_title_about_other_alert else said


def _find_firing_summary(alert: Alert, record: IncidentRecord) -> str:
    """Return what an alert said while it fired. Some senders replace that with the reason why it has cleared."""
    if alert.status != "firing":
        for event in reversed(record.of_kind("alert.grouped")):
            if event.payload.get("fingerprint") == alert.fingerprint and "alert" in event.payload:
                return Alert.model_validate(event.payload["alert"]).annotations.get("summary", "")
    return alert.annotations.get("summary", "")


def _is_in_title(alert: Alert, title: str) -> bool:
    return is_about(title, alert.name, alert.service or "")


def _describe_impact(record: IncidentRecord) -> str:
    felt = find_latest_impact(record.events)
    if felt is None or not felt.provenance.available:
        return ""
    verb = "failed or were" if record.incident.ended_at else "fail or are"
    return f"{felt.failed_share:.1%} of customer requests {verb} too slow."


def _build_headline(record: IncidentRecord, cause: StoryCause) -> CauseHeadline:
    is_by_model = cause.found_by in ("model", "both")
    headline = localise_model_text_times(cause.headline, record.began_at) if is_by_model else cause.headline
    buttons = build_cause_label_view(record).buttons
    # One button stands for both answers if they are the same.
    own = [button for button in buttons if bool(button.model_investigation) == is_by_model or not button.is_separate]
    is_current = _is_newest_conclusion(record, cause)
    confirm = tuple(own[:1]) if is_current and record.standing_label is None else ()
    return CauseHeadline(
        headline=headline,
        certainty=cause.certainty or "",
        basis=cause.basis,
        disagreement=cause.disagreement,
        model_notes=_list_model_notes(record) if is_current and is_by_model else (),
        quotation=_quote_evidence(record) if is_current and not is_by_model else "",
        missing=describe_missing_data(record.diagnosis) if not cause.is_known else "",
        suspect=(cause.service or "") if cause.found_by == "checks" else "",
        confirm=confirm,
        other_causes=tuple(button for button in buttons if button not in confirm and record.standing_label is None),
    )


def _is_newest_conclusion(record: IncidentRecord, cause: StoryCause) -> bool:
    """Return whether the newest investigation found this cause. After a fix, the story may tell an earlier one."""
    if cause.found_by == "checks" and record.diagnosis is not None:
        suspect = record.diagnosis.cause or record.diagnosis.place or next(iter(record.diagnosis.hypotheses), None)
        return suspect is None or (suspect.service, suspect.fault) == (cause.service, cause.fault)
    if cause.found_by in ("model", "both") and record.model_opinion is not None:
        suggested = record.model_opinion.suggested
        return suggested is None or (suggested.service, suggested.fault) == (cause.service, cause.fault)
    return False


def _list_model_notes(record: IncidentRecord) -> tuple[str, ...]:
    if (opinion := record.model_opinion) is None:
        return ()
    return tuple(filter(None, (opinion.conclusion.summary, *list_opinion_notes(opinion))))


def _quote_evidence(record: IncidentRecord) -> str:
    quotations = list_quotations_beyond_alert(record.accepted_diagnosis)
    heading = "Evidence at the time" if record.incident.ended_at else "Evidence"
    return f"{heading}: {text.add_full_stop(quotations[0])}" if quotations else ""


def _describe_start(record: IncidentRecord) -> str:
    moments = {moment.label: moment for moment in compute_incident_times(record).moments()}
    started, first_sign = moments["Started"], moments.get("First sign")
    basis = "" if started.at == record.incident.began_at else f", when {started.meaning}"
    if record.incident.clock == "simulated":
        return f"{convert_to_reader_zone(started.at):%H:%M} simulated time{basis}"
    again = (
        f". It came back on {format_day_and_time(record.began_at)}"
        if record.began_at > record.incident.began_at
        else ""
    )
    if first_sign is None:
        return f"{format_day_and_time(started.at)}{basis}{again}{again and '.'}"
    is_same_day = convert_to_reader_zone(first_sign.at).date() == convert_to_reader_zone(started.at).date()
    when = (
        f"at {convert_to_reader_zone(started.at):%H:%M} {format_zone_name(started.at)}"
        if is_same_day
        else f"on {format_day_and_time(started.at)}"
    )
    return (
        f"{format_day_and_time(first_sign.at)}, when {first_sign.meaning}. "
        f"{text.format_as_label(started.meaning)} {when}{again}."
    )


def _list_affected_services(data: IncidentData) -> str:
    incident, diagnosis = data.record.incident, data.record.diagnosis
    # A defect may be attributed to a node, which is no service.
    names = (
        dict.fromkeys((*diagnosis.affected, *incident.services)) if diagnosis and diagnosis.defect else data.services
    )
    named = format_shortened_list([text.format_as_one_line(service, 60) for service in names], 4)
    return named or "The alerts do not identify a service."


def _warn_of_misleading_state(data: IncidentData) -> str:
    incident, count = data.record.incident, count_firing_alerts(data.counts)
    if incident.silenced_until and count:
        firing, they = ("1 alert is", "it is") if count == 1 else (f"{count:,} alerts are", "they are")
        return (
            f"{firing} still firing. If {they} still firing on {format_day_and_time(incident.silenced_until)}, "
            "the incident reopens and people are notified."
        )
    if data.holds:
        until = format_day_and_time(data.holds[0].ends_at)
        return f"CloudWatch is holding back an alarm, so it is silenced until {until}. {data.holds[0].reason}"
    if incident.no_news_since and incident.ended_at is None:
        since = format_day_and_time(incident.no_news_since)
        return f"The alert source has sent nothing since {since}, so this page may be out of date."
    return ""
