"""Chooses which labels and annotations to keep when an alert has too many."""

import re
from collections import Counter
from collections.abc import Collection

from ..naming.identity import is_identity_label
from ..words.severity import is_severity_label

_ESSENTIAL_NAMES = frozenset(("alertname", "team", "owner", "summary", "description", "message", "runbook_url"))
_PREFIX = re.compile(r"[^A-Za-z]*[A-Za-z]*")


def select_essential_names(names: Collection[str], limit: int) -> frozenset[str]:
    """Return at most `limit` names, whatever their order.

    Those that identify, route, rate or describe an alert come first. Those that share their first word with many
    others come last, because a sender has generated them.
    """
    prefixes = {name: _PREFIX.findall(name[:100])[0] for name in names}
    sizes = Counter(prefixes.values())
    return frozenset(sorted(names, key=lambda name: (not _is_essential(name), sizes[prefixes[name]], name))[:limit])


def _is_essential(name: str) -> bool:
    return name.lower() in _ESSENTIAL_NAMES or is_severity_label(name) or is_identity_label(name)
