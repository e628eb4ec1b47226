"""Makes the system calls that limit a process. Python 3.9 has no functions for them."""

from __future__ import annotations

import ctypes
import os
import signal
import struct
from collections.abc import Sequence

from ..system import pin_path, read_kernel_text
from .accounts import Account

LIBC = ctypes.CDLL(None, use_errno=True)
PR_SET_PDEATHSIG, PR_SET_DUMPABLE, PR_SET_SECUREBITS, PR_SET_CHILD_SUBREAPER, PR_SET_NO_NEW_PRIVS = 1, 4, 28, 36, 38
SECBIT_NO_SETUID_FIXUP = 4
CAPABILITY_VERSION = 0x20080522
CAP_SYS_ADMIN = 21
LANDLOCK_CREATE_RULESET, LANDLOCK_ADD_RULE, LANDLOCK_RESTRICT_SELF = 444, 445, 446
LANDLOCK_ASK_VERSION = LANDLOCK_PATH_RULE = 1
LANDLOCK_WRITE_FILE = 0x4002
LANDLOCK_WRITE_FOLDER = 0x7FF2
"""The rights to write, truncate, create, remove and move. See landlock(7)."""
LANDLOCK_EARLIER_RIGHTS = {1: 0x1FFF, 2: 0x3FFF}
"""The rights that earlier versions know. Before Linux 6.2, they cannot keep a process from calling truncate(2)."""
CONTAINER_NAMESPACES = ("ipc", "uts", "net", "pid", "mnt")


def call_libc(name: str, *arguments: int | bytes | None) -> int:
    """Call a function of the C library, and return its result. Raises OSError."""
    result = int(getattr(LIBC, name)(*(ctypes.c_long(value) if type(value) is int else value for value in arguments)))
    if result < 0:
        raise OSError(ctypes.get_errno(), f"{name} failed: {os.strerror(ctypes.get_errno())}")
    return result


def can_limit_writes() -> bool:
    try:
        return _read_landlock_version() > 0
    except OSError:  # The kernel has no Landlock, or it is turned off.
        return False


def limit_writes(folders: Sequence[str]) -> None:
    """Let this process and its descendants write only below some folders."""
    known = LANDLOCK_EARLIER_RIGHTS.get(_read_landlock_version(), LANDLOCK_WRITE_FOLDER)
    rights = struct.pack("=Q", LANDLOCK_WRITE_FOLDER & known)
    ruleset = call_libc("syscall", LANDLOCK_CREATE_RULESET, rights, len(rights), 0)
    for path, allowed in {**dict.fromkeys(folders, LANDLOCK_WRITE_FOLDER), os.devnull: LANDLOCK_WRITE_FILE}.items():
        with pin_path(path) as name:
            rule = struct.pack("=Qi", allowed & known, int(os.path.basename(name)))
            call_libc("syscall", LANDLOCK_ADD_RULE, ruleset, LANDLOCK_PATH_RULE, rule, 0)
    call_libc("prctl", PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    call_libc("syscall", LANDLOCK_RESTRICT_SELF, ruleset, 0)


def _read_landlock_version() -> int:
    return call_libc("syscall", LANDLOCK_CREATE_RULESET, None, 0, LANDLOCK_ASK_VERSION)


def can_enter_containers() -> bool:
    return bool(
        int(read_kernel_text("/proc/self/status").partition("\nCapEff:")[2].split()[0], 16) >> CAP_SYS_ADMIN & 1
    )


def drop_privileges(account: Account, container_pid: int | None) -> None:
    """Become a user without capabilities, who cannot gain any, and enter the container that has a process.

    Afterwards, nothing may be imported or looked up, because Python would load it from the container's files.
    """
    kinds = (*CONTAINER_NAMESPACES, "user") if container_pid else ()
    foreign = [
        kind for kind in kinds if not os.path.samefile(f"/proc/{container_pid}/ns/{kind}", f"/proc/self/ns/{kind}")
    ]
    namespaces = [os.open(f"/proc/{container_pid}/ns/{kind}", os.O_RDONLY) for kind in foreign]
    root = os.open(f"/proc/{container_pid}/root" if container_pid else "/", os.O_PATH)
    # The IDs are those of the host, so they are set first. Entering the container still needs the capabilities.
    call_libc("prctl", PR_SET_SECUREBITS, SECBIT_NO_SETUID_FIXUP, 0, 0, 0)
    os.setgroups(account.groups)
    os.setresgid(account.group, account.group, account.group)
    os.setresuid(account.user, account.user, account.user)
    for namespace in namespaces:
        call_libc("setns", namespace, 0)
    if container_pid:
        os.fchdir(root)
        os.chroot(".")
    call_libc("prctl", PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0)
    call_libc("capset", struct.pack("=Ii", CAPABILITY_VERSION, 0), bytes(24))
    call_libc("prctl", PR_SET_DUMPABLE, 0, 0, 0, 0)  # Until it is the shell, its memory and its files are the probe's.


def end_with_parent() -> None:
    """Have the kernel kill this process when its parent ends. A later change of its user cancels that."""
    call_libc("prctl", PR_SET_PDEATHSIG, int(signal.SIGKILL), 0, 0, 0)
