"""Raises a limit in a configuration file. Only the digits of its number are changed."""

from __future__ import annotations

from collections.abc import Callable

from ..action_records import list_recent_actions
from ..capacity.listing import compute_highest_value, list_file_limits, needs_restart_for_limit, record_raised_value
from ..editing.writing import FileSwap, adapt_to_present, add_content
from ..errors import Refused
from ..limits import Json
from ..policy import Policy
from ..protocol import is_flag, is_name
from ..versions import read_stored_content
from .registry import register_action
from .replacement import plan_replacement
from .running import require_allowed_service


def _is_limit_value(value: object) -> bool:
    return type(value) is int and 0 < value < 2**53


@register_action(
    "raise_limit", path=is_name, setting=is_name, present=_is_limit_value, wanted=_is_limit_value, is_undo=is_flag
)
def plan_raise(policy: Policy, state: Json, request: Json) -> Callable[[], tuple[str, str]]:
    """Return the work of changing a limit to `wanted`. It must still have the value `present`."""
    require_allowed_service(policy, request)
    name, path, wanted = request["service"], request["path"], request["wanted"]
    listed = list_file_limits(policy, state, name, path)
    setting = next((setting for setting in listed if setting.name == request["setting"]), None)
    if setting is None:
        raise Refused("The probe has not listed this limit in this file for this service.")
    if setting.value != request["present"]:
        raise Refused(f"{setting.name} has changed since this fix was proposed, so it was left as it is.")
    highest = compute_highest_value(policy, state, name, path, setting)
    if request["is_undo"]:
        _require_earlier_raise(policy, request)
    elif not setting.value < wanted <= highest:
        raise Refused(f"{setting.name} is {setting.value}. It can only be raised, and to at most {highest}.")
    current = state["versions"][path][-1]
    before = read_stored_content(policy, current) or b""
    after = before[: setting.start] + str(wanted).encode() + before[setting.end :]
    replace_file = plan_replacement(
        policy,
        state,
        request,
        [adapt_to_present(policy, FileSwap(path, current, add_content(current, after)))],
        subject=f"new value of {setting.name} in {path}",
        result=f"{setting.name} in {path} is now {wanted}{setting.unit}",
        needs_restart=needs_restart_for_limit(policy, state, name, path, setting),
    )

    def work() -> tuple[str, str]:
        if not request["is_undo"]:
            record_raised_value(policy, path, setting, wanted)
        return replace_file()

    return work


def _require_earlier_raise(policy: Policy, request: Json) -> None:
    same = {key: request[key] for key in ("operation", "service", "path", "setting")}
    undone = {**same, "present": request["wanted"], "wanted": request["present"], "is_undo": False}
    done = (record["request"] for record in list_recent_actions(policy) if record["state"] == "done")
    if not any(undone.items() <= earlier.items() for earlier in done):
        raise Refused("The probe lowers a limit only to undo its own raise.")
