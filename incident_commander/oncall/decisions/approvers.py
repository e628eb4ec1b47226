"""Finds somebody who can answer an approval request, if none of the people who are notified of it can."""

from collections.abc import Collection
from datetime import datetime

from incident_commander.core.fixes.approval_options import list_shown_options
from incident_commander.core.record import IncidentRecord

from ..routes.directory import Recipient
from ..routes.routing import Routing
from .fallback import list_on_call_recipients
from .paging_plan import PagingPlan


def find_approvers_to_page(
    record: IncidentRecord, paging: PagingPlan, routing: Routing, notified: Collection[str], now: datetime
) -> list[Recipient]:
    """Return the approvers who must be paged for an incident's approval request.

    The approvers on the incident's own routes are preferred, then those who are on call, and then all the others.

    Args:
        notified: The channels that get the request anyway. If there are none, the incident is muted.
    """
    able = _approvers(record, routing) if paging.may_ask_approvers else []
    if not notified or any(name in notified for each in able for name in each.channels):
        return []
    chains = (routing.chain(each.route, now) for each in paging.routes.values())
    on_routes = {each for chain in chains for step in chain.steps for each in step}
    for preferred in (on_routes, set(list_on_call_recipients(routing, now))):
        if found := [each for each in able if each in preferred]:
            return found
    return able


def _approvers(record: IncidentRecord, routing: Routing) -> list[Recipient]:
    """Return the reachable people who may answer the newest option, which is the one that the message announces.

    Their role must allow the action, and the policy must name them if it names anybody.
    """
    options = list_shown_options(record)
    if not options or (action := options[-1].plan.action) is None:
        return []
    directory, target = routing.directory, action.listed_target
    names = [each.name for each in directory.accounts() if each.has_joined and each.rights.has("approve", [target])]
    if named := options[-1].approvers:
        # Somebody without an account answers in Slack, or with the operator token.
        names = [name for name in named if name in names or directory.account_of(name) is None]
    people = (directory.anybody(name) for name in names)
    return list(dict.fromkeys(each for each in people if each is not None and each.is_reachable))
