"""Finds calls in error messages, which often name the address, the software or the protocol of a dependency."""

import re
from collections.abc import Iterable, Iterator
from itertools import islice

from ...domain.base import ServiceName
from ...domain.telemetry import LogRecord, Topology
from .draft import Draft
from .programs import program, programs_in, protocols_in

MOST_MESSAGES = 2000
"""The maximum number of different messages that are read, newest first."""

_LONGEST = 600
_ADDRESS = re.compile(
    r"(?<![\w.-])(?:[a-z][a-z0-9+]{1,15}://[\w.-]+(?::\d{2,5})?|[\w.-]+(?::\d{2,5}\b|(?=\[[\d.]+\]:\d)))", re.IGNORECASE
)
_PORT = re.compile(r"""["'\[(]([\w.-]+)["'\])][^"']{0,24}?(?:port[ =]|:)(\d{2,5})\b""")
"""Matches an address whose port stands apart, as in `server at "db1" (10.0.0.5), port 5432` or `mx[10.0.0.6]:25`."""
_ABOUT_A_CALL = re.compile(
    r"connect|refus|timed? ?out|unreachable|unavailable|upstream|resol|lookup|denied|reset|fail|error|could not",
    re.IGNORECASE,
)
_NUMBERS = re.compile(r"(?<![:.\d])\d+(?![.\d])")


def with_logged_calls(topology: Topology, logs: Iterable[LogRecord]) -> Topology:
    """Return the topology with the calls that warnings and errors show. A server without telemetry is added too."""
    draft = Draft(topology)
    messages = {
        (each.service, _NUMBERS.sub("0", each.message[:_LONGEST])): each.message[:_LONGEST]
        for each in logs
        if each.level in ("WARN", "ERROR", "FATAL") and each.service in draft.services
    }
    for (caller, _), message in islice(reversed(messages.items()), MOST_MESSAGES):
        for callee, reason in _named(draft, caller, message) if _ABOUT_A_CALL.search(message) else ():
            if callee and _may_call(draft, caller, callee):
                draft.add_call(caller, callee, reason)
    return draft.topology()


def _named(draft: Draft, caller: ServiceName, message: str) -> Iterator[tuple[ServiceName | None, str]]:
    """Yield the services that a message names. A reason quotes only the name, because a message may hold secrets."""
    addresses = [*_ADDRESS.findall(message), *(":".join(each) for each in _PORT.findall(message))]
    for address in addresses:
        reason = f"An error in its log names the address {address}."
        yield draft.service_at(address, reason), reason
    for key in programs_in(message):
        yield draft.server_for(key, caller), f"An error in its log names {key}."
    for protocol, word in protocols_in(message):
        if protocol not in program(draft.services[caller].program).offers:
            yield draft.offering(protocol, caller), f'An error in its log contains "{word}".'
    for word in re.findall(r"[\w-]{3,}", message):
        if word in draft.services and not draft.services[word].program:
            yield word, f"An error in its log names {word}."


def _may_call(draft: Draft, caller: ServiceName, callee: ServiceName) -> bool:
    """Rule out a server that merely names its clients, and an application that names its own public address."""
    own, other = draft.services[caller], draft.services[callee]
    if own.kind in ("database", "cache", "queue") and {*program(own.program).uses}.isdisjoint(
        program(other.program).offers
    ):
        return False
    return (own.kind == "edge" or other.kind != "edge") and not draft.depends_on(callee, caller)
