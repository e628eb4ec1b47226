"""Builds the PromQL that reads one metric of all services from the data of one kind of exporter."""

import json
import re
from collections.abc import Sequence
from typing import Literal, Self

from pydantic import Field, model_validator

from ...domain.base import Value

_QUOTED = re.compile(r'"(?:[^"\\]|\\.)*"')
_SELECTED = re.compile(r"([a-zA-Z_:][a-zA-Z0-9_:]*)\{")
_SELECTED_BY_LABEL = re.compile(r'__name__="([\w.:/-]+)"')

SERVICE = "ic_service"
"""The label in an answer that names the service."""
RANK = "ic_rank"
"""The label in an answer that gives the index of its definition."""
INSTANCE = "ic_instance"
"""The label in an answer that names the instance."""
INSTANCE_LABELS = ("exported_pod", "pod", "exported_instance", "instance")
"""The labels that may name the instance; the first one present counts."""
POD_WORKLOAD = "(.+?)(?:(?:-[b-df-hj-np-tv-xz24-9]{7,10}|-[0-9]{7,})?-[b-df-hj-np-tv-xz24-9]{5}|-[0-9]+)"
"""Takes the name of a workload from that of its pod, which ends in Kubernetes' random letters or in a number."""

Unit = Literal["ms", "ratio", "percent", "count", "per_second", "bytes", "bytes_per_second", "seconds"]

_WHOLE_VALUE = "(.+)"


class Label(Value):
    """A label that may name the service, and a regular expression whose one group matches the name in it."""

    label: str = Field(pattern=r"^[a-zA-Z_@][a-zA-Z0-9_.]*$")
    take: str = _WHOLE_VALUE

    @model_validator(mode="after")
    def _one_group(self) -> Self:
        try:
            groups = re.compile(self.take).groups
        except re.error as error:
            raise ValueError(f"{self.take!r} is not a regular expression: {error}") from error
        if groups != 1:
            raise ValueError(f"{self.take!r} has {groups} groups; use exactly one, around the service's name")
        return self

    @property
    def written(self) -> str:
        """The label in a `by` clause, where a name with dots needs quotes."""
        return self.label if self.label.isidentifier() else json.dumps(self.label)


class Reading(Value):
    """How to get a metric from one kind of exporter, by exactly one of the ways below.

    In every selector `$match` is replaced by the matchers for the right environment, and `$range` by a time span with a
    few samples.

    Attributes:
        exporter: The exporter's name, for display.
        sum, mean, max: What to add up, average or take the maximum of over the series of a service.
        part, whole: A ratio: both are added up over the series of a service, and a missing part counts as 0.
        buckets, quantile: The buckets of a histogram, and the quantile to compute for each service.
        query: A complete query whose answer has one series for each service, with the label `service`.
        times: A factor that converts the unit.
        named_by: The labels that name the service here; empty: the file's.
    """

    metric: str = Field(pattern=r"^[a-z][a-z0-9_]*$")
    unit: Unit
    exporter: str = Field(min_length=1)
    sum: str = ""
    mean: str = ""
    max: str = ""
    part: str = ""
    whole: str = ""
    buckets: str = ""
    quantile: float | None = Field(default=None, gt=0, lt=1)
    query: str = ""
    times: float = 1.0
    named_by: tuple[Label, ...] = ()

    @model_validator(mode="after")
    def _one_way(self) -> Self:
        ways = [name for name in ("sum", "mean", "max", "part", "buckets", "query") if getattr(self, name)]
        if len(ways) != 1:
            raise ValueError("set exactly one of sum, mean, max, part and whole, buckets and quantile, query")
        if bool(self.part) != bool(self.whole):
            raise ValueError("part and whole belong together")
        if bool(self.buckets) != (self.quantile is not None):
            raise ValueError("buckets and quantile belong together")
        for expression in self.expressions:
            check_selectors(expression)
        return self

    @property
    def expressions(self) -> tuple[str, ...]:
        """All PromQL expressions in it."""
        every = (self.sum, self.mean, self.max, self.part, self.whole, self.buckets, self.query)
        return tuple(expression for expression in every if expression)

    @property
    def names(self) -> frozenset[str]:
        """The metric names of which at least one is needed."""
        return frozenset(name for expression in self.expressions for name in selected_names(expression))

    def promql(self, labels: Sequence[Label], *, by_instance: bool = False) -> str:
        """The query, with the service in the label `ic_service`; `$match` and `$range` are not replaced yet.

        Args:
            by_instance: Keep the instances of a service apart, in the label `ic_instance`.
        """
        by = self.named_by or tuple(labels)
        scale = f"{self.times:g} * " if self.times != 1 else ""
        group = f"{SERVICE}, {INSTANCE}" if by_instance else SERVICE

        def labelled(expression: str) -> str:
            return _first_value(named(expression, by), INSTANCE_LABELS if by_instance else (), INSTANCE)

        for expression, function in ((self.sum, "sum"), (self.mean, "avg"), (self.max, "max")):
            if expression:
                return f"{scale}{function} by ({group}) ({labelled(expression)})"
        if self.part:
            part, whole = (f"sum by ({group}) ({labelled(each)})" for each in (self.part, self.whole))
            return f"{scale}({part} or 0 * {whole}) / ({whole} > 0)"
        if self.buckets:
            return f"{scale}histogram_quantile({self.quantile}, sum by ({group}, le) ({labelled(self.buckets)}))"
        return scale + named(f"({self.query})", (Label(label="service"),))


def named(expression: str, labels: Sequence[Label]) -> str:
    """Add the service to an expression as the label `ic_service`, from the first of the labels that a series has."""
    whole_values: list[str] = []
    for each in reversed(labels):  # the last one that a series has counts, since it replaces the others
        if each.take == _WHOLE_VALUE:
            whole_values.insert(0, each.label)
            continue
        expression = relabelled(_first_value(expression, whole_values), SERVICE, each)
        whole_values = []
    return _first_value(expression, whole_values)


def relabelled(expression: str, name: str, label: Label) -> str:
    """Copy a label's value, or the part of it that `label` takes, to another label."""
    return f'label_replace({expression}, "{name}", "$1", "{label.label}", {json.dumps(label.take)})'


def selected_names(expression: str) -> list[str]:
    """The metric names in the selectors of an expression."""
    return _SELECTED.findall(_QUOTED.sub('""', expression)) + _SELECTED_BY_LABEL.findall(expression)


def check_selectors(expression: str) -> None:
    """Check that every selector begins with `$match`.

    Raises:
        ValueError: one does not, or there is none.
    """
    bare = _QUOTED.sub('""', expression)
    if "{" not in bare or any(not rest.lstrip().startswith("$match") for rest in bare.split("{")[1:]):
        raise ValueError(
            f'begin every selector of {expression!r} with $match, such as {{$match}} or {{$match,code="500"}}: '
            "it excludes practice runs and other environments"
        )


def _first_value(expression: str, labels: Sequence[str], name: str = SERVICE) -> str:
    """Copy the first label that is not empty to the label `name`, which keeps its value if all are.

    Joining the labels needs two functions for any number of them. Some servers limit the length of a query.
    """
    if not labels:
        return expression
    if len(labels) == 1:
        return relabelled(expression, name, Label(label=labels[0]))
    sources = ", ".join(f'"{label}"' for label in (*labels, name))
    joined = f'label_join({expression}, "{name}", "\\n", {sources})'
    return relabelled(joined, name, Label(label=name, take="\n*([^\n]*)(?:\n[^\n]*)*"))
