"""Combines an incident's due pages and its update into messages, so that each channel gets one message at a time."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

from incident_commander.core.alert import URGENT, Severity
from incident_commander.core.base import IncidentId
from incident_commander.core.incident import Incident
from incident_commander.core.llm.opinion import ModelOpinion
from incident_commander.core.oncall.notification import (
    NAMED_PREFIX,
    Delivery,
    EscalationStep,
    Notification,
    NotifiedState,
)
from incident_commander.core.oncall.responders import ResponderRequest
from incident_commander.core.oncall.slack_names import find_aliases
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.core.story import Story
from incident_commander.core.story.sentences import format_call_line
from incident_commander.core.story.team import build_team
from incident_commander.core.texts.model_texts import prepare_opinion_for_message
from incident_commander.core.texts.wording import format_as_one_line

from ..incident_text import (
    OtherAlerts,
    build_incident_url,
    build_page_story,
    determine_incident_phase,
    explain_unusual_page,
    find_reported_setback,
    format_incident_body,
    format_incident_line,
    format_incident_subject,
    format_request_line,
    format_request_note,
    format_request_subject,
    name_other_alerts,
    summarise_other_alerts,
)
from ..routes.directory import list_channels, select_step_rules
from ..routes.routing import Recipient, Routing, list_first_channels
from .fallback import FALLBACK
from .history import Condition, FiringEpisode, PagingHistory
from .paging_plan import DuePage, PagingPlan
from .responsibility import Assignment
from .updates import ASKS, ENDED, Change, UpdateDecision, has_ended_quietly, is_urgent

JUST_PAGED = timedelta(minutes=1)
"""The period after a page in which a request for a person's help is sent as a non-urgent update.

This avoids paging the same people twice in quick succession.
"""
_ABOUT_NEWEST_ALERT: tuple[Change, ...] = ("new_alert", "holder_unreachable")
"""The messages that quote the text of the newest alert with their name, because the reader knows the older ones."""
_QUOTED_MODEL = "The message that was sent also had the model's own title and summary."
_HAD_CALL = "The message that was sent had the link to the call."


@dataclass(slots=True)
class Envelope:
    """A message that has recipients but no text yet.

    Attributes:
        channels: The destination channels, each with the escalation steps that the message fulfils on that channel.
        condition: The alert that the message pages for, or None for an update.
        round: The number of times that the escalation chain has already been completed.
        resets_pager: Whether the message only resolves the incident in a paging service such as PagerDuty. This is
            needed because an incident that is acknowledged there cannot page anyone again.
        approvers: The people who are asked for the approval, if the recipients of this message cannot give it.
        quotes_model: Whether the message has a model's own title and summary instead of a fixed sentence.
        request: The request for a responder that the message pages for.
        only_answers: Whether an acknowledgement only answers that request, because no route is paging the recipients.
        has_new_alerts: Whether the incident has alerts that have not been named yet, so that even a text lists them.
    """

    change: Change
    severity: Severity
    urgent: bool
    channels: dict[str, list[EscalationStep]] = field(default_factory=dict)
    condition: Condition | None = None
    round: int = 0
    resets_pager: bool = False
    approvers: tuple[str, ...] = ()
    quotes_model: bool = False
    request: ResponderRequest | None = None
    only_answers: bool = False
    has_new_alerts: bool = False

    @property
    def is_requested(self) -> bool:
        """Whether a person asked for this message, so that it is still sent if trial mode starts while it waits."""
        is_by_hand = self.change in ("handed_over", "assigned", "responder")
        return is_by_hand or bool(self.condition and self.condition.is_requested)

    @property
    def is_mere_update(self) -> bool:
        """Whether the message is not urgent, pages nobody and names no new alert."""
        return not (self.urgent or self.has_new_alerts or any(self.channels.values()))


def build_envelopes(
    paging: PagingPlan,
    update: UpdateDecision,
    before: NotifiedState | None,
    history: PagingHistory,
    routing: Routing,
    now: datetime,
    assignment: Assignment | None = None,
) -> list[Envelope]:
    """Return the envelopes for the pages that are due, most severe first, and for the update if there is one.

    Args:
        assignment: An assignment about which the new holder has not been notified yet.
    """
    pages: dict[tuple[str, Change, bool], Envelope] = {}
    of_channel: dict[str, Envelope] = {}
    # A request comes first, so that its message is not lost if a route pages the same channel.
    for due in sorted(paging.due, key=lambda page: page.change != "responder"):
        if due.channel not in of_channel:
            envelope = _envelope_of(due, paging, update)
            of_channel[due.channel] = pages.setdefault((due.page.route, due.change, envelope.only_answers), envelope)
        of_channel[due.channel].channels.setdefault(due.channel, []).append(due.page)
    _reset_rounds_of_first_pages(pages.values(), before)
    withdrawn = list_pagers_to_retrigger(paging, before, history, routing)
    envelopes = [*_pager_resets(paging, before, history, routing, now, withdrawn), *pages.values()]
    envelopes += _build_retriggers(before, withdrawn, of_channel)
    if assignment is not None and update.known is not None:
        channels = _list_assignee_channels(assignment, update.known.severity, routing)
        if names := [name for name in channels if name not in of_channel]:
            change: Change = "handed_over" if assignment.is_handover else "assigned"
            envelopes.append(Envelope(change, update.known.severity, True, {name: [] for name in names}))
            of_channel |= dict.fromkeys(names, envelopes[-1])
    if update.change is None or update.known is None:
        return envelopes
    audience = _select_update_channels(paging, update.change, update.known, before, routing)
    others = [name for name in audience if name not in of_channel]
    if others or not pages:
        urgent = is_urgent(update.change, update.known) and not _is_already_known(update.change, paging, now)
        envelopes.append(Envelope(update.change, update.known.severity, urgent, {name: [] for name in others}))
    return [*envelopes, *_build_corrections(paging, update, before, envelopes, routing)]


def _build_corrections(
    paging: PagingPlan,
    update: UpdateDecision,
    before: NotifiedState | None,
    addressed: Sequence[Envelope],
    routing: Routing,
) -> list[Envelope]:
    """Return the update about a recurrence for those whose last message would still say that the incident has ended.

    Paging services are left out, because any message would page there.
    """
    if update.change != "back" or before is None or all(routed.is_muted for routed in paging.routes.values()):
        return []
    informed = {routing.channels[name].person or name for name in list_channels(addressed)}
    told = (routing.channels[name] for name in before.channels if name in routing.channels)
    names = [
        channel.name
        for channel in told
        if (channel.person or channel.name) not in informed and not channel.keeps_incidents
    ]
    severity = (update.known or before).severity
    return [Envelope("back", severity, False, {name: [] for name in names})] if names else []


def _is_already_known(change: Change, paging: PagingPlan, now: datetime) -> bool:
    """Return whether people were just paged about a change, or had acknowledged its alerts in a merged incident."""
    if change == "worse":
        return any(episode.carried_by for episode in paging.active[:1])
    escalations = paging.paged.only_routes().escalations.values()
    return change == "needs_person" and any(now - escalation.started_at < JUST_PAGED for escalation in escalations)


def _reset_rounds_of_first_pages(pages: Iterable[Envelope], before: NotifiedState | None) -> None:
    """Most late rounds are left out of the ledger, but the first page to a channel, as after a shift change, is not."""
    for envelope in pages:
        if before is not None and not envelope.channels.keys() <= set(before.channels):
            envelope.round = 0


def _list_assignee_channels(assignment: Assignment, severity: Severity, routing: Routing) -> Sequence[str]:
    """Return the channels that notify the new holder. An assignment stops the escalation, so it must be noticed."""
    holder = routing.directory.anybody(assignment.to)
    if holder is None:
        return routing.always
    return list_first_channels([holder.select_rules(urgent=assignment.is_handover or severity in URGENT)])


def _envelope_of(due: DuePage, paging: PagingPlan, update: UpdateDecision) -> Envelope:
    change, severity = due.change, due.condition.severity
    if change == "responder":
        asked = paging.responders[due.page.route]
        people = (recipient for recipient in asked.recipients if recipient.is_person)
        is_paged = any(paging.is_route_paging(person.channels) for person in people if due.channel in person.channels)
        return Envelope(change, severity, True, round=due.round, request=asked.request, only_answers=not is_paged)
    if change == "new" and update.change in ("back", "worse"):
        change = update.change
    routed = paging.routes.get(due.page.route.removeprefix(FALLBACK))
    is_severe = routed.route.is_urgent_at(severity) if routed else severity in URGENT
    urgent = (is_severe and change not in ("more_alerts", "already_resolved")) or change in (
        "untaken",
        "forgotten",
        "handed_over",
        "setback",
    )
    return Envelope(change, severity, urgent, condition=due.condition, round=due.round)


def add_approver_envelopes(
    addressed: Sequence[Envelope], approvers: Sequence[Recipient], severity: Severity
) -> list[Envelope]:
    """Add the approval request for these approvers, and say in the other messages who has been asked."""
    if not approvers:
        return list(addressed)
    channels = list_first_channels(select_step_rules(approvers, urgent=severity in URGENT))
    request = Envelope("needs_approval", severity, severity in URGENT, {name: [] for name in channels})
    names = tuple(approver.name for approver in approvers)
    return [*(replace(envelope, approvers=names) for envelope in addressed), request]


def build_team_envelopes(
    addressed: Sequence[Envelope], update: UpdateDecision, record: IncidentRecord, routing: Routing
) -> list[Envelope]:
    """Return the update about a higher severity for the lead and the responders, even if no route has them.

    Nobody is notified of a low severity, so a rise from there is the incident's first message.
    """
    changes = ("worse", "new") if update.change == "new" else ("worse",)
    worse = next((envelope for envelope in addressed if envelope.change in changes), None)
    if worse is None:
        return []
    team, incident = build_team(record), record.incident
    informed = {*list_channels(addressed), *routing.channels_of(*find_aliases(incident.taken_by))}
    names: list[str] = []
    for member in filter(None, (team.lead, *(responder.name for responder in team.responders))):
        person = routing.directory.anybody(*find_aliases(member))
        if person and informed.isdisjoint(person.channels) and routing.may_read(person, incident):
            names += routing.select_quiet_channels(routing.list_ordinary_channels([person]))
    notice = Envelope(worse.change, worse.severity, False, {name: [] for name in names}, worse.condition)
    return [notice] if names else []


def build_model_envelopes(
    change: Change, paging: PagingPlan, known: NotifiedState, addressed: Sequence[Envelope], routing: Routing
) -> list[Envelope]:
    """Return the non-urgent update that reports a model's conclusion or command to the channels notified earlier.

    Channels of silenced routes are left out. So are the channels in `addressed`, whose messages include the news.
    """
    escalations = (
        escalation for key, escalation in paging.paged.escalations.items() if not key.startswith(NAMED_PREFIX)
    )
    waiting = {*paging.audience, *routing.always, *list_channels(escalations)}.difference(list_channels(addressed))
    names = [name for name in known.channels if name in waiting and name in routing.channels]
    return [Envelope(change, known.severity, False, {name: [] for name in names})] if names else []


def move_updates_to_ordinary_rules(addressed: Sequence[Envelope], routing: Routing) -> list[Envelope]:
    """Readdress mere updates from people's urgent rules to their ordinary rules, so that they wake nobody."""
    notified = set(list_channels(addressed))
    moved = []
    for envelope in addressed:
        if not envelope.is_mere_update or not envelope.channels:
            moved.append(envelope)
            continue
        names: list[str] = []
        for name in envelope.channels:
            ordinary = _list_ordinary_replacements(name, routing)
            names += [other for other in ordinary if other not in notified] if ordinary else [name]
            notified.update(ordinary)
        if envelope.change not in ASKS:  # A call is only worth it if the person must do something.
            names = [name for name in names if not routing.channels[name].is_call]
        if names:
            moved.append(replace(envelope, channels={name: [] for name in names}))
    return moved


def remove_needless_calls(
    addressed: Sequence[Envelope], incident: Incident, before: NotifiedState | None, routing: Routing
) -> list[Envelope]:
    """Call nobody to say that an investigation has ended, if the person that it asks for has already acknowledged."""
    if not incident.taken_by or before is None or before.phase != "investigating":
        return list(addressed)
    kept = []
    for envelope in addressed:
        if envelope.change != "needs_person" or envelope.has_new_alerts or not envelope.channels:
            kept.append(envelope)
        elif quiet := {name: of for name, of in envelope.channels.items() if not routing.channels[name].is_call}:
            kept.append(replace(envelope, channels=quiet))
    return kept


def _list_ordinary_replacements(name: str, routing: Routing) -> list[str]:
    """Return the channels that get an update in place of this one, or nothing if it gets the update itself.

    A paging service is neither replaced nor a replacement, because it must follow exactly the incidents that it paged.
    """
    channel = routing.channels[name]
    person = routing.by_name.get(channel.person)
    if person is None or not person.urgent_contacts or channel.keeps_incidents:
        return []
    ordinary = list_first_channels([person])
    return [] if name in ordinary else [other for other in ordinary if not routing.channels[other].keeps_incidents]


def mark_model_quotations(
    addressed: Sequence[Envelope],
    opinion: ModelOpinion | None,
    incident: Incident,
    routing: Routing,
    *,
    may_quote: bool,
) -> list[Envelope]:
    """Mark the messages that quote the model. People whose role is limited get a separate message that does not."""
    if opinion is None or not prepare_opinion_for_message(opinion, incident, may_quote=may_quote).conclusion.title:
        return list(addressed)
    limited = {name for name in list_channels(addressed) if routing.directory.is_limited(routing.channels[name].person)}
    return [
        replace(envelope, quotes_model=not envelope.resets_pager) if envelope.channels.keys() - limited else envelope
        for envelope in split_envelopes(addressed, limited)
    ]


def split_envelopes(addressed: Sequence[Envelope], names: Collection[str]) -> Iterator[Envelope]:
    """Yield the envelopes, divided so that the channels with these names share none with other channels."""
    for envelope in addressed:
        named = {name: steps for name, steps in envelope.channels.items() if name in names}
        others = {name: steps for name, steps in envelope.channels.items() if name not in names}
        if others:
            yield replace(envelope, channels=others)
        if named or not others:
            yield replace(envelope, channels=named)


async def write_notifications(
    unit: Unit,
    record: IncidentRecord,
    addressed: Sequence[Envelope],
    ops: str,
    now: datetime,
    opinion: ModelOpinion | None = None,
    urgent_alerts: Sequence[FiringEpisode] = (),
) -> list[Notification]:
    """Write the text for each envelope, and return the resulting notifications.

    Every message lists the `urgent_alerts`, because only the newest is sent if several are waiting for a channel.
    """
    incident = record.incident
    alerts, link, phase = (
        await unit.alerts.of_incident(incident.id),
        build_incident_url(ops, incident.id),
        determine_incident_phase(record),
    )
    is_merged = phase == "over" and not alerts
    successor_id = record.coded_status_reason.successor
    successor = await unit.incidents.find(IncidentId(successor_id)) if successor_id else None
    quoting = {False, *(envelope.quotes_model for envelope in addressed)}
    stories = {quotes: build_page_story(record, may_quote=quotes) for quotes in quoting}
    opinions = {
        quotes: opinion and prepare_opinion_for_message(opinion, incident, may_quote=quotes) for quotes in quoting
    }

    def body(envelope: Envelope, others: OtherAlerts, *, quotes: bool) -> str:
        facts = format_incident_body(
            record,
            stories[quotes],
            alerts[::-1] if envelope.change in _ABOUT_NEWEST_ALERT else alerts,
            link,
            now,
            envelope.condition,
            opinions[quotes],
            envelope.approvers,
            reports_model=envelope.change == "model",
            for_responder=envelope.only_answers,
            other_alerts=others,
            setback=find_reported_setback(envelope.change, record),
        )
        return (
            f"{format_request_line(envelope.request)}\n{facts}"
            if envelope.request
            else explain_unusual_page(envelope.change, envelope.condition) + facts
        )

    notifications: list[Notification] = []
    for envelope in addressed:
        story, said = stories[envelope.quotes_model], opinions[envelope.quotes_model]
        others = name_other_alerts(incident, urgent_alerts, envelope.condition)
        summary = summarise_other_alerts(others)
        sent = body(envelope, others, quotes=envelope.quotes_model)
        unquoted = body(envelope, others, quotes=False) if envelope.quotes_model else sent
        notification = Notification(
            incident_id=incident.id,
            audience="on_call"
            if phase in ASKS or (envelope.condition is not None and envelope.urgent)
            else "stakeholders",
            severity=envelope.severity,
            urgent=envelope.urgent,
            ending=phase in ENDED,
            can_wait=_can_wait(story, envelope),
            subject=format_incident_subject(
                envelope.change,
                record,
                story,
                envelope.severity,
                envelope.condition,
                is_merged=is_merged,
                is_firing=any(alert.status == "firing" for alert in alerts),
                approvers=envelope.approvers,
            ),
            body=sent,
            timeline_body=_write_timeline_body(sent, unquoted, story),
            line=f"{format_incident_line(record, story, alerts, envelope.condition, said)} {summary}".strip(),
            link=link,
            created_at=now,
            round=envelope.round,
            despite_trial_mode=envelope.is_requested,
            deliveries=tuple(
                Delivery(channel=name, next_at=now, pages=tuple(of)) for name, of in envelope.channels.items()
            ),
        )
        notifications.append(_adapt_text(notification, envelope, incident, summary))
    return [_name_successor(message, successor, ops) for message in notifications] if successor else notifications


def _name_successor(notification: Notification, successor: Incident, ops: str) -> Notification:
    """Say which incident has the alerts now. The timeline omits its title, because it may have other readers."""
    title, link = format_as_one_line(successor.title, 160), build_incident_url(ops, successor.id)
    sentence = f"This incident was merged into “{title}”"
    return notification.updated(
        {
            "body": f"{sentence}: {link}\n{notification.body}",
            "timeline_body": notification.timeline_body or notification.body,
            "line": f"{sentence}.",
            "link": link,
        }
    )


def _write_timeline_body(sent: str, unquoted: str, story: Story) -> str:
    """Return a message without what some readers of the timeline may not see, or nothing if they may see all of it."""
    body = sent if unquoted == sent else f"{unquoted}\n{_QUOTED_MODEL}"
    if call := format_call_line(story):
        body = body.replace(call, _HAD_CALL)
    return "" if body == sent else body


def _can_wait(story: Story, envelope: Envelope) -> bool:
    # A page asks its recipient to respond, even if somebody else has acknowledged the incident.
    is_page = envelope.urgent and any(envelope.channels.values())
    return story.group in ("taken", "low") and not is_page


def _adapt_text(notification: Notification, envelope: Envelope, incident: Incident, other_alerts: str) -> Notification:
    """Add the texts that only some kinds of messages have. `other_alerts` is a sentence that names those alerts."""
    if envelope.resets_pager:
        text = "This incident is still active. It is resolved and triggered again so that you get a new page."
        return notification.updated({"ending": True, "subject": "Paging again", "body": text, "line": text})
    if envelope.change == "setback":  # It is a page even if the incident has ended.
        return notification.updated({"audience": "on_call", "ending": False, "note": other_alerts})
    if request := envelope.request:
        texts = {"subject": format_request_subject(request, incident), "line": format_request_line(request)}
        return notification.updated(
            {"audience": "on_call", "note": format_request_note(request) or other_alerts, **texts}
        )
    if envelope.condition or envelope.has_new_alerts:
        return notification.updated({"note": other_alerts})
    if envelope.change == "back":  # With a note, a delayed text is sent even if somebody has acknowledged since.
        return notification.updated({"note": "This incident came back after it had ended."})
    return notification


def _select_update_channels(
    paging: PagingPlan, change: Change, known: NotifiedState, before: NotifiedState | None, routing: Routing
) -> list[str]:
    """Return the channels that should receive an update about an incident.

    While the incident is open, these are the channels of its routes. Once it has ended, they are the channels that were
    notified earlier. A fix's setback always goes to whoever is on call now.
    """
    if change == "setback":
        before = None
    names = (*paging.audience, *routing.always)
    if before is not None and known.phase in ENDED:
        names = (*before.channels, *routing.always)
    known_names = [name for name in dict.fromkeys(names) if name in routing.channels]
    return (
        [name for name in known_names if routing.channels[name].keeps_incidents]
        if has_ended_quietly(before, known)
        else known_names
    )


def list_pagers_to_retrigger(
    paging: PagingPlan, before: NotifiedState | None, history: PagingHistory, routing: Routing
) -> list[str]:
    """Return the paging services in which an incident is still acknowledged, although that was withdrawn here.

    PagerDuty's Events API cannot undo an acknowledgement, and a trigger of an acknowledged incident pages nobody.
    """
    if before is None or before.phase in ENDED or history.withdrawn <= before.acknowledged or paging.is_quiet:
        return []
    unanswered = paging.unanswered_channels if paging.holder else {*paging.unanswered_channels, *routing.always}
    waiting = (name for name in before.channels if name in unanswered and name in routing.channels)
    return [name for name in waiting if routing.channels[name].acknowledges]


def _build_retriggers(
    before: NotifiedState | None, pagers: Sequence[str], of_channel: dict[str, Envelope]
) -> list[Envelope]:
    """Return a page for those of the paging services that get no other one, and add them to `of_channel`."""
    unpaged = [name for name in pagers if name not in of_channel]
    if before is None or not unpaged:
        return []
    envelope = Envelope("untaken", before.severity, True, {name: [] for name in unpaged})
    of_channel |= dict.fromkeys(unpaged, envelope)
    return [envelope]


def _pager_resets(
    paging: PagingPlan,
    before: NotifiedState | None,
    history: PagingHistory,
    routing: Routing,
    now: datetime,
    withdrawn: Sequence[str],
) -> list[Envelope]:
    if before is None or before.phase in ENDED or not (withdrawn or history.responsibility.attended):
        return []
    starting = (due for due in paging.due if due.page.started_at == now and not paging.holder)
    notices = (due for due in paging.due if due.change in _ABOUT_NEWEST_ALERT)
    again = [due.channel for due in (*starting, *notices) if due.channel in before.channels]
    pagers: dict[str, list[EscalationStep]] = {
        name: [] for name in (*again, *withdrawn) if routing.channels[name].keeps_incidents
    }
    return [Envelope("back", before.severity, True, pagers, resets_pager=True)] if pagers else []
