"""Builds the pages once for each version. A build contains no URL or setting, and is never modified afterwards."""

import contextlib
import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterator, Mapping
from importlib.metadata import version
from pathlib import Path

from incident_commander.core.settings import PACKAGE, PROJECT, read_settings

from .cache import BuildFailed, get_cache_folder, hold_file_lock
from .children import open_process_group, run_child
from .node import prepare_node_environment

BASE_PLACEHOLDER = "/__base_path__"
"""The sub-path that the pages are built for. The server replaces this placeholder with the actual sub-path."""
KEPT_BUILDS = 10
RELEASED_PAGES = PACKAGE / "built/pages"
"""The built pages, with each file compressed. Only a release's wheel has this folder."""

_SOURCES = ("rxconfig.py", "reflex.lock/*", "assets/**/*", "incident_commander/**/*")
_BUILD_VARIABLES = ("REFLEX_API_URL", "REFLEX_TRANSPORT", "VITE_")
"""The name prefixes of the environment variables that a build depends on."""
_WATCH_SECONDS = 0.2


def ensure_pages_built(cache: Path, api_url: str = "") -> Path:
    """Return the folder of this version's pages. If another process is building them, wait for that build.

    Args:
        api_url: The backend's URL, for pages that are hosted separately from the backend.

    Raises:
        BuildFailed: The pages are not in `cache` and could not be built.
    """
    variables = os.environ | ({"REFLEX_API_URL": api_url} if api_url else {})
    if built := find_built_pages(cache, variables):
        return built
    pages = locate_pages_folder(cache, variables)
    print(f"Building the pages into {pages}, once for this version.", file=sys.stderr)
    with hold_file_lock(cache / "tools/build.lock") as lock:
        if not pages.exists():
            _publish(_build(cache, lock, variables), pages)
    os.utime(pages)
    return pages


def find_built_pages(cache: Path, variables: Mapping[str, str]) -> Path | None:
    """Return the folder of this version's pages and mark it as used, or return None if they have not been built."""
    pages = locate_pages_folder(cache, variables)
    if not os.path.exists(pages):
        return None
    if pages != RELEASED_PAGES and os.access(pages, os.W_OK):
        os.utime(pages)
    return pages


def locate_pages_folder(cache: Path, variables: Mapping[str, str]) -> Path:
    """Return the folder of this version's pages, which exists only if they have been built."""
    if RELEASED_PAGES.is_dir() and not list_build_variables(variables):
        return RELEASED_PAGES
    return cache / "pages" / hash_build_inputs(PACKAGE.parent, variables)[:16]


def list_build_variables(variables: Mapping[str, str]) -> list[tuple[str, str]]:
    """Return the names and values of the environment variables that change the built pages."""
    return sorted(item for item in variables.items() if item[0].startswith(_BUILD_VARIABLES))


def hash_build_inputs(checkout: Path, variables: Mapping[str, str]) -> str:
    """Return a hash of everything that the built pages depend on.

    `checkout` is the folder that contains the package.
    """
    settings = list_build_variables(variables)
    digest = hashlib.sha256(repr((version("reflex"), version("reflex-base"), settings)).encode())
    for path in sorted(path for pattern in _SOURCES for path in checkout.glob(pattern)):
        if path.is_file() and path.parent.name != "__pycache__":
            digest.update(bytes(path.relative_to(checkout)) + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()


def _build(cache: Path, lock: int, variables: Mapping[str, str]) -> Path:
    """Run `reflex export` on a copy of the project, and return the output folder.

    A copy is used because the command writes files next to rxconfig.py.
    """
    project = cache / "tools/project"
    stamp = project / "reusable"
    inputs = (PROJECT / "reflex.lock/package-lock.json", Path(__file__).with_name("config.py"))
    tools = hashlib.sha256(b"".join(path.read_bytes() for path in inputs)).hexdigest()
    # The JavaScript packages of the last build are used again, unless it was interrupted.
    reusable = stamp.exists() and stamp.read_text() == tools
    stamp.unlink(missing_ok=True)
    for old in (project / "assets", project / ".web/public") if reusable else (project,):
        if old.exists():
            shutil.rmtree(old)
    for source in (path for pattern in _SOURCES[:-1] for path in PROJECT.glob(pattern) if path.is_file()):
        copy = project / source.relative_to(PROJECT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source, copy)
    environment = {
        name: value
        for name, value in variables.items()
        if name.startswith(_BUILD_VARIABLES) or not name.startswith(("IC_", "REFLEX_", "__REFLEX_"))
    }
    environment |= prepare_node_environment(cache) | {
        "IC_CACHE_DIR": str(cache),
        "NPM_CONFIG_AUDIT": "false",
        "NPM_CONFIG_UPDATE_NOTIFIER": "false",
        "PYTHONPATH": str(PACKAGE.parent),
        "REFLEX_DIR": str(cache / "tools/reflex"),
        "REFLEX_FRONTEND_COMPRESSION_FORMATS": ",",  # none, because the server compresses the files itself
        "REFLEX_FRONTEND_PATH": BASE_PLACEHOLDER,
    }
    command = [sys.executable, "-m", "reflex", "export", "--frontend-only", "--no-zip", "--loglevel", "warning"]
    with contextlib.nullcontext() if reusable else _downloading_packages(project, environment, lock):
        done = run_child(command, cwd=project, env=environment, pass_fds=[lock])
    if done.returncode:
        raise BuildFailed(
            f"{done.stdout}{done.stderr}the pages could not be built; the build needs an npm registry "
            f"(NPM_CONFIG_REGISTRY) and free space in {cache} (IC_CACHE_DIR)"
        )
    stamp.write_text(tools)
    return project / ".web"


@contextlib.contextmanager
def _downloading_packages(project: Path, environment: Mapping[str, str], lock: int) -> Iterator[None]:
    """Install the JavaScript packages while Reflex compiles the pages.

    Reflex then installs whatever is missing, and reports any error. npm holds the lock, so that the next build cannot
    begin before it has ended.
    """

    def hand_over() -> None:
        with contextlib.suppress(OSError):  # Reflex is not ready for them, or is already installing them itself
            if npm.wait() == 0:
                Path(folder, "node_modules").rename(project / ".web/node_modules")

    with tempfile.TemporaryDirectory(dir=project) as folder:
        shutil.copytree(project / "reflex.lock", folder, dirs_exist_ok=True)
        # This keeps its normal priority. If it ended after the compilation, Reflex would install everything again.
        command = ["npm", "ci", "--silent", "--ignore-scripts", "--legacy-peer-deps"]
        with open_process_group() as group:
            npm = subprocess.Popen(
                command, cwd=folder, env=environment, pass_fds=[lock], stdin=subprocess.DEVNULL, process_group=group
            )
            threading.Thread(target=hand_over, daemon=True).start()
            yield
        npm.wait()


def _publish(web: Path, pages: Path) -> None:
    """Publish a build atomically and delete the least recently used builds.

    Deleting a build does not affect running servers, because they keep their build in memory.
    """
    partial = pages.with_name("partial")
    if partial.exists():
        shutil.rmtree(partial)
    for part in ("backend", "build/client"):
        shutil.copytree(web / part, partial / part, ignore=shutil.ignore_patterns("*.gz"))
    partial.rename(pages)
    others = sorted(set(pages.parent.iterdir()) - {pages}, key=os.path.getmtime, reverse=True)
    for old in others[KEPT_BUILDS - 1 :]:
        shutil.rmtree(old)


def _exit_after(parent: int) -> None:
    while os.getppid() == parent:
        time.sleep(_WATCH_SECONDS)
    os._exit(1)


if __name__ == "__main__":  # scripts/up begins the build while the server starts, and passes the server's ID
    threading.Thread(target=_exit_after, args=(int(sys.argv[1]),), daemon=True).start()
    ensure_pages_built(get_cache_folder(read_settings()))
