"""Finds somebody who can answer an approval request, if none of the people who are notified of it can."""

from collections.abc import Collection, Sequence
from dataclasses import replace
from datetime import datetime

from incident_commander.core.fixes.approval_options import list_shown_options
from incident_commander.core.oncall.notification import NotifiedState
from incident_commander.core.record import IncidentRecord

from ..routes.directory import Recipient, list_channels
from ..routes.routing import Routing
from .addressing import Envelope, split_envelopes
from .fallback import list_on_call_recipients
from .paging_plan import PagingPlan


def find_approvers_to_page(
    record: IncidentRecord, paging: PagingPlan, routing: Routing, notified: Collection[str], now: datetime
) -> list[Recipient]:
    """Return the approvers who must be paged for an incident's approval request.

    The approvers on the incident's own routes are preferred, then those who are on call, and then all the others.
    One who is away is paged only while they are on call, or if all of them are away.

    Args:
        notified: The channels that get the request anyway. If there are none, the incident is muted.
    """
    able = _approvers(record, routing) if paging.may_ask_approvers else []
    if not notified or any(name in notified for name in list_channels(able)):
        return []
    on_routes: set[Recipient] = set()
    for routed in paging.routes.values():
        on_routes.update(routing.chain(routed.route, now).recipients)
    for preferred in (on_routes, set(list_on_call_recipients(routing, now))):
        if approvers := [approver for approver in able if approver in preferred]:
            return approvers
    return [approver for approver in able if not routing.is_away(approver.name, now)] or able


def name_approvers_to_others(
    addressed: Sequence[Envelope], record: IncidentRecord, routing: Routing, before: NotifiedState | None
) -> list[Envelope]:
    """Give the people who may not approve a request a separate message, which names the notified people who may."""
    able = _approvers(record, routing) if record.incident.status == "awaiting_approval" else []
    notified = {*list_channels(addressed), *(before.channels if before else ())}
    asked = tuple(person.name for person in able if any(name in notified for name in person.channels))
    if not asked:
        return list(addressed)
    # Somebody without an account may answer in Slack, or with the operator token.
    unable = {
        name
        for name in set(list_channels(addressed)).difference(list_channels(able))
        if routing.directory.account_of(routing.channels[name].person)
    }
    return [
        replace(envelope, approvers=envelope.approvers or asked) if unable & envelope.channels.keys() else envelope
        for envelope in split_envelopes(addressed, unable)
    ]


def _approvers(record: IncidentRecord, routing: Routing) -> list[Recipient]:
    """Return the reachable people who may answer the newest option, which is the one that the message announces.

    Their role must allow the action, and the policy must name them if it names anybody. For a written fix, their
    role must also let them read all services.
    """
    options = list_shown_options(record)
    if not options or not (targets := options[-1].plan.listed_targets):
        return []
    directory = routing.directory
    names = [
        account.name
        for account in directory.accounts()
        if account.has_joined
        and all(account.rights.has("approve", [target]) for target in targets)
        and (options[-1].plan.written_fix is None or account.rights.has("read"))
    ]
    if named := options[-1].approvers:
        # Somebody without an account answers in Slack, or with the operator token.
        names = [name for name in named if name in names or directory.account_of(name) is None]
    people = (directory.anybody(name) for name in names)
    return list(dict.fromkeys(person for person in people if person is not None and person.is_reachable))
