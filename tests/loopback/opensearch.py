"""A real OpenSearch of the tests' own, in a folder that is thrown away, on free ports of 127.0.0.1."""

import json
import os
import pwd
import shutil
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest

from ..running import REPOSITORY, ProcessGroup, free_port

INSTALLED = (REPOSITORY / ".data/servers/opensearch").resolve()
SERVICE_USER = "nobody"
"""OpenSearch refuses to run as root."""
START_SECONDS = 300.0
_MODULES = ("transport-netty4", "mapper-extras")
"""It starts much faster without the others."""


@contextmanager
def opensearch() -> Iterator[httpx.Client]:
    """A client of a server that ends with the block."""
    if not (INSTALLED / "setup.stamp").exists():
        pytest.skip("OpenSearch is not installed; run scripts/servers")
    with tempfile.TemporaryDirectory(prefix="ic-opensearch-") as folder:
        home, port = Path(folder, "home"), free_port()
        with (
            ProcessGroup(_command(home, port), log=home / "log", cwd=home) as server,
            httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=START_SECONDS) as client,
        ):
            health = "/_cluster/health?wait_for_status=green"
            server.wait_until(lambda: client.get(health).is_success, START_SECONDS, "OpenSearch to answer")
            yield client


def put(client: httpx.Client, path: str, body: Mapping[str, object]) -> None:
    """Create an index, or change a setting."""
    client.put(f"/{path}", json=body).raise_for_status()


def store(client: httpx.Client, index: str, documents: Iterable[Mapping[str, object]]) -> None:
    """Index documents as a collector does, and make them searchable."""
    lines = (json.dumps(line) for n, each in enumerate(documents) for line in ({"create": {"_id": str(n)}}, each))
    headers = {"Content-Type": "application/x-ndjson"}
    answer = client.post(f"/{index}/_bulk?refresh=true", content="\n".join(lines) + "\n", headers=headers)
    assert not answer.raise_for_status().json()["errors"], answer.text[:2000]


def _command(home: Path, port: int) -> list[str | Path]:
    """Make a home that its user may write to, and return the command. Its own script would start four JVMs."""
    # The checkout may be in a folder that only its owner can enter.
    programs = home.with_name("programs")
    shutil.copytree(INSTALLED, programs, symlinks=True, copy_function=_link_or_copy)
    home.parent.chmod(0o755)
    shipped = programs / "libexec/opensearch"
    shutil.copytree(shipped / "config", home / "config")
    for module in _MODULES:
        shutil.copytree(shipped / "modules" / module, home / "modules" / module)
    for empty in ("plugins", "bin", "tmp"):
        (home / empty).mkdir()
    (home / "lib").symlink_to(shipped / "lib")
    as_user: list[str] = []
    if os.geteuid() == 0:
        user = pwd.getpwnam(SERVICE_USER)
        for path in (home, *home.rglob("*")):
            os.lchown(path, user.pw_uid, user.pw_gid)
        as_user = ["setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups"]
    settings = {
        "discovery.type": "single-node",
        "network.host": "127.0.0.1",
        "http.port": port,
        "transport.port": free_port(),
        "cluster.routing.allocation.disk.threshold_enabled": "false",
    }
    return [
        *as_user, programs / "bin/java", "-Xmx400m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
        f"-javaagent:{shipped}/agent/opensearch-agent.jar", f"-Djava.io.tmpdir={home}/tmp", "-Dlog4j2.disable.jmx=true",
        f"-Dopensearch.path.home={home}", f"-Dopensearch.path.conf={home}/config", "-Dopensearch.distribution.type=tar",
        "-cp", f"{shipped}/lib/*", "org.opensearch.bootstrap.OpenSearch",
        *(f"-E{name}={value}" for name, value in settings.items()),
    ]  # fmt: skip


def _link_or_copy(source: str, target: str) -> None:
    try:
        os.link(source, target)
    except OSError:  # another file system
        shutil.copy2(source, target)
