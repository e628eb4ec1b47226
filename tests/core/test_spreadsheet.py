"""CSV is read as people save it, or refused with the line; what is written stays text."""

import contextlib
import csv
import io
from datetime import UTC, datetime
from decimal import Decimal

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.core.spreadsheet import BadSheet, Column, CsvRow, read_sheet, write_sheet

COLUMNS = (Column("service", required=True), Column("cost_a_minute", also=("cost",)), Column("at"), Column("fixed"))
CLEAN = "service,cost_a_minute\ncafé,1234.5\nsearch,2\n"
SEEDED = settings(max_examples=100, derandomize=True, deadline=None)


def row(column: str, *cells: str) -> CsvRow:
    return read_sheet("\n".join((f"service;{column}", *(f"a;{cell}" for cell in cells))).encode(), COLUMNS)[0]


@pytest.mark.parametrize(
    "raw",
    [
        *(CLEAN.encode(each) for each in ("utf-8", "utf-8-sig", "utf-16", "utf-16-le", "cp1252")),
        CLEAN.replace("\n", "\r").encode(),
        CLEAN.replace(",", "\t").replace("\n", "\r\n").encode(),
        'The "costs; of 2026\n\n Service ;Cost a minute (USD);\n;;\ncafé;1.234,5;\n# a note\nsearch;2,0;\n'.encode(),
        "sep=:\nCOST:SERVICE\n1 234,50:cafe\u0301\nCOST:SERVICE\n2:search".encode(),
        'service, owner, cost\ncafé, "a, b", "1,234.50"\nsearch, , 2\n'.encode(),
    ],
)
def test_a_file_saved_another_way_has_the_same_rows(raw: bytes) -> None:
    rows = read_sheet(raw, COLUMNS)
    assert [(each.text("service"), each.number("cost_a_minute")) for each in rows] == [("café", 1234.5), ("search", 2)]


@pytest.mark.parametrize(
    ("raw", "message"),
    [
        (b"", "the file is empty"),
        (b"PK\x03\x04", "save it as CSV"),
        (b"a,b\n1,2", "no header was found; the expected columns are service, cost_a_minute"),
        (b"Title\ncost\n1", "line 2: the header has no column service"),
        (b"service,cost,Cost a minute", "line 1: the header has the column cost_a_minute twice"),
        (b'service,cost\n"a\nb",1\n\nc,1,5', "line 5: it has more cells than the header"),
        (b'service,cost\na,1\n"b,2\nc,3', "line 3: a quotation mark is not closed"),
        pytest.param(b"service\n" + b"a\n" * 3_000_000, "larger than 4,194,304 bytes", id="large"),
    ],
)
def test_a_broken_file_is_refused_with_line_and_cause(raw: bytes, message: str) -> None:
    with pytest.raises(BadSheet, match=message):
        read_sheet(raw, COLUMNS)


@pytest.mark.parametrize(
    ("cell", "value", "unit"),
    [
        ("$1,234,567", "1234567", "USD"), ("1.234,56 €", "1234.56", "EUR"), ("1'234.5 chf", "1234.5", "CHF"),
        ("99,9 %", "99.9", "%"), ("(5)", "-5", ""), ("\u22125", "-5", ""), ("5-", "-5", ""), ("1.5E+3", "1500", ""),
        ("0,125", "0.125", ""), ("12,34,567", "1234567", ""),
    ],
)  # fmt: skip
def test_numbers_are_read_with_their_unit(cell: str, value: str, unit: str) -> None:
    assert row("cost", cell).quantity("cost_a_minute") == (Decimal(value), unit)


def test_the_other_cells_decide_what_an_ambiguous_one_means() -> None:
    assert row("cost", "1.234", "2,5").number("cost_a_minute") == 1234
    assert row("cost", "1.234", "2.5").number("cost_a_minute") == Decimal("1.234")
    assert row("at", "03/04/2026", "13/04/2026").time("at") == datetime(2026, 4, 3, tzinfo=UTC)
    assert row("at", "03/04/2026", "04/13/2026").time("at") == datetime(2026, 3, 4, tzinfo=UTC)
    with pytest.raises(BadSheet, match=r"line 2: cost_a_minute '1.234' can mean 1.234 or 1234"):
        row("cost", "1.234").number("cost_a_minute")
    with pytest.raises(BadSheet, match="line 2: at '03/04/2026' can mean 2026-03-04 or 2026-04-03"):
        row("at", "03/04/2026", "2026-04-13").time("at")


@pytest.mark.parametrize(
    "cell",
    [
        "2026-03-31T14:05:00Z", "2026-03-31 16:05+02:00", "2026-03-31T08:35:00.000-0530", "2026/3/31 14:05 UTC",
        "31.03.26 14:05", "3/31/2026 2:05 PM", "Tue, 31 Mar 2026 14:05:00 GMT", "March 31st, 2026 at 2:05pm",
        "31-Mar-26 14:05", "46112.58680556", "1774965900", "1774965900000",
    ],
)  # fmt: skip
def test_spellings_of_a_time_are_the_same_time(cell: str) -> None:
    assert row("at", cell).time("at") == datetime(2026, 3, 31, 14, 5, tzinfo=UTC)


@pytest.mark.parametrize(
    "cell", ["NaN", "Infinity", "#DIV/0!", "1,2,3", "12 apples", "31.02.2026", "2026-03-31 14:05 CET"]
)
def test_what_is_no_number_time_or_answer_is_refused(cell: str) -> None:
    for read in (CsvRow.number, CsvRow.time, CsvRow.answer):
        with pytest.raises(BadSheet, match="line 2: at "):
            read(row("at", cell), "at")


def test_answers_and_empty_cells() -> None:
    assert [row("fixed", cell).answer("fixed") for cell in ("Yes", "FALSE", "", "n/a")] == [True, False, None, None]


@SEEDED
@given(st.lists(st.text("=+-@' ;,\"\t\nab1é", max_size=8).filter(str.strip), max_size=4))
def test_written_text_is_no_formula_and_is_read_back(texts: list[str]) -> None:
    raw = write_sheet(["service", "cost"], [(text, Decimal("-1.250")) for text in texts])
    for cells in csv.reader(io.StringIO(raw.decode("utf-8-sig"), newline="")):
        assert not cells[0].lstrip().startswith(tuple("=+-@"))
    rows = read_sheet(raw, COLUMNS)
    assert [each.text("service") for each in rows] == [text.strip() for text in texts]
    assert all(each.number("cost_a_minute") == Decimal("-1.25") for each in rows)


@SEEDED
@given(st.binary(max_size=40) | st.text('0123456789.,;:-+/ "\nTe$%mar', max_size=30).map(str.encode))
def test_any_content_is_read_or_refused(content: bytes) -> None:
    for read in (CsvRow.quantity, CsvRow.time, CsvRow.answer):
        with contextlib.suppress(BadSheet):
            for each in read_sheet(b"service;at\na;" + content, COLUMNS):
                assert isinstance(read(each, "at"), tuple | datetime | bool | None)
