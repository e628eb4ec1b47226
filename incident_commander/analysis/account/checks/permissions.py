"""Checks the permissions that errors report as denied, and those that AWS services need to invoke a resource."""

import json
import re
from collections.abc import Iterator
from fnmatch import fnmatchcase

from ....domain.account import ApiCall, Grant, Resource
from ....domain.account_fields import canonical
from ....domain.base import ServiceName
from ...clues import Clue
from ...defects.finding import CERTAIN, PROVEN, Finding
from ...words import quoted
from ..blame import RECENT_SECONDS, blamed_for
from ..explaining import finding_of
from ..signatures import Signature
from ..view import DETAIL, Account

_DENIED = re.compile(
    r"(?:(?:assumed-)?role/(?P<role>[\w+=,.@-]+)\S* )?is not authorized to perform:? (?P<action>[\w-]+:\w+)"
    r"""(?: on resource:? \\?["']?(?P<resource>arn:[\w./:+=@-]+\w))?(?P<why>[^\n]{0,200})"""
    r"|\((?:AccessDenied\w*|AuthorizationError|403)\) when calling the (?P<operation>\w+) operation"
    r"(?!.*not authorized to perform)"
)
_ELSEWHERE = re.compile(
    r"(?:explicit deny in an? |because no )(resource-based|service control|resource control|VPC endpoint|session"
    r"|permissions boundary)"
)
_PRIVILEGED = ("iam:", "sts:", "organizations:", "sso", "account:")
"""The actions that no suggested command grants. An error is untrusted input, and these would allow everything else."""
_SIMULATE = "aws iam simulate-principal-policy --policy-source-arn {role} --action-names {action}"
_ATTACH = "aws iam attach-role-policy --role-name {role_name} --policy-arn {policy}"
_PUT = "aws iam put-role-policy --role-name {role_name} --policy-name {policy} --policy-document {document}"
_QUEUE_POLICY = "aws sqs get-queue-attributes --queue-url {url} --attribute-names Policy"
_NOT_AUTHORIZED = Signature(
    fault="authentication_failure",
    what="{service} is not authorized to perform {action}{on}",
    fix="If {service} should be able to do that, allow {action} in a policy of its role.",
    calls=re.compile("Policy|Permission|RevokeGrant"),
    settings=re.compile("^Role$|RoleArn"),
    release=True,
)
_NOT_INVOKED = Signature(
    fault="authentication_failure",
    what="{invoker} has no permission to {verb} {service}",
    fix="Allow {principal} in the resource policy of {name}.",
    command="aws lambda add-permission --function-name {function} --statement-id {statement} "
    "--action lambda:InvokeFunction --principal {principal} --source-arn {source}",
    calls=re.compile("RemovePermission|SetQueueAttributes"),
)
_WITH_POLICIES = ("bucket", "queue", "topic", "key")
_INVOKERS = {"rest_api": "apigateway", "http_api": "apigateway", "event_rule": "events", "topic": "sns"}
_FAILING = ("5XXError", "5xx", "FailedInvocations", "NumberOfNotificationsFailed")


def denied_permission(account: Account) -> Iterator[Finding]:
    """Report the actions that a service is no longer allowed to perform."""
    for service, found, sign in {(each[0], each[1]["action"]): each for each in _denials(account)}.values():
        yield _of_role(service, found, sign, account)
    for invoker in account.current(*_INVOKERS):
        for target in account.state.linked(invoker, "lambda_function", "queue"):
            if finding := _of_resource_policy(invoker, target, account):
                yield finding


def _denials(account: Account) -> Iterator[tuple[ServiceName, re.Match[str], Clue]]:
    """Yield the denials in failed API calls, in AWS's reports and in new log lines. The clearest come last."""
    state = account.state
    for change in (each for each in account.changes if each.at.timestamp() >= account.onset - RECENT_SECONDS / 2):
        if (
            change.call
            and (found := _DENIED.search(change.call.error))
            and (role := state.find(f"iam:{found['role']}"))
        ):
            sign = Clue("changes", f"CloudTrail has the failed call {change.call.name}.", DETAIL, change.at.timestamp())
            yield from ((name, found, sign) for name in state.users(role) if name in account.abnormal)
    for resource in state.resources:
        for report in sorted(resource.reports, key=lambda each: each.at or state.at, reverse=True):
            at = report.at.timestamp() if report.at else account.onset
            if resource.service and at >= account.onset - RECENT_SECONDS and (found := _DENIED.search(report.text)):
                yield resource.service, found, Clue("account", f"AWS reports {quoted(report.text, 320)}.", DETAIL, at)
    for logged in reversed(account.all_logged({each.service for each in state.resources if each.service}, _DENIED)):
        yield logged.service, logged.found, logged.clue


def _of_role(service: ServiceName, found: re.Match[str], sign: Clue, account: Account) -> Finding:
    state, since = account.state, sign.at or account.onset
    own = [each for each in state.resources if each.service == service]
    roles = (role for each in own for role in state.linked(each, "role"))
    role = next((each for each in roles if found["role"] in (each.name, None)), None)
    action, arn = found["action"] or found["operation"], found["resource"] or ""
    named = state.find(canonical(arn))
    called = [named] if named else [other for each in own for other in state.linked(each, *_WITH_POLICIES)]
    blamed = blamed_for(_NOT_AUTHORIZED, [*filter(None, [role]), *called, *own], since, account)
    why, fix = _why(found, role)
    values = {"action": action, "on": f" on {named.name if named else arn}" if arn else "", "command": _SIMULATE}
    values |= {"role": role.id if role and found["action"] else "", "role_name": role.name if role else ""}
    if role and blamed and blamed.change.call and blamed.resource is role and not fix:
        values |= _granting(action, arn, blamed.change.call)
    signature = _NOT_AUTHORIZED.updated({"fix": fix or _NOT_AUTHORIZED.fix, "command": values.pop("command")})
    is_felt = bool(blamed) or service in account.abnormal or not account.alerting
    return finding_of(
        signature, role or own[0], service, account, since=since, signs=[sign], blamed=blamed,
        certainty=PROVEN if is_felt else CERTAIN, values=values,
        reason=f"{why}, since {blamed.clause}" if blamed else why,
    )  # fmt: skip


def _why(found: re.Match[str], role: Resource | None) -> tuple[str, str]:
    """Return why an action is denied, and the fix unless that is to allow the action to the role."""
    action, arn = found["action"] or "", found["resource"] or ""
    if where := _ELSEWHERE.search(found["why"] or ""):
        kind = where[1] if where[1].endswith("boundary") else f"{where[1]} policy"
        return f"a {kind} does not allow it", f"Allow {{action}} in that {kind}."
    grants = [each for each in role.grants if _covers(each, action, arn)] if role and action else []
    if role and (denying := next((each for each in grants if not each.allows), None)):
        return (
            f"the policy {denying.policy} of the {role.label} denies it",
            "Remove the statement that denies {action}.",
        )
    if role and action and not grants:
        return f"no policy of the {role.label} allows it", ""
    return "AWS denies the permission", ""


def _granting(action: str, arn: str, call: ApiCall) -> dict[str, str]:
    """Return the command that gives back a permission that a call took from a role, and its values."""
    policies = [each for each in call.mentions if ":policy/" in each]
    if call.name == "DetachRolePolicy" and policies:
        return {"policy": policies[0], "command": _ATTACH}
    if action.lower().startswith(_PRIVILEGED) or not arn:
        return {}
    is_object = ":s3:::" in arn and canonical(arn) != arn
    statement = {"Effect": "Allow", "Action": action, "Resource": f"{canonical(arn)}/*" if is_object else arn}
    document = json.dumps({"Version": "2012-10-17", "Statement": [statement]}, separators=(",", ":"))
    return {"policy": f"allow-{action.replace(':', '-')}", "document": document, "command": _PUT}


def _covers(grant: Grant, action: str, arn: str) -> bool:
    is_action = any(fnmatchcase(action.lower(), each.lower()) for each in grant.actions)
    return is_action and (not arn or any(fnmatchcase(arn, each) for each in grant.resources))


def _of_resource_policy(invoker: Resource, target: Resource, account: Account) -> Finding | None:
    """Return a finding if an AWS service fails to invoke a function or to send to a queue whose policy omits it."""
    principal = f"{_INVOKERS[invoker.kind]}.amazonaws.com"
    is_allowed = any(each.allows and not {principal, "*"}.isdisjoint(each.principals) for each in target.grants)
    is_read = target.is_current and not target.is_missing and target.value("hasPolicy") == "true"
    if is_allowed or not is_read or invoker.value("hasRole") == "true" or not target.service:
        return None
    is_function = target.kind == "lambda_function"
    signature = _NOT_INVOKED if is_function else _NOT_INVOKED.updated({"command": _QUEUE_POLICY})
    failing = next(filter(None, (account.rise(invoker, name) for name in _FAILING)), None)
    idle = account.stop(target, "Invocations" if is_function else "NumberOfMessagesSent")
    signs = [each for each in (failing, idle) if each]
    since = min((each.at or account.onset for each in signs), default=account.onset)
    blamed = blamed_for(signature, [target], since, account)
    if not signs or not (blamed or (failing and idle and not account.rise(target, "Throttles"))):
        return None
    alias = next((f":{name.partition('.')[0]}" for name in target.settings if name.endswith(".FunctionVersion")), "")
    state, api = account.state, invoker.value("apiId")
    values = {"invoker": invoker.service or invoker.name, "verb": "invoke" if is_function else "send to"}
    values |= {"principal": principal, "function": target.name + alias, "statement": f"allow-{_INVOKERS[invoker.kind]}"}
    values["source"] = (
        f"arn:{invoker.id.split(':')[1]}:execute-api:{state.region}:{state.account}:{api}/*" if api else invoker.id
    )
    why = f"the resource policy of the {target.label} does not allow {principal}"
    reason = f"{why}, since {blamed.clause}" if blamed else why
    return finding_of(
        signature,
        target,
        target.service,
        account,
        since=since,
        signs=signs,
        blamed=blamed,
        values=values,
        reason=reason,
    )
