"""Reads the saved settings for a command, without creating an installation."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from typing import TYPE_CHECKING

from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.configuration.secret_key import LEDGER_FILE, build_database
from incident_commander.core.settings import BadSettings, Settings
from incident_commander.core.store import (
    Database,
    DatabaseUnusable,
    LedgerKeyUnusable,
    SchemaMissing,
    UnsupportedDatabase,
)

if TYPE_CHECKING:
    from incident_commander.web.setup.saved import SavedWithRoutes


@contextlib.asynccontextmanager
async def open_existing_database(settings: Settings) -> AsyncIterator[Database | None]:
    """Open the database without creating it. Yield None if it is missing or unusable. `doctor` reports both cases."""
    database = None
    if settings.secret_key is not None or (settings.keys_dir / LEDGER_FILE).exists():
        with contextlib.suppress(SchemaMissing, DatabaseUnusable, UnsupportedDatabase, LedgerKeyUnusable, BadSettings):
            found = build_database(settings)
            if found.file is None or found.file.exists():
                await found.open()
                database = found
    try:
        yield database
    finally:
        if database is not None:
            await database.close()


def read_saved_settings(settings: Settings) -> "SavedWithRoutes":
    """Return the settings that were saved on the Setup page, on the On call page or with `init`.

    If there is no usable database, the result is empty.
    """
    from incident_commander.web.setup.saved import NOTHING_SAVED, load_saved_with_routes  # Apprise loads slowly

    async def read() -> "SavedWithRoutes":
        async with open_existing_database(settings) as database:
            with contextlib.suppress(SQLAlchemyError):  # an older schema, which the next start migrates
                return NOTHING_SAVED if database is None else await load_saved_with_routes(database, settings)
        return NOTHING_SAVED

    return asyncio.run(read())


def apply_saved_model(settings: Settings) -> Settings:
    """Return the settings with the saved language model, unless IC_AI is set or no model is saved."""
    return settings if settings.is_given("ai") else read_saved_settings(settings).with_model(settings)
