"""Shows a given written fix on a running server, without a model or a host."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

from tests.core.store.databases import Home, opened, url_of
from tests.e2e.conftest import Server
from tests.web.views.pages.written_fixes import offer_fix, write_fix


def show_written_fix(server: Server, incident: str, script: str = "", **options) -> str:
    """Make a text the proposal of an open incident, and return its digest. The options are those of `write_fix`."""
    fix, review = write_fix(incident, script, **options)

    async def store():
        home = Home(url_of(server.data / "incident-commander.db"), server.data / "keys" / "ledger.pem")
        async with opened(home) as database:
            await offer_fix(database, fix, review)

    with ThreadPoolExecutor(1) as thread:  # Playwright has an event loop running in this one
        thread.submit(asyncio.run, store()).result()
    # The server does not notice another writer of SQLite, so a note makes it update the open pages.
    server.act("POST", f"/api/incidents/{incident}/notes", {"text": "A fix was written."}).raise_for_status()
    return review.fix
