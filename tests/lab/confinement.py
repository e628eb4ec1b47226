"""Keeps a careless script that runs as root inside its private host, and checks that this holds."""

import ctypes
import os
import socket
import stat
from collections.abc import Collection, Iterator
from pathlib import Path

MACHINE_WIDE = {
    "sys_module": 16, "sys_rawio": 17, "sys_pacct": 20, "sys_boot": 22, "sys_time": 25, "sys_tty_config": 26,
    "mknod": 27, "audit_control": 30, "mac_override": 32, "mac_admin": 33, "syslog": 34, "wake_alarm": 35,
    "block_suspend": 36, "audit_read": 37,
}  # fmt: skip
"""The numbers of the capabilities that no namespace limits. No process of a private host needs them."""
ADMINISTRATIVE = {"dac_read_search": 2, "sys_admin": 21, "perfmon": 38, "bpf": 39, "checkpoint_restore": 40}
"""The capabilities with which a process could undo its mounts. Podman and the faults need them, but no probe does."""
DEVICES = {"null": (1, 3), "zero": (1, 5), "full": (1, 7), "random": (1, 8), "urandom": (1, 9), "tty": (5, 0)}
KERNEL_SETTINGS = ("sys", "sysrq-trigger", "irq", "bus", "fs", "acpi", "scsi", "driver", "mtrr", "dynamic_debug")
"""The entries of `/proc` that change the whole machine."""
BIND, RECURSIVE, SLAVE = 0x1000, 0x4000, 0x80000
_READ_ONLY_AGAIN = 0x1 | 0x20 | BIND
_DETACH = 2
_DROP_FROM_BOUNDING_SET = 24
_CAPABILITY_VERSION = 0x20080522
_PRIVATE_FILE_SYSTEMS = ("overlay", "tmpfs", "devpts", "mqueue", "nsfs", "proc")
_LOOP_MAJOR = 7
LIBC = ctypes.CDLL(None, use_errno=True)


def mount(source: Path | str, target: Path | str, kind: str = "", options: str = "", flags: int = BIND) -> None:
    """Mount a file system of some kind, or else bind a file or a folder to another place."""
    used = ctypes.c_ulong(0 if kind else flags)
    if LIBC.mount(os.fsencode(source), os.fsencode(target), kind.encode(), used, options.encode()):
        raise OSError(ctypes.get_errno(), f"{source} could not be mounted on {target}")


def mount_read_only(source: Path | str, target: Path | str) -> None:
    mount(source, target)
    make_read_only(target)


def make_read_only(point: Path | str) -> None:
    """Protect one mount. Other mounts of the same file system stay as they are."""
    mount("none", point, flags=_READ_ONLY_AGAIN)


def unmount(point: Path | str) -> None:
    if LIBC.umount2(os.fsencode(point), _DETACH):
        raise OSError(ctypes.get_errno(), f"{point} could not be unmounted")


def list_mounts(proc: Path) -> Iterator[tuple[str, str, int, bool]]:
    """Yield each mount's point, its kind, its device, and whether it is writable."""
    for line in (proc / "self/mountinfo").read_text().splitlines():
        _, _, device, _, point, options, *_ = line.split()
        kind = line.partition(" - ")[2].split()[0]
        yield point, kind, os.makedev(*map(int, device.split(":"))), options.startswith("rw")


def drop_capabilities(numbers: Collection[int]) -> None:
    """Take capabilities from this thread and from everything that it starts, even from programs that are setuid."""
    header, sets = (ctypes.c_uint32 * 2)(_CAPABILITY_VERSION, 0), (ctypes.c_uint32 * 6)()
    known = int(Path("/proc/sys/kernel/cap_last_cap").read_text())
    has_failed = LIBC.capget(header, sets)
    for number in (each for each in numbers if each <= known):
        has_failed |= LIBC.prctl(_DROP_FROM_BOUNDING_SET, ctypes.c_ulong(number), 0, 0, 0)
        word, bit = divmod(number, 32)
        for index in range(3 * word, 3 * word + 3):  # The effective, the permitted and the inheritable set.
            sets[index] &= ~(1 << bit)
    if has_failed or LIBC.capset(header, sets):
        raise OSError(ctypes.get_errno(), "The capabilities could not be dropped")


def find_leaks(proc: Path) -> Iterator[str]:
    """Yield each way in which this process could change the real machine. Nothing is tried out."""
    for find in (_find_writable_mounts, _find_foreign_devices, _find_capabilities, _find_routes):
        yield from find(proc)


def _find_writable_mounts(proc: Path) -> Iterator[str]:
    for point, kind, device, is_writable in list_mounts(proc):
        if is_writable and kind not in _PRIVATE_FILE_SYSTEMS and os.major(device) != _LOOP_MAJOR:
            yield f"The file system at {point} is writable."
    for setting in (proc / name for name in KERNEL_SETTINGS):
        if setting.exists() and not os.statvfs(setting).f_flag & os.ST_RDONLY:
            yield f"The kernel's settings in {setting} are writable."


def _find_foreign_devices(proc: Path) -> Iterator[str]:
    disks = {device for _, _, device, _ in list_mounts(proc) if os.major(device) == _LOOP_MAJOR}
    for device in Path("/dev").iterdir():
        facts = device.lstat()
        is_foreign_disk = stat.S_ISBLK(facts.st_mode) and facts.st_rdev not in disks
        if is_foreign_disk or (stat.S_ISCHR(facts.st_mode) and device.name not in DEVICES):
            yield f"The device {device} is present."


def _find_capabilities(proc: Path) -> Iterator[str]:
    status = dict(line.split(":", 1) for line in (proc / "self/status").read_text().splitlines())
    held = int(status["CapBnd"], 16) | int(status["CapPrm"], 16)
    for name, number in (MACHINE_WIDE | ADMINISTRATIVE).items():
        if held >> number & 1:
            yield f"The capability {name} is available."


def _find_routes(proc: Path) -> Iterator[str]:
    routes = (proc / "net/route").read_text().splitlines()[1:]
    for interface in {name for _, name in socket.if_nameindex()} & {route.split()[0] for route in routes} - {"lo"}:
        yield f"The interface {interface} has a route."
