"""Restores the earlier versions of configuration files."""

from __future__ import annotations

import os
import re
import shutil
import stat
from collections.abc import Callable, Iterable
from functools import cache

from ..action_records import list_recent_actions
from ..commands import find_programs
from ..editing.writing import FileSwap, adapt_to_present
from ..errors import Refused
from ..history import get_state_path
from ..limits import COMMAND_ENVIRONMENT, MAX_CHANGES_PER_REQUEST, Json
from ..policy import Policy
from ..protocol import is_name
from ..system import is_inside, matches_pattern
from ..versions import ABSENT, has_same_content, is_link, is_stored, list_versions, read_stored_content
from .registry import register_action
from .replacement import plan_replacement
from .running import require_allowed_service

NEVER_RESTORED = (
    "*/sudo*", "*/doas.conf", "*/polkit-1/*", "/etc/ssh/*", "*/.ssh/*", "*/sshd_config*", "/etc/default/ssh*",
    "*/pam.*", "/etc/security/*", "*/cron*", "*/anacrontab", "/var/spool/at*", "*/systemd/*", "*.service", "*.timer",
    "*.socket", "/etc/init.d/*", "/etc/passwd*", "/etc/group*", "/etc/*shadow*", "/etc/ld.so*", "/etc/amazon/ssm/*",
    "*/authorized_keys*", "/etc/authselect/*", "/etc/nsswitch.conf", "/etc/at.*", "/etc/rc*.d/*", "/etc/rc.local",
    "/etc/profile*", "/etc/bash*", "/etc/environment", "*/incident-commander/*", "*/incident-commander-probe*",
    # The hooks of package managers, of logrotate, of the boot, of devices, of the network and of logins
    "/etc/apt/*", "/etc/dpkg/*", "/etc/yum*", "/etc/dnf/*", "/etc/rpm/*", "/etc/zypp/*", "/etc/needrestart/*",
    "*/logrotate*", "/etc/letsencrypt/renewal*", "/etc/letsencrypt/cli.ini", "/etc/fail2ban/action.d/*",
    "/etc/kernel/*", "/etc/grub.d/*", "/etc/default/grub*", "/etc/initramfs-tools/*", "/etc/dracut*", "/etc/cloud/*",
    "/etc/inittab", "/etc/init/*", "/etc/*inetd*", "*/tmpfiles.d/*", "*/udev/rules.d/*", "*/modprobe.d/*",
    "/etc/acpi/*", "/etc/network/if-*", "/etc/network/interfaces*", "*/dispatcher.d/*", "/etc/networkd-dispatcher/*",
    "/etc/dhcp/dhclient*", "/etc/ppp/ip*", "/etc/update-motd.d/*", "/etc/zsh/*", "/root/.*",
)  # fmt: skip
"""The files that decide who can log in and what runs as root, including the probe's own."""


def _are_more_files(value: object) -> bool:
    """Test the optional list of the other files of a rollout, each with the same three fields as the first file."""
    if not isinstance(value, list) or not 0 < len(value) < MAX_CHANGES_PER_REQUEST:
        return value is None
    has_fields = all(isinstance(file, dict) and file.keys() == {"path", "version", "current"} for file in value)
    return has_fields and all(is_name(text) for file in value for text in file.values())


@register_action("restore_file", path=is_name, version=is_name, current=is_name, more_files=_are_more_files)
def plan_restore(policy: Policy, state: Json, request: Json) -> Callable[[], tuple[str, str]]:
    """Return the work of undoing, in each file, what has changed between its versions `version` and `current`."""
    service, files = require_allowed_service(policy, request), _list_requested_files(request)
    done = [record["request"] for record in list_recent_actions(policy) if record["state"] == "done"]
    replaced = {(file.get("path"), file.get("current")): old for old in done for file in _list_requested_files(old)}
    request = {**request, "is_undo": all((file["path"], file["version"]) in replaced for file in files)}
    # A server of version 0.6 sends no `others`, and has promised the approver a reload. An undo follows its restore.
    is_announced = "others" in request or "others" in replaced.get((request["path"], request["version"]), ())
    swaps = []
    for file in files:
        path, versions = file["path"], list_versions(state, file["path"])
        if not matches_pattern(path, service.files) or not {file["version"], file["current"]} <= versions.keys():
            raise Refused("The probe has not listed these versions of this file for this service.")
        swap = FileSwap(path, versions[file["current"]], versions[file["version"]])
        _require_restorable(policy, request, swap)
        swaps.append(adapt_to_present(policy, swap))
    paths = " and ".join(swap.path for swap in swaps)
    restarts = None if is_announced else not service.reload
    result = f"{paths} {'was' if len(swaps) == 1 else 'were'} restored"
    return plan_replacement(
        policy, state, request, swaps, subject=f"earlier version of {paths}", result=result, needs_restart=restarts
    )


def _list_requested_files(request: Json) -> list[Json]:
    return [request, *(request.get("more_files") or ())]


def find_restore_obstacle(policy: Policy, path: str, wanted: Json, current: Json) -> str:
    """Return why a file cannot be changed from one version to another, or an empty string if it can."""
    if is_protected(policy, path, (wanted, current)):
        return f"{path} is never restored, because it controls access to the host or what runs as root."
    is_privileged = any(each.get("mode", 0) & (stat.S_ISUID | stat.S_ISGID) for each in (wanted, current))
    if is_privileged or "folder" in (wanted["digest"], current["digest"]):
        return f"{path} is a folder or a privileged program, which is never restored."
    if is_link(wanted) or is_link(current):
        # Only root can have made such a link, so a service cannot have chosen where it leads.
        existing = [each for each in (wanted, current) if each["digest"] != ABSENT]
        are_roots_links = all(is_link(each) and each["owner"] == [os.geteuid(), os.getegid()] for each in existing)
        return "" if are_roots_links else f"{path} is a link, which is restored only if it was always one of root's."
    has_copies = all(each["digest"] == ABSENT or is_stored(policy, each) for each in (wanted, current))
    if not has_copies and not has_same_content(wanted, current):
        return f"The probe has no copy of both versions of {path}, so it could not undo the change."
    return ""


def is_protected(policy: Policy, path: str, versions: Iterable[Json]) -> bool:
    """Return whether a file is one of the system's, the probe's own, or a program that the policy file runs."""
    own = (policy.path, os.path.realpath(__file__))
    if matches_pattern(path, NEVER_RESTORED) or path in own or is_inside(path, [get_state_path(policy)]):
        return True
    commands = [command for each in policy.services.values() for command in (each.check, each.reload, each.restart)]
    commands += [runbook.command for runbook in policy.runbooks.values()]
    commands += [service.client for service in policy.services.values()]
    for runbook in policy.runbooks.values():
        commands += [words for form, words in runbook.parameters.values() if form == "list"]
    if any(_names_file(word, path) for command in commands for word in find_programs(command)):
        return True
    # A program such as sudo or timeout runs one of its arguments. A configuration file may be an argument too.
    words = (word for command in commands for word in re.split(r"[\s;&|<>()`'\"=]", " ".join(command)))
    return any(_names_file(word, path) for word in words) and any(_is_program(policy, each) for each in versions)


def _names_file(word: str, path: str) -> bool:
    """Return whether a word of a command names a file, a link to it, or, for `run-parts`, its folder."""
    may_follow_cd = not word.startswith("/") and "." in word and path.endswith(f"/{os.path.normpath(word)}")
    return may_follow_cd or not _resolve_command_word(word).isdisjoint((path, os.path.dirname(path)))


@cache  # A report asks about each file that a patch may change.
def _resolve_command_word(word: str) -> set[str]:
    found = os.path.join("/", shutil.which(word, path=COMMAND_ENVIRONMENT["PATH"]) or word)
    return {os.path.normpath(found), os.path.realpath(found)}


def _is_program(policy: Policy, version: Json) -> bool:
    content = read_stored_content(policy, version)
    if content is None:
        return bool(version.get("mode", 0) & 0o111) and not is_link(version)
    return content.startswith((b"#!", b"\x7fELF"))


def _require_restorable(policy: Policy, request: Json, swap: FileSwap) -> None:
    path, current, wanted = swap
    if obstacle := find_restore_obstacle(policy, path, wanted, current):
        raise Refused(obstacle)
    if wanted["digest"] == ABSENT and not request["is_undo"]:
        raise Refused(f"{path} did not exist in that version, and the probe deletes only a file that it has put back.")
