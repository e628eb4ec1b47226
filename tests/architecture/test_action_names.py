"""General code asks an action's class what the action is. It never compares the action's name."""

import ast
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from incident_commander.core.fixes.action_classes import find_action_class, load_platform_actions
from incident_commander.core.fixes.action_names import ACTION_NAMES, PLATFORM_ACTIONS
from incident_commander.core.fixes.plan import Action
from incident_commander.core.texts import wording

PACKAGE = Path(__file__).parents[2] / "incident_commander"
NOT_GENERAL = ("fixes/actions/kinds.py", "demo/simulator/", "bench/", "platforms/hosts/probe/")
CHOOSE_THE_EXECUTOR = (
    "fixes/plugins.py",
    "fixes/routing.py",
    "platforms/aws/actions/resources_file.py",
    "platforms/hosts/actions/base.py",
    "platforms/hosts/actions/executor.py",
    "platforms/kubernetes/actions/executor.py",
)
"""An executor has to see whether an action names hosts, so that only the hosts' executor accepts it."""


def find_name_comparisons(tree: ast.AST) -> Iterator[int]:
    """Yield the lines that compare a `name` or an `action` with actions' names, or that define a set of them."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Compare):
            operands = (node.left, *node.comparators)
            if any(map(holds_a_name, operands)) and any(map(has_action_name, operands)):
                yield node.lineno
        elif isinstance(node, ast.Match):
            if holds_a_name(node.subject) and any(has_action_name(case.pattern) for case in node.cases):
                yield node.lineno
        elif isinstance(node, ast.Assign | ast.AnnAssign) and node.col_offset == 0 and is_set_of_names(node.value):
            yield node.lineno


def holds_a_name(node: ast.AST) -> bool:
    if isinstance(node, ast.Call):
        node = node.func
    identifier = getattr(node, "attr", None) or getattr(node, "id", "")
    return identifier == "name" or "action" in identifier.lower()


def has_action_name(node: ast.AST) -> bool:
    """Return whether an expression has an action's name, as a string or as the `name` of a kind."""
    parts = list(ast.walk(node))
    has_text = any(isinstance(part, ast.Constant) and part.value in ACTION_NAMES for part in parts)
    return has_text or any(
        isinstance(part, ast.Attribute) and ast.unparse(part).endswith("Kind.name") for part in parts
    )


def is_set_of_names(node: ast.AST | None) -> bool:
    if isinstance(node, ast.Call) and ast.unparse(node.func) == "frozenset" and node.args:
        node = node.args[0]
    items = node.elts if isinstance(node, ast.Tuple | ast.List | ast.Set) else []
    return len(items) > 1 and all(isinstance(item, ast.Constant) and item.value in ACTION_NAMES for item in items)


def find_tests_of_hosts(tree: ast.AST) -> Iterator[int]:
    """Yield the lines that use an action's hosts as a condition."""
    for node in ast.walk(tree):
        conditions = [getattr(node, "test", None), *getattr(node, "ifs", ())]
        if isinstance(node, ast.BoolOp):
            conditions = node.values
        elif isinstance(node, ast.UnaryOp):
            conditions = [node.operand]
        elif isinstance(node, ast.Call) and ast.unparse(node.func) == "bool":
            conditions = node.args
        for condition in conditions:
            is_hosts = isinstance(condition, ast.Attribute) and condition.attr in ("hosts", "host_names")
            if is_hosts and holds_a_name(condition.value):
                yield condition.lineno


def test_general_code_does_not_find_out_what_an_action_is_from_its_name_or_its_hosts() -> None:
    places = []
    for file in PACKAGE.rglob("*.py"):
        path, source = file.relative_to(PACKAGE).as_posix(), file.read_text()
        if path.startswith(NOT_GENERAL) or "/actions/kinds/" in path:
            continue
        if "Kind.name" in source or any(f'"{name}"' in source for name in ACTION_NAMES):
            places += (f"{path}:{line}" for line in find_name_comparisons(ast.parse(source)))
        if path not in CHOOSE_THE_EXECUTOR and "action.host" in source:
            places += (f"{path}:{line}" for line in find_tests_of_hosts(ast.parse(source)))
    assert not places, "Ask `get_action_kind(action)` instead, and add a property to ActionKind if it has none."


@pytest.mark.parametrize(
    ("code", "is_found"),
    [
        ('action.name == "restart"', True),
        ('"rollback" != cure.action', True),
        ('name in ("restart", "failover")', True),
        ('choose_action_for_defect(defect) == "scale_out"', True),
        ("action.name == RestartKind.name", True),
        ('match action.name:\n    case "restart" | "pause":\n        pass', True),
        ('_MILD = frozenset(("restart", "scale_out"))', True),
        ("if plan.action.hosts:\n    pass", True),
        ("is_local = not action.host_names", True),
        ("is_any_kind = is_workload or bool(action.hosts)", True),
        ('event.kind == "restart"', False),
        ("action.name == other.name", False),
        ("units = [step.unit for step in action.hosts]", False),
        ("if telemetry.hosts:\n    pass", False),
    ],
)
def test_the_check_finds_each_way_to_compare_and_nothing_else(code: str, is_found: bool) -> None:
    tree = ast.parse(code)
    assert bool([*find_name_comparisons(tree), *find_tests_of_hosts(tree)]) is is_found


def test_every_action_has_a_complete_class_whose_file_is_named_after_it() -> None:
    assert tuple(find_action_class(name).name for name in ACTION_NAMES) == ACTION_NAMES
    for platform, files in PLATFORM_ACTIONS.items():
        classes = load_platform_actions(platform)
        assert [type(classes[name]).__module__.rpartition(".")[2] for name in files] == list(files)


def test_an_action_whose_class_is_missing_is_still_described() -> None:
    action = Action.model_construct(name="defragment", target="db")
    assert wording.describe_action(action) == "Run the action defragment on db"


DESCRIBE = """
import sys
from incident_commander.core.fixes.plan import Action, HostStep
from incident_commander.core.texts.wording import describe_action

print(describe_action(Action(name="failover", target="db")))
print(describe_action(Action(name="restart", target="app", hosts=(HostStep(host="web1", unit="app"),))))
print(*(name for name in sys.modules if name.startswith(("incident_commander.diagnosis", "boto"))))
"""


@pytest.mark.usefixtures("processes")
def test_describing_an_action_loads_neither_the_diagnosis_nor_boto3() -> None:
    """If this fails, a class in `platforms/hosts/actions/kinds` has to import the diagnosis inside its methods."""
    ran = subprocess.run(
        [sys.executable, "-c", DESCRIBE], cwd=PACKAGE.parent, capture_output=True, text=True, check=False
    )
    assert ran.stdout.splitlines() == ["Fail over db", "Restart app on web1", ""], ran.stderr


def test_only_the_catalogue_builds_a_plan_with_an_action() -> None:
    builders = {
        file.relative_to(PACKAGE).as_posix()
        for file in PACKAGE.rglob("*.py")
        if re.search(r"(?<!class )\bPlan\(", file.read_text())
    }
    without_action = {"fixes/agents/resolution/proposal.py", "fixes/written/blanks.py"}
    assert builders == {"fixes/catalogue.py", *without_action}, "Call `Catalogue.build_plan`."
