"""No code decides anything by the words of a sentence that we wrote. It reads a field, or asks `core/marks.py`."""

import ast
import re
from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parents[2] / "incident_commander"
EARLIER_WORDING = "core/earlier_wording/"
TEXT_METHODS = {
    "startswith", "endswith", "removeprefix", "removesuffix", "partition", "rpartition", "split", "replace", "index",
}  # fmt: skip
PATTERN_METHODS = {"search", "match", "fullmatch", "sub", "findall", "finditer"}
PHRASE = re.compile(r"(?<![\w\\])[A-Za-z']+(?:[,:]? [A-Za-z']+)+")
MIN_WORDS = 3
"""Shorter phrases, such as `not found`, are as often the words of another program."""
NOT_CHECKED = (EARLIER_WORDING, "bench/")

WORDS_OF_OTHER_PROGRAMS = {
    "During handling of the above", "Error from server", "The above exception was", "The connection to the server",
    "Unable to connect", "Waiting for row lock", "does not exist", "is not authorized to perform", "no newline at",
    "no such file", "no such host", "not authorized to perform", "out of memory", "request too large",
    "unable to start container process", "when calling the",
}  # fmt: skip
CODES = {
    # Values of a `Literal` or an annotation
    "by a model", "errors and total", "hits and misses", "time and count", "used and limit",
    # The protocol of the host probe, whose installed copies can have any version
    "More lines were left out", "This key or document allows only these operations",
}  # fmt: skip
REMAINING = {
    "core/privacy/webhook_urls.py": {"could not be reached", "gave no answer", "is no longer", "would be called"},
    "core/texts/diagnosis_texts.py": {"Its value is"},
    "diagnosis/changes/review.py": {"There is too little evidence that it is the cause"},
    "fixes/policy/trust.py": {"where this class begins"},
    "incidents/fixing/actions.py": {"half done, not undone"},
    "platforms/aws/telemetry/lookups/account.py": {"was refused with"},
    "web/ui/on_call/loading.py": {"An admin can connect what is missing on the On call page"},
    "web/views/investigate/citations.py": {"Those lines differ"},
    "web/views/pages/incident/postmortem_times.py": {"The incident was", "had begun earlier, at"},
}
"""These edit a text for display, or were written for earlier versions. Entries may be removed, but never added."""


def find_inspected_operands(node: ast.AST) -> list[ast.expr]:
    """Return what a node looks for in a text. A constant that is compared with a whole value serves as a code."""
    if isinstance(node, ast.Compare):
        if isinstance(node.ops[0], ast.In | ast.NotIn) and not isinstance(node.comparators[0], ast.Tuple | ast.Set):
            return [node.left]
        return [part for part in ast.walk(node) if isinstance(part, ast.Constant)]
    if not (isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute)):
        return []
    if node.func.attr in PATTERN_METHODS:
        return node.args[:1] if ast.unparse(node.func.value) == "re" else [node.func.value]
    return node.args[:1] if node.func.attr in TEXT_METHODS else []


def read_constants(tree: ast.Module) -> dict[str, ast.expr]:
    assignments = (node for node in tree.body if isinstance(node, ast.Assign))
    return {node.targets[0].id: node.value for node in assignments if getattr(node.targets[0], "id", "").isupper()}


def list_literals(node: ast.AST, constants: Mapping[str, ast.expr]) -> Iterator[ast.Constant]:
    """Yield the strings in an expression, and in the constants that it names."""
    if isinstance(node, ast.Name) and node.id in constants:
        yield from list_literals(constants[node.id], {})
    elif isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node
    elif not isinstance(node, ast.Dict):
        for part in ast.iter_child_nodes(node):
            yield from list_literals(part, constants)


def find_own_phrases(sources: Mapping[str, str]) -> dict[str, set[str]]:
    """Return, by module, the phrases that it looks for and that some code also writes."""
    trees = {name: ast.parse(source) for name, source in sources.items()}
    defined = [pair for tree in trees.values() for pair in read_constants(tree).items()]
    counts = Counter(name for name, _ in defined)
    public = {name: value for name, value in defined if counts[name] == 1}  # What an import means is then certain.
    sought: dict[str, list[ast.Constant]] = {}
    written: list[str] = []
    for name, tree in trees.items():
        constants, nodes = public | read_constants(tree), list(ast.walk(tree))
        operands = [operand for node in nodes for operand in find_inspected_operands(node)]
        sought[name] = [literal for operand in operands for literal in list_literals(operand, constants)]
        unwritten = {*sought[name], *(node.value for node in nodes if isinstance(node, ast.Expr))}
        written += (str(node.value) for node in nodes if isinstance(node, ast.Constant) and node not in unwritten)
        inserted = (node.value for node in nodes if isinstance(node, ast.FormattedValue))
        written += (literal.value for value in inserted for literal in list_literals(value, constants))
    prose = "\n".join(text for text in written if " " in text)
    phrases = {
        name: {phrase for part in parts for phrase in PHRASE.findall(part.value)} for name, parts in sought.items()
    }
    own = {
        name: {text for text in texts if len(text.split()) >= MIN_WORDS and text in prose}
        for name, texts in phrases.items()
    }
    return {name: texts for name, texts in own.items() if texts}


def test_only_the_parsers_of_earlier_wording_look_for_our_own_phrases():
    paths = {path.relative_to(PACKAGE).as_posix(): path for path in PACKAGE.rglob("*.py")}
    sources = {name: path.read_text() for name, path in paths.items() if not name.startswith(NOT_CHECKED)}
    found = {name: phrases - WORDS_OF_OTHER_PROGRAMS - CODES for name, phrases in find_own_phrases(sources).items()}
    assert {name: phrases for name, phrases in found.items() if phrases} == REMAINING


@pytest.mark.parametrize(
    "reader",
    [
        'is_drift = "may undo a manual fix" in warning',
        'is_drift = warning.endswith(("never written here", "may undo a manual fix."))',
        'is_drift = warning == "may undo a manual fix"',
        'PATTERN = re.compile(r"\\w+ may undo a manual fix")\nis_drift = PATTERN.search(warning)',
        "rest = warning.partition(MAY_UNDO)[2]",
    ],
)
def test_each_way_of_looking_for_a_phrase_is_found(reader):
    writer = 'MAY_UNDO = "may undo a manual fix"\nwarning = f"{tool} {MAY_UNDO}."'
    assert find_own_phrases({"writer": writer, "reader": reader}) == {"reader": {"may undo a manual fix"}}
