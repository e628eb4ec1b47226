"""Builds the site with Zensical, once for each version of the manual.

Zensical is not a dependency of the package, because it takes about 100 MB and is needed only for this build. If
Zensical is not installed, the pinned version is installed into a temporary folder.
"""

import hashlib
import importlib.util
import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from incident_commander.core.settings import PACKAGE, PROJECT
from incident_commander.core.utilities.network import build_network_variables
from incident_commander.web.ui.hosting.build import BASE_PLACEHOLDER, KEPT_BUILDS
from incident_commander.web.ui.hosting.cache import BuildFailed, hold_file_lock
from incident_commander.web.ui.hosting.children import run_child
from incident_commander.web.ui.hosting.tools import open_install_command

from .moved import build_redirects
from .sources import ManualSources

STEP_SECONDS = 300
"""The timeout for each of the two steps: installing Zensical and building the site."""
RELEASED_MANUAL = PACKAGE / "built/manual"
"""The built site, with each file compressed. Only a release's wheel has this folder."""

_PINNED = Path(__file__).with_name("requirements.txt")
_COLOUR = re.compile(r"\x1b\[[\d;]*m")
_NOT_FOUND = f"""<!doctype html><html lang="en"><meta name="viewport" content="width=device-width">
<title>Not found</title>
<p>The manual has no such page. <a href="{BASE_PLACEHOLDER}/manual/">Open its table of contents.</a>"""
"""The 404 page. It replaces Zensical's 404 page, which expects its stylesheets at the root of the host."""


def ensure_manual_built(cache: Path, top: Path = PROJECT) -> Path:
    """Build the site if necessary, and return its folder.

    Raises:
        BuildFailed: The site is not in `cache` and could not be built.
    """
    if top == PROJECT and RELEASED_MANUAL.is_dir():
        return RELEASED_MANUAL
    try:
        sources = ManualSources(top)
        version = hashlib.sha256(repr((sources.files, _PINNED.read_bytes())).encode()).hexdigest()
        site = cache / "manual" / version[:16]
        if not site.exists():
            with hold_file_lock(cache / "tools/manual.lock"):
                if not site.exists():
                    builds = sorted(site.parent.glob("[0-9a-f]*"), key=os.path.getmtime, reverse=True)
                    for old in (*builds[KEPT_BUILDS - 1 :], *site.parent.glob("partial-*")):
                        shutil.rmtree(old)
                    build_site(sources, site)
    except (OSError, UnicodeError) as error:
        raise BuildFailed(f"the manual could not be built: {error}") from error
    return site


def build_site(sources: ManualSources, site: Path, *, strict: bool = False) -> None:
    """Build the site into the folder `site`, which must not exist yet. The finished folder is created atomically.

    Args:
        strict: Fail on any warning, such as a link to a page or a heading that does not exist.

    Raises:
        BuildFailed: Zensical could not be installed, or the build failed.
    """
    if strict and sources.missing:
        raise BuildFailed("\n".join(sources.missing))
    site.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=site.parent, prefix="partial-") as folder:
        project = Path(folder).resolve()
        for name, content in sources.files.items():
            (project / name).parent.mkdir(parents=True, exist_ok=True)
            (project / name).write_bytes(content)
        if importlib.util.find_spec("zensical") is None:
            with open_install_command(_PINNED, project / "tools") as install:
                _run(project, install, "pip could not install Zensical for the manual; check PIP_INDEX_URL")
        build = [sys.executable, "-m", "zensical", "build", *(["--strict"] if strict else [])]
        _run(project, build, "the manual could not be built")
        (project / "site/404.html").write_text(_NOT_FOUND)
        for old, new in build_redirects().items():  # for a copy of the site on a plain web server
            (project / "site" / old).parent.mkdir(parents=True, exist_ok=True)
            (project / "site" / old).write_text(f'<!doctype html><meta http-equiv="refresh" content="0; url={new}">')
        (project / "site").rename(site)


def _run(project: Path, command: list[str], failure: str) -> None:
    # The build needs none of the settings, and some of them are secrets.
    environment = {name: value for name, value in os.environ.items() if not name.startswith("IC_")}
    environment |= build_network_variables({"PYTHONPATH": str(project / "tools")})
    try:
        done = run_child(command, cwd=project, env=environment, timeout_seconds=STEP_SECONDS)
    except subprocess.TimeoutExpired as error:
        raise BuildFailed(f"{failure} (no result after {STEP_SECONDS} seconds)") from error
    if done.returncode:
        raise BuildFailed(_COLOUR.sub("", f"{done.stdout}{done.stderr}{failure}"))
