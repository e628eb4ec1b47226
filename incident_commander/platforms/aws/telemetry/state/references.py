"""Finds the ARNs, AWS IDs and host names in the configuration of a resource, without looking into secrets."""

import re
from collections.abc import Collection, Iterator, Sequence
from itertools import chain

from pydantic import JsonValue

from incident_commander.core.aws.account import Link
from incident_commander.core.aws.account_fields import extract_environment_variables, normalise_aws_identifier
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.privacy.variables import SECRET_NAME, extract_public_value

from .documents import ResourceEntry

MAX_REFERENCES = 100
"""The number of references that are kept of one resource. Those of its links and its settings come first."""
MAX_TEXT_LENGTH = 2048
"""The length of the longest ARN. A longer text is content, such as a script or a template."""
MAX_DEPTH = 12
"""How deeply nested a field can be. AWS's own structures have about half as many levels."""

_ARN = re.compile(r"arn:aws[a-z-]{0,12}:[\w-]{1,40}:[\w-]{0,30}:\w{0,12}:[\w./:+=@!*-]+")
_AWS_ID = re.compile(r"(?<![\w./:-])[a-z]{1,16}(?:-[a-z]{1,16}){0,2}-(?:[0-9a-f]{17}|[0-9a-f]{8})(?![\w.-])")
_ADDRESS = re.compile(
    r"(?P<scheme>[a-z][a-z0-9+:]{0,25}://)?(?:[^/@\s]*@)?"
    r"(?P<host>(?:[a-z0-9][a-z0-9-]{0,62}\.){1,10}[a-z]{2,24})\.?(?P<port>:\d{1,5})?(?:[/?#;].*)?"
)
_HOST_FIELD = re.compile(r"host|domain|dns|endpoint|address|alias|server|broker|image|ur[il]s?$", re.IGNORECASE)
"""Matches the fields that hold a host name. Elsewhere, a text with dots may be `db.t3.micro` or `index.handler`."""
_IDENTIFIER_FIELD = re.compile(r"(?:(?:arn|id)s?| source|valuefrom)$", re.IGNORECASE)
_PRIVATE_FIELD = re.compile(
    r"passw|secret|token|credential|private_?key|authorization|api_?key|user_?data|header|template$|labels"
    r"|^(?:command|entrypoint|healthcheck|input|body|content|plaintext|tags|taglist|description|comment)$"
    r"|^(?:environment|variables|environmentvariables|options|requestparameters|requesttemplates|responsemetadata)$",
    re.IGNORECASE,
)
"""Matches the fields that may hold secrets or free text. Environment variables are judged one by one instead."""


def find_resource_references(
    entry: ResourceEntry, links: Sequence[Link], own_identifiers: Collection[str]
) -> tuple[str, ...]:
    """Return the identifiers of the other things that a resource's configuration names."""
    ignored = entry.kind.not_configuration
    configuration: JsonValue = {name: value for name, value in entry.document.data.items() if name not in ignored}
    identifiers = chain(
        (link.to for link in links if link.kind != "part"),
        chain.from_iterable(_in_variable(name, value) for name, value in extract_environment_variables(entry.settings)),
        _in_field("", entry.settings, depth=0),
        _in_field("", configuration, depth=0),
    )
    references: dict[str, None] = {}
    for identifier in identifiers:
        if identifier not in own_identifiers:
            references[identifier] = None
        if len(references) == MAX_REFERENCES:
            break
    return tuple(references)


def _in_field(name: str, value: JsonValue, depth: int) -> Iterator[str]:
    if isinstance(value, str):
        yield from _in_named_text(name, value)
    elif depth > MAX_DEPTH or _is_private(name):
        return
    elif isinstance(value, list):
        for item in value:
            yield from _in_field(name, item, depth + 1)
    elif isinstance(value, dict):
        for field, content in _fields(value):
            yield from _in_field(field, content, depth + 1)


def _fields(value: dict[str, JsonValue]) -> Iterator[tuple[str, JsonValue]]:
    """Yield the fields of an object. In a pair such as `{"Key": "a", "Value": "b"}`, the key names the value."""
    label = value.get("Name") or value.get("name") or value.get("Key") or value.get("key")
    for name, content in value.items():
        is_pair_value = name.lower() == "value" and isinstance(label, str)
        yield (str(label) if is_pair_value else name), content


def _is_private(field: str) -> bool:
    if field.lower().endswith("launchtemplate") or _IDENTIFIER_FIELD.search(field):
        return False
    return _PRIVATE_FIELD.search(field) is not None


def _in_named_text(field: str, text: str) -> Iterator[str]:
    may_identify = len(text) <= MAX_TEXT_LENGTH and any(sign in text for sign in ":.-")
    if may_identify and not _is_private(field):
        yield from _arns_and_ids(text)
        yield from _host(text, is_host_field=_HOST_FIELD.search(field) is not None)


def _in_variable(setting: str, value: str) -> Iterator[str]:
    """Yield what an environment variable names. Any part of it may be a password, so only whole values count."""
    name = setting.rpartition(".")[2]
    if len(value) > MAX_TEXT_LENGTH:
        return
    may_be_secret = SECRET_NAME.search(name) is not None
    for item in value.split(","):
        if _ARN.fullmatch(item) or (_AWS_ID.fullmatch(item) and not may_be_secret):
            yield from _arns_and_ids(item)
    for address in extract_public_value(name, value).split(","):
        yield from _host(address, is_host_field=True)


def _arns_and_ids(text: str) -> Iterator[str]:
    for match in (*_ARN.finditer(text), *_AWS_ID.finditer(text)):
        identifier = normalise_aws_identifier(match[0])
        if "*" not in identifier and redact_secrets(identifier) == identifier:
            yield identifier


def _host(text: str, *, is_host_field: bool) -> Iterator[str]:
    address = _ADDRESS.fullmatch(text.lower())
    if address and (is_host_field or address["scheme"] or address["port"]):
        yield address["host"]
