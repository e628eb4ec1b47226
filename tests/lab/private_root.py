"""Replaces a private host's root file system with a throw-away copy, and unmounts that of the real machine."""

import os
import stat
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

from .confinement import BIND, DEVICES, KERNEL_SETTINGS, RECURSIVE, make_read_only, mount, mount_read_only, unmount

LAB_PATHS = Path("/run/lab-paths")
"""A file that lists where the lab's own files are, so that the machines' views can leave them out."""
_OUTSIDE = Path("/run/credentials/lab")
"""Holds the mounts of the real machine's folders. The node exporter leaves out the mounts below this path."""
_COPIED = ("/etc", "/var", "/srv", "/usr", "/opt", "/bin", "/sbin", "/lib", "/lib32", "/lib64")
_EMPTY = {"root": 0o700, "home": 0o755, "mnt": 0o755, "media": 0o755, "tmp": 0o1777}
_LINKS = {"fd": "/proc/self/fd", "stdin": "fd/0", "stdout": "fd/1", "stderr": "fd/2", "ptmx": "pts/ptmx"}


def enter_private_root(folder: Path, disks: Mapping[str, int], shared: Mapping[Path, bool]) -> None:
    """Move all processes of this mount namespace into the copy. Its changes are stored in `folder`.

    Args:
        disks: The size in megabytes of each file system that can fill up, by its mount point.
        shared: The real machine's paths that the lab itself needs, each with whether it is writable.
    """
    root = folder / "work/root"
    root.mkdir(parents=True)
    _copy_files(folder, root)
    _mount_kernel_folders(root)
    for point, megabytes in disks.items():
        _mount_disk(folder / "work" / f"{point.replace('/', '-')}.img", root, point, megabytes)
    _share_paths(root, shared)
    os.chdir(root)
    subprocess.run(["pivot_root", ".", "mnt"], check=True)
    os.chdir("/")
    unmount("/mnt")


def _copy_files(folder: Path, root: Path) -> None:
    """What is installed on the real machine meanwhile must not look like a change of the private host."""
    etc, empty = folder / "work/real-etc", folder / "work/empty"
    subprocess.run(["cp", "--archive", "/etc", etc], check=True)
    empty.mkdir()
    _mount_overlay(folder, "root", empty, root)
    for name, mode in _EMPTY.items():
        (root / name).mkdir()
        (root / name).chmod(mode)
    for path in filter(Path.exists, map(Path, (*_COPIED, sys.base_prefix))):
        target = _below(root, path)
        if target.exists():
            continue
        target.parent.mkdir(parents=True, exist_ok=True)
        if path.is_symlink() and str(path) in _COPIED:
            target.symlink_to(path.readlink())
        else:
            _mount_overlay(folder, "-".join(path.parts[1:]), etc if path == Path("/etc") else path, target)
    (root / "var/lib/dpkg/status").touch()  # The overlay makes its own copy of a file that is touched.


def _mount_overlay(folder: Path, name: str, lower: Path, target: Path) -> None:
    upper, work = folder / "files" / name, folder / "work/overlays" / name
    for each in (upper, work, target):
        each.mkdir(parents=True, exist_ok=True)
    upper.chmod(0o755)
    mount("overlay", target, "overlay", f"lowerdir={lower},upperdir={upper},workdir={work}")


def _mount_kernel_folders(root: Path) -> None:
    for point, kind, options in (
        ("dev", "tmpfs", "mode=755,size=16m"),
        ("dev/pts", "devpts", "newinstance,ptmxmode=666"),
        ("dev/shm", "tmpfs", "mode=1777"),
        ("run", "tmpfs", "mode=1777"),
        ("var/log", "tmpfs", "mode=1777"),
        ("proc", "proc", ""),
        ("sys", "sysfs", ""),
    ):
        (root / point).mkdir(exist_ok=True)
        mount(kind, root / point, kind, options)
    for name, numbers in DEVICES.items():
        os.mknod(root / "dev" / name, stat.S_IFCHR, os.makedev(*numbers))
        (root / "dev" / name).chmod(0o666)
    for name, target in _LINKS.items():
        (root / "dev" / name).symlink_to(target)
    for setting in filter(Path.exists, (root / "proc" / name for name in KERNEL_SETTINGS)):
        mount_read_only(setting, setting)
    mount("/proc/sys/net", root / "proc/sys/net")  # These settings belong to the host's own network.
    make_read_only(root / "sys")
    mount("/sys/fs/cgroup", root / "sys/fs/cgroup", flags=BIND | RECURSIVE)  # Podman needs them.


def _mount_disk(image: Path, root: Path, point: str, megabytes: int) -> None:
    """Mount an ext4 image, because the node exporter's usual rules leave out file systems in memory."""
    with image.open("wb") as file:
        file.truncate(megabytes << 20)
    target = _below(root, Path(point))
    target.mkdir(parents=True, exist_ok=True)
    subprocess.run(["mkfs.ext4", "-q", "-m", "0", "-O", "^has_journal", image], check=True)
    subprocess.run(["mount", "-o", "loop", image, target], check=True)
    (target / "lost+found").rmdir()
    device = target.stat().st_dev
    name = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}").resolve().name
    os.mknod(root / "dev" / name, stat.S_IFBLK | 0o600, device)


def _share_paths(root: Path, shared: Mapping[Path, bool]) -> None:
    """Link each path to its mount. A mount at the path itself would put the name of the fault into the metrics."""
    outside, listed = _below(root, _OUTSIDE), [_OUTSIDE]
    outside.mkdir(parents=True)
    mount("tmpfs", outside, "tmpfs", "mode=755")
    linked: list[Path] = []
    for number, (path, is_writable) in enumerate(sorted(shared.items())):
        if any(map(path.is_relative_to, linked)):
            continue
        place = point = _below(root, path)
        listed.append(next((each for each in reversed(path.parents) if not _below(root, each).exists()), path))
        if not place.exists():
            point = outside / str(number)
            point.mkdir()
            place.parent.mkdir(parents=True, exist_ok=True)
            place.symlink_to(_OUTSIDE / point.name)
        (mount if is_writable else mount_read_only)(path, point)
        linked.append(path)
    _below(root, LAB_PATHS).write_text("".join(f"{path}\n" for path in listed))


def _below(root: Path, path: Path) -> Path:
    """Return the place of a path in the copy. Links such as /var/run must not lead out of it."""
    return root / path.parent.resolve().relative_to("/") / path.name
