"""Lists the names of all actions, without importing their classes.

An action is a table of `actions.toml`, or a file `platforms/PLATFORM/actions/kinds/NAME.py`, or both.
"""

from pathlib import Path
from typing import TYPE_CHECKING, Literal

from ..files.toml import read_toml

ACTIONS_FILE = Path(__file__).with_name("actions.toml")
PLATFORM_ACTIONS: dict[str, tuple[str, ...]] = {
    folder.parents[1].name: tuple(sorted(file.stem for file in folder.glob("[a-z]*.py")))
    for folder in sorted(Path(__file__).parents[2].glob("platforms/*/actions/kinds"))
}
"""For each platform, the actions that have a file of their own there."""
GENERAL_ACTIONS = tuple(read_toml(ACTIONS_FILE))
"""The actions of `actions.toml`, which can be planned for any service."""
ACTION_NAMES = tuple(dict.fromkeys(sum(PLATFORM_ACTIONS.values(), start=GENERAL_ACTIONS)))
HOST_ACTIONS = PLATFORM_ACTIONS["hosts"]

if TYPE_CHECKING:  # A type checker cannot read the folders. Validation at run time refuses every other name.
    ActionName = str
    HostActionName = str
    ClusterActionName = str
else:
    ActionName = Literal[ACTION_NAMES]
    HostActionName = Literal[HOST_ACTIONS]
    ClusterActionName = Literal[tuple(name for name in ACTION_NAMES if name in PLATFORM_ACTIONS["kubernetes"])]
