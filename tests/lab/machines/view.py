"""Shows a probe only its own machine, although all machines share their processes, their network and their files.

`refresh` writes a `/proc`, a list of firewall rules and a mask for `/var/log` for each machine. `enter` mounts them in
a new mount namespace. The processes in that `/proc` are links to the real ones, so the probe reads their real state.
A view lacks the lab's own files, and the capabilities to change its mounts.
"""

import contextlib
import ctypes
import fcntl
import os
import re
import socket
import stat
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from ..confinement import (
    ADMINISTRATIVE,
    BIND,
    LIBC,
    MACHINE_WIDE,
    RECURSIVE,
    SLAVE,
    drop_capabilities,
    list_mounts,
    make_read_only,
    mount,
    mount_read_only,
    unmount,
)
from ..private_root import LAB_PATHS
from . import kernel
from .kernel import INODE, LISTENING, LOCAL, REMOTE, STATE, Running
from .machine import FOLDER, Machine
from .strays import assign_programs

REAL_PROC = FOLDER / ".proc"
_EMPTY_FILE, _EMPTY_FOLDER = FOLDER / ".empty-file", FOLDER / ".empty-folder"
_NEW_MOUNTS_AND_HOST_NAME = 0x00020000 | 0x04000000
_NFT = "/usr/sbin/nft"
_NFT_OF_MACHINE = f"""#!/bin/sh
case $1 in
  --handle) exec cat {{folder}}/firewall.txt ;;
  --check | --stateless | list) exec {_NFT} "$@" ;;
esac
{_NFT} "$@" && exec {{refresh}}
"""
"""Lists only the machine's own rules, and passes an action's commands on to the shared firewall."""
_LOGS = "/var/log"
_SHARED_NETWORK_FILES = ("sockstat", "sockstat6", "unix", "dev", "snmp", "netstat")
"""The first two say which tables of sockets there are."""

Rows = list[list[str]]


def prepare(machines: Sequence[Machine], refresh_command: str) -> None:
    """Write the parts of each machine's view that never change."""
    REAL_PROC.mkdir()
    mount("/proc", REAL_PROC, flags=BIND | RECURSIVE)
    _EMPTY_FILE.touch()
    _EMPTY_FOLDER.mkdir()
    for machine in machines:
        proc = machine.folder / "proc"
        for folder in (proc / "self", proc / "net", proc / "sys", machine.folder / "bin", machine.folder / "log-mask"):
            folder.mkdir(parents=True)
        (proc / "vmstat").write_text("oom_kill 0\n")
        (proc / "net/fib_trie").write_text(f"  |-- {machine.address}\n     /32 host LOCAL\n")
        (proc / kernel.MACHINE_FILE).write_text(machine.name)
        for name in _SHARED_NETWORK_FILES:
            (proc / "net" / name).symlink_to(REAL_PROC / "net" / name)
        mounts = Path("/proc/self/mountinfo").read_text().splitlines(keepends=True)
        (proc / "self/mountinfo").write_text("".join(line for line in mounts if line.split()[4] in machine.disks))
        (proc / "self/mounts").touch()
        (proc / "mounts").symlink_to("self/mounts")
        for part in ("", "self"):
            for name in os.listdir(REAL_PROC / part):
                if not name.isdigit() and not (proc / part / name).exists():
                    (proc / part / name).symlink_to(REAL_PROC / part / name)
        (machine.folder / "bin/nft").write_text(_NFT_OF_MACHINE.format(folder=machine.folder, refresh=refresh_command))
        (machine.folder / "bin/nft").chmod(0o755)


def refresh(machines: Sequence[Machine]) -> None:
    """Bring each machine's processes, sockets, logs and firewall rules up to date."""
    if not machines:
        return
    with _EMPTY_FILE.open() as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        running = kernel.running_programs()
        own = assign_programs(machines, running)
        owners = {inode: each for each in machines for program in own[each.name] for inode in program.sockets}
        tables = {name: kernel.socket_table(name) for name in kernel.SOCKET_TABLES}
        _give_clients_their_addresses(tables["tcp"] + tables["tcp6"], owners)
        rules = _firewall_rules()
        mounts = Path("/proc/self/mounts").read_text().splitlines()
        for machine in machines:
            _link_processes(machine, own[machine.name])
            _mask_logs(machine, _files_of(list(running.values())), _files_of(own[machine.name]))
            for name, rows in tables.items():
                lines = ["sl local_address rem_address st", *map(" ".join, _sockets_of(machine, rows, owners))]
                _replace(machine.folder / "proc/net" / name, lines)
            _replace(machine.folder / "proc/self/mounts", [each for each in mounts if each.split()[1] in machine.disks])
            _replace(machine.folder / "firewall.txt", list_own_rules(machine, rules, machines))


def enter(machine: Machine, *, is_acting: bool = False) -> None:
    """Move this process, which must have no threads, into a view of one machine. An action may change its logs."""
    if LIBC.unshare(_NEW_MOUNTS_AND_HOST_NAME):
        raise OSError(ctypes.get_errno(), "The machine's namespaces could not be created")
    mount("none", "/", flags=SLAVE | RECURSIVE)
    os.chdir("/")
    socket.sethostname(machine.name)
    _hide_paths(machine.hidden)
    _hide_foreign_logs(machine, is_acting)
    _hide_lab(machine)
    mount_read_only(machine.folder / "bin", "/usr/local/sbin")
    mount_read_only(machine.folder / "proc", "/proc")
    mount(REAL_PROC / "sys", "/proc/sys", flags=BIND | RECURSIVE)  # sysctl refuses to follow a link.
    drop_capabilities((MACHINE_WIDE | ADMINISTRATIVE).values())


def list_own_rules(machine: Machine, lines: Sequence[str], machines: Sequence[Machine]) -> list[str]:
    """Return a machine's lines of the shared firewall. A chain that only some machines jump to is theirs as a whole."""
    table, chain, chains = "", "", []
    jumping: dict[tuple[str, str], set[str]] = {}
    for line in lines:
        if header := re.match(r"\s*(table|chain) (.+?) \{", line):
            table, chain = (header[2], "") if header[1] == "table" else (table, header[2])
        is_rule = " # handle " in line and "{ # handle " not in line
        chains.append((table, chain) if is_rule else ("", ""))
        for target in re.findall(r"\b(?:jump|goto) ([\w.-]+)", line):
            owners = (other.name for other in machines if has_rule(other, line, machines))
            jumping.setdefault((table, target), set()).update(owners)
    private = {key: names for key, names in jumping.items() if len(names) < len(machines)}
    return [
        line
        for line, key in zip(lines, chains, strict=True)
        if (machine.name in private[key] if key in private else has_rule(machine, line, machines))
    ]


def has_rule(machine: Machine, line: str, machines: Sequence[Machine]) -> bool:
    """Return whether a line of the shared firewall belongs to a machine.

    A rule belongs to the machine that it names as the destination, or else to the machines whose address or port it
    names. All other lines belong to every machine.
    """
    rule, _, handle = line.partition(" # handle ")
    if not handle or rule.endswith("{"):
        return True
    rule = re.sub(r"counter packets \d+ bytes \d+", "counter", rule)
    words, destinations = set(re.findall(r"[\d.]+", rule)), re.findall(r"daddr ([\d.]+)", rule)
    ports = {int(word) for word in words if word.isdigit() and "port " in rule}
    owners = (
        [each for each in machines if each.address in destinations]
        or [each for each in machines if each.address in words]
        or [each for each in machines if ports.intersection(each.ports)]
    )
    return not owners or machine in owners


def _hide_paths(paths: Sequence[str]) -> None:
    for path in paths:
        if os.path.exists(path) and not os.path.islink(path):
            mount_read_only(_EMPTY_FOLDER if os.path.isdir(path) else _EMPTY_FILE, path)


def _hide_lab(machine: Machine) -> None:
    """Remove the checkout, the run's files, the keys and the other machines' folders, and protect the cgroups."""
    paths = LAB_PATHS.read_text().splitlines()
    for point, *_ in list(list_mounts(REAL_PROC)):
        if point in paths:
            unmount(point)
        elif point.startswith("/sys/"):
            make_read_only(point)
    foreign = [each for each in FOLDER.iterdir() if each != machine.folder and not each.name.startswith(".")]
    _hide_paths([*paths, *(str(each) for each in foreign if not each.is_socket())])


def _hide_foreign_logs(machine: Machine, is_acting: bool) -> None:
    """Mask the logs of other machines. The mask is read-only, so it does not cover what must be writable."""
    if _LOGS in machine.disks:
        return
    writable = [disk for disk in machine.disks if disk.startswith(f"{_LOGS}/")]
    if is_acting:
        writable = [*_list_unmasked_logs(Path(_LOGS), machine.folder / "log-mask"), *writable]
    descriptors = {}
    for path in writable:
        with contextlib.suppress(FileNotFoundError):  # The log has just been rotated.
            descriptors[path] = os.open(path, os.O_PATH)
    mount("overlay", _LOGS, kind="overlay", options=f"lowerdir={machine.folder}/log-mask:{_LOGS}")
    for path, descriptor in descriptors.items():
        with contextlib.suppress(FileNotFoundError):
            mount(f"/proc/self/fd/{descriptor}", path)
        os.close(descriptor)


def _list_unmasked_logs(folder: Path, mask: Path) -> Iterator[str]:
    """Yield the largest parts of a folder that hold no log of another machine."""
    for path in (each for each in folder.iterdir() if not each.is_symlink()):
        if not (mask / path.name).exists():
            yield str(path)
        elif path.is_dir():
            yield from _list_unmasked_logs(path, mask / path.name)


def _firewall_rules() -> list[str]:
    if not os.path.exists(_NFT):
        return []
    command = [_NFT, "--handle", "list", "ruleset"]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.splitlines()


def _give_clients_their_addresses(rows: Rows, owners: Mapping[str, Machine]) -> None:
    """Rewrite the source of connections between machines. On one interface, the kernel uses the destination for it."""
    ports = {kernel.endpoint(row[LOCAL])[1] for row in rows if row[STATE] == LISTENING}
    addresses = {kernel.in_hex(machine.address) for machine in owners.values()}
    sources = {}
    for row in rows:
        local, remote = kernel.endpoint(row[LOCAL]), kernel.endpoint(row[REMOTE])
        is_client = local[1] not in ports and local[0] == remote[0] and local[0] in addresses
        if is_client and row[INODE] in owners:
            sources[local, remote] = kernel.in_hex(owners[row[INODE]].address)
    for row in rows:
        for client, server in ((LOCAL, REMOTE), (REMOTE, LOCAL)):
            if source := sources.get((kernel.endpoint(row[client]), kernel.endpoint(row[server]))):
                address, _, port = row[client].partition(":")
                row[client] = f"{address[:-8]}{source}:{port}"


def _sockets_of(machine: Machine, rows: Rows, owners: Mapping[str, Machine]) -> Rows:
    """Return the sockets of a machine's processes, and the connections that they have not accepted yet."""
    own = [row for row in rows if owners.get(row[INODE]) is machine]
    listeners = {row[LOCAL] for row in own if row[STATE] == LISTENING}
    return own + [row for row in rows if row[INODE] == "0" and row[LOCAL] in listeners]


def _link_processes(machine: Machine, programs: Sequence[Running]) -> None:
    proc = machine.folder / "proc"
    wanted = {str(pid) for program in programs for pid in program.processes}
    linked = set(filter(str.isdigit, os.listdir(proc)))
    for pid in linked - wanted:
        (proc / pid).unlink()
    for pid in wanted - linked:
        (proc / pid).symlink_to(REAL_PROC / pid)


def _files_of(programs: Sequence[Running]) -> set[str]:
    return {path for program in programs for path in program.files if path.startswith(f"{_LOGS}/")}


def _mask_logs(machine: Machine, in_use: set[str], own: set[str]) -> None:
    """Hide the logs that only other machines have open, with the device by which an overlay marks a deleted file."""
    for path in in_use:
        mark = machine.folder / "log-mask" / os.path.relpath(path, _LOGS)
        seen = machine.folder / "own-logs" / os.path.relpath(path, _LOGS)
        if path in own:
            seen.mkdir(parents=True, exist_ok=True)
            mark.unlink(missing_ok=True)
        elif not seen.exists() and not mark.exists():
            mark.parent.mkdir(parents=True, exist_ok=True)
            os.mknod(mark, stat.S_IFCHR, 0)


def _replace(file: Path, lines: Sequence[str]) -> None:
    new = file.with_name(f".{file.name}")
    new.write_text("".join(f"{line}\n" for line in lines))
    new.replace(file)
