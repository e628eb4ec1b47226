"""Adds notes, and posts, corrects and withdraws updates. An update is a note with an audience.

Each function raises UnknownIncident or NotPossible.
"""

import secrets
from collections.abc import Callable
from datetime import timedelta

from incident_commander.core.base import IncidentId, Value, get_utc_now
from incident_commander.core.privacy.masking import mask_json
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.manual_changes import NotPossible, load_real_record, record_manual_change
from incident_commander.core.story import StoryUpdate
from incident_commander.core.story.updates import list_updates
from incident_commander.core.texts.wording import format_as_one_line
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.service import Notifications

from ..people.edits import record_note
from ..people.requests import NoteAsked
from ..postmortem.action_items import SavedItem, compute_short_hash, find_task_lines, list_saved_items
from ..postmortem.revising import update_postmortem
from .follow_ups import save_follow_up
from .notices import Reach, find_mentioned_names, notify_people, notify_team
from .reminders import schedule_reminder
from .requests import UpdateAsked

REPEATED_WITHIN = timedelta(minutes=1)
"""An identical update within this time is a repeated request, and is not sent again."""
_CONTENT = {"text", "channel", "public", "next_minutes"}

ExplainUnpublished = Callable[[IncidentRecord], str]
"""Returns why the status page does not show an incident, or an empty string if it does."""


class PostedUpdate(Reach):
    """An update, and whom it was sent to."""

    update: StoryUpdate


class UpdatePreview(Value):
    """The text of a public update as customers would read it. `digest` confirms that it was previewed."""

    text: str
    digest: str


def preview_update(
    record: IncidentRecord, asked: UpdateAsked, explain_unpublished: ExplainUnpublished
) -> UpdatePreview:
    """Return what publishing an update would show. Secrets in the text are masked."""
    if reason := explain_unpublished(record):
        raise NotPossible(f"this update cannot be published, because {reason}")
    text = str(mask_json(asked.text))
    return UpdatePreview(text=text, digest=compute_short_hash(f"{record.incident.id}/{asked.corrects}/{text}"))


async def add_note(
    database: Database, notifications: Notifications, incident_id: IncidentId, by: str, asked: NoteAsked
) -> Reach:
    """Write a note on the timeline, and notify the people whom it mentions. Its `- [ ]` lines become follow-ups."""
    text = str(mask_json(asked.text))
    async with database.write() as unit:
        incident = await record_note(unit, incident_id, by, {"text": text})
        if not incident.traits.staffed or incident.risk:
            return Reach()
        await _add_tasks(unit, incident_id, by, text)
        mentioned = find_mentioned_names(notifications.routing, text)
        return await notify_people(unit, notifications, incident, by, mentioned, f"{by} mentioned you", text)


async def post_update(
    database: Database,
    notifications: Notifications,
    incident_id: IncidentId,
    by: str,
    asked: UpdateAsked,
    explain_unpublished: ExplainUnpublished,
) -> PostedUpdate:
    """Post or correct an update, and send it to its audience."""
    async with database.write() as unit:
        record = await load_real_record(unit, incident_id)
        update = _build_update(record, notifications.routing, by, asked)
        if update.public and asked.preview != preview_update(record, asked, explain_unpublished).digest:
            raise NotPossible("a public update needs a preview of exactly this text; preview it, and then publish it")
        if repeated := _find_repeated(record, update):
            return PostedUpdate(update=repeated)
        if asked.corrects and asked.revision not in (None, update.revision - 1):
            raise NotPossible(
                "somebody has corrected this update since you opened it; copy your text, and open it again"
            )
        stored = _CONTENT | {"corrected_by", "revision"} if asked.corrects else _CONTENT
        await record_note(unit, incident_id, by, {"update": update.id, **update.model_dump(include=stored)})
        await schedule_reminder(unit, await load_real_record(unit, incident_id))
        await update_postmortem(unit, incident_id)
        news = f"{'Correction' if asked.corrects else 'Update'} from {by}"
        body = f"{update.text}\nThis update is on the status page." if update.public else update.text
        others = _list_further_recipients(record, notifications.routing, update)
        reach = await notify_team(unit, notifications, record, by, others, news, body)
    return PostedUpdate(update=update, **dict(reach))


async def withdraw_update(
    database: Database, notifications: Notifications, incident_id: IncidentId, by: str, update_id: str
) -> Reach:
    """Remove an update from the Overview and the status page, and tell its audience. The timeline keeps it."""
    async with database.write() as unit:
        record = await load_real_record(unit, incident_id)
        update = _find_update(record, update_id)
        await record_manual_change(unit, incident_id, "note.withdrawn", by, {"update": update.id})
        await schedule_reminder(unit, await load_real_record(unit, incident_id))
        await update_postmortem(unit, incident_id)
        body = f"Please disregard the update of {update.at:%H:%M} UTC that began: {format_as_one_line(update.text, 50)}"
        return await notify_team(
            unit,
            notifications,
            record,
            by,
            _list_further_recipients(record, notifications.routing, update),
            f"{by} withdrew an update",
            body,
        )


def list_stakeholder_channels(routing: Routing) -> list[str]:
    """Return the shared channels of the routes that can get an update, because they page nobody."""
    shared = (recipient for recipient in routing.by_name.values() if not recipient.is_person)
    return [recipient.name for recipient in shared if routing.select_quiet_channels(recipient.channels)]


def _build_update(record: IncidentRecord, routing: Routing, by: str, asked: UpdateAsked) -> StoryUpdate:
    if successor := record.coded_status_reason.successor:
        raise NotPossible(f"this incident was merged into {successor}; post the update there")
    if asked.corrects:
        earlier = _find_update(record, asked.corrects)
        return earlier.updated(
            {
                "text": mask_json(asked.text),
                "corrected_by": by,
                "corrected_at": get_utc_now(),
                "revision": earlier.revision + 1,
            }
        )
    channels = {name.casefold(): name for name in list_stakeholder_channels(routing)}
    if asked.channel and asked.channel.casefold() not in channels:
        known = ", ".join(channels.values()) or "there are none; add one on the On call page"
        raise NotPossible(f"{asked.channel!r} is not one of the shared channels that can get updates ({known})")
    channel = channels.get(asked.channel.casefold(), "")
    audience = {"channel": channel, "public": asked.public, "next_minutes": asked.next_minutes}
    return StoryUpdate.model_validate(
        {"id": secrets.token_hex(6), "at": get_utc_now(), "by": by, "text": mask_json(asked.text), **audience}
    )


def _find_update(record: IncidentRecord, update_id: str) -> StoryUpdate:
    update = next((update for update in list_updates(record.events) if update.id == update_id), None)
    if update is None:
        raise NotPossible(f"the incident has no update {update_id[:40]!r}; it may have been withdrawn")
    return update


def _find_repeated(record: IncidentRecord, new: StoryUpdate) -> StoryUpdate | None:
    for earlier in list_updates(record.events):
        is_recent = earlier.id == new.id if new.corrected_at else new.at - earlier.at < REPEATED_WITHIN
        if is_recent and earlier.model_dump(include=_CONTENT) == new.model_dump(include=_CONTENT):
            return earlier
    return None


def _list_further_recipients(record: IncidentRecord, routing: Routing, update: StoryUpdate) -> list[str]:
    """Return an update's channel and author, and whom any of its versions mentions."""
    versions = (
        str(note.payload["text"])
        for note in record.of_kind("incident.noted")
        if note.payload.get("update") == update.id
    )
    return [update.channel, update.by, *find_mentioned_names(routing, "\n".join((*versions, update.text)))]


async def _add_tasks(unit: Unit, incident_id: IncidentId, by: str, text: str) -> None:
    for line in find_task_lines(text):
        record = await load_real_record(unit, incident_id)
        if not line.is_done and line.id not in list_saved_items(record):
            await save_follow_up(unit, record, by, SavedItem(text=line.text))
