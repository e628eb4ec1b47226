"""Summarises an incident: what is broken, when it began, who is affected, what is being done, and the next step."""

from ...agents.event_text import closing_of, event_text
from ...domain.alert import SEVERITIES
from ...domain.approval_options import shown_options
from ...domain.base import Value
from ...domain.record import IncidentRecord, impact_now
from ...domain.risk import Risk
from ...domain.texts import wording as text
from ...domain.texts.diagnosis_texts import has_finding, quotation_lines
from ...domain.texts.messages import some_of
from ...domain.texts.missing_data import missing_data
from ...domain.texts.model_texts import headline_text, opinion_text
from ...domain.texts.stored_reasons import current_wording
from ...domain.texts.titles import capitalised_title
from ...domain.texts.wording import one_line
from ...domain.times import incident_times
from ...paging.incident_text import (
    agents_line,
    assignment_line,
    cause_summary,
    defect_to_fix,
    done_line,
    manual_fix,
    next_step,
)
from ..alerts import LinkRow, day_and_time, firing_count, link_rows
from .address import incident_href
from .inaction import Obstacle, obstacle
from .incident_data import IncidentData


class AnswersView(Value):
    """The answers to the main questions about an incident, as texts. An empty answer is not shown.

    Attributes:
        what: The title of the diagnosis, and how certain it is.
        quotations: The measurements or log lines that `what` rests on.
        missing: What could not be read, if the cause is not known.
        headline: The model's conclusion, if the agents found no cause. It is shown instead of `what`.
        other_opinion: What the agents found if there is a `headline`, or else the model's disagreement with them.
        model_step: What the model advises a person to check, if neither it nor the agents found the cause. It is not
            verified, and may contain commands.
        obstacle: Why the agents took no action. Its reason is empty if nothing prevented them from acting.
        fix: Instructions for fixing a cluster defect. They are omitted if `needed` already contains them.
        command: The command for that fix.
        warning: A warning that the displayed state of the incident may be misleading, with the reason.
        successor: The URL of the incident that has taken over this incident's alerts. It is empty if the alerts have
            not moved.
    """

    firing: str = ""
    what: str = ""
    quotations: tuple[str, ...] = ()
    missing: str = ""
    headline: str = ""
    other_opinion: str = ""
    model_step: str = ""
    began: str = ""
    affected: str = ""
    doing: str = ""
    obstacle: Obstacle = Obstacle()
    needed: str = ""
    fix: str = ""
    command: str = ""
    checked: str = ""
    warning: str = ""
    successor: str = ""
    links: tuple[LinkRow, ...] = ()


def answers_view(data: IncidentData) -> AnswersView:
    """Return the answers to the main questions about an incident, using the same wording as the notifications."""
    if data.record.incident.risk is not None:
        return _of_risk(data.record, data.record.incident.risk)
    record, blocked = data.record, obstacle(data)
    over = record.incident.ended_at is not None
    successor, defect = _successor(record), defect_to_fix(record)
    opinion = record.model_opinion
    headline = headline_text(opinion)
    return AnswersView(
        firing=_firing(data),
        what=_cause(data),
        quotations=quotation_lines(record.diagnosis) if record.diagnosis and not headline else (),
        missing=missing_data(record.diagnosis),
        headline=headline,
        other_opinion=agents_line(record) if headline else opinion_text(opinion, with_name=True),
        model_step="" if over else _model_step(record),
        began=_began(record),
        affected=_affected(data),
        doing="No action was taken." if blocked and not done_line(record) else _doing(record),
        obstacle=blocked or Obstacle(),
        needed="" if successor else _needed(data),
        fix=manual_fix(record),
        command=defect.command if defect else "",
        checked=day_and_time(data.checked_at) if data.checked_at and not over and not data.is_blind else "",
        warning=_warning(data),
        successor=successor,
        links=link_rows(data.alerts),
    )


def _of_risk(record: IncidentRecord, risk: Risk) -> AnswersView:
    status = record.incident.status
    needed = {"awaiting_approval": "Approve or deny the fix.", "escalated": risk.advice}
    return AnswersView(
        what=f"{risk.what} {risk.evidence}".rstrip(),
        began=f"The risk was assessed on {day_and_time(risk.at)}. This page follows its fix, and is not an incident.",
        affected=f"{risk.service}. No alert has reported this risk.",
        doing=_doing(record),
        needed=needed.get(status, "No action is needed."),
    )


def _firing(data: IncidentData) -> str:
    """Return the number of firing alerts and the text of the most severe alert."""
    firing = [alert for alert in data.alerts if alert.status == "firing"]
    if not (count := firing_count(data.counts)) or not firing:
        return ""
    worst = min(firing, key=lambda alert: SEVERITIES.index(alert.severity))
    said = text.full_stop(one_line(worst.annotations.get("summary", "").strip() or worst.name, 160))
    return (
        f"1 alert is firing: {said}" if count == 1 else f"{count:,} alerts are firing. The most severe one says: {said}"
    )


def _cause(data: IncidentData) -> str:
    found = data.record.diagnosis
    if found and (cause := found.cause):
        return f"{capitalised_title(found)} ({text.share(cause.probability)} confidence)"
    if data.is_blind and not (found and (found.place or has_finding(found))):
        return "Unknown"
    nothing_found = "No cause was found." if data.record.incident.ended_at else "Not known yet."
    return cause_summary(data.record, under_heading=True) or nothing_found


def _model_step(record: IncidentRecord) -> str:
    conclusion = standing.conclusion if (standing := record.standing_investigation) else None
    is_known = record.label is not None or (record.diagnosis is not None and record.diagnosis.cause is not None)
    if is_known or conclusion is None or conclusion.outcome != "cannot_tell" or not conclusion.check_next:
        return ""
    return f"The model cannot tell what the cause is. It suggests this next step: {conclusion.check_next}"


def _began(record: IncidentRecord) -> str:
    started = next(each for each in incident_times(record).moments() if each.label == "Started")
    basis = "" if started.at == record.incident.began_at else f", when {started.meaning}"
    if record.incident.clock == "simulated":
        return f"{started.at:%H:%M} simulated time{basis}"
    again = f". It came back on {day_and_time(record.began_at)}." if record.began_at > record.incident.began_at else ""
    return f"{day_and_time(started.at)}{basis}{again}"


def _affected(data: IncidentData) -> str:
    record, found = data.record, data.record.diagnosis
    # A defect may be attributed to a node, which is no service.
    names = dict.fromkeys((*found.affected, *record.incident.services)) if found and found.defect else data.services
    felt, named = impact_now(record.events), some_of([one_line(service, 60) for service in names], 4)
    services = f"{named}." if named else "The alerts do not identify a service."
    if felt is None or not felt.provenance.available:
        return f"{services} Customer impact is not known."
    verb = "failed or were" if record.incident.ended_at else "fail or are"
    return f"{services} {felt.failed_share:.1%} of customer requests {verb} too slow."


def _doing(record: IncidentRecord) -> str:
    incident, done = record.incident, text.full_stop(done_line(record))
    if incident.stage == "verify":
        fix = "the ordered action" if record.order else "their fix"
        return f"The agents are checking whether {fix} worked: {text.plan_text(record.chosen)}."
    if incident.status == "open" and record.latest("stage.started") is None:
        return "The investigation has not started yet. More severe incidents go first."
    if incident.status == "open":
        return done or "The agents are investigating."
    if incident.status == "awaiting_approval":
        return done or _waiting_for(record)
    if incident.status == "resolved" and done:
        return f"{done} The checks passed."
    return " ".join(part for part in (done, _ending(record)) if part)


def _waiting_for(record: IncidentRecord) -> str:
    options = shown_options(record)
    if len(options) > 1:
        return "The agents and the model have proposed different fixes. An approver can choose one."
    if options and options[0].proposal:
        return "The model has proposed a fix, which is waiting for approval."
    return "The agents have proposed a fix and are waiting for approval."


def _ending(record: IncidentRecord) -> str:
    """Describe why the incident has its current status. If a person ended it, use the wording of the timeline."""
    changed = record.latest("incident.status_changed")
    if changed is not None and (closing := closing_of(changed)):
        return f"{event_text(changed).title}. {text.as_sentence(one_line(closing.comment, 400))}".rstrip()
    if _successor(record):
        return "Its alerts were moved to another incident."
    return text.as_sentence(one_line(current_wording(record.status_reason), 400))


def _needed(data: IncidentData) -> str:
    incident = data.record.incident
    if incident.ended_at is None:
        return f"{assignment_line(data.record)} {text.full_stop(next_step(data.record))}".lstrip()
    if incident.silenced_until and firing_count(data.counts):
        return "Check that the alerts stop firing. If the problem continues, reopen the incident."
    if incident.status == "escalated":
        return "In a real incident, a person would take over from here."
    return "No action is needed."


def _warning(data: IncidentData) -> str:
    incident, count = data.record.incident, firing_count(data.counts)
    if incident.silenced_until and count:
        firing, they = ("1 alert is", "it is") if count == 1 else (f"{count:,} alerts are", "they are")
        return (
            f"{firing} still firing. If {they} still firing on {day_and_time(incident.silenced_until)}, "
            "the incident reopens and people are notified."
        )
    if incident.no_news_since and incident.ended_at is None:
        since = day_and_time(incident.no_news_since)
        return f"The alert source has sent nothing since {since}, so this page may be out of date."
    return ""


def _successor(record: IncidentRecord) -> str:
    successor = record.coded_status_reason.successor
    return incident_href(successor) if successor else ""
