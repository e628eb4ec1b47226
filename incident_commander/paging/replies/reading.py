"""Finds the code and the answer in a text message that a person has typed."""

import re
import unicodedata
from typing import NamedTuple

from ..channels.message import LINK
from .sent_pages import CODE_DIGITS, Answer

MAX_REPLY_CHARACTERS = 1600
"""Twilio's own limit for a message."""
_CODE = re.compile(rf"(?<![0-9])[0-9](?:[ .-]{{0,2}}[0-9]){{{CODE_DIGITS - 1}}}(?![0-9])")
_UNBROKEN_CODE = re.compile(rf"(?<![0-9])[0-9]{{{CODE_DIGITS}}}(?![0-9])")
_INSTRUCTION = r"reply\s+([0-9]+)\s+to\s+acknowledge\s+or\s+esc\s+[0-9]+\s+to\s+escalate"
_SUBJECT = r"\b(?:critical|high|medium|low|test)[,:]"
_QUOTED = re.compile(rf"[\"“]{_SUBJECT}[\s\S]*[\"”]|(?:{_SUBJECT}[\s\S]*?)?{_INSTRUCTION}|^[ \t]*>.*", re.MULTILINE)
"""Matches a page in quotation marks, which a phone may have shortened, a whole copy of it, or a quoted line."""
_ACKNOWLEDGING = frozenset({"ack", "acked", "acknowledge", "acknowledged"})
_AGREEING = frozenset({"ok", "okay", "yes"})
_OTHER_INTENTIONS = frozenset((
    "no", "nope", "not", "nack", "unack", "cannot", "cant", "dont", "wont", "decline", "reject", "deny", "approve",
    "approved", "resolve", "resolved", "close", "snooze", "stop",
))  # fmt: skip
"""Words which show that the person may not want to acknowledge. A wrong guess would stop the escalation."""


class Reply(NamedTuple):
    """What a person has typed. `code` is empty unless there is exactly one, and `answer` is None if it is unclear."""

    code: str
    answer: Answer | None


def read_reply(body: str) -> Reply:
    """Read a text message. Letter case, spaces, punctuation and a quotation of the page are ignored.

    A code that the person has typed acknowledges, unless their words say otherwise. A code that is only quoted needs
    a word such as `ack`, so that a reaction or an automatic reply acknowledges nothing.
    """
    text = unicodedata.normalize("NFKC", body[:MAX_REPLY_CHARACTERS]).casefold().strip()
    own = LINK.sub(" ", _QUOTED.sub(" ", text))
    typed = {re.sub("[^0-9]", "", each) for each in _UNBROKEN_CODE.findall(own) or _CODE.findall(own)}
    codes = typed or set(re.findall(_INSTRUCTION, text))
    words = set(re.findall(r"[^\W\d_]+", re.sub("['\N{RIGHT SINGLE QUOTATION MARK}]", "", own)))
    return Reply(min(codes) if len(codes) == 1 else "", _answer(words, has_typed_code=bool(typed)))


def _answer(words: set[str], *, has_typed_code: bool) -> Answer | None:
    if any(word == "e" or word.startswith("esc") for word in words):
        return None if words & _ACKNOWLEDGING else "escalate"
    if words & _OTHER_INTENTIONS:
        return None
    return "acknowledge" if has_typed_code or words & (_ACKNOWLEDGING | _AGREEING) else None
