"""Decides what the card says about an incident. A reader who has only the link sees what the messages say."""

from dataclasses import dataclass
from datetime import datetime

from ...domain.approval_options import shown_options
from ...domain.incident import Incident
from ...domain.model_opinion import ModelOpinion
from ...domain.record import IncidentRecord
from ...domain.texts import wording as text
from ...domain.texts.messages import some_of
from ...domain.texts.model_texts import (
    checks_text,
    for_message,
    opinion_notes,
    opinion_title,
    quoted_opinion,
    title_label,
)
from ...domain.texts.proposal_texts import options_text
from ...paging.decisions.upcoming import UpcomingPage
from ...paging.incident_text import alert_text, assignment_line, cause_lines, next_step, pending_handover
from ...response.snapshots import load_snapshot
from ...store import Database
from ..charts import ChartView
from ..pages.plots import incident_plots

MOST_NAMES = 3


@dataclass(frozen=True, slots=True)
class Summary:
    """The facts about an incident that the card shows.

    Attributes:
        symptom: The alert's own summary. It is empty once a cause is known, to keep the card short.
        handover: Who has handed the incident over to whom and why, until it is acknowledged.
        cause: The incident's answer or the best lead, followed by the missing data.
        cause_label: Says that `cause` is a model's own title. It is empty for any other text.
        other_opinion: What the built-in checks say if a model's conclusion is the answer, or else that conclusion.
        next_step: The next step, or the plans if `needs_approval` is set.
        escalation: The start of the sentence about the next page, whose time is `escalates_at`.
        approval_refusal: Whom to ask if the reader cannot approve the plan, or else that the kill switch is on.
    """

    severity: str
    title: str
    began_at: datetime
    symptom: str
    cause: str
    handover: str
    next_step: str
    needs_approval: bool
    escalation: str
    escalates_at: datetime | None
    plot: ChartView | None
    approval_refusal: str = ""
    cause_label: str = ""
    other_opinion: str = ""


async def summary_of(
    database: Database,
    incident: Incident,
    upcoming: UpcomingPage | None,
    *,
    may_read: bool,
    may_quote_model: bool = False,
) -> Summary:
    """Return the card's facts. The plot and the names of those paged next need the right to read the incident.

    Args:
        may_quote_model: Whether the card may show a model's own title instead of a fixed sentence.
    """
    async with database.read(urgent=True) as unit:
        record = IncidentRecord(incident, await unit.ledger.of_incident(incident.id))
        firing = [each for each in await unit.alerts.of_incident(incident.id) if each.status == "firing"]
        plots = incident_plots(record, await load_snapshot(unit, incident.id)) if may_read else ()
    options = shown_options(record)
    step = options_text(options) if options else next_step(record)
    opinion = record.model_opinion and for_message(record.model_opinion, incident, may_quote=may_quote_model)
    leading = opinion if opinion and opinion.leads else None
    has_answer = bool(record.diagnosis and record.diagnosis.cause) or leading is not None
    return Summary(
        severity=incident.severity,
        title=text.one_line(incident.title, 160),
        began_at=record.began_at,
        symptom="" if has_answer else text.one_line(alert_text(record, firing), 120),
        cause=opinion_title(leading) if leading else _built_in_cause(record),
        cause_label=title_label(leading) if leading else "",
        other_opinion=_other_opinion(opinion),
        handover=assignment_line(record) if pending_handover(record) else "",
        next_step="" if incident.ended_at else text.full_stop(step),
        needs_approval=bool(options),
        escalation=f"Escalates to {some_of(upcoming.names, MOST_NAMES)}" if upcoming and may_read else "Escalates",
        escalates_at=upcoming.at if upcoming else None,
        plot=next(iter(plots), None),
    )


def _other_opinion(opinion: ModelOpinion | None) -> str:
    if opinion is None:
        return ""
    if opinion.leads:
        return text.paragraph(*opinion_notes(opinion), checks_text(opinion))
    return quoted_opinion(opinion, with_summary=False)


def _built_in_cause(record: IncidentRecord) -> str:
    said = " ".join(text.full_stop(line) for line in cause_lines(record, None))
    return said or ("" if record.incident.ended_at else "The root cause is not known yet.")
