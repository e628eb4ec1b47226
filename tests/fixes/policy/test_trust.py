"""The ladder: so many verified agreements are a step up, one failure is a fall, and what stays never passes approve."""

from itertools import pairwise
from pathlib import Path
from typing import get_args

import pytest
from hypothesis import given
from hypothesis import strategies as st

from incident_commander.core.base import Digest
from incident_commander.core.fixes.operator import TrustChange
from incident_commander.core.fixes.plan import TRUST_LEVELS, ActionName, TrustLevel
from incident_commander.core.store import Database
from incident_commander.demo.simulator import TRUST_FILE as DEMO_TRUST_FILE
from incident_commander.fixes.policy.ladder import Ladder
from incident_commander.fixes.policy.trust import (
    TRUST_DECISIONS,
    TRUST_FILE,
    Agreement,
    BeyondTrust,
    TrustError,
    TrustState,
    get_highest_trust_level,
    load_trust,
)
from tests.core.store.databases import Home, opened

from ..sites import CATALOGUE, incident
from ..worker import ladder

LIVE, PRACTICE = load_trust(TRUST_FILE, CATALOGUE), load_trust(DEMO_TRUST_FILE, CATALOGUE)
EVENTS = st.lists(st.sampled_from(["agreed", "disagreed", "failed"]), max_size=40)


def test_real_incidents_begin_with_a_person_and_practice_within_its_policy() -> None:
    assert set(LIVE.start.values()) == {"approve"}
    assert {name for name, level in PRACTICE.start.items() if level == "auto"} == {
        name for name, spec in CATALOGUE.actions.items() if spec.reversible and not spec.approval_only
    }


def test_cordoning_and_raising_memory_can_never_pass_approve() -> None:
    assert {get_highest_trust_level(name, CATALOGUE) for name in ("cordon", "raise_memory")} == {"approve"}


def test_what_nothing_takes_back_can_never_pass_approve() -> None:
    assert {get_highest_trust_level(name, CATALOGUE) for name in ("restart", "redrive", "runbook", "grow_storage")} == {
        "approve"
    }
    assert get_highest_trust_level("scale_out", CATALOGUE) == "auto"


def test_only_auto_leaves_the_decision_to_policy() -> None:
    assert [TRUST_DECISIONS[level] for level in TRUST_LEVELS] == ["deny", "deny", "needs_approval", "allow"]


def after(events: list[str], level: TrustLevel, highest: TrustLevel) -> list[TrustState]:
    """Where a class stood, event by event, from where it began."""
    standings = [TrustState(level=level, reason="")]
    for event in events:
        now = standings[-1]
        standings.append(
            now.apply_success(LIVE, highest)
            if event == "agreed"
            else now.reset_successes()
            if event == "disagreed"
            else now.apply_failure(LIVE, "its checks were unmet")
        )
    return standings


@given(EVENTS, st.sampled_from(TRUST_LEVELS[:3]), st.sampled_from(["approve", "auto"]))
def test_a_step_up_takes_as_many_agreements_in_a_row_as_the_rules_say_and_is_one_step(
    events: list[str], level: TrustLevel, highest: TrustLevel
) -> None:
    standings = after(events, level, highest)
    for position, (before, now) in enumerate(pairwise(standings), 1):
        step = TRUST_LEVELS.index(now.level) - TRUST_LEVELS.index(before.level)
        assert step <= 1
        assert TRUST_LEVELS.index(now.level) <= TRUST_LEVELS.index(highest)
        if step == 1:
            assert events[position - LIVE.agreements : position] == ["agreed"] * LIVE.agreements
            assert now.agreements == 0


@given(EVENTS, st.sampled_from(TRUST_LEVELS))
def test_one_failure_takes_every_class_to_where_the_rules_say_or_leaves_it_lower(
    events: list[str], level: TrustLevel
) -> None:
    fallen = after([*events, "failed"], level, "auto")[-1]
    assert TRUST_LEVELS.index(fallen.level) <= TRUST_LEVELS.index("advise")
    assert fallen.agreements == 0


@pytest.mark.parametrize(
    ("old", "new", "says"),
    [
        ("agreements = 5", "agreements = 0", "agreements: "),
        ("agreements = 5", "agreement = 5", "agreement"),
        ('demoted_to = "advise"', 'demoted_to = "auto"', "is the highest level"),
        ('"advise"\n', '"advise"\nstart.restart = "auto"\n', "start.restart: it cannot be undone"),
        ('"advise"\n', '"advise"\nstart.restart = "aprove"\n', "start.restart: "),
        ('"advise"\n', '"advise"\nstart.reboot = "approve"\n', "start.reboot"),
        ('["approved_and_verified", "reported"]', "[]", "counted: "),
        ("agreements = 5", "agreements 5", "is not TOML"),
    ],
)
def test_a_wrong_file_is_refused_by_key(tmp_path: Path, old: str, new: str, says: str) -> None:
    text = TRUST_FILE.read_text()
    assert old in text
    path = tmp_path / "trust.toml"
    path.write_text(text.replace(old, new, 1))
    with pytest.raises(TrustError, match=says):
        load_trust(path, CATALOGUE)


async def agree(
    database: Database, number: int, how: Agreement = "approved_and_verified", name: ActionName = "scale_out",
    start: TrustLevel = "approve",
) -> TrustChange | None:  # fmt: skip
    """Count an agreement about a plan of its own."""
    async with database.write() as unit:
        return await ladder(start).record_success(
            unit, incident(), Digest(f"plan-{number}"), name, how, "ana", "approved, and its checks were met"
        )


async def level(database: Database, held: Ladder, name: ActionName = "scale_out") -> TrustLevel:
    async with database.read() as unit:
        return (await held.read_trust(unit, name, "live")).level


async def test_agreements_lift_a_class_and_survive_restarts(home: Home) -> None:
    async with opened(home) as database:
        first = await agree(database, 1)
        assert (first is not None and first.cause, await level(database, ladder("approve"))) == ("agreed", "approve")
    async with opened(home) as database:
        second = await agree(database, 2)
        assert second is not None
        assert (second.cause, second.before, second.after, second.agreements) == ("promoted", "approve", "auto", 0)
        assert await level(database, ladder("approve")) == "auto"


async def test_a_plan_counts_once_however_often_its_step_is_repeated(home: Home) -> None:
    async with opened(home) as database:
        assert await agree(database, 1) is not None
        assert await agree(database, 1) is None
        assert await level(database, ladder("approve")) == "approve"


@pytest.mark.parametrize(
    ("start", "how", "counts"),
    [
        ("observe", "reported", True),
        ("advise", "reported", True),
        ("approve", "reported", False),
        ("advise", "approved_and_verified", False),
        ("approve", "approved_and_verified", True),
        ("auto", "approved_and_verified", False),
    ],
)
async def test_each_kind_of_agreement_counts_at_its_own_levels(
    home: Home, start: TrustLevel, how: Agreement, counts: bool
) -> None:
    async with opened(home) as database:
        assert (await agree(database, 1, how, start=start) is not None) is counts


async def test_what_nothing_takes_back_stays_at_approve_after_any_number_of_agreements(home: Home) -> None:
    async with opened(home) as database:
        for number in range(5):
            await agree(database, number, name="restart")
        assert await level(database, ladder("approve"), "restart") == "approve"
        with pytest.raises(BeyondTrust, match="restart cannot be undone, so its level can be at most 'approve'"):
            async with database.write() as unit:
                await ladder().put(unit, "restart", "live", "auto", "ana", "it always works")


async def levels(unit):
    return [(await ladder().read_trust(unit, "scale_out", "live", [name])).level for name in ("shop", "blog")]


@pytest.mark.parametrize(("did_harm", "elsewhere"), [(False, "auto"), (True, "approve")])
async def test_a_failure_demotes_on_its_service_and_only_harm_costs_auto_elsewhere(home, did_harm, elsewhere):
    async with opened(home) as database:
        await agree(database, 1)
        async with database.write() as unit:
            await ladder().put(unit, "scale_out", "live", "auto", "ana", "it works")
            failure = unit, incident(), Digest("plan-1"), "scale_out", "errors rose", ["shop"]
            change = await ladder().record_failure(*failure, did_harm=did_harm)
            assert (change.before, change.after) == ("auto", elsewhere)
            assert await levels(unit) == ["advise", elsewhere]
            await ladder().put(unit, "scale_out", "live", "auto", "ana", "it was repaired")
            assert await ladder().record_failure(*failure, did_harm=did_harm) == change
            assert await levels(unit) == ["auto", "auto"]


async def test_a_service_earns_its_level_back_and_a_lower_level_for_all_does_not_raise_it(home):
    async with opened(home) as database, database.write() as unit:
        await ladder().record_failure(unit, incident(), Digest("plan"), "scale_out", "errors rose", ["shop"])
        await ladder().put(unit, "scale_out", "live", "approve", "ana", "to be careful")
        assert await levels(unit) == ["advise", "approve"]
        for number in range(5):
            await ladder().record_success(
                unit, incident(), f"p{number}", "scale_out", "reported", "ana", "ok", ["shop"]
            )
        assert await levels(unit) == ["approve", "approve"]


async def test_the_two_worlds_are_counted_apart(home: Home) -> None:
    async with opened(home) as database:
        async with database.write() as unit:
            await ladder().record_failure(
                unit, incident(practice=True), Digest("p"), "scale_out", "errors rose", did_harm=True
            )
        assert await level(database, ladder()) == "auto"


async def test_an_operators_hand_is_in_the_history_with_the_reason(home: Home) -> None:
    async with opened(home) as database:
        async with database.write() as unit:
            await ladder().put(unit, "scale_out", "live", "observe", "ana", "new here")
        async with database.write() as unit:
            await ladder().put(unit, "scale_out", "live", "approve", "ben", "looked at it for a week")
        async with database.read() as unit:
            rows = await ladder().rows(unit)
            assert (await unit.ledger.verify()).valid
    row = next(row for row in rows if (row.action, row.world) == ("scale_out", "live"))
    assert (row.level, row.reason) == ("approve", "The level was set by ben: looked at it for a week")
    assert [(change.by, change.before, change.after) for change in row.history] == [
        ("ben", "observe", "approve"),
        ("ana", "auto", "observe"),
    ]
    assert {(row.action, row.world) for row in rows} == {
        (name, world) for name in get_args(ActionName) for world in ("live", "practice")
    }


async def test_nobody_sets_a_level_without_a_name_and_a_reason(home: Home) -> None:
    async with opened(home) as database:
        for by, reason in (("", "why"), ("ana", " ")):
            with pytest.raises(ValueError, match="give a name and a reason for the level"):
                async with database.write() as unit:
                    await ladder().put(unit, "scale_out", "live", "observe", by, reason)


async def test_a_standing_that_cannot_be_read_is_trusted_least(home: Home) -> None:
    async with opened(home) as database:
        async with database.write() as unit:
            await unit.values.put("trust/live/scale_out", {"level": "full"})
        assert await level(database, ladder()) == "observe"


def test_a_default_level_that_a_released_version_stored_is_read_as_the_default() -> None:
    stored = TrustState.model_validate({"level": "approve", "agreements": 2, "reason": "where this class begins"})
    assert (stored.agreements, stored.reason) == (2, "This is the default level.")
