"""Sends messages to one Apprise URL, with a priority that matches each message's severity."""

import asyncio
import logging
import re
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from hashlib import sha256
from urllib.parse import quote, urlsplit

import requests
from apprise import Apprise, AppriseAsset, AppriseResultStatus, NotifyBase, NotifyFormat, NotifyType
from apprise.common import OverflowMode
from apprise.plugins.email import NotifyEmail
from apprise.plugins.pushover import NotifyPushover, PushoverPriority

from incident_commander.core.alert import Severity

from .answers import observe_delivery
from .connection_checks import ConnectionCheck, check_channel_connection
from .followups import build_followup_request, compute_pushover_tag
from .message import COMMAND, LINK, NO_COMMAND, fit_message_to_service, fits_one_message
from .message import Message as Message
from .observed_plugins import instrument_apprise_plugin
from .twilio import TwilioLine, build_twilio_line

TIMEOUT_SECONDS = 10.0
"""The timeout for sending to a channel, after which the message counts as undelivered."""

PUSHOVER_REPEAT_SECONDS = 60
"""How often Pushover repeats a critical page. It stops after 50 repeats."""

_THREADS = 16
_MAX_PAUSE_SECONDS = 1.2
_TYPES: Mapping[Severity, NotifyType] = {
    "critical": NotifyType.FAILURE,
    "high": NotifyType.FAILURE,
    "medium": NotifyType.WARNING,
    "low": NotifyType.INFO,
}
_PUSHOVER = ("priority", {"critical": "emergency", "high": "high", "medium": "normal", "low": "low"})
_NTFY = ("priority", {"critical": "max", "high": "high", "medium": "default", "low": "low"})
# Apprise's names for Opsgenie priorities are reversed: its "emergency" is P5, the lowest. The numbers are right.
_OPSGENIE = ("priority", {"critical": "p1", "high": "p2", "medium": "p3", "low": "p5"})
_PAGERDUTY = ("severity", {"critical": "critical", "high": "error", "medium": "warning", "low": "info"})
_PRIORITIES: Mapping[str, tuple[str, Mapping[str, str]]] = {
    "pover": _PUSHOVER,
    "ntfy": _NTFY,
    "ntfys": _NTFY,
    "opsgenie": _OPSGENIE,
    "jira": _OPSGENIE,
    "pagerduty": _PAGERDUTY,
}
"""Maps each URL scheme to its priority parameter and to that parameter's value for each severity."""
_KEYS: Mapping[str, tuple[str, str]] = {
    "pagerduty": ("dedup", "map"),
    "opsgenie": ("alias", "new"),
    "jira": ("alias", "new"),
}
"""The paging services that track incidents, by URL scheme.

Each entry has the URL parameter that carries the incident key, and the Apprise action for a message.
Opsgenie and Jira add a new alert to the open one with the same alias.
"""
_PAGERDUTY_OVERRIDE = re.compile(r"(?<=[?&])(?:dedup|action)=[^&]*&?", re.IGNORECASE)
"""The URL parameters that would give all incidents one key, or resolve them instead of paging."""
_SHOWS_MARKDOWN = frozenset({"discord", "mmost", "mmosts"})
"""The services that interpret plain text as Markdown. Apprise sends them the text without escaping it."""
_NEEDS_LINK_MARKUP = frozenset({"workflow", "workflows"})
"""The services in which a web address is a link only if it is written as a Markdown link."""
_MENTION = re.compile(r"(?<![\w.])@(?=\w)")
_MARKDOWN = re.compile(r"([\\`*_~|\[\]<>#])")


class BadChannel(ValueError):
    """Apprise does not support a notification URL. The message includes only the scheme, because the rest is secret."""


class Channel:
    """Sends messages to one apprise URL.

    Args:
        number: The URL's position in its list. This number is used in the channel's name if the URL's host might be a
            secret.

    Attributes:
        person: The person who owns the channel, or an empty string for a shared channel.
        is_later_contact: Whether the channel is used only if the person does not respond on their first channels.
        checksum: Tells the channel from another one that had its name. It is too short to reveal the URL.
        template: The name of the channel template that the channel was made from, if any.
        twilio: The account and the recipients of a Twilio channel, or None for any other channel.

    Raises:
        BadChannel: Apprise does not support the URL.
    """

    checksum = ""
    template = ""
    twilio: TwilioLine | None = None

    def __init__(self, url: str, number: int = 1, timeout_seconds: float = TIMEOUT_SECONDS) -> None:
        silence_apprise()
        self.checksum = sha256(url.encode()).hexdigest()[:4]
        self._schema = urlsplit(url).scheme.lower()
        if self._schema == "pagerduty":
            url = _PAGERDUTY_OVERRIDE.sub("", url)
        self._url = url
        self._timeout_seconds = timeout_seconds
        plain = _made(url)
        if not plain:
            raise BadChannel(f"(schema {self._schema or 'none'!r}) is not supported by apprise")
        self.name = _name(self._schema, number, plain)
        self._apprise: dict[str, Apprise] = {"": plain}
        self.person, self.is_later_contact = "", False
        # Apprise's own few threads are shared by all channels, so channels that hang would hold up the others.
        self._threads = ThreadPoolExecutor(_THREADS, "notify")
        self._plugin = plain[0]
        self.twilio = build_twilio_line(self._plugin)
        # Apprise's own conversion to Markdown would put backslashes into links.
        self._takes_markdown = self._plugin.resolve_format(NotifyFormat.TEXT) == NotifyFormat.MARKDOWN
        self._shows_markdown = self._takes_markdown or self._schema in _SHOWS_MARKDOWN

    @property
    def is_call(self) -> bool:
        """Whether a message on this channel rings a phone."""
        return self.twilio is not None and self.twilio.is_call

    @property
    def keeps_incidents(self) -> bool:
        """Whether the channel is a paging service that tracks its own incidents.

        Such a channel gets a separate message for each incident.
        """
        return self._schema in _KEYS

    @property
    def acknowledges(self) -> bool:
        """Whether Incident Commander can acknowledge incidents in this channel's pager."""
        return self._schema == "pagerduty"

    def replace_mail_recipient(self, old: str, new: str) -> None:
        """Replace one of the URL's email addresses. Raises BadChannel unless the channel uses a mail server."""
        if not isinstance(self._plugin, NotifyEmail):
            raise BadChannel("this email address can be paged only through a mail server; enter another address")
        self._plugin.targets = [(name, new if address == old else address) for name, address in self._plugin.targets]

    def repeats(self, message: Message) -> bool:
        """Return whether the service repeats a message until an `acknowledging` message with the same key stops it."""
        if self._schema != "pover" or not message.key or message.acknowledging:
            return False
        plugin = self._for(message)[0]
        return isinstance(plugin, NotifyPushover) and plugin.priority == PushoverPriority.EMERGENCY

    def fits(self, message: Message) -> bool:
        """Return whether a list of incidents is within the service's size limit."""
        if self.twilio and message.listing:
            return self.twilio.has_room(message.listing)
        return fits_one_message(self._escaped(message), self._plugin)

    async def probe(self) -> ConnectionCheck:
        """Run the channel checks that do not require sending a message."""
        return await asyncio.get_running_loop().run_in_executor(
            self._threads, check_channel_connection, self._plugin, self._schema
        )

    async def send(self, message: Message) -> str:
        """Send a message, and return an empty string on success or the reason for the failure.

        The reason never contains the channel's URL. It can be a `Refusal` or a `RateLimit`, and a success can be
        `Accepted`.
        """
        fields = {}
        if isinstance(self._plugin, NotifyPushover) and self.repeats(message):
            fields["tags"] = compute_pushover_tag(self._plugin, message)
        if self.twilio and message.prompt:
            # The fields replace Apprise's text. It gets a short one, which it does not split into several requests.
            fields, message = self.twilio.fields(message, message.prompt), Message("", "Page", message.severity)
        elif self.twilio and message.listing:
            fields = self.twilio.build_list_fields(message, message.listing)
            message = Message("", "Page", message.severity)
        elif self.twilio and message.report_url:
            fields["StatusCallback"] = message.report_url
        send = partial(observe_delivery, partial(self._send, message), fields)
        try:
            async with asyncio.timeout(self._timeout_seconds):
                return await asyncio.get_running_loop().run_in_executor(self._threads, send)
        except TimeoutError:
            return f"it did not answer within {self._timeout_seconds:g} s"

    def _send(self, message: Message) -> bool:
        if request := build_followup_request(self._plugin, message):
            try:
                return request().ok
            except requests.RequestException:
                return False  # `observe_delivery` has the reason
        title, body = fit_message_to_service(self._escaped(message), self._plugin)
        result = self._for(message).notify(
            title=title,
            body=body,
            body_format="markdown" if self._takes_markdown else "text",
            notify_type=NotifyType.SUCCESS if message.ending and not message.is_merged else _TYPES[message.severity],
        )
        return result.status == AppriseResultStatus.SUCCESS

    def _escaped(self, message: Message) -> Message:
        is_title_plain = self._takes_markdown and self._plugin.title_maxlen
        return replace(
            message,
            subject=_without_mentions(message.subject) if is_title_plain else self._plain(message.subject),
            body="\n".join(self._line(line) for line in message.body.split("\n")),
            footer=self._plain(message.footer),
            note=self._plain(message.note),
        )

    def _line(self, line: str) -> str:
        """Escape one line of a message's body.

        A shell command that needs escaping is omitted instead, because escaping would change the command.
        """
        if not line.startswith(COMMAND):
            return self._plain(line)
        if _MENTION.search(line) or "`" in line:
            return NO_COMMAND
        return f"{COMMAND}`{line.removeprefix(COMMAND)}`" if self._shows_markdown or self._schema == "slack" else line

    def _plain(self, text: str) -> str:
        """Disable mentions in a text, and escape Markdown for services that interpret it. Links keep working."""
        parts = LINK.split(_without_mentions(text))
        if self._shows_markdown:
            parts[::2] = [_MARKDOWN.sub(r"\\\1", part) for part in parts[::2]]
        if self._schema in _NEEDS_LINK_MARKUP:
            parts[1::2] = [f"[{link}]({link})" for link in parts[1::2]]
        return "".join(parts)

    def _for(self, message: Message) -> Apprise:
        """Return an Apprise instance with the URL parameters for a message.

        A parameter that the configured URL already sets is not overridden.
        """
        wanted: list[tuple[str, str]] = []
        if self._schema in _PRIORITIES:
            name, values = _PRIORITIES[self._schema]
            wanted.append((name, values[self._priority(message)]))
        if self._schema == "pover":
            wanted.append(("interval", str(PUSHOVER_REPEAT_SECONDS)))
        if self._schema in _KEYS:
            name, action = _KEYS[self._schema]
            wanted += [(name, message.key), ("action", action)] if message.key else [("action", action)]
        added = "&".join(f"{name}={quote(value)}" for name, value in wanted if not _sets(self._url, name))
        if not added:
            return self._apprise[""]
        if message.key and self._schema in _KEYS:
            return _made(self._url, added)
        if added not in self._apprise:
            self._apprise[added] = _made(self._url, added)
        return self._apprise[added]

    def _priority(self, message: Message) -> Severity:
        if message.ending:
            return "low"
        # The pager's incident has the severity of ours, even if the newest message is less urgent.
        woken = message.urgent or self.keeps_incidents or message.severity == "low"
        return message.severity if woken else "medium"


def create_channels(urls: Sequence[str], remedy: str, timeout_seconds: float = TIMEOUT_SECONDS) -> tuple[Channel, ...]:
    """Create the channels for a list of URLs, each with a unique name.

    Args:
        remedy: What to do about an invalid URL, such as `correct IC_NOTIFY_URLS`.

    Raises:
        BadChannel: Apprise does not support a URL; the message gives its number.
    """
    found: dict[str, Channel] = {}
    for number, url in enumerate(urls, 1):
        try:
            channel = Channel(url, number, timeout_seconds)
        except BadChannel as error:
            raise BadChannel(
                f"notification URL {number} {error}; compare it with https://appriseit.com/services/ and {remedy}"
            ) from None
        if channel.name in found:
            channel.name = f"{channel.name} ({number})"
        found[channel.name] = channel
    return tuple(found.values())


def silence_apprise() -> None:
    """Disable Apprise's logging, which would print URLs with their secrets. Call this before giving Apprise a URL."""
    logging.getLogger("apprise").disabled = True


def _made(url: str, parameters: str = "") -> Apprise:
    """Return a synchronous Apprise instance for one URL. The instance is empty if the URL is not supported."""
    made = Apprise(asset=AppriseAsset(service_timeout=0, async_mode=False))
    if made.add(f"{url}{'&' if '?' in url else '?'}{parameters}" if parameters else url):
        plugin = made[0]
        # In spite of its name this is the pause between two messages, by default 5.5 s. Instrumenting resets it.
        pause = min(plugin.request_rate_per_sec, _MAX_PAUSE_SECONDS)
        instrument_apprise_plugin(plugin)
        plugin.request_rate_per_sec = pause
        # By default it gives up after 4 s, and a slow receiver would get the same page again and again.
        plugin.socket_read_timeout = max(plugin.socket_read_timeout, TIMEOUT_SECONDS + 1)
        # These URL options would hide a failure, bypass the pause of a failing channel, and cut links.
        plugin.optional, plugin.retry = False, 0
        if plugin.overflow_mode == OverflowMode.TRUNCATE:
            plugin.overflow_mode = OverflowMode.UPSTREAM
    return made


def _sets(url: str, parameter: str) -> bool:
    return re.search(rf"[?&]{parameter}=", url) is not None


def _without_mentions(text: str) -> str:
    return _MENTION.sub("@\N{WORD JOINER}", LINK.sub(lambda link: _MENTION.sub("%40", link[0]), text))


def _name(schema: str, number: int, channel: Apprise) -> str:
    """Return a channel's name: its scheme and host, or its scheme and number if the host may be a token."""
    plugin = channel[0]
    host, port = (plugin.host, plugin.port) if isinstance(plugin, NotifyBase) else (None, None)
    if host and (host == "localhost" or "." in host or ":" in host):
        return f"{schema}://{host}" + (f":{port}" if port else "")
    return f"{schema} ({number})"
