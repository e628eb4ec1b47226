"""Reads whether an alert is firing or resolved from the words that monitoring tools use; `status.toml` lists them."""

import re
from functools import cache, lru_cache
from pathlib import Path
from typing import Literal

from pydantic import JsonValue

from ...domain.alert import AlertStatus
from ...domain.files.toml import read_toml
from ..bad_alert import shown
from ..fields import as_text
from .word_table import WordTable, plain

StatedStatus = Literal["firing", "resolved", "unchanged"]
"""The status that a sender states; `unchanged`: the message does not say whether the alert is firing."""

_FILE = Path(__file__).with_name("status.toml")
_RECOVERY = frozenset(
    {"ok", "up", "clear", "cleared", "recover", "recovered", "recovery", "resolve", "resolved"}
    | {"alertresolved", "alertrecovered", "incidentresolved"}
)
_COMPOUND = re.compile(
    r".+ (?:ended )?\(now: (?P<now>[^()]+)\)|.+ (?P<turned>ended|resolved|recovered|cleared)", re.IGNORECASE
)
"""A previous and a present status: `Down ended (now: Up)`."""


@cache
def status_words() -> WordTable[StatedStatus]:
    """The words from `status.toml`, validated."""
    return WordTable[StatedStatus].model_validate(read_toml(_FILE))


def read_status(value: JsonValue, field: str, notes: list[str], source: str = "") -> AlertStatus | None:
    """The status of an alert, firing if none is stated; None if the message does not change it.

    An unknown word counts as firing, with a note: a false alarm costs less than a missed outage.
    """
    if value is None or value == "":
        return "firing"
    stated = status_of(as_text(value), source)
    if stated is None:
        notes.append(f"{field} is {shown(value)}, an unknown status, taken as firing; send 'firing' or 'resolved'")
        return "firing"
    if stated == "unchanged":
        notes.append(f"{field} is {shown(value)}, which changes nothing")
        return None
    return stated


def means_recovery(word: str) -> bool:
    """Whether a word says that an alert is resolved in any field. `expired` or `normal` do so only as a status."""
    return len(word) < 40 and plain(word) in _RECOVERY


@lru_cache(maxsize=1024)
def status_of(value: str, source: str = "") -> StatedStatus | None:
    """The status that a word means; None for an unknown one.

    Args:
        source: The sender of the alert: numbers have a meaning only for some tools.
    """
    if compound := _COMPOUND.fullmatch(value.strip()):
        value = compound["now"] or compound["turned"]
    return status_words().meaning(value, source)
