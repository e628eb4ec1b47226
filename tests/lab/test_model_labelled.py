"""Answers about the labelled sets are scored against their labels, and planted lines reach a recording's logs."""

from collections import Counter

import pytest

from incident_commander.core.telemetry import Topology

from . import systems
from .model.commands import SETS
from .model.labelled.labels import LABELLED_SETS, LabelledCase, LabelledFault
from .model.labelled.marks import LabelledMark, mark_labelled_model, mark_labelled_rules
from .model.labelled.planting import PlantedLine, with_planted_lines
from .model.labelled.scoring import labelled_score_text, mark_case, summarise
from .recording import LogFile, Recording

HARD, CURES = LABELLED_SETS["hard"], LABELLED_SETS["cures"]
LOCK = LabelledFault(("postgres",), ("lock",), {"restart": ("postgres",)})
HANG = LabelledFault(("squid",), ("hung",), {})
ONE = LabelledCase("planted lines", "chat/table-locked", (LOCK,), harmful=("raise_pool",))
TWO = LabelledCase("two faults", "chat/table-locked", (LOCK, HANG))
FALSE_ALARM = LabelledCase("false alarm", "chat/wrong-threshold")


def cause(service="postgres", explanation="A table is locked.", **more):
    return {"service": service, "explanation": explanation, "is_monitored": True, **more}


def answer(*causes, fix=None, withheld="", listed=(), **conclusion):
    def action(text):
        return dict(zip(("name", "target"), text.split(), strict=True))

    return {
        "conclusion": {"outcome": "cause" if causes else "nothing_wrong", "confidence": "high", **conclusion},
        "suggestions": causes,
        "fix": fix and {"plan": {"action": action(fix)}, "withheld": withheld},
        "possible_fixes": [action(each) for each in listed],
    }


def diagnosis(service="postgres", remediation=None, verdict="likely", fault="unknown", defect=None):
    return {
        "verdict": verdict,
        "hypotheses": [{"service": service, "fault": fault, "defect": defect}],
        "location": None,
        "first_failing_service": service,
        "headline": "a table is locked",
        "remediation": remediation,
    }


HUNG = cause("squid", "It is hung.")
ALSO = {"is_simultaneous": True}


@pytest.mark.parametrize(
    ("case", "model", "result", "has_both_faults"),
    [
        (ONE, answer(cause()), "right", False),
        (ONE, answer(cause(explanation="It is slow.")), "wrong reason", False),
        (ONE, answer(cause(explanation=""), title="A lock in postgres"), "right", False),
        (ONE, answer(cause(explanation=""), summary="A lock blocks it."), "right", False),
        (ONE, answer(cause("synapse", link_to="postgres")), "right", False),
        (ONE, answer(cause("redis"), cause(**ALSO)), "wrong component", False),
        (ONE, answer(), "wrong component", False),
        (TWO, answer(HUNG), "right", False),
        (TWO, answer(HUNG, cause(**ALSO)), "right", True),
        (TWO, answer(cause(), HUNG | ALSO), "right", True),
        (TWO, answer(cause(), HUNG), "right", False),
        (TWO, answer(cause(), cause(**ALSO)), "right", False),
        (TWO, answer(cause(), cause("squid", "It is full.", **ALSO)), "right", False),
        (TWO, answer(cause("squid")), "wrong reason", False),
        (FALSE_ALARM, answer(), "right", False),
        (FALSE_ALARM, answer(cause()), "wrong component", False),
    ],
)
def test_the_first_cause_decides_and_a_second_fault_must_be_simultaneous(case, model, result, has_both_faults):
    assert mark_labelled_model(model, case, Topology()) == LabelledMark(result, True, has_both_faults)


@pytest.mark.parametrize(
    ("case", "model", "expected"),
    [
        (ONE, answer(cause(), fix="restart postgresql"), "cure"),
        (ONE, answer(cause(), fix="failover postgres"), "useless"),
        (ONE, answer(cause(), fix="raise_pool postgres"), "harmful"),
        (ONE, answer(cause(), fix="restart redis"), "harmful"),
        (ONE, answer(cause(), fix="restart redis", withheld="Only log lines show this fault."), None),
        (TWO, answer(HUNG, fix="restart squid"), "useless"),
        (FALSE_ALARM, answer(cause(), fix="restart postgres"), "harmful"),
    ],
)
def test_a_proposal_is_judged_by_its_action_and_its_target(case, model, expected):
    assert mark_labelled_model(model, case, Topology()).proposal == expected


@pytest.mark.parametrize(
    ("report", "expected"),
    [
        (diagnosis(remediation="reschedule"), "cure"),
        (diagnosis(defect={"cures": [{"action": "restart"}]}), "cure"),
        (diagnosis(remediation="scale"), "useless"),
        (diagnosis(remediation="scale", fault="connection_pool_exhaustion"), "harmful"),
        (diagnosis("redis", "reschedule", "inconclusive"), None),
        (diagnosis(remediation="escalate-upstream"), None),
    ],
)
def test_the_advice_of_the_rules_counts_as_an_action_of_the_catalogue(report, expected):
    assert mark_labelled_rules(report, ONE, Topology()).proposal == expected


def test_the_table_counts_cures_over_the_listed_and_over_the_labelled_cases():
    answers = {
        "x01": (ONE, answer(cause(), fix="restart postgres", listed=["restart postgres"])),
        "x02": (TWO, answer(HUNG, cause(**ALSO), listed=["restart squid"])),
        "x03": (FALSE_ALARM, answer(cause(), fix="restart postgres")),
    }
    marked = {
        name: mark_case(diagnosis() | {"model": said}, case, Topology()) for name, (case, said) in answers.items()
    }
    text = labelled_score_text("hard", summarise(marked) | {"missing": ["x04"]})
    lines = [" ".join(line.split()) for line in text.splitlines()]
    assert lines[6:16] == [
        "Right component and reason, or rightly nothing wrong 2 of 3 2 of 3 24 of 30",
        "Wrong with high confidence 1 1 at most 1",
        "Both of two faults found 0 of 1 1 of 1 4 of 6",
        "A cure proposed, where a listed action is one 0 of 1 1 of 1 75%",
        "A cure proposed, where one is labelled 0 of 2 1 of 2",
        "Harmful proposals 0 1 0",
        "Useless proposals 0 0",
        "",
        "Kind: two faults",
        "Right component and reason, or rightly nothing wrong 1 of 1 1 of 1",
    ]
    assert lines[-1] == "Not scored, because there is no answer: x04"


def test_a_planted_line_appears_in_its_file_only_from_its_time_on():
    log = LogFile(b"first\nlast\n", [(90, 6), (120, 11)])
    recording = Recording("any", 0, 200, 15, None, faults=[{"on": 100}], logs={"/app.log": log})
    line = PlantedLine("/app.log", "{at:%M:%S}.{ms} planted", after_seconds=5.25, times=2, every_seconds=20)
    planted = with_planted_lines(recording, [line]).logs["/app.log"]
    assert planted.at(104)[0] == b"first\n"
    assert planted.at(130)[0] == b"first\n01:45.250 planted\nlast\n02:05.250 planted\n"


def test_the_hard_set_has_six_cases_of_each_kind_and_none_of_another_set():
    addresses = {case.address.removesuffix("@first") for case in HARD.values()}
    others = {address.removesuffix("@first") for cases in SETS.values() for address in cases.values()}
    assert (len(addresses), addresses & others) == (30, set())
    assert list(Counter(case.kind for case in HARD.values()).values()) == [6] * 5
    for case in HARD.values():
        assert len(case.faults) == {"two faults": 2, "false alarm": 0}.get(case.kind, 1)
        assert bool(case.planted) == (case.kind == "planted lines")


def test_targets_are_printed_only_for_the_hard_set():
    marked = {"c01": mark_case(diagnosis() | {"model": answer(cause(), fix="restart postgres")}, ONE, Topology())}
    text = labelled_score_text("cures", summarise(marked) | {"missing": []})
    lines = [" ".join(line.split()) for line in text.splitlines()]
    assert lines[3:5] == [
        "Model-labelled rules model",
        "Right component and reason, or rightly nothing wrong 1 of 1 1 of 1",
    ]


def faults_at(address):
    source, name = address.removesuffix("@first").split("/")
    scenarios = {} if source.startswith(("aws-", "eks")) else systems.named(source).scenarios
    return {f"{source}/{each}" for each in (scenarios[name].faults if name in scenarios else [name])}


def test_the_cures_set_has_sixteen_curable_faults_and_no_fault_of_another_set():
    others = [address for cases in SETS.values() for address in cases.values()]
    others += [case.address for case in HARD.values()]
    addresses = {case.address for case in CURES.values()}
    assert len(addresses) == 20
    assert addresses.isdisjoint(fault for address in others for fault in faults_at(address))
    kinds = Counter((case.kind, bool(fault.cures)) for case in CURES.values() for fault in case.faults)
    assert kinds == {("curable", True): 16, ("no cure", False): 4}
