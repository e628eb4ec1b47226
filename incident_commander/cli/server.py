"""The server process of `up`: like `reflex run --env prod`, but it builds the pages only if their sources changed."""

import gc
import hashlib
import os
from collections.abc import Mapping
from importlib.metadata import version
from pathlib import Path

_SOURCES = ("rxconfig.py", "reflex.lock/*", "assets/**/*", "incident_commander/**/*")
_BUILD_VARIABLES = ("REFLEX_", "VITE_", "IC_HOST", "IC_PORT")
"""The environment variables that a build depends on, by prefix. The pages contain the server's address."""


def serve(host: str, port: int) -> None:
    """Serve the app of the current folder until a signal stops it."""
    # Worker processes import the main module again, and do not need Reflex.
    from reflex.constants import Dirs, Env, LogLevel
    from reflex.environment import environment
    from reflex.reflex import cli
    from reflex.utils import console, exec, prerequisites

    console.set_log_level(LogLevel.WARNING)
    environment.REFLEX_ENV_MODE.set(Env.PROD)
    # Each build deletes this folder first, so an interrupted build or one by another command leaves no fingerprint.
    stamp = prerequisites.get_web_dir() / Dirs.BUILD_DIR / "fingerprint"
    sources = fingerprint(Path.cwd(), os.environ)
    if not stamp.exists() or stamp.read_text() != sources:
        cli.main(["export", "--frontend-only", "--no-zip", "--loglevel", "warning"], standalone_mode=False)
        stamp.write_text(sources)
    environment.REFLEX_SKIP_COMPILE.set(True)
    exec.run_backend_prod(host, port, LogLevel.WARNING, mount_frontend_compiled_app=True)


def fingerprint(checkout: Path, variables: Mapping[str, str]) -> str:
    """A hash of everything that the built pages depend on."""
    settings = sorted(item for item in variables.items() if item[0].startswith(_BUILD_VARIABLES))
    digest = hashlib.sha256(repr((version("reflex"), settings)).encode())
    for path in sorted(path for pattern in _SOURCES for path in checkout.glob(pattern)):
        if path.is_file() and path.parent.name != "__pycache__":
            digest.update(bytes(path.relative_to(checkout)) + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()


if __name__ == "__main__":
    gc.set_threshold(100_000)  # for the imports; the app sets its own when it has started
    serve(os.environ["IC_HOST"], int(os.environ["IC_PORT"]))
