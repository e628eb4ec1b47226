"""Reads durations, sizes, shares, counts, log levels and switches from literals, and compares them.

Each kind of amount has one unit. For example, a change from `15 * time.Minute` to `15 * time.Second` is a factor of
1/60.
"""

import re
from typing import Literal, NamedTuple

_SECONDS = {
    "nanosecond": 1e-9,
    "ns": 1e-9,
    "nanos": 1e-9,
    "microsecond": 1e-6,
    "us": 1e-6,
    "µs": 1e-6,
    "micros": 1e-6,
    "millisecond": 1e-3,
    "milliseconds": 1e-3,
    "ms": 1e-3,
    "millis": 1e-3,
    "second": 1.0,
    "s": 1.0,
    "sec": 1.0,
    "minute": 60.0,
    "m": 60.0,
    "min": 60.0,
    "hour": 3600.0,
    "h": 3600.0,
    "hr": 3600.0,
    "day": 86400.0,
    "d": 86400.0,
    "week": 604800.0,
}
_BYTES = {
    "k": 1e3,
    "kb": 1e3,
    "ki": 2**10,
    "kib": 2**10,
    "mb": 1e6,
    "mi": 2**20,
    "mib": 2**20,
    "g": 1e9,
    "gb": 1e9,
    "gi": 2**30,
    "gib": 2**30,
    "ti": 2**40,
    "tb": 1e12,
}
_UNIT = "|".join(sorted((*_SECONDS, *_BYTES), key=len, reverse=True))
LITERAL = re.compile(
    r"(?P<go>(?:(?P<go_n>\d[\d_]*(?:\.\d+)?)\s*\*\s*)?time\.(?P<go_u>Nanosecond|Microsecond|Millisecond|Second|Minute|Hour)"
    r"(?:\s*\*\s*(?P<go_m>\d[\d_]*))?)"
    r"|(?P<java>(?:Duration\.of|TimeUnit\.|ChronoUnit\.)(?P<java_u>Nanos|Millis|Seconds|Minutes|Hours|Days|"
    r"MILLISECONDS|SECONDS|MINUTES|HOURS|DAYS)(?:\((?P<java_n>\d+)\))?)"
    r"|(?P<py>timedelta\(\s*(?P<py_u>milliseconds|seconds|minutes|hours|days)\s*=\s*(?P<py_n>\d+(?:\.\d+)?)\s*\))"
    rf"|(?P<text>\"[^\"]*\"|'[^']*'|`[^`]*`)"
    rf"|(?<![\w.$])(?P<number>-?\d[\d_]*(?:\.\d+)?(?:e\d+)?)\s?(?P<unit>(?i:{_UNIT}))?(?P<percent>%)?(?![\w.])"
    r"|(?<![\w.])(?P<truth>true|false|True|False|on|off|enabled|disabled|yes|no)(?![\w(.])"
)
"""Matches a duration in Go, Java or Python, a string, a number with an optional unit, or a Boolean value."""
_QUANTITY = re.compile(rf"^(-?\d[\d_]*(?:\.\d+)?)\s*({_UNIT})?(%)?$", re.IGNORECASE)
_CRON = re.compile(r"^\s*([\d*/,-]+)\s+([\d*/,-]+)\s+([\d*/,-]+)\s+([\d*/,A-Z-]+)\s+([\d*/,A-Z-]+)\s*$")
_WITH_SUFFIX_M = re.compile(r"[\"']?(\d+)m[\"']?")
_TRUE = frozenset(("true", "on", "enabled", "yes"))
_FALSE = frozenset(("false", "off", "disabled", "no"))
_LOG_LEVELS = {
    "off": 0,
    "fatal": 1,
    "error": 2,
    "warning": 3,
    "warn": 3,
    "info": 4,
    "debug": 5,
    "trace": 6,
    "verbose": 6,
    "all": 7,
    "none": 0,
    "ddl": 3,
    "mod": 4,
}
_DISPLAY_UNITS = ("h", "min", "s", "ms")
_CPU_WORDS = frozenset(("cpu", "cores"))
_CORES_PER_MILLICORE = 1e-3

_MIN_RUNS_PER_DAY = 1e-3
"""A lower bound on the frequency of a cron schedule, which keeps its interval finite."""
_FACTOR_PER_LEVEL = 4.0
"""The factor that one log level, or switching something on, counts as. It is large enough to get the full weight."""
_FACTOR_FROM_ZERO = 100.0
"""The factor that a change from zero or a negative number counts as, because it has no meaningful ratio."""


class Amount(NamedTuple):
    """The value of a literal. A `time` is in seconds, and a `truth` is 0 or 1."""

    kind: Literal["time", "bytes", "share", "count", "level", "truth"]
    size: float


def parse_amount(text: str) -> Amount | None:
    """Return the amount that a literal stands for, or None if it is not an amount."""
    literal = text.strip().strip("\"'`").strip()
    for read in (_cron_interval, _keyword, _duration_in_code, _quantity):
        amount = read(literal)
        if amount is not None:
            return amount
    return None


def compute_change_factor(old: str | None, new: str | None, words: frozenset[str]) -> float | None:
    """Return the new value divided by the old one, or None unless both are amounts of the same kind.

    Args:
        words: The words that describe the setting. They decide what the suffix `m` means.
    """
    if old is None or new is None:
        return None
    before = parse_amount(old)
    after = parse_amount(new)
    if before is None or after is None:
        return None
    # The suffix `m` means minutes, unless the setting is about CPUs or the other value is an amount of memory.
    if words & _CPU_WORDS:
        unit = Amount("count", _CORES_PER_MILLICORE)
    elif "bytes" in (before.kind, after.kind):
        unit = Amount("bytes", _BYTES["mb"])
    else:
        return _ratio(before, after)
    return _ratio(_with_suffix_m(old, unit) or before, _with_suffix_m(new, unit) or after)


def format_literal_value(value: str) -> str:
    """Format a value for display, for example `15 * time.Minute` as `15 min`."""
    amount = parse_amount(value)
    if amount is None or amount.kind != "time" or _CRON.match(value.strip("\"' ")):
        return value
    for unit in _DISPLAY_UNITS:
        if amount.size >= _SECONDS[unit]:
            return f"{amount.size / _SECONDS[unit]:.4g} {unit}"
    return value


def _cron_interval(literal: str) -> Amount | None:
    """Return the mean time between the runs of a cron schedule. The month is ignored."""
    schedule = _CRON.match(literal)
    if schedule is None:
        return None
    minute, hour, day, _month, weekday = schedule.groups()
    runs_per_month = _cron_matches(minute, 60) * _cron_matches(hour, 24) * _cron_matches(day, 30)
    runs_per_day = runs_per_month / 30 * _cron_matches(weekday, 7) / 7
    return Amount("time", _SECONDS["day"] / max(runs_per_day, _MIN_RUNS_PER_DAY))


def _cron_matches(field: str, possible_values: int) -> int:
    """Return how many of its possible values a cron field matches."""
    count = 0
    for part in field.split(","):
        span, _, step = part.partition("/")
        width = _cron_span_width(span, possible_values)
        has_step = step.isdigit() and int(step) > 0
        count += max(1, width // int(step)) if has_step else width
    return max(1, count)


def _cron_span_width(span: str, possible_values: int) -> int:
    if span == "*":
        return possible_values
    first, _, last = span.partition("-")
    if first.isdigit() and last.isdigit():
        return int(last) - int(first) + 1
    return 1


def _keyword(literal: str) -> Amount | None:
    word = literal.lower()
    if word in _TRUE:
        return Amount("truth", 1.0)
    if word in _FALSE:
        return Amount("truth", 0.0)
    if word in _LOG_LEVELS:
        return Amount("level", float(_LOG_LEVELS[word]))
    return None


def _duration_in_code(literal: str) -> Amount | None:
    """Read a duration such as `5 * time.Second`, `Duration.ofSeconds(5)` or `timedelta(seconds=5)`."""
    match = LITERAL.fullmatch(literal)
    if match is None:
        return None
    if match["go"]:
        count = _number(match["go_n"] or "1") * _number(match["go_m"] or "1")
        return _duration(count, match["go_u"])
    if match["java"]:
        return _duration(_number(match["java_n"] or "1"), match["java_u"])
    if match["py"]:
        return _duration(_number(match["py_n"]), match["py_u"])
    return None


def _duration(count: float, unit: str) -> Amount:
    unit = unit.lower()
    if unit not in _SECONDS:
        unit = unit.removesuffix("s")
    return Amount("time", count * _SECONDS[unit])


def _quantity(literal: str) -> Amount | None:
    """Read a number with an optional unit, such as `30s`, `512Mi` or `80%`."""
    match = _QUANTITY.match(literal)
    if match is None:
        return None
    digits, written_unit, percent_sign = match.groups(default="")
    number = _number(digits)
    unit = "mb" if written_unit == "M" else written_unit.lower()
    if unit in _SECONDS:
        return Amount("time", number * _SECONDS[unit])
    if unit in _BYTES:
        return Amount("bytes", number * _BYTES[unit])
    if percent_sign:
        return Amount("share", number / 100)
    return Amount("count", number)


def _number(digits: str) -> float:
    return float(digits.replace("_", ""))


def _with_suffix_m(literal: str, unit: Amount) -> Amount | None:
    """Read a literal such as `200m` as a multiple of `unit`. Return None if it has another form."""
    match = _WITH_SUFFIX_M.fullmatch(literal)
    return Amount(unit.kind, int(match[1]) * unit.size) if match else None


def _ratio(before: Amount, after: Amount) -> float | None:
    are_plain_numbers = {before.kind, after.kind} <= {"count", "share"}
    if before.kind != after.kind and not are_plain_numbers:
        return None
    if before.kind in ("level", "truth"):
        return float(_FACTOR_PER_LEVEL ** (after.size - before.size))
    if before.size > 0 and after.size > 0:
        return after.size / before.size
    if before.size == after.size:
        return None
    return _FACTOR_FROM_ZERO if after.size > before.size else 1 / _FACTOR_FROM_ZERO
