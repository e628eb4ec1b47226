"""A cost file is read as a clean one, or refused with the line and the cause."""

import contextlib
import re
import textwrap
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from incident_commander.core.impact import Range
from incident_commander.core.spreadsheet import BadSheet
from incident_commander.incidents.impact.cost_file import CostFileError, load_costs, read_costs

from .ledgers import COST_FILE, COSTS

FROM_EXCEL = """Cost of outages;;;;\r
;;;;\r
Source;Service ;ITEM;Low (USD);High (USD)\r
Finance;Search;Revenue;10;$20\r
Finance, third quarter;checkout;revenue;800,00;1.200,50\r
Contracts;checkout;SLA credits;0;99,5\r
;;;;\r
Payroll;checkout;people;2;4\r
Terms of service;checkout;SLO;99,9 %;\r
AWS bill;;infrastructure;300;450\r
"""


@pytest.mark.parametrize("encoding", ["utf-16", "utf-8-sig", "cp1252"])
def test_a_file_from_a_spreadsheet_has_the_same_prices(encoding: str) -> None:
    assert read_costs(FROM_EXCEL.encode(encoding)) == COSTS


@pytest.mark.parametrize(
    ("row", "message"),
    [
        ("search,users,-5,10,USD,x", "low '-5' is negative"),
        ("search,users,,10,USD,x", "low is missing"),
        ("search,users,NaN,10,USD,x", "low 'NaN' is not a number"),
        ("search,users,5,3,USD,x", "low '5' is above high"),
        ("search,users,1,9e99,USD,x", "high '9e99' is above 10,000,000 USD; users is an amount a minute"),
        ("search,slo,100,,,x", "low '100' is not from 50 to 99.99999"),
        ("search,slo,0.999,,,x", "low '0.999' is not from 50"),
        ("search,users,1,2,USD,", "source '' must say"),
        ("serach,users,1,2,USD,x", "service 'serach' is not known; do you mean 'search'?"),
        (",users,1,2,USD,x", "service '' is not a name"),
        ("search,revenu,1,2,USD,x", "item 'revenu' is not known; do you mean 'revenue'?"),
        ("Search,revenue,1,2,USD,x", "item 'revenue' is in line 6 already"),
        ("search,users,1,2,EUR,x", "this is in EUR and line 2 is in USD"),
        ("search,users,£1,2,,x", "this is in GBP and line 2 is in USD"),
        ("search,users,5%,,,x", "'%' is not a currency"),
        ("search,users,1,5,2,5,USD,x", "it has more cells than the header"),
    ],
)
def test_a_wrong_row_is_refused_with_line_and_cause(tmp_path: Path, row: str, message: str) -> None:
    path = tmp_path / "costs.csv"
    path.write_text(COST_FILE + row)
    with pytest.raises(CostFileError, match=re.escape(f"{path}, line 8: {message}")):
        load_costs(path, {"checkout", "search"})


def test_another_currency_needs_its_rate_and_is_converted() -> None:
    euros = "service;item;low;high;source\nsearch;revenue;10 €;20 €;Finanzen\n"
    with pytest.raises(BadSheet, match="line 2: figures are in USD; add a row with the item usd_rate"):
        read_costs(euros.encode())
    assert read_costs(f"{euros};usd_rate;1,1;1,2;EZB".encode()).prices[0].amount == Range.of(11, 24)


def test_the_example_of_the_docs_is_valid() -> None:
    page = (Path(__file__).parents[3] / "docs/how-to/impact.md").read_text()
    example = textwrap.dedent(page.split("```csv\n")[1].split("```")[0])
    assert len(read_costs(example.encode()).prices) == len(example.splitlines()) - 1


@given(st.integers(0, len(COST_FILE)), st.integers(0, 6), st.text('019.,;-e€%*"\n x', max_size=6))
def test_any_damage_gives_valid_prices_or_a_refusal(place: int, cut: int, put: str) -> None:
    with contextlib.suppress(BadSheet):
        costs = read_costs((COST_FILE[:place] + put + COST_FILE[place + cut :]).encode())
        assert all(0 <= each.amount.low <= each.amount.high <= 10**9 and each.source for each in costs.prices)
