"""Derives a series' service from its labels, both in PromQL on the server and in Python after reading."""

import json
import re
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, replace
from typing import Annotated, Self

from pydantic import AfterValidator, Field, model_validator

from incident_commander.core.base import Value

from .selectors import escape_regex as escape_regex
from .selectors import format_label_name, is_plain, list_name_spellings
from .spelling import add_classic_labels

SERVICE = "ic_service"
"""The label that carries the service name in query results."""
POD_WORKLOAD = "(.+?)(?:(?:-[b-df-hj-np-tv-xz24-9]{7,10}|-[0-9]{7,})?-[b-df-hj-np-tv-xz24-9]{5}|-[0-9]+)"
"""A pattern that extracts the workload name from a pod name by removing the random suffix or number."""
WITHOUT_NUMBER = r"/?([A-Za-z][A-Za-z0-9_.-]{0,62}?)(?:[-_.]?[0-9]+(?:[a-z]|\.[a-z0-9]+)?)?"
"""A pattern that removes a replica's number from a name such as `web01`, `/shop-web-1` or `shop_web.1.x8f2`."""

_SPLIT = "ic_split"
_WHOLE_VALUE = "(.+)"
_NAMED_PATTERNS = {
    "$workload": POD_WORKLOAD,
    "$any_container": "app|application|main|server|service",
    "$without_number": WITHOUT_NUMBER,
}
_REST = "(?s:\n.*)?"
"""A pattern that matches everything after the first value in a list of label values joined with line breaks."""


def _groups(pattern: str) -> int:
    try:
        return re.compile(pattern).groups
    except re.error as error:
        raise ValueError(f"{pattern!r} is not a regular expression: {error}") from error


def _without_group(pattern: str) -> str:
    if _groups(pattern):
        raise ValueError(f"{pattern!r} has a group; write it as (?:...)")
    return pattern


LabelName = Annotated[str, Field(pattern=r"^[a-zA-Z_@][a-zA-Z0-9_./-]*$")]
Pattern = Annotated[str, AfterValidator(lambda text: _NAMED_PATTERNS.get(text, text))]
PlainPattern = Annotated[Pattern, AfterValidator(_without_group)]


class LabelCondition(Value):
    """A regular expression that a label's entire value must match. It must not have a capturing group."""

    label: LabelName
    matches: PlainPattern


class ServiceLabel(Value):
    """A label that can identify the service, with a regular expression whose single group captures the name.

    Attributes:
        when: A condition that a series must meet for the label to be used.
        otherwise: The labels to try in turn if a series does not have `label`.
    """

    label: LabelName
    take: Pattern = _WHOLE_VALUE
    when: LabelCondition | None = None
    otherwise: tuple[LabelName, ...] = ()

    @model_validator(mode="after")
    def _one_group(self) -> Self:
        if (groups := _groups(self.take)) != 1:
            raise ValueError(f"{self.take!r} has {groups} groups; use exactly one, around the service's name")
        return self

    def name_in(self, labels: Mapping[str, str]) -> str:
        """Extract a service name from this label of a series. Return an empty string if there is none."""
        if self.when is not None and not re.fullmatch(self.when.matches, labels.get(self.when.label, "")):
            return ""
        found = re.fullmatch(self.take, next(filter(None, map(labels.get, (self.label, *self.otherwise))), ""))
        return (found[1] or "") if found else ""


JOB = ServiceLabel(label="job", take="(?:.*/)?(.+?)(?:[-_]?exporter)?")
"""The scrape job, without the namespace that some operators put before it and without the word `exporter`."""


class Scrapers(Value):
    """Patterns for the names of scrapers, exporters and forwarders. The patterns must not have capturing groups.

    Attributes:
        forwarders: Words that identify jobs and programs that forward other services' series.
        tools: Words that identify other monitoring tools.
        endings: Suffixes to remove from a service name.
    """

    forwarders: tuple[PlainPattern, ...] = ()
    tools: tuple[PlainPattern, ...] = ()
    endings: tuple[PlainPattern, ...] = ()

    @property
    def pattern(self) -> str:
        """A regular expression that matches the whole name of a forwarder or a monitoring tool."""
        return _with_word((*self.forwarders, *self.tools))

    def is_scraper(self, name: str) -> bool:
        return bool(re.fullmatch(self.pattern, name))

    def is_forwarder(self, name: str) -> bool:
        return bool(re.fullmatch(_with_word(self.forwarders), name))


@dataclass(frozen=True, slots=True)
class Split:
    """A rule that gives several programs their own names, where the usual labels give them all the same one.

    Attributes:
        names: The names to replace.
        by: The label that tells the programs apart. A series without a matching value keeps its name.
        template: The new name, in which `{name}` is the old name and `{value}` is what `by` captures.
    """

    names: tuple[str, ...]
    by: ServiceLabel
    template: str = "{value}"

    def rename_service(self, name: str, labels: Mapping[str, str]) -> str:
        """Return the name of a series' service after this rule."""
        value = self.by.name_in(labels) if name in self.names else ""
        return self.template.format(name=name, value=value) if value else name

    def add_service_label(self, expression: str) -> str:
        """Wrap an expression to apply this rule to the `ic_service` label."""
        joined = _wrap_in_label_join(expression, _SPLIT, (SERVICE, self.by.label, *self.by.otherwise))
        pattern = f"(?-s:({'|'.join(map(escape_regex, self.names))})\n+(?:{self.by.take})){_REST}"
        replacement = self.template.format(name="${1}", value="${2}")
        return f'label_replace({joined},"{SERVICE}","{replacement}","{_SPLIT}",{json.dumps(pattern)})'


@dataclass(frozen=True, slots=True)
class Naming:
    """The rules for deriving a series' service from its labels.

    The service name comes from the first label that does not name a scraper. If every label names a scraper, the first
    label is used.

    Attributes:
        splits: The rules that discovery found for telling programs apart. They apply in turn to that name.
        dotted: The server's labels whose names are not identifiers, such as `service.name`.
    """

    labels: Sequence[ServiceLabel]
    scrapers: Scrapers = Scrapers()  # noqa: RUF009 - it is immutable
    splits: tuple[Split, ...] = ()
    dotted: frozenset[str] = frozenset()

    @property
    def is_literal(self) -> bool:
        """Whether the labels count exactly as they are written, as those in a user's own queries file do."""
        return self.scrapers == Scrapers()

    @property
    def label_names(self) -> list[str]:
        """The names of the labels that the rules read."""
        rules = (*self.labels, *(each.by for each in self.splits))
        conditions = (each.when.label for each in rules if each.when)
        return list(dict.fromkeys((*(name for each in rules for name in (each.label, *each.otherwise)), *conditions)))

    @property
    def written(self) -> list[str]:
        """The labels that the rules read, formatted for a `by` clause. Names with dots are quoted."""
        return [format_label_name(name) for name in self.label_names]

    @property
    def ending(self) -> str:
        """A regular expression for the optional suffixes that may follow a service's name in a label value."""
        return f"(?:{'|'.join(self.scrapers.endings)})?" if self.scrapers.endings else ""

    def among(self, present: Set[str]) -> Naming:
        """Return the rules restricted to the labels that are present. Omitting labels makes queries faster.

        The dotted spellings that are present are added. A label that starts with a capital letter is always kept,
        because VictoriaMetrics 1.79 does not list it.
        """
        dotted = frozenset(name for name in present if not is_plain(name))
        kept = []
        for each in self.labels:
            spelled = list_name_spellings((each.label, *each.otherwise), dotted)
            if names := [name for name in spelled if name in present or name[0].isupper()]:
                kept.append(each.model_copy(update={"label": names[0], "otherwise": tuple(names[1:])}))
        return replace(self, labels=kept or self.labels, dotted=dotted)

    def by_labels(self, labels: Sequence[ServiceLabel]) -> Naming:
        """Return the rules for an exporter that has its own labels for the service, or these rules if it has none."""
        return replace(self, labels=labels, scrapers=Scrapers()) if labels else self

    def with_splits(self, splits: Sequence[Split]) -> Naming:
        """Return rules that also tell apart the programs that discovery found under one name."""
        return replace(self, splits=tuple(splits))

    def with_jobs(self, jobs: Sequence[str]) -> Naming:
        """Return rules that name the series of these jobs after the job, where these would use the host's name."""
        at = next((at for at, each in enumerate(self.labels) if each.label == "instance"), None)
        if at is None or not jobs:
            return self
        by_job = JOB.updated({"when": LabelCondition(label="job", matches="|".join(map(escape_regex, jobs)))})
        return replace(self, labels=(*self.labels[:at], by_job, *self.labels[at:]))

    def service_of(self, labels: Mapping[str, str]) -> str:
        """Return the service that `add_service_label` gives a series, or an empty string if no label identifies one."""
        return self.part_of(self.unsplit_name(labels)[0], labels)

    def unsplit_name(self, labels: Mapping[str, str]) -> tuple[str, str]:
        """Return a series' service before any split, and the label that names it. Both are empty if there is none."""
        labels = add_classic_labels(labels)
        names = [(name, each.label) for each in self.labels if (name := each.name_in(labels))]
        own = (each for each in names if not re.fullmatch(self.scrapers.pattern, each[0]))
        name, label = next(own, names[0] if names else ("", ""))
        found = re.fullmatch(self._name, name)
        return (found[1], label) if found else ("", "")

    def part_of(self, name: str, labels: Mapping[str, str]) -> str:
        """Return the part of a split service that a series belongs to, or `name` if it was not split."""
        for split in self.splits:
            name = split.rename_service(name, labels)
        return name

    def add_service_label(self, expression: str) -> str:
        """Wrap an expression to store each series' service name in the `ic_service` label."""
        expression = self._named_by_labels(expression)
        for split in self.splits:
            expression = split.add_service_label(expression)
        return expression

    def _named_by_labels(self, expression: str) -> str:
        sources: list[str] = []
        for each in self.labels:
            if each.take == _WHOLE_VALUE and each.when is None:
                sources += (each.label, *each.otherwise)
            else:
                sources.append(f"ic_{len(sources)}")
                expression = copy_label(expression, sources[-1], each)
        if self.is_literal:
            return copy_first_label(expression, sources, SERVICE)
        # RE2 cannot say "not a scraper". So scrapers are skipped, and the first name is repeated at the end.
        joined = _wrap_in_label_join(expression, SERVICE, sources)
        repeated = _wrap_in_label_replace(joined, SERVICE, SERVICE, f"(\n*([^\n]*){_REST})", "$1\n$2")
        return _wrap_in_label_replace(
            repeated, SERVICE, SERVICE, f"(?-s:(?:(?:{self.scrapers.pattern})?\n)*{self._name}){_REST}"
        )

    @property
    def _name(self) -> str:
        return f"(.*kube-state-metrics|.+?|){self.ending}"


def copy_label(expression: str, name: str, label: ServiceLabel) -> str:
    """Wrap an expression to copy a label's value, or the part that `label.take` captures, to the label `name`."""
    if label.when is None and not label.otherwise:
        return _wrap_in_label_replace(expression, name, label.label, label.take)
    tested, condition = ((label.when.label,), f"(?:{label.when.matches})\n") if label.when else ((), "")
    joined = _wrap_in_label_join(expression, name, (*tested, label.label, *label.otherwise))
    return _wrap_in_label_replace(joined, name, name, f"(?-s:{condition}\n*(?:{label.take})){_REST}")


def build_service_vector(name: str) -> str:
    """Return an expression with one series, which has only the label of a service."""
    return f'label_replace(vector(1), "{SERVICE}", {json.dumps(name.replace("$", "$$"), ensure_ascii=False)}, "", "")'


def copy_first_label(expression: str, labels: Sequence[str], name: str) -> str:
    """Wrap an expression to copy the first non-empty label to the label `name`.

    The labels are joined first, so that two function calls suffice for any number of labels. This matters because some
    servers limit the length of a query.
    """
    if not labels:
        return expression
    if len(labels) == 1:
        return _wrap_in_label_replace(expression, name, labels[0], _WHOLE_VALUE)
    return _wrap_in_label_replace(_wrap_in_label_join(expression, name, labels), name, name, f"\n*([^\n]*){_REST}")


def _wrap_in_label_join(expression: str, name: str, labels: Sequence[str]) -> str:
    return f'label_join({expression},"{name}","\\n",{",".join(map(json.dumps, labels))})'


def _wrap_in_label_replace(expression: str, name: str, source: str, pattern: str, replacement: str = "$1") -> str:
    """Wrap an expression to set a label, or to clear the label if the pattern does not match.

    The label is cleared explicitly because VictoriaMetrics 1.79 would otherwise keep a stale value.
    """
    always = json.dumps(f"(?:{pattern})|(?s:.*)")
    return f'label_replace({expression},"{name}",{json.dumps(replacement)},"{source}",{always})'


def _with_word(words: Sequence[str]) -> str:
    return f"(?:.*[-_./])?(?:{'|'.join(words)})(?:[-_.:/].*)?" if words else ""
