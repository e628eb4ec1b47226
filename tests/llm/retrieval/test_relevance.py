"""A search keeps the passages about a problem, and returns nothing if there are none."""

from typing import get_args

import pytest

from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.llm.requests import Passage
from incident_commander.core.texts.fault_texts import format_fault_title
from incident_commander.llm.retrieval.library import load_runbook_passages
from incident_commander.llm.retrieval.relevance import select_by_keywords, select_relevant
from tests.loopback.account.stand_in_recordings import RUNBOOKS

PASSAGES = load_runbook_passages(RUNBOOKS)
SYMPTOM_ALERTS = ("HighErrorRatio", "HighLatency")


def find_runbooks(topics, service):
    return {passage.where for passage in select_relevant(PASSAGES, topics, service)}


def test_of_all_kinds_of_fault_only_those_with_a_runbook_and_two_neighbours_get_one():
    found = {}
    for fault in get_args(FaultKind):
        cause = f"{fault.replace('_', ' ')}: {format_fault_title(fault, 'orders')}"
        if runbooks := find_runbooks([*SYMPTOM_ALERTS, cause], "orders"):
            found[fault] = runbooks
    assert found == {
        "attack_traffic": {"traffic.md"},
        "connection_pool_exhaustion": {"connection-pools.md"},
        "disk_full": {"storage.md"},
        "memory_leak": {"memory.md"},
        "out_of_memory": {"memory.md"},
        "overload": {"overload.md", "traffic.md"},
        # These two are the known mistakes of the rule.
        "quota_exhaustion": {"connection-pools.md"},
        "volume_failure": {"storage.md"},
    }


@pytest.mark.parametrize(
    ("alert", "service", "runbooks"),
    [
        ("MemoryNearlyFull", "accounts", {"memory.md"}),
        ("HighErrorRatio", "gateway", set()),
        ("HighLatency", "checkout", set()),
        ("", "", set()),
    ],
)
def test_a_word_that_any_runbook_could_have_is_not_enough(alert, service, runbooks):
    assert find_runbooks([alert], service) == runbooks


@pytest.mark.parametrize(
    ("title", "text"),
    [
        ("incident inc-1", "Incident inc-1 at billing, type memory_leak: restarts every hour"),
        ("orders.md", "Call the warehouse."),
        ("services: Orders: Contacts", "Call the warehouse."),
        ("a passage", "When HighErrorRatio fires, look at the last release."),
    ],
    ids=["same fault elsewhere", "file of the service", "section of the service", "name of the alert"],
)
def test_a_passage_needs_no_matching_heading(title, text):
    passage = Passage(title=title, text=text)
    assert select_relevant([passage], ["HighErrorRatio", "memory leak"], "orders") == (passage,)


def test_one_chosen_keyword_is_enough_but_a_filler_is_not():
    assert [passage.where for passage in select_by_keywords(PASSAGES, "what to do with a backup")] == ["storage.md"]
    assert select_by_keywords(PASSAGES, "what to do with a certificate") == ()
