"""Names the service of a series by its labels: in PromQL for the server, and in Python for series that were read."""

import json
import re
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass
from typing import Annotated, Self

from pydantic import AfterValidator, Field, model_validator

from ...domain.base import Value

SERVICE = "ic_service"
"""The label in an answer that names the service."""
POD_WORKLOAD = "(.+?)(?:(?:-[b-df-hj-np-tv-xz24-9]{7,10}|-[0-9]{7,})?-[b-df-hj-np-tv-xz24-9]{5}|-[0-9]+)"
"""Takes the name of a workload from that of its pod, which ends in Kubernetes' random letters or in a number."""

_WHOLE_VALUE = "(.+)"
_NAMED_PATTERNS = {"$workload": POD_WORKLOAD, "$any_container": "app|application|main|server|service"}
_REST = "(?s:\n.*)?"
"""The values after the first, where several are joined by line breaks."""


def _groups(pattern: str) -> int:
    try:
        return re.compile(pattern).groups
    except re.error as error:
        raise ValueError(f"{pattern!r} is not a regular expression: {error}") from error


def _without_group(pattern: str) -> str:
    if _groups(pattern):
        raise ValueError(f"{pattern!r} has a group; write it as (?:...)")
    return pattern


LabelName = Annotated[str, Field(pattern=r"^[a-zA-Z_@][a-zA-Z0-9_.]*$")]
Pattern = Annotated[str, AfterValidator(lambda text: _NAMED_PATTERNS.get(text, text))]
PlainPattern = Annotated[Pattern, AfterValidator(_without_group)]


class Condition(Value):
    """A regular expression, without a capturing group, that the whole value of a label must match."""

    label: LabelName
    matches: PlainPattern


class Label(Value):
    """A label that may name the service, and a regular expression whose one group matches the name in it.

    Attributes:
        when: It counts only in the series for which this holds.
        otherwise: The labels to try in turn if a series does not have `label`.
    """

    label: LabelName
    take: Pattern = _WHOLE_VALUE
    when: Condition | None = None
    otherwise: tuple[LabelName, ...] = ()

    @model_validator(mode="after")
    def _one_group(self) -> Self:
        if (groups := _groups(self.take)) != 1:
            raise ValueError(f"{self.take!r} has {groups} groups; use exactly one, around the service's name")
        return self

    def name_in(self, labels: Mapping[str, str]) -> str:
        """The service that it names in the labels of a series; empty if it names none."""
        if self.when is not None and not re.fullmatch(self.when.matches, labels.get(self.when.label, "")):
            return ""
        found = re.fullmatch(self.take, next(filter(None, map(labels.get, (self.label, *self.otherwise))), ""))
        return (found[1] or "") if found else ""


class Scrapers(Value):
    """The names of what scrapes, exports or forwards series. All are regular expressions without a group.

    Attributes:
        forwarders: Words in the names of jobs and programs that deliver the series of other services.
        tools: Words in the names of other monitoring tools.
        endings: What is removed from the end of a name.
    """

    forwarders: tuple[PlainPattern, ...] = ()
    tools: tuple[PlainPattern, ...] = ()
    endings: tuple[PlainPattern, ...] = ()

    @property
    def pattern(self) -> str:
        """Matches the whole name of a forwarder or a tool."""
        return _with_word((*self.forwarders, *self.tools))

    def is_forwarder(self, name: str) -> bool:
        """Whether a name is that of a forwarder."""
        return bool(re.fullmatch(_with_word(self.forwarders), name))


@dataclass(frozen=True, slots=True)
class Naming:
    """Names a service by the first of the labels whose value is no scraper's name, or else by the first of all."""

    labels: Sequence[Label]
    scrapers: Scrapers = Scrapers()  # noqa: RUF009 - it is immutable

    @property
    def written(self) -> list[str]:
        """The labels that it reads, for a `by` clause, where a name with dots needs quotes."""
        read = (
            name
            for each in self.labels
            for name in (each.label, *each.otherwise, *([each.when.label] if each.when else ()))
        )
        return [name if name.isidentifier() else json.dumps(name) for name in dict.fromkeys(read)]

    @property
    def ending(self) -> str:
        """A regular expression for what may follow a service's name in the value of a label."""
        return f"(?:{'|'.join(self.scrapers.endings)})?" if self.scrapers.endings else ""

    def among(self, present: Set[str]) -> "Naming":
        """The same naming for series that have only these labels. Each label that is left out saves the server time."""
        kept = [
            each.model_copy(update={"label": names[0], "otherwise": tuple(names[1:])})
            for each in self.labels
            if (names := [name for name in (each.label, *each.otherwise) if name in present])
        ]
        return Naming(kept, self.scrapers) if kept else self

    def service_of(self, labels: Mapping[str, str]) -> str:
        """The service of a series, as `named` gives it; empty if no label names one."""
        names = [name for each in self.labels if (name := each.name_in(labels))]
        own = (name for name in names if not re.fullmatch(self.scrapers.pattern, name))
        found = re.fullmatch(self._name, next(own, names[0] if names else ""))
        return found[1] if found else ""

    def named(self, expression: str) -> str:
        """Add the service to the series of an expression, as the label `ic_service`."""
        sources: list[str] = []
        for each in self.labels:
            if each.take == _WHOLE_VALUE and each.when is None:
                sources += (each.label, *each.otherwise)
            else:
                sources.append(f"ic_{len(sources)}")
                expression = relabelled(expression, sources[-1], each)
        if self.scrapers == Scrapers():
            return first_value(expression, sources, SERVICE)
        # RE2 cannot say "not a scraper". So scrapers are skipped, and the first name is repeated at the end.
        joined = _joined(expression, SERVICE, sources)
        repeated = _replaced(joined, SERVICE, SERVICE, f"(\n*([^\n]*){_REST})", "$1\n$2")
        return _replaced(repeated, SERVICE, SERVICE, f"(?-s:(?:(?:{self.scrapers.pattern})?\n)*{self._name}){_REST}")

    @property
    def _name(self) -> str:
        return f"(.*kube-state-metrics|.+?|){self.ending}"


def relabelled(expression: str, name: str, label: Label) -> str:
    """Copy a label's value, or the part of it that `label` takes, to another label."""
    if label.when is None and not label.otherwise:
        return _replaced(expression, name, label.label, label.take)
    tested, condition = ((label.when.label,), f"(?:{label.when.matches})\n") if label.when else ((), "")
    joined = _joined(expression, name, (*tested, label.label, *label.otherwise))
    return _replaced(joined, name, name, f"(?-s:{condition}\n*(?:{label.take})){_REST}")


def first_value(expression: str, labels: Sequence[str], name: str) -> str:
    """Copy the first label that is not empty to the label `name`.

    Joining the labels needs two functions for any number of them. Some servers limit the length of a query.
    """
    if not labels:
        return expression
    if len(labels) == 1:
        return _replaced(expression, name, labels[0], _WHOLE_VALUE)
    return _replaced(_joined(expression, name, labels), name, name, f"\n*([^\n]*){_REST}")


def _joined(expression: str, name: str, labels: Sequence[str]) -> str:
    return f'label_join({expression},"{name}","\\n",{",".join(map(json.dumps, labels))})'


def _replaced(expression: str, name: str, source: str, pattern: str, replacement: str = "$1") -> str:
    """Set a label, or empty it if the pattern does not match: VictoriaMetrics 1.79 would leave a stale value."""
    always = json.dumps(f"(?:{pattern})|(?s:.*)")
    return f'label_replace({expression},"{name}",{json.dumps(replacement)},"{source}",{always})'


def _with_word(words: Sequence[str]) -> str:
    return f"(?:.*[-_./])?(?:{'|'.join(words)})(?:[-_.:/].*)?" if words else ""
