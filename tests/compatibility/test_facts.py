"""Programs that were written against `analysis.facts` in version 0.4."""

import importlib
import sys
from dataclasses import replace

import pytest

from incident_commander.diagnosis.call_graph import build_call_graph

from ..diagnosis.observations.test_walk import ALERTED, FAILING, NOW, POOL_FULL

MODULE = "incident_commander.diagnosis.facts"


@pytest.fixture
def facts(monkeypatch):
    monkeypatch.delitem(sys.modules, MODULE, raising=False)
    with pytest.warns(DeprecationWarning, match="is now incident_commander.diagnosis.observations"):
        return importlib.import_module(MODULE)


def test_a_fact_is_made_and_changed_by_its_form(facts):
    fact = facts.Fact(form="down", about="db", source="web", signal="logs", what="it stopped", since=0.0, size=0.5)
    assert fact == facts.Fact("down", "db", "web", "logs", "it stopped", 0.0, 0.5)
    assert (fact.claim, fact.is_effect) == ("db is down", False)
    assert fact.strength == facts.form_of("down").tells / 2
    assert replace(fact, form="hung").is_effect


def test_a_form_has_its_earlier_fields(facts):
    form = facts.form_of("out_of_files")
    assert form.says == "SERVICE has reached its limit of open files or threads"
    assert (form.tells, form.kinds, form.about) == (1.0, ("resource_leak",), "self")
    assert facts.has_requirements(form.kinds[0], seen={"out_of_files"})


@pytest.mark.filterwarnings("ignore:Period is now .*:DeprecationWarning")
def test_the_facts_in_telemetry_have_a_form(facts):
    alerted = ALERTED.timestamp()
    period = facts.Period(onset=alerted - 60, first_alert=alerted, last_alert=alerted, now=NOW.timestamp())
    components = facts.Components(FAILING.topology, build_call_graph(FAILING), names=(), serving=set())
    results = facts.facts_in(seen=replace(FAILING, logs=POOL_FULL), period=period, components=components)
    assert [(fact.form, fact.about) for fact in results] == [("pool_full", "web"), ("failing", "proxy")]
    assert all(isinstance(fact, facts.Fact) for fact in results)
