"""Reads and validates the form of the What if tab. The form data is untrusted."""

from collections.abc import Mapping

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.fixes.ballot import VOTERS, Voter
from incident_commander.core.fixes.voter_faults import VoterFault
from incident_commander.core.telemetry import Signal
from incident_commander.core.texts.wording import format_as_label, format_metric_name
from incident_commander.demo.replay.counterfactuals import WhatIfQuestion
from incident_commander.demo.replay.rebuilding import Withheld
from incident_commander.demo.replay.recording import Recording
from incident_commander.demo.replay.vote_again import SIGNALS
from incident_commander.demo.replay.what_if import WhatIf
from incident_commander.fixes.consensus.faults import FAULT_KINDS
from incident_commander.fixes.consensus.rule import load_quorum_rule
from incident_commander.web.views.vote.faults import ABSENT, FAULT_WORDS, HONEST

from .agents import parse_voter_fault

CHOICES: tuple[tuple[str, str], ...] = (
    (HONEST, format_as_label(HONEST)),
    (ABSENT, format_as_label(FAULT_WORDS[ABSENT])),
    *((kind, format_as_label(kind)) for kind in FAULT_KINDS),
)
"""The options for an agent, with their labels."""
SIGNAL_WORDS: Mapping[Signal, str] = {
    "metrics": "metrics",
    "logs": "logs",
    "traces": "traces",
    "changes": "changes",
    "topology": "topology",
    "impact": "customer impact",
}
Metric = tuple[ServiceName, str]


class MetricRow(Value):
    """A single series that can be hidden from the agents; `name` is its value in the form."""

    name: str
    label: str


class NotSupposable(ValueError):
    """Raised when the form asks for impossible conditions. The message says what is possible."""


def build_what_if_metric_rows(recording: Recording) -> list[MetricRow]:
    """Return the series that agents referred to in the recording."""
    return [
        MetricRow(name=_name((each.service, each.metric)), label=f"{format_metric_name(each.metric)} of {each.service}")
        for each in recording.traces
    ]


def parse_what_if_form(form: Mapping[str, object], chosen: Mapping[Voter, str], recording: Recording) -> WhatIfQuestion:
    """Return the changed conditions that a form describes.

    Args:
        chosen: The option to use for each agent that the form does not mention.

    Raises:
        NotSupposable: The form asks for something impossible, or changes nothing.
    """
    recorded = recording.run.faults
    absent: list[Voter] = []
    faults: dict[Voter, VoterFault] = {}
    honest: list[Voter] = []
    for voter in VOTERS:
        asked = form.get(f"agent-{voter}", chosen.get(voter, HONEST))
        if asked == ABSENT:
            absent.append(voter)
            continue
        try:
            fault = parse_voter_fault(asked)
        except ValueError as error:
            raise NotSupposable(str(error)) from error
        if fault is None and voter in recorded:
            honest.append(voter)
        elif fault is not None and fault != recorded.get(voter):
            faults[voter] = fault
    question = WhatIfQuestion(
        suppose=WhatIf(
            absent=tuple(absent),
            withheld=Withheld(signals=_signals(form), metrics=_metrics(form, recording)),
            required=_parse_required_votes(form),
            faults=faults,
        ),
        honest=tuple(honest),
    )
    if question == WhatIfQuestion():
        raise NotSupposable(
            "You have not changed anything. Leave out an agent, make one faulty, hide evidence, or change the votes "
            "needed."
        )
    return question


def parse_what_if_choice(choice: object) -> str:
    """Return the option with that name.

    Raises:
        NotSupposable: There is no option with that name.
    """
    if choice == ABSENT:
        return ABSENT
    try:
        return parse_voter_fault(choice) or HONEST
    except ValueError as error:
        raise NotSupposable(str(error)) from error


def _signals(form: Mapping[str, object]) -> tuple[Signal, ...]:
    known = {f"without-{signal}" for signal in SIGNALS}
    unknown = [str(name)[:40] for name in form if str(name).startswith("without-") and name not in known]
    if unknown:
        raise NotSupposable(f"There is no signal {unknown[0]!r}; there are {', '.join(SIGNALS)}.")
    return tuple(signal for signal in SIGNALS if form.get(f"without-{signal}"))


def _metrics(form: Mapping[str, object], recording: Recording) -> tuple[Metric, ...]:
    asked = str(form.get("metric") or "")
    if not asked:
        return ()
    found = next(
        ((each.service, each.metric) for each in recording.traces if _name((each.service, each.metric)) == asked), None
    )
    if found is None:
        raise NotSupposable(f"No agent used {asked[:80]!r} in this run; choose a series from the list.")
    return ((ServiceName(found[0]), found[1]),)


def _parse_required_votes(form: Mapping[str, object]) -> int | None:
    written = str(form.get("required") or load_quorum_rule().required).strip()
    if not (written.isascii() and written.isdigit() and len(written) < 3 and 1 <= int(written) <= len(VOTERS)):
        raise NotSupposable(f"The threshold {written[:40]!r} is not a whole number from 1 to {len(VOTERS)}.")
    return None if int(written) == load_quorum_rule().required else int(written)


def _name(metric: tuple[str, str]) -> str:
    return "/".join(metric)
