"""Finds the resources that match a signature of `signatures.toml`."""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime

from ...domain.account import Resource
from ...domain.base import ServiceName
from ...domain.findings import Cure
from ..clues import Clue
from ..defects.finding import LATENT, POSSIBLE, PROBABLE, PROVEN, Finding
from ..words import amount, quoted
from .blame import RECENT_SECONDS, Blamed, blamed_for_state
from .explaining import as_response, finding_of
from .signatures import Reach, Signature
from .view import DETAIL, LAG_SECONDS, LEAD_SECONDS, Account, Logged

ANY_ERROR = re.compile(r"\w*(?:Error|Exception)\b|(?i:fatal|panic|failed|error)")
_LONGEST_QUOTE = 320
_GROWN = 1.5
_DRAINS_SECONDS = 120.0
"""How long the metrics of a resource may still show work after it was switched off."""
_RECONNECTS_SECONDS = 120.0
"""A client that still fails this long after a failover is not going to reconnect by itself."""


def matches(every: Iterable[Signature], account: Account) -> Iterator[Finding]:
    """Yield the findings for some signatures. A resource has at most one for each kind of fault."""
    found: set[tuple[str, str]] = set()
    for signature in every:
        for resource in account.current(*signature.kinds):
            named = (*resource.settings, *(each.name for each in resource.measures)) if signature.parts else ()
            parts = dict.fromkeys(name.rpartition(".")[0] for name in named if "." in name) if signature.parts else [""]
            for part in parts if (resource.id, signature.fault) not in found else ():
                if finding := _match(signature, resource, part, account):
                    found |= {(resource.id, signature.fault)} if finding.certainty > LATENT else set()
                    yield finding


def blamed_service(resource: Resource, logged: Logged | None, account: Account) -> ServiceName | None:
    """Return the service of a resource. Of those that share it, return the one that is most clearly affected."""
    users = account.state.users(resource)
    idle = {each.service for each in account.state.using(resource) if each.value("desiredCount") == "0"}
    ranked = sorted(users, key=lambda n: (not logged or n != logged.service, n not in account.alerting, n in idle))
    return next(iter(ranked), None)


@dataclass(frozen=True, slots=True)
class _Evidence:
    """What shows that a resource matches a signature.

    Attributes:
        impact: The log lines and metrics that show the defect's impact.
        levels: The metrics that have reached a limit, and `limits` the placeholders for the first of them.
        is_new: Whether the resource itself dates the defect to the time of the problem.
    """

    said: Clue | None
    logged: Logged | None
    impact: list[Clue]
    levels: list[Clue]
    limits: dict[str, str]
    since: float
    is_new: bool


def _match(signature: Signature, resource: Resource, part: str, account: Account) -> Finding | None:
    seen = _evidence(signature, resource, part, account)
    if seen is None or not (service := blamed_service(resource, seen.logged, account)):
        return None
    nearby = _nearby(signature, resource, account)
    blamed = blamed_for_state(
        signature, nearby if signature.raised else account.parts_of(resource), seen.since, account
    )
    if not _has_what_it_needs(signature, resource, seen, blamed):
        return None
    certainty, since = _certainty(signature, service, seen, blamed, account)
    caller = seen.logged.service if seen.logged else "its callers"
    values = {"part": part, "said": seen.said.what if seen.said else "", "caller": caller, **seen.limits}
    error = account.logged([service], ANY_ERROR) if signature.is_symptom and not seen.logged else None
    grown = next(_grown(nearby, account), None) if signature.fault == "connection_pool_exhaustion" else None
    found = finding_of(
        signature, resource, service, account,
        since=since, signs=(*seen.impact, *([error.clue] if error else ()), *seen.levels), blamed=blamed,
        certainty=certainty, values=values, reason=grown[1] if grown and not blamed else "",
    )  # fmt: skip
    cures = (*found.cures, *_cures_of_callers(signature, seen.logged, grown, account))
    return _unless_response(replace(found, cures=cures), signature, resource, account)


def _evidence(signature: Signature, resource: Resource, part: str, account: Account) -> _Evidence | None:
    """Return what shows a defect, or None if the resource does not meet the signature's conditions."""
    if not all(pattern.fullmatch(account.value(resource, name, part)) for name, pattern in signature.when.items()):
        return None
    reached = [found for each in signature.reaches if (found := _reached(each, resource, part, account))]
    said = _said(signature, resource, account)
    if len(reached) < len(signature.reaches) or (signature.says and not said):
        return None
    logged = _logged(signature, resource, account)
    impact, levels = _impact(signature, resource, part, logged, account), [clue for clue, _ in reached]
    times = [each.at for each in (*impact, said, *levels) if each and each.at is not None]
    dated = _recent_date(signature, resource, account)
    times += dated
    since = min((at for at in times if at >= account.onset - LEAD_SECONDS), default=min(times, default=account.onset))
    return _Evidence(said, logged, impact, levels, reached[0][1] if reached else {}, since, bool(dated))


def _impact(signature: Signature, resource: Resource, part: str, logged: Logged | None, account: Account) -> list[Clue]:
    must_be_new = signature.is_bare or account.began is not None
    moved = [account.rise(resource, name, part, must_be_new=must_be_new) for name in signature.rises]
    moved += [account.stop(resource, name, part) for name in signature.stops]
    return [*([logged.clue] if logged else ()), *filter(None, moved)]


def _recent_date(signature: Signature, resource: Resource, account: Account) -> list[float]:
    dated = _time(account.value(resource, signature.dated)) if signature.dated else None
    return [dated] if dated is not None and account.onset - LEAD_SECONDS <= dated <= account.now else []


def _nearby(signature: Signature, resource: Resource, account: Account) -> list[Resource]:
    callers = account.callers(resource) if signature.logged_by != "own" else []
    return [*account.parts_of(resource), *(each for each in account.state.resources if each.service in callers)]


def _has_what_it_needs(signature: Signature, resource: Resource, seen: _Evidence, blamed: Blamed | None) -> bool:
    """Return whether a match is worth at least a side note."""
    if (signature.is_bare or signature.needs != "nothing") and signature.has_signs and not seen.impact:
        return False
    if signature.needs == "change" and not (blamed and seen.since - blamed.change.at.timestamp() <= RECENT_SECONDS):
        return False
    last_said = max((each.at.timestamp() for each in resource.reports if each.at), default=0.0)
    return not (signature.restarts_caller and seen.logged and seen.logged.until < last_said + _RECONNECTS_SECONDS)


def _certainty(
    signature: Signature, service: ServiceName, seen: _Evidence, blamed: Blamed | None, account: Account
) -> tuple[float, float]:
    """Return how certain it is that a defect has an impact, and when the defect began."""
    if not _has_impact(signature, seen, blamed, account):
        return LATENT, seen.since
    if blamed:
        return PROVEN, seen.since
    if account.began is not None and seen.since < account.onset - LEAD_SECONDS:  # it was like this long before
        return (PROBABLE, account.onset) if service in account.alerting else (LATENT, seen.since)
    is_late = signature.is_symptom and seen.since > account.onset + 2 * LAG_SECONDS
    if seen.said and (seen.said.strength < 1 or is_late):
        return POSSIBLE if service in account.abnormal else LATENT, seen.since
    return PROVEN, seen.since


def _has_impact(signature: Signature, seen: _Evidence, blamed: Blamed | None, account: Account) -> bool:
    is_prompt = blamed is not None and abs(account.onset - blamed.change.at.timestamp()) <= RECENT_SECONDS
    return bool(seen.impact) or (not signature.is_bare and (not signature.has_signs or is_prompt or seen.is_new))


def _cures_of_callers(
    signature: Signature, logged: Logged | None, grown: tuple[Resource, str] | None, account: Account
) -> Iterator[Cure]:
    if grown and grown[0].kind == "lambda_function":
        yield Cure(action="rate_limit", resource=grown[0].id)
    if signature.restarts_caller and logged:
        stuck = (each for each in account.state.of("ecs_service") if each.service == logged.service)
        yield from (Cure(action="restart", resource=each.id) for each in stuck)


def _unless_response(found: Finding, signature: Signature, resource: Resource, account: Account) -> Finding:
    """Return a finding as a side note if its resource was switched off clearly after the first symptoms.

    Until CloudTrail reports the call, only the resource's metrics show that it still worked when the problem began.
    """
    change = found.change
    if change and found.resource and account.is_response(change, found.resource):
        return replace(found, cures=())
    if not signature.is_state or (change and change.call and change.call.name):
        return found
    stops = [clue.at for name in signature.stops if (clue := account.stop(resource, name)) and clue.at]
    is_later = stops and account.first_symptoms.before(min(stops) - _DRAINS_SECONDS, account.state.users(resource))
    return as_response(found, account) if is_later else found


def _logged(signature: Signature, resource: Resource, account: Account) -> Logged | None:
    if signature.logs is None:
        return None
    if signature.logged_by == "direct callers":
        direct = account.state.referring(resource, "calls")
        return account.logged([each.service for each in direct if each.service], signature.logs)
    own = account.state.users(resource)
    callers = account.callers(resource) if signature.logged_by == "callers" else []
    return account.logged(callers, signature.logs) or account.logged(own, signature.logs)


def _said(signature: Signature, resource: Resource, account: Account) -> Clue | None:
    """Return AWS's latest statement that matches. Its strength is below 1 if there are too few of them."""
    found = [each for each in resource.reports if signature.says and signature.says.search(each.text)]
    times = sorted(each.at.timestamp() for each in found if each.at)
    if not found or (times and times[-1] < account.onset - RECENT_SECONDS / 2):
        return None
    latest = max(found, key=lambda each: (each.at is None or "exited" in each.text, each.at or account.state.at))
    recent = [at for at in times if at >= account.onset - LEAD_SECONDS]
    # One failure long before the problem does not make it an old problem.
    first = times[0] if len(times) > 2 * len(recent) else next(iter(recent), None)
    text = re.sub(r"^\(service [^)]*\) ", "", latest.text)
    return Clue("account", quoted(text, _LONGEST_QUOTE), min(1.0, len(found) / signature.least), first)


def _reached(reach: Reach, resource: Resource, part: str, account: Account) -> tuple[Clue, dict[str, str]] | None:
    """Return a clue and the values of the placeholders if a limit is reached."""
    limit = reach.limit if isinstance(reach.limit, float) else _number(account.value(resource, reach.limit, part))
    points: Sequence[tuple[float, float]] = account.points(resource, reach.used, part)
    if not points and (status := _number(account.value(resource, reach.used, part))) is not None:
        points = [(account.now, status)]
    if limit is None or (limit <= 0 and not reach.below and isinstance(reach.limit, str)):
        return None

    def is_reached(value: float) -> bool:
        return value * reach.times <= limit if reach.below else value * reach.times >= limit * reach.share

    recent = account.recent(points)
    if sum(map(is_reached, recent)) * 2 <= len(recent):
        return None
    before = max((at for at, value in points if not is_reached(value) and at < account.now - 300), default=0.0)
    since = next(at for at, value in points if at > before and is_reached(value))
    used = amount((min(recent) if reach.below else max(recent)) * reach.times, "")
    what = f"{reach.used} of {part or resource.service or resource.name} is {amount(recent[-1], '')}."
    at = since if since < account.now - LAG_SECONDS else None
    return Clue("metrics", what, DETAIL, at), {"used": used, "limit": amount(limit, ""), "setting": str(reach.limit)}


def _grown(resources: Iterable[Resource], account: Account) -> Iterator[tuple[Resource, str]]:
    """Yield each caller that runs many more instances than before, with a clause that says so."""
    for each in resources:
        for measure in (m for m in each.measures if m.name in ("ConcurrentExecutions", "RunningTaskCount")):
            earlier = [value for at, value in measure.points if at < account.onset - RECENT_SECONDS]
            if earlier and (now := max(account.recent(measure.points), default=0.0)) > _GROWN * max(earlier):
                grew = f"from {amount(max(earlier), '')} to {amount(now, '')}"
                yield each, f"{measure.name} of {each.service} grew {grew}"


def _number(text: str) -> float | None:
    try:
        return float(text)
    except ValueError:
        return None


def _time(text: str) -> float | None:
    try:
        return datetime.fromisoformat(text).timestamp()
    except ValueError:
        return None
