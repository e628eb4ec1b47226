"""Usage: build_wheel.py FOLDER

Writes a release's wheel, which contains the built pages and manual, and its requirements.txt into the folder.
"""

import gzip
import os
import re
import shutil
import sys
import tempfile
import tomllib
from pathlib import Path

from hatchling.builders.wheel import WheelBuilder

from incident_commander.core.settings import PROJECT, read_settings
from incident_commander.server.manual.build import RELEASED_MANUAL, build_site
from incident_commander.server.manual.sources import ManualSources
from incident_commander.web.ui.hosting.build import RELEASED_PAGES, ensure_pages_built, list_build_variables
from incident_commander.web.ui.hosting.cache import BuildFailed, get_cache_folder

REQUIREMENTS = ("requirements.txt", "packaging/requirements/ai.txt", "packaging/requirements/kubernetes.txt")
"""The extras are included because an admin can connect a model or a cluster while the server runs."""


def build_wheel(folder: Path) -> Path:
    """Build the pages, the manual and then the wheel, and return the wheel's path."""
    if variables := list_build_variables(os.environ):
        raise BuildFailed(f"A release's pages must work everywhere. Unset {', '.join(dict(variables))}.")
    with tempfile.TemporaryDirectory() as work:
        pages, manual = Path(work, "pages"), Path(work, "manual")
        build_site(ManualSources(PROJECT), manual, strict=True)
        shutil.copytree(ensure_pages_built(get_cache_folder(read_settings())), pages)
        compress_files(pages / "build")
        compress_files(manual)
        config = tomllib.loads((PROJECT / "pyproject.toml").read_text())
        included = config["tool"]["hatch"]["build"]["targets"]["wheel"]["force-include"]
        included[str(pages)] = str(RELEASED_PAGES.relative_to(PROJECT))
        included[str(manual)] = str(RELEASED_MANUAL.relative_to(PROJECT))
        (wheel,) = WheelBuilder(str(PROJECT), config=config).build(directory=str(folder), versions=["standard"])
    return Path(wheel)


def compress_files(folder: Path) -> None:
    """Replace each file with its gzip form, which takes a quarter of the space and is what the server sends."""
    for path in list(filter(Path.is_file, folder.rglob("*"))):
        path.with_name(f"{path.name}.gz").write_bytes(gzip.compress(path.read_bytes(), mtime=0))
        path.unlink()


def merge_requirements() -> str:
    """Return the pinned requirements with their hashes. A package that two extras need is listed once."""
    text = "".join((PROJECT / name).read_text() for name in REQUIREMENTS)
    return "".join(sorted(set(re.findall(r"^\w.*\n(?: .*\n)*", text, flags=re.MULTILINE))))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    output = Path(sys.argv[1]).resolve()
    try:
        print(build_wheel(output))
    except BuildFailed as error:
        sys.exit(str(error))
    (output / "requirements.txt").write_text(merge_requirements())
