"""Runs programs in containers of Podman, inside a private host.

No registry is needed: an image holds only a folder of the system's description, and each container mounts the host's
programs. All machines share one Podman, and their views show each probe only its own containers.
"""

import contextlib
import os
import pwd
import shutil
import subprocess
import tempfile
import time
import zlib
from pathlib import Path

from .description import Program, System
from .installation import PREFIX, search_path
from .machines.kernel import MONITOR_ENDING, PROCESS_IDS

PODMAN = "/usr/bin/podman"
STORAGE = "/var/lib/containers"
MAX_STOP_SECONDS = 5
MAX_CGROUP_REMOVAL_SECONDS = 5
_FOLDER = Path("/run/lab-containers")
"""Holds the name of the containers' cgroup, each image's ID, and the image last released for each program."""
_CGROUP_FILE = _FOLDER / ".cgroup"
_FROM_HOST = (
    "/usr", str(PREFIX), "/etc/alternatives", "/etc/group", "/etc/hosts", "/etc/ld.so.cache", "/etc/nsswitch.conf",
    "/etc/passwd", "/etc/protocols", "/etc/resolv.conf", "/etc/services", "/etc/ssl/certs",
)  # fmt: skip
_SETTINGS = {
    "policy.json": '{"default": [{"type": "insecureAcceptAnything"}]}\n',
    "storage.conf": f'[storage]\ndriver = "vfs"\ngraphroot = "{STORAGE}/storage"\nrunroot = "/run/containers"\n',
    # A private host may lack the right to raise limits, which Podman does by default.
    "containers.conf": """
[containers]
default_sysctls = []
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
""",
}


def prepare_podman(folder: Path) -> None:
    """Configure Podman in the private host of the copy that has this folder."""
    Path("/etc/containers").mkdir(exist_ok=True)
    for name, text in _SETTINGS.items():
        Path("/etc/containers", name).write_text(text)
    _FOLDER.mkdir()
    _CGROUP_FILE.write_text(_name_cgroup(folder))


def choose_image(system: System, name: str, image: str) -> None:
    """Make an image the one that a program's container is created from. Build it if it is new.

    As a pull would, this points the tag at its own image again, if a rollback has moved it.
    """
    tag, id_file = f"localhost/{image}", _FOLDER / f".image-{image}"
    if id_file.exists():
        _run_podman("tag", id_file.read_text(), tag)
    else:
        _build_image(system.folder / "images" / image.replace(":", "/"), tag)
        id_file.write_text(_run_podman("image", "inspect", "--format={{.Id}}", tag).strip())
    (_FOLDER / name).write_text(tag)


def create_container(system: System, program: Program) -> None:
    """Create and start a program's container, in place of its earlier one."""
    assert program.container
    if not (_FOLDER / program.name).exists():
        choose_image(system, program.name, program.container.image)
    account = pwd.getpwnam(program.user or "root")
    volumes = [f"{path}:{path}:ro" for path in _FROM_HOST if os.path.exists(path)]
    volumes += [volume if ":" in volume else f"{volume}:{volume}" for volume in program.container.volumes]
    _run_podman(
        *("run", "--detach", "--replace", "--pull=never", "--network=host", "--no-hosts", f"--name={program.name}"),
        # A relative path keeps the container below the cgroups of the lab's own process.
        *("--cgroups=no-conmon", f"--cgroup-parent={_CGROUP_FILE.read_text()}"),
        f"--pidfile={PROCESS_IDS / program.name}",
        f"--conmon-pidfile={PROCESS_IDS / program.name}{MONITOR_ENDING}",
        f"--stop-timeout={MAX_STOP_SECONDS}",
        f"--user={account.pw_uid}:{account.pw_gid}",
        *(f"--env=PATH={search_path(system)}", "--env=LANG=C.UTF-8", "--env=TZ=UTC"),
        *(f"--volume={volume}" for volume in volumes),
        *program.container.options,
        *((_FOLDER / program.name).read_text(), "bash", "-c", program.command),
    )


def stop_container(name: str) -> None:
    """Stop a container, so that its restart policy does not start it again."""
    _run_podman("stop", "--ignore", name)


def remove_cgroups(folder: Path) -> None:
    """Remove the cgroups that the containers of a copy have left behind. Its processes may still be ending."""
    deadline = time.monotonic() + MAX_CGROUP_REMOVAL_SECONDS
    while groups := _find_cgroups(_name_cgroup(folder)):
        for group in groups:
            with contextlib.suppress(OSError):  # It still has a process.
                os.rmdir(group)
        if time.monotonic() > deadline:
            return
        time.sleep(0.1)


def _find_cgroups(name: str) -> list[str]:
    return [path for path, _, _ in os.walk("/sys/fs/cgroup", topdown=False) if name in Path(path).parts]


def _name_cgroup(folder: Path) -> str:
    return f"lab-{zlib.crc32(bytes(folder)):08x}"


def _build_image(files: Path, tag: str) -> None:
    with tempfile.TemporaryDirectory(dir="/var/tmp") as name:
        root = Path(name, "root")
        for folder, mode in {"etc": 0o755, "tmp": 0o1777, "var/tmp": 0o1777, "var/log": 0o1777, "run": 0o1777}.items():
            (root / folder).mkdir(parents=True)
            (root / folder).chmod(mode)
        for link in filter(Path.is_symlink, map(Path, ("/bin", "/sbin", "/lib", "/lib64"))):
            (root / link.name).symlink_to(link.readlink())
        (root / "var/run").symlink_to("/run")
        if files.exists():
            shutil.copytree(files, root, dirs_exist_ok=True, ignore=shutil.ignore_patterns("__pycache__"))
        (root / "etc/image-name").write_text(f"{tag}\n")  # Images without files of their own must differ too.
        _run_podman("import", "--quiet", shutil.make_archive(str(root), "tar", root), tag)


def _run_podman(*arguments: str) -> str:
    environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/var/tmp"}
    done = subprocess.run([PODMAN, *arguments], capture_output=True, text=True, env=environment, cwd="/", check=False)
    if done.returncode:
        raise RuntimeError(f"podman {arguments[0]} failed with status {done.returncode}:\n{done.stderr}")
    return done.stdout
