"""Reads and writes Kubernetes quantities, such as `500m` and `2Gi`."""

import re
from functools import lru_cache

_QUANTITY = re.compile(r"([+-]?(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d{1,2})?)([numkMGTPE]|[KMGTPE]i)?")
_BINARY = {f"{prefix}i": 1024.0**power for power, prefix in enumerate("KMGTPE", 1)}
_FACTORS = {prefix: 1000.0**power for power, prefix in enumerate(("n", "u", "m", "", *"kMGTPE"), -3)} | _BINARY


@lru_cache(maxsize=4096)
def parse_kubernetes_quantity(text: str) -> float:
    """Return the value of a Kubernetes quantity in cores, bytes or items. Return 0 if the text is not a quantity."""
    found = _QUANTITY.fullmatch(text.strip())
    return float(found[1]) * _FACTORS[found[2] or ""] if found else 0.0


def format_kubernetes_quantity(resource: str, value: float) -> str:
    """Format an amount of a resource as a rounded Kubernetes quantity that kubectl accepts."""
    if resource.endswith("cpu"):
        millis = round(value * 1000)
        return f"{millis}m" if millis % 1000 else str(millis // 1000)
    if resource.endswith(("memory", "storage")):
        for suffix, size in reversed(_BINARY.items()):
            if value >= 10 * size or (value >= size and not value % size):
                return f"{value / size:.0f}{suffix}"
    return f"{value:.0f}"
