"""Posts each waiting approval request and each escalated incident to the Slack channel, once."""

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime
from functools import partial

from pydantic import BaseModel

from incident_commander.core.base import Digest, IncidentId, JsonObject, UtcDatetime
from incident_commander.core.oncall.message_text import MessageText
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily, ValueKey
from incident_commander.core.store.upkeep.outage import retry_during_outage
from incident_commander.core.utilities.activity import wait_for_event
from incident_commander.oncall.channels import Slack, SlackRefused
from incident_commander.oncall.channels.slack import Posted
from incident_commander.oncall.incident_text import build_page_story, load_recent_record

from ..fixing.pending_approval import PendingApproval
from .conclusions import post_conclusions
from .coordination import post_coordination
from .escalations import Escalations
from .message import build_approval_message, build_proposal_notice
from .threads import link_thread
from .trial_mode import is_held_back

LOOK_SECONDS = 30.0
"""The interval at which approval requests are polled. It is also the longest wait after Slack has rejected a message.
"""
PAUSE_SECONDS = 1.0
"""The pause after each poll and between requests. Slack allows one message per second in a channel."""

log = logging.getLogger(__name__)


class _PostedRequest(BaseModel):
    plan: Digest
    requested_at: UtcDatetime | None = None  # Earlier versions did not store it.


_POSTED = KeyFamily("slack/{}/{}{}", _PostedRequest)


class SlackAsking:
    """Posts approval requests and escalated incidents until it is cancelled.

    A request is recorded as posted only after Slack has accepted it. If the process dies between these steps, the
    request is posted again, because a duplicate is better than a missing request.

    Each option of a request has its own message.
    """

    def __init__(
        self,
        database: Database,
        pending: Callable[[], Awaitable[Sequence[PendingApproval]]],
        slack: Slack,
        page: str,
        look_seconds: float = LOOK_SECONDS,
        pause_seconds: float = PAUSE_SECONDS,
        *,
        message_text: MessageText | None = None,
    ) -> None:
        self._database = database
        self._pending = pending
        self._slack = slack
        self._page = page
        self._message_text = message_text or MessageText()
        self._escalations = Escalations(database, slack, page, self._message_text)
        self._look_seconds = look_seconds
        self._pause_seconds = pause_seconds
        self._wait_seconds = 0.0
        self._resume_at = 0.0
        self._rejected: dict[str, tuple[float, str]] = {}
        """For each request whose content Slack rejected, the time of the next attempt and the reason."""
        self.trouble = ""
        """The reason why Slack rejected a message in the last poll, or an empty string if it rejected none."""

    async def run(self) -> None:
        """Post requests until cancelled."""
        changed = asyncio.Event()
        loop = asyncio.get_running_loop()

        def note_change(_: frozenset[IncidentId]) -> None:
            loop.call_soon_threadsafe(changed.set)

        unsubscribe = self._database.subscribe(note_change)
        try:
            while True:
                changed.clear()
                try:
                    await self.look()
                except Exception as error:  # keep posting once the error is fixed
                    self.trouble = f"approval requests could not be read: {type(error).__name__}"
                    log.exception("approval requests could not be read")
                await asyncio.sleep(max(self._pause_seconds, self._resume_at - time.monotonic()))
                if self._wait_seconds:
                    continue
                await wait_for_event(changed, self._look_seconds)
        finally:
            unsubscribe()

    async def look(self) -> None:
        """Post the requests that have not been posted yet, unless their incident is snoozed or silenced.

        If Slack rejects a message for a reason other than its content, posting pauses for as long as Slack asks. If
        Slack does not specify a delay, the pause doubles with each rejection.
        """
        if time.monotonic() < self._resume_at:
            return
        now, waited, self._wait_seconds = datetime.now(UTC), self._wait_seconds, 0.0
        try:
            await self._ask(now)
            await self._escalations.post(now)
            await post_conclusions(self._database, self._slack, self._page, now, self._message_text)
            await post_coordination(self._database, self._slack, self._page, now)
        except SlackRefused as refusal:
            self._wait_seconds = refusal.wait_seconds or min(max(2 * waited, self._pause_seconds), self._look_seconds)
            self._resume_at = time.monotonic() + self._wait_seconds
            self.trouble = str(refusal)
            log.warning("reason=<%s>, wait_seconds=<%g> | Slack rejected a message", refusal, self._wait_seconds)
        else:
            self.trouble = next((reason for _, reason in self._rejected.values()), "")

    async def _ask(self, now: datetime) -> None:
        self._rejected = {name: each for name, each in self._rejected.items() if each[0] > time.monotonic()}
        pause_seconds = 0.0
        options = [(option, request) for request in await self._pending() for option in request.options]
        for asked, request in options:
            key = _POSTED.of(asked.incident_id, asked.plan, asked.disagreement_key)
            async with self._database.read() as unit:
                last = await unit.values.get(key)
                if key.name in self._rejected or (last and last.requested_at in (None, asked.requested_at)):
                    continue
                if await is_held_back(unit, asked.incident_id, now) or await _is_quiet_demo(unit, asked):
                    continue
            await asyncio.sleep(pause_seconds)
            pause_seconds = self._pause_seconds
            try:
                posted = await self._slack.post(await self._message(asked, request))
            except SlackRefused as refusal:
                if not refusal.is_about_the_message:
                    raise
                self._rejected[key.name] = time.monotonic() + self._look_seconds, str(refusal)
                log.warning(
                    "incident=<%s>, reason=<%s> | Slack rejected an approval request", asked.incident_id, refusal
                )
                continue
            await retry_during_outage(partial(self._record, key, asked, posted))

    async def _message(self, asked: PendingApproval, request: PendingApproval) -> JsonObject:
        if asked.written_fix:
            return build_proposal_notice(asked, self._page)
        async with self._database.read() as unit:
            incident = await unit.incidents.find(asked.incident_id)
            story = build_page_story(await load_recent_record(unit, incident)) if incident else None
        others = [option for option in request.options if option.plan != asked.plan]
        return build_approval_message(asked, self._page, others, story)

    async def _record(self, key: ValueKey[_PostedRequest], asked: PendingApproval, posted: Posted | None) -> None:
        async with self._database.write() as unit:
            await unit.values.put(key, _PostedRequest(plan=asked.plan, requested_at=asked.requested_at))
            if posted is not None:
                await link_thread(unit, posted, asked.incident_id)


async def _is_quiet_demo(unit: Unit, asked: PendingApproval) -> bool:
    incident = await unit.incidents.find(asked.incident_id)
    return incident is not None and await unit.practice.is_quiet(incident.practice_run)
