"""A summary of a recording: why the agents decided as they did, how it ended, and how it was made."""

from collections import Counter
from collections.abc import Sequence

from ...agents.event_text import event_text
from ...agents.event_text.words import disagreement_words
from ...domain.base import Value
from ...domain.findings import Diagnosis
from ...domain.record import IncidentRecord
from ...domain.texts import wording as text
from ...domain.texts.missing_data import missing_data
from ...domain.texts.model_texts import conclusion_text
from ...domain.texts.titles import capitalised_title
from ...domain.times import incident_times
from ...domain.usage import ENDPOINT_KINDS
from ...replay.recording import Recording
from ..decision import quorum_view
from ..insights import answering
from ..rounds import FAULT_WORDS
from .confidence import margin_text
from .producers import ProducerRow, producer_rows
from .rule import rule_of


class Finding(Value):
    """One step of the decision: its result, and the reasons as sentences."""

    result: str = ""
    reasons: tuple[str, ...] = ()


class HeadView(Value):
    """The header that is shown above a recording. `name` is empty if no recording is displayed.

    Attributes:
        incident: The title of the incident. If no alert fired, this field and `cause`, `decision` and `outcome` are
            empty.
        judgement: The outcome compared with the real cause, which the agents never saw.
        right: Whether the cause was identified correctly.
        services: The AI services that answered, each with its source.
        answered: A short summary of `services`.
        faults: The voters with an injected fault in this run.
    """

    name: str = ""
    title: str = ""
    description: str = ""
    scenario: str = ""
    seed: int = 0
    recorded: str = ""
    versions: str = ""
    incident: str = ""
    cause: Finding = Finding()
    decision: Finding = Finding()
    outcome: Finding = Finding()
    events: int = 0
    judgement: str = ""
    right: bool = False
    unasked: str = ""
    services: tuple[tuple[str, str], ...] = ()
    answered: str = ""
    faults: tuple[str, ...] = ()
    producers: tuple[ProducerRow, ...] = ()


def head_view(name: str, recording: Recording) -> HeadView:
    """Return the header of the recording with this name."""
    record = recording.shown_record
    view = HeadView(
        name=name,
        title=recording.title,
        description=recording.description,
        scenario=recording.run.scenario,
        seed=recording.run.seed,
        recorded=text.date_time(recording.recorded_at),
        versions=", ".join(f"{what} {version}" for what, version in recording.versions.items()),
        judgement=_judgement(recording),
        right=recording.report.root_cause.correct,
        unasked=_unasked(recording),
        faults=tuple(
            f"{text.sentence(voter)} was {FAULT_WORDS[fault]}" for voter, fault in recording.run.faults.items()
        ),
        producers=producer_rows(recording),
    )
    if record is None:
        return view
    services = answering(record.ai_usage)
    return view.model_copy(
        update={
            "incident": record.incident.title,
            "cause": _with_model(_cause(record), record),
            "decision": _decision(record),
            "outcome": _outcome(record),
            "events": len(record.events),
            "services": services,
            "answered": services_text(services),
        }
    )


def status_text(status: str) -> str:
    """Describe how a recorded incident ended."""
    return "Handed to a person" if status == "escalated" else text.sentence(status)


def services_text(answered: Sequence[tuple[str, str]]) -> str:
    """Describe how many AI services answered and from where, given their names and sources.

    Return an empty string if no service answered.
    """
    kinds = dict.fromkeys(ENDPOINT_KINDS[service] for service, _ in answered if service in ENDPOINT_KINDS)
    counts = Counter(source for service, source in answered if service not in ENDPOINT_KINDS)
    told = [f"Investigation recorded from an {kind}" for kind in kinds]
    told += (
        f"Requests for {text.counted(count, 'AWS service')}, with no real answers"
        if source == "loopback"
        else f"{text.counted(count, 'AI service')} ({source})"
        for source, count in counts.items()
    )
    return ". ".join(told)


def _with_model(found: Finding, record: IncidentRecord) -> Finding:
    standing = record.standing_investigation
    said = conclusion_text(standing.conclusion, standing.suggestions) if standing else ""
    note = "That conclusion is not part of the agents' diagnosis, and may be wrong."
    return found.updated({"reasons": (*found.reasons, f"{said} {note}")}) if said else found


def _cause(record: IncidentRecord) -> Finding:
    diagnosis = record.diagnosis or Diagnosis(verdict="inconclusive")
    title, cause = capitalised_title(diagnosis), diagnosis.cause
    if cause is None:
        doubt = "The evidence was too weak for any of the possible causes."
        if place := diagnosis.place:
            doubt = f"The fault is in this service with a probability of {text.share(place.probability)}."
        return Finding(result=title, reasons=tuple(filter(None, (doubt, missing_data(diagnosis)))))
    strongest = max(cause.evidence, key=lambda each: each.weight, default=None)
    return _finding(
        title,
        f"The diagnosis is {diagnosis.verdict}, with a probability of {text.share(cause.probability)}",
        margin_text(diagnosis.hypotheses),
        f"Strongest evidence: {strongest.what}" if strongest else "",
    ).updated({"result": title})  # the name of a service keeps its spelling


def _decision(record: IncidentRecord) -> Finding:
    plan, tally = record.chosen, record.tally
    if plan is None:
        return _finding("No plan was chosen", disagreement_words(tally) if tally else "There was no vote")
    reasons = {each.ballot.voter: each.ballot.judgement for each in record.ballots}
    own = reasons.get("resolution")
    permitted = record.latest("approval.answered") or record.latest("authorisation.decided")
    return _finding(
        text.plan_text(plan),
        quorum_view(record, rule_of(record)).text,
        f"The resolution agent's reason: {own.reason}" if own and own.choice == plan.digest else "",
        event_text(permitted).title if permitted else "",
    )


def _outcome(record: IncidentRecord) -> Finding:
    incident, outcomes, changed = record.incident, record.check_outcomes, record.latest("incident.status_changed")
    passed = f"{sum(each.met for each in outcomes)} of {text.counted(len(outcomes), 'check')} passed after the action"
    return _finding(
        status_text(incident.status),
        passed if outcomes else "",
        event_text(changed).detail if changed and incident.status != "resolved" and record.chosen else "",
        *(f"{each.label}: {each.text}" for each in incident_times(record).durations()),
    )


def _finding(result: str, *reasons: str) -> Finding:
    sentences = (f"{each[0].upper()}{each[1:].removesuffix('.')}." for each in reasons if each)
    return Finding(result=result[0].upper() + result[1:], reasons=tuple(sentences))


def _judgement(recording: Recording) -> str:
    answer, report = recording.answer, recording.report
    right = report.root_cause.correct
    decision = f"Their decision was {'right' if report.plan.acceptable else 'wrong'}."
    if answer.service and answer.fault:
        found = "The agents identified it correctly." if right else "The agents did not identify it."
        fault = text.words(answer.fault)
        return f'The simulation injected the fault "{fault}" into {answer.service}. {found} {decision}'
    named = (
        "The agents correctly reported no root cause."
        if right
        else "The agents reported a root cause that did not exist."
    )
    return f"The simulation injected no fault. {named} {decision}"


def _unasked(recording: Recording) -> str:
    asked = recording.record is not None and recording.record.ai_usage
    return "No AI service answered" if asked else "No language model was used"
