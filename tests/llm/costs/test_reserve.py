"""Half of each daily limit is reserved for urgent incidents, whatever else is asked at the same time."""

import asyncio
from decimal import Decimal

import pytest

from incident_commander.core.llm.requests import Asked
from incident_commander.core.llm.usage import UNPRICED, Cost
from incident_commander.llm.costs.budget import Budget, BudgetLimits
from incident_commander.llm.costs.usage_ledger import UsageLedger
from incident_commander.llm.reasoner import CandidateCall, Reasoner, Reply, fall_back_to
from incident_commander.llm.router import Latencies
from tests.core.store.databases import incident, opened

CALLS_A_DAY = 10
LIMITS = BudgetLimits(day_usd=Decimal(CALLS_A_DAY), day_tokens=CALLS_A_DAY * 1_000)
CRITICAL = incident().updated({"severity": "critical", "practice_run": None})
URGENT = Asked.about("diagnosis", CRITICAL)
NOISE = (
    Asked.about("diagnosis", CRITICAL.updated({"severity": "medium"})),
    Asked.about("diagnosis", CRITICAL.updated({"severity": "low"})),
    Asked.about("diagnosis", CRITICAL.updated({"practice_run": "run-1"})),
    Asked("diagnosis"),
)
COSTS = pytest.mark.parametrize("cost", [Cost(usd=Decimal(1), price="listed"), UNPRICED], ids=["usd", "tokens"])


async def count_answers(database, cost, callers):
    """Make a call for each caller at once, as a server that has just started, and count those that a model answered."""
    ledger = UsageLedger(database)
    reasoner = Reasoner(ledger, Budget(LIMITS, ledger), Latencies())

    async def call():
        await asyncio.sleep(0.01)
        return Reply(lambda: True, cost, input_tokens=900, output_tokens=100)

    candidate = CandidateCall("Claude", "model.example", None, call, 600, max_cost=cost, max_total_tokens=1_000)
    asking = (reasoner.ask("investigate", asked, [candidate], fall_back_to(False)) for asked in callers)
    return sum(answer.value for answer in await asyncio.gather(*asking))


async def count_answers_in_turn(database, cost, asked):
    return sum([await count_answers(database, cost, [asked]) for _ in range(CALLS_A_DAY + 1)])


@COSTS
async def test_a_flood_of_other_calls_leaves_half_for_urgent_incidents(tmp_path, cost):
    async with opened(tmp_path) as database:
        at_once = await count_answers(database, cost, NOISE * CALLS_A_DAY)
        assert at_once + await count_answers_in_turn(database, cost, NOISE[0]) == CALLS_A_DAY / 2
        assert await count_answers_in_turn(database, cost, URGENT) == CALLS_A_DAY / 2


@COSTS
@pytest.mark.parametrize(("urgent_calls", "left_for_others"), [(4, 5), (8, 2)])
async def test_urgent_incidents_use_the_reserved_half_first(tmp_path, cost, urgent_calls, left_for_others):
    async with opened(tmp_path) as database:
        for _ in range(urgent_calls):
            assert await count_answers(database, cost, [URGENT]) == 1
        assert await count_answers_in_turn(database, cost, NOISE[0]) == left_for_others
