"""Writes a blameless postmortem in Markdown from an incident's ledger events.

Each section has a length limit, so that the document and its chart fit on two pages for any incident.
"""

import re
from collections.abc import Iterator, Sequence
from datetime import datetime

from ..domain.event import Event
from ..domain.findings import Defect, Diagnosis, Hypothesis
from ..domain.incident import Incident
from ..domain.plan import Action, CheckOutcome, Receipt
from ..domain.record import IncidentRecord, impact_now, reopens
from ..domain.texts import wording as text
from ..domain.texts.diagnosis_texts import changed_text, finding_statement, place_text
from ..domain.texts.fault_texts import cause_words, fault_text, hypothesis_phrase
from ..domain.texts.model_texts import opinion_text, suggested_phrase, without_untrusted_name
from ..domain.texts.stored_reasons import current_wording, lacks_source
from ..domain.texts.wording import one_line
from ..domain.times import TO_DETECT, TO_RECOVER, IncidentTimes, incident_times
from .alert_history import Firing, around_start, counted_names, firings
from .event_text import closing_of, event_text, is_closure
from .event_text.words import label_words
from .key_events import key_events

_MOST_EVIDENCE, _MOST_SERVICES, _MOST_IMPACTS, _MOST_ACTIONS, _MOST_NOTES = 3, 4, 5, 4, 5
_MOST_CHANGED = 3
_COMMAND_CHARACTERS = 600
_NOTE_CHARACTERS = 1000
"""The maximum combined length of the notes in a postmortem."""
_CLOSURES = {
    "fixed_by_hand": "{} fixed it by hand.",
    "false_alarm": "{} closed it as a false alarm.",
    "duplicate": "{} closed it as a duplicate of another incident.",
}


def postmortem(incident: Incident, events: Sequence[Event]) -> str:
    """Write the postmortem: summary, impact, root cause, what fixed it, key events and action items.

    Markdown and HTML in external text are escaped and have no effect.
    """
    record = IncidentRecord(incident, tuple(events))
    times, alerts = incident_times(record), firings(record)
    parts = [
        f"# {plain(incident.title, 120)}",
        *confidentiality(record),
        _heading_facts(incident, times),
        "## Summary\n\n" + _summary(record, times, alerts),
        "## Impact\n\n" + _impact(record, times, alerts),
        "## Root cause\n\n" + "\n\n".join(_causes(record)),
        "## What fixed it\n\n" + what_fixed_it(record),
        "## Key events\n\n" + _key_events(record, times, alerts),
        "## Action items\n\n" + follow_ups(record),
        f"*This postmortem is blameless. The timeline of incident {plain(incident.id, 60)} has every event.*",
    ]
    return "\n\n".join(parts) + "\n"


def confidentiality(record: IncidentRecord) -> Iterator[str]:
    """If the cause is confidential, yield a block quote that warns against publishing details."""
    cause = record.diagnosis.cause if record.diagnosis else None
    if cause is not None and fault_text(cause.fault).withheld:
        yield f"> {fault_text(cause.fault).withheld}"


def plain(words: str, longest: int = 300) -> str:
    """Return external text as one line, with Markdown and HTML characters escaped."""
    escaped = one_line(words, longest).replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
    return re.sub(r"([\\`*\[\]|~]|(?<!\w)_|_(?!\w)|^[#+\-=])", r"\\\1", escaped)


def root_cause(record: IncidentRecord) -> str:
    """Write the root cause section, which gives the cause or failing service, the strongest evidence, and other metrics
    that changed.
    """
    diagnosis = record.diagnosis
    if diagnosis is None:
        return f"{_label(record)} No diagnosis was made.".lstrip()
    found = text.full_stop(plain(finding_statement(diagnosis), 550))
    if cause := diagnosis.cause:
        change = f" It began with the change {plain(cause.change, 60)}." if cause.change else ""
        kind = f": {_a_cause(cause)}" if diagnosis.headline and cause.fault != "unknown" else ""
        parts = [f"**Root cause: {found}**{change} The diagnosis is {diagnosis.verdict}{kind}.", _evidence(cause)]
        if defect := cause.defect:
            parts = [parts[0], _sentence(defect.what, 500) if diagnosis.headline else "", parts[1], *_fix(defect)]
    elif diagnosis.place:
        parts = [f"**{_place(record)}**{_unread(diagnosis)}", found, *map(_evidence, diagnosis.hypotheses[:1])]
    else:
        parts = [_no_cause(diagnosis, has_metrics=bool(record.anomalies)), found]
    if changed := diagnosis.also_changed[:_MOST_CHANGED]:
        parts += ["What else changed:", "\n".join(f"- {plain(changed_text(each), 180)}" for each in changed)]
    return "\n\n".join(part for part in (_label(record), *parts) if part)


def what_fixed_it(record: IncidentRecord) -> str:
    """Write the section on how the incident ended, with the closing comment, the actions and the responders' notes."""
    end = record.latest("incident.status_changed")
    closing = closing_of(end) if end and record.incident.ended_at else None
    parts = [f"**{_ending(record)}**"]
    if closing and closing.comment:
        parts.append(f"> {plain(closing.comment, 500)}")
    elif record.incident.ended_at is None:
        parts = ["No fix has been confirmed yet."]
    elif end and not closing and record.incident.status == "escalated":
        parts[0] += f" {_sentence(event_text(end).detail, 200)}"
    times = incident_times(record)
    return "\n\n".join(part for part in (*parts, "\n".join(_actions(record, times)), *_notes(record, times)) if part)


def follow_ups(record: IncidentRecord) -> str:
    """Return the follow-up tasks as a Markdown list.

    If a task already has an issue in the tracker, its text is left unchanged, because the task's ID is derived from
    that text.
    """
    tasks = [plain(str(each.payload["text"]), 2000) for each in record.of_kind("action_item.created")]
    return "\n".join(f"- [ ] {task}" for task in dict.fromkeys((*tasks, *_tasks(record)))) or "There are none."


def _heading_facts(incident: Incident, times: IncidentTimes) -> str:
    day = times.started_at
    facts = [f"**{incident.severity.capitalize()} severity**"]
    facts += [] if times.practice else [f"{day.day} {day:%B %Y}"]  # the practice company has its own calendar
    facts += [f"{times.duration.label}: {times.duration.text}"] if times.duration else []
    facts += ["Practice incident, simulated"] if times.practice else []
    return " · ".join(facts)


def _summary(record: IncidentRecord, times: IncidentTimes, alerts: Sequence[Firing]) -> str:
    start = next(each for each in times.moments() if each.label == "Started")
    delay = times.seconds(TO_DETECT) or 0
    detected = f"{text.duration(delay)} later" if delay >= 1 else "at once"
    said = [f"At {_time(start.at, times)} UTC, {start.meaning}. The incident was detected {detected}."]
    earlier, own = around_start(record, alerts)
    if own:
        about = f': "{plain(own[0].summary.removesuffix("."), 140)}"' if own[0].summary else ""
        said.append(f"The first alert was {plain(own[0].name, 60)}{about}.")
    if earlier:
        said.append(f"{plain(earlier[0].name, 60)} had begun earlier, at {_time(earlier[0].since, times)}.")
    if label := _label(record):
        said.append(label)
    elif (diagnosis := record.diagnosis) and diagnosis.cause:
        said.append(f"The {'likely ' * (diagnosis.verdict == 'likely')}root cause was {_a_cause(diagnosis.cause)}.")
    elif diagnosis:
        said += filter(None, (_place(record), text.full_stop(plain(finding_statement(diagnosis)))))
    if (opinion := record.model_opinion) and not label:
        said.append(plain(opinion_text(opinion)))
    said.append(_ending(record))
    if times.resolved_at and times.duration:
        again = ", including the time until it was reopened" if any(map(reopens, record.events)) else ""
        end = record.latest("incident.status_changed")
        how = "closed" if end and is_closure(end) else "resolved"
        when = _time(times.resolved_at, times)
        said.append(f"The incident was {how} at {when}, {times.duration.text} after it started{again}.")
    return " ".join(said)


def _ending(record: IncidentRecord) -> str:
    """Return a sentence that says who or what ended the incident."""
    incident, end, receipt = record.incident, record.latest("incident.status_changed"), record.receipt
    if incident.ended_at is None:
        return "The incident is still open."
    if end and (closing := closing_of(end)):
        return _CLOSURES.get(closing.closure, "{} closed it.").format(plain(closing.by, 64))
    if incident.status == "escalated":
        return "The agents handed it to a person."
    if incident.status == "resolved" and receipt is not None:
        who = plain(order.by, 64) if (order := record.order) else "The agents"
        return f'{who} fixed it with the action "{_action(receipt.action)}".'
    return _sentence(event_text(end).detail, 200) if end else "The incident has ended."


def _impact(record: IncidentRecord, times: IncidentTimes, alerts: Sequence[Firing]) -> str:
    lines = []
    if names := {each.fingerprint: each.name for each in alerts}:
        services = counted_names(record.incident.services, _MOST_SERVICES)
        lines.append(f"{text.counted(len(names), 'alert')} fired{services and f' for {plain(services)}'}.")
    assessed = record.assessment
    measured = [plain(each, 160) for each in assessed.sentences()[:_MOST_IMPACTS]] if assessed else []
    if (felt := impact_now(record.events)) is not None:
        share = text.quantity(felt.failed_share, "ratio")
        lines.append(f"At the time of the diagnosis, {share} of customer requests failed or were too slow.")
    lines += measured or ([] if felt else ["Impact was not measured."])
    if measured and record.incident.ended_at is None:
        lines.append("This was assessed before the incident was reopened.")
    if (recovery := times.seconds(TO_RECOVER)) is not None:
        what = "Customers were no longer affected" if times.practice else "The last alert stopped firing"
        lines.append(f"{what} {text.duration(recovery)} after the start.")
    if compared := record.comparison:
        ours, human, nobody = map(text.whole_usd, (compared.ours_usd, compared.human_usd, compared.nobody_usd))
        lines.append(
            f"In the simulation, the incident cost {ours}. It cost {human} with a manual response, and {nobody} "
            "with no response."
        )
    return "\n".join(f"- {line}" for line in lines)


def _a_cause(cause: Hypothesis) -> str:
    return plain(hypothesis_phrase(cause), 120)


def _no_cause(diagnosis: Diagnosis, *, has_metrics: bool) -> str:
    # Any other gap may concern a single query, while the others were answered.
    if not has_metrics and any(gap.signal == "metrics" and lacks_source(gap) for gap in diagnosis.gaps):
        result = f"the agents could not {'confirm' if finding_statement(diagnosis) else 'find'} the root cause"
        return f"No metrics were available during the last investigation, so {result}."
    return f"The agents did not find the root cause.{_unread(diagnosis, 'They')}"


def _label(record: IncidentRecord) -> str:
    """Describe the cause that a person confirmed or corrected, or return an empty string if there is no such cause."""
    if (label := record.label) is None:
        return ""
    verb = "confirmed" if label.confirms else "corrected"
    return f"{plain(label.by, 64)} {verb} the cause: {plain(label_words(label), 200)}."


def _causes(record: IncidentRecord) -> tuple[str, ...]:
    """Return the agents' and the model's paragraphs about the cause. The model's is first if the agents found none.

    The model's explanation and quotations are omitted, because not every reader is allowed to see them.
    """
    opinion, standing = record.model_opinion, record.standing_investigation
    if opinion is None or standing is None:
        return root_cause(record), *_suggestion(record)
    name = f"The model was {plain(standing.model, 80)}. " if standing.model else ""
    said = f"**{plain(opinion_text(opinion))}** {name}Its quotations were checked, but its conclusion was not."
    return (root_cause(record), said) if opinion.disagrees else (said, root_cause(record))


def _suggestion(record: IncidentRecord) -> Iterator[str]:
    """Yield the first cause that the model suggested, unless the agents confirmed a cause."""
    standing, diagnosis = record.standing_investigation, record.diagnosis
    if standing and standing.suggestions and not (diagnosis and diagnosis.verdict == "confirmed"):
        cause = without_untrusted_name(standing.suggestions[0])
        name = f" ({plain(standing.model, 80)})" if standing.model else ""
        yield (
            f"Suggested by the model{name}: {plain(suggested_phrase(cause), 120)}. "
            "Code checked only that its quotations exist."
        )


def _place(record: IncidentRecord) -> str:
    """Describe the failing service if the cause is unknown. Otherwise, return an empty string."""
    place = record.diagnosis.place if record.diagnosis else None
    return f"{plain(place_text(place, ended=record.incident.ended_at is not None))}." if place else ""


def _evidence(suspect: Hypothesis) -> str:
    further = (each for each in suspect.evidence if suspect.defect is None or each.signal not in ("cluster", "account"))
    evidence = sorted(further, key=lambda each: -each.weight)[:_MOST_EVIDENCE]
    against = sorted(suspect.against, key=lambda each: each.weight)[:1]
    lines = [f"- {_sentence(each.what, 180)}" for each in evidence]
    return "\n".join((*lines, *(f"- Evidence against it: {_sentence(each.what, 160)}" for each in against)))


def _fix(defect: Defect) -> Iterator[str]:
    """Yield the suggested fix and its command.

    The command is never truncated and cannot break out of its code block.
    """
    yield f"Suggested fix: {_sentence(defect.fix, 300)}"
    if len(defect.command) > _COMMAND_CHARACTERS:
        yield "The command is on the incident's Evidence tab."
    elif defect.command:
        fence = "`" + max(["``", *re.findall("`+", defect.command)], key=len)
        yield f"{fence}\n{defect.command}\n{fence}"


def _unread(diagnosis: Diagnosis, who: str = "The agents") -> str:
    missing = _missing(diagnosis)
    return f" {who} had no data, or only partial data, on {missing}." if missing else ""


def _missing(diagnosis: Diagnosis) -> str:
    signals = {text.signal_word(gap.signal) for gap in diagnosis.gaps} - {"impact", "details"}
    return text.listed(sorted(signals, key=lambda signal: (signal != "metrics", signal)))


def _actions(record: IncidentRecord, times: IncidentTimes) -> list[str]:
    """List the most recent actions and rollbacks, each with its approval and the results of its checks."""
    done: list[tuple[str, list[CheckOutcome]]] = []
    approval = ""
    for event in record.events:
        if event.kind == "approval.answered":
            approval = f" {_sentence(event_text(event).title, 80)}" if event.payload["answer"] == "approved" else ""
        elif event.kind == "check.judged" and done:
            done[-1][1].append(CheckOutcome.model_validate(event.payload))
        elif event.kind.startswith(("action.", "rollback.")) and not event.kind.endswith(".requested"):
            said = event_text(event)
            applied = event.kind.endswith(".received") and Receipt.model_validate(event.payload).applied
            words = _sentence(said.title if applied else said.line, 170)
            done.append((f"{_time(event.occurred_at, times)} · {words}{approval}", []))
            approval = ""
    lines = [f"- {words}{_checks(outcomes)}" for words, outcomes in done[-_MOST_ACTIONS:]]
    earlier = len(done) - len(lines)
    return [f"- The timeline has {text.counted(earlier, 'earlier action')}.", *lines] if earlier else lines


def _checks(outcomes: Sequence[CheckOutcome]) -> str:
    if not outcomes:
        return ""
    passed = f" {sum(each.met for each in outcomes)} of {text.counted(len(outcomes), 'check')} passed."
    failed = next((each for each in outcomes if not each.met), None)
    return f"{passed} {_sentence(current_wording(failed.reason), 100)}" if failed else passed


def _notes(record: IncidentRecord, times: IncidentTimes) -> Iterator[str]:
    """Yield the first note and the most recent notes. Space that short notes leave unused goes to longer notes."""
    notes = record.of_kind("incident.noted")
    shown = notes if len(notes) <= _MOST_NOTES else (notes[0], *notes[1 - _MOST_NOTES :])
    texts = [one_line(str(each.payload["text"]), _NOTE_CHARACTERS) for each in shown]
    room, left = _NOTE_CHARACTERS, _NOTE_CHARACTERS
    for done, length in enumerate(sorted(map(len, texts))):
        room = left // (len(texts) - done)
        left -= min(length, room)
    if shown:
        yield "Notes from the responders:"
        yield "\n>\n".join(
            f"> **{plain(note.actor, 40)}**, {_time(note.occurred_at, times)}: {plain(words, room)}"
            for note, words in zip(shown, texts, strict=True)
        )
    if len(notes) > len(shown):
        yield f"The timeline has {text.counted(len(notes) - len(shown), 'more note')}."


def _key_events(record: IncidentRecord, times: IncidentTimes, alerts: Sequence[Firing]) -> str:
    lines = ["| Time (UTC) | Event |", "|---|---|"]
    for row in key_events(record, times, alerts):
        words = plain(row.words, 140) + (f" ({row.times:,} times)" if row.times > 1 else "")
        if row.label:
            words = f"**{row.label}**{words.removeprefix(row.label) if words.startswith(row.label) else f': {words}'}"
        lines.append(f"| {_time(row.at, times)} | {words} |")
    return "\n".join(lines)


def _tasks(record: IncidentRecord) -> Iterator[str]:
    diagnosis, end = record.diagnosis, record.latest("incident.status_changed")
    closure = closing.closure if end and (closing := closing_of(end)) else ""
    if closure == "false_alarm":
        yield "Adjust the alert rule, so that it does not fire when nothing is wrong."
    if diagnosis is None or closure in ("false_alarm", "duplicate"):
        return
    cause, question = diagnosis.cause, current_wording(diagnosis.next_question)
    if cause is None:
        yield "Write down the root cause in this postmortem, and decide how to prevent it."
    elif record.incident.status == "resolved" and not fault_text(cause.fault).follow_ups:
        yield f"Find out what led to the {plain(cause_words(cause), 120)}, and fix it permanently."
    if cause is not None:
        yield from fault_text(cause.fault).follow_ups
    if defect := diagnosis.defect:
        if prevention := fault_text(defect.fault).prevention:
            yield plain(prevention.replace("SERVICE", defect.service))
    elif question and (cause is not None or incident_times(record).handed_over_at):
        yield f"Answer: {plain(question, 200)}" if question.endswith("?") else _sentence(question, 200)
    if missing := _missing(diagnosis):
        yield f"Connect {missing}, so that the next diagnosis can use them."


def _action(action: Action) -> str:
    return plain(text.action_text(action), 120)


def _sentence(words: str, longest: int) -> str:
    """Escape external text and end it with a full stop. Long text is cut after the last sentence that fits."""
    if len(words) > longest:
        words = words[:longest].rpartition(". ")[0] or words
    return text.full_stop(plain(words, longest))


def _time(moment: datetime, times: IncidentTimes) -> str:
    """Format a time of day, including the date if it differs from the incident's start date."""
    day = "" if moment.date() == times.started_at.date() else f"{moment.day} {moment:%b} "
    return day + text.clock_time(moment)
