"""Stores the text and the review of a written fix in the ledger, and finds them again."""

from ..base import Digest
from ..event import Event, NewEvent
from ..fixes.possible_fixes import FixRefused
from ..fixes.written import WrittenFix, WrittenFixReview
from ..privacy.redaction import redact_secrets
from ..record import IncidentRecord
from . import Database, Unit


async def store_written_fix(database: Database, fix: WrittenFix, review: WrittenFixReview | None = None) -> None:
    """Record a text, which a rehearsal can then refer to, and its review if it has one. This can be repeated.

    Raises:
        FixRefused: Masking would change the text, so that a reviewer could not be shown what runs.
    """
    if redact_secrets(fix.text) != fix.text:
        raise FixRefused("the text contains something that looks like a secret")
    digest = fix.content_digest()
    written = NewEvent(
        key=_build_key(digest),
        incident_id=fix.incident_id,
        kind="fix.written",
        actor="diagnosis",
        clock="wall",
        occurred_at=database.now(),
        payload=fix.model_dump(mode="json"),
    )
    async with database.write() as unit:
        await unit.ledger.append_once(written)
        if review is not None:
            key, payload = f"reviewed/{review.content_digest()}", review.model_dump(mode="json")
            await unit.ledger.append_once(written.updated({"key": key, "kind": "fix.reviewed", "payload": payload}))


async def read_written_fix(unit: Unit, digest: Digest) -> WrittenFix | None:
    """Return the fix with a digest. It is None if its text is missing, hidden from the reader, or not as it was."""
    return _verify_text(await unit.ledger.get(_build_key(digest)), digest)


def find_reviewed_fix(record: IncidentRecord, digest: Digest) -> tuple[WrittenFix, WrittenFixReview] | None:
    """Return a fix of an incident with its newest review, unless either is missing or hidden from the reader.

    If a model writes a remembered text again, the review with its history and its earlier warnings stays.
    """
    written = next((event for event in record.of_kind("fix.written") if event.key == _build_key(digest)), None)
    reviews = sorted(
        (event for event in record.of_kind("fix.reviewed") if event.payload["fix"] == digest),
        key=lambda event: event.payload["number"] is None,
    )
    fix = _verify_text(written, digest)
    return (fix, WrittenFixReview.model_validate(reviews[-1].payload)) if fix and reviews else None


def _build_key(digest: Digest) -> str:
    return f"written/{digest}"


def _verify_text(event: Event | None, digest: Digest) -> WrittenFix | None:
    fix = WrittenFix.model_validate(event.payload) if event and event.payload else None
    return fix if fix and fix.content_digest() == digest else None
