"""Tells a person whether they may answer an approval request, and who can."""

from collections.abc import Sequence
from dataclasses import dataclass

from incident_commander.core.access import Operator
from incident_commander.core.access.accounts import Accounts
from incident_commander.core.base import Digest, IncidentId
from incident_commander.core.fixes.approval_options import list_shown_options
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import UnknownIncident

MAX_NAMED_APPROVERS = 5
"""The most approvers that a sentence names."""


@dataclass(frozen=True, slots=True)
class Approvers:
    """Those who can answer the approval request for a plan, and whether the person who asked is one of them."""

    plan: Digest
    names: Sequence[str]
    may_answer: bool

    @property
    def advice(self) -> str:
        """A sentence that says whom to ask."""
        return describe_approvers(self.names)


async def list_option_approvers(accounts: Accounts, who: Operator, incident_id: IncidentId) -> tuple[Approvers, ...]:
    """Return who can answer each option of an incident's open approval request.

    The result is empty if there is no request, or if `who` must not see the names because they are not signed in or may
    not read the incident.
    """
    if not who.name or not incident_id.isprintable():
        return ()
    try:
        async with accounts.database.read(urgent=True) as unit:
            incident = await unit.incidents.get(incident_id)
            if incident.status != "awaiting_approval" or not who.rights.has("read", incident.established_services):
                return ()
            record = IncidentRecord(incident, await unit.ledger.of_incident(incident_id))
    except UnknownIncident:
        return ()
    found: list[Approvers] = []
    for option in list_shown_options(record):
        if targets := option.plan.listed_targets:
            is_written = option.plan.written_fix is not None
            names = await list_fix_approvers(accounts, targets, option.approvers, is_written=is_written)
            may_read = not is_written or who.may_review_written_fixes
            may_answer = may_read and may_approve(who, targets, option.approvers)
            found.append(Approvers(option.plan.digest, names, may_answer))
    return tuple(found)


async def list_fix_approvers(
    accounts: Accounts, services: Sequence[str], named_by_policy: Sequence[str], *, is_written: bool = False
) -> list[str]:
    """Return the names of those who can approve an action on every one of some services."""
    lists = [await accounts.approvers(service, named_by_policy, is_written=is_written) for service in services]
    return [name for name in lists[0] if all(name in names for names in lists)]


def may_approve(who: Operator, services: Sequence[str], named_by_policy: Sequence[str]) -> bool:
    """Return whether a person has the role for each service, and is among the policy's approvers if it names any."""
    has_role = all(who.rights.has("approve", [service]) for service in services)
    return has_role and (not named_by_policy or who.name in named_by_policy)


def describe_approvers(names: Sequence[str]) -> str:
    """Return a sentence that names the approvers, or that says what to do if there are none."""
    if not names:
        return "Nobody with an account can approve, so ask an admin."
    if len(names) > MAX_NAMED_APPROVERS:
        return f"Ask {', '.join(names[:MAX_NAMED_APPROVERS])} or another approver."
    *others, last = names
    return f"Ask {', '.join(others)} or {last}." if others else f"Ask {last}."
