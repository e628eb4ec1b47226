"""Checks a model's request against the list of calls, and against the account that it may read."""

import json
import re
from collections.abc import Iterator
from urllib.parse import unquote

from pydantic import JsonValue

from incident_commander.core.base import JsonObject

from ...utilities.json_texts import list_json_texts
from .calls import LIST_SUFFIX, ListedCall, get_call_service, load_allowed_calls
from .ports import LookupRefused

MAX_PARAMETER_CHARACTERS = 4_000
"""The size of a call's parameters as JSON. It has room for about 30 ARNs."""
_ACCOUNT_ID = re.compile(r"(?:^|[:/])\s?(\d{12})(?=\s?(?:[:/]|$))")
"""Matches an account's ID on its own, or as a part of an ARN, a partial ARN or a URL."""
_QUEUE_URL = re.compile(r"https://sqs\.[a-z0-9-]{1,30}\.amazonaws\.com(?:\.cn)?/\d{12}/[\w.-]{1,80}")
_PAGE_SIZES = ("limit", "maxitems", "maxrecords", "maxresults", "pagesize")
_SEPARATORS = re.compile(r"[\s:._-]")


def find_allowed_call(text: str) -> str | None:
    """Return the listed call that a text means, also if it is spelt as in IAM, in boto3 or in the AWS CLI."""
    listed, wanted = load_allowed_calls(), _plain(text)
    for name in listed.calls:
        if wanted in (_plain(name), _plain(listed.iam_action(name))):
            return name
    return None


def find_allowed_service(text: str) -> str | None:
    """Return the listed service with which a text begins."""
    listed = load_allowed_calls()
    wanted = _plain(re.split(r"[\s:.]", text.strip())[0])
    for service in listed.services:
        if wanted in (_plain(service), listed.iam_prefix(service)):
            return service
    return None


def validate_call_parameters(name: str, given: JsonObject) -> JsonObject:
    """Return the parameters of a listed call in AWS's spelling. A single value is accepted for a list.

    Raises:
        LookupRefused: A parameter is not allowed, or is missing.
    """
    call = load_allowed_calls().calls[name]
    if len(json.dumps(given)) > MAX_PARAMETER_CHARACTERS:
        raise LookupRefused(f"The parameters may have at most {MAX_PARAMETER_CHARACTERS} characters.")
    parameters = dict(_in_aws_spelling(call, given))
    for parameter in (required.removesuffix(LIST_SUFFIX) for required in call.required):
        if parameter not in parameters:
            raise LookupRefused(f"{name} needs the parameter {parameter}.")
    _check_filters(name, parameters.get("Filters", []))
    return parameters


def check_scope(parameters: JsonValue, account: str) -> None:
    """Raise LookupRefused if a parameter refers to another account, or is a URL other than that of an SQS queue."""
    for text in map(unquote, list_json_texts(parameters)):
        if "//" in text and not _QUEUE_URL.fullmatch(text):
            raise LookupRefused("The only URL that is allowed is https://sqs.REGION.amazonaws.com/ACCOUNT/NAME.")
        if set(_ACCOUNT_ID.findall(text)) - {account}:
            raise LookupRefused(f"A parameter refers to another account than {account}, in which this call is made.")


def _in_aws_spelling(call: ListedCall, given: JsonObject) -> Iterator[tuple[str, JsonValue]]:
    allowed = {name.removesuffix(LIST_SUFFIX).lower(): name for name in (*call.required, *call.optional)}
    # Models often set these out of habit, and a refusal would cost them a turn.
    ignored = (*_PAGE_SIZES, *map(str.lower, call.fixed))
    for key, value in given.items():
        if value in (None, "", [], {}) or key.lower() in ignored:
            continue
        name = allowed.get(key.removesuffix(LIST_SUFFIX).lower())
        if name is None:
            raise LookupRefused("One of the parameters is not allowed.")
        needs_list = name.endswith(LIST_SUFFIX) and not isinstance(value, list)
        yield name.removesuffix(LIST_SUFFIX), [value] if needs_list else value


def _check_filters(name: str, filters: JsonValue) -> None:
    allowed = load_allowed_calls().services[get_call_service(name)].filters
    for entry in filters if isinstance(filters, list) else ():
        if not isinstance(entry, dict) or entry.get("Name") not in allowed:
            raise LookupRefused("One of the filters is not allowed.")


def _plain(name: str) -> str:
    return _SEPARATORS.sub("", name).lower()
