"""Code asks for a trait or a port of the environment, and not whether there is a practice run."""

import ast
from collections import Counter
from pathlib import Path

import pytest

SOURCE = Path(__file__).parents[2] / "incident_commander"
NOT_PRODUCTION = ("bench/", "demo/runs/", "demo/simulator/")
PRODUCTION = ("alerts/", "fixes/", "incidents/", "oncall/", "platforms/", "web/api/")

ALLOWED = {
    "web/api/incidents/routes.py": 1,  # the filter of the list of incidents
    "core/store/repositories/incidents.py": 2,  # the same filter in SQL
    "core/store/repositories/passages.py": 1,  # the rows of one environment
}


def conditions(source: str, names: frozenset[str]) -> int:
    """How often the source tests whether a variable or attribute with one of these names is set."""
    tested = []
    for node in ast.walk(ast.parse(source)):
        match node:
            case ast.If(test=test) | ast.IfExp(test=test) | ast.While(test=test) | ast.Match(subject=test):
                tested.append(test)
            case ast.UnaryOp(op=ast.Not(), operand=test) | ast.Call(func=ast.Name(id="bool"), args=[test]):
                tested.append(test)
            case ast.Compare(left=test, comparators=[ast.Constant(value=None)]):
                tested.append(test)
            case ast.BoolOp(values=tests) | ast.comprehension(ifs=tests):
                tested += tests
    return sum(_name(each) in names for each in tested)


def _name(node: ast.AST) -> object:
    match node:
        case ast.Name(id=name) | ast.Attribute(attr=name) | ast.Subscript(slice=ast.Constant(value=name)):
            return name
        case ast.Call(func=ast.Attribute(attr="get"), args=[ast.Constant(value=name), *_]):
            return name
        case ast.NamedExpr(value=value):
            return _name(value)
    return None


def found(*names: str) -> Counter[str]:
    counts = Counter[str]()
    for file in SOURCE.rglob("*.py"):
        path, source = file.relative_to(SOURCE).as_posix(), file.read_text(encoding="utf-8")
        if not path.startswith(NOT_PRODUCTION) and any(name in source for name in names):
            counts[path] = conditions(source, frozenset(names))
    return +counts


@pytest.mark.parametrize("folder", [*NOT_PRODUCTION, *PRODUCTION])
def test_the_listed_folders_exist(folder: str) -> None:
    assert (SOURCE / folder).is_dir()


def test_only_filters_of_stored_rows_test_for_a_practice_run() -> None:
    assert found("practice_run") == ALLOWED, "ask for a trait (core/traits.py) or a port of the environment instead"


def test_grouping_uses_the_id_of_a_run_only_as_a_key() -> None:
    for name in ("events", "matching", "placement"):
        assert not conditions(
            (SOURCE / "alerts/grouping" / f"{name}.py").read_text(encoding="utf-8"), frozenset({"run", "_run"})
        )


def test_the_trait_simulated_decides_only_labels() -> None:
    labelling = {
        "incidents/updates.py",
        "incidents/learning/memory.py",
        "incidents/slack/message.py",
        "oncall/incident_text/body.py",
    }
    filters = {"incidents/backtest/history.py"}  # A backtest leaves out the alerts of demo runs.
    assert {path for path in found("simulated") if path.startswith(PRODUCTION)} == labelling | filters


@pytest.mark.parametrize(
    ("source", "count"),
    [
        ("if incident.practice_run: pass", 1),
        ("real = incident.practice_run is None", 1),
        ("real = ended and not incident.practice_run", 1),
        ("runs = [each for each in found if (run := each.practice_run)]", 1),
        ("drill = payload.get('practice_run') is not None", 1),
        ("environment = environments.environment(incident.practice_run)", 0),
        ("same = incident.practice_run == run", 0),
    ],
)
def test_conditions_are_told_from_uses_as_a_key(source: str, count: int) -> None:
    assert conditions(source, frozenset({"practice_run"})) == count
