"""Checks what AWS states about each resource: a failure, a state in which it cannot work, or a limit."""

import re
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime, timedelta

from incident_commander.core.aws.account import ApiCall, Resource
from incident_commander.core.aws.api_calls import HEALTH
from incident_commander.core.base import ServiceName
from incident_commander.core.telemetry import Change
from incident_commander.diagnosis.clues import Clue
from incident_commander.diagnosis.defects.detected import CERTAIN, LATENT, POSSIBLE, PROBABLE, PROVEN, DetectedDefect
from incident_commander.diagnosis.meaning.errors import parse_error
from incident_commander.diagnosis.meaning.observation_kinds import ACCESS_DENIED, get_observation_kind
from incident_commander.diagnosis.words import quote_log_message

from ..blame import Blamed, find_causing_change
from ..explaining import build_resource_defect
from ..logged_errors import ANY_ERROR, DETAIL, LoggedError
from ..matching import choose_blamed_service, match_signatures
from ..reports import select_current_reports
from ..signatures import Signature, load_defect_signatures
from ..timing import LAG_SECONDS
from ..view import InspectedAccount

_MAX_OUTAGE_CHARACTERS = 240
"""How much of the description of an AWS Health event is quoted. The rest is usually a log of updates."""
_MAX_STALE_DELAY_SECONDS = 3600
"""If it is unknown when a service read a secret, a change of the secret is blamed for failed logins for this long."""
_MAX_ROTATION_TIME = timedelta(minutes=10)
"""A change of a secret this close to its last rotation is a step of that rotation."""

_OUTAGE = Signature(
    fault="dependency_failure",
    title="AWS has an outage of {api}, which {service} needs",
    what="AWS reports an outage of {api} in {region}, which {service} needs: {report}",
    fix="Follow the event in the AWS Health Dashboard. Nothing in this account can fix it, so fail over if you can.",
    command="aws health describe-event-details --event-arns {event} --region us-east-1",
)
_MISSING = Signature(
    fault="bad_config",
    title="the {noun} that {service} needs does not exist",
    what="{service} refers to the {label}{through}, which does not exist{last_seen}",
    fix="Restore the {label}, or correct the reference to it.",
    calls=re.compile("Delete"),
)
_DYNAMODB_VARIABLE = re.compile("DYNAMO|DDB", re.IGNORECASE)
_NOT_FOUND = frozenset(("missing", "missing_in_database", "unknown_database", "name_not_found"))
_STALE = Signature(
    fault="authentication_failure",
    title="{service} still uses the old value of a changed {noun}",
    what="The {label} was {verb} at {time} UTC, and {service} still uses the old value{tasks}",
    fix="Restart {service}, so that it reads the new value.",
    calls=re.compile("PutSecretValue|RotateSecret|UpdateSecret|PutParameter"),
)
_STALE_IN_ECS = _STALE.updated(
    {
        "cures": ("restart",),
        "command": "aws ecs update-service --cluster {cluster} --service {user} --force-new-deployment",
    }
)
_STALE_ELSEWHERE = _STALE.updated({"fix": "Make {service} read the secret again, for example by deploying it."})
_POISON = Signature(
    fault="bad_data",
    title="{service} cannot process some of its messages",
    what="{service} cannot process some messages, which end in the dead-letter queue {name}",
    fix="Read one of the messages, and correct its sender or the code that reads it. Then redrive the queue.",
    command="aws sqs receive-message --queue-url {url} --visibility-timeout 0",
    release=True,
    is_symptom=True,
)


def stated_failure(account: InspectedAccount) -> Iterator[DetectedDefect]:
    """Report the failures for which AWS gives a reason, including its own outages."""
    yield from _outages(account)
    yield from match_signatures(load_defect_signatures().stated_failure, account)


def bad_state(account: InspectedAccount) -> Iterator[DetectedDefect]:
    """Report the resources that are disabled, missing or out of date, or that cannot work in their present state."""
    yield from match_signatures(load_defect_signatures().bad_state, account)
    for resource in account.state.resources:
        # The network check reports a missing gateway, together with the route that leads to it.
        if resource.is_missing and resource.kind != "nat_gateway":
            yield from _references_to_missing(resource, account)
    for secret in account.current("secret", "parameter"):
        yield from _stale_secrets(secret, account)


def reached_limit(account: InspectedAccount) -> Iterator[DetectedDefect]:
    """Report the resources that have reached a limit, including the number of attempts for a message."""
    yield from match_signatures(load_defect_signatures().reached_limit, account)
    for queue in account.current("queue"):
        yield from _dead_letters(queue, account)


def _outages(account: InspectedAccount) -> Iterator[DetectedDefect]:
    """Yield the open AWS Health issues that concern a failing resource."""
    updates = sorted((change for change in account.changes if change.author == HEALTH), key=lambda change: change.at)
    latest_updates = {update.reference: update for update in updates}
    for event in latest_updates.values():
        if event.call and event.call.mentions and _is_open_issue(event.call, account.state.region):
            yield from _resources_in_outage(event, event.call, account)


def _is_open_issue(call: ApiCall, region: str) -> bool:
    fields = {edit.setting: edit.after for edit in call.edits}
    is_in_region = fields.get("region") in (region, "global", "")
    return fields.get("category") == "issue" and fields.get("status") == "open" and is_in_region


def _resources_in_outage(event: Change, call: ApiCall, account: InspectedAccount) -> Iterator[DetectedDefect]:
    api = call.mentions[0]
    values = {
        "api": api,
        "region": account.state.region,
        "report": f"{call.name}, {quote_log_message(event.detail, _MAX_OUTAGE_CHARACTERS)}",
        "event": event.reference,
    }
    for resource in account.state.resources:
        if not resource.service or f":{api}:" not in resource.id:
            continue
        signs = _server_errors(resource, account)
        if not signs and resource.service not in account.abnormal:
            continue
        defect = build_resource_defect(
            _OUTAGE,
            resource,
            resource.service,
            account,
            since=account.start_of(signs),
            signs=signs,
            certainty=PROVEN if signs else POSSIBLE,
            values=values,
        )
        yield replace(defect, shared=event.reference)


def _server_errors(resource: Resource, account: InspectedAccount) -> list[Clue]:
    """Return the log lines and metrics which show that AWS fails to serve the requests to a resource."""
    signs = []
    if error := account.logged_error([*account.state.users(resource), *account.callers(resource)], {"failing"}):
        signs.append(error.clue)
    if rise := account.rise(resource, "SystemErrors"):
        signs.append(rise)
    return signs


def _references_to_missing(resource: Resource, account: InspectedAccount) -> Iterator[DetectedDefect]:
    """Yield a defect for each resource that still refers to one that does not exist."""
    for user in account.state.list_referrers(resource, "calls", "uses", "consumes", "dead_letters", "delivers"):
        if not user.is_current or user.is_missing:
            continue
        service = choose_blamed_service(user, None, account)
        if service and (defect := _broken_reference(user, resource, service, account)):
            yield defect


def _broken_reference(
    user: Resource, missing: Resource, service: ServiceName, account: InspectedAccount
) -> DetectedDefect | None:
    setting = next(link.through for link in user.links if link.to == missing.id)
    error = account.logged_error([service], _NOT_FOUND)
    since = error.since if error else account.onset
    signature = _MISSING.updated({"settings": re.compile(re.escape(setting)) if setting else None})
    blamed = find_causing_change(signature, [missing, user], since, account)
    reports = [report for report in user.reports if missing.name in report.text]
    is_reported = bool(select_current_reports(user, reports, account))
    certainty = _certainty_of_reference(error, blamed, since, is_reported=is_reported)
    if certainty <= LATENT and missing.kind == "table" and not _is_in_dynamodb(missing, user, setting, account):
        return None  # the variable may hold the name of a table in an SQL database
    defect = build_resource_defect(
        _MISSING,
        missing,
        service,
        account,
        since=since,
        signs=[error.clue] if error else (),
        blamed=blamed,
        certainty=certainty,
        values={
            "through": f" in {setting}" if setting and setting != "source" else "",
            "last_seen": f" (last seen on {missing.last_seen_at:%d %b at %H:%M} UTC)" if missing.last_seen_at else "",
        },
    )
    return replace(defect, shared=missing.id)


def _is_in_dynamodb(table: Resource, user: Resource, setting: str, account: InspectedAccount) -> bool:
    """Return whether an earlier reading, the name of a variable or its user's role shows that a table is DynamoDB's."""
    grants = (grant for part in account.parts_of(user) for grant in part.grants if grant.allows)
    may_use_dynamodb = any(action.lower().startswith("dynamodb:") for grant in grants for action in grant.actions)
    return may_use_dynamodb or table.last_seen_at is not None or _DYNAMODB_VARIABLE.search(setting) is not None


def _certainty_of_reference(
    error: LoggedError | None, blamed: Blamed | None, since: float, *, is_reported: bool
) -> float:
    if is_reported or (error and blamed):
        return PROVEN
    if error or (blamed and blamed.is_recent_at(since)):
        return CERTAIN
    return LATENT


def _stale_secrets(secret: Resource, account: InspectedAccount) -> Iterator[DetectedDefect]:
    """Yield a defect for each service whose logins began to fail after a secret that it read at its start changed."""
    for user in account.state.list_dependents(secret):
        error = account.logged_error([user.service], {"bad_login"}) if user.service else None
        if error is None:
            continue
        blamed = find_causing_change(_STALE, [secret], error.since, account)
        changed_at = _last_change(secret, blamed)
        if changed_at is None or not _uses_old_value(user, changed_at, error):
            continue
        yield build_resource_defect(
            _STALE_IN_ECS if user.kind == "ecs_service" else _STALE_ELSEWHERE,
            secret,
            error.service,
            account,
            since=error.since,
            signs=[error.clue],
            blamed=blamed,
            values=_placeholders_of_secret(secret, user, changed_at),
            reason=error.clue.what,
        )


def _last_change(secret: Resource, blamed: Blamed | None) -> datetime | None:
    times = [datetime.fromisoformat(at) for name, at in secret.status.items() if name.startswith("Last")]
    if blamed:
        times.append(blamed.change.at)
    return max(times, default=None)


def _uses_old_value(user: Resource, changed_at: datetime, error: LoggedError) -> bool:
    """Return whether a secret changed before the failed logins, but after its user read it."""
    if changed_at.timestamp() > error.since + LAG_SECONDS:
        return False
    if started_at := user.value("oldestTask"):
        return datetime.fromisoformat(started_at) <= changed_at
    return error.since - changed_at.timestamp() <= _MAX_STALE_DELAY_SECONDS


def _placeholders_of_secret(secret: Resource, user: Resource, changed_at: datetime) -> dict[str, str]:
    rotated_at = secret.value("LastRotatedDate")
    was_rotated = rotated_at and abs(datetime.fromisoformat(rotated_at) - changed_at) <= _MAX_ROTATION_TIME
    return {
        "verb": "rotated" if was_rotated else "given a new value",
        "time": f"{changed_at:%H:%M}",
        "tasks": ", which its tasks read when they started" if user.value("oldestTask") else "",
        "user": user.name,
        "cluster": user.value("cluster"),
    }


def _dead_letters(queue: Resource, account: InspectedAccount) -> Iterator[DetectedDefect]:
    """Yield a defect if a dead-letter queue fills up while the consumer of its source repeats an error of its own."""
    sources = account.state.list_referrers(queue, "dead_letters")
    depths = [value for _, value in account.points(queue, "ApproximateNumberOfMessagesVisible")]
    if not sources or not depths:
        return
    is_filling = depths[-1] > min(depths) or queue.service in account.alerting
    if not is_filling:
        return
    error = account.logged_error(_consumers(sources, account), ANY_ERROR)
    if error is None or _is_about_dependency(error):
        return
    depth = Clue("metrics", f"The dead-letter queue {queue.name} holds {depths[-1]:.0f} messages.", DETAIL)
    yield build_resource_defect(
        _POISON,
        queue,
        error.service,
        account,
        since=error.since,
        signs=(error.clue, depth),
        blamed=find_causing_change(_POISON, account.resources_of([error.service]), error.since, account),
        certainty=PROBABLE,
    )


def _consumers(sources: list[Resource], account: InspectedAccount) -> list[ServiceName]:
    """Return the services that process the messages of some queues. If none is configured, any caller may."""
    mappings = [mapping for source in sources for mapping in account.state.list_referrers(source, "consumes")]
    services = [each.service for each in (*mappings, *sources) if each.service and each.service not in account.queues]
    return services or [caller for source in sources for caller in account.callers(source)]


def _is_about_dependency(error: LoggedError) -> bool:
    """Return whether an error says that a dependency could not be used, in which case the messages are not at fault."""
    reason = parse_error(error.text)
    if reason is None or reason.is_vague:
        return False
    return reason.kind in ACCESS_DENIED or get_observation_kind(reason.kind).about in ("peer", "dns")
