"""Decides which pages are due for a request for a responder. No acknowledgement, snooze or silence holds them back."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime, timedelta

from incident_commander.core.oncall.notification import Escalation
from incident_commander.core.oncall.responders import ResponderRequest

from ..routes.routing import Chain, Recipient, Routing, list_first_channels
from .escalation import ChainProgress, walk_escalation_chain

ROUNDS = 3
"""How many times a responder is paged through all their contacts before the request counts as unanswered."""
ROUND_WAIT = timedelta(minutes=5)
"""The time between the last page of one round and the next round."""


@dataclass(frozen=True, slots=True)
class AskedResponders:
    """A request, and those of its recipients who can still be reached."""

    request: ResponderRequest
    recipients: tuple[Recipient, ...]

    @classmethod
    def of(cls, request: ResponderRequest, routing: Routing) -> AskedResponders:
        """Look up a request's recipients in the current routes."""
        recipients = (routing.by_name.get(name) or routing.directory.unlisted.get(name) for name in request.recipients)
        return cls(
            request, tuple(recipient for recipient in recipients if recipient is not None and recipient.is_reachable)
        )

    @property
    def audience(self) -> tuple[str, ...]:
        """The channels that get updates: those of the people who have answered, and the shared channels."""
        answered = self.request.answered_by
        return list_first_channels(
            recipient for recipient in self.recipients if recipient.name in answered or not recipient.is_person
        )

    def recipient(self, name: str, channels: Iterable[str]) -> str:
        """Return the recipient who has this name or one of these channels, or an empty string if there is none."""
        own = set(channels)
        with_channel = (recipient.name for recipient in self.recipients if not own.isdisjoint(recipient.channels))
        return name if name in self.request.people else next(with_channel, "")


def compute_responder_progress(asked: AskedResponders, escalation: Escalation, now: datetime) -> ChainProgress | None:
    """Return the pages that a waiting request should have sent by `now`, or None if its last round has ended.

    A request that has only shared channels is sent once, and never ends as unanswered.
    """
    if not asked.request.people:
        return walk_escalation_chain(Chain((asked.recipients,), (ROUND_WAIT,), 1), escalation.pages, now, urgent=True)
    if not asked.recipients:  # they may get a channel again
        progress, longest = ChainProgress(now), ROUNDS * ROUND_WAIT
        return None if progress.has_come(escalation.started_at + longest, longest) else progress
    # The request ends when one more round would begin, so that there is time to answer the last one.
    progress = walk_escalation_chain(
        Chain((asked.recipients,), (ROUND_WAIT,), ROUNDS + 1), escalation.pages, now, urgent=True
    )
    return None if any(page.step >= ROUNDS for page in progress.owed) else progress
