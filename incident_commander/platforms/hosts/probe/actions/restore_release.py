"""Goes back to the version of a service from before a recorded release, or forward again."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Sequence

from ..action_records import list_recent_actions
from ..errors import CommandFailed, NotAllowed, Refused
from ..limits import Json
from ..policy import Policy
from ..protocol import is_flag, is_name
from .registry import register_action
from .release_forms import RELEASE_SWITCHES, ReleaseSwitch
from .running import (
    check_configuration,
    list_members,
    require_allowed_service,
    require_named_services,
    require_running,
    restart_service,
)

RELEASE_KEYS = ("form", "path", "before", "now")
RELEASE_ID_CHARACTERS = 16


@register_action("restore_release", release=is_name, is_undo=is_flag)
def plan_release_restore(policy: Policy, state: Json, request: Json) -> Callable[[], tuple[str, str]]:
    """Return the work of undoing a `release`. Both versions come from the probe's own record of it."""
    require_allowed_service(policy, request)
    releases = state.get("events", {}).get("release", [])
    own = (release for release in releases if release["subject"] == request["service"])
    release = next((release for release in own if identify_release(release) == request["release"]), None)
    if release is None:
        raise Refused("The probe has not recorded this release for this service.")
    wanted, present = ("now", "before") if request["is_undo"] else ("before", "now")
    restore = _require_earlier_restore(policy, request) if request["is_undo"] else request
    switch = require_switchable(policy, state, release, wanted, present)
    switch.rehearse(wanted)
    sharers, others = list_release_sharers(state, release), restore.get("others")
    named = (name for name in sharers if others is None or others.get(name))  # Version 0.6 expects all to restart.
    names = [name for name in (release["subject"], *named) if _allows_restore(policy, name)]
    require_named_services(request, [*sharers, *list_members(state, names)])
    version = f"{release['path']} is back at {release[wanted]}"

    def work() -> tuple[str, str]:
        try:
            _switch_and_check(switch, names, wanted)
        except (OSError, CommandFailed) as error:
            switch.switch_to(present)
            return "reverted", f"{release[wanted]} could not be put in place, so nothing was restarted. {error}"
        if failure := _restart_with(switch, names, wanted):
            outcome, detail = _return_to(switch, names, present)
            return outcome, f"{release[wanted]} did not start. {failure} {detail}"
        return "done", f"{version}, and {' and '.join(names)} {'was' if len(names) == 1 else 'were'} restarted."

    return work


def identify_release(release: Json) -> str:
    content = ascii([release[key] for key in ("subject", "at", *RELEASE_KEYS)])
    return hashlib.sha256(content.encode()).hexdigest()[:RELEASE_ID_CHARACTERS]


def require_switchable(policy: Policy, state: Json, release: Json, wanted: str, present: str) -> ReleaseSwitch:
    """Return what switches a release from its present side to the wanted one, or raise Refused."""
    name, path = release["subject"], release["path"]
    if release["form"] not in RELEASE_SWITCHES:
        if release["before"].startswith("/"):
            raise Refused("The version is part of the service's command, which the probe never reads or changes.")
        raise Refused("The code was replaced in place, so the host has no copy of the earlier version.")
    switch = RELEASE_SWITCHES[release["form"]](policy, state, release)
    if not switch.is_at(present):
        raise Refused(f"{path} is no longer at {release[present]}, so it was left as it is.")
    switch.require_available(wanted)
    if not _allows_restore(policy, name):
        raise NotAllowed(f"To allow this, add restore_release to `allow` in [service {name}] of {policy.path}.")
    return switch


def list_release_sharers(state: Json, release: Json) -> list[str]:
    """Return the other services that have had the same release, or that have since started from its link."""
    same = (other for other in state["events"]["release"] if all(other[key] == release[key] for key in RELEASE_KEYS))
    linked = (name for name, places in state.get("code_places", {}).items() if release["path"] in places["links"])
    return sorted({*linked, *(other["subject"] for other in same)} - {release["subject"]})


def _allows_restore(policy: Policy, name: str) -> bool:
    return name in policy.services and "restore_release" in policy.services[name].allow


def _require_earlier_restore(policy: Policy, request: Json) -> Json:
    """Return the request of the restore that an undo reverses, or raise Refused."""
    wanted = {"operation": "restore_release", "release": request["release"], "is_undo": False}
    for record in sorted(list_recent_actions(policy), key=lambda record: -record["started_at"]):
        if record["state"] == "done" and wanted.items() <= record["request"].items():
            return dict(record["request"])
    raise Refused("The probe did not roll back this release, so it cannot reapply it.")


def _switch_and_check(switch: ReleaseSwitch, names: Sequence[str], side: str) -> None:
    switch.switch_to(side)
    for name in names if side == "before" else ():
        check_configuration(switch.policy, name)


def _restart_with(switch: ReleaseSwitch, names: Sequence[str], side: str) -> str:
    """Restart some services, and return why any of them does not run, or an empty string if all do."""
    try:
        for name in names:
            restart_service(switch.policy, name)
        for name in names:
            require_running(switch.policy, name)
            switch.require_started_with(name, side)
    except CommandFailed as error:
        return str(error)
    return ""


def _return_to(switch: ReleaseSwitch, names: Sequence[str], side: str) -> tuple[str, str]:
    """Put back the version from before the action. Every service is restarted, even if another one fails."""
    switch.switch_to(side)
    put_back = f"The {'newer' if side == 'now' else 'previous'} release was put back"
    failures = [failure for name in names if (failure := _restart_with(switch, [name], side))]
    if not failures:
        return "reverted", f"{put_back}."
    # The newer release may never have run, but the previous one did when it was restored.
    return "reverted" if side == "now" else "failed", f"{put_back}, but it does not run either. {' '.join(failures)}"
