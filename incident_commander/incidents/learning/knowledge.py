"""Writes a knowledge article file for each ended incident. The output is reproducible and contains no secrets."""

from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path

from pydantic import JsonValue, TypeAdapter

from incident_commander.core.base import IncidentId, Value
from incident_commander.core.event import Event
from incident_commander.core.files.text import decode_and_clean_text
from incident_commander.core.store import Database
from incident_commander.core.traits import World
from incident_commander.llm.masking import Masks
from incident_commander.llm.setup.parts import RUNBOOKS_FOLDER, KnowledgeArticle

from ..postmortem.article import write_knowledge_article
from .memory import read_memory_corrections

MAX_RUNBOOK_LENGTH = 100_000
"""The number of characters that are uploaded of a runbook. Ten of them then fit into one request to AWS."""
_JSON: TypeAdapter[JsonValue] = TypeAdapter(JsonValue)


@dataclass(frozen=True, slots=True)
class Written:
    """The result of writing articles into a folder, by file name."""

    new: tuple[str, ...]
    changed: tuple[str, ...]
    same: tuple[str, ...]
    gone: tuple[str, ...]


async def build_knowledge_articles(
    database: Database, world: World, since: datetime | None = None
) -> tuple[tuple[KnowledgeArticle, ...], frozenset[str]]:
    """Return the articles for all ended incidents in `world`, and the file names of incidents removed from memory.

    Args:
        since: If it is given, incidents that ended earlier get no article.
    """
    found: list[KnowledgeArticle] = []
    async with database.read(slow=True) as unit:
        incidents = await unit.incidents.all()
        corrected, forgotten = await read_memory_corrections(unit, [incident.id for incident in incidents])
        for incident in incidents:
            if incident.ended_at is None or incident.traits.world != world:
                continue
            if incident.id in forgotten or (since is not None and incident.ended_at < since):
                continue
            # New masks for each article, so that it does not change when another one is added.
            masks = Masks()
            # Masked before it becomes Markdown, whose escapes would split a secret.
            text = write_knowledge_article(
                _mask_secrets(masks, incident),
                tuple(_mask_secrets(masks, alert) for alert in await unit.alerts.of_incident(incident.id)),
                tuple(_masked_event(masks, event) for event in await unit.ledger.of_incident(incident.id)),
                corrected.get(incident.id),
            )
            found.append(KnowledgeArticle(_name(incident.id), masks.mask(text)))
    return tuple(found), frozenset(_name(each) for each in forgotten)


def load_runbook_articles(folder: Path) -> list[KnowledgeArticle]:
    """Return the Markdown files of a folder that are not empty, with their secrets masked. Raises OSError."""
    articles = []
    for path in sorted(file for file in folder.glob("**/*.md") if file.is_file()):
        if text := decode_and_clean_text(path.read_bytes()).strip():
            name = RUNBOOKS_FOLDER + path.relative_to(folder).as_posix()
            articles.append(KnowledgeArticle(name, Masks().mask(text)[:MAX_RUNBOOK_LENGTH]))
    return articles


def write_knowledge_articles(folder: Path, found: Iterable[KnowledgeArticle], forgotten: frozenset[str]) -> Written:
    """Write new and changed articles to a folder, creating it if necessary, and delete the files in `forgotten`.

    Raises:
        OSError: A file cannot be written.
    """
    folder.mkdir(parents=True, exist_ok=True)
    new, changed, same = [], [], []
    for each in found:
        path, content = folder / each.name, each.text.encode()
        if not path.exists():
            new.append(each.name)
        elif path.read_bytes() == content:
            same.append(each.name)
            continue
        else:
            changed.append(each.name)
        path.write_bytes(content)
    gone = sorted(name for name in forgotten if (folder / name).exists())
    for name in gone:
        (folder / name).unlink()
    return Written(tuple(new), tuple(changed), tuple(same), tuple(gone))


def _mask_secrets[V: Value](masks: Masks, value: V) -> V:
    return type(value).model_validate(_without_secrets(masks, _JSON.validate_python(value.model_dump(mode="json"))))


def _masked_event(masks: Masks, event: Event) -> Event:
    """Mask secrets in an event's payload. The event's other fields contain no external text."""
    return event.model_copy(update={"payload": _without_secrets(masks, event.payload)})


def _without_secrets(masks: Masks, part: JsonValue) -> JsonValue:
    if isinstance(part, str):
        return masks.mask(part)
    if isinstance(part, list):
        return [_without_secrets(masks, each) for each in part]
    if isinstance(part, dict):
        return {name: _without_secrets(masks, each) for name, each in part.items()}
    return part


def _name(incident: IncidentId) -> str:
    return f"{incident}.md"
