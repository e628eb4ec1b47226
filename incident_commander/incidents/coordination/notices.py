"""Sends what one person has to say about an incident to others, without paging them."""

import re
from collections.abc import Iterable, Iterator

from incident_commander.core.base import Value, get_utc_now
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.responders import list_responder_requests
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Unit
from incident_commander.core.story.team import build_team
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.wording import format_as_one_line, join_sentences
from incident_commander.oncall.channels import Channel
from incident_commander.oncall.channels.message import MAX_NOTE_CHARACTERS
from incident_commander.oncall.delivery.publishing import build_installation_notice
from incident_commander.oncall.incident_text import build_incident_url
from incident_commander.oncall.routes.routing import Recipient, Routing
from incident_commander.oncall.service import Notifications

from ..people.responders import list_responder_names

MAX_NAMES = 6
_MENTION = re.compile(r"(?<![\w.@/])@(\w[\w.-]*\w|\w)")


class Reach(Value):
    """Whom a message was queued for.

    Attributes:
        missed: The people who have no channel, or only channels that page.
        unknown: The mentions that match nobody.
        barred: The people who may not read the incident, and so learn only who wrote to them.
    """

    notified: tuple[str, ...] = ()
    missed: tuple[str, ...] = ()
    unknown: tuple[str, ...] = ()
    barred: tuple[str, ...] = ()

    @property
    def summary(self) -> str:
        """The same in sentences, for the person who wrote the message."""
        notified, missed, unknown, barred = (
            format_shortened_list(names, MAX_NAMES) for names in (self.notified, self.missed, self.unknown, self.barred)
        )
        return join_sentences(
            notified and f"Notifying {notified}.",
            missed and f"Tell {missed} yourself, because none of their channels can get a message without paging.",
            unknown and f"Nobody is named {unknown}, so check the spelling.",
            barred and f"The role of {barred} does not cover this incident, so they do not get the text.",
        )


async def notify_people(
    unit: Unit,
    notifications: Notifications,
    incident: Incident,
    by: str,
    names: Iterable[str],
    news: str,
    body: str,
    channels: Iterable[str] = (),
) -> Reach:
    """Queue a message for people and shared channels, except its author `by`, in the caller's transaction.

    A person whose role does not cover the incident learns only who wrote to them. The message is queued for the
    installation, because a newer message about an incident replaces one that is waiting, which may be a page.

    Args:
        news: The start of the subject, which the incident's title follows.
        channels: Further channels that get the message, by the name of the channel.
    """
    routing, now = notifications.routing, get_utc_now()
    readers, others = routing.select_quiet_channels(channels), list[str]()
    notified, missed, barred = list(readers), list[str](), list[str]()
    for name, recipient in _find_recipients(routing, names, by).items():
        own = routing.select_quiet_channels(routing.list_ordinary_channels([recipient])) if recipient else []
        if not own:
            missed.append(name)
        elif routing.may_read(recipient, incident):
            notified.append(name)
            readers += own
        else:
            barred.append(name)
            others += own
    link = build_incident_url(notifications.page, incident.id)
    subject = f"{news}: {format_as_one_line(incident.title, 160)}"
    whole = build_installation_notice(
        subject, f"{body}\nIncident: {link}", "medium", [*dict.fromkeys(readers)], now
    ).updated(
        {"line": body, "link": link, "note": format_as_one_line(body, MAX_NOTE_CHARACTERS), "timeline_body": link}
    )
    bare = build_installation_notice(
        f"{by or 'Incident Commander'} wrote to you about an incident",
        f"Your role does not cover it. Ask {by or 'its responders'} for the details, or ask an admin for access.",
        "medium",
        others,
        now,
    )
    for message in (whole, bare):
        if message.deliveries:
            await unit.outbox.add(message.updated({"audience": "stakeholders"}))
    return Reach(
        notified=tuple(notified),
        missed=tuple(name for name in missed if not name.startswith("@")),
        unknown=tuple(name for name in missed if name.startswith("@")),
        barred=tuple(barred),
    )


async def notify_team(
    unit: Unit,
    notifications: Notifications,
    record: IncidentRecord,
    by: str,
    others: Iterable[str],
    news: str,
    body: str,
) -> Reach:
    """Notify the team, the shared channels that know of the incident, and the `others`, like `notify_people`.

    While nobody leads, the people who were paged count as the team.
    """
    routing, team = notifications.routing, build_team(record)
    told = await list_told_channels(unit, routing, record.incident)
    names = [team.lead, team.next_lead, *(member.name for member in team.responders), *others]
    for request in list_responder_requests(record.events).values():
        names += request.recipients if request.state == "waiting" else request.shared_channels
    if not team.lead:
        names += (channel.person for channel in told)
    shared = routing.select_quiet_channels(channel.name for channel in told if not channel.person)
    names += (name for name, recipient in routing.by_name.items() if set(recipient.channels).intersection(shared))
    return await notify_people(
        unit, notifications, record.incident, by, filter(None, names), news, body, routing.always
    )


async def list_told_channels(unit: Unit, routing: Routing, incident: Incident) -> list[Channel]:
    """Return the channels that paging has notified about an incident. It also tells them when the incident ends."""
    known = await unit.outbox.known(incident.id)
    return [routing.channels[name] for name in (known.channels if known else ()) if name in routing.channels]


def find_mentioned_names(routing: Routing, text: str) -> Iterator[str]:
    """Yield whom a text mentions. A team or a schedule stands for its people, and an unknown name keeps its `@`."""
    known = (*list_responder_names(routing), *(account.name for account in routing.directory.accounts()))
    # A name can have spaces, so the longest one that follows the `@` is meant.
    longest_first = sorted((name for name in known if f"@{name}".casefold() in text.casefold()), key=len, reverse=True)
    for mention in _MENTION.finditer(text):
        rest = text[mention.start(1) :]
        name = next((name for name in longest_first if _starts_with_name(rest, name)), mention[1])
        if person := routing.directory.anybody(name) or routing.directory.account_of(name):
            yield person.name
        else:
            yield from routing.resolve_chosen_name(name, get_utc_now()) or [f"@{name}"]


def _starts_with_name(text: str, name: str) -> bool:
    return text[: len(name)].casefold() == name.casefold() and not re.match(r"[.-]?\w", text[len(name) : len(name) + 2])


def _find_recipients(routing: Routing, names: Iterable[str], author: str) -> dict[str, Recipient | None]:
    """Return each recipient once, under their name in the routes. An unknown name has none."""
    own = routing.directory.anybody(author) if author else None
    recipients: dict[str, Recipient | None] = {}
    for name in names:
        recipient = routing.by_name.get(name) or routing.directory.anybody(name)
        if name.casefold() != author.casefold() and (recipient is None or recipient != own):
            recipients[recipient.name if recipient else name] = recipient
    return recipients
