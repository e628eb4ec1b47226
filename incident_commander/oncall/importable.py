"""Defines the key with which an entry of the routes file remembers the on-call tool that it was imported from."""

from collections.abc import Iterator
from typing import Any

from pydantic import Field

from incident_commander.core.base import Value


class Importable(Value):
    """An entry that an import recognises again, even after it was renamed here or in the other tool.

    Attributes:
        imported_from: The tool and the entry's ID in it. An import sets this key, and updates the entry next time.
    """

    imported_from: str = Field(default="", exclude_if=lambda origin: not origin)

    def __repr_args__(self) -> Iterator[tuple[str | None, Any]]:
        # Workers compare their routes by a digest of this text, also with workers of a version without these keys.
        unset = (
            ("imported_from", ""),
            ("link_by_name", True),
            ("steps", ()),
            ("page_any_severity", False),
            ("exact_times", False),
            ("urgent", None),
            ("page_again_after_minutes", None),
        )
        return (each for each in super().__repr_args__() if each not in unset)
