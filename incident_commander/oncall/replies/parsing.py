"""Finds the code and the answer in a text message that a person has typed.

A wrong guess would stop an escalation, so a reply counts only if every word of it is known.
"""

import re
import unicodedata
from collections.abc import Collection, Iterable
from typing import Literal, NamedTuple

from ..channels.message import LINK
from .sent_pages import CODE_DIGITS, Answer
from .vocabulary import load_vocabulary, simplify_text, split_phrases

Subscription = Literal["stop", "start"]

MAX_REPLY_CHARACTERS = 1600
"""Twilio's own limit for a message."""
MAX_SURNAMES = 2
_CODE = re.compile(rf"(?<![0-9])[0-9](?:[ .-]{{0,2}}[0-9]){{{CODE_DIGITS - 1}}}(?![0-9])")
_UNBROKEN_CODE = re.compile(rf"(?<![0-9])[0-9]{{{CODE_DIGITS}}}(?![0-9])")
_INSTRUCTION = re.compile(r"reply\s+([0-9]+)\s+to\s+acknowledge\s+or\s+esc\s+[0-9]+\s+to\s+escalate", re.IGNORECASE)
_SUBJECT = r"\b(?:critical|high|medium|low|test)[,:]"
_QUOTED = re.compile(
    rf"[\"“]{_SUBJECT}[^\"”]*[\"”]|(?:{_SUBJECT}[\s\S]*?)?{_INSTRUCTION.pattern}|^[ \t]*>.*",
    re.MULTILINE | re.IGNORECASE,
)
"""Matches a page in quotation marks, which a phone may have shortened, a whole copy of it, or a quoted line."""
_SIGNED_LINE = re.compile(r"(?:(?P<dash>\s[-~\u2013\u2014]+)|\n)(?P<name>[^\n]+)")
"""Matches a further line, or the rest of a line after a dash."""
_CLAUSE_END = re.compile('[\n\r.,!¡:;"“”„«»*#_~\u2013\u2014\u060c\u06d4\u0964\u3001\u3002]| -+ ')
"""The punctuation that does not change a reply's meaning. A question mark does."""
_BRACKETED = re.compile(r"\(([^()]*)\)")


class TypedReply(NamedTuple):
    """What a person has typed. `code` is empty unless there is exactly one, and `answer` is None if it is unclear."""

    code: str
    answer: Answer | None


def read_reply(body: str, own_names: Iterable[str] = (), other_names: Iterable[str] = ()) -> TypedReply:
    """Read a text message. Letter case, spaces, most punctuation and a quotation of the page are ignored.

    A code that the person has typed acknowledges, alone or with words of assent and a signature. A code that is only
    quoted needs a word such as `ack`, so that a reaction or an automatic reply acknowledges nothing.

    Args:
        own_names: The names with which the sender may sign.
        other_names: The names of their colleagues. A reply that has one may ask for that colleague.
    """
    text = _normalise_characters(body)
    own = LINK.sub(" ", _QUOTED.sub("\n", text))
    code = _UNBROKEN_CODE if _UNBROKEN_CODE.search(own) else _CODE
    typed = {re.sub("[^0-9]", "", digits) for digits in code.findall(own)}
    codes = typed or set(_INSTRUCTION.findall(text))
    names = _spell_names(own_names)
    colleagues = _spell_names(other_names) - names
    unsigned = _SIGNED_LINE.sub(lambda line: "" if _is_signature(line, names, colleagues) else line[0], own.strip())
    words = code.sub(",", unsigned)
    answer = _find_answer(_split_clauses(words), names, has_typed_code=bool(typed))
    return TypedReply(min(codes) if len(codes) == 1 else "", answer)


def read_subscription(body: str, opt_out_type: str = "") -> Subscription | None:
    """Return whether a text message blocks or allows texts from Twilio, or None if it is not such a keyword.

    Args:
        opt_out_type: Twilio's field `OptOutType`, which it sends if the account has its own keywords.
    """
    known, keyword = load_vocabulary(), "".join(_split_clauses(_normalise_characters(body))).replace(" ", "")
    if opt_out_type == "STOP" or keyword in known.opting_out:
        return "stop"
    return "start" if opt_out_type == "START" or keyword in known.opting_in else None


def _normalise_characters(body: str) -> str:
    """Return a text with ASCII digits in place of any script's, and without invisible marks of the text's direction."""
    text = unicodedata.normalize("NFKC", body[:MAX_REPLY_CHARACTERS])[:MAX_REPLY_CHARACTERS]
    visible = (character for character in text if unicodedata.category(character) != "Cf")
    return "".join(str(unicodedata.decimal(character, character)) for character in visible)


def _split_clauses(text: str) -> list[str]:
    parts = _CLAUSE_END.split(_BRACKETED.sub(r",\1,", text))
    return [clause for clause in map(simplify_text, parts) if clause]


def _spell_names(names: Iterable[str]) -> set[str]:
    """Return each name as a person would sign with it, and the given names in it. An address loses its domain."""
    whole = {" ".join(_split_clauses(name.partition("@")[0])) for name in names} - {""}
    return whole | {word for name in whole for word in name.split()}.intersection(load_vocabulary().given_names)


def _is_signature(line: re.Match[str], own_names: set[str], colleagues: set[str]) -> bool:
    """Return whether a line is a given name with capitalised surnames. After a dash, the given name is enough."""
    known = load_vocabulary()
    given_name, *surnames = line["name"].split() or [""]
    if not (surnames or line["dash"]) or len(surnames) > MAX_SURNAMES:
        return False
    if simplify_text(given_name) not in own_names.union(known.given_names):
        return False
    meaningful = colleagues.union(known.escalating, known.escalation_courtesies, known.escalation_reasons)
    return all(_looks_like_name(word) and simplify_text(word) not in meaningful for word in (given_name, *surnames))


def _looks_like_name(word: str) -> bool:
    return word[:1].isupper() and not word.isupper() and simplify_text(word).replace(" ", "").isalpha()


def _find_answer(clauses: list[str], names: Collection[str], *, has_typed_code: bool) -> Answer | None:
    known = load_vocabulary()
    clauses = [known.remove_signatures(clause) for clause in clauses]
    neutral = (*known.agreeing, *known.courtesies, *names)
    assent = _collect_phrases(clauses, (*neutral, *known.acknowledging))
    if assent is not None:
        has_assent = not assent.isdisjoint((*known.acknowledging, *known.agreeing))
        return "acknowledge" if has_typed_code or has_assent else None
    neutral += known.escalation_courtesies
    requests = [clause for clause in clauses if split_phrases(clause, (*neutral, *known.escalation_reasons)) is None]
    return "escalate" if _collect_phrases(requests, (*neutral, *known.escalating)) else None


def _collect_phrases(clauses: Iterable[str], phrases: Collection[str]) -> set[str] | None:
    """Return the phrases of which the clauses consist, or None if one of them has any other word."""
    collected: set[str] = set()
    for clause in clauses:
        if (found := split_phrases(clause, phrases)) is None:
            return None
        collected |= found
    return collected
