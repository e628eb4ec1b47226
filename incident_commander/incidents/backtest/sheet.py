"""Writes and reads the CSV sheet in which people enter what actually happened in each episode."""

import re
import unicodedata
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import get_args

from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.spreadsheet import MAX_SHEET_BYTES, BadSheet, Column, CsvRow, read_sheet, write_sheet
from incident_commander.core.texts.wording import describe_action
from incident_commander.fixes.catalogue import load_catalogue

from .episodes import Episode
from .outcomes import BEFORE_PAGE, NOBODY, EpisodeOutcome, Fix, Rating, match_outcomes
from .report import names_action

MAX_ROWS = 5000

_COLUMNS = (
    Column("incident", ("id",)),
    Column("paged_at", ("paged", "time", "start", "started_at", "began_at"), required=True),
    Column("alert"),
    Column("cause_service", ("service",)),
    Column("cause_kind", ("kind", "fault")),
    Column("fix", ("fixed_by",)),
    Column("fix_service"),
    Column("fixed_at"),
    Column("would_have_done"),
    Column("that_would_be", ("rating",)),
    Column("note", ("notes", "comment")),
)
_NOT_KNOWN = frozenset(("", "unknown", "notknown", "na", "null"))
_NOTHING_WRONG = frozenset((NOBODY, "nobody", "nothing", "falsealarm"))


def build_outcome_sheet(episodes: Sequence[Episode], stated: Sequence[EpisodeOutcome]) -> bytes:
    """Return the CSV sheet, including earlier entries. It omits the diagnosis to avoid biasing the reader."""
    known, unmatched = match_outcomes(episodes, stated)
    rows = []
    for episode, outcome in (
        *((each, known.get(each.name)) for each in episodes),
        *((None, each) for each in unmatched),
    ):
        said = outcome or EpisodeOutcome(source="person")
        proposed = episode.action if episode else None
        action = describe_action(proposed) if proposed else ""
        is_same = not said.rated or (proposed is not None and names_action(said.rated, proposed))
        rows.append(
            (
                *((episode.name, episode.paged_at, episode.title) if episode else (said.episode, said.paged_at, "")),
                *(said.cause_service, " or ".join(said.cause_kinds), said.fix, said.fix_service, said.fixed_at),
                *(action, said.rating if is_same else None, said.note),
            )
        )
    return write_sheet([column.name for column in _COLUMNS], rows)


def parse_outcome_sheet(sheet: bytes) -> tuple[EpisodeOutcome, ...]:
    """Return an outcome for each filled-in row of a sheet. Raises BadSheet with the line and the reason."""
    fixes: dict[str, Fix] = {
        _key(word): name for name, spec in load_catalogue().actions.items() for word in (name, spec.word)
    }
    fixes |= {"none": "none", "nothing": "none", "other": "other"}
    found: list[EpisodeOutcome] = []
    lines: dict[str, int] = {}
    for row in read_sheet(sheet, _COLUMNS):
        outcome = _outcome(row, fixes)
        if not any((outcome.cause_service, outcome.fix, outcome.fixed_at, outcome.rating, outcome.note)):
            continue
        if not outcome.episode and outcome.paged_at is None:
            raise row.problem("paged_at", "is empty; write when the incident began")
        if outcome.episode and lines.setdefault(outcome.episode, row.line) != row.line:
            raise row.problem("incident", f"is in line {lines[outcome.episode]} too; remove one of the two rows")
        found.append(outcome)
        if len(found) > MAX_ROWS:
            raise BadSheet(f"more than {MAX_ROWS:,} rows are filled in; leave out those of other periods", row.line)
    return tuple(found)


def read_backtest_file(path: Path, max_bytes: int = MAX_SHEET_BYTES) -> bytes:
    """Read a file that the user specified. Raises BadSheet if it is unreadable or larger than `max_bytes` bytes."""
    try:
        with path.open("rb") as file:
            raw = file.read(max_bytes + 1)
    except OSError as error:
        raise BadSheet(f"{path} cannot be read: {error.strerror}") from error
    if len(raw) > max_bytes:
        raise BadSheet(f"{path} is larger than {max_bytes // 2**20} MiB; split it")
    return raw


def _outcome(row: CsvRow, fixes: Mapping[str, Fix]) -> EpisodeOutcome:
    kinds: dict[str, FaultKind] = {_key(kind): kind for kind in get_args(FaultKind)}
    ratings: dict[str, Rating] = {rating: rating for rating in get_args(Rating)}
    written = re.split(r"[,;|]|\bor\b", row.text("cause_kind"), flags=re.IGNORECASE)
    cause, paged_at, fixed_at = _service(row, "cause_service"), row.time("paged_at"), row.time("fixed_at")
    said_kinds = tuple(kind for each in written if (kind := _word(row, "cause_kind", each, kinds)))
    if said_kinds and not cause:
        raise row.problem("cause_kind", "has no cause_service; write which service was at fault")
    if paged_at and fixed_at and fixed_at < paged_at - BEFORE_PAGE:
        raise row.problem("fixed_at", "is before the page; a time without a zone is read as UTC")
    return EpisodeOutcome(
        source="person",
        episode=row.text("incident").lower(),
        paged_at=paged_at,
        cause_service=NOBODY if _key(cause) in _NOTHING_WRONG else cause,
        cause_kinds=said_kinds,
        fix=_word(row, "fix", row.text("fix"), fixes),
        fix_service=_service(row, "fix_service"),
        fixed_at=fixed_at,
        rating=_word(row, "that_would_be", row.text("that_would_be"), ratings),
        rated=row.text("would_have_done"),
        note=row.text("note")[:500],
    )


def _service(row: CsvRow, column: str) -> str:
    return "" if _key(row.text(column)) in _NOT_KNOWN else row.text(column)[:200]


def _word[T](row: CsvRow, column: str, written: str, known: Mapping[str, T]) -> T | None:
    key = _key(written)
    if key not in known and key not in _NOT_KNOWN:
        raise row.problem(column, f"is not known; write one of {', '.join(map(str, dict.fromkeys(known.values())))}")
    return known.get(key)


def _key(written: str) -> str:
    return "".join(filter(str.isalnum, unicodedata.normalize("NFKC", written).casefold()))
