"""Determines whether an alert is firing or resolved from the words that monitoring tools use, which are listed in
`status.toml`.
"""

import re
from functools import cache, lru_cache
from pathlib import Path
from typing import Literal

from pydantic import JsonValue

from incident_commander.core.alert import AlertStatus
from incident_commander.core.files.toml import read_toml

from ..parsing.bad_alert import format_rejected_value
from ..parsing.fields import convert_json_to_text
from .word_table import WordTable, normalise_word

StatedStatus = Literal["firing", "resolved", "unchanged"]
"""The status that a sender reports. `unchanged` means that the message does not say whether the alert is firing."""

_FILE = Path(__file__).with_name("status.toml")
_RECOVERY = frozenset(
    {"ok", "up", "clear", "cleared", "recover", "recovered", "recovery", "resolve", "resolved"}
    | {"alertresolved", "alertrecovered", "incidentresolved"}
)
_COMPOUND = re.compile(
    r".+ (?:ended )?\(now: (?P<now>[^()]+)\)|.+ (?P<turned>ended|resolved|recovered|cleared)", re.IGNORECASE
)
"""Matches a status that describes a transition, such as `Down ended (now: Up)`."""


@cache
def status_words() -> WordTable[StatedStatus]:
    return WordTable[StatedStatus].model_validate(read_toml(_FILE))


def read_status(value: JsonValue, field: str, notes: list[str], source: str = "") -> AlertStatus | None:
    """Parse an alert's status, which defaults to firing. Return None if the message does not change the status.

    An unknown word is treated as firing and reported in a note, because a false alarm costs less than a missed outage.
    """
    if value is None or value == "":
        return "firing"
    stated = parse_status_word(convert_json_to_text(value), source)
    if stated is None:
        notes.append(
            f"{field} is {format_rejected_value(value)}, an unknown status, so it is treated as firing; "
            "send 'firing' or 'resolved'"
        )
        return "firing"
    if stated == "unchanged":
        notes.append(f"{field} is {format_rejected_value(value)}, which changes nothing")
        return None
    return stated


def means_recovery(word: str) -> bool:
    """Return whether a word means "resolved" in any field.

    Words such as `expired` and `normal` have this meaning only in a status field.
    """
    return len(word) < 40 and normalise_word(word) in _RECOVERY


@lru_cache(maxsize=1024)
def parse_status_word(value: str, source: str = "") -> StatedStatus | None:
    """Return the status that a word means, or None if the word is unknown.

    Args:
        source: The sender of the alert. It is needed because numeric statuses have a meaning only for certain tools.
    """
    if compound := _COMPOUND.fullmatch(value.strip()):
        value = compound["now"] or compound["turned"]
    return status_words().meaning(value, source)
