"""Finds calls in error messages, which often name the address, the software or the protocol of a dependency."""

import re
from collections.abc import Sequence
from itertools import islice

from incident_commander.core.discovery.draft import TopologyDraft
from incident_commander.core.discovery.mentions import find_mentioned_dependencies
from incident_commander.core.telemetry import LogRecord, Topology

from .proxied_calls import add_proxied_calls

MAX_MESSAGES = 2000
"""The maximum number of different messages that are read, newest first."""

_MAX_MESSAGE_LENGTH = 600
_ABOUT_A_CALL = re.compile(
    r"connect|refus|timed? ?out|unreachable|unavailable|upstream|resol|lookup|denied|reset|fail|error|could not",
    re.IGNORECASE,
)
_NUMBERS = re.compile(r"(?<![:.\d])\d+(?![.\d])")


def add_logged_calls(topology: Topology, logs: Sequence[LogRecord]) -> Topology:
    """Return the topology with the calls that proxies' logs and errors show. A server without telemetry is added."""
    draft = TopologyDraft(topology)
    add_proxied_calls(draft, logs)
    messages = {
        (each.service, _NUMBERS.sub("0", each.message[:_MAX_MESSAGE_LENGTH])): each.message[:_MAX_MESSAGE_LENGTH]
        for each in logs
        if each.level in ("WARN", "ERROR", "FATAL") and each.service in draft.services
    }
    for (caller, _), message in islice(reversed(messages.items()), MAX_MESSAGES):
        for callee, reason in (
            find_mentioned_dependencies(draft, caller, message, add=True) if _ABOUT_A_CALL.search(message) else ()
        ):
            draft.add_call(caller, callee, reason)
    return draft.topology()
