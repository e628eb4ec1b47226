"""The five voters together: they agree where the cause is clear, and each goes by its own evidence alone."""

import re
from collections import Counter
from collections.abc import Collection

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.core.diagnosis.findings import Evidence
from incident_commander.core.fixes.ballot import VOTERS, Judgement, Voter
from incident_commander.core.fixes.plan import Plan
from incident_commander.fixes.agents.case import Case
from incident_commander.fixes.agents.panel import cast_vote, collect_votes
from incident_commander.fixes.agents.resolution import build_escalation_plan, propose_plans
from incident_commander.fixes.agents.sharing import MethodJudgement, reconsider_plans
from incident_commander.fixes.catalogue import load_catalogue

from .cases import blinded, plan
from .shop import CALM, CHECKOUT, LEAKING, NOW, OVERLOADED, SEARCH, SIMULATED, Shop, causes

CATALOGUE = load_catalogue()
OVERLOAD = causes((SEARCH, "overload", 0.9))
LEAK = causes((CHECKOUT, "memory_leak", 0.9), change="4f2a9c")


def judged(voter: Voter, case: Case, plans: tuple[Plan, ...], shared: Collection[Evidence] | None = None) -> Judgement:
    cast = cast_vote(voter, case, plans, shared)
    assert cast.judgement is not None, cast.error
    return cast.judgement


@pytest.mark.parametrize(
    ("shop", "diagnosis", "action"), [(OVERLOADED, OVERLOAD, "scale_out"), (LEAKING, LEAK, "rollback")]
)
def test_at_least_four_voters_agree_when_the_cause_is_clear(shop: Shop, diagnosis: object, action: str) -> None:
    assert isinstance(diagnosis, type(OVERLOAD))
    plans = propose_plans(shop.case(), diagnosis, CATALOGUE).plans
    digest, number = Counter(judged(voter, shop.case(), plans).choice for voter in VOTERS).most_common(1)[0]
    chosen = next(plan for plan in plans if plan.digest == digest)
    assert number >= 4
    assert chosen.action is not None
    assert chosen.action.name == action


def test_all_voters_choose_to_notify_a_person_when_nothing_is_wrong() -> None:
    plans = propose_plans(OVERLOADED.case(), OVERLOAD, CATALOGUE).plans
    assert {judged(voter, CALM.case(), plans).choice for voter in VOTERS} == {plans[-1].digest}


def test_every_judgement_scores_every_plan() -> None:
    plans = propose_plans(OVERLOADED.case(), OVERLOAD, CATALOGUE).plans
    for voter in VOTERS:
        judgement = judged(voter, OVERLOADED.case(), plans)
        assert set(judgement.scores) == {plan.digest for plan in plans}
        assert all(0 <= score <= 1 for score in judgement.scores.values())


def test_a_vote_carries_every_observation_that_its_judgement_names() -> None:
    plans = propose_plans(OVERLOADED.case(), OVERLOAD, CATALOGUE).plans
    ballots = collect_votes(OVERLOADED.case(), plans)
    assert len(ballots) == 5
    for cast in ballots:
        assert cast.judgement is not None
        assert cast.judgement.evidence
        assert {each.reference() for each in cast.cited} == set(cast.judgement.evidence)


def judgements(case: Case, plans: tuple[Plan, ...], shared: Collection[Evidence]) -> list[Judgement | None]:
    return [cast.judgement for cast in collect_votes(case, plans, shared)]


def cited_by_all(case: Case, plans: tuple[Plan, ...]) -> tuple[Evidence, ...]:
    return tuple({each.reference(): each for cast in collect_votes(case, plans) for each in cast.cited}.values())


def what(each: Evidence) -> tuple[str, str]:
    """An observation, whatever it weighs to whom."""
    return each.signal, each.what


def test_in_a_second_round_each_voter_cites_the_shared_evidence_that_it_confirmed() -> None:
    case = OVERLOADED.case()
    plans = propose_plans(case, OVERLOAD, CATALOGUE).plans
    shared = cited_by_all(case, plans)
    ballots = collect_votes(case, plans, shared)
    assert len(ballots) == 5
    for cast in ballots:
        assert cast.judgement is not None
        assert set(cast.judgement.evidence) == {each.reference() for each in cast.cited}
        assert cast.judgement.reason.endswith("that other agents cited.")
        assert {what(each) for each in cast.cited} == {what(each) for each in shared}
        assert cast.judgement == judged(cast.voter, case, plans, shared)


INVENTED = st.builds(
    Evidence,
    signal=st.sampled_from(("metrics", "logs", "traces", "changes", "impact")),
    what=st.text(min_size=1, max_size=60),
    when=st.just(NOW),
    service=st.sampled_from((SEARCH, CHECKOUT, None)),
    weight=st.floats(-1000, 1000),
    provenance=st.just(SIMULATED),
)


@pytest.mark.usefixtures("long_computation")
@given(invented=st.lists(INVENTED, max_size=8), liar=st.sampled_from(VOTERS))
@settings(max_examples=25, deadline=None)
def test_invented_evidence_changes_no_vote(invented: list[Evidence], liar: Voter) -> None:
    case = OVERLOADED.case()
    plans = propose_plans(case, OVERLOAD, CATALOGUE).plans
    honest = tuple(
        {
            each.reference(): each for cast in collect_votes(case, plans) for each in cast.cited if cast.voter != liar
        }.values()
    )
    assert honest
    altered = tuple(each.model_copy(update={"weight": each.weight + 100.0}) for each in honest)
    for plain, told in zip(
        collect_votes(case, plans, honest), collect_votes(case, plans, (*honest, *altered, *invented)), strict=True
    ):
        assert plain.judgement is not None
        assert told.judgement is not None
        assert (told.judgement.choice, told.judgement.scores) == (plain.judgement.choice, plain.judgement.scores)
        assert told.judgement.evidence == plain.judgement.evidence


def test_an_observation_counts_even_if_its_values_have_changed_since() -> None:
    case = OVERLOADED.case()
    plans = propose_plans(case, OVERLOAD, CATALOGUE).plans
    shared = cited_by_all(case, plans)
    later = [each.model_copy(update={"what": re.sub(r"(?<!\w)\d+", "7", each.what), "weight": 0.1}) for each in shared]
    assert judgements(case, plans, later) == judgements(case, plans, shared)


def test_a_voter_follows_its_own_evidence_when_only_one_other_disagrees() -> None:
    readings: dict[Voter, MethodJudgement] = {
        "detection": reading("detection", 0.8),
        "diagnosis": reading("diagnosis", 0.2),
    }
    shared = [each for read in readings.values() for each in read.cited]
    assert reconsider_plans("detection", TWO, readings, shared)[0].choice == TWO[0].digest
    assert reconsider_plans("diagnosis", TWO, readings, shared)[0].choice == TWO[1].digest


def test_confirmed_evidence_from_three_other_voters_outweighs_a_voters_own() -> None:
    readings = {voter: reading(voter, 0.8 if voter == "detection" else 0.2) for voter in VOTERS}
    shared = [each for read in readings.values() for each in read.cited]
    changed, cited = reconsider_plans("detection", TWO, readings, shared)
    assert changed.choice == TWO[1].digest
    assert "changed this vote" in changed.reason
    assert cited == tuple(shared)
    assert reconsider_plans("detection", TWO, readings, [])[0].choice == TWO[0].digest


def test_a_voter_without_evidence_of_its_own_also_abstains_in_the_second_round() -> None:
    plans = propose_plans(OVERLOADED.case(), OVERLOAD, CATALOGUE).plans
    shared = cited_by_all(OVERLOADED.case(), plans)
    assert judged("detection", blinded(OVERLOADED.case()), plans, shared).choice is None


TWO = (plan("rollback", "checkout", "bad_deploy", reference="4f2a9c"), build_escalation_plan())


def reading(voter: Voter, first: float) -> MethodJudgement:
    """A voter's that scores the first of two plans so, and cites one observation of its own."""
    choice = TWO[0 if first >= 0.5 else 1].digest
    seen = Evidence(signal="metrics", what=f"as {voter} reads it", when=NOW, weight=1.0, provenance=SIMULATED)
    judgement = Judgement(
        choice=choice,
        scores={TWO[0].digest: first, TWO[1].digest: 1.0 - first},
        confidence=0.5,
        reason=f"as {voter} reads it",
        evidence=(seen.reference(),),
        choice_without_models=choice,
    )
    return MethodJudgement(judgement, (seen,))
