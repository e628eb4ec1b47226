"""Groups the events of a run into the five steps that /demo shows while it plays."""

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from itertools import groupby
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.event import Event
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.times import measure_seconds_between
from incident_commander.demo.replay.recording import Recording
from incident_commander.incidents.event_text import EventText, Tone, describe_ledger_event
from incident_commander.web.views.vote.model import BallotRow
from incident_commander.web.views.vote.rounds import build_vote

from . import narration

StepName = Literal["Alert", "Diagnose", "Vote", "Fix", "Verify"]

_PURPOSES: dict[StepName, str] = {
    "Alert": "Monitoring reports that something is wrong.",
    "Diagnose": "The agents search metrics, logs and recent changes for the cause.",
    "Vote": "The agents vote on a fix, and act only if enough of them agree.",
    "Fix": "The fix is applied, or the engineer on call is paged.",
    "Verify": "The agents check that the fix has worked.",
}
_SKIPPED = "This step did not take place."


class StepUpdate(Value):
    """What a step shows from `at` until `until`. Both are simulated seconds since the start."""

    at: float
    until: float
    time: str
    text: str
    detail: str = ""
    tone: Tone = "plain"
    votes: tuple[BallotRow, ...] = ()


class ResponseStep(Value):
    """One step of the response.

    Attributes:
        purpose: What the step is for. It is shown until the first update, which is at `at` seconds.
        tone: How the step ended. It is `warn` if something went wrong and the agents did not put it right.
    """

    name: StepName
    purpose: str
    at: float
    tone: Tone
    updates: tuple[StepUpdate, ...]


@dataclass(frozen=True, slots=True)
class _Entry:
    """An event of the run, with the step to which it belongs."""

    step: StepName
    moment: datetime
    words: EventText
    votes: tuple[BallotRow, ...] = ()


def build_demo_steps(recording: Recording) -> tuple[ResponseStep, ...]:
    """Return the five steps. A step without events says so at the end of the run."""
    entries = sorted(_entries(recording), key=lambda entry: entry.moment)
    return tuple(_step(name, [each for each in entries if each.step == name], recording) for name in _PURPOSES)


def _step(name: StepName, entries: list[_Entry], recording: Recording) -> ResponseStep:
    end, start = narration.measure_comparison_length(recording.courses), narration.find_run_start(recording)
    after_end = end + 1
    groups = [
        (at, list(group))
        for at, group in groupby(entries, key=lambda entry: min(end, measure_seconds_between(start, entry.moment)))
    ]
    untils = [*(at for at, _ in groups[1:]), after_end]
    updates = [_update(group, at, until) for (at, group), until in zip(groups, untils, strict=False)]
    if not updates:
        updates = [StepUpdate(at=end, until=after_end, time="", text=_SKIPPED, tone="quiet")]
    went_wrong = any(each.tone in ("warn", "bad") for each in updates) and updates[-1].tone != "good"
    tone = "warn" if went_wrong else updates[-1].tone
    return ResponseStep(name=name, purpose=_PURPOSES[name], at=updates[0].at, tone=tone, updates=tuple(updates))


def _update(entries: list[_Entry], at: float, until: float) -> StepUpdate:
    """Combine the events of one moment. The last is the update's text, and the others become its detail."""
    *earlier, last = entries
    details = [each.words.title for each in earlier] or [last.words.detail]
    return StepUpdate(
        at=at,
        until=until,
        time=narration.format_elapsed_time(at),
        text=text.format_clause_as_sentence(last.words.title),
        detail=" ".join(map(text.format_clause_as_sentence, details)),
        tone=last.words.tone,
        votes=last.votes,
    )


def _entries(recording: Recording) -> Iterator[_Entry]:
    record, courses = recording.shown_record, recording.courses
    if record is None:
        return
    yield from (_Entry("Alert", *told) for told in narration.narrate_first_alert(record))
    yield from (_Entry("Diagnose", *told) for told in narration.narrate_cause(record))
    yield from (_vote(event, record) for event in record.of_kind("quorum.reached", "quorum.failed"))
    yield from (
        _Entry("Verify", *told) for told in (*narration.narrate_recovery(courses), *narration.narrate_checks(record))
    )
    yield from _decisions(record)
    yield from (_Entry("Fix", *told) for told in narration.narrate_after_handover(courses))


def _vote(event: Event, record: IncidentRecord) -> _Entry:
    vote = build_vote(record, number=int(str(event.payload["round"])))
    agreed = EventText(f"{vote.headline}: {vote.plan}", tone="good")
    words = agreed if vote.state == "reached" else describe_ledger_event(event)
    return _Entry("Vote", event.occurred_at, words, vote.summarise().ballots)


def _decisions(record: IncidentRecord) -> Iterator[_Entry]:
    """Describe approvals, actions and changes of status. A handover that replaces a fix belongs to the step Fix."""
    has_acted = False
    for event in narration.select_decision_events(record):
        has_acted = has_acted or event.kind == "action.received"
        is_result = event.kind == "incident.status_changed" and (has_acted or event.payload["to"] != "escalated")
        yield _Entry(
            "Verify" if is_result else "Fix", event.occurred_at, describe_ledger_event(event, record.all_plans)
        )
