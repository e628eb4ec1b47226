"""Adds the calls that follow from how software is usually deployed, where only one reading is possible."""

from ...domain.base import ServiceName
from ...domain.telemetry import Topology
from .draft import Draft
from .programs import program, programs_in

MOST_SERVICES = 25
"""The maximum size of a system in which calls are assumed. In a larger one, being the only database says little."""


def with_assumed_calls(topology: Topology) -> Topology:
    """Return a partly discovered topology with kinds that follow from names, and with the calls that are usual.

    Nothing is assumed about a caller whose calls a person or a source has stated.
    """
    if not topology.inferred:
        return topology
    draft = Draft(topology)
    for name in draft.services:
        draft.set_program(name, next(programs_in(name), ""), "Its name is that of well-known software.")
    if len(draft.services) > MOST_SERVICES:
        return draft.topology()
    stated = {caller for caller, _ in topology.established().calls}
    callers = [name for name in draft.services if name not in stated]
    for name in callers:
        _add_needs(draft, name)
    return draft.topology()


def _add_needs(draft: Draft, caller: ServiceName) -> None:
    key = draft.services[caller].program
    for protocol in program(key).uses:
        if callee := draft.offering(protocol, caller):
            reason = f"{key} normally needs a server such as {callee}, and there is no other."
            draft.add_call(caller, callee, reason, assumed=True)
