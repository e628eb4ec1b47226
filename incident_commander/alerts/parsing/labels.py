"""Computes the fingerprint of an alert from its labels."""

import hashlib
import re
from collections.abc import Mapping
from functools import lru_cache

from incident_commander.core.base import Fingerprint, encode_canonical_json

from ..naming.identity import find_service_in_labels, normalise_label_name

__all__ = [
    "compute_family_fingerprint",
    "compute_fingerprint",
    "compute_legacy_fingerprint",
    "find_service_in_labels",
    "list_family_prefixes",
    "remove_host_domain",
]

_FINGERPRINT_DIGITS = 32
_FAMILY_DIGITS, _HOST_DIGITS = 14, 5
_REPLICA = re.compile(r"(.*_)?replica_*")
_SENDER = re.compile(r"prom|thanos|vmalert|vmagent|ruler|mimir|cortex|alertmanager", re.IGNORECASE)
_SENDERS_NAME = re.compile(r"(.*_)?(prometheus|monitor|vmalert|vmagent|ruler)(_server)?")
_NUMBERED = re.compile(r"(\d|[-_][a-c])$", re.IGNORECASE)


def compute_fingerprint(labels: Mapping[str, str]) -> Fingerprint:
    """Return an alert's fingerprint, which is the first 32 hex digits of the SHA-256 hash of its labels.

    The same labels give the same fingerprint at every endpoint. Labels that only distinguish the replicas of a sender
    are ignored, because all replicas send the same alert.
    """
    rule = labels.get("alertname", "")
    own = {name: text for name, text in labels.items() if not _tells_copies_apart(name, text, rule)}
    return compute_legacy_fingerprint(own or labels)


def compute_family_fingerprint(family: Fingerprint, place: Mapping[str, str]) -> Fingerprint:
    """Return the fingerprint of one alert in a family, which is a set of alerts that differ only in their location.

    The first digits are derived from the family, and the following digits are derived from the host, so that
    `list_family_prefixes` can find related alerts.
    """
    if not place:
        return family
    digits = _prefix(family, place.get("host", "")) + compute_legacy_fingerprint({**place, "": family})
    return Fingerprint(digits[:_FINGERPRINT_DIGITS])


def list_family_prefixes(family: Fingerprint, place: Mapping[str, str]) -> tuple[str, ...]:
    """Return the fingerprint prefixes for finding the alerts in a family whose host may match `place`."""
    return (_prefix(family, place["host"]), _prefix(family, "")) if "host" in place else (family[:_FAMILY_DIGITS],)


def remove_host_domain(host: str) -> str:
    """Return a host name without its domain. An IP address is returned unchanged."""
    name = host.partition(".")[0]
    return host if name.isdigit() else name


def _prefix(family: Fingerprint, host: str) -> str:
    return family[:_FAMILY_DIGITS] + compute_legacy_fingerprint({"host": remove_host_domain(host)})[:_HOST_DIGITS]


def compute_legacy_fingerprint(labels: Mapping[str, str]) -> Fingerprint:
    """Return the fingerprint that earlier versions stored. Unlike `fingerprint`, it includes the replica labels."""
    return _digest(frozenset(labels.items()))


@lru_cache(maxsize=2048)
def _digest(labels: frozenset[tuple[str, str]]) -> Fingerprint:
    # The parser and the grouping both ask, one after the other.
    return Fingerprint(hashlib.sha256(encode_canonical_json(dict(labels))).hexdigest()[:_FINGERPRINT_DIGITS])


@lru_cache(maxsize=2048)
def _tells_copies_apart(label: str, text: str, rule: str) -> bool:
    """Return whether a label only says which replica of a highly available sender sent the alert.

    The result is False for a label that identifies a replica of a monitored database.
    """
    if _SENDERS_NAME.fullmatch(normalise_label_name(label)):
        return _SENDER.search(text.rsplit("/", 1)[-1]) is not None and _NUMBERED.search(text) is not None
    if not _REPLICA.fullmatch(normalise_label_name(label)):
        return False
    return normalise_label_name(label) != "replica" or _SENDER.search(text) is not None or "repl" not in rule.lower()
