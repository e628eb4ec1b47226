"""Records a restore, and reports one that admins must know about until somebody turns the kill switch off."""

from datetime import datetime

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.health import HealthRow
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.store.manual_changes import record_settings_change
from incident_commander.fixes.policy.kill_switch import read_kill_switch, set_kill_switch
from incident_commander.oncall.service import Notifications


class LastRestore(Value):
    """How the database came to be replaced.

    Attributes:
        made_at: When the backup was made, or None if the server started with an empty database.
        is_automatic: Whether the server did it by itself, because it found its database lost.
        to_enter_again: What was lost with the keys, or None if the keys were there.
    """

    at: UtcDatetime
    made_at: UtcDatetime | None
    is_automatic: bool = False
    to_enter_again: tuple[str, ...] | None = None
    is_announced: bool = False

    @property
    def warning(self) -> str:
        """What the admins must know, or an empty string if the person who restored the backup has seen all of it."""
        if self.to_enter_again is not None:
            lost = f" Enter these again: {' '.join(self.to_enter_again)}" if self.to_enter_again else ""
            return f"A backup was restored without its keys.{lost} Then turn the kill switch off."
        if not self.is_automatic:
            return ""
        if self.made_at is None:
            return (
                "The database was lost, so the server started with an empty one. It pages only the routes and URLs in "
                "its variables, and senders that use the secret from Setup are refused. Stop the server, and run "
                "`incident-commander restore FILE --replace`. If you have no backup, set it up again, and turn the "
                "kill switch off."
            )
        return (
            f"The database was lost, so the server restored its copy from {self.made_at:%Y-%m-%d %H:%M} UTC. "
            "Everything since then is missing, and accounts and tokens that were revoked since then work again. "
            "Review the people and the open incidents, and then turn the kill switch off."
        )


LAST_RESTORE = ValueKey("last restore", LastRestore)


async def record_restore(database: Database, restore: LastRestore, by: str) -> None:
    """Record a restore and turn the kill switch on, because actions since the backup could run again."""
    change = "started with an empty database"
    if restore.made_at:
        change = f"restored the backup from {restore.made_at:%Y-%m-%d %H:%M:%S} UTC"
    async with database.write() as unit:
        await unit.values.put(LAST_RESTORE, restore)
        await record_settings_change(unit, by, change)
        if restore.made_at or restore.is_automatic:
            reason = "A backup was restored." if restore.made_at else "The database was lost."
            await set_kill_switch(unit, True, by, reason, restore.at)


async def read_restore_time(unit: Unit) -> datetime | None:
    """Return when the database was last replaced, if it ever was."""
    restore = await unit.values.get(LAST_RESTORE)
    return restore.at if restore else None


async def check_last_restore(unit: Unit) -> tuple[HealthRow, ...]:
    """Return a row if the last restore has a warning, and the kill switch has been on ever since."""
    restore = await unit.values.get(LAST_RESTORE)
    if restore is None or not restore.warning:
        return ()
    switch = await read_kill_switch(unit)
    if not switch.on or (switch.at and switch.at > restore.at):
        return ()
    return (HealthRow(name="restore", state="degraded", detail=restore.warning),)


async def announce_restore(database: Database, notifications: Notifications) -> None:
    """Notify the admins of the last restore's warning, once. Only the leader may call this."""
    async with database.read(urgent=True) as unit:
        restore = await unit.values.get(LAST_RESTORE)
    if restore is None or restore.is_announced or not restore.warning:
        return
    subject = "Incident Commander lost its database" if restore.is_automatic else "Incident Commander lost its keys"
    async with database.write(urgent=True) as unit:
        await notifications.warn_admins(unit, subject, restore.warning.replace("`", '"'))
        await unit.values.put(LAST_RESTORE, restore.updated({"is_announced": True}))
    notifications.courier.wake()
