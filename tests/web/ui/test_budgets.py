"""Outside /transparency, the pages have few tabs, and use no word that a reader must look up."""

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import incident_commander
from incident_commander.web.ui.on_call.loading import TABS as ON_CALL_TABS
from incident_commander.web.views.pages.address import TABS

PACKAGE = Path(incident_commander.__file__).parent
MAX_TABS = 10
TAB_BARS = {
    "web/ui/ops/incident/page.py": TABS["incident"],
    "web/ui/insights/page.py": TABS["insights"],
    "web/ui/on_call/page.py": ON_CALL_TABS,
}
OWN_TERMS = re.compile(
    r"\b(ballots?|quorum|certified|ledger|quarantined?|verdicts?|onset|trust levels?|case folder|practice|voters?"
    r"|plans?|proposals?|(your|an|signed) order|ordered|(built-in|local) analysis)\b",
    re.IGNORECASE,
)
"""The glossary's terms that have no everyday meaning that fits, and their relatives."""
PAGE_TEXTS = ("web/ui", "web/views", "core/story", "incidents/event_text")
NOT_ON_THESE_PAGES = (
    "web/ui/transparency/", "web/views/recording/", "web/views/terminal/",
    "web/views/vote/faults.py", "web/views/vote/plans.py",  # Only the detailed views of a vote show these sentences.
)  # fmt: skip
STORED_NAMES = {"practice company"}
"""Values that pages compare and replace, and never show."""


def list_modules(*folders: str) -> Iterator[tuple[str, str]]:
    for folder in folders:
        for file in sorted((PACKAGE / folder).rglob("*.py")):
            name = file.relative_to(PACKAGE).as_posix()
            if not name.startswith(NOT_ON_THESE_PAGES):
                yield name, file.read_text("utf-8")


def list_phrases(source: str) -> Iterator[str]:
    """Yield the strings that have a space or a capital, except for docstrings and the names of CSS classes."""
    nodes = list(ast.walk(ast.parse(source)))
    skipped = {node.value for node in nodes if isinstance(node, ast.Expr)}
    skipped |= {node.value for node in nodes if isinstance(node, ast.keyword) and node.arg == "class_name"}
    for node in nodes:
        is_text = isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in skipped
        if is_text and (" " in node.value or node.value.istitle()):
            yield node.value


def test_there_are_at_most_ten_tabs():
    has_tab_bar = re.compile(r'render_tabs\(|class_name="tabs"|role="tab')
    with_tabs = {name for name, source in list_modules("web/ui") if has_tab_bar.search(source)}
    assert with_tabs - {"web/ui/components/panels.py"} <= set(TAB_BARS)
    assert sum(map(len, TAB_BARS.values())) <= MAX_TABS


def test_the_fixed_texts_of_the_pages_need_no_glossary():
    """This does not cover the sentences that the diagnosis and the agents store in an incident."""
    jargon = []
    for name, source in list_modules(*PAGE_TEXTS):
        phrases = set(list_phrases(source)) - STORED_NAMES if OWN_TERMS.search(source) else ()
        jargon += [f"{name}: {phrase}" for phrase in phrases if OWN_TERMS.search(phrase)]
    assert jargon == []
