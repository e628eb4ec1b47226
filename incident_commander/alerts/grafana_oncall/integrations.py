"""Stores the imported integrations, and reads their URLs. Only the hash of an integration's token is kept."""

import hashlib
import re
from collections.abc import Mapping
from typing import NamedTuple

from pydantic import Field

from incident_commander.core.base import Fingerprint, Value, encode_canonical_json
from incident_commander.core.store import Unit
from incident_commander.core.store.keys import ValueKey

PATH_PREFIX = re.compile(r"/integrations/+v1(?:/|$)")
"""Finds the start of an integration's path. Grafana Cloud puts `/oncall` before it."""
TYPE_PATTERN = r"^[A-Za-z0-9_-]{1,64}$"
MAX_NAME_CHARACTERS = 200
"""The longest name of an integration, which is also that of a heartbeat. Grafana OnCall allows 150."""

_FINGERPRINT_DIGITS = 32


class Integration(Value):
    """A sender's URL in Grafana OnCall, which this server also accepts.

    Attributes:
        name: The value of `oncall:integration` in the matchers of routes.
        type: The type in the URL, such as `alertmanager` or `webhook`. It decides how a payload is read.
        token_sha256: The SHA-256 hash of the token in the URL, in hexadecimal.
        group_by: The fields of a payload that identify an alert, such as `check.id`. They replace those of the type.
        resolve_when: The fields and values with which a payload resolves its alert. They replace those of the type.
        heartbeat_minutes: The longest time between two pings. If it is not set, it is learned from the pings.
        group_related: Whether its alerts are grouped with related ones, instead of by Grafana OnCall's alert groups.
    """

    name: str = Field(min_length=1, max_length=MAX_NAME_CHARACTERS, pattern=r"\S")
    type: str = Field(pattern=TYPE_PATTERN)
    token_sha256: str = Field(pattern=r"^[0-9a-f]{64}$")
    group_by: tuple[str, ...] = ()
    resolve_when: dict[str, str] = {}
    heartbeat_minutes: int | None = Field(default=None, ge=1, le=1_000_000)
    group_related: bool = False

    def compute_fingerprint(self, *identity: str) -> Fingerprint:
        """Return the fingerprint of one of this integration's alerts.

        Other endpoints hash an object, and this hashes a list, so no other sender can update or resolve the alert.
        """
        digest = hashlib.sha256(encode_canonical_json([self.token_sha256, *identity]))
        return Fingerprint(digest.hexdigest()[:_FINGERPRINT_DIGITS])

    @property
    def heartbeat_fingerprint(self) -> Fingerprint:
        """The fingerprint of the integration's heartbeat, and of the alert about missed pings."""
        return self.compute_fingerprint("heartbeat")


class IntegrationPath(NamedTuple):
    """The parts of `/integrations/v1/TYPE/TOKEN/`, or of the same path followed by `heartbeat/`."""

    type: str
    token_sha256: str
    is_heartbeat: bool


_INTEGRATIONS = ValueKey("imported integrations", dict[str, Integration], exclude_defaults=True)


def parse_integration_path(path: str) -> IntegrationPath | None:
    """Return the parts of an integration's path or URL, or None if it has another form."""
    prefix = PATH_PREFIX.search(path)
    match [part for part in path[prefix.end() :].split("/") if part] if prefix else []:
        case [kind, token, *rest] if rest in ([], ["heartbeat"]):
            return IntegrationPath(kind, hashlib.sha256(token.encode(errors="replace")).hexdigest(), bool(rest))
    return None


async def load_integrations(unit: Unit) -> dict[str, Integration]:
    """Return the integrations by their IDs in Grafana OnCall."""
    return await unit.values.get(_INTEGRATIONS) or {}


async def find_integration(unit: Unit, token_sha256: str) -> Integration | None:
    """Return the integration whose token has this hash, if there is one."""
    integrations = (await load_integrations(unit)).values()
    return next((integration for integration in integrations if integration.token_sha256 == token_sha256), None)


async def store_integrations(unit: Unit, integrations: Mapping[str, Integration]) -> None:
    """Replace the integrations. The heartbeat of a removed token is deleted, because its pings are now refused."""
    kept = {integration.token_sha256 for integration in integrations.values()}
    for earlier in (await load_integrations(unit)).values():
        if earlier.token_sha256 not in kept:
            await unit.heartbeats.delete(earlier.heartbeat_fingerprint)
    if integrations:
        await unit.values.put(_INTEGRATIONS, dict(integrations))
    else:
        await unit.values.delete(_INTEGRATIONS)
