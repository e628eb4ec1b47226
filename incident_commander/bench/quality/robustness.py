"""Measures the share of diagnoses that stay the same when the same telemetry is represented differently."""

from collections.abc import Iterable, Iterator
from pathlib import Path

from incident_commander.core.base import Value
from incident_commander.demo.simulator.scenarios import generate_episode, load_scenarios
from incident_commander.demo.simulator.topology import load_company
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry
from incident_commander.telemetry.case_folder import CaseFolderError, read_case
from incident_commander.web.views.terminal.case_report import build_diagnosis_input

from ..figures import format_text_table
from ..input_files import BadData
from .diagnoses import capture_first_alarm_input
from .variations import FEWER_FACTS, SAME_FACTS, DiagnosisInput, build_service_alias

GOAL = 0.9
_NO_CAUSE = ("nobody", "no fault")


class Survival(Value):
    """The effect of one change to the telemetry on the diagnoses.

    Attributes:
        same_service: The share of cases that still blame the same service, or still blame no service.
        same_answer: The share of cases that also keep the same kind of fault.
        goal: The target for `same_answer`, or None if the change removes evidence.
        changed: A description of each case whose answer changed.
    """

    change: str
    same_service: float
    same_answer: float
    goal: float | None
    changed: tuple[str, ...]


class RobustnessScores(Value):
    """The JSON output of `bench robustness`."""

    cases: int
    changes: tuple[Survival, ...]


def build_demo_inputs(seeds: Iterable[int]) -> Iterator[tuple[str, DiagnosisInput]]:
    """Yield the name and diagnosis input of every demo scenario and seed that raises an alarm."""
    for seed in seeds:
        for scenario in load_scenarios():
            if question := capture_first_alarm_input(generate_episode(load_company(), scenario, seed)):
                yield f"{scenario.name} {seed}", question


def load_recorded_inputs(data: Path) -> Iterator[tuple[str, DiagnosisInput]]:
    """Yield every case folder at any depth under a folder, with its path.

    Raises:
        BadData: there is no case folder, or a case cannot be read.
    """
    folders = sorted(path.parent for path in data.rglob("alert.json"))
    if not folders:
        raise BadData(
            f"there is no alert.json under {data}. Give a folder of recorded incidents; "
            "see docs/how-to/recorded-incidents.md."
        )
    for folder in folders:
        try:
            case = read_case(folder)
        except CaseFolderError as error:
            raise BadData(str(error)) from error
        yield str(folder.relative_to(data)), DiagnosisInput(*build_diagnosis_input(case))


def measure_robustness(questions: Iterable[tuple[str, DiagnosisInput]]) -> RobustnessScores:
    """Diagnose one or more incidents, both unchanged and after each change to their telemetry."""
    changes = SAME_FACTS | FEWER_FACTS
    changed: dict[str, list[str]] = {change: [] for change in changes}
    same_service, cases = dict.fromkeys(changes, 0), 0
    for name, question in questions:
        cases += 1
        service, fault = _answer(question)
        for change, vary in changes.items():
            other, other_fault = _answer(vary(question))
            same = other in (service, build_service_alias(service))
            same_service[change] += same
            if not same or other_fault != fault:
                changed[change].append(f"{name}: {fault} of {service} became {other_fault} of {other}")
    survivals = (
        Survival(
            change=change,
            same_service=same_service[change] / cases,
            same_answer=1.0 - len(changed[change]) / cases,
            goal=GOAL if change in SAME_FACTS else None,
            changed=tuple(changed[change]),
        )
        for change in changes
    )
    return RobustnessScores(cases=cases, changes=tuple(survivals))


def format_robustness_scores(scores: RobustnessScores) -> str:
    """Format the scores as text: a line for each change, followed by the answers that changed unexpectedly."""
    rows = [
        (
            each.change,
            f"{each.same_service:.0%}",
            f"{each.same_answer:.0%}",
            "" if each.goal is None else f"{each.goal:.0%} {'met' if each.same_answer >= each.goal else 'MISSED'}",
        )
        for each in scores.changes
    ]
    changed = [f"{each.change}, {case}" for each in scores.changes if each.goal for case in each.changed]
    return "\n".join(
        [format_text_table((f"{scores.cases} cases", "same service", "and kind", "goal"), rows), "", *changed]
    )


def _answer(question: DiagnosisInput) -> tuple[str, str]:
    """Return the service and the kind of fault of the most probable cause.

    A cause is returned only if a fault in that service is more probable than no fault at all.
    """
    found = diagnose_from_telemetry(question.observations, question.alerting, question.impact)
    place = found.diagnosis.location
    there = sum(each.probability for each in found.diagnosis.hypotheses if place and each.service == place.service)
    return (place.service, place.fault) if place and there > found.nothing else _NO_CAUSE
