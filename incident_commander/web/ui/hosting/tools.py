"""Installs the tools that build the pages and the manual. A release's wheel needs none of them."""

import contextlib
import os
import shutil
import subprocess
import sys
import tempfile
import venv
from collections.abc import Iterator
from importlib.util import find_spec
from pathlib import Path

from .cache import BuildFailed


@contextlib.contextmanager
def open_install_command(requirements: Path, target: Path) -> Iterator[list[str]]:
    """Yield a command that installs the pinned requirements into the folder `target`.

    Raises:
        BuildFailed: Neither pip nor uv is available.
    """
    options = ["--quiet", "--no-cache-dir", "--no-compile", "--no-deps", "--require-hashes", "--only-binary=:all:"]
    options += [f"--target={target}", "-r", str(requirements)]
    pip = ["-m", "pip", "install", "--no-user", *options]
    if find_spec("pip"):
        yield [sys.executable, *pip]
    elif find_spec("ensurepip"):  # uv creates environments without pip, but most Pythons include a copy of it.
        with tempfile.TemporaryDirectory(prefix="incident-commander-") as folder:
            try:
                venv.create(folder, symlinks=True, with_pip=True)
            except subprocess.CalledProcessError as error:
                raise BuildFailed(f"ensurepip failed; install pip into {sys.prefix}") from error
            yield [f"{folder}/bin/python", *pip]
    elif uv := os.environ.get("UV") or shutil.which("uv"):
        yield [uv, "pip", "install", f"--python={sys.executable}", *options]
    else:
        raise BuildFailed(f"the build needs pip or uv; install pip into {sys.prefix}, or put uv on the PATH")
