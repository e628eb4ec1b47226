"""Reads and extends the keys `live` and `live_only_for`, which say where an action is more than a dry run."""

from collections.abc import Collection, Iterable, Mapping
from typing import Any

from .plan import Action, ActionName

LiveOnlyFor = dict[ActionName, tuple[str, ...]]
"""For some of the actions in `live`, the only services on which they really run."""
CLUSTER_KEYS_NOTE = (
    "If `actions` is not there yet, also list rollback, restart and scale_out, which are its default. "
    "A cluster with `kubeconfig` also needs `context`."
)
"""Follows a remedy that adds to `act_in` and `actions`. Without it, the edited file could be refused."""


def explain_missing_live(
    action: ActionName, names: Iterable[str], live: Collection[str], only_for: Mapping[str, Collection[str]], file: str
) -> str:
    """Name the line of a file that would make an action real for some services. It is empty if none is missing."""
    if action not in live:
        return f"Add {action} to `live` in {file}."
    missing = [f'"{name}"' for name in names if action in only_for and name not in only_for[action]]
    return f"Add {', '.join(missing)} to `live_only_for.{action}` in {file}." if missing else ""


def advise_turning_on(action: Action) -> str:
    """Say where an admin allows an action, and makes it real, if the policy and its system are saved."""
    return f"Turn on {action.name} for {action.target} under Allowed fixes."


def add_live_action(table: dict[str, Any], action: ActionName, names: Iterable[str]) -> None:
    """Make an action real for some services in a table of a section. For all others it stays what it was."""
    if action not in table.setdefault("live", []):
        table["live"].append(action)
        table.setdefault("live_only_for", {})[action] = []
    only_for = table.get("live_only_for", {})
    if action in only_for:
        only_for[action] = sorted({*only_for[action], *names})
