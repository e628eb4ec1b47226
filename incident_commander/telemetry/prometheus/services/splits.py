"""Finds the labels that tell programs apart where the usual labels give several of them the same name.

That happens if one job scrapes a whole platform, such as ECS, or if the same software is installed twice.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain, combinations

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.hosts import Address
from incident_commander.core.discovery.programs import find_program_by_name, split_lower_case_words
from incident_commander.core.telemetry import FormerName, Gap
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.core.utilities.grouping import group_by

from ..naming import JOB, WITHOUT_NUMBER, Naming, ServiceLabel, Split
from ..selectors import escape_regex, list_name_spellings, underscore_name
from .label_roles import LabelPattern, load_label_roles
from .senders import find_pushed_series
from .survey import OF_MACHINES, PROBE, PROCESSES, Labels, SeriesSurvey, get_metric_prefix

MAX_RULE_CHARACTERS = 3_000
"""The maximum length of all rules that tell programs apart. A query has them twice, and must stay below 16 KiB."""
MAX_COMPARED_PROGRAMS = 50
"""The maximum number of different sets of metrics that are compared in pairs, to see whether a job has two programs."""

_NAMED = 3
_OF_SCRAPE = ("job", "exported_job", "container")
"""The labels that give a name when no label states the service."""
_HOST = ServiceLabel(label="instance", take=r"([a-z][a-z0-9_-]{0,62}?)(?:[-_]?[0-9]+)?(?:\.[a-z][^:/]*)?:[0-9]+")
_HOST_IN_URL = ServiceLabel(label="instance", take=r"[a-z]+://(?:[^@/]*@)?([a-z][^:/.]*)(?:[:/.].*)?")
_NAMESPACE_OF_JOB = ServiceLabel(label="exported_job", otherwise=("job",), take="([^/]+)/[^/]+")
_NUMBERED_CONTAINER = re.compile(r"/?[A-Za-z][\w.-]{0,62}[-_.][0-9]+(?:\.[a-z0-9]+)?")
_PROGRAM_NAME = re.compile(r"(?![0-9a-f-]{12,}$)[A-Za-z][\w.-]{1,62}")
_POD_LABELS = ("pod", "kubernetes_pod_name", "k8s_pod_name")
_REMEDY = "add a label `service` to its targets, or list your own label under `labels` in IC_PROMETHEUS_QUERIES"
_TOO_MANY = "select one environment with IC_PROMETHEUS_MATCH, or add a label `service` with a unique name"


@dataclass(frozen=True, slots=True)
class _Member:
    """A target, or a program that pushes its metrics.

    Attributes:
        name: Its service by the usual labels. `source` is the label that has this name.
        prefixes: The first words of its sampled metrics, which show what program it is.
        own_names: The services that its series name themselves, as Spring's `application` label does.
    """

    labels: Labels
    name: str
    source: str
    is_scraped: bool
    prefixes: frozenset[str] = frozenset()
    own_names: frozenset[str] = frozenset()

    @property
    def process(self) -> str:
        """The pod or the host that it runs in."""
        pod = next(filter(None, map(self.labels.get, _POD_LABELS)), "")
        instance = self.labels.get("exported_instance") or self.labels.get("instance", "")
        return f"{self.labels.get('namespace', '')}/{pod}" if pod else Address.of(instance).host


@dataclass(frozen=True, slots=True)
class Separation:
    """The result of telling programs apart.

    Attributes:
        parts: Each new service, with the name that it had and the labels that identify it.
        platforms: The jobs that are no service, because each series of their targets names its own.
        gaps: The jobs whose programs cannot be told apart.
    """

    splits: tuple[Split, ...] = ()
    parts: tuple[FormerName, ...] = ()
    platforms: tuple[str, ...] = ()
    gaps: tuple[Gap, ...] = ()


@dataclass(slots=True)
class _Findings:
    splits: list[Split] = field(default_factory=list)
    platforms: list[str] = field(default_factory=list)
    mixed: list[str] = field(default_factory=list)


def find_program_separation(survey: SeriesSurvey, naming: Naming) -> Separation:
    """Find the rules that give each program in a survey its own name."""
    if naming.is_literal:
        return Separation()
    members, found = list(_members(survey, naming)), _Findings()
    found.splits += _numbered_containers(members)
    for name, same in _by_name((each for each in members if _is_unnamed(each, naming)), ()).items():
        _separate_programs(name, same, found, naming)
    workloads = list(_workloads(members, naming))
    for rule, among in ((_by_release, members), (_by_namespace, members + workloads), (_by_scrape, members)):
        named = _by_name(among, found.splits)
        own = {name: same for name, same in named.items() if not naming.scrapers.is_scraper(name)}
        found.splits += _combine_splits(split for name, same in own.items() for split in rule(name, same))
    found.splits += _by_job_on_machine(members, survey, found.splits)
    splits, too_many = _within_limit(found.splits)
    gaps = (
        *_gap("the programs that the job {} scrapes cannot be told apart", found.mixed, _REMEDY),
        *_gap("too many services share a name, so the installations of {} are not told apart", too_many, _TOO_MANY),
    )
    parts = dict.fromkeys(part for each in members + workloads if (part := _part(each, splits)))
    return Separation(splits, tuple(parts), tuple(found.platforms), gaps)


def _members(survey: SeriesSurvey, naming: Naming) -> Iterator[_Member]:
    """Yield the targets and senders, except for probes, agents and the exporters of machines."""
    tools = {each.target for each in survey.roles if each.name in (PROBE, PROCESSES, *OF_MACHINES)} | survey.reporters
    jobs_of_tools = {job for job, _ in tools}
    series = group_by((*survey.roles, *survey.own), lambda one: one.target)
    for each in survey.targets:
        if each.target in tools or (not each.value and each.target[0] in jobs_of_tools):
            continue
        name, source = naming.unsplit_name(each.labels)
        prefixes = frozenset(get_metric_prefix(one.name) for one in series.get(each.target, ()))
        own_names = frozenset(naming.unsplit_name(one.labels)[0] for one in series.get(each.target, ()))
        yield _Member(each.labels, name, source, True, prefixes, own_names)
    for each in find_pushed_series(survey, naming):
        yield _Member(each.labels, *naming.unsplit_name(each.labels), is_scraped=False)


def _workloads(members: Iterable[_Member], naming: Naming) -> Iterator[_Member]:
    """Yield the pods of each service that has several namespaces, under the name that their CPU and memory have."""
    groups = _by_name(members, ()).values()
    for each in chain.from_iterable(same for same in groups if len(_values(ServiceLabel(label="namespace"), same)) > 1):
        labels = {name: each.labels[name] for name in (*_POD_LABELS, "namespace") if name in each.labels}
        name, source = naming.unsplit_name(labels)
        if name not in ("", each.name):
            yield _Member(labels, name, source, is_scraped=False)


def _by_name(members: Iterable[_Member], splits: Sequence[Split]) -> dict[str, list[_Member]]:
    naming = Naming((), splits=tuple(splits))
    groups = group_by(members, lambda member: naming.part_of(member.name, member.labels))
    return {name: same for name, same in sorted(groups.items()) if name}


def _is_unnamed(member: _Member, naming: Naming) -> bool:
    """Return whether no label states a member's service, so that it is named after the way it is scraped."""
    if naming.scrapers.is_scraper(member.name):
        return naming.scrapers.is_forwarder(member.name)
    return member.source in _OF_SCRAPE


def _numbered_containers(members: Iterable[_Member]) -> Iterator[Split]:
    """Yield a rule that joins containers such as `shop-web-1` and `shop-web-2`, which are replicas of one program."""
    numbered = [each for each in members if each.source == "container" and _NUMBERED_CONTAINER.fullmatch(each.name)]
    stated = _labels_of(numbered, load_label_roles().platforms)
    by = next(stated, ServiceLabel(label="container", take=WITHOUT_NUMBER))
    if numbered:
        yield Split(tuple(sorted({each.name for each in numbered})), by)


def _separate_programs(name: str, members: Sequence[_Member], found: _Findings, naming: Naming) -> None:
    """Add the rule that separates the programs with one name, or note that there is none."""
    scraped = [each for each in members if each.is_scraped]
    is_own_software = any(name in each.prefixes for each in scraped)  # such as Consul's own servers
    is_platform = load_label_roles().is_platform(name) and not is_own_software
    is_mixed = is_platform or _has_different_programs(scraped)
    by = _separating_label(members, is_platform=is_platform, is_mixed=is_mixed)
    own_names = {own for each in scraped for own in each.own_names}
    new_names = {by.name_in(each.labels) for each in members} if by else set()
    if is_platform and own_names and name not in own_names and not own_names <= new_names:
        found.platforms.append(name)
        return
    if by:
        found.splits.append(Split((name,), by))
    left = [each for each in scraped if not (by and by.name_in(each.labels))]
    if len(left) > 1 and (is_platform or _has_different_programs(left)) and not naming.scrapers.is_forwarder(name):
        found.mixed.append(name)


def _separating_label(members: Sequence[_Member], *, is_platform: bool, is_mixed: bool) -> ServiceLabel | None:
    """Return the label whose values are the names of the members' programs, or None if there is none."""
    roles, scraped = load_label_roles(), [each for each in members if each.is_scraped]
    stated = [*_labels_of(members, roles.platforms), *_labels_of(scraped, roles.targets)]
    if by := next((each for each in stated if len(_values(each, members)) > 1), None):
        return by
    if stated and is_platform and not _has_different_programs(scraped):
        return stated[0]  # the platform runs only one program so far
    for by in _labels_of(scraped, roles.hints):
        has_replicas = max(_values(by, scraped).values()) > 1
        if (is_mixed or has_replicas) and _names_programs(by, scraped):
            return by
    names = sorted({name for each in scraped for name in each.labels if roles.may_name_program(name)})
    others = (*(ServiceLabel(label=name, take=WITHOUT_NUMBER) for name in names), _HOST) if is_mixed else ()
    return next((each for each in others if _names_programs(each, scraped)), None)


def _labels_of(members: Sequence[_Member], patterns: Iterable[LabelPattern]) -> Iterator[ServiceLabel]:
    """Yield the labels that match the patterns and name some member, those that name the most members first."""
    names = {name for each in members for name in each.labels}
    labels = [label for pattern in patterns for label in pattern.among(names) if _values(label, members)]
    yield from sorted(labels, key=lambda label: -_values(label, members).total())


def _values(label: ServiceLabel, members: Iterable[_Member]) -> Counter[str]:
    return Counter(value for each in members if (value := label.name_in(each.labels)))


def _names_programs(label: ServiceLabel, members: Sequence[_Member]) -> bool:
    """Return whether a label of unknown meaning gives all members the names of several different programs."""
    values, replica_words = _values(label, members), load_label_roles().replica_words
    programs = {tuple(word for word in split_lower_case_words(value) if word not in replica_words) for value in values}
    is_complete = values.total() == len(members) and all(map(_PROGRAM_NAME.fullmatch, values))
    return is_complete and len(programs) > 1 and "localhost" not in values


def _has_different_programs(members: Iterable[_Member]) -> bool:
    """Return whether two members have no kind of metric in common."""
    kinds = sorted({each.prefixes for each in members if each.prefixes}, key=sorted)[:MAX_COMPARED_PROGRAMS]
    return any(one.isdisjoint(other) for one, other in combinations(kinds, 2))


def _by_release(name: str, members: Sequence[_Member]) -> Iterator[Split]:
    """Yield the rules that name each Helm release as Helm names its objects, such as `orders-postgresql`."""
    for label in _list_present_spellings(load_label_roles().releases, members):
        releases = _installations(ServiceLabel(label=label), members)
        complete = [each for each in releases if name in each]
        prefixes = [each for each in releases if name not in each]
        for values, template in ((prefixes, "{value}-{name}"), (complete, "{value}")):
            if values:
                yield Split((name,), ServiceLabel(label=label, take=_one_of(values)), template)
        if releases:
            return


def _by_namespace(name: str, members: Sequence[_Member]) -> Iterator[Split]:
    """Yield the rule that adds the namespace to a name. The only namespace for production keeps the name."""
    labels = _list_present_spellings(load_label_roles().namespaces, members)
    by = ServiceLabel(label=labels[0], otherwise=tuple(labels[1:])) if labels else _NAMESPACE_OF_JOB
    if not labels and any(each.source not in _OF_SCRAPE and each.is_scraped for each in members):
        return  # what comes before the slash is then the namespace of a PodMonitor
    namespaces = _installations(by, members)
    production = [
        each for each in namespaces if not load_label_roles().production_words.isdisjoint(split_lower_case_words(each))
    ]
    if renamed := [each for each in namespaces if [each] != production]:
        take = _one_of(renamed) + ("" if labels else "/[^/]+")
        yield Split((name,), by.updated({"take": take}), "{name}-{value}")


def _by_scrape(name: str, members: Sequence[_Member]) -> Iterator[Split]:
    """Yield the rule for servers that are all named after their software, but have their own job or address."""
    if not find_program_by_name(name):
        return
    if all(each.source in _OF_SCRAPE for each in members) and _installations(_HOST_IN_URL, members):
        yield Split((name,), _HOST_IN_URL)
    elif jobs := _installations(JOB, members):
        is_of_platform = any(load_label_roles().is_platform(job) for job in jobs)
        yield from () if is_of_platform else [Split((name,), JOB)]


def _by_job_on_machine(members: Sequence[_Member], survey: SeriesSurvey, splits: Sequence[Split]) -> Iterator[Split]:
    """Yield a rule for each server that has its machine's name. If it is its job's only one, it gets the job's name."""
    exporters = [series for series in survey.roles if series.name in OF_MACHINES]
    machines = {Address.of(series.target[1]).name for series in exporters}
    machines |= {series.labels.get("nodename", "") for series in survey.roles}
    named = _by_name(members, splits)
    servers = Counter(job for same in named.values() for job in _values(JOB, same))
    for name, same in named.items():
        job, *other_jobs = _values(JOB, same) or ("",)
        is_named_after_machine = name in machines and all(member.source == "instance" for member in same)
        if is_named_after_machine and not other_jobs and servers[job] == 1 and job not in {*named, *machines}:
            # The series of the machine have the same name, and must keep it.
            yield Split((name,), JOB.updated({"take": f"(?:.*/)?{_one_of([job])}(?:[-_]?exporter)?"}))


def _installations(by: ServiceLabel, members: Sequence[_Member]) -> list[str]:
    """Return a label's values if they stand for separate installations, and otherwise nothing.

    They do not if one process has two of them, or if they only tell a canary from the rest.
    """
    values_of: dict[str, set[str]] = defaultdict(set)
    for each in members:
        if value := by.name_in(each.labels):
            values_of[each.process].add(value)
    values = sorted(set[str]().union(*values_of.values()))
    is_scraped_twice = any(len(own) > 1 for process, own in values_of.items() if process not in ("", "localhost"))
    variants = load_label_roles().replica_words
    distinct = {tuple(word for word in split_lower_case_words(value) if word not in variants) for value in values}
    return values if len(distinct) > 1 and not is_scraped_twice else []


def _list_present_spellings(labels: Sequence[str], members: Iterable[_Member]) -> list[str]:
    """Return the spellings of these labels that some member has."""
    present = {name for each in members for name in each.labels}
    return [name for name in list_name_spellings(labels, present) if name in present]


def _one_of(values: Iterable[str]) -> str:
    return f"({'|'.join(map(escape_regex, values))})"


def _combine_splits(splits: Iterable[Split]) -> Iterator[Split]:
    """Combine the rules that differ only in their names, to keep queries short."""
    names: dict[Split, list[str]] = defaultdict(list)
    for each in splits:
        names[replace(each, names=())] += each.names
    return (replace(rule, names=tuple(same)) for rule, same in names.items())


def _within_limit(splits: Sequence[Split]) -> tuple[tuple[Split, ...], list[str]]:
    """Return the rules that fit into a query, and the names that the others would have replaced."""
    kept: list[Split] = []
    left: list[str] = []
    length = 0
    for each in splits:
        if length + len(each.add_service_label("")) <= MAX_RULE_CHARACTERS:
            kept.append(each)
            length += len(each.add_service_label(""))
        else:
            left += each.names
    return tuple(kept), left


def _part(member: _Member, splits: Sequence[Split]) -> FormerName | None:
    """Return a member's new service with the labels that identify it, or None if it keeps its name."""
    name, labels, namespace, job = member.name, dict[str, str](), "", None
    for split in splits:
        if (renamed := split.rename_service(name, member.labels)) == name:
            continue
        label = next(each for each in (split.by.label, *split.by.otherwise) if each in member.labels)
        if underscore_name(label) in load_label_roles().namespaces:
            namespace = member.labels[label]
        else:
            labels[label] = member.labels[label]
        if split.template == "{value}" and member.source in _OF_SCRAPE:
            job = member.labels.get("job", "")
        name = renamed
    if name == member.name:
        return None
    old, new = ServiceName(member.name), ServiceName(name)
    return FormerName(name=old, service=new, labels=tuple(labels.items()), namespace=namespace, job=job)


def _gap(reason: str, names: Sequence[str], remedy: str) -> Iterator[Gap]:
    if names:
        yield Gap(signal="topology", reason=reason.format(format_shortened_list(names, _NAMED)), remedy=remedy)
