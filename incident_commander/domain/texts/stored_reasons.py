"""Reads the reasons that earlier versions stored in the ledger, with the table in `stored_reasons.toml`."""

import re
from pathlib import Path

from ..files.toml import read_toml

_LONGEST = 600
"""Longer reasons quote external text, on which the patterns could take long."""
_FILE = Path(__file__).with_name("stored_reasons.toml")
_TABLE = tuple((re.compile(stored), shown) for stored, shown in read_toml(_FILE).items())


def current_wording(reason: str) -> str:
    """A stored reason in the words that the product uses; unchanged if it already is."""
    for stored, shown in _TABLE if len(reason) <= _LONGEST else ():
        if found := stored.fullmatch(reason):
            return found.expand(shown)
    return reason
