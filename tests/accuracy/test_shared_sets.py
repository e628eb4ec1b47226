"""The labelled data sets next to the checkout meet their floors. They are not part of the repository."""

from pathlib import Path

import pytest

from incident_commander.bench.causes.labelled import LabelledCase
from incident_commander.bench.causes.scores import CaseLabel, CaseScore, score_diagnosis
from incident_commander.bench.causes.sets import find_labelled_sets
from incident_commander.bench.public_data.logs import run_logs
from incident_commander.bench.public_data.nab import run_nab
from incident_commander.bench.public_data.petshop import run_petshop
from incident_commander.bench.public_data.rootcause import run_rootcause
from incident_commander.fixes.agents.diagnosis import diagnose_from_telemetry

from ..running import PUBLIC_DATA
from .floors import Measure, assert_meets_floors, mistakes, stored_floors, successes

pytestmark = pytest.mark.usefixtures("accuracy_run")

PRESENT = {each.name: each for each in find_labelled_sets(PUBLIC_DATA).values()}
STORED = {name.removeprefix("causes/") for name in stored_floors() if name.startswith("causes/")}


@pytest.mark.parametrize("name", sorted({*PRESENT, *STORED}))
def test_the_causes_of_a_set_meet_their_floors(name: str) -> None:
    require_folder(name)
    cases = {case.name: diagnosed(case) for case in PRESENT[name].cases()}
    faults = {case: each for case, each in cases.items() if each.service}
    labelled = {case: each for case, each in faults.items() if each.kinds}
    healthy = {case: each for case, each in cases.items() if not each.service}
    measures = {
        "faults": Measure(len(faults)),
        "right_service": successes({case: each.top1 for case, each in faults.items()}),
        "right_service_in_top_3": successes({case: each.top3 for case, each in faults.items()}),
        "labelled_with_kind": Measure(len(labelled)),
        "right_kind": successes({case: each.kind_right for case, each in labelled.items()}),
        "right_and_confident": successes({case: is_confident_and_right(each) for case, each in faults.items()}),
        "without_fault": Measure(len(healthy)),
        "left_alone": successes({case: each.solved for case, each in healthy.items()}),
        "confident_and_wrong": mistakes({case: is_confident_and_wrong(each) for case, each in cases.items()}),
    }
    assert_meets_floors(f"causes/{name}", measures)


def test_bench_rootcause_meets_its_floors() -> None:
    cases = run_rootcause(require_folder("rootcausebench")).cases
    measures = {
        "right_commit": successes({each.name: each.commit_right for each in cases}),
        "right_first_failing_service": successes({each.name: each.first_failing_right for each in cases}),
        "right_remediation": successes({each.name: each.remediation_right for each in cases}),
        "decoys_blamed": mistakes({each.name: each.decoy_hit for each in cases}),
    }
    assert_meets_floors("bench/rootcause", measures)


def test_bench_petshop_meets_its_floors() -> None:
    result = run_petshop(require_folder("petshop"))
    is_first = {f"{each.scenario}/{each.split}/{each.issue}": each.rank == 1 for each in result.issues}
    measures = {"right_service": successes(is_first), "left_alone": Measure(sum(each.quiet for each in result.normal))}
    assert_meets_floors("bench/petshop", measures)


def test_bench_logs_meets_its_floors() -> None:
    systems = run_logs(require_folder("loghub_2k")).systems
    assert_meets_floors("bench/logs", {each.system: Measure(round(each.accuracy, 4)) for each in systems})


def test_bench_nab_meets_its_floors() -> None:
    profiles = run_nab(require_folder("nab")).profiles
    assert_meets_floors("bench/nab", {name: Measure(round(points, 1)) for name, points in profiles.items()})


def require_folder(name: str) -> Path:
    """Return the folder of a data set, or skip the test if it is absent."""
    folder = PUBLIC_DATA / name
    if not folder.is_dir():
        pytest.skip(f"needs the data set in {folder}")
    return folder


def diagnosed(case: LabelledCase) -> CaseScore:
    """Score a case with the weights that users get, as `bench causes --shipped` does."""
    return score_diagnosis(
        CaseLabel.of(case), diagnose_from_telemetry(case.observations, case.alerting, case.impact).diagnosis
    )


def is_confident_and_right(case: CaseScore) -> bool:
    return case.verdict != "inconclusive" and case.cause_right


def is_confident_and_wrong(case: CaseScore) -> bool:
    """Return whether a likely or confirmed answer has the wrong service, or the wrong kind of fault."""
    has_wrong_cause = case.verdict != "inconclusive" and not case.cause_right
    has_wrong_service = case.service_verdict != "inconclusive" and not case.top1
    return has_wrong_cause or has_wrong_service
