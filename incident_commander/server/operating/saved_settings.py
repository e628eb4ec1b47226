"""Reads the saved settings for a command, without creating an installation."""

import asyncio
import contextlib
from collections.abc import AsyncIterator

from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.access.alert_secret import ALERT_SECRET, resolve_alert_access
from incident_commander.core.access.open_intake import check_alert_authentication
from incident_commander.core.access.origins import find_network_host
from incident_commander.core.configuration.secret_key import LEDGER_FILE, build_database
from incident_commander.core.settings import AlertAccess, BadSettings, Settings
from incident_commander.core.store import (
    Database,
    DatabaseUnusable,
    LedgerKeyUnusable,
    SchemaMissing,
    UnsupportedDatabase,
)
from incident_commander.web.setup.saved import WITH_ROUTES, load_saved, switch_to_saved_model

MAX_WARNING_WAIT_SECONDS = 3.0
"""How long a start waits for the database to say whether a warning applies."""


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


def read_saved_settings(settings: Settings) -> Settings:
    """Return the settings with what was saved on the Setup page, on the On call page or with `init`.

    If there is no usable database, nothing is added.
    """

    async def read() -> Settings:
        async with open_existing_database(settings) as database:
            with contextlib.suppress(SQLAlchemyError):  # an older schema, which the next start migrates
                return settings if database is None else await load_saved(database, settings, WITH_ROUTES)
        return settings

    return asyncio.run(read())


def apply_saved_model(settings: Settings) -> Settings:
    """Return the settings with the saved language model, unless IC_AI is set or no model is saved."""
    return settings if settings.is_given("ai") else switch_to_saved_model(read_saved_settings(settings))


async def read_alert_access(settings: Settings) -> AlertAccess:
    """Return who may send alerts, according to the settings and the stored choice."""
    async with open_existing_database(settings) as database:
        with contextlib.suppress(SQLAlchemyError):  # an older schema, which the next start migrates
            if database is not None:
                async with database.read() as unit:
                    return resolve_alert_access(settings, await unit.values.get(ALERT_SECRET))
    return resolve_alert_access(settings, None)


async def warn_of_open_intake(settings: Settings) -> tuple[str, ...]:
    """Return a warning if other machines can send alerts without a secret, and an empty tuple otherwise."""
    access = resolve_alert_access(settings, None)
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(MAX_WARNING_WAIT_SECONDS):
            if find_network_host(settings):
                access = await read_alert_access(settings)
    row = check_alert_authentication(settings, access)
    return (f"alert intake is open: {row.detail}",) if row.state == "degraded" else ()
