"""Checks what AWS states about each resource: a failure, a state in which it cannot work, or a limit."""

import re
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime

from ....domain.account import Resource
from ....domain.api_calls import HEALTH
from ...clues import Clue
from ...defects.finding import CERTAIN, LATENT, POSSIBLE, PROBABLE, PROVEN, Finding
from ...meaning.errors import parse_error
from ...meaning.observation_kinds import CONNECTING
from ...words import quoted
from ..blame import RECENT_SECONDS, Blamed, blamed_for
from ..explaining import finding_of
from ..matching import ANY_ERROR, blamed_service, matches
from ..signatures import Signature, signatures
from ..view import DETAIL, LAG_SECONDS, Account

_OUTAGE = Signature(
    fault="dependency_failure",
    what="AWS reports an outage of {api} in {region}, which {service} needs: {said}",
    fix="Follow the event in the AWS Health Dashboard. Nothing in this account can fix it, so fail over if you can.",
    command="aws health describe-event-details --event-arns {event} --region us-east-1",
)
_SERVER_ERROR = re.compile(r"Internal ?(?:Server ?Error|Failure|Error)|Service ?Unavailable|ServiceException", re.I)
_MISSING = Signature(
    fault="bad_config",
    what="{service} refers to the {label}{through}, which does not exist",
    fix="Restore the {label}, or correct the reference to it.",
    calls=re.compile("Delete"),
)
_NOT_FOUND = re.compile(r"NotFound|NonExistent|DoesNotExist|NoSuch|does not exist|can't find|not found", re.I)
_STALE = Signature(
    fault="authentication_failure",
    what="The {label} was {verb} at {time} UTC, and {service} still uses the old value{tasks}",
    fix="Restart {service}, so that it reads the new value.",
    calls=re.compile("PutSecretValue|RotateSecret|UpdateSecret|PutParameter"),
)
_REFUSED_LOGIN = re.compile(
    r"authentication failed|Access denied for user|WRONGPASS|NOAUTH|Login failed|\b401\b|Unauthorized"
    r"|invalid (?:password|credentials|api.?key|token)",
    re.I,
)
_POISON = Signature(
    fault="bad_data",
    what="{service} cannot process some messages, which end in the dead-letter queue {name}",
    fix="Read one of the messages, and correct its sender or the code that reads it. Then redrive the queue.",
    command="aws sqs receive-message --queue-url {url} --visibility-timeout 0",
    release=True,
    is_symptom=True,
)


def stated_failure(account: Account) -> Iterator[Finding]:
    """Report the failures for which AWS gives a reason, including its own outages."""
    yield from _outages(account)
    yield from matches(signatures().stated_failure, account)


def bad_state(account: Account) -> Iterator[Finding]:
    """Report the resources that are disabled, missing or out of date, or that cannot work in their present state."""
    yield from matches(signatures().bad_state, account)
    for resource in account.state.resources:
        # The network check reports a missing gateway, together with the route that leads to it.
        if resource.is_missing and resource.kind != "nat_gateway":
            yield from _missing(resource, account)
    for secret in account.current("secret", "parameter"):
        yield from _stale(secret, account)


def reached_limit(account: Account) -> Iterator[Finding]:
    """Report the resources that have reached a limit, including the number of attempts for a message."""
    yield from matches(signatures().reached_limit, account)
    for queue in account.current("queue"):
        yield from _dead_letters(queue, account)


def _outages(account: Account) -> Iterator[Finding]:
    """Yield the open AWS Health issues that concern a failing resource."""
    latest = {each.reference: each for each in sorted(account.changes, key=lambda c: c.at) if each.author == HEALTH}
    for change, call in ((each, each.call) for each in latest.values() if each.call and each.call.mentions):
        facts, api = {each.setting: each.after for each in call.edits}, call.mentions[0]
        if (facts.get("category"), facts.get("status")) != ("issue", "open"):
            continue
        if facts.get("region") not in (account.state.region, "global", ""):
            continue
        for resource in (each for each in account.state.resources if f":{api}:" in each.id and each.service):
            logged = account.logged([*account.state.users(resource), *account.callers(resource)], _SERVER_ERROR)
            signs = [each for each in (logged.clue if logged else None, account.rise(resource, "SystemErrors")) if each]
            if resource.service and (signs or resource.service in account.abnormal):
                said = f"{call.name}, {quoted(change.detail, 240)}"
                values = {"api": api, "region": account.state.region, "said": said, "event": change.reference}
                since = min((each.at or account.onset for each in signs), default=account.onset)
                found = finding_of(
                    _OUTAGE, resource, resource.service, account,
                    since=since, signs=signs, certainty=PROVEN if signs else POSSIBLE, values=values,
                )  # fmt: skip
                yield replace(found, shared=change.reference)


def _missing(resource: Resource, account: Account) -> Iterator[Finding]:
    state = account.state
    for user in state.referring(resource, "calls", "uses", "consumes", "dead_letters", "delivers"):
        if not user.is_current or user.is_missing or not (service := blamed_service(user, None, account)):
            continue
        through = next(link.through for link in user.links if link.to == resource.id)
        logged = account.logged([service], _NOT_FOUND)
        said = [each for each in user.reports if resource.name in each.text]
        since = logged.since if logged else account.onset
        changed = _MISSING.updated({"settings": re.compile(re.escape(through)) if through else None})
        blamed = blamed_for(changed, [resource, user], since, account)
        is_prompt = blamed is not None and since - blamed.change.at.timestamp() <= RECENT_SECONDS
        certainty = PROVEN if said or (logged and blamed) else CERTAIN if logged or is_prompt else LATENT
        if certainty <= LATENT and resource.kind == "table":
            continue  # the variable may hold the name of a table in an SQL database
        values = {"through": f" in {through}" if through and through != "source" else ""}
        found = finding_of(
            _MISSING, resource, service, account,
            since=since, signs=[logged.clue] if logged else (), blamed=blamed, certainty=certainty, values=values,
        )  # fmt: skip
        yield replace(found, shared=resource.id)


def _stale(secret: Resource, account: Account) -> Iterator[Finding]:
    """Yield a finding for each service whose logins began to fail after a secret that it read at its start changed."""
    for user in account.state.using(secret):
        if not user.service or not (logged := account.logged([user.service], _REFUSED_LOGIN)):
            continue
        blamed = blamed_for(_STALE, [secret], logged.since, account)
        times = [datetime.fromisoformat(at) for name, at in secret.status.items() if name.startswith("Last")]
        changed = max([*times, *([blamed.change.at] if blamed else ())], default=None)
        started = user.value("oldestTask")
        if changed is None or changed.timestamp() > logged.since + LAG_SECONDS:
            continue
        if datetime.fromisoformat(started) > changed if started else logged.since - changed.timestamp() > 3600:
            continue
        is_rotated = secret.value("LastRotatedDate")[:15] == changed.isoformat()[:15]
        values = {"verb": "rotated" if is_rotated else "given a new value", "time": f"{changed:%H:%M}"}
        values["tasks"] = ", which its tasks read when they started" if started else ""
        signature = _STALE.updated({"fix": "Make {service} read the secret again, for example by deploying it."})
        if user.kind == "ecs_service":
            command = "aws ecs update-service --cluster {cluster} --service {user} --force-new-deployment"
            signature = _STALE.updated({"cures": ("restart",), "command": command})
        yield finding_of(
            signature, secret, user.service, account, since=logged.since, signs=[logged.clue], blamed=blamed,
            values=values | {"user": user.name, "cluster": user.value("cluster")}, reason=logged.clue.what,
        )  # fmt: skip


def _dead_letters(queue: Resource, account: Account) -> Iterator[Finding]:
    """Yield a finding if a dead-letter queue fills up while the consumer of its source repeats an error of its own."""
    state = account.state
    sources = state.referring(queue, "dead_letters")
    depth = [value for _, value in account.points(queue, "ApproximateNumberOfMessagesVisible")]
    if not sources or not depth or (depth[-1] <= min(depth) and queue.service not in account.alerting):
        return
    mappings = (mapping for each in sources for mapping in state.referring(each, "consumes"))
    consumers = [each.service for each in (*mappings, *sources) if each.service and each.service not in account.queues]
    logged = account.logged(consumers or [name for each in sources for name in account.callers(each)], ANY_ERROR)
    reason = parse_error(logged.text) if logged else None
    if logged is None or (reason and not reason.is_vague and reason.kind in (*CONNECTING, "timed_out")):
        return
    resources = [each for each in state.resources if each.service == logged.service]
    blamed: Blamed | None = blamed_for(_POISON, resources, logged.since, account)
    signs = (
        logged.clue,
        Clue("metrics", f"The dead-letter queue {queue.name} holds {depth[-1]:.0f} messages.", DETAIL),
    )
    yield finding_of(
        _POISON, queue, logged.service, account, since=logged.since, signs=signs, blamed=blamed, certainty=PROBABLE
    )
