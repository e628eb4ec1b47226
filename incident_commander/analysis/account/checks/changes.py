"""Checks the changes that no other check knows about, by their content, their timing and the errors that name them."""

import re
from collections.abc import Iterator
from dataclasses import replace

from ....domain.account import ApiCall, Edit, Resource
from ....domain.api_calls import REMOVING
from ....domain.texts.secret_patterns import HIDDEN
from ...cluster.finding import CERTAIN, POSSIBLE, PROBABLE, Finding
from ..explaining import RECENT_SECONDS, Blamed, finding_of, growth_of, release_of
from ..matching import ANY_ERROR, blamed_service
from ..signatures import Signature
from ..view import Account, Logged

_AT_ONCE_SECONDS = 150.0
"""A problem that begins this soon after a change makes the change a suspect, whatever its content."""
_ADDING = re.compile(
    r"Authorize|AttachRole|AddPermission|RegisterTargets|Enable|Subscribe|Start(?!Deployment)|Rotate|Restore"
    r"|Create(?!NetworkAclEntry|PolicyVersion|Deployment|Rule|Route$)|UpdateFunctionCode"
)
"""Matches the calls that only add something, which seldom breaks what already works."""
_HARMLESS = re.compile(
    r"description|retention(?!Period)|backup|maintenance|monitoring|insights|deletionProtection|logg?s?(ing)?\b|access_logs|tracing"
    r"|tags?\b|copyTags|autoMinor|snapshot|LOG_LEVEL|metricsEnabled|pointInTime|rotation|^image$|CodeSha256|\.image$|FunctionVersion",
    re.I,
)
_SHORTEST_NAME = 4
_CHANGED = Signature(
    fault="bad_config",
    what="The problem in {service} began right after a change",
    fix="Check whether the change was intended, and undo it if it was not.",
    command="aws cloudtrail lookup-events --lookup-attributes AttributeKey=EventName,AttributeValue={call} --max-items 5",
)
_CONNECTING = ("security_group", "network_acl", "route_table", "nat_gateway", "subnet", "vpc")


def changed_setting(account: Account) -> Iterator[Finding]:
    """Report the recent changes that can explain the problem. A release counts only if it changed a setting."""
    for change, resource in account.changes_to(account.state.resources, account.now if account.began is None else account.onset):
        call, users = change.call or ApiCall(), account.state.users(resource)
        edits = [each for each in call.edits if _is_risky(each)]
        is_release, is_removal = change.kind == "deploy", bool(REMOVING.match(call.name))
        if _ADDING.match(call.name) or not (edits or is_removal or (call.name and not call.edits and not is_release)):
            continue
        if is_release:
            edits = [each for each in edits if each.before is not None]
        around = [*users, *account.callers(resource)]
        logged, named = _naming(edits, resource if not resource.service and not is_release else None, around, account)
        since = logged.since if logged else account.onset
        delay = since - change.at.timestamp()
        service = blamed_service(resource, logged, account)
        if not service or delay > RECENT_SECONDS or (is_release and not edits):
            continue
        lowered = next((each for each in edits if (growth_of(each) or 0) < 0 or each.after in ("false", "0")), None)
        is_connected = account.began is not None and not account.near.isdisjoint(users)
        is_felt = not account.abnormal.isdisjoint(around) or not account.queues.isdisjoint(account.alerting)
        has_new_code = is_release and any(_HARMLESS.search(each.setting) and each.before for each in call.edits)
        if logged:
            certainty = CERTAIN
        elif not is_connected or not is_felt or has_new_code:
            continue
        elif (lowered or is_removal) and delay <= _AT_ONCE_SECONDS:
            certainty = PROBABLE
        elif delay <= _AT_ONCE_SECONDS or lowered or is_removal:
            certainty = POSSIBLE
        else:
            continue
        later = release_of([each for each in account.state.resources if each.service in around], since, account)
        if not logged and not is_release and later and later.change.at > change.at:
            continue
        edit = named or lowered or (edits[0] if len(edits) == 1 else None)
        is_setting = edit is not None and not is_removal and (edit.setting in resource.settings or edit.before is not None)
        logged = logged or account.logged(around, ANY_ERROR)
        signature = _CHANGED.updated({"fault": "network_fault"}) if resource.kind in _CONNECTING else _CHANGED
        blamed = Blamed(change, resource, edit if is_setting else None)
        found = finding_of(
            signature, resource, service, account, since=since, signs=[logged.clue] if logged else (), blamed=blamed,
            certainty=certainty, values={"call": call.name},
            reason=f"{blamed.clause}, and {logged.clue.what}" if logged else "",
        )  # fmt: skip
        yield replace(found, cures=found.cures if certainty >= PROBABLE else ())


def _is_risky(edit: Edit) -> bool:
    """Return whether an edit can break something. More capacity or a longer timeout is assumed not to."""
    is_same = edit.before == edit.after != HIDDEN
    return not is_same and not _HARMLESS.search(edit.setting) and (growth_of(edit) or 0) <= 0


def _naming(edits: list[Edit], resource: Resource | None, services: list[str], account: Account) -> tuple[Logged | None, Edit | None]:
    """Return a new error that names a changed setting, its new value or the changed resource, and that edit."""
    for edit in edits:
        name = edit.setting.rpartition(".")[2].removesuffix(" source")
        value = re.sub(r"^\w+://(?:\[hidden\]@)?|[:/].*", "", edit.after or "") if "." in (edit.after or "") else ""
        words = [each for each in (name if name.isupper() else "", value) if len(each) >= _SHORTEST_NAME]
        pattern = "|".join(rf"(?<![\w.-]){re.escape(each)}(?![\w-])" for each in words if each not in (edit.before or ""))
        if pattern and (logged := account.logged(services, re.compile(pattern))):
            return logged, edit
    logged = account.logged(services, re.compile(re.escape(resource.name))) if resource else None
    return logged, None
