"""Serves the built pages from memory, with the sub-path filled in."""

import gzip
import hashlib
import mimetypes
import os
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

from starlette.datastructures import Headers
from starlette.exceptions import HTTPException
from starlette.responses import Response
from starlette.types import Receive, Scope, Send
from starlette.websockets import WebSocketClose

from incident_commander.core.access.content_policy import build_content_policy, hash_inline_scripts

from .build import BASE_PLACEHOLDER
from .first_screens import FIRST_SCREEN_FILE, is_default_view


@dataclass(frozen=True, slots=True)
class _File:
    compressed: bytes
    media_type: str | None
    etag: str
    policy: str


class StaticPages:
    """Serves the files of a build.

    It never redirects, so responses do not depend on the proxy's public address.

    Args:
        route_of: A function that returns the route for a path. It is needed for dynamic pages, such as an incident's
            page, which have no file of their own.
        first_screens: Whether to serve the pages that have a recording in their HTML.
    """

    def __init__(
        self, folder: Path, base_path: str, route_of: Callable[[str], str | None], *, first_screens: bool = False
    ) -> None:
        self._route_of = route_of
        paths = {path.with_name(path.name.removesuffix(".gz")) for path in folder.rglob("*") if path.is_file()}
        self._files = {
            f"/{path.relative_to(folder).as_posix()}": _read(path, base_path)
            for path in sorted(paths)
            if path.name != FIRST_SCREEN_FILE
        }
        self._first_screens = {
            f"/{path.parent.relative_to(folder).as_posix()}": _read(path, base_path)
            for path in paths
            if first_screens and path.name == FIRST_SCREEN_FILE
        }
        # The card of a notification is not part of the build, so it needs a name for the typeface that has no hash.
        if typeface := next((file for name, file in self._files.items() if "/inter-latin-wght" in name), None):
            self._files["/inter.woff2"] = typeface

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Respond with the requested file."""
        answer = self._response(scope) if scope["type"] == "http" else WebSocketClose()
        await answer(scope, receive, send)

    def _response(self, scope: Scope) -> Response:
        if scope["method"] not in ("GET", "HEAD"):
            raise HTTPException(405)
        path, asked = scope["path"].rstrip("/"), Headers(scope=scope)
        own = self._files.get(path) or self._files.get(f"{path}/index.html")
        if path in self._first_screens and is_default_view(scope["query_string"].decode("latin-1")):
            own = self._first_screens[path]
        exists = own is not None or self._route_of(path) not in (None, "404", "index")
        file = own or self._files["/404.html"]
        # The names in /assets contain a hash of the content.
        caching = "max-age=31536000, immutable" if own and path.startswith("/assets/") else "no-cache"
        headers = {"ETag": file.etag, "Cache-Control": caching, "Vary": "Accept-Encoding"}
        headers["Content-Security-Policy"] = file.policy
        if exists and file.etag in asked.get("if-none-match", ""):
            return Response(status_code=304, headers=headers)
        status = 200 if exists else 404
        if "gzip" in asked.get("accept-encoding", ""):
            return Response(file.compressed, status, headers | {"Content-Encoding": "gzip"}, file.media_type)
        return Response(gzip.decompress(file.compressed), status, headers, file.media_type)


def _read(path: Path, base_path: str) -> _File:
    """Read a file. If it does not exist, read its `.gz` file, which is the only form that a release's wheel has."""
    compressed = None if path.exists() else path.with_name(f"{path.name}.gz").read_bytes()
    built = path.read_bytes() if compressed is None else gzip.decompress(compressed)
    content = built.replace(BASE_PLACEHOLDER.encode(), base_path.encode())
    if compressed is None or content != built:
        compressed = gzip.compress(content, 6)
    media_type = "text/javascript" if path.suffix == ".js" else mimetypes.guess_type(path)[0]
    backend = urlsplit(os.environ.get("REFLEX_API_URL", ""))._replace(path="").geturl()
    # Reflex's client evaluates callbacks, and so does `wait_for_function` in users' Playwright tests.
    policy = build_content_policy(
        "'unsafe-eval'", *hash_inline_scripts(content if path.suffix == ".html" else b""), backend=backend
    )
    return _File(compressed, media_type, f'W/"{hashlib.sha256(content).hexdigest()[:32]}"', policy)
