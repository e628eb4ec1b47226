"""Remembers that an admin keeps a copy of the installation's keys, without which a backup's secrets are lost."""

from ..base import UtcDatetime, Value
from ..health import SYSTEM_PATH, HealthRow
from ..settings import Settings
from ..store import Database
from ..store.keys import ValueKey
from ..store.manual_changes import record_settings_change

ROW_NAME = "copy of the keys"


class KeysCopy(Value):
    """An admin's confirmation. `ledger_key` is the public key, because it does not apply to a later key."""

    ledger_key: str
    by: str
    at: UtcDatetime


_CONFIRMED = ValueKey("copy of the keys", KeysCopy)


async def confirm_keys_copy(database: Database, by: str) -> KeysCopy:
    """Record that the present keys are kept on another machine too."""
    confirmed = KeysCopy(ledger_key=database.access.key.fingerprint, by=by, at=database.now())
    async with database.write() as unit:
        await unit.values.put(_CONFIRMED, confirmed)
        await record_settings_change(unit, by, "confirmed that a copy of the keys is kept")
    return confirmed


async def check_keys_copy(settings: Settings, database: Database) -> HealthRow:
    """Return the health row, which is `off` until a copy is confirmed, because nothing has failed yet."""
    if settings.secret_key and settings.secret_key.get_secret_value().startswith("secretsmanager:"):
        return HealthRow.valid(ROW_NAME, "IC_SECRET_KEY is kept in Secrets Manager.")
    async with database.read() as unit:
        confirmed = await unit.values.get(_CONFIRMED)
    if confirmed and confirmed.ledger_key == database.access.key.fingerprint:
        return HealthRow.valid(ROW_NAME, f"An admin confirmed a copy on {confirmed.at:%Y-%m-%d}.")
    keys = "IC_SECRET_KEY" if settings.secret_key else "the keys file that `incident-commander backup` writes"
    detail = (
        "Warning: nobody has confirmed a copy of the keys. Without them, a restore loses the saved routes and "
        f"credentials. Copy {keys} to a safe place, such as a password manager. Then confirm it on the System "
        "health page, or run `incident-commander backup --confirm-keys`."
    )
    return HealthRow(name=ROW_NAME, state="off", detail=detail, link=f"{SYSTEM_PATH}#keys")
