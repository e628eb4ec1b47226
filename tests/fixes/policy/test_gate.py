"""The gate stays shut for what is not certified, in bounds, first in its round, permitted now and approved if asked."""

from datetime import timedelta

import pytest

from incident_commander.core.base import ServiceName
from incident_commander.core.fixes.ballot import Certificate
from incident_commander.core.fixes.plan import Action, ApprovalAnswer, Plan, TrustLevel, WatchedWorkload
from incident_commander.core.ports import ActionFailed
from incident_commander.core.telemetry import Topology
from incident_commander.fixes.catalogue import OutOfBounds
from incident_commander.fixes.policy.gate import (
    Expired,
    GateRefused,
    NothingToDo,
    RoundUsed,
    StoppedByKillSwitch,
    Unauthorised,
    Uncertified,
)
from incident_commander.fixes.policy.policy import DenyAll, FilePolicy
from incident_commander.fixes.policy.rules import Freeze, Limits

from ..consensus.ballot_box import NOW
from ..sites import (
    ON,
    ORDERS_DB,
    RESTART,
    SCALE,
    VOTES_LIVE,
    Known,
    MemoryRegister,
    Place,
    approval,
    certify,
    gate,
    incident,
    plan_to,
    says,
)

POOL = plan_to("raise_pool")
NOTHING = Plan(action=None, addresses=None, undo=None, reversible=True, checks=(), rationale="")


async def act(
    place: Place,
    plan: Plan = SCALE,
    *,
    key: str = "k",
    register: MemoryRegister | None = None,
    given: ApprovalAnswer | None = None,
    incident_id: str = "inc-1",
    round_number: int = 1,
) -> None:
    """Have a gate carry a certified plan out."""
    held = incident(incident_id)
    await gate(register).execute(plan, certify(plan, held, round_number), held, place, key, approval=given)


async def refused(error: type[Exception], says: str, place: Place, plan: Plan = SCALE, **how: object) -> None:
    """The gate refuses, says so in these words, and the world received nothing."""
    before = list(place.executor.done)
    with pytest.raises(error, match=says):
        await act(place, plan, **how)  # type: ignore[arg-type]
    assert place.executor.done == before


async def test_a_certified_and_permitted_plan_is_carried_out_once() -> None:
    place, register = Place(), MemoryRegister()
    for repeated in (False, True):
        receipt = await gate(register).execute(SCALE, certify(SCALE), incident(), place, "k")
        assert receipt.repeated is repeated
    assert place.executor.done == [SCALE.action]


@pytest.mark.parametrize(
    ("plan", "certificate", "says"),
    [
        (SCALE, None, "no certificate"),
        (SCALE.model_copy(update={"checks": ()}), certify(SCALE), "the certificate is for plan"),
        (SCALE, certify(SCALE, incident("inc-2")), "for incident 'inc-2', not 'inc-1'"),
        (POOL, certify(SCALE).model_copy(update={"plan_digest": POOL.digest}), "is not valid: its ballots are no"),
        (SCALE, certify(SCALE).model_copy(update={"round": 2}), "is not valid"),
    ],
)
async def test_what_no_quorum_is_proven_for_is_refused(plan: Plan, certificate: Certificate | None, says: str) -> None:
    place = Place()
    with pytest.raises(Uncertified, match=says):
        await gate().execute(plan, certificate, incident(), place, "k")
    with pytest.raises((Uncertified, NothingToDo)):
        await gate().undo(plan, certificate, incident(), place, "k/undo")
    assert place.executor.done == []


async def test_a_plan_to_do_nothing_is_no_action() -> None:
    await refused(NothingToDo, "to do nothing", Place(), NOTHING)


@pytest.mark.parametrize(
    ("action", "says"),
    [
        ({"name": "scale_out", "target": "orders", "arguments": {"factor": 90}}, "factor = 90"),
        ({"name": "scale_out", "target": "orders", "arguments": {"factor": 2, "force": 1}}, "unknown argument 'force'"),
        ({"name": "scale_out", "target": "orders-db", "arguments": {"factor": 2}}, "its kind is database"),
    ],
)
async def test_what_is_out_of_bounds_is_refused_even_when_certified(action: dict[str, object], says: str) -> None:
    wild = SCALE.model_copy(update={"action": Action.model_validate(action)})
    await refused(OutOfBounds, says, Place(), wild)


async def test_the_rollback_of_a_workload_that_stores_data_needs_approval() -> None:
    plan, place = plan_to("rollback", ORDERS_DB, reference="rev2"), Place()
    pods = plan.checks[0].updated({"workload": WatchedWorkload(cluster="prod", name="StatefulSet shop/orders-db")})
    plan = plan.updated({"checks": (pods,)})
    await refused(Unauthorised, "orders-db stores data", place, plan)
    await act(place, plan, given=approval(plan))
    assert place.executor.done == [plan.action]


async def test_a_round_that_was_used_takes_no_other_plan() -> None:
    place, register = Place(), MemoryRegister()
    await act(place, register=register)
    await refused(RoundUsed, "was used for plan", place, POOL, register=register, key="k2")
    await act(place, POOL, register=register, key="k2", round_number=2)
    assert place.executor.done == [SCALE.action, POOL.action]


async def test_a_valid_certificate_that_no_count_here_came_to_is_refused() -> None:
    place, register = Place(), MemoryRegister()
    register.pages.issued = (certify(POOL),)
    await refused(Uncertified, "was not issued here", place, register=register)
    with pytest.raises(Uncertified, match="was not issued here"):
        await gate(register).undo(SCALE, certify(SCALE), incident(), place, "k/undo")
    await act(place, POOL, register=register)
    assert place.executor.done == [POOL.action]


async def test_votes_that_have_expired_move_nothing_any_more_but_what_they_moved_is_still_taken_back() -> None:
    place, register = Place(), MemoryRegister()
    await act(place, register=register)
    place.clock.at = NOW + VOTES_LIVE
    await refused(Expired, "were valid until 2026-11-24", place, POOL, register=register, key="k2", round_number=2)
    await gate(register).undo(SCALE, certify(SCALE), incident(), place, "k/undo")
    assert place.executor.done == [SCALE.action, SCALE.undo]


async def test_a_round_is_over_when_a_later_one_was_opened() -> None:
    place, register = Place(), MemoryRegister()
    register.pages.opened[incident().id] = 2
    await refused(RoundUsed, "was over when round 2 was opened", place, register=register)
    await act(place, POOL, register=register, key="k2", round_number=2)
    assert place.executor.done == [POOL.action]


async def test_a_refused_plan_uses_up_neither_its_round_nor_a_slot() -> None:
    place, register = Place(policy=says("deny")), MemoryRegister()
    await refused(Unauthorised, "forbids this action", place, register=register)
    place.policy = says("allow", limits=Limits(max_per_hour=1))
    await act(place, POOL, register=register)
    assert place.executor.done == [POOL.action]


async def test_while_the_kill_switch_is_on_nothing_is_done_or_taken_back() -> None:
    place, register = Place(), MemoryRegister()
    await act(place, register=register)
    register.pages.switch = ON
    for again in ("k", "k2"):
        await refused(
            StoppedByKillSwitch,
            r"the kill switch is on \(ana: the region is failing over\)",
            place,
            register=register,
            key=again,
        )
    with pytest.raises(StoppedByKillSwitch):
        await gate(register).undo(SCALE, certify(SCALE), incident(), place, "k/undo")
    assert place.executor.done == [SCALE.action]
    decided = await gate(register).decide(incident(), POOL, place)
    assert (decided.decision, decided.rule) == ("deny", "kill-switch")


async def test_policy_is_asked_again_when_the_plan_passes() -> None:
    place = Place()
    assert (await gate().decide(incident(), SCALE, place)).decision == "allow"
    freeze = Freeze(id="sale", start=NOW, end=NOW + timedelta(days=1), reason="the busiest day")
    place.policy = FilePolicy(name="test", rules=place.policy.rules, freezes=(freeze,))
    await refused(Unauthorised, r"Changes are frozen until .* UTC \(the busiest day\)", place)


async def test_without_a_policy_nothing_passes() -> None:
    place = Place()
    place.policy = DenyAll()  # type: ignore[assignment]
    await refused(Unauthorised, "this fix is Off for .* No fix has been allowed yet", place)


@pytest.mark.parametrize(
    ("given", "says"),
    [
        (None, "Nobody has approved it"),
        (approval(answer="denied"), "ana denied it"),
        (approval(answer="expired"), "The approval request expired"),
        (approval(POOL), "The approval by ana is for"),
        (approval(plan=None), "is for an unknown fix"),
        (approval(POOL, scope="class"), "The approval by ana is for"),
        (approval(plan=None, action=None, scope="class"), "is for an unknown fix"),
        (approval(expires_at=NOW), "expired at 2026-11-23 09:30:00 UTC"),
        (approval(by="cem"), "cem is not allowed to approve this action. It can be approved by ana, ben"),
    ],
)
async def test_an_approval_counts_for_the_plan_it_was_given_for_from_who_may_give_it_while_it_lasts(
    given: ApprovalAnswer | None, says: str
) -> None:
    place = Place(policy=_asking())
    await refused(Unauthorised, says, place, given=given)
    await act(place, given=approval())
    assert place.executor.done == [SCALE.action]


def _asking() -> FilePolicy:
    return says("needs_approval", approvers=("ana", "ben"))


async def test_a_class_approved_for_an_incident_covers_its_other_plans() -> None:
    place = Place(policy=_asking())
    elsewhere = plan_to("scale_out", ServiceName("search"))
    await act(place, elsewhere, given=approval(scope="class"))
    assert place.executor.done == [elsewhere.action]


@pytest.mark.parametrize(
    ("level", "words"),
    [
        ("observe", "is Observe, so it is only recorded"),
        ("advise", "is Advise, so a person must carry it out"),
        (
            "approve",
            "^This action is not trusted to run automatically, so a person must approve.* Nobody has approved it",
        ),
    ],
)
async def test_trust_makes_stricter_what_policy_allows_and_both_reasons_are_told(level: TrustLevel, words: str) -> None:
    register = MemoryRegister()
    register.pages.trust["scale_out", "live"] = level
    await refused(Unauthorised, words, Place(), register=register)


async def test_trust_does_not_loosen_what_policy_asks() -> None:
    await refused(
        Unauthorised,
        "'everything' in the policy 'test' requires approval.* Nobody has approved it",
        Place(policy=says("needs_approval")),
    )


async def test_what_nothing_takes_back_always_needs_a_person() -> None:
    place = Place()
    await refused(
        Unauthorised,
        "^This cannot be undone, so a person must approve. Nobody has approved it",
        place,
        RESTART,
    )
    one_way = SCALE.model_copy(update={"undo": None, "reversible": False})
    await refused(Unauthorised, "Nobody has approved it", place, one_way)
    claimed = RESTART.model_copy(update={"undo": SCALE.undo, "reversible": True})
    await refused(Unauthorised, "Nobody has approved it", place, claimed)
    await act(place, RESTART, given=approval(RESTART))
    assert place.executor.done == [RESTART.action]


async def test_practice_and_live_are_trusted_apart() -> None:
    place, register = Place(), MemoryRegister()
    register.pages.trust["scale_out", "live"] = "observe"
    held = incident(practice=True)
    await gate(register).execute(SCALE, certify(SCALE, held), held, place, "k")
    assert place.executor.done == [SCALE.action]


async def test_while_an_action_cools_down_a_person_must_agree_to_repeat_it_in_any_incident() -> None:
    place, register = Place(), MemoryRegister()
    await act(place, register=register)
    elsewhere = plan_to("scale_out", ServiceName("search"))
    await act(place, elsewhere, register=register, key="k2", incident_id="inc-2")
    await refused(Unauthorised, "ran on orders less than 5 min ago, so repeating it before "
                  "2026-11-23 09:35", place, register=register, key="k3", incident_id="inc-3")  # fmt: skip
    await act(place, register=register, key="k3", incident_id="inc-3", given=approval())
    place.clock.at += timedelta(seconds=300)
    await act(place, register=register, key="k4", incident_id="inc-4")
    assert len(place.executor.done) == 4


async def test_only_the_policys_approvers_may_repeat_an_action_that_is_cooling_down() -> None:
    place, register = Place(policy=says("allow", approvers=["Grace"])), MemoryRegister()
    await act(place, register=register)
    with pytest.raises(Unauthorised, match="It can be approved by Grace"):
        await act(place, register=register, key="k2", incident_id="inc-2", given=approval())


async def test_an_action_hits_the_same_target_so_often_an_hour_and_no_more() -> None:
    place, register = Place(), MemoryRegister()
    for number in range(4):
        await act(place, register=register, key=f"k{number}", incident_id=f"inc-{number}")
        place.clock.at += timedelta(minutes=10)
    await refused(Unauthorised, "4 times in the last hour, and the limit is 4. It can run again at "
                  "2026-11-23 10:30", place, register=register, key="k4", incident_id="inc-4")  # fmt: skip


async def test_a_slot_is_given_back_where_the_world_is_certain_that_nothing_was_done() -> None:
    place, register = Place(policy=says("allow", limits=Limits(max_per_hour=1))), MemoryRegister()
    place.executor.failures = 1
    await refused(ActionFailed, "throttled", place, register=register)
    await act(place, register=register)
    await refused(Unauthorised, "to 1 per hour, and 1 already ran", place, POOL, register=register, key="k2",
                  incident_id="inc-2")  # fmt: skip


async def test_the_way_back_is_open_whatever_policy_rates_and_trust_say_by_now() -> None:
    place, register = Place(policy=says("allow", limits=Limits(max_per_hour=1))), MemoryRegister()
    await act(place, register=register)
    place.policy = says("deny")
    register.pages.trust["scale_out", "live"] = "observe"
    receipt = await gate(register).undo(SCALE, certify(SCALE), incident(), place, "k/undo")
    assert receipt.action.arguments == {"factor": 0.5}
    with pytest.raises(NothingToDo, match="no undo"):
        await gate().undo(RESTART, certify(RESTART), incident(), place, "k2/undo")


async def test_a_target_that_the_topology_does_not_know_is_no_reason_to_refuse_by_itself() -> None:
    place = Place(topology=Known(Topology()))
    await act(place, plan_to("scale_out", ORDERS_DB))
    assert len(place.executor.done) == 1


def test_every_refusal_is_told_apart_and_is_one() -> None:
    for kind in (Uncertified, StoppedByKillSwitch, RoundUsed, Unauthorised, NothingToDo):
        assert issubclass(kind, GateRefused)
