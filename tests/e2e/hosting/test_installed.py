"""The product as users install it, in an empty folder and with an empty home. The tests print its size on disk.

`scripts/release` runs one of these tests on the files that it has made, and passes their folder as RELEASE_FOLDER.
"""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e.conftest import chromium
from tests.running import REPOSITORY, free_port, require_program

from .conftest import TOOLS, run

pytestmark = [pytest.mark.e2e, pytest.mark.full, pytest.mark.timeout(1200)]

MAX_BYTES_WITHOUT_EXTRAS = 600e6
"""The limit for the pinned requirements without extras and the package, including their bytecode."""
MAX_RELEASE_BYTES = 850e6
"""The same with the extras `ai` and `kubernetes`, which a release's requirements and the image include."""
MAX_CHECKOUT_BYTES = 1200e6
"""The limit for everything that `scripts/up` has installed, built and cached when it first serves the pages."""
USER_PATH = os.pathsep.join([os.defpath, os.path.join(sys.base_prefix, "bin")])
"""The system's programs, and the Python that runs the tests."""
NAMESPACES = ("unshare", "--map-root-user", "--net", "--mount")
ISOLATE = 'ip link set lo up && mount --bind "$0" "$0" && mount -o remount,bind,ro "$0" && exec "$@"'
"""A shell command that switches on the loopback interface, makes a folder read-only, and runs a command."""


class User:
    """Somebody with an empty home, who runs the server in an empty folder."""

    def __init__(self, top: Path) -> None:
        self.home, self.folder = top / "home", top / "an empty folder"
        self.home.mkdir()
        self.folder.mkdir()
        self.variables = {
            "HOME": self.home,
            "XDG_CACHE_HOME": self.home / ".cache",
            "XDG_DATA_HOME": self.home / "data",
            "XDG_BIN_HOME": self.home / ".local/bin",
            "PATH": USER_PATH,
        }

    def run(self, *command: object) -> str:
        return run(self.home, *command, **self.variables)

    def install_with_pip(self, *arguments: object) -> Path:
        """Install into the user's virtual environment, and return the path of `incident-commander`."""
        if not (self.home / "venv").exists():
            self.run(sys.executable, "-m", "venv", "--without-pip", "venv")
        self.run(TOOLS / "pip", "--python", "venv", "install", *arguments)
        return self.home / "venv/bin/incident-commander"

    def measure_bytes(self, label: str, *folders: Path) -> int:
        """Print and return the space that the folders take on disk. A file with several hard links counts once."""
        size = int(self.run("du", "-skc", *folders).splitlines()[-1].split()[0]) * 1024
        print(f"\n{label}: {size / 1e6:.0f} MB")
        return size

    def check_product(
        self, *command: object, isolation: tuple[object, ...] = (), options: tuple[str, ...] = ()
    ) -> None:
        """Use the server in a browser, and then run some other commands."""
        program = ["env", *(f"{name}={value}" for name, value in self.variables.items()), *command]
        visit = [sys.executable, "-m", "tests.e2e.hosting.first_start", *options, "--", *program]
        browser = shutil.which(chromium())
        print(run(self.folder, *isolation, *visit, PYTHONPATH=REPOSITORY, CHROMIUM=browser))
        assert [path.name for path in self.folder.iterdir()] == [".data"]
        export = "scenario export memory_leak --seed 3 --out case"
        for words in ("--help", "settings", "migrate", "ledger verify", export):
            run(self.folder, *program, *words.split())
        assert "memory" in run(self.folder, *program, "diagnose", "case")


@pytest.fixture
def user(tmp_path) -> User:
    chromium()  # Skip before the installation if there is no browser.
    return User(tmp_path)


@pytest.mark.parametrize("installer", ["pip", "uv", "pipx"])
def test_a_release_runs_without_node_or_a_network(user, release, tmp_path, installer):
    if installer == "pip":
        user.install_with_pip("--no-deps", "--require-hashes", "-r", REPOSITORY / "requirements.txt")
        command = user.install_with_pip("--no-deps", *release.glob("*.whl"))
        assert user.measure_bytes("Without extras", user.home / "venv") < MAX_BYTES_WITHOUT_EXTRAS
        user.install_with_pip("--no-deps", "--require-hashes", "-r", release / "requirements.txt")
        assert user.measure_bytes("A release, with its extras", user.home / "venv") < MAX_RELEASE_BYTES
        user.run(TOOLS / "pip", "--python", "venv", "check")
    else:
        (recipe,) = re.findall(
            rf"(?m)^ +({installer} .*\.whl.*)$", (REPOSITORY / "docs/running/install.md").read_text()
        )
        path = os.pathsep.join([USER_PATH, os.path.dirname(require_program(installer))])
        run(release, "sh", "-c", recipe, **user.variables | {"PATH": path})
        command = user.home / ".local/bin/incident-commander"

    user.variables["PATH"] = tmp_path / "no programs"
    user.check_product(command, isolation=build_isolation(user.home), options=("--sub-path",))
    assert list(tmp_path.glob("**/tools/[a-z]*.lock")) == [], "The server tried to build the pages or the manual."


@pytest.mark.parametrize("installer", ["pip", "uvx", "pipx"])
def test_a_git_url_builds_its_own_pages(user, checkout, installer):
    package = f"incident-commander @ git+file://localhost{checkout}"  # older versions of pipx require a host
    if installer == "pip":
        command = [user.install_with_pip(package)]
    elif installer == "pipx":
        user.run(require_program("pipx"), "install", "--python", "python3.15", package)
        command = [user.home / ".local/bin/incident-commander"]
    else:
        command = [require_program("uvx", "pipx && pipx install uv"), "--python=3.15", "--from", package]
        command.append("incident-commander")
    user.check_product(*command)


def test_scripts_up_stays_within_its_size(user, checkout, start):
    port = free_port()
    command = (checkout / "scripts/up", "--port", port)
    start(user.folder, *command, ready=f"http://127.0.0.1:{port}/health", **user.variables)

    user.measure_bytes("The environment of scripts/up", checkout / ".venv")
    user.measure_bytes("The pages and their build tools", user.home / ".cache/incident-commander")
    total = user.measure_bytes("Both, with the caches of uv, pip and npm", checkout / ".venv", user.home)
    assert total < MAX_CHECKOUT_BYTES


def build_isolation(read_only: Path) -> tuple[object, ...]:
    """Return the prefix that runs a command with only a loopback interface, and with a folder that it cannot change."""
    prefix = (*NAMESPACES, "sh", "-c", ISOLATE, read_only)
    if shutil.which("unshare") and subprocess.run([*prefix, "true"]).returncode == 0:
        print("The server runs in a network namespace with only loopback, and its installation is read-only.")
        return prefix
    print("NOT CHECKED: This system allows no namespaces, so the server has a network and a writable installation.")
    return ()
