"""Stores why the last upload to the knowledge base failed, so that every worker can report it."""

from incident_commander.core.base import Value
from incident_commander.core.health import SETUP_PATH, HealthRow
from incident_commander.core.privacy.redaction import redact_text
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.texts.messages import format_as_sentence


class _UploadFailure(Value):
    source_id: str
    detail: str


_FAILURE = ValueKey("knowledge upload failure", _UploadFailure)


def is_uploading_knowledge(settings: Settings) -> bool:
    """Return whether the server keeps a knowledge base up to date."""
    return settings.ai == "aws" and bool(settings.knowledge_base_id and settings.knowledge_source_id)


async def check_knowledge_uploads(unit: Unit, settings: Settings) -> tuple[HealthRow, ...]:
    """Return a health row if the last upload to the data source that is in use has failed."""
    failure = await unit.values.get(_FAILURE) if is_uploading_knowledge(settings) else None
    if failure is None or failure.source_id != settings.knowledge_source_id:
        return ()
    return (HealthRow(name="knowledge base uploads", state="degraded", detail=failure.detail, link=f"{SETUP_PATH}#ai"),)


async def record_upload_failure(database: Database, settings: Settings, cause: str, remedy: str) -> None:
    """Store a failure. `remedy` is an instruction without a full stop."""
    detail = (
        f"The upload of {database.now():%d %b %H:%M} UTC failed, so searches may miss runbooks and incidents. "
        f"{format_as_sentence(redact_text(cause))} {remedy}, and then run the setup of the AWS AI services again, or "
        "wait up to an hour for the next upload."
    )
    async with database.write() as unit:
        await unit.values.put(_FAILURE, _UploadFailure(source_id=settings.knowledge_source_id, detail=detail))


async def clear_upload_failure(database: Database) -> None:
    """Forget the last failure, because an upload has succeeded."""
    async with database.write() as unit:
        await unit.values.delete(_FAILURE)
