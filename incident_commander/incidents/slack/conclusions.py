"""Posts a model's conclusion in the Slack thread of an incident, at most once for each conclusion."""

from datetime import datetime

from incident_commander.core.base import IncidentId
from incident_commander.core.llm.opinion import ModelOpinion, select_reportable_opinion
from incident_commander.core.oncall.message_text import MessageText
from incident_commander.core.store import Database
from incident_commander.core.store.repositories.model_opinions import load_recent_opinions
from incident_commander.core.texts.model_texts import prepare_opinion_for_message
from incident_commander.oncall.channels import Slack, SlackRefused
from incident_commander.oncall.silences import read_silences_at

from .message import build_conclusion_message
from .threads import find_first_thread
from .trial_mode import is_held_back

MAX_INVESTIGATIONS = 30


def build_posted_conclusion_key(incident_id: IncidentId, opinion: ModelOpinion) -> str:
    """Return the name of the stored value which records that a conclusion has been posted."""
    return f"slack/{incident_id}/model/{opinion.update_key}"


async def post_conclusions(
    database: Database, slack: Slack, page: str, now: datetime, message_text: MessageText
) -> None:
    """Post the conclusions about incidents that are in Slack and are not silenced. Raises SlackRefused."""
    async with database.read() as unit:
        opinions = await load_recent_opinions(unit, MAX_INVESTIGATIONS)
    may_quote = message_text.may_quote_model
    for incident, opinion in opinions:
        name = build_posted_conclusion_key(incident.id, opinion)
        if not select_reportable_opinion(opinion, may_quote=may_quote):
            continue
        if (thread := await _place_to_post(database, incident.id, name, now)) is None:
            continue
        update = build_conclusion_message(
            incident, prepare_opinion_for_message(opinion, incident, may_quote=may_quote), page
        )
        async with database.write() as unit:  # before posting, so that a crash cannot repeat the update
            await unit.values.put(name, {})
        try:
            await slack.post(update | ({"thread_ts": thread} if thread else {}))
        except SlackRefused as refusal:
            if not refusal.is_about_the_message:
                async with database.write() as unit:
                    await unit.values.delete(name)
            raise


async def _place_to_post(database: Database, incident_id: IncidentId, name: str, now: datetime) -> str | None:
    """Return the thread for a conclusion, an empty string for the channel, or None if it is not to be posted."""
    async with database.read() as unit:
        if await unit.values.get(name) is not None:
            return None
        if await is_held_back(unit, await unit.incidents.find(incident_id), now):
            return None
        thread = await find_first_thread(unit, incident_id)
        if not (thread or await unit.values.names(f"slack/{incident_id}/")):
            return None
        group = await unit.incident_list.group_of(incident_id, await read_silences_at(unit, now, incident_id))
        return None if group == "quiet" else thread or ""
