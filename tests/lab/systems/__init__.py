"""The lab's systems. Each folder is one system, and its `system.py` defines `SYSTEM`."""

from importlib import import_module
from pathlib import Path

from ..description import System

FOLDER = Path(__file__).parent


def names() -> list[str]:
    """Return the names of all systems."""
    return sorted(file.parent.name for file in FOLDER.glob("*/system.py"))


def named(name: str) -> System:
    """Return the description of one system."""
    return import_module(f"{__name__}.{name}.system").SYSTEM
