"""Finds the services that a message names by their address, software, protocol or name."""

import re
from collections.abc import Iterator

from ..base import ServiceName
from .draft import Draft
from .programs import program, programs_in, protocols_in

_HOST = r"(?:\d{1,3}(?:\.\d{1,3}){3}|[a-z][\w.-]*)"
_ADDRESS = re.compile(
    rf"(?<![\w.-])(?:[a-z][a-z0-9+]{{1,15}}://[\w.-]+(?::\d{{2,5}})?|{_HOST}(?::\d{{2,5}}\b(?!:\d)|(?=\[[\d.]+\]:\d)))",
    re.IGNORECASE,
)
_PORT = re.compile(r"""["'\[(]([\w.-]+)["'\])][^"']{0,24}?(?:port[ =]|:)(\d{2,5})\b""")
"""Matches an address whose port stands apart, as in `server at "db1" (10.0.0.5), port 5432` or `mx[10.0.0.6]:25`."""
_OF_REQUEST = re.compile(
    r"""\b(?:client|referr?er|host|request)[:=]? (?:"[^"]*"|[\d.:]+)|(?<![\w/:])(?:/[\w.@%-]+){2,}"""
)
"""Matches file paths, and the parts of a line that describe the incoming request rather than a dependency."""
_AFFIXES = re.compile(r"\b(?:py|aio|async|tx|io|lib)(?=[a-z]{2,})|(?<=[a-z]{4})(?:server|client|api)\b")
"""Matches what libraries add to the name of a program, as in `pymysql` and `etcdserver`."""


def dependencies_in(draft: Draft, caller: ServiceName, message: str, *, add: bool) -> Iterator[tuple[ServiceName, str]]:
    """Yield the possible dependencies that a service's message names, most exact first, each with the reason.

    A reason quotes only the name, because a message may hold secrets.

    Args:
        add: Whether an unknown server on the default port of well-known software is added to the draft.
    """
    for callee, reason in _named(draft, caller, _OF_REQUEST.sub(" ", message), add):
        if callee and callee != caller and _may_call(draft, caller, callee):
            yield callee, reason


def _named(draft: Draft, caller: ServiceName, message: str, add: bool) -> Iterator[tuple[ServiceName | None, str]]:
    for address in (*_ADDRESS.findall(message), *(":".join(each) for each in _PORT.findall(message))):
        reason = f"An error in its log names the address {address}."
        yield draft.service_at(address, reason if add else ""), reason
    for key in programs_in(_AFFIXES.sub("", message)):
        yield draft.server_for(key, caller), f"An error in its log names {key}."
    for protocol, word in protocols_in(message):
        if protocol not in program(draft.services[caller].program).offers:
            yield draft.offering(protocol, caller), f'An error in its log contains "{word}".'
    for word in re.findall(r"[\w-]{3,}", message):
        # A logger or a database user is often named after the application, so such a word is no dependency.
        if (name := draft.named(word)) and not caller.startswith(word):
            yield name, f"An error in its log names {name}."


def _may_call(draft: Draft, caller: ServiceName, callee: ServiceName) -> bool:
    """Rule out a server that merely names its clients, and an application that names its own public address."""
    if (caller, callee) in draft.calls:
        return True
    own, other = draft.services[caller], draft.services[callee]
    is_used = not {*program(own.program).uses}.isdisjoint(program(other.program).offers)
    if own.kind in ("database", "cache", "queue") and not is_used:
        return False
    return (own.kind == "edge" or other.kind != "edge") and not draft.depends_on(callee, caller)
