"""A team that notes every page as it is queued and sent, and whose phones can answer."""

import json
from dataclasses import dataclass, field, replace
from datetime import datetime, timedelta

import httpx
from fastapi import FastAPI

from incident_commander.core.oncall.notification import NAMED_PREFIX
from incident_commander.core.oncall.responders import ESCALATION_PREFIX
from incident_commander.oncall.decisions.fallback import FALLBACK, get_route_key
from incident_commander.oncall.personal.providers import TwilioSender
from incident_commander.oncall.personal.templates import ChannelTemplate
from incident_commander.web.api.twilio import build_twilio_router
from tests.mock_twilio import NUMBER, SID, TOKEN, Sent, words_of

from ..duty.away import AwayTeam
from ..team import Attempt

SENDERS = {method: ChannelTemplate(method, url) for method, url in TwilioSender(SID, TOKEN, NUMBER).urls().items()}


@dataclass(eq=False)
class Escalation:
    """One escalation, as it appeared in the outbox.

    Attributes:
        route: The name in its route's `notify`, or the ID of a request for a responder.
        pages: Its pages, by their step and their contact.
        was_moved: Whether it may continue an escalation that an alert has brought from another incident.
    """

    incident: str
    route: str
    is_request: bool
    started_at: datetime
    is_fallback: bool
    pages: dict = field(default_factory=dict)
    was_moved: bool = False

    @property
    def is_handover(self):
        return any(each.person == "zoe" for each in self.pages.values())

    @property
    def follows_timetable(self):
        """`test_teams.py` checks the order of pages after a handover, and `test_merging.py` after a move."""
        return not (self.is_handover or self.was_moved)

    def this_round(self, steps):
        """Return the pages of the newest pass through a chain with this number of steps."""
        newest = max(step for step, _ in self.pages) // steps
        return [each for each in self.pages.values() if each.step // steps == newest]


@dataclass(eq=False)
class Page:
    """One page to one contact, such as `ana text`.

    Attributes:
        earlier: The escalation's pages as they were when this one was queued.
    """

    escalation: Escalation = field(repr=False)
    step: int
    contact: str
    severity: str
    queued_at: datetime
    earlier: dict = field(repr=False)
    delivered_at: datetime | None = None
    has_failed: bool = False
    is_missed: bool = False
    is_escalated: bool = False

    @property
    def person(self):
        return self.contact.split()[0]


@dataclass(eq=False)
class PhonePage:
    """A text message or a call that can be answered, with the pages that it carries and the answers that it has had."""

    sent: Sent
    at: datetime
    pages: list
    answers: set = field(default_factory=set)

    @property
    def position(self):
        """A sort key that does not depend on which of several concurrent messages was sent first."""
        page = self.pages[-1]
        return self.at, page.queued_at, page.step, page.contact, page.escalation.incident, page.escalation.started_at


@dataclass(eq=False)
class Received:
    """A message that a person's channel has accepted, with the text that they can read or hear in it.

    Attributes:
        sent: The request to Twilio, if Twilio can still report that the message was missed.
    """

    at: datetime
    contact: str
    text: str
    sent: Sent | None = None
    is_missed: bool = False


class WatchedTeam(AwayTeam):
    """A team that pages plain phone numbers through Twilio, without a network.

    Attributes:
        escalations: All escalations, oldest first.
        new_pages: The pages that were queued since the invariants were last checked.
        received: All messages that were accepted, including updates and the pages to holders.
    """

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.escalations, self.new_pages, self.phone_pages = {}, [], []
        self.received = []
        self._queued, self._batch, self._api = {}, (), None

    def start(self):
        super().start()
        self._api = None
        answerable = self.notifications.sent_pages.make_answerable

        async def noting_the_batch(channel, message, batch):
            message = await answerable(channel, message, batch)
            self._batch = batch
            return message

        self.notifications.sent_pages.make_answerable = noting_the_batch

    async def load(self):
        """Do the rest of what a new process does before it pages."""
        await self.notifications.routing.replace_accounts((), SENDERS)
        await self.overrides.load()

    async def looked(self):
        async with self.database.read() as unit:
            waiting = await unit.outbox.waiting()
        found = [
            (each, to, step) for each in waiting.values() for to in each.deliveries for step in _escalating(to.pages)
        ]
        for notification, delivery, step in found:
            if page := self._queued.get(_identity(notification, delivery, step)):
                page.has_failed = delivery.attempts > 0
        earlier = {each: _copies(each.pages) for each in self.escalations.values()} if found else {}
        for notification, delivery, step in found:
            if (identity := _identity(notification, delivery, step)) not in self._queued:
                escalation = self._escalation_of(notification.incident_id, step)
                contact = _contact(self.notifications.routing.channels[delivery.channel])
                page = Page(
                    escalation, step.step, contact, notification.severity, self.now, earlier.get(escalation, {})
                )
                self._queued[identity] = escalation.pages[step.step, contact] = page
                self.new_pages.append(page)
                _forget_the_previous_shift(page)

    async def send(self, channel, message):
        contact = _contact(channel)
        self.attempts.append(Attempt(self.now, contact, message, contact in self.down))
        if contact in self.down:
            return "it is down"
        own = [(each, to) for each in self._batch for to in each.deliveries if to.channel == channel.name]
        pages = [self._queued[_identity(each, to, step)] for each, to in own for step in _escalating(to.pages)]
        for page in pages:
            # A page that has waited to be combined counts as sent when it was due.
            has_waited = channel.twilio and not page.has_failed and self.now - page.queued_at <= timedelta(minutes=1)
            is_urgent = page.severity in ("critical", "high")
            page.delivered_at, page.has_failed = page.queued_at if has_waited and is_urgent else self.now, False
        listed = (
            channel.twilio.format_entries(message.listing.entries.values())
            if channel.twilio and message.listing
            else ()
        )
        subjects = message.prompt.subjects if message.prompt else (message.subject, *listed)
        text = "\n".join((*subjects, message.note if channel.twilio else message.body))
        self.received.append(received := Received(self.now, contact, text))
        if message.prompt:
            fields = channel.twilio.fields(message, message.prompt) | {"From": NUMBER, "To": channel.twilio.numbers[0]}
            received.sent = Sent(fields)
        if message.prompt and pages:
            self.phone_pages.append(PhonePage(received.sent, self.now, pages))
        return ""

    async def hears(self, request):
        """Send a request from Twilio, and return what the person reads or hears in return. Raises Refused."""
        if self._api is None:
            self._api = FastAPI()
            self._api.include_router(build_twilio_router(self.database, self.notifications))
        async with httpx.AsyncClient(transport=httpx.ASGITransport(self._api)) as client:
            return words_of((await client.send(request)).raise_for_status().text)

    async def recorded(self):
        """Return the kinds of all events of the incidents that have paged somebody."""
        async with self.database.read() as unit:
            incidents = {each.incident for each in self.escalations.values()}
            return [event.kind for each in incidents for event in await unit.ledger.of_incident(each)]

    def _escalation_of(self, incident, step):
        is_request = step.route.startswith(ESCALATION_PREFIX)
        route = (
            step.route.removeprefix(ESCALATION_PREFIX)
            if is_request
            else "".join(json.loads(get_route_key(step.route))[0])
        )
        new = Escalation(incident, route, is_request, step.started_at, step.route.startswith(FALLBACK))
        return self.escalations.setdefault((incident, route, step.started_at), new)


def _escalating(steps):
    """Leave out the steps of a page to a holder, which follows no timetable."""
    return [step for step in steps if not step.route.startswith(NAMED_PREFIX)]


def _contact(channel):
    if channel.twilio is None:
        return f"{channel.person} push"
    return f"{channel.person} {'call' if channel.twilio.is_call else 'text'}"


def _identity(notification, delivery, step):
    return notification.incident_id, notification.created_at, delivery.channel, step.route, step.started_at, step.step


def _copies(pages):
    return {key: replace(page) for key, page in pages.items()}


def _forget_the_previous_shift(page):
    """Somebody who has gone off call is paged again if they come back."""
    if previous := {"hana": "kim push", "kim": "hana text", "jo": "lou push", "lou": "jo push"}.get(page.person):
        page.escalation.pages.pop((page.step, previous), None)
