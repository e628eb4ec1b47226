"""Markdown as PDF."""

import re
import shutil
import subprocess

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from incident_commander.web.views.reports.pdf import TooLong, convert_markdown_to_pdf

pytestmark = pytest.mark.usefixtures("processes")

A4_WIDTH, MARGIN = 595.3, 59.5
DOCUMENT = """# Checkout was slow

Some **bold** text with `code` and [a link](https://example.com/a).

| time | what |
|---|--:|
| 12:00 | Ошибка, σφάλμα |

3. third
   - inner

- [ ] Fix it
"""


def text_of(pdf: bytes, *options: str) -> str:
    if not shutil.which("pdftotext"):
        pytest.skip("needs pdftotext: apt-get install poppler-utils")
    return subprocess.run(["pdftotext", *options, "-", "-"], input=pdf, capture_output=True, check=True).stdout.decode()


def test_the_same_text_gives_the_same_bytes_without_a_date() -> None:
    pdf = convert_markdown_to_pdf(DOCUMENT)
    assert pdf.startswith(b"%PDF")
    assert pdf == convert_markdown_to_pdf(DOCUMENT) != convert_markdown_to_pdf(DOCUMENT + "more")
    assert b"CreationDate" not in pdf


@pytest.mark.usefixtures("external_programs")
def test_every_element_is_in_the_text() -> None:
    text = " ".join(text_of(convert_markdown_to_pdf(DOCUMENT), "-layout").split())
    assert text == (
        "Checkout was slow Some bold text with code and a link. time what 12:00 Ошибка, σφάλμα "
        "3. third • inner Fix it Checkout was slow 1/1"
    )


def test_only_links_to_the_web_and_to_mail_can_be_clicked() -> None:
    pdf = convert_markdown_to_pdf(
        "[a](https://example.com/a) [b](file:///tmp/b) [c](javascript:c) [d](../d) ![e](e.png)"
    )
    assert re.findall(rb"/URI ?\((.*?)\)", pdf) == [b"https://example.com/a"]


@pytest.mark.usefixtures("external_programs")
@pytest.mark.parametrize("words", ['#panic("x")', "$x^2$ @label <b>bold</b>", '"); #read("theme.typ") // -- ~'])
def test_markup_of_typst_and_html_stays_text(words: str) -> None:
    text = text_of(convert_markdown_to_pdf(f"# T {words}\n\nP {words}\n\n| a |\n|-|\n| {words} |\n\n    {words}"))
    assert text.count(words) == 5


@pytest.mark.usefixtures("external_programs")
def test_long_words_stay_inside_the_margins() -> None:
    word = "W" * 300
    pdf = convert_markdown_to_pdf(
        f"# a\n\n## {word}\n\n- `{word}`\n\n| a | b |\n|-|-|\n| {word} | {word} |\n\n    {word}"
    )
    boxes = text_of(pdf, "-bbox")
    assert boxes.count("W") >= 1500
    assert max(map(float, re.findall(r'xMax="([\d.]+)"', boxes))) < A4_WIDTH - MARGIN + 1


@pytest.mark.parametrize("markdown", ["", "> " * 500 + "a", "- " * 500 + "a", "*a " * 2000 + "a* " * 2000, "\ud800\0"])
def test_odd_documents_give_a_pdf(markdown: str) -> None:
    assert convert_markdown_to_pdf(markdown).startswith(b"%PDF")


def test_a_document_of_too_many_elements_is_refused() -> None:
    with pytest.raises(TooLong, match="not 30,002"):
        convert_markdown_to_pdf("a\n\n" * 15_001)


PIECES = [
    *"\n\n\n#>|*`[]()<\\\t ",
    "- ",
    "0. ",
    "- [ ] ",
    "\n|-|-|\n",
    "```",
    "---",
    "word",
    "é",
    "[a](http://b)",
    "  \n",
]


@settings(max_examples=15, derandomize=True, deadline=None)
@given(st.lists(st.sampled_from(PIECES), min_size=20, max_size=80).map("".join))
def test_any_markdown_gives_a_pdf(markdown: str) -> None:
    assert convert_markdown_to_pdf(markdown).startswith(b"%PDF")
