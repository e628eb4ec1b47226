"""Runs a written command within its limits, and collects its output."""

from __future__ import annotations

import contextlib
import os
import re
import select
import shutil
import signal
import tempfile
import time
from pathlib import Path
from typing import NoReturn

from ..errors import Refused
from ..limits import COMMAND_ENVIRONMENT, MAX_FILE_BYTES, Json
from ..managers.base import SHELL_SIGNAL_OFFSET
from ..system import read_kernel_text
from ..users import PIPE_BYTES, get_home_folder
from .kernel import PR_SET_CHILD_SUBREAPER, call_libc, drop_privileges, end_with_parent, limit_writes
from .leftovers import kill_command_processes, mark_command_process
from .network import CGROUPS, join_limited_cgroup, limit_connections
from .offers import CommandOffer

SHELL_ARGUMENTS = ("sh", "-ec", 'eval "$SCRIPT"')
"""The script is no argument, because other users could read it there, and its own `pkill -f` would match it."""
MEMORY_FOLDER = "/dev/shm"
"""Where the private temporary folder is created, because the disk may be full."""
POLL_SECONDS = 0.05


def run_script(offer: CommandOffer, request: Json) -> tuple[int | None, bytes]:
    """Run a script. Return its exit status, which is None if its time ran out, and the end of its output.

    Only root with all its rights may leave a daemon behind. Any other daemon would keep the limits for ever.

    Raises:
        Refused: The limits could not be applied, so nothing ran.
    """
    with contextlib.ExitStack() as stack:
        environment, cgroup = {**COMMAND_ENVIRONMENT, "SCRIPT": request["script"], "HOME": "/"}, ""
        if not offer.container_pid:
            environment.update(HOME=get_home_folder(offer.account.user if offer.account else 0))
            environment.update(USER=offer.limits["user"])
        try:
            if offer.account and not offer.container_pid:
                parent = os.path.realpath(MEMORY_FOLDER) if os.path.isdir(MEMORY_FOLDER) else None
                environment["TMPDIR"] = tempfile.mkdtemp(dir=parent)
                # A folder that stays behind must not turn a command's success into a failure.
                stack.callback(shutil.rmtree, environment["TMPDIR"], ignore_errors=True)
                os.chown(environment["TMPDIR"], offer.account.user, offer.account.group)
            if offer.limits["addresses"] is not None:
                cgroup = stack.enter_context(limit_connections(offer.limits["addresses"]))
        except OSError as error:
            raise Refused(str(error)) from None
        call_libc("prctl", PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
        (output, output_end), (complaints, complaints_end) = os.pipe(), os.pipe()
        os.fchmod(output_end, 0o622)  # Otherwise, the user could not open /dev/stderr.
        if (child := os.fork()) == 0:
            _start_shell(offer, request["token"], environment, cgroup, (output_end, complaints_end))
        os.close(complaints_end)
        status, printed = _await_shell(child, output, time.monotonic() + offer.limits["seconds"])
        if status is None or offer.account:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(child, signal.SIGKILL)
            kill_command_processes(request["token"])
        if select.select([complaints], [], [], 0)[0] and (complaint := os.read(complaints, PIPE_BYTES)):
            raise Refused(complaint.decode(errors="replace"))
        return status, printed


def _start_shell(offer: CommandOffer, token: str, environment: Json, cgroup: str, pipes: tuple[int, int]) -> NoReturn:
    """Apply the limits to this new process, and run the shell as its child. Only a child is inside a container."""
    output, complaints = pipes
    try:
        os.setsid()
        os.dup2(output, 1)
        os.dup2(output, 2)
        os.closerange(3, complaints)
        os.closerange(complaints + 1, os.sysconf("SC_OPEN_MAX"))
        _apply_limits(offer, token, environment, cgroup)
        # A container controls this file. Opened here, it cannot be a link or a script that leads to the host's Python.
        shell = os.open("/bin/sh", os.O_RDONLY)
        if os.fork() == 0:
            end_with_parent()
            os.execve(shell, SHELL_ARGUMENTS, environment)
        os.close(complaints)
        status = os.waitstatus_to_exitcode(os.wait()[1])
        os._exit(status if status >= 0 else SHELL_SIGNAL_OFFSET - status)
    except Exception as error:  # noqa: BLE001  # Whatever went wrong, the script has not started.
        os.write(complaints, f"{error}".encode(errors="replace") or b"?")
    finally:
        os._exit(1)


def _apply_limits(offer: CommandOffer, token: str, environment: Json, cgroup: str) -> None:
    os.chdir("/")
    os.umask(0o022)
    for ignored in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, and a shell would inherit that.
        signal.signal(ignored, signal.SIG_DFL)
    mark_command_process(token)
    if cgroup:
        join_limited_cgroup(cgroup)
    if offer.container_pid:
        _join_container_cgroups(offer.container_pid)
    if offer.limits["folders"] is not None:
        limit_writes([*offer.limits["folders"], environment["TMPDIR"]])
    if offer.account:
        drop_privileges(offer.account, offer.container_pid)
    end_with_parent()


def _join_container_cgroups(pid: int) -> None:
    """Take on a container's limits on memory, processes and devices."""
    own = read_kernel_text("/proc/self/cgroup").splitlines()
    for line in set(read_kernel_text(f"/proc/{pid}/cgroup").splitlines()).difference(own):
        controller, group = re.split(":(?:name=)?", line, maxsplit=2)[1:]
        hierarchy = controller or ("unified" if os.path.isdir(f"{CGROUPS}/unified") else "")
        Path(f"{CGROUPS}/{hierarchy}{group}/cgroup.procs").write_text("0")


def _await_shell(child: int, output: int, deadline: float) -> tuple[int | None, bytes]:
    """Read the output until the shell ends. The pipe may stay open, because a background process has inherited it."""
    printed = b""
    while time.monotonic() < deadline:
        has_ended, status = os.waitpid(child, os.WNOHANG)
        if select.select([output], [], [], 0 if has_ended else POLL_SECONDS)[0]:
            printed = (printed + os.read(output, PIPE_BYTES))[-MAX_FILE_BYTES:]
        if has_ended:
            return os.waitstatus_to_exitcode(status), printed
    return None, printed
