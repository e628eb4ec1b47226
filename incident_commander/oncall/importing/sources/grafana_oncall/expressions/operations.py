"""Says what Jinja's operators, filters and tests return for a field of a payload, and under which conditions.

Each operation returns its possible results as cases. Where no case applies, Jinja raises an error, and Grafana OnCall
then skips the route.
"""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple

from incident_commander.oncall.payload_fields import MISSING, PayloadField

from ...conditions import escape_re2_literal
from .logic import ALWAYS, NEVER, UNKNOWN, FieldCheck, Formula, is_plain_text, join_all, join_any, require_check
from .patterns import convert_python_pattern

type Operand = Any
"""A `PayloadField`, a constant, `MISSING` or `OPAQUE`."""

OPAQUE: Operand = object()
"""A value that was not understood."""

_FALSE_VALUES = r'|null|false|0|-?0\.0|""|\[\]|\{\}'
_LABEL_HOLDER = r"commonLabels|groupLabels|commonAnnotations|alerts\.0\.labels"
_TEXT_FILTERS = ("lower", "upper", "trim", "string")
_FALLIBLE_FILTERS = {"length": "length", "count": "length", "int": "int", "float": "float", "tojson": "tojson"}
_TEXT_METHODS = {"lower": "lower", "upper": "upper", "strip": "trim"}
_TYPE_TESTS = {"string": "string", "mapping": "object", "none": "null", "boolean": "boolean"}
_ORDERS = {">": ("above", True), "<": ("below", True), "<=": ("above", False), ">=": ("below", False)}
_MIRRORED = {">": "<", "<": ">", "<=": ">=", ">=": "<=", "==": "==", "!=": "!="}


class Possibility(NamedTuple):
    """A possible value, and when an expression has it."""

    when: Formula
    value: Operand


Possibilities = list[Possibility]


@dataclass(frozen=True, slots=True)
class JinjaOperations:
    """The operations on the payloads of one integration. Each raises ValueError for what it does not understand.

    Attributes:
        is_group: Whether the payloads are Alertmanager's, which always have their objects of labels.
    """

    is_group: bool

    def test_truth(self, value: Operand) -> Possibilities:
        """Return whether a value counts as true in `if`, `and`, `or` and `not`."""
        if value is OPAQUE:
            return [Possibility(require_check(UNKNOWN), True), Possibility(require_check(UNKNOWN), False)]
        if not isinstance(value, PayloadField):
            return [Possibility(ALWAYS, value is not MISSING and bool(value))]
        if self._is_text_or_missing(value):
            return _decide(FieldCheck(value, "", holds=False))
        return _decide(FieldCheck(value.then("json"), _FALSE_VALUES, is_pattern=True, holds=False))

    def get_member(self, holder: Operand, key: Operand) -> Possibilities:
        """Return `holder[key]`."""
        if holder is MISSING:
            return []
        if holder in ({}, [], None):
            return [Possibility(ALWAYS, MISSING)]
        is_key = type(key) is int or (isinstance(key, str) and key and not key.lstrip("-").isdecimal())
        if not isinstance(holder, PayloadField) or holder.filters or not is_key or self._is_text_or_missing(holder):
            raise ValueError("only the members of objects and lists can be read")
        return [Possibility(self._has_type(holder, "", holds=False), PayloadField((*holder.path, str(key))))]

    def compare(self, operator: str, left: Operand, right: Operand) -> Possibilities:
        """Return the result of a comparison, or of `in`."""
        if operator == "in":
            return self._test_membership(left, right)
        if isinstance(right, PayloadField):
            operator, left, right = _MIRRORED[operator], right, left
        if operator in ("==", "!="):
            equal = self._test_membership(left, [right])
            return equal if operator == "==" else [Possibility(case.when, not case.value) for case in equal]
        if type(right) not in (int, float):
            raise ValueError("only numbers can be ordered")
        name, expected = _ORDERS[operator]
        if not isinstance(left, PayloadField):
            is_beyond = PayloadField().then(name, str(right)).read(left)
            return [Possibility(ALWAYS, json.loads(is_beyond) == expected)] if is_beyond else []
        return [Possibility(case.when, case.value == expected) for case in _read_flag(left.then(name, str(right)))]

    def apply_filter(self, name: str, value: Operand, *arguments: Operand) -> Possibilities:
        """Return `value | name(arguments)`."""
        match name, arguments:
            case "default" | "d", ([] | [_] | [_, bool()]):
                is_kept = self.test_truth(value) if any(arguments[1:]) else self.apply_test("defined", value)
                default = arguments[0] if arguments else ""
                return [Possibility(case.when, value if case.value else default) for case in is_kept]
            case "regex_match" | "regex_search", [str(pattern)]:
                return self._search(value, pattern, from_start=name == "regex_match")
            case "json_dumps", [] if isinstance(value, PayloadField):
                is_defined = self.apply_test("defined", value)
                return [Possibility(case.when, value.then("json") if case.value else None) for case in is_defined]
            case _, [] if name in _TEXT_FILTERS or name in _FALLIBLE_FILTERS:
                return self._convert(name, value)
        raise ValueError(f"the filter {name} is not supported")

    def apply_test(self, name: str, value: Operand, *arguments: Operand) -> Possibilities:
        """Return `value is name(arguments)`."""
        match name, arguments:
            case "defined" | "undefined", []:
                return self._test_type(value, "", holds=name == "undefined")
            case "true" | "false", [] if isinstance(value, PayloadField):
                return _decide(FieldCheck(value.then("json"), name))
            case "eq" | "equalto" | "ne" | "in", [other]:
                return self.compare({"ne": "!=", "in": "in"}.get(name, "=="), value, other)
            case _, [] if name in _TYPE_TESTS:
                return self._test_type(value, _TYPE_TESTS[name])
        raise ValueError(f"the test {name} is not supported")

    def call_method(self, name: str, value: Operand, *arguments: Operand) -> Possibilities:
        """Return `value.name(arguments)`."""
        match name, arguments:
            case "get", [str(key), *default] if len(default) <= 1:
                return _restrict(
                    self._has_type(value, "object"), self._get(value, key, default[0] if default else None)
                )
            case "startswith" | "endswith", [str(text)]:
                pattern = re.escape(text) + (r"\Z" if name == "endswith" else "")
                results = self._search(value, pattern, from_start=name == "startswith")
                return _restrict(self._has_type(value, "string"), results)
            case _, [] if name in _TEXT_METHODS:
                return _restrict(self._has_type(value, "string"), self.apply_filter(_TEXT_METHODS[name], value))
        raise ValueError(f"the method {name} is not supported")

    def _convert(self, name: str, value: Operand) -> Possibilities:
        """Apply a filter that matchers have too."""
        if name in _TEXT_FILTERS:
            return [Possibility(ALWAYS, value.then(name) if isinstance(value, PayloadField) else _filter(name, value))]
        if isinstance(value, PayloadField):
            result = value.then(_FALLIBLE_FILTERS[name])
            return [Possibility(self._has_type(result, "", holds=False), result)]
        if not (text := _filter(_FALLIBLE_FILTERS[name], value)):
            return []
        return [Possibility(ALWAYS, text if name == "tojson" else json.loads(text))]

    def _get(self, holder: Operand, key: str, default: Operand) -> Possibilities:
        results = []
        for _, member in self.get_member(holder, key):
            results += self.apply_filter("default", member, default)
        return results

    def _test_membership(self, item: Operand, container: Operand) -> Possibilities:
        if isinstance(container, PayloadField) and isinstance(item, str):
            return self._test_contents(container, item)
        if isinstance(item, PayloadField) and isinstance(container, str):
            return _read_flag(item.then("within", container))
        if isinstance(container, str) and isinstance(item, str):
            return [Possibility(ALWAYS, item in container)]
        if isinstance(item, str) and container in (None, MISSING, {}):
            return [] if container is None else [Possibility(ALWAYS, False)]
        if not isinstance(container, list) or any(isinstance(option, PayloadField) for option in container):
            raise ValueError("a field can be compared only with constants")
        if isinstance(item, PayloadField) and container:
            return _decide(_build_equality(item, container))
        return [Possibility(ALWAYS, item in container)]

    def _test_contents(self, container: PayloadField, text: str) -> Possibilities:
        if self._is_text_or_missing(container) and text:
            return _decide(FieldCheck(container, f".*{escape_re2_literal(text)}.*", is_pattern=True))
        return _read_flag(container.then("has", text))

    def _search(self, value: Operand, pattern: str, *, from_start: bool) -> Possibilities:
        """Return whether a text matches a pattern. The result for any other value is None."""
        field = value if isinstance(value, PayloadField) else PayloadField()
        parts = convert_python_pattern(pattern, from_start=from_start, is_json=False)
        checks = [FieldCheck(field, expression, is_pattern=True, holds=holds) for expression, holds in parts]
        matches_empty = all(check._replace(field=PayloadField()).passes("") for check in checks)
        if not isinstance(value, PayloadField):
            return [
                Possibility(ALWAYS, all(check.passes(value) for check in checks) if isinstance(value, str) else None)
            ]
        is_text = self._has_type(value, "string")
        is_implied = self._is_text_or_missing(value) and not matches_empty
        return [
            Possibility(join_all(ALWAYS if is_implied else is_text, (tuple(checks),)), True),
            Possibility(join_all(is_text, join_any(*(require_check(check.opposite) for check in checks))), False),
            Possibility(self._has_type(value, "string", holds=False), None),
        ]

    def _test_type(self, value: Operand, name: str, *, holds: bool = True) -> Possibilities:
        return [
            Possibility(self._has_type(value, name, holds=holds), True),
            Possibility(self._has_type(value, name, holds=not holds), False),
        ]

    def _has_type(self, value: Operand, name: str, *, holds: bool = True) -> Formula:
        """Return when a value has a type, or when it does not. The type of a missing value has an empty name."""
        known = self._find_known_type(value) if isinstance(value, PayloadField) else _filter("type", value)
        if known is not None:
            return ALWAYS if (known == name) == holds else NEVER
        if name == "string" and self._is_text_or_missing(value):
            name, holds = "", not holds
        return require_check(FieldCheck(value.then("type"), name, holds=holds))

    def _find_known_type(self, field: PayloadField) -> str | None:
        if field.filters:
            return "string" if field.filters[-1][0] in _TEXT_FILTERS else None
        path = ".".join(field.path)
        if not path or (self.is_group and re.fullmatch(rf"{_LABEL_HOLDER}|alerts\.0", path)):
            return "object"
        return "list" if self.is_group and path == "alerts" else None

    def _is_text_or_missing(self, field: PayloadField) -> bool:
        if field.filters:
            return field.filters[-1][0] in (*_TEXT_FILTERS, "json", "tojson")
        return self.is_group and bool(re.fullmatch(_LABEL_HOLDER, ".".join(field.path[:-1])))


def _decide(check: FieldCheck) -> Possibilities:
    return [Possibility(require_check(check), True), Possibility(require_check(check.opposite), False)]


def _read_flag(field: PayloadField) -> Possibilities:
    return [
        Possibility(require_check(FieldCheck(field, "true")), True),
        Possibility(require_check(FieldCheck(field, "false")), False),
    ]


def _restrict(when: Formula, cases: Possibilities) -> Possibilities:
    return [Possibility(join_all(when, case.when), case.value) for case in cases]


def _filter(name: str, constant: Operand) -> str:
    return PayloadField().then(name).read(constant)


def _build_equality(field: PayloadField, options: Sequence[Operand]) -> FieldCheck:
    """Return the check that a field equals one of some constants, as Python compares them."""
    texts = list(options)
    if not all(isinstance(option, str) and is_plain_text(option) for option in options):
        field = field.then("json")
        texts = [text for option in options for text in _spell_as_json(option)]
    if len(texts) == 1:
        return FieldCheck(field, texts[0])
    return FieldCheck(field, "|".join(map(escape_re2_literal, dict.fromkeys(texts))), is_pattern=True)


def _spell_as_json(constant: Operand) -> list[str]:
    if constant is MISSING:
        return [""]
    if isinstance(constant, list) and constant:
        raise ValueError("lists cannot be compared")
    if not isinstance(constant, int | float):
        return [json.dumps(constant)]
    return [json.dumps(same) for same in (int(constant), float(constant), bool(constant)) if same == constant]
