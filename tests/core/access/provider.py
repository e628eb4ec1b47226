"""Runs oidc-provider, a certified OpenID Connect provider from npm, on 127.0.0.1."""

import contextlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

from tests import http_client
from tests.running import ProcessGroup, free_port


@contextlib.contextmanager
def provider_for(pages, folder):
    """Yields its issuer URL."""
    port, env = free_port(), os.environ | {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    install = [
        "npm",
        "install",
        "--silent",
        "--no-audit",
        "--ignore-scripts",
        "--prefix",
        folder,
        "oidc-provider@9.16.1",
    ]
    subprocess.run(install, check=True, env=env)
    script = shutil.copy(Path(__file__).with_suffix(".mjs"), folder)
    provider = ProcessGroup(["node", script, str(port), f"{pages}/ops/account"], log=folder / "log", env=env)
    try:
        provider.wait_until(lambda: http_client.get(f"http://127.0.0.1:{port}/jwks").is_success, 60, "the provider")
        yield f"http://127.0.0.1:{port}"
    finally:
        provider.stop()
