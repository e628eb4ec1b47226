"""Checks the changes that no other check knows about, by their content, their timing and the errors that name them."""

import re
from collections.abc import Iterator
from dataclasses import replace

from ....domain.account import ApiCall, Edit, Resource
from ....domain.api_calls import REMOVING, edits_text
from ....domain.base import ServiceName
from ....domain.telemetry import Change
from ....domain.texts.secret_patterns import HIDDEN
from ...defects.finding import CERTAIN, POSSIBLE, PROBABLE, Finding
from ..blame import RECENT_SECONDS, Blamed, first_of, growth_of, release_of
from ..explaining import finding_of
from ..matching import ANY_ERROR, blamed_service
from ..signatures import Signature
from ..view import LAG_SECONDS, Account, Logged

_AT_ONCE_SECONDS = 100.0
"""A problem that begins this soon after a change makes the change a suspect, whatever its content."""
_ADDING = re.compile(
    r"Authorize|AttachRole|AddPermission|RegisterTargets|Enable|Subscribe|Start(?!Deployment)"
    r"|Rotate|Restore|Create(?!NetworkAclEntry|PolicyVersion|Deployment|Rule|Route$)|UpdateFunctionCode"
)
"""Matches the calls that only add something, which seldom breaks what already works."""
_HARMLESS = re.compile(
    r"description|(?<!Message)retention|backup|maintenance|monitoring|insights|deletionProtection|logs?\b|logging"
    r"|LOG_LEVEL|tracing|tags?\b|copyTags|autoMinor|snapshot|metricsEnabled|pointInTime|rotation",
    re.I,
)
"""Matches the settings that do not affect how requests are served."""
_CODE = re.compile(r"image$|CodeSha256|FunctionVersion")
"""Matches the settings that hold code. The rules about releases judge those."""
_ANYTHING = re.compile(".")
_SHORTEST_NAME = 4
_CHANGED = Signature(
    fault="bad_config",
    what="The problem in {service} began right after a change",
    fix="Check whether the change was intended, and undo it if it was not.",
    command="aws cloudtrail lookup-events --lookup-attributes AttributeKey=EventName,AttributeValue={call}",
)
_CONNECTING = ("security_group", "network_acl", "route_table", "nat_gateway", "subnet", "vpc")
_PROVABLE = (*_CONNECTING, "role", "target_group")
"""The types of resources in which a harmful change leaves a defect that another check can usually prove."""
_REFUSED = re.compile(r"timed?.?out|unreach|denied|not authorized|forbidden", re.I)


def changed_setting(account: Account) -> Iterator[Finding]:
    """Report the recent changes that can explain the problem. A release counts only if it changed a setting."""
    latest = account.now if account.began is None else account.onset
    for change, resource in account.changes_to(account.state.resources, latest):
        call, edits = change.call or ApiCall(), _suspect_edits(change, resource, account)
        is_opaque = bool(REMOVING.match(call.name) or (call.name and not call.edits and change.kind != "deploy"))
        if (edits or is_opaque) and not _ADDING.match(call.name) and not account.is_response(change, resource):
            yield from _judged(Blamed(change, resource), call, edits, account)


def _suspect_edits(change: Change, resource: Resource, account: Account) -> list[Edit]:
    """Return the risky edits of a change, except those that only continue an edit of the same setting."""
    edits = change.call.edits if change.call else ()
    risky = (each for each in edits if _is_risky(each) and (each.before is not None or change.kind != "deploy"))
    return [each for each in risky if first_of(Blamed(change, resource, each), account.onset, account).change is change]


def _judged(made: Blamed, call: ApiCall, edits: list[Edit], account: Account) -> Iterator[Finding]:
    change, resource = made.change, made.resource
    around = [*account.state.users(resource), *account.callers(resource)]
    # CloudTrail does not show which variables of a function were changed.
    variables = [Edit(setting=name, after=value) for name, value in resource.settings.items() if name.isupper()]
    is_shared = not resource.service and change.kind != "deploy"
    naming, named = _naming(edits or variables, resource if is_shared else None, around, account)
    logged = naming or account.logged(around, ANY_ERROR)
    # Log lines date a problem more exactly than metrics do, above all those of a queue, which fills slowly.
    began = (each.since for each in account.all_logged(around, _ANYTHING))
    since = min((at for at in began if abs(at - account.onset) <= RECENT_SECONDS), default=account.onset)
    since = naming.since if naming else since
    delay, service = since - change.at.timestamp(), blamed_service(resource, logged, account)
    lowered = next((each for each in edits if (growth_of(each) or 0) < 0 or each.after in ("false", "0", "")), None)
    is_removal = bool(REMOVING.match(call.name))
    certainty = CERTAIN if naming else _by_timing(made, around, delay, bool(lowered or is_removal), account)
    if not service or not -LAG_SECONDS <= delay <= RECENT_SECONDS or certainty is None:
        return
    edit = named or lowered or (edits[0] if len(edits) == 1 else None)
    is_setting = (
        edit is not None
        and not is_removal
        and (edit.setting in resource.settings or edit.before is not None or not edit.after)
    )
    blamed = Blamed(change, resource, edit if is_setting else None)
    content = f" ({edits_text(edits, call.name)})" if edits and not is_setting and change.kind != "deploy" else ""
    signature = _CHANGED.updated({"fault": "network_fault"}) if resource.kind in _CONNECTING else _CHANGED
    found = finding_of(
        signature, resource, service, account,
        since=since, signs=[logged.clue] if logged else (), blamed=blamed, certainty=certainty,
        values={"call": call.name}, reason=blamed.clause + content + (f", and {logged.clue.what}" if logged else ""),
    )  # fmt: skip
    yield replace(found, cures=found.cures if certainty >= PROBABLE else ())


def _by_timing(
    made: Blamed, around: list[ServiceName], delay: float, takes_away: bool, account: Account
) -> float | None:
    """Return the certainty of a change that no error names, or None if it is no suspect."""
    change, resource, users = made.change, made.resource, account.state.users(made.resource)
    is_felt = not account.abnormal.isdisjoint(around) or not account.queues.isdisjoint(account.alerting)
    edits = change.call.edits if change.call else ()
    has_new_code = change.kind == "deploy" and any(
        _CODE.search(each.setting) and "Version" not in each.setting for each in edits
    )
    later = release_of([each for each in account.state.resources if each.service in around], account.onset, account)
    if account.began is None or account.near.isdisjoint(users) or not is_felt or has_new_code:
        return None
    if later and (later.change.at - change.at).total_seconds() > _AT_ONCE_SECONDS:
        return None
    if resource.kind in _PROVABLE:
        return (
            POSSIBLE if account.logged(around, _REFUSED) or (resource.kind == "target_group" and takes_away) else None
        )
    if delay <= _AT_ONCE_SECONDS or (takes_away and delay <= 2 * _AT_ONCE_SECONDS):
        return PROBABLE
    return POSSIBLE if takes_away or delay <= 3 * _AT_ONCE_SECONDS else None


def _is_risky(edit: Edit) -> bool:
    """Return whether an edit can break something. More capacity or a longer timeout is assumed not to."""
    is_same = edit.before == edit.after != HIDDEN
    return (
        not is_same
        and not _HARMLESS.search(edit.setting)
        and not _CODE.search(edit.setting)
        and (growth_of(edit) or 0) <= 0
    )


def _naming(
    edits: list[Edit], resource: Resource | None, services: list[ServiceName], account: Account
) -> tuple[Logged | None, Edit | None]:
    """Return a new error that names a changed setting, its new value or the changed resource, and that edit."""
    for edit in edits:
        name = edit.setting.rpartition(".")[2].removesuffix(" source")
        value = re.sub(r"^\w+://(?:\[hidden\]@)?|[:/].*", "", edit.after or "") if "." in (edit.after or "") else ""
        words = [
            each
            for each in (name if name.isupper() or re.search("[-_]", name) else "", value)
            if len(each) >= _SHORTEST_NAME
        ]
        pattern = "|".join(
            rf"(?<![\w.-]){re.escape(each)}(?![\w-])" for each in words if each not in (edit.before or "")
        )
        if pattern and (logged := account.logged(services, re.compile(pattern))):
            return logged, edit
    logged = account.logged(services, re.compile(re.escape(resource.name))) if resource else None
    return logged, None
