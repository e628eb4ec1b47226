"""Stores the personal channels of all accounts in one value, so that a worker sees any change with a single read."""

import json

from ..encrypted import EncryptedValues, Unreadable
from ..keys import AnyText, ValueKey
from ..values import Values

SAVED_CHANNELS = ValueKey("saved/personal channels", dict[str, AnyText])


async def load_encrypted_channels(values: Values) -> dict[str, str]:
    """Return the encrypted channels of each account that has any, by the account's name in lower case."""
    return await values.get(SAVED_CHANNELS) or {}


async def expire_devices(values: Values, secrets: EncryptedValues, account: str, reason: str) -> None:
    """Replace an account's push devices with a note that they have expired, and keep its numbers and addresses."""
    if (encrypted := (await load_encrypted_channels(values)).get(account.lower())) is None:
        return
    try:
        entries = secrets.decrypt(encrypted, json.loads)
    except Unreadable:  # the devices must not come back when the installation's key is restored
        await put_encrypted_channels(values, account, None)
        return
    kept = [{"name": each["name"], "reason": reason} if "subscription" in each else each for each in entries]
    await put_encrypted_channels(values, account, secrets.encrypt(json.dumps(kept).encode()))


async def put_encrypted_channels(values: Values, account: str, encrypted: str | None) -> None:
    """Replace an account's channels, or remove them if `encrypted` is None."""
    stored = await load_encrypted_channels(values)
    if encrypted is not None:
        await values.put(SAVED_CHANNELS, {**stored, account.lower(): encrypted})
    elif stored.pop(account.lower(), None) is not None:
        await values.put(SAVED_CHANNELS, stored)
