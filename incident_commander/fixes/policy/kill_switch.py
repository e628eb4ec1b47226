"""The kill switch, which stops all actions. It is a stored value that every worker's gate reads before each action.

Anyone with write access to the database can turn the switch on or off. Doing so through the pages or the API requires
the operator token.
"""

from datetime import datetime

from pydantic import (
    ValidationError,
)

from incident_commander.core.event import INSTALLATION, NewEvent
from incident_commander.core.fixes.operator import KillSwitch
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import ValueKey

_SWITCH = ValueKey("kill-switch", KillSwitch)


async def read_kill_switch(unit: Unit) -> KillSwitch:
    """Return the state of the kill switch. If the stored value cannot be read, the switch counts as on."""
    try:
        return await unit.values.get(_SWITCH) or KillSwitch(on=False, by="", reason="", at=None)
    except ValidationError:
        reason = "its stored state cannot be read; switch it on or off again"
        return KillSwitch(on=True, by="the store", reason=reason, at=None)


async def set_kill_switch(unit: Unit, on: bool, by: str, reason: str, now: datetime) -> KillSwitch:
    """Turn the kill switch on or off, and record who did it and why. Do nothing if it is already in that state.

    Raises:
        ValueError: the name or the reason is missing.
    """
    if not by.strip() or not reason.strip():
        raise ValueError("give a name and a reason for the kill switch: both are recorded")
    before = await read_kill_switch(unit)
    if before.on == on and before.at is not None:
        return before
    thrown = KillSwitch(on=on, by=by.strip(), reason=reason.strip(), at=now)
    await unit.values.put(_SWITCH, thrown)
    await unit.ledger.append(
        NewEvent(
            key=f"kill-switch/{now.isoformat()}",
            incident_id=INSTALLATION,
            kind="kill_switch.thrown",
            actor=thrown.by,
            clock="wall",
            occurred_at=now,
            payload=thrown.model_dump(mode="json"),
        )
    )
    return thrown


def describe_kill_switch_block(switch: KillSwitch, *, says_why: bool = True) -> str:
    """Return the reason why actions are blocked, or an empty string while the switch is off.

    With `says_why`, it includes who turned the switch on, and their reason.
    """
    if not switch.on:
        return ""
    return f"the kill switch is on ({switch.by}: {switch.reason})" if says_why else "the kill switch is on"
