"""Decides whether the problems that resources show in their own state have an impact, whatever their type."""

import re
from collections.abc import Iterator
from dataclasses import replace

from incident_commander.core.aws.account import Resource, ResourceProblem
from incident_commander.core.texts.title_limit import choose_fitting_title
from incident_commander.diagnosis.defects.detected import CERTAIN, LATENT, POSSIBLE, PROBABLE, PROVEN, DetectedDefect

from ..blame import Blamed
from ..change_content import find_risky_content
from ..explaining import build_resource_defect, mark_as_response
from ..logged_errors import ANY_ERROR
from ..matching import choose_blamed_service
from ..quoting import quote_aws_report
from ..signatures import Signature
from ..timing import LEAD_SECONDS
from ..view import InspectedAccount

_BROKEN = Signature(
    fault="unknown",
    title="the {noun} of {service} has a problem",
    what="The {label} {problem}{report}",
    fix="{advice}",
)


def broken_resource(account: InspectedAccount) -> Iterator[DetectedDefect]:
    """Report the resources that AWS shows as stopped, impaired, incomplete or otherwise unable to work."""
    for resource in account.state.resources:
        if not resource.is_current or resource.is_missing:
            continue
        for problem in resource.problems:
            if defect := _defect(resource, problem, account):
                yield defect


def _defect(resource: Resource, problem: ResourceProblem, account: InspectedAccount) -> DetectedDefect | None:
    error = account.logged_error([*account.state.users(resource), *account.callers(resource)], ANY_ERROR)
    service = choose_blamed_service(resource, error, account)
    if not service:
        return None
    since = problem.at.timestamp() if problem.at else account.onset
    blamed = _blamed_change(resource, since, account)
    certainty = _certainty(resource, problem, blamed, account)
    has_impact = certainty > LATENT
    is_part_of_incident = has_impact and account.began is not None
    values = {
        "problem": problem.what,
        "report": f" (AWS reports {quote_aws_report(problem.reason)})" if problem.reason else "",
        "advice": problem.fix,
    }
    defect = build_resource_defect(
        _BROKEN.updated({"fault": problem.fault}),
        resource,
        service,
        account,
        since=max(since, account.onset - LEAD_SECONDS) if is_part_of_incident else since,
        signs=[error.clue] if error and has_impact else (),
        blamed=blamed,
        certainty=certainty,
        values=values,
    )
    title = choose_fitting_title(f"the {resource.noun} of {service} {problem.what}", defect.title)
    defect = replace(defect, title=title)
    was_chosen_later = problem.may_be_intended and problem.at and account.first_symptoms.before(since, [service])
    return mark_as_response(defect, account) if was_chosen_later and has_impact else defect


def _blamed_change(resource: Resource, since: float, account: InspectedAccount) -> Blamed | None:
    """Return the latest change to a resource that can break something and was made shortly before a time."""
    for change, _ in account.changes_to([resource], since):
        content = find_risky_content(change)
        if content is None or (content.has_harmless_purpose and not content.is_known_change):
            continue
        edit = content.changed_edits[0] if len(content.changed_edits) == 1 else None
        blamed = Blamed(change, resource, edit)
        if blamed.is_recent_at(since):
            return blamed
    return None


def _certainty(resource: Resource, problem: ResourceProblem, blamed: Blamed | None, account: InspectedAccount) -> float:
    """Return how certain it is that a problem has an impact."""
    if account.began is None:
        is_watched = not account.alerting.isdisjoint(account.state.users(resource))
        return LATENT if problem.may_be_intended and not is_watched else CERTAIN
    if not _is_near_impact(resource, account):
        return LATENT
    if _is_named_by_errors(resource, account):
        return PROVEN
    is_new = blamed is not None or (problem.at is not None and problem.at.timestamp() >= account.onset - LEAD_SECONDS)
    if problem.at is not None and not is_new:  # the service worked for a long time in spite of it
        return LATENT if problem.may_be_intended else POSSIBLE
    if problem.may_be_intended:
        return _certainty_of_chosen_state(resource, account, is_new=is_new)
    if is_new:
        return PROVEN
    return CERTAIN if _affects_most_of_its_kind(resource, account) else PROBABLE


def _certainty_of_chosen_state(resource: Resource, account: InspectedAccount, *, is_new: bool) -> float:
    """Return the same for a state that someone may have chosen. Services stop and replace single instances all day."""
    is_widespread = _affects_most_of_its_kind(resource, account)
    if is_new:
        return PROVEN if is_widespread else POSSIBLE
    return PROBABLE if is_widespread and resource.service in account.alerting else LATENT


def _is_near_impact(resource: Resource, account: InspectedAccount) -> bool:
    """Return whether an alerting service needs a resource, and its users or their callers are affected."""
    users = account.state.users(resource)
    return not account.near.isdisjoint(users) and not account.abnormal.isdisjoint((*users, *account.callers(resource)))


def _is_named_by_errors(resource: Resource, account: InspectedAccount) -> bool:
    if resource.service:  # the name of a service occurs in errors of any cause
        return False
    services = [*account.state.users(resource), *account.callers(resource)]
    return account.logged_error(services, re.compile(re.escape(resource.name))) is not None


def _affects_most_of_its_kind(resource: Resource, account: InspectedAccount) -> bool:
    """Return whether at least half of the resources of this type that its services use have a problem."""
    users = set(account.state.users(resource))
    peers = [each for each in account.current(resource.kind) if not users.isdisjoint(account.state.users(each))]
    return 2 * sum(bool(peer.problems) for peer in peers) >= len(peers)
