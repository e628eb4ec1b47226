"""Adds what Apprise lacks to a Twilio channel: pages that can be answered, and the signature of Twilio's requests."""

import hmac
from base64 import b64encode
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import accumulate, islice
from urllib.parse import urlsplit
from xml.sax.saxutils import escape, quoteattr

from apprise import NotifyBase
from apprise.plugins.twilio import NotifyTwilio, TwilioMessageMode

from incident_commander.core.oncall.phone_numbers import build_phone_number_key
from incident_commander.core.texts.wording import format_as_one_line, format_count

from .message import HOW_TO_RESPOND, ListEntry, ListSummary, Message, ReplyPrompt, shorten_message_text

API_HOST = "api.twilio.com"
ACKNOWLEDGE_KEY, ESCALATE_KEY = "1", "3"
"""The keys are not next to each other, so that a sleepy thumb does not press the wrong one."""
MAX_SUBJECT_CHARACTERS = 120
MAX_NAMED_INCIDENTS = 10
MAX_TEXT_CHARACTERS = 1100
"""The room for subjects and notes in a text message. Twilio accepts 1,600 characters, with the link and instruction."""
MAX_SPOKEN_CHARACTERS = 3000
"""The room for escaped subjects and notes in a call. Twilio accepts 4,000 characters of TwiML."""
RING_SECONDS = 40
KEY_WAIT_SECONDS = 8
_KEYS = f"Press {ACKNOWLEDGE_KEY} to acknowledge, or {ESCALATE_KEY} to escalate."


@dataclass(frozen=True, slots=True)
class TwilioAccount:
    """A Twilio account, with the auth token that signs its requests."""

    sid: str
    token: str = field(repr=False)

    def has_signed(self, url: str, fields: Iterable[tuple[str, str]], signature: str) -> bool:
        """Return whether `signature` is this account's signature of a form that was posted to `url`.

        Like Twilio's own library, this accepts a signature of the URL with or without its port.
        """
        parts, form = urlsplit(url), "".join(name + value for name, value in sorted(set(fields)))
        address = parts.netloc.rpartition("@")[2]
        host = address.rpartition(":")[0] if parts.port else address
        port = parts.port or (443 if parts.scheme == "https" else 80)
        urls = (parts._replace(netloc=netloc).geturl() for netloc in (host, f"{host}:{port}"))
        expected = (b64encode(hmac.digest(self.token.encode(), (each + form).encode(), "sha1")) for each in urls)
        return any(hmac.compare_digest(each, signature.encode()) for each in expected)


@dataclass(frozen=True, slots=True)
class TwilioLogin:
    """The credentials for requests to Twilio. `user` is the SID of the account or of an API key."""

    account_sid: str
    user: str
    secret: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class TwilioLine:
    """The account and the recipients of a `twilio://` URL.

    Attributes:
        account: None if the URL has an API key, because Twilio signs its requests with the account's auth token.
        numbers: The recipients as Twilio writes them, such as `+14155550123` or `whatsapp:+14155550123`.
        sender: The Twilio number or the short code that sends the messages.
    """

    account: TwilioAccount | None
    numbers: tuple[str, ...]
    is_call: bool
    sender: str
    login: TwilioLogin

    def format_entries(self, entries: Iterable[ListEntry]) -> tuple[str, ...]:
        """Return a line for each of the first entries for which a text or a call has room."""
        short = [_format_entry(entry) for entry in islice(entries, MAX_NAMED_INCIDENTS)]
        room = MAX_SPOKEN_CHARACTERS if self.is_call else MAX_TEXT_CHARACTERS
        lengths = accumulate(len(escape(each) if self.is_call else each) for each in short)
        return tuple(each for each, length in zip(short, lengths, strict=True) if length <= room)

    def has_room(self, listing: ListSummary) -> bool:
        """Return whether a list can be sent as one message. A text must name everything, but a call counts the rest."""
        return self.is_call or len(self.format_entries(listing.entries.values())) == len(listing.entries)

    def build_list_fields(self, message: Message, listing: ListSummary) -> dict[str, str]:
        """Return the form fields of the request that sends a list which cannot be answered."""
        lines = [message.subject, *self.format_entries(listing.entries.values())]
        fields = {"StatusCallback": message.report_url} if message.report_url else {}
        if not self.is_call:
            return fields | {"Body": "\n".join(filter(None, (*lines, message.link)))}
        sentences = ["This is Incident Commander", *lines]
        if not message.ending:
            sentences.append(HOW_TO_RESPOND)
        return fields | {"Twiml": build_voice_twiml(" ".join(f"{sentence.rstrip('.')}." for sentence in sentences))}

    def fields(self, message: Message, prompt: ReplyPrompt) -> dict[str, str]:
        """Return the form fields of the request that sends a page which can be answered."""
        lines = [*prompt.subjects, message.note] if message.note else list(prompt.subjects)
        if len(prompt.subjects) > prompt.paged:
            lines.insert(prompt.paged, "Your response will not apply to the following:")
        if prompt.unnamed:
            lines.append(f"Your response will not apply to {format_count(prompt.unnamed, 'other incident')}.")
        lines += _count_updates(message.listing, len(prompt.subjects) + prompt.unnamed)
        if self.is_call:
            twiml = ask_for_key(prompt.keys_url, "This is Incident Commander", *lines)
            return {"Twiml": twiml, "Timeout": str(RING_SECONDS), "StatusCallback": message.report_url}
        lines += (message.link, f"Reply {prompt.code} to acknowledge or ESC {prompt.code} to escalate.")
        return {"Body": "\n".join(filter(None, lines)), "StatusCallback": message.report_url}


def build_twilio_line(service: NotifyBase) -> TwilioLine | None:
    """Return the account and the recipients of an Apprise plugin, or None if it is not the one for Twilio."""
    if not isinstance(service, NotifyTwilio):
        return None
    account = None if service.apikey else TwilioAccount(service.account_sid, service.auth_token)
    numbers = (number if mode == TwilioMessageMode.TEXT else f"whatsapp:{number}" for mode, number in service.targets)
    login = TwilioLogin(service.account_sid, service.apikey or service.account_sid, service.auth_token)
    return TwilioLine(account, tuple(numbers), service.method == "call", service.source, login)


def find_number(numbers: Iterable[str], written: str) -> str | None:
    """Return the one of `numbers` that is a spelling of `written`, or None if there is none."""
    key = compute_address_key(written)
    return next((number for number in numbers if compute_address_key(number) == key), None)


def compute_address_key(address: str) -> str:
    """Return what all spellings of an address share. A number on WhatsApp differs from the same number for texts."""
    service, separator, number = address.rpartition(":")
    return service + separator + build_phone_number_key(number)


def ask_for_key(keys_url: str, *sentences: str) -> str:
    """Return the TwiML that reads sentences twice and waits for a key. Without a key, the call ends."""
    words = " ".join((*(line if line.endswith(":") else f"{line.rstrip('.')}." for line in sentences), _KEYS))
    options = f'action={quoteattr(keys_url)} numDigits="1" finishOnKey="" timeout="{KEY_WAIT_SECONDS}"'
    gather = f'<Gather {options}><Say loop="2">{_as_text(words)}</Say></Gather>'
    return f"<Response>{gather}<Say>This page has not been acknowledged. Goodbye.</Say></Response>"


def build_voice_twiml(words: str) -> str:
    """Return the TwiML that says something and ends the call."""
    return f"<Response><Say>{_as_text(words)}</Say></Response>"


def build_sms_twiml(words: str) -> str:
    """Return the TwiML that answers a text message, or that sends nothing if `words` is empty."""
    return f"<Response><Message>{_as_text(words)}</Message></Response>" if words else "<Response/>"


def _format_entry(entry: ListEntry) -> str:
    subject = shorten_message_text(format_as_one_line(entry.subject), MAX_SUBJECT_CHARACTERS)
    return f"{subject.rstrip('.')}. {entry.note}" if entry.note else subject


def _count_updates(listing: ListSummary | None, mentioned: int) -> list[str]:
    """Return the line that counts the entries of a list which a page has not mentioned, if there are any."""
    others = len(listing.entries) + listing.updates - mentioned if listing else 0
    return [f"You also have {format_count(others, 'update')} online."] if others > 0 else []


def _as_text(words: str) -> str:
    """Escape text for XML, which allows no control characters at all."""
    return escape(format_as_one_line(words, len(words)))
