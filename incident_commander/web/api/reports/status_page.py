"""Serves the public status page. Anyone can request the page, so it is cached for a few seconds to limit the load."""

import asyncio
import logging
import math
import time
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Annotated

from fastapi import APIRouter, HTTPException, Path, Response
from fastapi.responses import RedirectResponse
from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.store import Database, DatabaseClosed
from incident_commander.web.views.reports.status.file import StatusFile
from incident_commander.web.views.reports.status.history import read_status
from incident_commander.web.views.reports.status.site import INDEX, build_status_site

from ..problems import Problem

FRESH_SECONDS = 10
_PATIENCE_SECONDS = 20
_TYPES = {"html": "text/html", "atom": "application/atom+xml", "json": "application/json"}
_ANSWERS: dict[int | str, dict[str, object]] = {
    200: {"content": {kind: {} for kind in _TYPES.values()}},
    404: {"model": Problem},
    503: {"content": {"text/plain": {}}},
}
_log = logging.getLogger(__name__)


class _CachedSite:
    """Caches the status page's files. Requests that arrive during a rebuild share its result, including any failure."""

    def __init__(self, database: Database) -> None:
        self._database = database
        self._file: StatusFile | None = None
        self._lock = asyncio.Lock()
        self._files: dict[str, bytes] | None = None
        self._read_at = -math.inf

    async def files(self, file: StatusFile) -> dict[str, bytes] | None:
        """Return the files by name, or None if the database cannot be read."""
        async with self._lock:
            if file != self._file or time.monotonic() - self._read_at >= FRESH_SECONDS:
                self._files, self._file, self._read_at = await self._read(file), file, time.monotonic()
            return self._files

    async def _read(self, file: StatusFile) -> dict[str, bytes] | None:
        try:
            async with asyncio.timeout(_PATIENCE_SECONDS), self._database.read() as unit:
                return build_status_site(await read_status(unit, file, datetime.now(UTC)))
        except (SQLAlchemyError, DatabaseClosed, OSError) as error:
            _log.error("the status page cannot be read: %r", error)
            return None


def build_status_page_router(database: Database, read_file: Callable[[], StatusFile | None]) -> APIRouter:
    """Create the routes for `/status/` and its files. The routes return 404 if no status file is configured."""
    router, cached = APIRouter(tags=["status page"]), _CachedSite(database)

    @router.head("/status/{name}", include_in_schema=False)
    @router.get("/status/{name}", summary="A file of the status page", response_class=Response, responses=_ANSWERS)
    async def named(name: Annotated[str, Path(examples=["feed.atom", "status.json"])]) -> Response:
        if (file := read_file()) is None:
            raise HTTPException(404, "the status page is off; IC_STATUS_FILE turns it on")
        files = await cached.files(file)
        if files is None:
            retry = {"Retry-After": str(FRESH_SECONDS)}
            return Response("The status is not known at the moment. Try again soon.\n", 503, retry, "text/plain")
        if name not in files:
            raise HTTPException(404)
        headers = {"Cache-Control": f"public, max-age={FRESH_SECONDS}"}
        return Response(files[name], headers=headers, media_type=_TYPES[name.rpartition(".")[2]])

    @router.head("/status/", include_in_schema=False)
    @router.get("/status/", summary="The public status page", response_class=Response, responses=_ANSWERS)
    async def index() -> Response:
        return await named(INDEX)

    @router.head("/status", include_in_schema=False)
    @router.get("/status", summary="Leads to /status/", response_class=Response, responses=_ANSWERS)
    async def without_slash() -> Response:
        # The address is relative, so that it also holds below a sub-path.
        return RedirectResponse("status/") if read_file() else await named(INDEX)

    return router
