"""Finds where the code of a service is, without its command line or its environment.

It looks at the executable, the working folder and the mapped and open files of its processes, and at its unit's paths.
"""

from __future__ import annotations

import contextlib
import os
import re
import shutil
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice

from ..history import Process
from ..limits import COMMAND_ENVIRONMENT, MAX_NAME_CHARACTERS, Json
from ..managers.base import list_open_paths, read_process_owner
from ..system import is_inside, matches_pattern, run_query
from .disks import find_mount_point, read_file_systems
from .units import get_unit_name

SOURCE_ENDINGS = {
    r"python[\d.]*|pypy[\d.]*|uwsgi.*": (".py", "requirements.txt", "poetry.lock", "uv.lock", "Pipfile.lock"),
    r"node|nodejs|bun|deno": (".js", ".mjs", ".cjs", ".ts", "package-lock.json", "yarn.lock", "pnpm-lock.yaml"),
    r"ruby[\d.]*": (".rb", ".ru", ".erb", "Gemfile.lock"),
    r"php.*": (".php", "composer.lock"),
    r"perl[\d.]*": (".pl", ".pm", ".psgi"),
    r"java": (".jar", ".war", ".class"),
    r"dotnet": (".dll",),
}
"""For the executables that run a folder of code, how the names of that code and of its lists of dependencies end."""
OPEN_CODE_ENDINGS = (".jar", ".war", ".dll", ".pyz", ".pex", ".phar", ".sh")
"""Programs keep these files open or mapped while they run them."""
WRITTEN_FOLDERS = frozenset((
    "cache", "caches", "tmp", "temp", "log", "logs", "data", "upload", "uploads", "media", "storage", "sessions",
    "backup", "backups", "__pycache__",
))  # fmt: skip
DEPENDENCY_FOLDERS = frozenset(("node_modules", "vendor", "venv", ".venv", "site-packages"))
SYSTEM_CODE = ("/usr/bin/*", "/usr/sbin/*", "/usr/lib*", "/usr/share/*", "/bin/*", "/sbin/*", "/lib*", "/snap/*")
NEVER_CODE = ("/proc", "/sys", "/dev", "/run", "/tmp", "/var/tmp", "/var/cache", "/var/log", "/etc")
SHARED_FOLDER = re.compile(r"/(?:srv|opt|root|mnt|data|home(?:/[^/]+)?|var(?:/lib)?|usr(?:/local(?:/s?bin|/lib)?)?)?")
"""Matches the folders that hold the files of many programs."""
USUAL_CODE_FOLDERS = ("/srv/{}/current", "/srv/{}", "/opt/{}/current", "/opt/{}", "/var/www/{}/current", "/var/www/{}")
"""Where an interpreter's code is looked for if nothing points to it. The placeholder is the name of the service."""
REMOTE_FILE_SYSTEMS = ("nfs*", "cifs", "smb*", "fuse*", "ceph", "lustre", "9p", "autofs")
CODE_MAPPING = re.compile(r"^\S+ (\S+) \S+ \S+ \d+ +(/.*)$", re.MULTILINE)
UNIT_CODE_PATH = re.compile(r"^(?:WorkingDirectory=[-!]*(/.*)|ExecStart=\{ path=(/.*?) ; .*)$", re.MULTILINE)
"""Matches the working folder of a unit, and its program without the arguments."""
MAX_MAPS_BYTES = 256_000
MAX_LINK_NEIGHBOURS = 300
"""How many entries of each folder above the code are examined for a link to it."""
MAX_CODE_PLACES = {"links": 3, "folders": 2, "files": 30}
"""How many places of each kind are watched for one service."""


def read_unit_code_paths(names: Sequence[str]) -> dict[str, list[str]]:
    """Return the working folder and the program of some units, as they are written, with their links."""
    if not names:
        return {}
    properties = "--property=Id,WorkingDirectory,ExecStart"
    paths = {}
    for block in run_query("systemctl", "show", properties, "--", *map(get_unit_name, names)).split("\n\n"):
        if unit := re.search(r"^Id=(.+)\.service$", block, re.MULTILINE):
            paths[unit[1]] = [folder or program for folder, program in UNIT_CODE_PATH.findall(block)]
    return paths


def find_service_code(name: str, processes: Sequence[Process], unit_paths: Sequence[str]) -> Json:
    """Return the `links`, `files` and `folders` of a service's code, and the `endings` of the code in the folders.

    `users` has the owners of the processes. Those in a container are left out, because their paths are its own.
    """
    executables, users, paths = [], [], [*unit_paths]
    for process in processes:
        with contextlib.suppress(OSError):  # The process has ended, or the probe does not run as root.
            if os.path.samefile(f"/proc/{process.pid}/root", "/"):
                executables.append(os.readlink(f"/proc/{process.pid}/exe").removesuffix(" (deleted)"))
                users.append(read_process_owner(process.pid))
                paths += _list_process_code(process, executables[-1])
    if not executables:
        return {"links": [], "files": [], "folders": [], "endings": [], "users": []}
    endings = _find_source_endings(executables)
    paths = _select_code_paths([*executables, *paths])
    folders = _find_project_folders(paths, executables) if endings else []
    if endings and not folders:
        usual = _select_code_paths(folder.format(name.partition("@")[0]) for folder in USUAL_CODE_FOLDERS)
        paths += usual[:1]
        folders = _find_project_folders(usual[:1], executables)
    files = [path for path in map(os.path.realpath, paths) if os.path.isfile(path)]
    links = [link for path in paths for link in _list_links_in_path(path)]
    links += filter(None, map(_find_link_to, [*folders, *files][: MAX_CODE_PLACES["links"]]))
    return {"links": links, "files": files, "folders": folders, "endings": endings, "users": users}


def find_mounted_code(sources: Sequence[str]) -> Json:
    """Return the same for a container, from the paths that it mounts. Only a link named `current` is known as code."""
    paths = _select_code_paths(source for source in sources if WRITTEN_FOLDERS.isdisjoint(source.split("/")[2:]))
    links = [link for path in paths for link in _list_links_in_path(f"{path}/current") if link.endswith("/current")]
    return {"links": links, "files": [], "folders": [], "endings": [], "users": []}


def _list_process_code(process: Process, executable: str) -> list[str]:
    """Return the working folder of a process, its script, and the code that it has mapped or open."""
    paths = [os.readlink(f"/proc/{process.pid}/cwd")]
    if "/" not in process.program and not os.path.basename(executable).startswith(process.program):
        # A script gives its own name to its process.
        paths += filter(None, [shutil.which(process.program, path=COMMAND_ENVIRONMENT["PATH"])])
    with open(f"/proc/{process.pid}/maps", "rb") as file:
        mappings = CODE_MAPPING.findall(os.fsdecode(file.read(MAX_MAPS_BYTES)))
    used = [path for rights, path in mappings if "x" in rights or path.endswith(OPEN_CODE_ENDINGS)]
    used += (path for path in list_open_paths(process.pid) if path.endswith(OPEN_CODE_ENDINGS))
    # The system's libraries are the same for all services, so their upgrade says nothing about this one.
    own = (path for path in used if not matches_pattern(path, SYSTEM_CODE) or path.endswith(OPEN_CODE_ENDINGS))
    return paths + [path for path in own if WRITTEN_FOLDERS.isdisjoint(path.split("/")[2:])]


def _find_source_endings(executables: Sequence[str]) -> list[str]:
    endings: list[str] = []
    for pattern, own in SOURCE_ENDINGS.items():
        if any(re.fullmatch(pattern, os.path.basename(path)) for path in executables):
            endings += own
    return endings


def _select_code_paths(paths: Iterable[str]) -> list[str]:
    """Return the paths that exist and can be code. Those on a network file system could hang the probe."""
    file_systems, selected = read_file_systems(), []
    for path in islice(dict.fromkeys(map(os.path.normpath, paths)), 2 * MAX_CODE_PLACES["files"]):
        if not path.startswith("/") or len(path) > MAX_NAME_CHARACTERS or is_inside(f"{path}/", NEVER_CODE):
            continue
        _, kind = file_systems.get(find_mount_point(path, file_systems), ("", ""))
        if not matches_pattern(kind, REMOTE_FILE_SYSTEMS) and os.path.exists(path):
            selected.append(path)
    return selected


def _find_project_folders(paths: Sequence[str], executables: Sequence[str]) -> list[str]:
    """Return the outermost folders that hold some paths, such as /srv/shop for /srv/shop/venv/bin/gunicorn."""
    runtimes = [os.path.dirname(os.path.dirname(path)) for path in executables]
    folders = []
    for path in map(os.path.realpath, paths):
        is_folder = os.path.isdir(path)
        parts = (path if is_folder else os.path.dirname(path)).split("/")
        end = next((index for index, part in enumerate(parts) if part in DEPENDENCY_FOLDERS or part == "bin"), None)
        folder = "/".join(parts[:end]) or "/"
        is_of_interpreter = not is_folder and is_inside(path, runtimes)
        if not (is_of_interpreter or SHARED_FOLDER.fullmatch(folder) or matches_pattern(f"{folder}/", SYSTEM_CODE)):
            folders.append(folder)
    return [folder for folder in folders if not is_inside(folder, folders)]


def _list_links_in_path(path: str) -> Iterator[str]:
    """Yield the links that a path passes through, except those that lead to the system's own programs."""
    reached = "/"
    for part in path.split("/"):
        step = os.path.join(reached, part)
        reached = os.path.realpath(step)
        if os.path.islink(step) and not matches_pattern(f"{reached}/", SYSTEM_CODE):
            yield step


def _find_link_to(path: str) -> str:
    """Return a link that leads to some code from a folder above it, as /srv/shop/current does. It may be empty."""
    links, folder = [], os.path.dirname(path)
    while folder != "/" and not matches_pattern(path, SYSTEM_CODE):
        with contextlib.suppress(OSError), os.scandir(folder) as listing:  # The folder has just been removed.
            for entry in filter(os.DirEntry.is_symlink, islice(listing, MAX_LINK_NEIGHBOURS)):
                target = os.path.normpath(os.path.join(folder, os.readlink(entry.path)))
                if is_inside(target, [folder]) and is_inside(f"{path}/", [target]):
                    links.append(entry.path)
        folder = os.path.dirname(folder)
    return min(links, key=lambda link: (not link.endswith("/current"), link), default="")
