"""Sends updates about demo incidents to every configured channel and records each channel's result."""

import asyncio
from collections.abc import Sequence

from incident_commander.core.event import Update

from .channel import TIMEOUT_SECONDS, Message, create_channels


class AppriseNotifier:
    """Sends updates to every configured channel at once. Implements the Notifier port.

    Args:
        urls: Apprise URLs. If there are no URLs, updates appear only on the timeline, with an empty `delivered_to`.

    Raises:
        BadChannel: Apprise does not support a URL.
    """

    def __init__(self, urls: Sequence[str], timeout_seconds: float = TIMEOUT_SECONDS) -> None:
        self._channels = create_channels(urls, "correct IC_NOTIFY_URLS", timeout_seconds)

    async def send(self, update: Update) -> Update:
        """Send an update, and return it with the list of successful channels and the errors from failed channels.

        This method never raises.
        """
        message = Message(update.subject, update.body, severity="low")
        failures = await asyncio.gather(*(channel.send(message) for channel in self._channels))
        answers = [(channel.name, failure) for channel, failure in zip(self._channels, failures, strict=True)]
        return update.model_copy(
            update={
                "delivered_to": tuple(name for name, failure in answers if not failure),
                "failures": tuple(f"{name}: {failure}" for name, failure in answers if failure),
            }
        )
