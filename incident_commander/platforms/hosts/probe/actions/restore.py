"""Restores an earlier version of a configuration file."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import stat
from collections.abc import Callable, Iterable, Iterator

from ..action_records import list_recent_actions
from ..commands import find_programs
from ..errors import CommandFailed, Refused
from ..history import get_state_path, load_state
from ..limits import COMMAND_ENVIRONMENT, Json
from ..managers.mounts import is_mounted_by_itself
from ..policy import Policy
from ..protocol import is_name
from ..system import is_inside, matches_pattern, pin_path, require_plain, write_atomically
from ..versions import (
    ABSENT,
    LINK,
    get_stamp,
    has_same_content,
    is_link,
    is_same_version,
    is_stored,
    list_versions,
    read_stored_content,
    read_version,
)
from .registry import register_action
from .running import (
    can_reload,
    check_configuration,
    list_members,
    require_allowed_service,
    require_named_services,
    require_running,
    restart_service,
    run_command,
)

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


@register_action("restore_file", path=is_name, version=is_name, current=is_name)
def plan_restore(policy: Policy, state: Json, request: Json) -> Callable[[], tuple[str, str]]:
    """Return the work of putting back `version` of a file, which must still be at the version `current`."""
    service, path = require_allowed_service(policy, request), request["path"]
    versions = list_versions(state, path)
    if not matches_pattern(path, service.files) or not {request["version"], request["current"]} <= versions.keys():
        raise Refused("The probe has not listed these versions of this file for this service.")
    wanted, current = versions[request["version"]], versions[request["current"]]
    undone = (record["request"] for record in list_recent_actions(policy) if record["state"] == "done")
    is_undo = any((earlier.get("path"), earlier.get("current")) == (path, wanted["id"]) for earlier in undone)
    request = {**request, "is_undo": is_undo}
    _require_restorable(policy, request, wanted, current)
    return plan_file_replacement(
        policy, request, wanted, current, subject=f"earlier version of {path}", result=f"{path} was restored"
    )


def plan_file_replacement(
    policy: Policy,
    request: Json,
    wanted: Json,
    current: Json,
    *,
    subject: str,
    result: str,
    needs_restart: bool = False,
) -> Callable[[], tuple[str, str]]:
    """Return the work of writing a version of a request's file and loading it. If either fails, it is reverted.

    Args:
        wanted, current: The versions. One that is not stored has its `content`.
        subject, result: A noun phrase for what is written, and a clause that says that it was.
    """
    name, path = request["service"], request["path"]
    require_named_services(request, [*policy.services_naming(path), *list_members(load_state(policy), [name])])
    _require_version(path, current)

    def work() -> tuple[str, str]:
        try:
            _put_version(policy, path, wanted, current)
        except (OSError, Refused) as error:
            _require_version(path, current)
            return "reverted", f"{path} could not be written, so it was left as it is. {error}"
        try:
            check_configuration(policy, name)
        except CommandFailed as error:
            _put_version(policy, path, current, wanted)
            return "reverted", f"The {subject} failed the check, so it was taken out again. {error}"
        try:
            _reload(policy, name, path, needs_restart)
        except CommandFailed as error:
            _put_version(policy, path, current, wanted)
            failure = _reload_after_revert(policy, name, path, needs_restart)
            state = "failed" if failure and request["is_undo"] else "reverted"
            return state, f"{name} did not load the {subject}, so it was taken out. {error}{failure}"
        return "done", f"{result}, and {name} has loaded it."

    return work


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
    found = os.path.join("/", shutil.which(word, path=COMMAND_ENVIRONMENT["PATH"]) or word)
    names = {os.path.normpath(found), os.path.realpath(found)}
    may_follow_cd = not word.startswith("/") and "." in word and path.endswith(f"/{os.path.normpath(word)}")
    return may_follow_cd or not names.isdisjoint((path, os.path.dirname(path)))


def _is_program(policy: Policy, version: Json) -> bool:
    content = read_stored_content(policy, version)
    if content is None:
        return bool(version.get("mode", 0) & 0o111) and not is_link(version)
    return content.startswith((b"#!", b"\x7fELF"))


def _require_restorable(policy: Policy, request: Json, wanted: Json, current: Json) -> None:
    path = request["path"]
    if obstacle := find_restore_obstacle(policy, path, wanted, current):
        raise Refused(obstacle)
    if wanted["digest"] == ABSENT and not request["is_undo"]:
        raise Refused(f"{path} did not exist in that version, and the probe deletes only a file that it has put back.")


def _require_version(path: str, expected: Json) -> Json:
    """Return the present version of a file, or raise Refused unless it is the expected version."""
    present: Json = {"digest": ABSENT}
    try:
        with pin_path(os.path.dirname(path)):
            if is_link(expected) and os.path.islink(path):
                present = read_version(path, os.lstat(path))[0]
            elif os.path.lexists(path):
                with pin_path(path) as name:
                    present = read_version(path, require_plain(name, path))[0]
    except OSError as error:
        raise Refused(f"{path} was left as it is, because it cannot be replaced safely: {error}") from None
    if not is_same_version(present, expected):
        raise Refused(f"{path} has changed since this fix was proposed, so it was left as it is.")
    return present


def _put_version(policy: Policy, path: str, wanted: Json, current: Json) -> None:
    """Give a file the content, the owner and the mode of a version, unless someone has changed it meanwhile."""
    present = _require_version(path, current)
    if wanted["digest"] == ABSENT:
        with pin_path(os.path.dirname(path)) as folder:
            os.unlink(os.path.join(folder, os.path.basename(path)))
    elif is_link(wanted):
        _put_link(path, wanted)
    elif has_same_content(wanted, current):
        with _pin_version(path, present) as name:
            _set_permissions(name, wanted)
    else:
        content = wanted.get("content") or read_stored_content(policy, wanted)
        if content is None:
            raise Refused(f"The stored version of {path} is gone.")
        has_same_access = all(wanted[key] == present.get(key) for key in ("owner", "mode"))
        if has_same_access and is_mounted_by_itself(load_state(policy), path):
            with _pin_version(path, present) as name:
                _overwrite_file(name, content)
            return
        attributes = _extended_attributes(path) if current["digest"] != ABSENT else {}
        write_atomically(path, content, lambda descriptor: _set_permissions(descriptor, wanted, attributes))


@contextlib.contextmanager
def _pin_version(path: str, present: Json) -> Iterator[str]:
    """Yield a name for the file that has just been examined. Another file must never get its owner or content."""
    with pin_path(path) as name:
        if get_stamp(require_plain(name, path)) != present["stamp"]:
            raise Refused(f"{path} has just been replaced, so it was left as it is.")
        yield name


def _overwrite_file(name: str, content: bytes) -> None:
    """Change a file without replacing it. The space is reserved first, so that a full disk leaves it as it was."""
    with open(name, "r+b") as file:
        size = os.fstat(file.fileno()).st_size
        try:
            if len(content) > size:
                os.posix_fallocate(file.fileno(), size, len(content) - size)
        except OSError:
            file.truncate(size)
            raise
        file.write(content)
        file.truncate()
        os.fsync(file.fileno())


def _put_link(path: str, version: Json) -> None:
    """Replace a symbolic link in one step. Its target is never opened."""
    with pin_path(os.path.dirname(path)) as folder:
        temporary = f"{folder}/.probe-new"
        with contextlib.suppress(FileNotFoundError):
            os.unlink(temporary)
        os.symlink(version["digest"][len(LINK) :], temporary)
        os.rename(temporary, os.path.join(folder, os.path.basename(path)))


def _extended_attributes(path: str) -> dict[str, bytes]:
    """Return the SELinux label and the access control list of a file, which its replacement must keep."""
    with pin_path(path) as name:
        kept = set(os.listxattr(name)) & {"security.selinux", "system.posix_acl_access"}
        return {attribute: os.getxattr(name, attribute) for attribute in kept}


def _set_permissions(file: int | str, version: Json, attributes: dict[str, bytes] | None = None) -> None:
    for attribute, value in (attributes or {}).items():
        os.setxattr(file, attribute, value)
    os.chown(file, *version["owner"])
    os.chmod(file, version["mode"])


def _reload(policy: Policy, name: str, path: str, needs_restart: bool) -> None:
    """Make a service read a file. If a reload is impossible or would not do that, the service is restarted."""
    if (command := policy.services[name].reload) and not needs_restart and can_reload(policy, name, [path]):
        run_command(command)
    else:
        restart_service(policy, name)
    require_running(policy, name)


def _reload_after_revert(policy: Policy, name: str, path: str, needs_restart: bool) -> str:
    try:
        _reload(policy, name, path, needs_restart)
    except CommandFailed as error:
        return f" {name} does not run with the file as it was either. {error}"
    return ""
