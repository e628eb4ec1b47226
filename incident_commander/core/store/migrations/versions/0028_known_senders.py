"""Keep accepting alerts without a secret where an installation has done so, and mark their senders as known."""

import json
from typing import Any

import sqlalchemy as sa

from alembic import op

revision = "0028"
down_revision = "0027"
branch_labels = None
depends_on = None

_VALUES = sa.table("named_values", sa.column("name"), sa.column("document"))
_SOURCES = sa.table("senders", sa.column("id"))
_SECRET, _SENDERS = "saved/alert secret", "known senders"
_SNS_PATH = "/api/alerts/sns"
_NEVER = "1970-01-01T00:00:00Z"
_FIRST_VERSION_WITH_SENDERS = "0025"
_HAS_ALERTS = sa.text(
    "SELECT 1 FROM alerts LEFT JOIN incidents ON incidents.id = alerts.incident_id "
    "WHERE incidents.practice_run IS NULL AND alerts.doors LIKE :door AND alerts.doors NOT LIKE '%\"declared\"%' "
    "AND alerts.doors NOT LIKE '%\"setup_test\"%' LIMIT 1"
)
_NEVER_FROM_QUEUE = ("prometheus", "generic", "pagerduty", "opsgenie")


def upgrade() -> None:
    """Store the access `known`, unless a secret was required or no sender has done without one."""
    secret = _read(_SECRET)
    if secret.get("is_required"):
        return
    senders = {key: sender for key, sender in _read(_SENDERS).items() if isinstance(sender, dict)}
    accepted = [sender for sender in senders.values() if sender.get("accepted_at", _NEVER) != _NEVER]
    known = [sender for sender in accepted if not sender.get("fingerprint") and not sender.get("has_own_proof")]
    if not known and (accepted or not _has_unlisted_senders()):
        return
    for sender in known:
        sender["is_known"] = True
    if sns := next((sender for sender in known if sender.get("endpoint") == _SNS_PATH), None):
        senders = _replace_sns_addresses(senders, sns)
    _write(_SENDERS, senders)
    _write(_SECRET, {"seed": secret.get("seed", ""), "access": "known"})


def downgrade() -> None:
    """Store whether a secret is required, as version 0.7 does."""
    if secret := _read(_SECRET):
        is_required = secret.get("is_required", secret.get("access", "secret") == "secret")
        _write(_SECRET, {"seed": secret.get("seed", ""), "is_required": is_required})


def _has_unlisted_senders() -> bool:
    """Return whether alerts may have arrived without a secret before version 0.7 began to list their senders."""
    connection = op.get_bind()
    if (op.get_context().opts.get("stored_version") or "") >= _FIRST_VERSION_WITH_SENDERS:
        doors = [f'%"{source}"%' for source in _NEVER_FROM_QUEUE]
    else:
        doors = ["%"]
    has_heartbeats = connection.execute(sa.text("SELECT 1 FROM heartbeats LIMIT 1")).first() is not None
    return has_heartbeats or any(connection.execute(_HAS_ALERTS, {"door": door}).first() for door in doors)


def _replace_sns_addresses(senders: dict[str, Any], example: dict[str, Any]) -> dict[str, Any]:
    """Return the senders with the accounts that have sent through SNS, in place of the addresses of SNS."""
    replaced = {key: sender for key, sender in senders.items() if sender.get("endpoint") != _SNS_PATH}
    for source in op.get_bind().scalars(sa.select(_SOURCES.c.id).where(_SOURCES.c.id.like("sns %"))):
        address = f"account {source.removeprefix('sns ')}"
        replaced[f"Amazon SNS {address} {_SNS_PATH}"] = example | {"program": "Amazon SNS", "address": address}
    return replaced


def _read(name: str) -> dict[str, Any]:
    document = op.get_bind().scalar(sa.select(_VALUES.c.document).where(_VALUES.c.name == name))
    return dict(json.loads(document)) if document else {}


def _write(name: str, value: dict[str, Any]) -> None:
    connection, document = op.get_bind(), json.dumps(value)
    if not connection.execute(_VALUES.update().where(_VALUES.c.name == name).values(document=document)).rowcount:
        connection.execute(_VALUES.insert().values(name=name, document=document))
