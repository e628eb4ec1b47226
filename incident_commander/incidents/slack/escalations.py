"""Posts to Slack once for each real incident that needs a person. In an alert storm, most incidents share a message."""

from collections.abc import Sequence
from datetime import datetime, timedelta
from functools import partial

from incident_commander.core.alert import SEVERITIES
from incident_commander.core.base import IncidentId, JsonObject, UtcDatetime, Value
from incident_commander.core.incident import Incident
from incident_commander.core.oncall.message_text import MessageText
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import KeyFamily, PresenceMarker, ValueKey
from incident_commander.core.store.repositories.incident_list import Filters
from incident_commander.core.store.repositories.model_opinions import load_model_opinions
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode
from incident_commander.core.store.upkeep.outage import retry_during_outage
from incident_commander.core.texts.model_texts import prepare_opinion_for_message
from incident_commander.oncall.channels import Slack
from incident_commander.oncall.channels.slack import Posted
from incident_commander.oncall.incident_text import build_page_story, load_recent_record
from incident_commander.oncall.silences import read_silences_at

from .conclusions import POSTED_CONCLUSIONS
from .message import build_escalation_list, build_escalation_message
from .threads import link_thread
from .trial_mode import is_real

WINDOW = timedelta(minutes=5)
MAX_SINGLE_MESSAGES = 5
"""The number of incidents that get their own message in one time window. After that, one list is posted per window."""
MAX_INCIDENTS = 1000


class _Window(Value):
    began_at: UtcDatetime
    messages: int = 0


_WINDOW = ValueKey("slack/escalations", _Window, empty_is_missing=True)
_POSTED = KeyFamily("slack/{}/escalated", dict[str, bool])


class Escalations:
    """Posts escalated incidents that nobody has acknowledged, snoozed or silenced.

    Args:
        page: The URL of /ops.
    """

    def __init__(self, database: Database, slack: Slack, page: str, message_text: MessageText | None = None) -> None:
        self._database = database
        self._slack = slack
        self._page = page
        self._message_text = message_text or MessageText()
        self._posted: set[IncidentId] = set()

    async def post(self, now: datetime) -> None:
        """Post the incidents that are due, most severe first.

        If SlackRefused is raised, the next call posts the rest.
        """
        async with self._database.read() as unit:
            stored = await unit.values.get(_WINDOW)
            window = stored or _Window(began_at=now)
            if now - window.began_at >= WINDOW:
                window = _Window(began_at=now)
            if window.messages > MAX_SINGLE_MESSAGES:
                return
            waiting = await self._waiting(unit, now)
        if stored is None:
            # Incidents from before the first start with these messages are not news.
            await self._record(waiting, window)
            return
        while waiting:
            count = 1 if window.messages < MAX_SINGLE_MESSAGES else len(waiting)
            posted, waiting = waiting[:count], waiting[count:]
            thread, conclusion = None, None
            if count == 1:
                message, conclusion = await self._message(posted[0])
                thread = await self._slack.post(message)
            else:
                await self._slack.post(build_escalation_list(posted, self._page))
            window = window.updated({"messages": window.messages + 1})
            await retry_during_outage(partial(self._record, posted, window, thread, conclusion))

    async def _waiting(self, unit: Unit, now: datetime) -> list[Incident]:
        at = await read_silences_at(unit, now)
        listed = await unit.incident_list.page(Filters(), at, "needs_you", "newest", MAX_INCIDENTS)
        escalated = [each for each in listed if each.status == "escalated"]
        if await load_active_trial_mode(unit, now):
            escalated = [each for each in escalated if not is_real(each)]
        self._posted = {
            incident.id
            for incident in escalated
            if incident.id in self._posted or await unit.values.has(_POSTED.of(incident.id))
        }
        waiting = (each for each in escalated if each.id not in self._posted)
        return sorted(waiting, key=lambda each: SEVERITIES.index(each.severity))

    async def _message(self, incident: Incident) -> tuple[JsonObject, ValueKey[PresenceMarker] | None]:
        """Return the message, and the key that marks the model's conclusion in it as posted, if it has one."""
        async with self._database.read() as unit:
            record = await load_recent_record(unit, incident)
            opinion = (await load_model_opinions(unit, [incident])).get(incident.id)
        may_quote = self._message_text.may_quote_model
        story = build_page_story(record, may_quote=may_quote)
        shown = opinion and prepare_opinion_for_message(opinion, incident, may_quote=may_quote)
        conclusion = POSTED_CONCLUSIONS.of(incident.id, opinion.update_key) if opinion else None
        return build_escalation_message(record, story, self._page, shown), conclusion

    async def _record(
        self,
        incidents: Sequence[Incident],
        window: _Window,
        thread: Posted | None = None,
        conclusion: ValueKey[PresenceMarker] | None = None,
    ) -> None:
        async with self._database.write() as unit:
            await unit.values.put(_WINDOW, window)
            if conclusion:
                await unit.values.put(conclusion, PresenceMarker())
            for incident in incidents:
                await unit.values.put(_POSTED.of(incident.id), {"posted": True})
                if thread is not None:
                    await link_thread(unit, thread, incident.id)
