"""Reads the values of which only a part may be shown, such as tags, policies and the requests in CloudTrail.

Each reader takes the value and the whole record that contains it.
"""

import re
from collections.abc import Callable, Mapping
from functools import cache

from incident_commander.core.aws.lookups.calls import Reader, load_allowed_calls
from incident_commander.core.privacy.secret_patterns import HIDDEN

from .redaction import redact_lookup_text
from .selection import Shown, build_allowed_tree, parse_embedded_json, read_plain_value, select_allowed_fields

Record = Mapping[str, object]

_MAX_REQUEST_DEPTH = 12
"""The nesting of a request that is followed. No allowed field lies deeper."""
_STATEMENT_FIELDS = ("Sid", "Effect", "Action", "NotAction", "Resource", "NotResource")
_PRINCIPAL_FIELDS = build_allowed_tree(
    (kind, read_plain_value) for kind in ("AWS", "Service", "Federated", "CanonicalUser")
)
_ADDRESS_RECORDS = ("A", "AAAA", "CNAME", "MX", "NS", "PTR", "SRV")
"""The types of DNS record that hold only addresses. A TXT record often holds a token."""
_SETTING = re.compile(r"-?\d{1,12}(?:\.\d{1,6})?|on|off|true|false", re.IGNORECASE)
_DENIAL = re.compile(
    r"not authorized to perform:? [\w:-]{1,100}(?: on resource: \S{1,300})?"
    r"(?: (?:because no|with an explicit deny in an?) [a-z -]{1,40} policy)?"
)
_ARN = re.compile(r"arn:[\w-]+:[\w-]+:[\w-]*:\w*:[\w:/.+=@*-]+")
_EC2_LIST_WRAPPERS = ("items", "item")


def _choice(value: object, record: Record) -> Shown:
    """Return the name of the member that is set, such as WAF's `Block`, without its content."""
    return read_plain_value(list(value)) if isinstance(value, Mapping) else ""


def _denial(value: object, record: Record) -> Shown:
    """Return the permission that an error message says is missing. Other messages can quote any part of a request."""
    denial = _DENIAL.search(value) if isinstance(value, str) else None
    return redact_lookup_text(denial[0]) if denial else ""


def _dns_value(value: object, record: Record) -> Shown:
    return read_plain_value(value) if record.get("Type") in _ADDRESS_RECORDS else HIDDEN


def _setting(value: object, record: Record) -> Shown:
    return str(value) if _SETTING.fullmatch(str(value)) else HIDDEN


def _tags(value: object, record: Record) -> Shown:
    tags = (tag for tag in value if isinstance(tag, Mapping)) if isinstance(value, list) else ()
    return {
        tag["Key"]: read_plain_value(tag.get("Value")) for tag in tags if tag.get("Key") in load_allowed_calls().tags
    }


def _policy(value: object, record: Record) -> Shown:
    document = parse_embedded_json(value)
    statements = document.get("Statement") if isinstance(document, Mapping) else None
    listed = statements if isinstance(statements, list) else [statements]
    return [shown for statement in listed if (shown := select_allowed_fields(statement, _STATEMENT))]


def _principal(value: object) -> Shown:
    return "*" if value == "*" else select_allowed_fields(value, _PRINCIPAL_FIELDS)


def _condition(value: object) -> Shown:
    """Return the operators and keys of a policy's condition, with the values of the allowed keys."""
    allowed = {key.lower() for key in load_allowed_calls().condition_keys}
    operators = value.items() if isinstance(value, Mapping) else ()
    return [
        {redact_lookup_text(f"{operator} {key}"): read_plain_value(compared) if key.lower() in allowed else HIDDEN}
        for operator, tests in operators
        if isinstance(tests, Mapping)
        for key, compared in tests.items()
    ]


def _request(value: object, record: Record) -> Shown:
    """Return the allowed parameters of a request in CloudTrail, and the names of the others."""
    if not isinstance(value, Mapping):
        return ""
    # Some of EC2's requests are wrapped in a member such as `DeleteNatGatewayRequest`.
    parameters = value.get(f"{record.get('EventName')}Request", value)
    if not isinstance(parameters, Mapping):
        return ""
    readers = _request_readers(str(record.get("EventSource")).partition(".")[0])
    shown: dict[str, Shown] = {}
    for name, parameter in parameters.items():
        is_harmless = isinstance(parameter, int | float) or (isinstance(parameter, str) and _ARN.fullmatch(parameter))
        part = read_plain_value(parameter) if is_harmless else _request_part(parameter, (name.lower(),), readers, 0)
        if part or parameter:
            shown[redact_lookup_text(name)] = part or HIDDEN
    return shown


def _request_part(value: object, path: tuple[str, ...], readers: _RequestReaders, depth: int) -> Shown:
    if depth > _MAX_REQUEST_DEPTH:
        return ""
    if path in readers and (shown := readers[path](value)):
        return shown
    if isinstance(value, list):
        return [part for item in value if (part := _request_part(item, path, readers, depth + 1))]
    if not isinstance(value, Mapping):
        return ""
    parts = {key: _request_part(inner, (*path, *_steps(key)), readers, depth + 1) for key, inner in value.items()}
    return {key: part for key, part in parts.items() if part}


_RequestReaders = Mapping[tuple[str, ...], Callable[[object], Shown]]


@cache
def _request_readers(iam_prefix: str) -> _RequestReaders:
    """Return the reader of each allowed path in the requests to a service."""
    listed = load_allowed_calls()
    paths = [_steps(path) for path in listed.request_fields]
    for service in (name for name in listed.services if listed.iam_prefix(name) == iam_prefix):
        for call in listed.calls_of(service).values():
            # A single name, such as `value`, means different things in different calls.
            paths += (steps for steps in map(_steps, call.fields) if len(steps) > 1)
    policies = {_steps(path): lambda value: _policy(value, {}) for path in listed.request_policies}
    return {**dict.fromkeys(paths, read_plain_value), **policies}


def _steps(path: str) -> tuple[str, ...]:
    return tuple(step for step in path.lower().split(".") if step not in _EC2_LIST_WRAPPERS)


_STATEMENT = build_allowed_tree(
    (
        *((name, read_plain_value) for name in _STATEMENT_FIELDS),
        ("Principal", _principal),
        ("NotPrincipal", _principal),
        ("Condition", _condition),
    )
)
READERS: Mapping[Reader, Callable[[object, Record], Shown]] = {
    "choice": _choice,
    "denial": _denial,
    "dns_value": _dns_value,
    "policy": _policy,
    "request": _request,
    "setting": _setting,
    "tags": _tags,
}
