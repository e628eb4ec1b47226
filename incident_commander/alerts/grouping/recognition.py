"""Finds the stored alerts that a message in the `generic` format refers to.

Custom payloads may use one ID for all hosts, use a new ID for each message, or omit the host from a resolution. In all
these cases, a resolution for one host must not end the alert of another host, and it must be possible to resolve every
alert.
"""

from collections.abc import Mapping, Sequence

from incident_commander.core.alert import Alert, Recognition
from incident_commander.core.base import Fingerprint
from incident_commander.core.store import StoredAlert, Unit

from ..parsing.labels import compute_family_fingerprint, list_family_prefixes, remove_host_domain
from ..sources.extra_labels import find_identifying_fields, select_location_fields

SHARED_COPY_DIGITS = 24
"""How many digits of their fingerprints an alert's copies share. Nobody can find a collision for so many."""


def may_have_route_copies(alert: Alert) -> bool:
    """Return whether a received alert is stored once for each route. `grafana_oncall/rerouting.py` says why."""
    return alert.has_integration_token and alert.source == "generic"


async def find_route_copies(unit: Unit, alert: Alert) -> list[StoredAlert]:
    """Return the firing copies of an alert that took other routes."""
    copies = await unit.alerts.firing_with((alert.fingerprint[:SHARED_COPY_DIGITS],))
    return [stored for stored in copies if stored.alert.fingerprint != alert.fingerprint]


async def find_resolved_integration_alerts(unit: Unit, resolution: Alert) -> list[StoredAlert]:
    """Return the other firing alerts that an integration's resolution ends: its copies, and those with its title."""
    alike = await unit.alerts.firing_like(resolution.likeness) if resolution.likeness else ()
    prefix = resolution.fingerprint[:SHARED_COPY_DIGITS]
    by_title = [stored for stored in alike if not stored.alert.fingerprint.startswith(prefix)]
    return await find_route_copies(unit, resolution) + by_title


async def find_stored_fingerprint(unit: Unit, sent: Recognition) -> Fingerprint:
    """Return the fingerprint under which an alert is stored.

    Alerts that differ only in their location, such as their host, form a family. If several hosts use one ID, the first
    host's alert is stored under the family's fingerprint, and the alert of each other host gets its own fingerprint. An
    alert that an earlier version stored also keeps the family's fingerprint.
    """
    own = compute_family_fingerprint(sent.family, sent.place)
    if await unit.alerts.list_latest_copies(own):
        return own
    first = next(iter(await unit.alerts.list_latest_copies(sent.family)), None)
    if sent.by_id:
        return sent.family if first is None or _agree(_place(first.alert), sent.place) else own
    is_earlier = first is not None and first.alert.status == "firing" and first.alert.recognition is None
    return sent.family if first and is_earlier and _agree(_place(first.alert), sent.place) else own


async def find_other_resolved_alerts(unit: Unit, sent: Recognition, known: Sequence[StoredAlert]) -> list[StoredAlert]:
    """Return the firing alerts that a resolution ends even though they are stored under a different fingerprint.

    Args:
        known: The stored alerts that have the resolution's own fingerprint.
    """
    firing = next((each for each in known if each.alert.status == "firing"), None)
    has_fired = any(each.incident_id for each in known)
    if firing and (not sent.by_id or _place(firing.alert) == sent.place):
        return []
    if has_fired and sent.place and not sent.by_id:
        return []
    family = [each for each in await unit.alerts.list_latest_copies(sent.family) if each.alert.status == "firing"]
    family += await unit.alerts.firing_with(list_family_prefixes(sent.family, sent.place))
    others = {
        each.alert.fingerprint: each
        for each in family
        if _agree(_place(each.alert), sent.place)
        and not (firing and firing.alert.fingerprint == each.alert.fingerprint)
    }
    if others:
        # Without an ID, a resolution that fits several hosts does not say which of them has recovered.
        return list(others.values()) if sent.by_id or len(others) == 1 else []
    return list(await unit.alerts.firing_like(sent.likeness)) if sent.likeness and not has_fired else []


def _place(alert: Alert) -> Mapping[str, str]:
    sent = alert.as_sent
    return sent.recognition.place if sent.recognition else select_location_fields(find_identifying_fields(sent.labels))


def _agree(one: Mapping[str, str], other: Mapping[str, str]) -> bool:
    """Return whether two locations agree on all fields that both specify. A host matches with or without its domain."""
    return all(
        one[kind] == other[kind]
        or (
            kind == "host"
            and (remove_host_domain(one[kind]) == other[kind] or remove_host_domain(other[kind]) == one[kind])
        )
        for kind in one.keys() & other.keys()
    )
