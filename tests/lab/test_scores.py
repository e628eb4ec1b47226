import dataclasses
import json
from pathlib import Path

import pytest

from incident_commander.core.diagnosis.findings import Diagnosis, Hypothesis, Verdict
from incident_commander.core.fixes.plan import Action
from incident_commander.core.telemetry import Service, Topology

from . import archive, scoring, systems
from .diagnosis_scores import ScenarioScore, score_diagnoses
from .discovery_scores import compared, score_discovery
from .replay import Answer, Replayed
from .reports import scores_text
from .toy import toy_recording, toy_system

SYSTEM = toy_system(Path("toy"))


def _answer(at: float, service: str, said: str = "", verdict: Verdict = "likely", **more: object) -> Answer:
    cause = Hypothesis(rank=1, service=service, fault="service_down", probability=0.6)
    found = Diagnosis(verdict=verdict, hypotheses=(cause,))
    return dataclasses.replace(Answer(at, "inc-1", Topology(), found, said or f"Outage of {service}"), **more)


def _score(*answers: Answer, **faults: tuple[float, float]) -> ScenarioScore:
    played = [{"name": name, "on": on, "off": off} for name, (on, off) in faults.items()]
    return score_diagnoses(SYSTEM, Replayed(dataclasses.replace(toy_recording(), faults=played), list(answers)))


def test_the_headline_is_the_last_answer_and_an_earlier_confident_mistake_still_counts() -> None:
    score = _score(_answer(10, "web"), _answer(99, "STOCK-1"), crash=(0, 100))
    assert (score.reason, score.faults[0].first_component, score.faults[0].lasts) == (True, False, True)
    assert score.confident_wrong == ("Outage of web",)


def test_a_reason_needs_the_right_component_and_a_phrase_of_each_group() -> None:
    partly = _score(_answer(9, "db", "Lock in db"), lock=(0, 100))
    assert (partly.component, partly.reason, partly.confident_wrong_reason) == (True, False, ("Lock in db",))
    assert _score(_answer(9, "postgres", "A row is LOCKED"), lock=(0, 100)).reason
    assert not _score(_answer(9, "web", "A row is locked"), lock=(0, 100)).reason


def test_a_confident_answer_with_a_wrong_reason_counts_as_wrong() -> None:
    answers = {
        "wrong reason": _answer(9, "db", "Disk full in db"),
        "wrong component": _answer(9, "web", "A row is locked"),
        "right": _answer(9, "db", "A row is locked"),
        "guess": _answer(9, "db", "Disk full in db", "inconclusive"),
    }
    results = [dataclasses.asdict(_score(each, lock=(0, 100))) for each in answers.values()]
    assert [scoring.is_confident_and_wrong(each) for each in results] == [True, True, False, False]
    assert scoring.totals_of(results)["confident_and_wrong"] == 2


def test_a_first_contact_score_is_shown_with_its_wrong_reasons_counted_as_wrong() -> None:
    first = json.loads((systems.named("chat").folder / scoring.FIRST_CONTACT).read_text())
    score = {"system": "chat", "totals": scoring.totals_of([]), "scenarios": [], "first_contact": first}
    assert first["totals"]["confident_wrong"] == 9
    assert "12 (3)" in scores_text([score], [], details=False)


def test_a_guess_counts_only_if_it_is_shown_and_is_never_a_confident_mistake() -> None:
    shown = _score(_answer(9, "stock", verdict="inconclusive"), crash=(0, 100))
    assert (shown.reason, shown.faults[0].confident) == (True, False)
    assert not _score(_answer(9, "stock", "Not known yet.", "inconclusive"), crash=(0, 100)).component
    assert _score(_answer(9, "web", verdict="inconclusive"), crash=(0, 100)).confident_wrong == ()


def test_a_right_answer_that_is_replaced_during_the_recovery_does_not_last() -> None:
    score = _score(_answer(99, "stock"), _answer(130, "web"), crash=(0, 100))
    assert (score.reason, score.faults[0].lasts) == (True, False)


def test_a_fault_without_a_diagnosis_is_missed() -> None:
    score = _score(crash=(0, 100))
    assert (score.component, score.faults[0].lasts) == (False, None)


def test_an_action_cures_only_on_the_component_at_fault() -> None:
    def effects(name: str, target: str, fault: str) -> tuple[int, ...]:
        score = _score(_answer(9, "stock", action=Action(name=name, target=target)), **{fault: (0, 100)})
        return len(score.curing), len(score.useless), len(score.harmful)

    assert effects("restart", "stock", "crash") == (1, 0, 0)
    assert effects("restart", "web", "crash") == effects("rollback", "stock", "crash") == (0, 1, 0)
    assert effects("scale_out", "web", "lock") == (0, 0, 1)
    stopped = _score(_answer(9, "stock", stopped=(Action(name="restart", target="stock"),)), crash=(0, 100))
    assert (stopped.stopped_curing, stopped.curing) == (("restart stock",), ())


@pytest.mark.parametrize("faults", [{}, {"noise": (0, 100)}], ids=["healthy", "false alarm"])
def test_without_a_fault_nobody_may_be_accused_and_no_action_proposed(faults: dict) -> None:
    guess = _answer(9, "web", verdict="inconclusive")
    assert _score(**faults).reason
    assert _score(guess, **faults).reason
    assert not _score(_answer(9, "web"), guess, **faults).reason
    assert not _score(dataclasses.replace(guess, action=Action(name="restart", target="web")), **faults).reason


def test_two_faults_at_once_need_both_answers() -> None:
    both = {"crash": (0, 100), "lock": (0, 100)}
    one = _score(_answer(99, "stock"), **both)
    assert (one.component, one.confident_wrong) == (False, ())
    assert _score(_answer(99, "stock"), _answer(99, "db", "Table lock", incident="inc-2"), **both).reason


def test_blaming_an_earlier_fault_for_the_next_one_is_wrong() -> None:
    score = _score(_answer(99, "stock"), _answer(299, "stock"), crash=(0, 100), lock=(200, 300))
    assert [fault.component for fault in score.faults] == [True, False]
    assert score.confident_wrong == ("Outage of stock",)


def test_dependencies_are_compared_under_their_true_names() -> None:
    calls = (("Frontend", "stock-1"), ("web", "stock"), ("web", "frontend"), ("db", "stock"), ("exporter", "db"))
    graph = compared(Topology(calls=calls), SYSTEM)
    assert (graph.true, graph.false) == ({("web", "stock")}, {("db", "stock"), ("exporter", "db")})
    aliased = Topology(services=(Service(name="pg", kind="unknown", aliases=("Postgres",)),), calls=(("stock", "pg"),))
    assert compared(aliased, SYSTEM).true == {("stock", "db")}


def test_a_second_name_and_an_exporter_are_extra_services_and_joining_two_programs_gains_nothing() -> None:
    aliases = {"web": (), "frontend": (), "exporter": (), "stock": ("postgres",)}
    services = tuple(Service(name=name, kind="unknown", aliases=others) for name, others in aliases.items())
    score = score_discovery(SYSTEM, Replayed(toy_recording(), topology=Topology(services=services)))
    assert (score.services, score.programs, score.split, score.mixed) == (4, 2, (("frontend", "web"),), ("stock",))


@pytest.mark.usefixtures("long_computation")
def test_a_new_system_is_diagnosed_only_after_its_first_contact_which_is_stored_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    system, git = toy_system(tmp_path), {"status": " M incident_commander/a.py", "rev-parse": "c0ffee" * 6}
    archive.pack(system, [toy_recording()])
    monkeypatch.setattr(scoring, "_git", lambda command, *_: git[command])
    with pytest.raises(scoring.NotScored, match="has no first-contact score"):
        scoring.score(system)
    with pytest.raises(scoring.NotScored, match="Commit these changes first"):
        scoring.score_first_contact(system)
    git["status"] = ""
    score = scoring.score_first_contact(system)
    stored = json.loads((tmp_path / scoring.FIRST_CONTACT).read_text())
    assert (stored["commit"], stored["totals"]["component"]) == (git["rev-parse"], 1)
    assert [result["scenario"] for result in stored["scenarios"]] == ["crash"]
    assert "first contact, c0ffeec0" in scores_text([score], [], details=True)
    assert scoring.may_diagnose(system)
    with pytest.raises(scoring.NotScored, match="never replaced"):
        scoring.score_first_contact(system)
