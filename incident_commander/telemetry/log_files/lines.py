"""Splits a log line into its time, its program and its text, and finds its level."""

import re
from typing import NamedTuple

from ..fields import pick, seconds, text
from ..log_parsing.errors import errors_in
from ..log_parsing.field_names import LOG_TIMES, MESSAGES
from ..log_parsing.levels import Level, level_in, level_of, stated_level
from ..log_parsing.records import fields_in, flat
from ..log_parsing.search_words import PATTERN
from .timestamps import timestamp_in

LONGEST_ENTRY = 65_536  # characters in a line, and in an entry of several lines
COMPLAINTS = frozenset(("WARN", "ERROR", "FATAL"))
_NOISE = re.compile(r"\x1b\[[\d;]{0,20}m|[\x00\ufeff]+")
_STREAM = re.compile(r" std(?:out|err) [FP](?: |$)")
_SYSLOG = re.compile(r" [a-z\d][\w.-]* ([\w./@()-]+)(?:\[\d+\])?: ?")
_SYSLOG_5424 = re.compile(r" \S+ (\S+) \S+ \S+ (?:-|(?:\[[^\]]*\])+) ?")
_STATUS = re.compile(  # in the common log format, and in the formats of HAProxy and Squid
    r'"(?:[A-Z]{3,10} [^"]*+|-)" (\d{3})\b| (?:-?\d+/){4}\+?\d+ (-1|\d{3}) | (?:TCP|UDP|NONE)\w*/(\d{3}) '
)
_MARKER = re.compile(r"\[\w*:(crit|alert|emerg|trace)\d?\]|(ALERT|EMERG):")  # Apache and PHP-FPM
_ROUTINE = re.compile(r"(?<!: )\binfo\b|\bnotice\b")  # Dovecot and BIND also log failures after `: info`
_TROUBLE = re.compile(  # searching text in lower case is several times faster than ignoring case
    PATTERN.removeprefix("(?i)") + r"|status=(?:deferred|bounced)|reject: | is down\b|no server available"
    r"|signal (?:6|9|11)\b|/\d+ \d+ s[cq] \d|^# "  # a crash, a failed TCP session in HAProxy, and Redis's warning
)


class Line(NamedTuple):
    """A line without its header. `at` (in Unix seconds) and `stated` are None if it has no time or no level there."""

    at: float | None
    text: str
    program: str = ""
    stated: Level | None = None


def parse(line: str, near: float) -> Line:
    """Parse a line in any format. `near` is the end of the window in Unix seconds."""
    line = (line if line.isprintable() else _NOISE.sub("", line))[:LONGEST_ENTRY].rstrip()
    if line.startswith("{") and (fields := fields_in(line)):
        named = dict(flat(fields))
        values = (named[name] for name in (*LOG_TIMES, "time_local", "time_iso8601", "t.$date") if name in named)
        at = next(filter(None, ((timestamp_in(text(each), near) or (seconds(each),))[0] for each in values)), None)
        is_docker = "stream" in fields and "log" in fields
        return parse(text(fields["log"]), near)._replace(at=at) if is_docker else Line(at, line)
    at, found = timestamp_in(line, near) or (None, None)
    if found is None or found["lead"].endswith(("=", '"', '":')):  # logfmt is parsed later
        return Line(at, line)
    lead, rest, stated = found["lead"], line[found.end() :], None
    if (stream := _STREAM.match(rest)) and not _STREAM.search(rest, stream.end()):  # the CRI format
        return parse(rest[stream.end() :], near)._replace(at=at)
    if priority := re.fullmatch(r"<(\d+)>(1 )?", lead):
        stated = stated_level({"PRIORITY": int(priority[1]) % 8})
    is_syslog = priority or found[0][0].isalpha() or ":" in (found["zone"] or "")
    if is_syslog and (header := (_SYSLOG_5424 if priority and priority[2] else _SYSLOG).match(rest)):
        return Line(at, rest[header.end() :], header[1], stated)
    kept = "" if re.fullmatch(r"[IWEF]|<.*|\d+:[MSCX] ", lead) else lead.removesuffix("[")
    return Line(at, kept + rest.lstrip("]:|, \t").removeprefix("- "), "", level_of(lead) if lead.isalpha() else stated)


def level(line: Line) -> Level:
    """Return a line's level. A routine priority does not settle it, because syslog gives one to any output."""
    if line.stated and (line.stated in COMPLAINTS or not line.program):
        return line.stated
    said, status, stated = line.text[:1000], "", None
    if fields := fields_in(line.text):
        named = dict(flat(fields))
        stated = stated_level(named) or ("ERROR" if any(errors_in(named)) else None)
        said, status = (
            text(pick(named, MESSAGES))[:1000],
            text(pick(named, ("status", "status_code", "res.statusCode"))),
        )
    elif request := _STATUS.search(said):  # words in a URL or a user agent say nothing about the outcome
        status, stated = request[request.lastindex or 0], "WARN" if re.search("DENIED| -1 ", request[0]) else "INFO"
    elif marker := _MARKER.match(said):
        stated = level_of(marker[1] or marker[2])
    found = "ERROR" if len(status) == 3 and "500" <= status <= "599" else stated or level_in(said)
    if stated or found != "INFO" or _ROUTINE.search(said[:160].lower()):
        return found
    return "WARN" if _TROUBLE.search(said.lower()) else "INFO"
