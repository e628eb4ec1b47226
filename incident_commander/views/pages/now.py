"""The five answers about an incident: what is broken, since when, who is affected, what is done, what must I do."""

from collections.abc import Sequence
from datetime import datetime

from ...agents.updates import impact_now, one_line
from ...domain.alert import Alert
from ...domain.base import Value
from ...domain.record import IncidentRecord
from ...domain.texts import wording as text
from ...domain.texts.messages import some_of
from ...response.notifying.message import cause_line, done_line, links_of, needed_line
from ...response.observe import NO_TELEMETRY, NO_TELEMETRY_SENTENCE


class LinkRow(Value):
    """A link of an alert, always to a web address."""

    name: str
    href: str


class AnswersView(Value):
    """The five answers. `began` and `checked` are in ISO 8601; `warning` says why the page may be out of date."""

    what: str = ""
    began: str = ""
    affected: str = ""
    doing: str = ""
    needed: str = ""
    checked: str = ""
    warning: str = ""
    links: tuple[LinkRow, ...] = ()


def answers_view(record: IncidentRecord, alerts: Sequence[Alert], checked_at: datetime | None = None) -> AnswersView:
    """The answers, in the words of the notifications."""
    incident, silent = record.incident, record.incident.no_news_since
    over = incident.ended_at is not None
    return AnswersView(
        what=_capital(cause_line(record).removeprefix("Cause: "))
        or ("No cause was found." if over else "Not known yet."),
        began=record.began_at.isoformat(timespec="seconds"),
        affected=_affected(record),
        doing=_doing(record),
        needed="Nothing." if over else needed_line(record),
        checked=checked_at.isoformat(timespec="seconds") if checked_at and not over else "",
        warning=f"No news since {silent:%H:%M} UTC: the sender of its alerts is silent." if silent and not over else "",
        links=tuple(LinkRow(name=name, href=href) for name, href in links_of(alerts)),
    )


def _affected(record: IncidentRecord) -> str:
    diagnosis, felt = record.diagnosis, impact_now(record.events)
    services = dict.fromkeys((*record.incident.services, *(diagnosis.blast_radius if diagnosis else ())))
    named = some_of([one_line(service, 60) for service in services], 4) or "No service is named"
    if felt is None or not felt.provenance.available:
        return f"{named}; the effect on customers is not measured"
    return f"{named}; {felt.failed_share:.1%} of customer requests"


def _doing(record: IncidentRecord) -> str:
    incident, done, chosen = record.incident, done_line(record), record.chosen
    if incident.stage == "verify":
        return f"Checking whether it worked: {text.plan_text(chosen)}"
    if incident.status == "open" and record.latest("stage.started") is None:
        return "The investigation has not started yet. More severe incidents go first."
    if incident.status == "open":
        return done or "The agents are investigating."
    if incident.status == "awaiting_approval":
        return done or "Nothing until you decide."
    if incident.status == "resolved" and done:
        return f"{done}. The checks passed."
    if record.status_reason == NO_TELEMETRY:
        return NO_TELEMETRY_SENTENCE
    if incident.status == "escalated" and not done and (chosen is None or chosen.action is None):
        return "Nothing was changed: the agents have no fix that they agree on."
    return ". ".join(part for part in (done, _capital(one_line(record.status_reason, 300))) if part)


def _capital(sentence: str) -> str:
    return sentence[:1].upper() + sentence[1:]
