"""docs/development/patches.md lists every file that changes a library."""

import ast
import re

import pytest

from incident_commander.core.settings import PACKAGE

PAGE = PACKAGE.parent / "docs/development/patches.md"
# mypy demands this comment wherever a method is replaced.
REPLACES_A_METHOD = re.compile(r"type: ignore\[[^\]]*method-assign")
CHANGES_SHARED_STATE = re.compile(r"\.__class__ = |\.disabled = True|\bregistry\.register\(|sys\.meta_path\.")


def patches_a_library(source):
    if REPLACES_A_METHOD.search(source) or CHANGES_SHARED_STATE.search(source):
        return True
    nodes = list(ast.walk(ast.parse(source)))
    imports = filter(imports_a_library, nodes)
    libraries = {(alias.asname or alias.name).partition(".")[0] for each in imports for alias in each.names}
    changed = (ast.unparse(target).removeprefix("vars(") for target in map(changed_by, nodes) if target)
    shared = (each for each in changed if "(" not in each and not each.startswith("os.environ"))  # a call makes its own
    return any(re.match(r"\w*", each)[0] in libraries for each in shared)


def imports_a_library(node):
    if isinstance(node, ast.ImportFrom):
        return not node.level and node.module.partition(".")[0] != PACKAGE.name
    return isinstance(node, ast.Import)


def changed_by(node):
    """Return the expression that a node assigns to, deletes or calls `setattr` on."""
    if isinstance(node, ast.Attribute | ast.Subscript) and not isinstance(node.ctx, ast.Load):
        return node
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id in ("setattr", "delattr"):
        return node.args[0]
    return None


@pytest.mark.parametrize(
    ("source", "is_patch"),
    [
        ("import requests\nrequests.Session.request = mine", True),
        ("from apprise import URLBase as Base\ndef later(): setattr(Base, 'throttle', mine)", True),
        ("import time\nvars(time)['sleep'] = mine", True),
        ("import os, requests\nos.environ['A'] = session.verify = requests.certs.where()", False),
    ],
)
def test_a_patch_is_recognised(source, is_patch):
    assert patches_a_library(source) == is_patch


@pytest.mark.usefixtures("long_computation")
def test_the_page_lists_exactly_the_files_that_change_a_library():
    found = {str(path.relative_to(PACKAGE)) for path in PACKAGE.rglob("*.py") if patches_a_library(path.read_text())}
    assert found == set(re.findall(r"^\| `([\w/]+\.py)` \|", PAGE.read_text(), re.MULTILINE))
