"""Finds the alarms that the rule of a composite CloudWatch alarm depends on."""

import re
from collections.abc import Iterator

_NAME = r"\"([^\"]+)\"|'([^']+)'|([^,()\s\"']+)"
_TROUBLE = r"(?:ALARM|INSUFFICIENT_DATA)"
_ONE = re.compile(rf"(NOT\s+)?{_TROUBLE}\s*\(\s*(?:{_NAME})\s*\)", re.IGNORECASE)
_AT_LEAST = re.compile(
    rf"(NOT\s+)?AT_LEAST\s*\([^,()]+,\s*(?:{_TROUBLE}|NOT\s+OK)\s*,\s*\(((?:\"[^\"]*\"|'[^']*'|[^()\"'])*)\)",
    re.IGNORECASE,
)


def find_child_alarms(rule: str) -> Iterator[str]:
    """Yield the names of the alarms that can make a composite alarm fire.

    For `ALARM(a) AND NOT ALARM(b)`, this is only `a`.
    """
    for one in _ONE.finditer(rule):
        if not one[1]:
            yield _name(one[2] or one[3] or one[4])
    for several in _AT_LEAST.finditer(rule):
        if not several[1]:
            yield from (_name(one[1] or one[2] or one[3]) for one in re.finditer(_NAME, several[2]))


def _name(reference: str) -> str:
    """Return the name of an alarm, given either its name or its ARN."""
    return reference.rsplit(":alarm:", 1)[-1]
