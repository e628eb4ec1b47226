"""Pure functions that hash events into the ledger's chain and convert them to and from table columns."""

import hashlib
import json
from collections.abc import Mapping
from datetime import datetime
from typing import NamedTuple

from pydantic import ValidationError
from pydantic_core import to_json, to_jsonable_python
from rfc8785 import CanonicalizationError

from ..base import Digest, IncidentId, Value, encode_canonical_json
from ..event import Event, NewEvent

GENESIS = Digest("0" * 64)
"""The previous hash of the first event."""

StoredFields = dict[str, int | str]
"""An event as table columns."""


class ArchivedRange(NamedTuple):
    """A range of consecutive events that were archived. The next event's previous hash is `last_hash`."""

    first: int
    last: int
    last_hash: Digest


class SignedHead(NamedTuple):
    """The number of events in the ledger and the hash of the last one, with a signature over both."""

    events: int
    last_hash: Digest
    signature: str


class Archived(Value):
    """The payload of `incidents.archived`: an archive file, and the gaps that one transaction left in the ledger.

    Several records may refer to one file. `incidents` are those that the transaction removed completely.
    """

    file: str
    sha256: str
    incidents: tuple[IncidentId, ...]
    gaps: tuple[ArchivedRange, ...]


def build_chained_fields(new: NewEvent, sequence: int, recorded_at: datetime, previous_hash: Digest) -> StoredFields:
    """Return the columns of `new` as the next event of the chain, including its hash.

    Raises:
        rfc8785.CanonicalizationError: the payload holds NaN, an integer beyond 2**53 or a lone surrogate.
    """
    # The keys are in canonical order around the payload, which is so serialised only once.
    before: StoredFields = {
        "actor": new.actor,
        "clock": new.clock,
        "incident_id": new.incident_id,
        "key": new.key,
        "kind": new.kind,
        "occurred_at": to_jsonable_python(new.occurred_at),
    }
    after: StoredFields = {
        "previous_hash": previous_hash,
        "recorded_at": to_jsonable_python(recorded_at),
        "sequence": sequence,
    }
    payload = encode_canonical_json(new.payload)
    digest = hashlib.sha256(to_json(before)[:-1] + b',"payload":' + payload + b"," + to_json(after)[1:]).hexdigest()
    return {**before, **after, "payload": payload.decode(), "hash": digest}


def build_appended_event(new: NewEvent, fields: StoredFields) -> Event:
    """Build the stored event from `new` and its columns, without parsing and validating the payload again."""
    return Event.model_validate({**fields, "payload": {}}).model_copy(update={"payload": new.payload})


def hash_event(event: Event) -> Digest:
    """Return the SHA-256 hash of the canonical JSON of every field except the hash itself."""
    return Digest(hashlib.sha256(encode_canonical_json(event.model_dump(mode="json", exclude={"hash"}))).hexdigest())


def build_seal_message(event_hash: str) -> bytes:
    """Return the message that an event's seal authenticates."""
    return b'{"hash":%b,"ledger":"event"}' % to_json(event_hash)


def build_head_message(events: int, last_hash: str) -> bytes:
    """Return the message that is signed for the ledger's head."""
    return encode_canonical_json({"ledger": "head", "events": events, "last_hash": last_hash})


def to_fields(event: Event) -> StoredFields:
    """Return the columns of an event. Each contains the field's text exactly as it was hashed."""
    fields = event.model_dump(mode="json")
    fields["payload"] = encode_canonical_json(fields["payload"]).decode("utf-8")
    return fields


def read_fields(fields: Mapping[str, object]) -> Event:
    """Read an event from its columns.

    Raises:
        BrokenEvent: the columns do not form a valid event.
    """
    try:
        return Event.model_validate({**fields, "payload": json.loads(str(fields["payload"]))})
    except (ValueError, ValidationError, RecursionError) as error:
        raise BrokenEvent(f"it is not a valid event ({type(error).__name__})") from error


def read_fields_strictly(fields: Mapping[str, object]) -> Event:
    """Read an event and check that its columns have exactly the text that was written. Twice as slow as `read_fields`.

    Raises:
        BrokenEvent: the columns do not form a valid event, or the text differs.
    """
    event = read_fields(fields)
    try:
        rewritten = to_fields(event)
    except (ValueError, CanonicalizationError, RecursionError) as error:
        raise BrokenEvent(f"it is not a valid event ({type(error).__name__})") from error
    changed = sorted(name for name, value in rewritten.items() if fields[name] != value)
    if changed:
        raise BrokenEvent(f"it was changed after it was written ({', '.join(changed)})")
    return event


class BrokenEvent(Exception):
    """A stored event is invalid.

    The message gives the reason, and is worded to follow a prefix such as `event 12: `.
    """
