"""Compiles and evaluates the JMESPath expressions in sender files, and adds a few functions that JMESPath lacks."""

import re
from collections.abc import Mapping
from typing import Any

import jmespath
from jmespath.exceptions import JMESPathError, JMESPathTypeError
from jmespath.functions import Functions, signature
from pydantic import JsonValue

from ..naming.stages import infer_environment_stage
from ..parsing.fields import convert_json_to_text
from ..parsing.tags import parse_tags

MATCHED_CHARACTERS = 2000
"""The number of characters that the `match` function searches. The limit keeps pattern matching fast on long texts.
"""


class ExpressionFailed(Exception):
    """Raised when an expression cannot be evaluated for a particular body."""


class Expression:
    """A compiled and validated JMESPath expression.

    Raises:
        ValueError: The text is not a valid expression. The message says what to write instead.
    """

    def __init__(self, text: object) -> None:
        if not isinstance(text, str):
            raise ValueError('this must be a JMESPath expression in quotes, such as "check.name"')
        try:
            self._compiled = jmespath.compile(text)
        except JMESPathError as error:
            place = getattr(error, "lex_position", 0) + 1
            raise ValueError(
                f"{text!r} is not a JMESPath expression (see character {place}); write a fixed text as 'text', "
                'a number as `1`, and a field with special characters as "my-field"'
            ) from error
        _check_calls(self._compiled.parsed)

    def value(self, data: JsonValue, body: JsonValue) -> JsonValue:
        """Evaluate the expression on `data`, which is the body or one of its entries. Raises ExpressionFailed."""
        try:
            result: JsonValue = self._compiled.search(data, jmespath.Options(custom_functions=_Functions(body)))
        except JMESPathTypeError as error:
            raise ExpressionFailed(f"{error.function_name}() cannot take a value of this type") from error
        except (ValueError, TypeError, ArithmeticError, RecursionError, re.error) as error:
            raise ExpressionFailed(ascii(str(error)[:120])[1:-1]) from error
        return result


class _Functions(Functions):
    def __init__(self, body: JsonValue) -> None:
        self._body = body

    def call_function(self, function_name: str, resolved_args: list[JsonValue]) -> JsonValue:  # type: ignore[override]
        """Call a JMESPath function.

        A missing argument gives null rather than an error, because senders often omit fields.
        """
        try:
            result: JsonValue = super().call_function(function_name, resolved_args)
        except JMESPathTypeError:
            if None in resolved_args:
                return None
            raise
        return result

    @signature()
    def _func_body(self) -> JsonValue:
        return self._body

    @signature({"types": []}, {"types": ["string"]})
    def _func_match(self, value: JsonValue, pattern: str) -> JsonValue:
        found = None if value is None else re.search(pattern, convert_json_to_text(value)[:MATCHED_CHARACTERS])
        return found[1 if found.re.groups else 0] if found else None

    @signature({"types": []})
    def _func_lower(self, value: JsonValue) -> JsonValue:
        return None if value is None else convert_json_to_text(value).lower()

    @signature({"types": [], "variadic": True})
    def _func_concat(self, *parts: JsonValue) -> JsonValue:
        texts = [convert_json_to_text(part) for part in parts]
        return "".join(texts) if all(texts) else None

    @signature({"types": []}, {"types": [], "variadic": True})
    def _func_one_of(self, value: JsonValue, *words: JsonValue) -> bool:
        return convert_json_to_text(value).casefold() in {convert_json_to_text(word).casefold() for word in words}

    @signature({"types": []})
    def _func_stage(self, name: JsonValue) -> JsonValue:
        return infer_environment_stage(convert_json_to_text(name)[:MATCHED_CHARACTERS]) or None

    @signature({"types": []})
    def _func_pairs(self, tags: JsonValue) -> JsonValue:
        return dict(parse_tags(tags))


def _check_calls(node: Mapping[str, Any]) -> None:
    """Validate an expression's function calls and patterns in advance.

    JMESPath would otherwise check them only during evaluation.
    """
    children = [child for child in node["children"] if isinstance(child, dict)]
    if node["type"] == "function_expression":
        name, known = node["value"], _Functions.FUNCTION_TABLE
        if name not in known:
            raise ValueError(f"there is no function {name}(); use one of {', '.join(sorted(known))}")
        wanted = known[name]["signature"]
        takes_more = bool(wanted and wanted[-1].get("variadic"))
        if len(children) < len(wanted) or (len(children) > len(wanted) and not takes_more):
            count = f"at least {len(wanted)}" if takes_more else str(len(wanted))
            raise ValueError(f"{name}() has {len(children)} arguments; give it {count}")
        if name == "match":
            _check_pattern(children[1])
    for child in children:
        _check_calls(child)


def _check_pattern(node: Mapping[str, Any]) -> None:
    if node["type"] != "literal" or not isinstance(node["value"], str):
        raise ValueError("the pattern of match() must be a fixed text; put it in single quotes")
    try:
        re.compile(node["value"])
    except re.error as error:
        raise ValueError(f"{node['value']!r} is not a regular expression ({error}); correct it") from error
