"""Scores the clues of the Investigate tab on the faults for which the built-in checks find no cause."""

from collections.abc import Sequence
from dataclasses import dataclass

from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.diagnosis import find_first_alert_times
from incident_commander.incidents.summaries.content.clues import subject_of
from incident_commander.incidents.summaries.content.summarising import summarise_telemetry

from .description import Fault, System
from .diagnosis_scores import standing_answers
from .names import components_of
from .replay import Answer, Replayed

FIRST_CLUES = 3


@dataclass(frozen=True)
class FaultClues:
    """The first clues of one fault.

    Attributes:
        subjects: The service that each clue is about.
        rank: The position of the first clue about a faulty component, from 1. None if none of them is.
    """

    fault: str
    subjects: tuple[str | None, ...]
    rank: int | None


@dataclass(frozen=True)
class ScenarioClues:
    """The faults of one recording whose incidents were all inconclusive just before the fault ended."""

    scenario: str
    faults: tuple[FaultClues, ...]


def score_clues(system: System, replayed: Replayed) -> ScenarioClues:
    """Score a replay that kept its cases. Of several incidents, only the first that the fault opened counts."""
    cases = {(each.at, each.incident): each.case for each in replayed.looks}
    scores = []
    for played in replayed.recording.faults:
        fault, standing = system.faults[played["name"]], standing_answers(played, replayed)
        if fault.components and standing and not any(each.diagnosis.cause for each in standing):
            seen = [(answer, cases[answer.at, answer.incident]) for answer in standing]
            scores.append(clues_of(played["name"], fault, system, *first_opened(seen, played["on"])))
    return ScenarioClues(replayed.recording.name, tuple(scores))


def first_opened(seen: Sequence[tuple[Answer, Case]], since: float) -> tuple[Answer, Case]:
    """Return the first incident that was opened since a time, or else the first of all."""
    return min(seen, key=lambda each: ((opened := each[1].incident.opened_at.timestamp()) < since, opened))


def clues_of(name: str, fault: Fault, system: System, answer: Answer, case: Case) -> FaultClues:
    summary = summarise_telemetry(case.observations, find_first_alert_times(case), answer.diagnosis)
    subjects = tuple(subject_of(summary.item(each)) for each in summary.clues[:FIRST_CLUES])
    components = (components_of(each or "", system, answer.topology) for each in subjects)
    ranks = (rank for rank, each in enumerate(components, 1) if not each.isdisjoint(fault.components))
    return FaultClues(name, subjects, next(ranks, None))
