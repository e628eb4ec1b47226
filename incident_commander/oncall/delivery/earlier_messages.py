"""Removes from waiting messages what their recipient may not see. Only those of an earlier version have such text."""

from collections.abc import Mapping

from incident_commander.core.event import INSTALLATION
from incident_commander.core.oncall.notification import Notification
from incident_commander.core.privacy.concealment import conceal_repeated_findings
from incident_commander.core.privacy.log_access import LogAccess, limit_logs_to
from incident_commander.core.privacy.redaction import find_contacts, redact_contacts
from incident_commander.core.store import Database, Unit

MAX_DIAGNOSES = 10
"""How many of an incident's newest diagnoses a waiting message is compared with."""
_TEXTS = ("subject", "body", "line")


async def conceal_batch(
    database: Database, batch: Mapping[int, Notification], access: LogAccess
) -> Mapping[int, Notification]:
    """Return messages without the contact details from alerts and logs, and without the log lines beyond `access`."""
    doubtful = {
        number: message
        for number, message in batch.items()
        if message.incident_id != INSTALLATION and (access is not None or _has_contacts(message))
    }
    if not doubtful:
        return batch
    async with database.read(urgent=True) as unit:
        return {**batch, **{number: await _conceal(unit, message, access) for number, message in doubtful.items()}}


def _has_contacts(message: Notification) -> bool:
    return any(find_contacts(getattr(message, name)) for name in _TEXTS)


async def _conceal(unit: Unit, message: Notification, access: LogAccess) -> Notification:
    texts: list[str] = [getattr(message, name) for name in _TEXTS]
    if _has_contacts(message):
        contacts = await unit.ledger.outside_contacts(message.incident_id)
        texts = [redact_contacts(text, contacts) for text in texts]
    if access is not None:
        diagnoses = await unit.ledger.newest_of(message.incident_id, ("diagnosis.made",), MAX_DIAGNOSES)
        with limit_logs_to(access):
            texts = conceal_repeated_findings(texts, diagnoses)
    return message.updated(dict(zip(_TEXTS, texts, strict=True)))
