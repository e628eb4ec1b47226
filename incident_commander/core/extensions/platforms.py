"""Lists the platforms for code that must not name one.

Each package declares what it needs from a platform as an abstract class. `platforms/platform.py` combines these roles.
"""

from collections.abc import Callable
from typing import cast

from .entry_points import load_built_in_entry_points


def list_platforms[Role](role: Callable[..., Role]) -> tuple[Role, ...]:
    """Return all platforms, configured or not, typed as the role that the caller needs. Their order is fixed."""
    return cast("tuple[Role, ...]", tuple(load_built_in_entry_points("platforms").values()))
