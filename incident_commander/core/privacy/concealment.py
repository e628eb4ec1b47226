"""Removes the log lines, diffs and model's text that the current reader may not see.

The store applies this to the events, summaries and pins that it reads, so every route, tool and page inherits it. Data
from elsewhere needs a call of `conceal_quotations`. So does a cache that readers share, which must be filled with
full access. Fields keep their types, and a changed event no longer matches its hash.

Who may read a quotation follows from its mark, whatever the sentence around it says. The parser in `quotations.py`
finds those that have no mark, as in the events of earlier versions. It can hide more than the marks do, but never less.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial, reduce

from cachetools import LRUCache
from pydantic import BaseModel, JsonValue

from ..base import JsonObject
from ..diagnosis.memory import Memory
from ..diagnosis.risk import Risk
from ..diagnosis.telemetry_summary import Item, TelemetrySummary
from ..event import INSTALLATION, Event
from ..incident import Incident
from ..llm.model_text import conceal_model_text
from ..marks import TextMark, select_marks
from .log_access import LogAccess, get_current_log_access, may_read_logs_of
from .masking import walk_texts
from .quotations import HIDDEN, Quotation, find_quotations, hide_quotations

_WRITTEN_BY_OTHERS = (
    "alert", "incident.declared", "incident.noted", "incident.edited", "hint.", "responder.", "report.edited",
    "role.set", "call.set",
)  # fmt: skip
"""The kinds of event that hold only the words of people and of monitoring tools."""
_WITHOUT_QUOTATIONS = frozenset(("command", "gaps", "provenance", "usage", "labels", "action", "undo", "checks"))
"""The fields whose quotation marks never enclose a log line or a diff."""
_CONCLUDING_RULE = "fails_by_itself"
"""The evidence rule that states a conclusion from the logs, and none of their words."""
_MAX_OPENING_WORDS = 6
"""The number of words by which a finding is recognised where it is repeated, also if it was shortened there."""
_MAX_OPENING_CHARACTERS = 40
"""The same for a quotation."""
_MIN_REPEATED_LETTERS = 4
"""A shorter start of a quotation reveals nothing, and is often the end of an unrelated word."""
_BETWEEN_WORDS = r"(?:&(?:amp|lt|gt);|[\W_])++"
"""What may separate two words, also after a text was escaped for Markdown."""
_DECORATION = re.compile(r'&(?:amp|lt|gt);|[^\w"…]|_')
"""What may differ between a quotation and its repetition in a message or a postmortem."""


@dataclass(frozen=True, slots=True)
class _Findings:
    """What the diagnoses tell about the texts that repeat their findings, such as messages and postmortems.

    Attributes:
        readable: The quotations that come from the reader's own services.
        unquoted: Patterns for the start of the hidden findings that give a log's words without quotation marks.
        hidden: The quotations that their marks do not allow the reader to see.
    """

    readable: frozenset[str] = frozenset()
    unquoted: frozenset[str] = frozenset()
    hidden: frozenset[str] = frozenset()


_findings_by_event: LRUCache[tuple[str, LogAccess], _Findings] = LRUCache(512)
_concealed_events: LRUCache[tuple[str, LogAccess, _Findings, bool], Event] = LRUCache(2048)


def conceal_events(
    events: Sequence[Event], diagnoses: Iterable[Event] = (), *, in_plans: bool = False
) -> tuple[Event, ...]:
    """Return events of real incidents as the current reader may see them.

    Args:
        diagnoses: Further diagnoses whose findings these events may repeat.
        in_plans: Whether to change plans too, which changes their digests. A page never shows what a plan quotes.
    """
    access = get_current_log_access()
    if access is None:
        return tuple(events)
    findings = _merge_findings(_read_findings(event) for event in (*events, *diagnoses))
    shown = []
    for event in events:
        key = event.hash, access, findings, in_plans
        if (concealed := _concealed_events.get(key)) is None:
            concealed = _concealed_events[key] = _conceal_event(event, findings, in_plans)
        shown.append(concealed)
    return tuple(shown)


def conceal_quotations[M: BaseModel](value: M) -> M:
    """Return a value about real systems, such as a risk or a certificate, without the quotations that are hidden."""
    if get_current_log_access() is None:
        return value
    whole = value.model_dump(mode="json")
    findings = _collect_findings(whole, _select_hidden(select_marks(walk_texts(whole))))
    shown = _conceal_json(whole, None, findings, in_plans=True)
    return value if shown == whole else value.model_validate(shown)


def conceal_repeated_findings(texts: Iterable[str], diagnoses: Sequence[Event]) -> list[str]:
    """Return finished texts without what they repeat of the hidden findings. Other quotations, as of alerts, stay."""
    hidden = _collect_openings(diagnoses) - _collect_openings(conceal_events(diagnoses))
    findings = _merge_findings(map(_read_findings, diagnoses))

    def is_readable(quotation: Quotation) -> bool:
        if quotation.names_source:
            return _is_readable(quotation, None)
        opening = _read_opening(quotation)
        return not any(whole.startswith(opening) for whole in hidden)

    return [_hide_findings(text, findings, is_readable) for text in texts]


def conceal_risk[R: Risk](risk: R) -> R:
    """Return a risk as the current reader may see it. Only a defect can quote a log."""
    return conceal_quotations(risk) if risk.defect else risk


def conceal_incident(incident: Incident) -> Incident:
    """Return an incident as the current reader may see it. Only the fix of a risk has texts from an analysis."""
    return conceal_quotations(incident) if incident.risk else incident


def conceal_memory(memory: Memory) -> Memory:
    """Return a past incident as the current reader may see it. Its learnings can repeat any finding of a diagnosis."""
    past = memory.remembered
    if get_current_log_access() is None or past.world != "live":
        return memory
    return memory.updated({"remembered": past.updated({"outcome": past.outcome.updated({"learnings": ""})})})


def conceal_summary(summary: TelemetrySummary) -> TelemetrySummary:
    """Return the summary of a real incident's telemetry as the current reader may see it."""
    if get_current_log_access() is None:
        return summary
    items = tuple(filter(None, map(conceal_item, summary.items)))
    shown = {item.id for item in items}
    return summary.updated(
        {
            "items": items,
            "clues": tuple(key for key in summary.clues if key in shown),
            "queried": tuple(key for key in summary.queried if key in shown),
        }
    )


def conceal_item(item: Item) -> Item | None:
    """Return an item of a summary as the current reader may see it, or None if it consists of hidden log lines."""
    if item.kind == "metric":
        return item
    if item.kind == "log":
        return item if may_read_logs_of(item.service) else None
    return item.updated({"text": _conceal_text(item.text, item.service, _Findings())})


def _conceal_event(event: Event, findings: _Findings, in_plans: bool) -> Event:
    is_setting = event.incident_id == INSTALLATION and not event.kind.startswith("risk.")
    if is_setting or event.kind.startswith(_WRITTEN_BY_OTHERS):
        return event
    payload = _conceal_json(conceal_model_text(event), None, findings, in_plans=in_plans)
    return event.updated({"payload": payload})


def _conceal_json(value: JsonValue, owner: str | None, findings: _Findings, *, in_plans: bool) -> JsonValue:
    """Hide the quotations in all texts of a document. `owner` is the service that the enclosing object is about."""
    if isinstance(value, str):
        return _conceal_text(value, owner, findings)
    if isinstance(value, list):
        return [_conceal_json(item, owner, findings, in_plans=in_plans) for item in value]
    if not isinstance(value, dict) or ("rationale" in value and "checks" in value and not in_plans):
        return value
    shown: JsonObject = {}
    for name, field in value.items():
        is_kept = name in _WITHOUT_QUOTATIONS
        shown[name] = field if is_kept else _conceal_json(field, _find_owner(value), findings, in_plans=in_plans)
    return shown


def _conceal_text(text: str, owner: str | None, findings: _Findings) -> str:
    if " " not in text:
        return text
    return _hide_findings(text, findings, partial(_is_readable, owner=owner, known=findings.readable))


def _hide_findings(text: str, findings: _Findings, is_readable: Callable[[Quotation], bool]) -> str:
    for opening in findings.unquoted:
        text = re.sub(f"{opening}.*", HIDDEN, text, flags=re.IGNORECASE)
    return "\n".join(_hide_marked(hide_quotations(line, is_readable), findings.hidden) for line in text.split("\n"))


def _hide_marked(line: str, hidden: frozenset[str]) -> str:
    """Hide these quotations. If a line has one that was escaped or shortened, its end is unknown, so all is hidden."""
    for quotation in sorted(hidden, key=len, reverse=True):
        line = line.replace(quotation, f'"{HIDDEN}"')
    letters = _DECORATION.sub("", line) if hidden else ""
    return HIDDEN if any(_repeats(letters, _DECORATION.sub("", quotation)) for quotation in hidden) else line


def _repeats(letters: str, quotation: str) -> bool:
    """Return whether the letters of a line include those of a quotation, or its first ones and then an ellipsis."""
    shortened = (f"{quotation[:end]}…" for end in range(_MIN_REPEATED_LETTERS, len(quotation)))
    return quotation in letters or ("…" in letters and any(start in letters for start in shortened))


def _is_readable(quotation: Quotation, owner: str | None, known: frozenset[str] = frozenset()) -> bool:
    """Return whether a quotation is known to come from one of the reader's services."""
    if quotation.names_source:
        return any(map(quotation.was_logged_by, get_current_log_access() or ()))
    if quotation.text in known:
        return True
    if owner is None or not may_read_logs_of(owner):
        return False
    # The evidence about one service may describe another.
    return quotation.is_of_commit or quotation.follows_name(owner.lower())


def _collect_openings(events: Iterable[Event]) -> set[str]:
    lines = (line for event in events for text in walk_texts(event.payload) for line in text.split("\n"))
    return {_read_opening(quotation) for line in lines for quotation in find_quotations(line)}


def _read_opening(quotation: Quotation) -> str:
    """Return the start of a quotation, up to the point at which it may have been shortened."""
    return quotation.text[:_MAX_OPENING_CHARACTERS].partition("…")[0]


def _find_owner(fields: JsonObject) -> str | None:
    service = fields.get("service")
    return service if isinstance(service, str) else None


def _read_findings(event: Event) -> _Findings:
    hidden = _select_hidden(event.marks or ())
    if event.kind != "diagnosis.made":
        return _Findings(hidden=hidden)
    key = event.hash, get_current_log_access()
    if (findings := _findings_by_event.get(key)) is None:
        findings = _findings_by_event[key] = _collect_findings(event.payload, hidden.union(_list_unmarked(event)))
    return findings


def _select_hidden(marks: Sequence[TextMark]) -> frozenset[str]:
    """Return the marked quotations that none of the reader's services has logged."""
    own = {mark.text for mark in marks if may_read_logs_of(mark.source)}
    return frozenset(mark.text for mark in marks if mark.source and mark.text not in own)


def _list_unmarked(diagnosis: Event) -> Iterator[str]:
    """Yield the quotations of unknown origin in a diagnosis with marks. They may be the log lines of any service."""
    marked = sorted((mark.text for mark in diagnosis.marks or () if mark.kind == "quotation"), key=len, reverse=True)
    for finding in _walk_findings(diagnosis.payload) if diagnosis.marks is not None else ():
        rest = reduce(lambda what, quotation: what.replace(quotation, ""), marked, str(finding["what"]))
        yield from (found.text for found in find_quotations(rest) if not (found.names_source or found.is_of_commit))


def _collect_findings(document: JsonValue, hidden: frozenset[str]) -> _Findings:
    readable, unquoted = set[str](), set[str]()
    for finding in _walk_findings(document):
        what, owner = str(finding["what"]), _find_owner(finding)
        quotations = list(find_quotations(what))
        readable.update(quotation.text for quotation in quotations if _is_readable(quotation, owner))
        is_from_log = finding.get("signal") == "logs" and finding.get("rule") != _CONCLUDING_RULE
        is_unquoted_log = is_from_log and not may_read_logs_of(owner) and not _is_quoted(quotations)
        words = re.findall(r"[^\W_]+", what)[:_MAX_OPENING_WORDS]
        if words and (is_unquoted_log or finding.get("signal") == "model"):
            unquoted.add(_BETWEEN_WORDS.join(words))
    return _Findings(frozenset(readable), frozenset(unquoted), hidden)


def _is_quoted(quotations: Sequence[Quotation]) -> bool:
    """Return whether a finding in the logs is our own sentence, in which the log's words are in quotation marks."""
    return any(quotation.names_source or quotation.lead.endswith(" was ") for quotation in quotations[:1])


def _walk_findings(document: JsonValue) -> Iterator[JsonObject]:
    """Yield the evidence and the defects in a document."""
    if isinstance(document, dict):
        if "what" in document:
            yield document
        document = list(document.values())
    if isinstance(document, list):
        for part in document:
            yield from _walk_findings(part)


def _merge_findings(parts: Iterable[_Findings]) -> _Findings:
    readable, unquoted, hidden = set[str](), set[str](), set[str]()
    for part in parts:
        readable |= part.readable
        unquoted |= part.unquoted
        hidden |= part.hidden
    return _Findings(frozenset(readable), frozenset(unquoted), frozenset(hidden))
