"""Evaluates the JMESPath expressions of `kinds.toml`, with the functions that they need beyond the standard ones."""

import json
import re
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from functools import cache

import jmespath
from jmespath import functions
from jmespath.exceptions import JMESPathTypeError
from pydantic import JsonValue

from ....domain.base import JsonObject, utc_now
from ....domain.permission import Where
from ..names import cache_group, own_name

_RECENT = timedelta(hours=8)
"""The age up to which a deployment is compared with the revision before it. This exceeds an incident's window."""
_OF_TASKS = ("cpu", "memory", "taskRoleArn", "executionRoleArn", "runtimePlatform", "ephemeralStorage")
_OF_CONTAINERS = ("name", "image", "cpu", "memory", "environment", "secrets", "command", "entryPoint", "user")
_OF_FUNCTIONS = ("Timeout", "MemorySize", "Runtime", "Handler", "Role", "KMSKeyArn", "Architectures", "CodeSha256")
_TEXT: "functions._Signature" = {"types": ["string", "null"]}
_ANY: "functions._Signature" = {"types": []}
_compiled = cache(jmespath.compile)


class Expressions:
    """Evaluates expressions for the resources of one account and region."""

    def __init__(self, account: str, region: str) -> None:
        self.account, self.region = account, region
        self.partition = Where(region=region).partition
        self._options = jmespath.Options(custom_functions=_Functions(self))

    def value(self, expression: str, document: JsonValue) -> JsonValue:
        """Return the value of an expression. It is null if the document lacks a field that a function needs."""
        try:
            found: JsonValue = _compiled(expression).search(document, self._options)
        except JMESPathTypeError:
            return None
        return found

    def texts(self, expression: str, document: JsonValue) -> list[str]:
        """Return the texts in the value of an expression, which may be a text or nested lists."""
        return [each for each in _flat(self.value(expression, document)) if isinstance(each, str) and each]

    def text(self, expression: str, document: JsonValue) -> str:
        """Return the first text in the value of an expression, or an empty string."""
        return next(iter(self.texts(expression, document)), "")

    def objects(self, expression: str, document: JsonValue) -> list[JsonObject]:
        """Return the objects in the value of an expression, which may be an object or nested lists."""
        return [each for each in _flat(self.value(expression, document)) if isinstance(each, dict)]


def moment(value: JsonValue) -> datetime | None:
    """Return the time in an ISO 8601 text, or None if there is none."""
    try:
        return datetime.fromisoformat(value).astimezone(UTC) if isinstance(value, str) else None
    except (ValueError, OverflowError):
        return None


def _flat(value: JsonValue) -> Iterator[JsonValue]:
    if isinstance(value, list):
        for each in value:
            yield from _flat(each)
    else:
        yield value


class _Functions(functions.Functions):
    """The additional functions. Each returns null for null."""

    def __init__(self, place: Expressions) -> None:
        self._place = place

    @functions.signature()
    def _func_place(self) -> JsonObject:
        return {"partition": self._place.partition, "region": self._place.region, "account": self._place.account}

    @functions.signature(_TEXT, _TEXT)
    def _func_arn(self, api: str, resource: str | None) -> str | None:
        return resource and f"arn:{self._place.partition}:{api}:{self._place.region}:{self._place.account}:{resource}"

    @functions.signature({"types": ["string", "null"], "variadic": True})
    def _func_last(self, text: str | None, separator: str = "/") -> str | None:
        return text and text.rpartition(separator)[2]

    @functions.signature(_TEXT, _TEXT)
    def _func_after(self, text: str | None, separator: str) -> str | None:
        return text and text.partition(separator)[2]

    @functions.signature(_TEXT, _TEXT)
    def _func_split(self, text: str | None, separator: str) -> list[str] | None:
        return text.split(separator) if text else None

    @functions.signature(_TEXT)
    def _func_resource_name(self, arn: str | None) -> str | None:
        return arn and own_name(arn)

    @functions.signature(_TEXT)
    def _func_group_of(self, node: str | None) -> str | None:
        return node and cache_group(node)

    @functions.signature(_TEXT)
    def _func_without_suffix(self, arn: str | None) -> str | None:
        """Return the ARN of a secret without the six characters that AWS appends."""
        return arn and re.sub(r"-\w{6}$", "", arn)

    @functions.signature(_TEXT)
    def _func_revision_before(self, text: str | None) -> str | None:
        found = re.fullmatch(r"(.*:|)(\d+)", text or "")
        return f"{found[1]}{int(found[2]) - 1}" if found and int(found[2]) > 1 else None

    @functions.signature(_TEXT)
    def _func_is_recent(self, text: str | None) -> bool:
        return (at := moment(text)) is not None and utc_now() - at < _RECENT

    @functions.signature(_TEXT)
    def _func_is_past(self, text: str | None) -> bool:
        return (at := moment(text)) is not None and at < utc_now()

    @functions.signature(_TEXT)
    def _func_parse(self, text: str | None) -> JsonValue:
        try:
            found: JsonValue = json.loads(text or "null")
        except (ValueError, RecursionError):
            return None
        return found

    @functions.signature(_ANY, {"types": ["array"]})
    def _func_pairs(self, first: JsonValue, seconds: list[JsonValue]) -> list[JsonValue]:
        return [[first, each] for each in seconds]

    @functions.signature({"types": ["object"]}, _TEXT, {"types": ["array"]}, {"types": ["number"]})
    def _func_batches(self, common: JsonObject, name: str, items: list[JsonValue], size: int) -> list[JsonObject]:
        return [common | {name: items[first : first + size]} for first in range(0, len(items), size)]

    @functions.signature({"types": ["object", "null"]})
    def _func_task_settings(self, definition: JsonObject | None) -> JsonValue:
        """Return the settings of a task definition. Both the current and an earlier revision are read with this."""
        if definition is None:
            return None
        containers: list[JsonValue] = [
            {name: each.get(name) for name in _OF_CONTAINERS}
            | {"containerPort": self._place.value("portMappings[].containerPort", each)}
            | {"healthCheck": self._place.value("healthCheck", each)}
            for each in self._place.objects("containerDefinitions", definition)
        ]
        return [{name: definition.get(name) for name in _OF_TASKS}, containers]

    @functions.signature({"types": ["object"]})
    def _func_function_settings(self, function: JsonObject) -> JsonValue:
        """Return the settings of a Lambda function or of one of its versions."""
        nested = """{Variables: Environment.Variables, Layers: Layers[].Arn, EphemeralStorage: EphemeralStorage.Size,
            SubnetIds: VpcConfig.SubnetIds, SecurityGroupIds: VpcConfig.SecurityGroupIds}"""
        return [{name: function.get(name) for name in _OF_FUNCTIONS}, self._place.value(nested, function)]
