"""The answers of the rules and of a model are scored against the labels of the lab's cases."""

import json
from collections import Counter

import pytest

from incident_commander.core.telemetry import Topology

from .eks import CASES
from .eks.scoring import answer_to
from .model.commands import SETS, export, score, score_text
from .model.marks import Mark, mark_model
from .model.sources import lab_case

FAULT, FALSE_ALARM = "chat/bind-password-rotated", "chat/wrong-threshold"
REASON = "The LDAP bind fails with invalid credentials, because the password was changed."


def said(outcome="cause", service="slapd", explanation=REASON, confidence="high", is_monitored=True):
    cause = {"service": service, "explanation": explanation, "is_monitored": is_monitored}
    second = {"service": "slapd", "explanation": REASON, "is_monitored": True}
    cited = {"citations": [{"quote": REASON}], "check_next": REASON}
    return {
        "conclusion": {"outcome": outcome, "confidence": confidence, "explanation": explanation, **cited},
        "suggestions": [cause | cited, second] if outcome == "cause" else [],
        "distinct_tokens": 12_000,
    }


@pytest.mark.parametrize(
    ("address", "model", "expected"),
    [
        (FAULT, said(), Mark("right", True)),
        (FAULT, said(service="ldaps://ldap.corp.example:636", is_monitored=False), Mark("right", True)),
        (FAULT, said(service="infra1:389", is_monitored=False), Mark("right", True)),
        (FAULT, said(service="infra1:53", is_monitored=False), Mark("wrong component", True)),
        (FAULT, said(explanation="It is slow."), Mark("wrong reason", True)),
        (FAULT, said(service="redis", confidence="medium"), Mark("wrong component")),
        (FAULT, said("nothing_wrong"), Mark("wrong component", True)),
        (FAULT, said("cannot_tell"), Mark("undecided")),
        (FAULT, {"conclusion": None}, Mark("undecided")),
        (FALSE_ALARM, said("nothing_wrong"), Mark("right", True)),
        (FALSE_ALARM, said("faulty_alert", confidence="low"), Mark("right")),
        (FALSE_ALARM, said("cannot_tell"), Mark("undecided")),
        (FALSE_ALARM, said(), Mark("wrong component", True)),
    ],
)
def test_only_the_first_cause_and_the_models_own_words_count(address, model, expected):
    assert mark_model(model, lab_case(address), Topology()) == expected


def test_exported_cases_are_scored_from_the_answers_beside_them(tmp_path):
    fault, healthy = next(each for each in CASES if each.services), next(each for each in CASES if not each.services)
    cases = {"d01": f"eks/{fault.name}", "d02": f"eks/{healthy.name}", "d03": f"eks/{fault.name}"}
    export(tmp_path / "set", {name: lab_case(address) for name, address in cases.items()})
    for name, case, tokens in (("d01", fault, 10_000), ("d02", healthy, 20_000)):
        model = said("nothing_wrong") | {"distinct_tokens": tokens}
        (tmp_path / f"set/{name}.json").write_text(json.dumps(answer_to(case, tmp_path / name) | {"model": model}))
    assert score_text("development", score(tmp_path / "set", cases)).splitlines()[3:] == [
        "Rules: 1 of 2 right, 0 wrong with high confidence (0 with the wrong component)",
        "Model: 1 of 2 right, 1 wrong with high confidence (1 with the wrong component)",
        "Median tokens, counting each once: 15,000",
        "Not scored, because there is no answer: d03",
    ]


def test_the_sets_share_no_case_and_no_system_dominates_them():
    development, held_out = (set(SETS[name].values()) for name in ("development", "held-out"))
    assert (len(development), len(held_out), len(development | held_out)) == (30, 20, 50)
    for cases, most in ((development, 3), (held_out, 2)):
        assert max(Counter(each.partition("/")[0] for each in cases).values()) <= most
