"""Defines notification messages, and adapts their text to push services, SMS and voice calls."""

import json
import re
from bisect import bisect_left
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace

from apprise import NotifyBase
from apprise.common import OverflowMode
from apprise.plugins.ntfy import NotifyNtfy
from apprise.plugins.twilio import NotifyTwilio
from apprise.plugins.wechat import NotifyWeChat
from apprise.plugins.wecombot import NotifyWeComBot
from apprise.plugins.workflows import NotifyWorkflows

from incident_commander.core.alert import Severity

SMS_CHARACTERS = 500
"""A service is treated like SMS if its length limit is at most this many characters.

If a message is too long for such a service, only the subject and one link are sent.
"""
MAX_NOTE_CHARACTERS = 200
"""How much of a person's message a text or a call includes."""
HOW_TO_RESPOND = "Open Incident Commander to respond."
"""Ends a call that takes no key press. It mentions no link, because the person may get nothing but calls."""
_MIN_SUBJECT_LENGTH = 40
_MAX_BYTES_BY_SERVICE = {NotifyNtfy: 4095, NotifyWeComBot: 2048, NotifyWeChat: 2048, NotifyWorkflows: 8000}
"""The size limits of the services that count bytes. Apprise knows the other limits, in characters.

ntfy treats 4,096 bytes as an attachment. Teams accepts 28 KB of JSON, in which text can take three times its bytes.
"""
_NTFY_MAX_JSON_BYTES = 7900
"""What the title and the body may take of a request to ntfy, which accepts about 8 KB of JSON."""
LINK = re.compile(r"(https?://(?:[^\s<>\]]|\](?!\())+)")
"""A web address. It ends where HTML or a Markdown link would begin."""
COMMAND = "Command: "
"""The prefix of a body line that contains a shell command. The line is sent unchanged or replaced with NO_COMMAND."""
NO_COMMAND = "The command is on the incident's page."
_COMMAND_LINE = re.compile(f"^{COMMAND}.*", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class ReplyPrompt:
    """What a text message or a call needs so that its recipient can answer it.

    Attributes:
        code: The code that a reply must contain. It is empty for a call.
        subjects: The subjects of the incidents to which an answer applies, and then those of other entries of a list.
            In a list, each subject is followed by its own note.
        paged: The number of incidents that the message pages for.
        unnamed: The number of further incidents for which the page has no room.
    """

    code: str
    subjects: tuple[str, ...]
    paged: int
    unnamed: int
    keys_url: str


@dataclass(frozen=True, slots=True)
class ListEntry:
    """What a text message or a call says about one incident or notice."""

    subject: str
    note: str = ""


@dataclass(frozen=True, slots=True)
class ListSummary:
    """What a text message or a call says about a list that has urgent messages or notes.

    Attributes:
        entries: Each incident (by its ID) or notice with a page, an urgent message or a note, most severe first.
        updates: The number of further entries, which are only counted.
    """

    entries: Mapping[str, ListEntry]
    updates: int


@dataclass(frozen=True, slots=True)
class Message:
    """A message to a channel.

    Attributes:
        urgent: Whether the message may wake people. Other messages have at most medium priority.
        ending: Whether the message announces the end of an incident. If so, it closes the pager's incident.
        key: The incident key, which all messages about an incident share. It is empty for a standalone message.
        acknowledging: Whether the message only acknowledges the pager's incident.
        footer: The line with the acknowledgement link. It is placed before the first line that has another link, and is
            preserved when the body is shortened.
        link: The most important URL, for channels that have room only for the subject and a link.
        note: What a person wrote to the recipient, or the names of other alerts, for channels that leave out the body.
            A list has none, because each of its notes belongs to one entry of `listing`.
        prompt: Set if the message is a page that can be answered through Twilio.
        report_url: Where Twilio sends its delivery report, if it can reach this server.
        listing: Set if the message is a list that has urgent messages or notes.
        is_merged: Whether an incident ends only because it was merged, which is no good news.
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
    prompt: ReplyPrompt | None = None
    report_url: str = ""
    note: str = ""
    listing: ListSummary | None = None
    is_merged: bool = False


def fit_message_to_service(message: Message, service: NotifyBase) -> tuple[str, str]:
    """Return the title and body, shortened to fit the service. A link or a command is either whole or left out.

    Otherwise, the service would reject or truncate a long message, and the links would be lost.
    """
    if _is_call(service):
        note = f"{message.note.rstrip('.')}. " if message.note else ""
        return message.subject, f"This is Incident Commander. {note}{'' if message.ending else HOW_TO_RESPOND}".rstrip()
    title, whole = _title(message, service), _whole(message)
    if _has_room(service, title, whole):
        return title, whole
    if (shorter := _COMMAND_LINE.sub(NO_COMMAND, message.body)) != message.body:
        return fit_message_to_service(replace(message, body=shorter), service)
    if service.overflow_mode == OverflowMode.SPLIT and _find_max_bytes(service) is None:
        return title, whole
    if service.body_maxlen <= SMS_CHARACTERS:
        return "", _short_text(message, service)
    return title, _shorten_body(message, lambda body: _has_room(service, title, body))


def fits_one_message(message: Message, service: NotifyBase) -> bool:
    """Return whether a list of incidents can be sent as one message.

    A call never includes the list, and neither does an SMS about mere updates, so they need not be split.
    """
    is_summary = _is_call(service) or (service.body_maxlen <= SMS_CHARACTERS and message.listing is None)
    return is_summary or _has_room(service, _title(message, service), _whole(message))


def _short_text(message: Message, service: NotifyBase) -> str:
    """Return the subject, the note and the link. Twilio joins the segments of a long text, so its note is not cut."""
    room = max(_MIN_SUBJECT_LENGTH, service.body_maxlen - len(message.link) - 1)
    if isinstance(service, NotifyTwilio):
        lines = [shorten_message_text(message.subject, room), message.note]
    else:
        lines = [shorten_message_text(f"{message.subject}\n{message.note}".strip(), room)]
    return "\n".join(filter(None, (*lines, message.link)))


def _has_room(service: NotifyBase, title: str, body: str) -> bool:
    if isinstance(service, NotifyNtfy):
        if len(json.dumps([title, body])) > _NTFY_MAX_JSON_BYTES:
            return False
    elif not service.title_maxlen or service.overflow_amalgamate_title:
        body = f"# {title}\n{body}"  # the title counts towards the limit of the body
    max_bytes = _find_max_bytes(service)
    return len(body) <= service.body_maxlen if max_bytes is None else len(body.encode()) <= max_bytes


def _find_max_bytes(service: NotifyBase) -> int | None:
    return next((limit for kind, limit in _MAX_BYTES_BY_SERVICE.items() if isinstance(service, kind)), None)


def _is_call(service: NotifyBase) -> bool:
    return getattr(service, "method", None) == "call"


def _title(message: Message, service: NotifyBase) -> str:
    return shorten_message_text(message.subject, service.title_maxlen or service.body_maxlen)


def _whole(message: Message) -> str:
    return _with_footer(message.body, message.footer)


def _with_footer(body: str, footer: str) -> str:
    if not footer or (link := LINK.search(body)) is None:
        return "\n".join(part for part in (body, footer) if part)
    line = body.rfind("\n", 0, link.start()) + 1
    return f"{body[:line]}{footer}\n{body[line:]}"


def _shorten_body(message: Message, has_room: Callable[[str], bool]) -> str:
    """Return as many whole lines as fit beside the link. If the first line is too long, return its beginning."""
    body, more = message.body, f"More: {message.link}" if message.link and not message.footer else ""

    def shown(length: int) -> str:
        start = _start(body, length)
        return _with_footer(f"{start.rpartition(chr(10))[0] or start}\n...\n{more}".strip(), message.footer)

    return shown(bisect_left(range(1, len(body)), True, key=lambda length: not has_room(shown(length))))


def shorten_message_text(text: str, limit: int) -> str:
    """Shorten a text to at most `limit` characters. A link is either whole or left out."""
    return text if len(text) <= limit else f"{_start(text, limit - 3)}..."


def _start(text: str, limit: int) -> str:
    """Return at most `limit` characters from the start of a text, without a link that would be cut."""
    return text[: next((link.start() for link in LINK.finditer(text) if link.start() < limit <= link.end()), limit)]
