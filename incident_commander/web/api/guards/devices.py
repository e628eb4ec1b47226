"""The route with which the app checks its push subscription."""

from fastapi import Request
from pydantic import Field

from incident_commander.core.access.authenticator import MAX_NAME_LENGTH
from incident_commander.core.access.identity import Identity
from incident_commander.core.base import Value
from incident_commander.oncall.channels.web_push import Subscription
from incident_commander.oncall.personal.device_check import DeviceState, KnownDevice, check_device

from ..alerts.body import JsonBodyRouter
from ..operators import GUARDED
from ..services import ApiServices

MAX_ENDPOINT_LENGTH = 4096


class BrowserSubscription(Value):
    """A browser's push subscription."""

    endpoint: str = Field(max_length=MAX_ENDPOINT_LENGTH, repr=False)
    p256dh: str = Field(max_length=256, repr=False)
    auth: str = Field(max_length=256, repr=False)


class DeviceReport(Value):
    """The account, name and endpoint that the browser had at its last check, and its subscription now.

    The account defaults to the caller's. The subscription is null if the browser has none.
    """

    account: str = Field(default="", max_length=MAX_NAME_LENGTH)
    name: str = Field(default="", max_length=MAX_NAME_LENGTH)
    endpoint: str = Field(max_length=MAX_ENDPOINT_LENGTH, repr=False)
    subscription: BrowserSubscription | None


class DeviceStatus(Value):
    """Whether the device gets pages, and what the browser remembers for its next check."""

    state: DeviceState
    account: str
    name: str
    push_key: str = Field(description="The key for a new subscription. It is empty unless the owner is signed in.")


def build_devices_router(services: ApiServices, identity: Identity) -> JsonBodyRouter:
    """Create the route `POST /api/account/devices/check`."""
    router = JsonBodyRouter(tags=["people"], responses=GUARDED)

    @router.post("/api/account/devices/check", summary="Check a browser's push subscription")
    async def check(request: Request, asked: DeviceReport) -> DeviceStatus:
        """A device without a subscription stops counting as a channel. A repair needs the session of its owner."""
        who = await identity.or_nobody(request)
        channels, account = services.operations.personal_channels, asked.account or who.name
        is_owner = who.has_account and who.name.lower() == account.lower()
        current = Subscription(**asked.subscription.model_dump()) if asked.subscription else None
        known = KnownDevice(account, asked.name, asked.endpoint)
        state, name = await check_device(channels, known, current, is_owner=is_owner)
        push_key = await channels.public_key() if is_owner else ""
        return DeviceStatus(state=state, account=account, name=name, push_key=push_key)

    return router
