"""Posts a model's conclusion in the Slack thread of an incident, at most once for each conclusion."""

from datetime import datetime

from incident_commander.core.base import IncidentId
from incident_commander.core.llm.opinion import select_reportable_opinion
from incident_commander.core.oncall.message_text import MessageText
from incident_commander.core.store import Database
from incident_commander.core.store.keys import KeyFamily, PresenceMarker, ValueKey
from incident_commander.core.store.repositories.model_opinions import load_recent_opinions
from incident_commander.core.texts.model_texts import prepare_opinion_for_message
from incident_commander.oncall.channels import Slack, SlackRefused
from incident_commander.oncall.incident_text import build_page_story, load_recent_record

from .message import build_conclusion_message
from .threads import find_first_thread
from .trial_mode import is_held_back

MAX_INVESTIGATIONS = 30


POSTED_CONCLUSIONS = KeyFamily("slack/{}/model/{}", PresenceMarker)
"""The conclusions that have been posted, by incident and `ModelOpinion.update_key`."""


async def post_conclusions(
    database: Database, slack: Slack, page: str, now: datetime, message_text: MessageText
) -> None:
    """Post the conclusions about incidents that are in Slack and are not silenced. Raises SlackRefused."""
    async with database.read() as unit:
        opinions = await load_recent_opinions(unit, MAX_INVESTIGATIONS)
    may_quote = message_text.may_quote_model
    for incident, opinion in opinions:
        key = POSTED_CONCLUSIONS.of(incident.id, opinion.update_key)
        if not select_reportable_opinion(opinion, may_quote=may_quote):
            continue
        if (thread := await _place_to_post(database, incident.id, key, now)) is None:
            continue
        async with database.read() as unit:
            record = await load_recent_record(unit, incident)
        story = build_page_story(record, may_quote=may_quote)
        update = build_conclusion_message(
            record, story, prepare_opinion_for_message(opinion, incident, may_quote=may_quote), page
        )
        async with database.write() as unit:  # before posting, so that a crash cannot repeat the update
            await unit.values.put(key, PresenceMarker())
        try:
            await slack.post(update | ({"thread_ts": thread} if thread else {}))
        except SlackRefused as refusal:
            if not refusal.is_about_the_message:
                async with database.write() as unit:
                    await unit.values.delete(key)
            raise


async def _place_to_post(
    database: Database, incident_id: IncidentId, key: ValueKey[PresenceMarker], now: datetime
) -> str | None:
    """Return the thread for a conclusion, an empty string for the channel, or None if it is not to be posted."""
    async with database.read() as unit:
        if await unit.values.has(key) or await is_held_back(unit, incident_id, now):
            return None
        thread = await find_first_thread(unit, incident_id)
        is_in_slack = thread or await unit.values.names(f"slack/{incident_id}/")
        return thread if is_in_slack else None
