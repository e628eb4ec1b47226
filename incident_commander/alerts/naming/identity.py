"""Identifies the service, workload or machine that an alert is about, together with its namespace and environment.

The monitoring tool that reports an alert is distinguished from the resource that the alert is about. `identity.toml`
defines the meaning of each label and name.
"""

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from functools import cache, lru_cache
from pathlib import Path

from pydantic import Field

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.files.toml import load_toml

_FILE = Path(__file__).with_name("identity.toml")
_BALANCER = re.compile(r"(?:app|net|gwy|targetgroup)/([^/]+)/[0-9a-f]{8,}")
_SEPARATORS = re.compile(r"[.\-/:]")
_STAGE_SEPARATORS = re.compile(r"[-_.]")
_WRITTEN_BEFORE = re.compile(r"^(?:tag|label|dimension)_")
_EXPORTED = "exported_"
_ARN = re.compile(r"arn:[^:]*:[^:]*:[^:]*:[^:]*:(?:.*[:/])?([^:/]+)")
_URL = re.compile(r"[a-z][a-z0-9+.-]*://(?:[^/@]*@)?([^/:?#]+).*", re.IGNORECASE)
_NOT_IN_PLAIN_HOST = re.compile(r"[.:/]")
_ADDRESS = re.compile(r"\[?[0-9a-f:]*:[0-9a-f:]*\]?|\d{1,3}(?:\.\d{1,3}){3}", re.IGNORECASE)
_AWS_HOST = re.compile(r"ip-(\d+)-(\d+)-(\d+)-(\d+)(?:\..*)?")
_IN_CLUSTER = re.compile(r"(?:^|/)[^./:]+\.([^./:]+)\.(?:svc(?=[.:/]|$)|local(?=[:/]|$))")
_LOOPBACK = re.compile(r"localhost|127\..*|0\.0\.0\.0|\[?::1\]?")
_UNFILLED = re.compile(r"-+|\{.*\}|[$%]\{.*\}|\$[A-Za-z_][\w.]*\$?|%[A-Za-z_]+%", re.DOTALL)
_JAVA_ROOTS = ("com", "org", "net", "io", "de", "eu")
"""The leading components that identify a Java package name.

The most specific component is the last in a package name, but the first in a host name.
"""
_NUMBERED_SERVER = re.compile(r"srv\d+")
"""Matches the names that Caddy gives its own listeners."""
_SCRAPED = re.compile(r"(?<=.)-(?:metrics(?:-service|-svc)?|headless)$")
_EXPORTER = re.compile(r"(.+?)[-_]?exporter(?:[-_].*)?", re.IGNORECASE)

# Random parts of Kubernetes names have no vowels and no 0, 1 or 3; other tools use any letters.
_POD = (
    re.compile(r"(.+?)-[bcdfghjklmnpqrstvwxz2456789]{7,10}-[bcdfghjklmnpqrstvwxz2456789]{5}"),
    re.compile(r"(.+?)-(?=[a-z]*\d)[a-z0-9]{7,10}-[a-z0-9]{5}"),
    re.compile(r"(.+?)-\d{7,}-[a-z0-9]{5}"),
    re.compile(r"(.+?)-[bcdfghjklmnpqrstvwxz2456789]{5}"),
    re.compile(r"(.+?)-\d+"),
)
_RUN = re.compile(r"(.+?)-(?:\d+|[bcdfghjklmnpqrstvwxz2456789]{5})")


class EnvironmentRules(Value):
    """The rules for reading an alert's environment from its labels.

    Attributes:
        labels: The labels that specify the stage, such as production or staging.
        places: The labels that specify the cluster, the account and the tenant.
        perhaps: The labels that are taken as the stage only if their value is the name of a known stage.
        ambiguous: The stage words that can also mean something else.
        words: The accepted spellings of each stage.
    """

    labels: tuple[str, ...]
    perhaps: tuple[str, ...]
    ambiguous: frozenset[str]
    places: dict[str, tuple[str, ...]]
    words: dict[str, tuple[str, ...]]


class IdentityReading(Value):
    """The rules that give the meaning of each label and list the names of monitoring tools.

    `identity.toml` explains each field.
    """

    service: tuple[str, ...] = Field(min_length=1)
    workload: tuple[str, ...]
    pod: tuple[str, ...]
    claim: tuple[str, ...]
    container: tuple[str, ...]
    namespace: tuple[str, ...]
    target: tuple[str, ...]
    thing: tuple[str, ...]
    node: tuple[str, ...]
    never: tuple[str, ...]
    parts: tuple[str, ...]
    no_value: frozenset[str]
    monitoring: frozenset[str]
    common_words: frozenset[str]
    claim_templates: tuple[str, ...]
    tools: tuple[str, ...]
    machine_tools: tuple[str, ...]
    kinds_of_servers: tuple[str, ...]
    proxies: tuple[str, ...]
    everyday_kinds: frozenset[str]
    kinds: dict[str, str]
    environment: EnvironmentRules


@dataclass(frozen=True, slots=True)
class AlertIdentity:
    """The service, machine and environment that an alert is about.

    Attributes:
        names: The name of the affected service, followed by the name of its workload if that differs.
        node: The affected machine. If `names` is not empty, this is the machine that the service runs on.
        environment: The stage, such as `production`. If it is unknown, the cluster, account or tenant is used.
        scope: The values that identify the environment, keyed by kind, such as `environment` and `cluster`.
    """

    names: tuple[str, ...] = ()
    namespace: str | None = None
    node: str | None = None
    environment: str | None = None
    scope: Mapping[str, str] = field(default_factory=dict)

    @property
    def service(self) -> ServiceName | None:
        """The affected service, under the name that the telemetry uses."""
        return ServiceName(self.names[0]) if self.names else None


@cache
def load_identity_rules() -> IdentityReading:
    return load_toml(_FILE, IdentityReading)


def find_service_in_labels(labels: Mapping[str, str]) -> ServiceName | None:
    """Return the service that an alert is about, using only its labels."""
    return identify_from_labels(labels).service


def identify_from_labels(labels: Mapping[str, str], known: frozenset[str] = frozenset()) -> AlertIdentity:
    """Identify the service, machine and environment that an alert is about.

    Args:
        known: The services of the topology. A label whose value is one of these is taken as the service.
    """
    instance = labels.get("instance", "")
    shared = _of_all_instances(frozenset(labels.items() - {("instance", instance)}))
    is_settled = shared and shared.names[0] not in instance and (not known or shared.names[0] in known)
    if shared and is_settled and not _is(_host(instance.strip()), "tools"):
        return shared
    return _identify(frozenset(labels.items()), known)


@lru_cache(maxsize=2048)
def _of_all_instances(labels: frozenset[tuple[str, str]]) -> AlertIdentity | None:
    """Return the identity that a service's instances share, or None if the `instance` label may be a part of it."""
    read = _read(labels)
    if "instance" in read or "service" not in read or _is(_plain(read["service"]), "tools"):
        return None
    of_machine = any(_is(_scrape(read.get(name, "")), "machine_tools") for name in ("job", "service"))
    return None if of_machine else _identify(labels, frozenset())


@lru_cache(maxsize=2048)
def _identify(labels: frozenset[tuple[str, str]], known: frozenset[str]) -> AlertIdentity:
    # The parser and the grouping both ask, one after the other.
    reading, read = load_identity_rules(), _read(labels)
    namespace = _first(read, reading.namespace)
    scrape = [_scrape(read.get(name, "")) for name in ("job", "service")]
    asked = _host(read.get("instance", ""))
    reported = "exported_namespace" in read or any(name and _is(name, "tools") for name in (*scrape, asked))
    workload, pod = _workload(read, reported=reported)
    of_machine = any(_is(name, "machine_tools") for name in scrape)
    if not workload and _is(pod, "tools") and (of_machine or _first(read, reading.node)):
        # A machine has no namespace; this is the exporter's.
        namespace = None
    names = _names(read, workload, reported=reported, known=known)
    if reported and names and not workload and not any(name.startswith(_EXPORTED) for name in read):
        namespace = _namespace_asked(read, names[0], namespace)
    instance = read.get("instance", "")
    in_instance = bool(names) and not workload and names[0] in instance
    by_host = in_instance and names[0] == _server(read) and not _IN_CLUSTER.search(instance)
    is_probed = not names and bool(_ADDRESS.fullmatch(read.get("instance", "")))  # without a port: no exporter's own
    node = _node(read, of_machine=of_machine or by_host or is_probed, otherwise=bool(names) or reported)
    if not names and node is None:
        names = _tool_itself(read.get("alertname", ""), scrape)
    stage, scope = _environment(read, namespace)
    environment = stage or next(iter(scope.values()), None)
    return AlertIdentity(names, namespace, node, environment, {"environment": stage, **scope} if stage else scope)


def _read(labels: Iterable[tuple[str, str]]) -> dict[str, str]:
    """Return the labels under their standard names."""
    read = {
        normalise_label_name(name): text.strip() for name, text in sorted(labels, reverse=True) if has_real_value(text)
    }
    if "exported_namespace" in read:
        reading = load_identity_rules()
        for name in ("service", *reading.pod, *reading.container):
            read.pop(name, None)  # these name the controller or exporter, not what it reports on
    elif "exported_job" in read:
        for name in _of_forwarder(read):
            del read[name]
    # Prometheus adds `exported_` to an exporter's label if the scrape has one of the same name.
    return read | {name.removeprefix(_EXPORTED): text for name, text in read.items() if name.startswith(_EXPORTED)}


def _of_forwarder(read: Mapping[str, str]) -> list[str]:
    """Return the labels that identify a collector or gateway which forwarded the series."""
    reading, is_collected = load_identity_rules(), "collector" in read.get("job", "")
    found = [
        name
        for name in (*reading.service, *reading.pod)
        if name in read and (_is(read[name], "tools") or (is_collected and "collector" in read[name]))
    ]
    is_its_pod = any(name in reading.pod for name in found)
    return [*found, *(name for name in reading.container if is_its_pod and name in read)]


@lru_cache(maxsize=4096)
def has_real_value(text: str) -> bool:
    """Return whether a label has a real value rather than a placeholder that a tool inserted."""
    written = text.strip()
    nothing = load_identity_rules().no_value
    return not (
        not written
        or _UNFILLED.fullmatch(written)
        or written.lower() in nothing
        or written.lower().split(":", 1)[0] in nothing
    )


@lru_cache(maxsize=4096)
def normalise_label_name(label: str) -> str:
    """Normalise a label's name to the spelling that `identity.toml` uses."""
    written = _SEPARATORS.sub("_", label.lower())
    if written.startswith(_EXPORTED):
        return _EXPORTED + normalise_label_name(written.removeprefix(_EXPORTED))
    written = _WRITTEN_BEFORE.sub("", written)
    return _spellings().get(written.replace("_", ""), written)


@cache
def _spellings() -> Mapping[str, str]:
    """Return the names of all labels in `identity.toml`, keyed by the name without underscores."""
    reading = load_identity_rules()
    lists = (
        reading.service, reading.workload, reading.pod, reading.claim, reading.container, reading.namespace,
        reading.target, reading.thing, reading.node, reading.never, reading.parts, reading.environment.labels,
        reading.environment.perhaps,
        *reading.environment.places.values(),
    )  # fmt: skip
    return {name.replace("_", ""): name for names in reversed(lists) for name in reversed(names)}


@lru_cache(maxsize=1024)
def is_read(label: str) -> bool:
    """Return whether a label identifies the affected resource, a part of that resource, or its location."""
    return label.startswith(_EXPORTED) or label.replace("_", "") in _spellings()


@lru_cache(maxsize=4096)
def is_identity_label(label: str) -> bool:
    """Return whether a label identifies a service, a workload, a machine or an environment."""
    reading, name = load_identity_rules(), normalise_label_name(label)
    describes = (*reading.never, *reading.parts, *reading.thing, *reading.target)
    return is_read(name) and name not in describes


def names_service(labels: Iterable[str]) -> bool:
    """Return whether one of these labels states the service, so that it need not be guessed."""
    return any(normalise_label_name(name).removeprefix(_EXPORTED) in load_identity_rules().service for name in labels)


def _first(read: Mapping[str, str], names: Iterable[str]) -> str | None:
    for name in names:
        if name in read:
            return read[name]
    return None


@lru_cache(maxsize=4096)
def _is(name: str, kind: str) -> bool:
    """Return whether a name contains an entry of the `kind` list in `identity.toml` as a whole word."""
    return bool(_names_of(kind).search(name.lower()))


@cache
def _names_of(kind: str) -> re.Pattern[str]:
    patterns: tuple[str, ...] = getattr(load_identity_rules(), kind)
    return re.compile(rf"(?:^|[-_./ ])(?:{'|'.join(patterns)})(?:$|[-_./ ])")


def _scrape(name: str) -> str:
    """Return the name of a scrape job without its prefix, such as `node-exporter` for `monitoring/node-exporter`."""
    return "probe" if name.startswith("probe/") else name.rsplit("/", 1)[-1]


def _workload(read: Mapping[str, str], *, reported: bool) -> tuple[str, str]:
    """Return the name of the affected workload, and the workload name derived from the alert's pod label."""
    reading = load_identity_rules()
    pod = workload_of_pod(_first(read, reading.pod) or "", _first(read, reading.container) or "")
    if named := _first(read, reading.workload):
        run = _RUN.fullmatch(named) if any(name in read for name in ("job_name", "k8s_job_name", "kube_job")) else None
        return (run[1] if run else named), pod
    if claim := _first(read, reading.claim):
        return workload_of_claim(claim), pod
    return ("" if reported and _is(pod, "tools") else pod), pod


@lru_cache(maxsize=1024)
def workload_of_pod(pod: str, container: str = "") -> str:
    """Derive a workload's name from a pod's name by removing the random or numbered suffix."""
    for pattern in _POD:
        if match := pattern.fullmatch(pod):
            return match[1]
    return container if container and pod.startswith(f"{container}-") else pod


def workload_of_claim(claim: str) -> str:
    """Return the StatefulSet that a volume claim belongs to, or else the most specific part of the claim's name."""
    words = re.sub(r"-\d+$", "", claim).split("-")
    templates = [at for at, word in enumerate(words) if word in load_identity_rules().claim_templates]
    if not templates:
        return "-".join(words)
    after, before = words[templates[-1] + 1 :], words[: templates[0]]
    return "-".join(after or before or words)


def _names(read: Mapping[str, str], workload: str, *, reported: bool, known: frozenset[str]) -> tuple[str, ...]:
    """Return the name of the affected service, followed by the name of its workload if that differs."""
    stated = _stated_services(read, workload)
    is_pod_of_service = any(workload.startswith(f"{name}-") for name in stated)
    if is_pod_of_service and workload == _first(read, load_identity_rules().pod):
        workload = ""
    target = _target(read)
    if target and (reported or not stated or _is(stated[0], "proxies")):
        stated = [target, *stated]
    service = stated[0] if stated else ""
    if not service or (known and service not in known):
        service = _best_candidate(read, stated, workload, reported=reported, known=known)
    return tuple(dict.fromkeys(name for name in (service, workload) if name))


def _stated_services(read: Mapping[str, str], workload: str) -> list[str]:
    """Return the services that the labels name, without monitoring tools."""
    named = [_plain(read[name]) for name in load_identity_rules().service if name in read] or _named_otherwise(read)
    stated = [_remove_scrape_suffix(name) for name in named if not _is(name, "tools")]
    if workload and "endpoint" in read:
        # A ServiceMonitor adds the scraped service, which is an exporter if the workload has another name.
        return [name for name in stated if extract_name_words(name) & extract_name_words(workload)]
    return stated


def _target(read: Mapping[str, str]) -> str:
    """Return the host that a probe or a proxy sends requests to, or an empty string."""
    if "handler" in read and _NUMBERED_SERVER.fullmatch(read.get("server", "")):
        return ""
    for label in load_identity_rules().target:
        if label in read and (host := _host(read[label])):
            return host
    return ""


def _best_candidate(
    read: Mapping[str, str], stated: list[str], workload: str, *, reported: bool, known: frozenset[str]
) -> str:
    """Return the first possible name of the service that the topology knows, or else the first possible name."""
    candidates = [name for name in (*stated, workload, *_fallback_names(read, reported=reported)) if name]
    first = candidates[0] if candidates else ""
    if not known or (first and first in known):
        return first
    # What the rule names as broken takes precedence over names in its other labels.
    if not (stated or workload):
        candidates += [_host(text) for label, text in read.items() if label not in load_identity_rules().never]
    return next((name for name in candidates if name in known), first)


def _fallback_names(read: Mapping[str, str], *, reported: bool) -> list[str]:
    """Return the names that can stand for a service if no label states one, best first. Some may be empty."""
    reading = load_identity_rules()
    job = _scrape(read.get("job", ""))
    # Exporters of machines and of server clusters use `name` for a part of them.
    names_parts = _is(job, "machine_tools") or _is(job, "kinds_of_servers")
    thing = _plain(_first(read, [label for label in reading.thing if label != "name" or not names_parts]) or "")
    server = _server(read) if _is(job, "kinds_of_servers") else ""
    container = _first(read, reading.container) or ""
    scraped = [_remove_scrape_suffix(name) for name in (container, server, job) if not _is(name, "tools")]
    if reported:
        return [thing, *scraped, *_list_exporter_targets(read)]
    return [*scraped, thing]


def _remove_scrape_suffix(name: str) -> str:
    """Remove the suffix that marks a Kubernetes service or job as existing only for scraping.

    For example, `orders-metrics` becomes `orders`.
    """
    return _SCRAPED.sub("", name)


def _named_otherwise(read: Mapping[str, str]) -> list[str]:
    """Return the service names from labels such as `affected_service`, whose names end in a standard label name."""
    reading = load_identity_rules()
    return [
        _plain(text)
        for label, text in sorted(read.items())
        if "_" in label
        and not is_read(label)
        and label.split("_", 1)[0] not in reading.never
        and any(label.endswith(f"_{name}") for name in reading.service)
    ]


@lru_cache(maxsize=4096)
def extract_name_words(name: str) -> frozenset[str]:
    """Return the words of at least three letters in a name, ignoring a top-level domain."""
    host, _, ending = name.lower().rpartition(".")
    if host and ending.isalpha() and host.split(".", 1)[0] not in _JAVA_ROOTS:
        name = host
    return frozenset(word for word in re.split(r"[^a-z0-9]+", name.lower()) if len(word) > 2)


def _list_exporter_targets(read: Mapping[str, str]) -> list[str]:
    """Return the possible names of an exporter's target, based on the `instance` label or the exporter's name.

    For example, `orders-postgres-exporter` gives `orders-postgres`.
    """
    names = [_scrape(read[label]) for label in ("service", "job") if label in read]
    if any(_is(name, "machine_tools") for name in names):
        return []
    named = [match[1] for name in names if (match := _EXPORTER.fullmatch(name)) and not _is(match[1], "tools")]
    if (server := _server(read)) and "service" not in read:
        named.insert(0, server)
    return named


def _server(read: Mapping[str, str]) -> str:
    """Return the host in the `instance` label, or an empty string if it is a monitoring tool or an IP address.

    The number is removed from a cluster member such as `etcd-0`, but not from a host such as `pg-07`.
    """
    host, job = _host(read.get("instance", "")), _scrape(read.get("job", ""))
    if any(_is(host, kind) for kind in ("tools", "proxies")):
        return ""
    exporter = _EXPORTER.fullmatch(job)
    is_of_set = _is(exporter[1] if exporter else job, "kinds_of_servers")
    return re.sub(r"-\d$", "", host) if is_of_set else host


@lru_cache(maxsize=1024)
def _plain(name: str) -> str:
    """Return a service's name without the prefixes and suffixes that AWS and proxies add."""
    if arn := _ARN.fullmatch(name):
        return arn[1]
    if balancer := _BALANCER.fullmatch(name):
        return balancer[1]
    own, provider, _ = name.partition("@")
    return (re.sub(r"-\d+$", "", own) if provider else own) or name


def _host(text: str) -> str:
    """Extract the host name from a URL, a `host:port` pair or a cluster DNS name.

    Return an empty string for a path or an IP address.
    """
    if not _NOT_IN_PLAIN_HOST.search(text):
        return "" if text == "localhost" else text
    url = _URL.fullmatch(text)
    host = url[1] if url else re.sub(r":\d+$", "", text)
    if "/" in host or _ADDRESS.fullmatch(host) or _LOOPBACK.fullmatch(host):
        return ""
    return host.split(".", 1)[0] if _IN_CLUSTER.search(host) else host


def _namespace_asked(read: Mapping[str, str], name: str, namespace: str | None) -> str | None:
    """Return the namespace of the service that an exporter monitors, or None if it is unknown.

    The alert's own namespace label is not always correct, because it may be the namespace of the exporter.
    """
    for label in (*load_identity_rules().target, "instance"):
        if _host(read.get(label, "")) == name:
            inside = _IN_CLUSTER.search(read[label])
            return inside[1] if inside else None
    return None if extract_name_words(namespace or "") & load_identity_rules().monitoring else namespace


def _node(read: Mapping[str, str], *, of_machine: bool, otherwise: bool) -> str | None:
    reading = load_identity_rules()
    node = _first(read, reading.node)
    if node is None and "instance" in read and (of_machine or not otherwise):
        node = re.sub(r":\d+$", "", read["instance"])
    if node is None or _LOOPBACK.fullmatch(node):
        return None
    aws = _AWS_HOST.fullmatch(node)
    return ".".join(aws.groups()) if aws else node


def _tool_itself(rule: str, scrape: Iterable[str]) -> tuple[str, ...]:
    """Return the name of the monitoring tool if the alert rule is about that tool or about unreachable scrape
    targets.
    """
    rule = rule.lower()
    for name in scrape:
        words = [word for word in re.split(r"[-_./ ]", name.lower()) if len(word) > 4]
        if name and (re.search(r"target|scrape", rule) or any(word in rule for word in words if word != "metrics")):
            return (name,)
    return ()


def _environment(read: Mapping[str, str], namespace: str | None) -> tuple[str | None, dict[str, str]]:
    """Return an alert's stage, and a mapping with its cluster, account and tenant."""
    reading = load_identity_rules().environment
    places = {place: text for place, names in reading.places.items() if (text := _first(read, names))}
    for label in reading.labels:
        if label in read:
            return normalise_environment(read[label]), places
    for label in reading.perhaps:
        if stage := _stage(read.get(label, "")):
            return stage, places
    for text in (namespace or "", places.get("cluster", "")):
        if stage := find_stage_in_name(text):
            return stage, places
    return None, places


def normalise_environment(name: str) -> str:
    """Return an environment's name as alerts and incidents are stored with it, such as `production` for `Prod`."""
    return _stage(name) or name.lower()


@lru_cache(maxsize=1024)
def find_stage_in_name(name: str) -> str | None:
    """Return the stage, such as `production`, that a name contains.

    A word that can also mean something else counts as a stage only if it is the last of several words in the name.
    """
    *others, last = re.split(r"[-_./ ]", name.lower())
    ambiguous = load_identity_rules().environment.ambiguous
    sure = [word for word in (*others, last) if word not in ambiguous]
    return next((stage for word in (*sure, *([last] if others else [])) if (stage := _stage(word))), None)


@lru_cache(maxsize=1024)
def _stage(word: str) -> str | None:
    words = load_identity_rules().environment.words
    return next((stage for stage, spellings in words.items() if word.lower() in spellings), None)


def are_stages_apart(one: str, other: str) -> bool:
    """Return whether two names differ only in their stage.

    Examples are `shop-prod` and `shop-staging`, or `a.example` and `dev.a.example`. If the names differ in exactly one
    word, only one of the two differing words needs to be a known stage.
    """
    if one == other or not (_has_stage(one) or _has_stage(other)):
        return False
    words = [_STAGE_SEPARATORS.split(name.lower()) for name in (one, other)]
    if max(map(len, words)) == 1:
        return False
    ambiguous = load_identity_rules().environment.ambiguous
    clear = [{word: stage for word in each if word not in ambiguous and (stage := _stage(word))} for each in words]
    if [word for word in words[0] if word not in clear[0]] == [word for word in words[1] if word not in clear[1]]:
        return (set(clear[0].values()) or {"production"}) != (set(clear[1].values()) or {"production"})
    differing = [pair for pair in zip(*words, strict=False) if pair[0] != pair[1]]
    return len(words[0]) == len(words[1]) and len(differing) == 1 and any(map(_stage, differing[0]))


@lru_cache(maxsize=4096)
def _has_stage(name: str) -> bool:
    return any(map(_stage, _STAGE_SEPARATORS.split(name.lower())))
