"""Lets a restored ledger go on under a new key, after the key that sealed it was lost.

No event is changed. Each gets a second seal beside it, so that any change after the restore is detected.
"""

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from sqlalchemy import Connection, delete, insert, select, update

from ..chain import SignedHead, build_head_message, build_seal_message
from ..ledger_key import LedgerKey, is_valid_signature
from ..ledger_verification import SECOND_SEAL_PREFIX, SIGNED_HEAD
from ..tables import EventRow

_EVENTS, _HEAD, _VALUES = (EventRow.metadata.tables[name] for name in ("ledger_events", "ledger_head", "named_values"))
_EVENTS_AT_ONCE = 500


def was_written_with(connection: Connection, key: LedgerKey) -> bool:
    """Return whether a key has signed the ledger's head or sealed its last event. An empty ledger fits any key."""
    last = connection.execute(select(_EVENTS.c.hash, _EVENTS.c.seal).order_by(_EVENTS.c.sequence.desc())).first()
    if last is None or key.has_sealed(build_seal_message(last.hash), last.seal):
        return True
    head = connection.execute(SIGNED_HEAD).first()
    return head is not None and key.has_signed(build_head_message(head.events, head.last_hash), head.signature)


def add_second_seals(connection: Connection, key: LedgerKey, lost_public_key: str | None) -> None:
    """Seal each stored hash and sign the stored head with a new key.

    A broken chain or a missing tail stays detectable. So does a head that the lost key did not sign.

    Args:
        lost_public_key: The public half of the lost key in hex, if it is known.
    """
    connection.execute(delete(_VALUES).where(_VALUES.c.name.startswith(SECOND_SEAL_PREFIX)))
    hashes = connection.scalars(select(_EVENTS.c.hash).distinct().execution_options(yield_per=_EVENTS_AT_ONCE))
    for batch in hashes.partitions():
        seals = [
            {"name": SECOND_SEAL_PREFIX + digest, "document": key.seal(build_seal_message(digest))} for digest in batch
        ]
        connection.execute(insert(_VALUES), seals)
    row = connection.execute(SIGNED_HEAD).first()
    if row is not None and (lost_public_key is None or _has_signed(lost_public_key, SignedHead(*row))):
        connection.execute(update(_HEAD).values(signature=key.sign(build_head_message(row.events, row.last_hash))))


def _has_signed(public_key: str, head: SignedHead) -> bool:
    try:
        key = Ed25519PublicKey.from_public_bytes(bytes.fromhex(public_key))
    except ValueError:  # The backup's manifest is damaged.
        return False
    return is_valid_signature(key, build_head_message(head.events, head.last_hash), head.signature)
