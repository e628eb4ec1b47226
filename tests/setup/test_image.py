"""The image, built with Podman on a Debian base that is made on the spot, so that no image registry is needed."""

import json
import os
import shutil
import ssl
import subprocess
from pathlib import Path

import pytest

from ..running import REPOSITORY, require_program
from .installed import NOTIFY_URLS, PYTHON_HOME, check_server

pytestmark = [pytest.mark.full, pytest.mark.timeout(2400)]

BASE, IMAGE = "localhost/base", "localhost/incident-commander"
TOKEN = "the-operator-token-of-a-container"
RESTRICTIONS = ("--read-only", "--read-only-tmpfs=false", "--tmpfs=/tmp", "--cap-drop=all", "--network=none")
SYSTEM_CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"

# These settings also work with version 1 of cgroups, and without the right to raise limits.
_CONTAINERS_CONF = """
[containers]
default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]
[engine]
runtime = "runc"
"""
_STORAGE_CONF = """
[storage]
driver = "overlay"
graphroot = "{0}/images"
runroot = "{0}/run"
[storage.options.overlay]
skip_mount_home = "true"
"""


class Podman:
    """Podman with a storage folder of its own."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        (folder / "containers.conf").write_text(_CONTAINERS_CONF)
        (folder / "storage.conf").write_text(_STORAGE_CONF.format(folder))
        self._env = [
            "env",
            f"CONTAINERS_CONF={folder}/containers.conf",
            f"CONTAINERS_STORAGE_CONF={folder}/storage.conf",
        ]

    def command(self, *arguments: object) -> list[str]:
        return [*self._env, "podman", *map(str, arguments)]

    def run(self, *arguments: object) -> str:
        return run(*self.command(*arguments))

    def build(self, *options: object) -> None:
        """Run scripts/image. The build trusts the same certificates as this machine, which are only mounted."""
        (self.folder / "npmrc").write_text(f"cafile={SYSTEM_CERTIFICATES}\n")
        certificates = ssl.get_default_verify_paths().cafile or SYSTEM_CERTIFICATES
        mounts = (f"--volume={certificates}:{SYSTEM_CERTIFICATES}:ro", f"--volume={self.folder}/npmrc:/root/.npmrc:ro")
        script = (REPOSITORY / "scripts/image", "--engine", "podman", "--base", BASE, "--tag", IMAGE)
        run(*self._env, *script, *options, "--", "--network=host", *mounts)


def run(*command: object) -> str:
    done = subprocess.run([*map(str, command)], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout[-5000:] + done.stderr[-5000:]
    return done.stdout


@pytest.fixture(scope="module")
def podman(external_programs, tmp_path_factory):
    for program in ("podman", "runc", "mmdebstrap"):
        require_program(program)
    if os.geteuid() != 0:
        pytest.skip("Making the base image needs root.")
    if Path("/usr") == PYTHON_HOME:
        pytest.skip("The base image needs a Python that is installed in a folder of its own.")
    podman = Podman(tmp_path_factory.mktemp("podman"))
    try:
        base = podman.folder / "base.tar"
        without_own_network = '--customize-hook=rm "$1/etc/resolv.conf" "$1/etc/hostname"'
        python = f"--customize-hook=sync-in '{PYTHON_HOME}' /usr/local"
        run("mmdebstrap", "--variant=apt", "--include=ca-certificates", python, without_own_network, "bookworm", base)
        podman.run("import", base, BASE)
        trial = subprocess.run(
            podman.command("run", "--rm", *RESTRICTIONS, BASE, "true"), capture_output=True, text=True
        )
        if trial.returncode:
            pytest.skip(f"Podman cannot run a container here: {trial.stderr}")
        yield podman
    finally:
        podman.run("rm", "--force", "--ignore", "--time=0", "commander")
        shutil.rmtree(podman.folder)


@pytest.mark.parametrize("source", ["release", "checkout"])
def test_the_image_pages_on_a_read_only_file_system_and_keeps_its_data(podman, source, request):
    if source == "release":
        release = request.getfixturevalue("release")
        podman.build("--wheel", *release.glob("*.whl"), "--requirements", release / "requirements.txt")
    else:
        podman.build()
    settings = (f"--env=IC_OPERATOR_TOKEN={TOKEN}", f"--env=IC_NOTIFY_URLS={NOTIFY_URLS}")
    start = ("run", "--detach", "--replace", "--name=commander", f"--volume={source}:/data", *RESTRICTIONS, *settings)
    python = podman.command("exec", "--interactive", "commander", "python")

    podman.run(*start, IMAGE)
    check_server(python, TOKEN, "DiskFull")
    podman.run("healthcheck", "run", "commander")
    assert set(podman.run("top", "commander", "huser").split()[1:]) == {"10001"}
    writable = "find / -maxdepth 3 -type d -writable -not -path '/proc/*' -not -path '/dev/*' -prune 2>/dev/null; true"
    assert set(podman.run("exec", "commander", "sh", "-c", writable).split()) == {"/data", "/tmp"}

    podman.run("stop", "--time=120", "commander")
    (container,) = json.loads(podman.run("inspect", "commander"))
    logs = run("sh", "-c", '"$@" 2>&1', "sh", *podman.command("logs", "commander"))
    assert container["State"]["ExitCode"] == 0, logs
    assert "Traceback" not in logs
    assert "Building" not in logs

    podman.run(*start, IMAGE)
    check_server(python, TOKEN, "QueueStuck", earlier_alerts=["DiskFull"])
    podman.run("stop", "--time=120", "commander")
