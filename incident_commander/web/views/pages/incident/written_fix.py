"""Builds the review of a patch or a command that a model wrote: its whole text, and what a person needs to judge it."""

from collections.abc import Iterator
from itertools import groupby
from typing import Annotated

from incident_commander.core.base import Digest, Value
from incident_commander.core.fixes.plan import Receipt
from incident_commander.core.fixes.written import BorrowedSource, WrittenFix, WrittenFixReview
from incident_commander.core.hosts import CommandLimits
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store.written_fixes import find_reviewed_fix
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.host_texts import format_root_command_warning
from incident_commander.web.views.local_times import VERBATIM, Verbatim

_HEADINGS = {"patch": "Patch the configuration of {}", "command": "Run a command for {}", "copy": "A command for {}"}
_DIFF_KINDS = {"+": "added", "-": "removed", " ": "unchanged"}
_BORROWED_FROM: dict[BorrowedSource, str] = {
    "log": "also appears in a log line, which anybody who can reach the service may have written.",
    "alert": "also appears in an alert, which can repeat text from anybody who can reach the service.",
    "runbook": "also appears in a runbook page, which anybody who can edit that page may have written.",
}
_ANY_ADDRESS = "Not limited. It can connect to any address."
_BEYOND_LIMITS = (
    "These limits prevent accidents, and are not a sandbox.",
    "It can still change the permissions of its user's other files and, before Linux 6.2, empty them.",
    "The command can still change data in any database or service that it can access.",
)
_NO_LIMITS = "No limits apply when you run it. It has all your rights, and Incident Commander cannot stop or undo it."
_STALE = "This fix was written for an earlier outage. Its IDs and paths may be stale, so check each of them."


class TextPiece(Value):
    """A part of a line. It is borrowed if it also appears in a log line, an alert or a runbook page."""

    text: Verbatim
    is_borrowed: bool


class TextLine(Value):
    """A line of a script or a diff. `label` is its number in a script, or its sign in a diff."""

    kind: str
    label: str
    pieces: tuple[TextPiece, ...]


class BorrowedRow(Value):
    """A borrowed part of the text, and the rest of the sentence that says where else it appears."""

    quote: Verbatim
    explanation: str


class ReviewFact(Value):
    """A topic of the review. `is_risk` draws attention to it, for example because a limit does not apply."""

    name: str
    sentences: tuple[str, ...]
    is_risk: bool = False


class WrittenFixView(Value):
    """The review of a patch, a command or a command to copy.

    Attributes:
        digest: The digest of the text, which an approval must send back. It is empty if the fix is not a written one.
        lines: The whole text. If the reader may not see it, this and all other fields except `digest` are empty.
        doubt: The review's first line, if only log lines point to the target.
        warnings: What code has found in the text.
        rights_warning: Why nothing confines the text, if that is so.
        facts: The user, the limits, the effects, the evidence and the verification.
        advice: What a second request to the model says about the text.
        stale_warning: A warning that the text is remembered from an earlier incident.
        output: A sentence that quotes what it printed when it ran, with secrets masked.
    """

    digest: str = ""
    kind: str = ""
    doubt: str = ""
    heading: str = ""
    place: str = ""
    text: Verbatim = ""
    lines: tuple[TextLine, ...] = ()
    borrowed: tuple[BorrowedRow, ...] = ()
    warnings: tuple[str, ...] = ()
    rights_warning: str = ""
    facts: tuple[ReviewFact, ...] = ()
    advice: Verbatim = ""
    history: Annotated[tuple[str, ...], VERBATIM] = ()
    stale_warning: str = ""
    output: Verbatim = ""


def build_written_fix_view(record: IncidentRecord, digest: Digest | None) -> WrittenFixView:
    """Return the review of the text with a digest. The record must already be redacted for its reader."""
    reviewed = find_reviewed_fix(record, digest) if digest else None
    if reviewed is None:
        return WrittenFixView(digest=digest or "")
    fix, review = reviewed
    doubt = f"Only log lines point to {fix.target}, and they can be forged. No problem was measured in {fix.target}."
    quotes = ((fix.text[mark.start : mark.end], _BORROWED_FROM[mark.source]) for mark in review.borrowed)
    receipts = (Receipt.model_validate(event.payload) for event in reversed(record.of_kind("action.received")))
    return WrittenFixView(
        digest=review.fix,
        kind=fix.kind,
        doubt=doubt if review.rests_on_logs else "",
        heading=_HEADINGS[fix.kind].format(fix.target),
        place=_describe_place(fix),
        text=fix.text,
        lines=tuple(_split_lines(fix, review)),
        borrowed=tuple(BorrowedRow(quote=quote, explanation=source) for quote, source in dict.fromkeys(quotes)),
        warnings=(*_warn_of_other_cause(record, fix, review), *review.warnings),
        rights_warning=_warn_of_rights(fix),
        facts=(*_list_effects(fix, review), *_list_evidence(review)),
        advice=review.advice,
        history=review.history,
        stale_warning=_STALE if review.number is None else "",
        output=next((receipt.output for receipt in receipts if receipt.action.written_fix == digest), ""),
    )


def _warn_of_other_cause(record: IncidentRecord, fix: WrittenFix, review: WrittenFixReview) -> Iterator[str]:
    """Warn if the model no longer supports a remembered copy. For another fix, its approval request does that."""
    standing = record.standing_investigation
    is_revised = standing and standing.is_decided and fix.kind == "copy" and review.number is None
    if standing and is_revised and all(fix.target not in (fault.service, fault.link_to) for fault in standing.faults):
        yield f"The model has investigated again since, and did not name {fix.target} as the cause."


def _describe_place(fix: WrittenFix) -> str:
    if not fix.units:
        return f"A model wrote it. The host is not known, so run it where {fix.target} runs."
    if fix.limits and fix.limits.container:
        return f"A model wrote it for the container {fix.limits.container} on the host {fix.units[0].host}."
    places = text.join_with_and([f"{step.unit} on the host {step.host}" for step in fix.units])
    return f"A model wrote it for {places}."


def _split_lines(fix: WrittenFix, review: WrittenFixReview) -> Iterator[TextLine]:
    whole = fix.text
    borrowed = {position for mark in review.borrowed for position in range(mark.start, mark.end)}
    end = -1
    for number, line in enumerate(whole.split("\n"), start=1):
        end += 1 + len(line)
        if fix.kind != "patch":
            kind, label, content = "script", str(number), line
        elif line.startswith("@@ "):
            kind, label, content = "path", "", line.removeprefix("@@ ")
        else:
            kind, label, content = _DIFF_KINDS[line[0]], line[0], line[1:]
        runs = groupby(range(end - len(content), end), key=lambda position: position in borrowed)
        pieces = (TextPiece(text="".join(whole[at] for at in run), is_borrowed=marked) for marked, run in runs)
        yield TextLine(kind=kind, label=label, pieces=tuple(pieces))


def _warn_of_rights(fix: WrittenFix) -> str:
    if fix.kind == "copy":
        return _NO_LIMITS
    if fix.limits is None or not fix.limits.root_reason:
        return ""
    warning = format_root_command_warning(fix.units[0].host)
    return text.join_sentences(warning, fix.limits.root_reason, "It counts as touching every service on that host.")


def _list_effects(fix: WrittenFix, review: WrittenFixReview) -> Iterator[ReviewFact]:
    """Yield the rights with which a text runs, and what it changes for good. Those of a copy are not known."""
    harms = tuple(warning for warning in review.plan.warnings if warning not in _warn_of_rights(fix))
    if fix.limits is not None:
        yield from _list_limits(fix.limits)
        yield ReviewFact(name="Undo", sentences=harms)
    elif fix.kind == "patch":
        as_root = "The check and the reload or restart run as root, and obey whatever the patched files say."
        appended = (f"The new lines go at the end of {edit.path}." for edit in fix.edits if not edit.before)
        undo = (
            "All files are restored if the service rejects them or cannot load them, or if the verification fails.",
            f"What {fix.target} does while it has the new configuration cannot be undone.",
        )
        yield ReviewFact(name="Rights", sentences=(as_root,))
        yield ReviewFact(name="Effect", sentences=(*appended, *harms))
        yield ReviewFact(name="Undo", sentences=undo)


def _list_limits(limits: CommandLimits) -> Iterator[ReviewFact]:
    inside = " inside the container" if limits.container else ""
    yield ReviewFact(name="Runs as", sentences=(f"The user {limits.user}{inside}.",), is_risk=bool(limits.root_reason))
    killed = f"It is killed after {text.format_duration(limits.seconds)}."
    if limits.root_reason:  # The host may still apply limits, but such a command can get around them.
        yield ReviewFact(name="Files", sentences=("Not limited. It can change any file on the host.",), is_risk=True)
        yield ReviewFact(name="Network", sentences=(_ANY_ADDRESS,), is_risk=True)
        yield ReviewFact(name="Time limit", sentences=(killed, "Processes that it starts can keep running."))
        return
    if limits.folders is None:
        files = f"Not limited. It can write wherever {limits.user} can{inside}."
    else:
        files = f"It can write only in {text.join_with_and([*limits.folders, 'a temporary folder'])}."
    yield ReviewFact(name="Files", sentences=(files,), is_risk=limits.folders is None)
    if limits.addresses is None:
        network = _ANY_ADDRESS
    else:
        network = f"It can connect only to {text.join_with_and(['its own host', *limits.addresses])}."
    yield ReviewFact(name="Network", sentences=(network,), is_risk=limits.addresses is None)
    yield ReviewFact(name="Time limit", sentences=(killed,))
    yield ReviewFact(name="Not limited", sentences=_BEYOND_LIMITS)


def _list_evidence(review: WrittenFixReview) -> Iterator[ReviewFact]:
    yield ReviewFact(name="Measured", sentences=tuple(text.add_full_stop(cited.line) for cited in review.evidence))
    conditions = (text.add_full_stop(text.describe_check_condition(check)) for check in review.plan.checks)
    yield ReviewFact(name="It worked if", sentences=tuple(conditions))
