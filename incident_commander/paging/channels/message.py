"""Defines notification messages, and adapts their text to push services, SMS and voice calls."""

import re
from dataclasses import dataclass, replace

from apprise import NotifyBase
from apprise.common import OverflowMode

from ...domain.alert import Severity

SMS_CHARACTERS = 500
"""A service is treated like SMS if its length limit is at most this many characters.

If a message is too long for such a service, only the subject and one link are sent.
"""
_SHORTEST_SUBJECT = 40
COMMAND = "Command: "
"""The prefix of a body line that contains a shell command. The line is sent unchanged or replaced with NO_COMMAND."""
NO_COMMAND = "The command is on the incident's page."
_COMMAND_LINE = re.compile(f"^{COMMAND}.*", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Message:
    """A message to a channel.

    Attributes:
        urgent: Whether the message may wake people. Other messages have at most medium priority.
        ending: Whether the message announces the end of an incident. If so, it closes the pager's incident.
        key: The incident key, which all messages about an incident share. It is empty for a standalone message.
        acknowledging: Whether the message only acknowledges the pager's incident.
        footer: A last line that is preserved when the body is shortened.
        link: The most important URL, for channels that have room only for the subject and a link.
    """

    subject: str
    body: str
    severity: Severity
    urgent: bool = True
    ending: bool = False
    key: str = ""
    acknowledging: bool = False
    footer: str = ""
    link: str = ""


def fitted(message: Message, service: NotifyBase) -> tuple[str, str]:
    """Return the title and body, shortened to fit the service.

    Otherwise, the service would reject or truncate a long message, and the links would be lost.
    """
    subject = message.subject
    if getattr(service, "method", None) == "call":
        return subject, "This is Incident Commander. Use the link in your messages to acknowledge."
    whole = "\n".join(part for part in (message.body, message.footer) if part)
    # A service without titles gets the subject as the first line of the body.
    room = service.body_maxlen - (0 if service.title_maxlen else len(subject) + 2)
    if len(whole) > room and (shorter := _COMMAND_LINE.sub(NO_COMMAND, message.body)) != message.body:
        return fitted(replace(message, body=shorter), service)
    if len(whole) <= room or service.overflow_mode == OverflowMode.SPLIT:
        return subject, whole
    if service.body_maxlen <= SMS_CHARACTERS:
        line = _cut(subject, max(_SHORTEST_SUBJECT, service.body_maxlen - len(message.link) - 1))
        return "", f"{line}\n{message.link}".strip()
    end = message.footer or (message.link and f"More: {message.link}")
    start = message.body[: max(0, room - len(end) - len("\n...\n"))]
    return subject, f"{start.rpartition(chr(10))[0] or start}\n...\n{end}".strip()


def _cut(text: str, most: int) -> str:
    return text if len(text) <= most else f"{text[: most - 3]}..."
