"""Finds the resources that match a signature of `signatures.toml`."""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from datetime import datetime

from ...domain.account import Resource
from ...domain.base import ServiceName
from ...domain.findings import Cure
from ..clues import Clue
from ..cluster.finding import LATENT, POSSIBLE, PROBABLE, PROVEN, Finding
from ..words import amount, quoted
from .explaining import RECENT_SECONDS, blamed_for, finding_of
from .signatures import Reach, Signature
from .view import DETAIL, LAG_SECONDS, LEAD_SECONDS, Account, Logged

ANY_ERROR = re.compile(r"\w*(?:Error|Exception)\b|(?i:fatal|panic|failed|error)")
_LONGEST_QUOTE = 320
_GROWN = 1.5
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


def _match(signature: Signature, resource: Resource, part: str, account: Account) -> Finding | None:
    if not all(pattern.fullmatch(account.value(resource, name, part)) for name, pattern in signature.when.items()):
        return None
    reached = [_reached(each, resource, part, account) for each in signature.reaches]
    said = _said(signature, resource, account)
    if not all(reached) or (signature.says and not said):
        return None
    is_bare = not (signature.when or signature.says or signature.reaches)
    logged = _logged(signature, resource, account)
    must_be_new = is_bare or account.began is not None
    moved = [account.rise(resource, name, part, must_be_new=must_be_new) for name in signature.rises]
    moved += [account.stop(resource, name, part) for name in signature.stops]
    impact = [*([logged.clue] if logged else ()), *filter(None, moved)]
    levels = [each[0] for each in reached if each]
    times = [each.at for each in (*impact, *([said] if said else ()), *levels) if each.at is not None]
    dated = _time(account.value(resource, signature.dated)) if signature.dated else None
    if dated is not None and account.onset - LEAD_SECONDS <= dated <= account.now:
        times.append(dated)
    since = min((at for at in times if at >= account.onset - LEAD_SECONDS), default=min(times, default=account.onset))
    nearby = account.parts_of(resource)
    if signature.logged_by != "own":
        nearby += [each for each in account.state.resources if each.service in account.callers(resource)]
    blamed = blamed_for(signature, nearby if signature.raised else account.parts_of(resource), since, account)
    is_prompt = blamed is not None and abs(account.onset - blamed.change.at.timestamp()) <= RECENT_SECONDS
    has_signs = bool(signature.logs or signature.rises or signature.stops)
    has_impact = bool(impact) or (not is_bare and (not has_signs or is_prompt or (dated or 0) in times))
    service = blamed_service(resource, logged, account)
    if not service or ((is_bare or signature.needs != "nothing") and has_signs and not impact):
        return None
    if signature.needs == "change" and not (blamed and since - blamed.change.at.timestamp() <= RECENT_SECONDS):
        return None
    last_said = max((each.at.timestamp() for each in resource.reports if each.at), default=0.0)
    if signature.restarts_caller and logged and logged.until < last_said + _RECONNECTS_SECONDS:
        return None
    certainty = PROVEN if has_impact else LATENT
    if has_impact and account.began is not None and since < account.onset - LEAD_SECONDS and not blamed:
        # It was like this long before the problem.
        certainty, since = (PROBABLE, account.onset) if service in account.alerting else (LATENT, since)
    elif (
        said
        and not blamed
        and (said.strength < 1 or (signature.is_symptom and since > account.onset + 2 * LAG_SECONDS))
    ):
        certainty = min(certainty, POSSIBLE if service in account.abnormal else LATENT)
    values = {"part": part, "said": said.what if said else "", "caller": logged.service if logged else "its callers"}
    values |= {name: value for each in reached[:1] if each for name, value in each[1].items()}
    if signature.is_symptom and not logged and (error := account.logged([service], ANY_ERROR)):
        impact.append(error.clue)
    grown = list(_grown(nearby, account)) if signature.fault == "connection_pool_exhaustion" else []
    signs, reason = (*impact, *levels), "" if blamed or not grown else grown[0][1]
    found = finding_of(
        signature, resource, service, account,
        since=since, signs=signs, blamed=blamed, certainty=certainty, values=values, reason=reason,
    )  # fmt: skip
    limits = (Cure(action="rate_limit", resource=each.id) for each, _ in grown[:1] if each.kind == "lambda_function")
    stuck = (each for each in account.state.of("ecs_service") if logged and each.service == logged.service)
    restarts = (Cure(action="restart", resource=each.id) for each in stuck if signature.restarts_caller)
    return replace(found, cures=(*found.cures, *limits, *restarts))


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
