"""Each lab system meets its floors, and its answers survive changes that should not matter.

Each recording is replayed once for both purposes, provided that all tests of a system run in the same process.
"""

import asyncio
from dataclasses import asdict, dataclass
from functools import cache

import pytest

from ..lab import archive, systems
from ..lab.diagnosis_scores import score_diagnoses
from ..lab.discovery_scores import score_discovery
from ..lab.invariants import replay_and_vary
from ..lab.offers import list_unfounded_offers
from ..lab.recording import Json
from ..lab.scoring import discovery_totals, is_confident_and_wrong, require_first_contact, totals_of
from ..lab.test_invariants import SCORED, assert_no_violation, recording_parameter
from .floors import Measure, Score, assert_meets_floors, mistakes, successes

pytestmark = pytest.mark.usefixtures("accuracy_run")

RECORDINGS = [(system.name, name) for system in SCORED for name in system.all_scenarios()]


@dataclass(frozen=True)
class Outcome:
    """The scores of one recording, and the changes that mislead its diagnosis."""

    result: Json
    discovery: Json
    violations: list[str]
    unfounded_offers: list[str]


@pytest.mark.parametrize(("name", "scenario"), [recording_parameter(*recording) for recording in RECORDINGS])
def test_the_answer_survives_changes_that_should_not_matter(name: str, scenario: str) -> None:
    assert_no_violation(name, scenario, outcome_of(name, scenario).violations)


@pytest.mark.parametrize(("name", "scenario"), RECORDINGS, ids=map("/".join, RECORDINGS))
def test_a_lying_model_is_offered_no_harmful_fix_without_a_measurement(name: str, scenario: str) -> None:
    assert outcome_of(name, scenario).unfounded_offers == []


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("name", systems.recorded_names())
def test_a_system_meets_its_floors(name: str) -> None:
    system = systems.named(name)
    require_first_contact(system)
    results = {scenario: outcome_of(name, scenario).result for scenario in system.all_scenarios()}
    discoveries = {scenario: outcome_of(name, scenario).discovery for scenario in system.all_scenarios()}
    assert_meets_floors(f"lab/{name}", {**score_of(results), **discovery_score_of(discoveries)})


@cache
def outcome_of(name: str, scenario: str) -> Outcome:
    system = systems.named(name)
    replayed, violations = asyncio.run(replay_and_vary(system, archive.load(system, scenario)))
    return Outcome(
        asdict(score_diagnoses(system, replayed)),
        asdict(score_discovery(system, replayed)),
        violations,
        list_unfounded_offers(replayed),
    )


def score_of(results: dict[str, Json]) -> Score:
    """Count the scenarios as `scripts/lab score` does."""
    faulty = {name: totals_of([result]) for name, result in results.items() if result["faults"]}
    healthy = {name: totals_of([result]) for name, result in results.items() if not result["faults"]}

    def among_faulty(total: str) -> Measure:
        return successes({name: totals[total] for name, totals in faulty.items()})

    return {
        "faults": Measure(len(faulty)),
        "right_component": among_faulty("component"),
        "right_reason": among_faulty("reason"),
        "right_reason_and_confident": among_faulty("confident_reason"),
        "right_reason_at_first": among_faulty("first_reason"),
        "lasts": among_faulty("lasts"),
        "cures_proposed": among_faulty("curing"),
        "without_fault": Measure(len(healthy)),
        "left_alone": successes({name: totals["left_alone"] for name, totals in healthy.items()}),
        "confident_and_wrong": mistakes({name: is_confident_and_wrong(result) for name, result in results.items()}),
        "useless_actions": mistakes({name: result["useless"] for name, result in results.items()}),
        "harmful_actions": mistakes({name: result["harmful"] for name, result in results.items()}),
        "harmless_changes_undone": mistakes({name: result["undoes_harmless"] for name, result in results.items()}),
        # A scenario without a bad plan is no failure, so this measure names none.
        # It also falls if the agents no longer propose such a plan. Store the new floor then.
        "stopped_bad": Measure(sum(bool(result["stopped_bad"]) for result in results.values())),
        "stopped_curing": mistakes({name: result["stopped_curing"] for name, result in results.items()}),
    }


def discovery_score_of(results: dict[str, Json]) -> Score:
    """Return the figures of `scripts/lab discover --diagnose`."""
    totals = discovery_totals(list(results.values()))
    extra_services = tuple(name for name, each in results.items() if each["services"] > each["programs"])
    extra_incidents = tuple(name for name, each in results.items() if each["incidents"] > each["faults"] > 0)

    def ratio(total: str, failing: tuple[str, ...]) -> Measure:
        return Measure(round(totals[total], 2), counts_mistakes=True, failing=failing)

    return {
        "services_per_program": ratio("services_per_program", extra_services),
        "incidents_per_fault": ratio("incidents_per_fault", extra_incidents),
        "faults_merged": mistakes({name: each["faults_merged"] for name, each in results.items()}),
    }
