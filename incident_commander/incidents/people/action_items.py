"""The action items of a postmortem, and the issues that are created for them."""

import hashlib
import html
import re
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

from pydantic import Field

from incident_commander.core.base import IncidentId, JsonObject, Value
from incident_commander.core.event import Event, EventKind
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.manual_changes import NotPossible, record_manual_change, require_real_incident
from incident_commander.core.texts.wording import format_as_one_line
from incident_commander.oncall.channels.trackers import WEB_ADDRESS, NewIssue, Tracker, TrackerError, TrackerRefused
from incident_commander.oncall.incident_text import build_incident_url

from .requests import PostmortemAsked
from .versions import POSTMORTEM, save_version

ACTION_ITEM_EVENTS: tuple[EventKind, ...] = ("postmortem.written", "postmortem.edited", "action_item.created")
"""The only kinds of event that an incident's open action items depend on."""
MAX_TEXT_LENGTH = 2000
MAX_TITLE_LENGTH = 200
SEARCHABLE_AFTER = timedelta(minutes=10)
"""If a tracker's search finds no issue this long after the request, the issue is assumed not to have been created."""
CLOCK_SKEW = timedelta(hours=1)
_ITEM = re.compile(r"\s*[-*+] \[(?P<box>[ xX])\] (?P<text>.*)")
_FENCE = re.compile(r"\s*(`{3,}(?=[^`]*$)|~{3,})")
_ESCAPED = re.compile(r"\\([!-/:-@\[-`{-~])|&(?:amp|lt|gt);")


class ActionItem(Value):
    """An open task of a postmortem.

    Attributes:
        id: Computed from the text, so it stays the same when other lines are edited.
        text: Plain text, without Markdown's escapes.
        url: The URL of the item's issue, or empty if no issue has been created yet.
    """

    id: str
    text: str
    url: str = Field(default="", pattern=f"^$|{WEB_ADDRESS}")


class _Task(NamedTuple):
    """A line with a check box. `box_at` is the position in the Markdown of the character between the brackets."""

    id: str
    text: str
    is_done: bool
    box_at: int


def list_action_items(record: IncidentRecord, *, is_done: bool = False) -> tuple[ActionItem, ...]:
    """Return the `- [ ] ` lines of a postmortem, or else its ticked lines. Identical lines count as one item."""
    urls = {str(event.payload["id"]): str(event.payload["url"]) for event in record.of_kind("action_item.created")}
    texts = {task.id: task.text for task in _find_tasks(record.postmortem) if task.is_done == is_done}
    return tuple(ActionItem(id=item_id, text=text, url=urls.get(item_id, "")) for item_id, text in texts.items())


async def mark_action_item(
    database: Database, incident_id: IncidentId, item_id: str, by: str, *, is_done: bool
) -> None:
    """Tick or clear an item's check box, as a new version of the postmortem. Raises UnknownIncident or NotPossible."""
    async with database.write() as unit:
        record = await _record(unit, incident_id)
        markdown = record.postmortem
        boxes = [task.box_at for task in _find_tasks(markdown) if task.id == item_id and task.is_done != is_done]
        if not boxes:
            raise NotPossible(f"its postmortem has no such {'open' if is_done else 'finished'} action item")
        for place in boxes:
            markdown = f"{markdown[:place]}{'x' if is_done else ' '}{markdown[place + 1 :]}"
        written = record.latest("postmortem.written")
        is_generated = written is not None and markdown == written.payload["markdown"]
        await save_version(
            unit, POSTMORTEM, by, PostmortemAsked(markdown="" if is_generated else markdown), incident_id
        )


class ActionItems:
    """Creates at most one issue for each action item.

    Neither GitHub nor Jira supports idempotency keys. Each request is therefore recorded before it is sent. If a
    recorded request has no result, the tracker is searched for its issue before the request is sent again.

    Args:
        page: The URL of /ops.

    Attributes:
        client: The tracker that is configured now, if any.
    """

    def __init__(self, database: Database, tracker: Tracker | None, page: str) -> None:
        self._database = database
        self.client = tracker
        self._page = page

    @property
    def tracker(self) -> str:
        """The name of the configured tracker, `GitHub` or `Jira`, or an empty string if there is none."""
        return self.client.name if self.client else ""

    async def create(self, incident_id: IncidentId, item_id: str, by: str) -> ActionItem:
        """Create an issue for an item if none exists, and return the item. Raises UnknownIncident or NotPossible."""
        async with self._database.read() as unit:
            record = await _record(unit, incident_id)
        item = next((each for each in list_action_items(record) if each.id == item_id), None)
        if item is None:
            raise NotPossible(f"the postmortem has no open action item {item_id[:40]!r}; reload it")
        if item.url:
            return item
        if (tracker := self.client) is None:
            raise NotPossible("no issue tracker is configured; set IC_GITHUB_ISSUES_REPOSITORY or IC_JIRA_URL")
        issue = NewIssue(
            title=format_as_one_line(item.text, MAX_TITLE_LENGTH),
            text=(
                f"{item.text}\n\nIncident: {format_as_one_line(record.incident.title)}\nRequested by: "
                f"{format_as_one_line(by)}"
            ),
            link=build_incident_url(self._page, incident_id),
            reference=f"ic{_short_hash(f'{incident_id}/{item.id}')}",
        )
        last = _last_attempt(record, item)
        url = await _created_earlier(tracker, issue, last)
        if not url:
            async with self._database.write() as unit:
                if _last_attempt(await _record(unit, incident_id), item) != last:
                    raise NotPossible("an issue is already being created for this item; reload in a moment")
                await record_manual_change(unit, incident_id, "action_item.requested", by, self._payload(item))
            url = await self._send(tracker, issue, incident_id, item, by)
        created = item.updated({"url": url})
        await self._note(incident_id, "action_item.created", by, self._payload(created))
        return created

    async def _send(self, tracker: Tracker, issue: NewIssue, incident_id: IncidentId, item: ActionItem, by: str) -> str:
        try:
            return await tracker.create(issue)
        except TrackerRefused as error:
            await self._note(incident_id, "action_item.refused", by, {**self._payload(item), "reason": str(error)})
            raise NotPossible(f"no issue was created: {error}") from error
        except TrackerError as error:
            raise NotPossible(f"{error}, so the issue may or may not exist; try again to look it up") from error

    async def _note(self, incident_id: IncidentId, kind: EventKind, by: str, payload: JsonObject) -> None:
        async with self._database.write() as unit:
            await record_manual_change(unit, incident_id, kind, by, payload)

    def _payload(self, item: ActionItem) -> JsonObject:
        return {**item.model_dump(mode="json"), "tracker": self.tracker}


async def _created_earlier(tracker: Tracker, issue: NewIssue, last: Event | None) -> str:
    """Return the URL of the issue that an earlier, unconfirmed request created, or an empty string if there is none.

    Raises NotPossible if it cannot be determined yet whether the request created an issue.
    """
    if last is None or last.kind != "action_item.requested":
        return ""
    wait = last.occurred_at + SEARCHABLE_AFTER - datetime.now(UTC)
    try:
        url = await tracker.find(issue.reference, last.occurred_at - CLOCK_SKEW)
    except TrackerError as error:
        raise NotPossible(f"an earlier request may have created the issue, and the search failed: {error}") from error
    if not url and wait > timedelta():
        minutes = wait // timedelta(minutes=1) + 1
        raise NotPossible(f"{tracker.name} has not confirmed the request of {last.actor}; try again in {minutes} min")
    return url


async def _record(unit: Unit, incident_id: IncidentId) -> IncidentRecord:
    return IncidentRecord(await require_real_incident(unit, incident_id), await unit.ledger.of_incident(incident_id))


def _last_attempt(record: IncidentRecord, item: ActionItem) -> Event | None:
    events = record.of_kind("action_item.requested", "action_item.created", "action_item.refused")
    return next((event for event in reversed(events) if event.payload["id"] == item.id), None)


def _find_tasks(markdown: str) -> Iterator[_Task]:
    fence, position = "", 0
    for line in markdown.splitlines(keepends=True):
        if (mark := _FENCE.match(line)) and mark[1].startswith(fence):
            fence = "" if fence else mark[1]
        elif not fence and (task := _ITEM.match(line)) and (text := _unescape(task["text"])):
            yield _Task(_short_hash(text), text, task["box"] != " ", position + task.start("box"))
        position += len(line)


def _unescape(written: str) -> str:
    return format_as_one_line(_ESCAPED.sub(lambda found: found[1] or html.unescape(found[0]), written), MAX_TEXT_LENGTH)


def _short_hash(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:16]
