"""Only web/ui/reflex_internals.py uses Reflex's private API."""

import ast
import re
from functools import cache
from pathlib import Path

import pytest
import reflex as rx

import incident_commander

SOURCE = Path(incident_commander.__file__).parent
INTERNALS = SOURCE / "web" / "ui" / "reflex_internals.py"
PUBLIC_MODULES = {"reflex", "reflex.config", "reflex.event", "reflex.plugins", "reflex.vars"}
UNDOCUMENTED = {"event_namespace", "sio", "get_delta", "get_full_name", "_api"}
ALSO_OF_NAMED_TUPLES = {"_replace"}


def private_uses(source: str) -> list[str]:
    """The private modules and attributes of Reflex in a file."""
    found = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import | ast.ImportFrom):
            modules = [each.name for each in node.names] if isinstance(node, ast.Import) else [node.module or ""]
            if not getattr(node, "level", 0):
                found += [name for name in modules if name.startswith("reflex") and name not in PUBLIC_MODULES]
        elif isinstance(node, ast.Attribute) and node.attr in private_attributes():
            found.append(node.attr)
    return found


@cache
def private_attributes() -> set[str]:
    names = {name for kind in (rx.App, rx.State, rx.Var, rx.Component) for name in dir(kind)}
    return (
        UNDOCUMENTED
        | {name for name in names if name.startswith("_") and not name.endswith("__")} - ALSO_OF_NAMED_TUPLES
    )


def test_no_other_file_uses_the_private_api() -> None:
    sources = {path: path.read_text() for path in SOURCE.rglob("*.py") if path != INTERNALS}
    uses = {
        str(path.relative_to(SOURCE)): found
        for path, source in sources.items()
        if (path.is_relative_to(SOURCE / "web" / "ui") or re.search(r"(import|from) reflex", source))
        and (found := private_uses(source))
    }
    assert uses == {}, "Move these uses of Reflex's private API to web/ui/reflex_internals.py."


@pytest.mark.parametrize(
    "source", ["from reflex_base.event import Event", "import reflex.state", "app.sio.eio", "var._get_all_var_data()"]
)
def test_a_private_use_is_found(source: str) -> None:
    assert private_uses(source)
