"""The checklist that a person sees after accepting an invitation: how long they stay signed in, and who may approve."""

from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

from incident_commander.core.access import Operator
from incident_commander.core.access.holders import list_approvers
from incident_commander.core.access.identity import SHORT_SESSION, Identity
from incident_commander.core.base import Value
from incident_commander.core.ports import Policy
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.fixes.policy.irreversible import PersonForIrreversible
from incident_commander.fixes.policy.policy import FilePolicy
from incident_commander.incidents.fixing.approvers import MAX_NAMED_APPROVERS, describe_approvers


class ViewerReadiness(Value):
    """What the checklist says about the viewer's session and about their right to approve.

    Attributes:
        signed_in_until: When the session expires. It is empty if a proxy signs the viewer in.
        stays_signed_in: Whether the session outlasts the browser, or the viewer has no choice about that.
        approval: Whether the viewer may approve fixes, and whom to ask if not.
        has_approver: Whether the viewer or somebody else can approve.
    """

    signed_in_until: str = ""
    stays_signed_in: bool = False
    approval: str = ""
    has_approver: bool = False


async def check_account_readiness(identity: Identity, policy: Policy, who: Operator) -> ViewerReadiness:
    """Return the checklist's facts for a person who is signed in with their own account."""
    async with identity.accounts.database.read() as unit:
        session = await unit.accounts.credential(who.proof, datetime.now(UTC))
    life = session.expires_at - session.created_at if session else timedelta.max
    named, is_open = list_policy_approvers(policy)
    if who.rights.has_somewhere("approve") and (is_open or who.name in named):
        able, approval = [who.name], _own_right(who, has_named_approvers=bool(named))
    else:
        able = await _approvers(identity, who, () if is_open else named)
        approval = f"You cannot approve fixes. {describe_approvers(able)}"
    return ViewerReadiness(
        signed_in_until=format_local_time(session.expires_at, "%d %b %H:%M") if session else "",
        stays_signed_in=life > SHORT_SESSION,
        approval=approval,
        has_approver=bool(able),
    )


def _own_right(who: Operator, *, has_named_approvers: bool) -> str:
    services = who.rights.within("approve")
    right = (
        "You can approve fixes for "
        f"{'all services' if services is None else format_shortened_list(services, MAX_NAMED_APPROVERS)}."
    )
    return f"{right} The policy may reserve some fixes for other people." if has_named_approvers else right


async def _approvers(identity: Identity, who: Operator, named_by_policy: Sequence[str]) -> list[str]:
    """Name those who can approve for the services of `who`, or for all services if `who` is not limited to some."""
    accounts = identity.accounts
    async with accounts.database.read() as unit:
        everybody = await unit.accounts.all()
    services = who.rights.within("respond") or ("",)
    lists = (
        list_approvers(everybody, each, named_by_policy, accounts.teams, accounts.group_roles) for each in services
    )
    return sorted({name for names in lists for name in names})


def list_policy_approvers(policy: Policy) -> tuple[list[str], bool]:
    """Return everybody whom the policy names as an approver, and whether it also lets others approve some plans."""
    if isinstance(policy, PersonForIrreversible):
        return list_policy_approvers(policy.wrapped)
    if not isinstance(policy, FilePolicy):
        return [], True
    lists = [rule.approvers or policy.approvers for rule in policy.granting_rules]
    return sorted({name for names in lists for name in names or ()}), not lists or None in lists
