"""The header of a recording: how it was made, and whether the agents were right."""

from collections import Counter
from collections.abc import Sequence

from incident_commander.core.base import Value
from incident_commander.core.llm.usage import ENDPOINT_KINDS
from incident_commander.core.story import build_story
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_date_time
from incident_commander.demo.replay.recording import Recording

from ..incident.insights import list_answering_services
from ..vote.faults import FAULT_WORDS
from .producers import ProducerRow, build_producer_rows


class HeadView(Value):
    """The header that is shown above a recording. `name` is empty if no recording is displayed.

    Attributes:
        answer, basis: The cause with its certainty, and who found it, as the incident's story tells them.
        incident: The title of the incident. It is empty if no alert fired.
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
    answer: str = "No alert fired."
    basis: str = ""
    incident: str = ""
    events: int = 0
    judgement: str = ""
    right: bool = False
    unasked: str = ""
    services: tuple[tuple[str, str], ...] = ()
    answered: str = ""
    faults: tuple[str, ...] = ()
    producers: tuple[ProducerRow, ...] = ()


def build_recording_header(name: str, recording: Recording) -> HeadView:
    """Return the header of the recording with this name."""
    record = recording.shown_record
    view = HeadView(
        name=name,
        title=recording.title,
        description=recording.description,
        scenario=recording.run.scenario,
        seed=recording.run.seed,
        recorded=format_local_date_time(recording.recorded_at),
        versions=", ".join(f"{what} {version}" for what, version in recording.versions.items()),
        judgement=_judgement(recording),
        right=recording.report.root_cause.correct,
        unasked=_explain_no_ai_answers(recording),
        faults=tuple(
            f"{text.format_as_label(voter)} was {FAULT_WORDS[fault]}" for voter, fault in recording.run.faults.items()
        ),
        producers=build_producer_rows(recording),
    )
    if record is None:
        return view
    services = list_answering_services(record.ai_usage)
    cause = build_story(record).cause
    return view.model_copy(
        update={
            "answer": cause.headline,
            "basis": text.join_sentences(cause.basis, cause.disagreement),
            "incident": record.incident.title,
            "events": len(record.events),
            "services": services,
            "answered": describe_answering_services(services),
        }
    )


def describe_recorded_outcome(status: str) -> str:
    """Describe how a recorded incident ended."""
    return "Handed to a person" if status == "escalated" else text.format_as_label(status)


def describe_answering_services(answered: Sequence[tuple[str, str]]) -> str:
    """Describe how many AI services answered and from where, given their names and sources.

    Return an empty string if no service answered.
    """
    kinds = dict.fromkeys(ENDPOINT_KINDS[service] for service, _ in answered if service in ENDPOINT_KINDS)
    counts = Counter(source for service, source in answered if service not in ENDPOINT_KINDS)
    told = [f"Investigation recorded from an {kind}" for kind in kinds]
    told += (
        f"Requests for {text.format_count(count, 'AWS service')}, with no real answers"
        if source == "loopback"
        else f"{text.format_count(count, 'AI service')} ({source})"
        for source, count in counts.items()
    )
    return ". ".join(told)


def _judgement(recording: Recording) -> str:
    answer, report = recording.answer, recording.report
    right = report.root_cause.correct
    decision = f"Their decision was {'right' if report.plan.acceptable else 'wrong'}."
    if answer.service and answer.fault:
        found = "The agents identified it correctly." if right else "The agents did not identify it."
        fault = text.format_identifier(answer.fault)
        return f'The simulation injected the fault "{fault}" into {answer.service}. {found} {decision}'
    named = (
        "The agents correctly reported no root cause."
        if right
        else "The agents reported a root cause that did not exist."
    )
    return f"The simulation injected no fault. {named} {decision}"


def _explain_no_ai_answers(recording: Recording) -> str:
    asked = recording.record is not None and recording.record.ai_usage
    return "No AI service answered" if asked else "No language model was used"
