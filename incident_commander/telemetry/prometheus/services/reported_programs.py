"""Finds the programs that are no targets themselves, because an agent, an exporter or a platform reports on them."""

import json
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace

from incident_commander.core.base import ServiceName
from incident_commander.core.discovery.draft import TopologyDraft
from incident_commander.core.discovery.hosts import Address
from incident_commander.core.discovery.joining import AliasEvidence, Basis
from incident_commander.core.discovery.programs import find_program_by_name, find_program_by_suffix
from incident_commander.core.telemetry import FormerName

from ..naming import Naming, ServiceLabel
from ..readings import PrometheusMetricDefinition
from ..selectors import format_one_of_matcher
from .components import MAX_PROCESS_GROUPS
from .label_roles import load_label_roles
from .reports import HOST, ProgramReport, load_report_table
from .survey import SeriesSurvey, SurveyedSeries, get_metric_prefix

MAX_SERVERS = 30
"""The maximum number of servers of one software that get readings of their own. Each makes a few queries longer."""

_SERVER = "ic_server"
_HOST_IN_DSN = re.compile(r"\bhost=(\S+)")


def remove_reporters(survey: SeriesSurvey, naming: Naming) -> tuple[SeriesSurvey, dict[str, str]]:
    """Remove what would make an agent or a cloud's exporter look like the programs that it reports on.

    Returns:
        The remaining survey, and the names that belong to these tools, each with its reason.
    """
    found = [(report, each) for report, samples in _by_report(survey) for each in samples if report.role != "platform"]
    by_target = {each.target: report for report, each in found}
    families = {(each.target, get_metric_prefix(each.name)) for _, each in found}
    tools = {}
    for each in survey.targets:
        name, label = naming.unsplit_name(each.labels)
        if report := by_target.get(each.target):
            is_generic = naming.scrapers.is_scraper(name) or load_label_roles().is_platform(name)
            if is_generic or (report.role == "exporter" and label == "job"):
                tools[name] = f"The job {each.target[0]} reports on other services."
    for each in survey.targets:
        if each.value and each.target not in by_target:  # other programs have the same name
            tools.pop(naming.unsplit_name(each.labels)[0], None)

    def others(samples: Sequence[SurveyedSeries]) -> list[SurveyedSeries]:
        return [each for each in samples if (each.target, get_metric_prefix(each.name)) not in families]

    rest = replace(survey, roles=others(survey.roles), own=others(survey.own), peers=others(survey.peers))
    return replace(rest, reporters=frozenset(each.target for each in survey.reported)), tools


class ReportedPrograms:
    """Adds the reported programs and machines to a draft.

    Attributes:
        readings: The definitions of their standard metrics.
        former_names: The labels by which their alerts and their other series are recognised.
    """

    def __init__(self, draft: TopologyDraft, survey: SeriesSurvey, naming: Naming) -> None:
        self._draft, self._naming = draft, naming
        self.readings: list[PrometheusMetricDefinition] = []
        self.former_names: dict[FormerName, None] = {}
        for report, samples in _by_report(survey):
            stored = {each.name for each in samples}
            readings = [each for each in report.readings if each.names & stored]
            if report.program:
                self._add_servers(report, samples, readings)
                continue
            labels = max((report.named_by, *zip(report.alternatives)), key=lambda by: self._known(by, samples))
            self.readings += (each.model_copy(update={"named_by": labels}) for each in readings)
            if report.subject == "machine":
                self._add_machines(samples)
            else:
                self._add_named(report, samples, labels)

    def _known(self, labels: Sequence[ServiceLabel], samples: Sequence[SurveyedSeries]) -> int:
        """Count the known services that these labels name."""
        naming = Naming(labels)
        return len({self._draft.find_service(naming.service_of(each.labels)) for each in samples} - {None})

    def _add_machines(self, samples: Sequence[SurveyedSeries]) -> None:
        for name, instance in sorted({(HOST.name_in(each.labels), each.target[1]) for each in samples}):
            # One agent may forward the metrics of many machines, so its own address says nothing about them.
            aliases = (name, instance) if Address.of(instance).host == name.lower() else (name,)
            if name:
                self._draft.add_machine(self._draft.machine_of(Address.of(name)) or name, *aliases)

    def _add_named(
        self, report: ProgramReport, samples: Sequence[SurveyedSeries], labels: Sequence[ServiceLabel]
    ) -> None:
        """Add the programs that a label names."""
        naming = Naming(labels)
        named = [(name, each) for each in samples if (name := naming.service_of(each.labels))]
        names_at: dict[str, set[str]] = defaultdict(set)
        for name, each in named:
            names_at[HOST.name_in(each.labels)].add(name)
        for name, each in named:
            lists_all = report.subject == "process" and len(names_at[HOST.name_in(each.labels)]) > MAX_PROCESS_GROUPS
            is_noise = self._naming.scrapers.is_scraper(name) or (lists_all and not find_program_by_suffix(name))
            if is_noise and not self._draft.find_service(name):
                self._draft.add_tool(name, "It is only the name of a process.")
            elif service := self._add(report, name, self._machine_of(each)):
                rule = next(label for label in labels if label.name_in(each.labels))
                mark = next(label for label in (rule.label, *rule.otherwise) if label in each.labels)
                self._remember(service, each, (mark,))
                if report.role == "exporter":
                    self._join_member(service, each.labels[mark], report)

    def _add_servers(
        self, report: ProgramReport, samples: Sequence[SurveyedSeries], readings: Sequence[PrometheusMetricDefinition]
    ) -> None:
        """Add the servers of one software, which an agent knows only by their addresses."""
        series: dict[ServiceName, list[SurveyedSeries]] = defaultdict(list)
        for each in samples:
            if service := self._server_of(report, each):
                series[service].append(each)
                self._remember(service, each, (*report.address, HOST.label, *HOST.otherwise))
        for service, own in sorted(series.items())[:MAX_SERVERS]:
            labels = (*report.address, HOST.label, *HOST.otherwise)
            where = ",".join(
                format_one_of_matcher(name, sorted({each.labels.get(name, "") for each in own})) for name in labels
            )
            self.readings += (_of_server(each, service, where) for each in readings)

    def _server_of(self, report: ProgramReport, sample: SurveyedSeries) -> ServiceName | None:
        written = sample.labels.get(report.address[0], "")
        if not written:
            return None
        address = Address.of(dsn[1] if (dsn := _HOST_IN_DSN.search(written)) else written)
        if address.host in ("", "localhost", HOST.name_in(sample.labels).lower()) or "=" in address.host:
            return self._add(report, report.program, self._machine_of(sample))
        known = self._draft.at_socket(address)
        if machine := self._draft.machine_of(address):
            return known or self._add(report, report.program, machine)
        return known or self._add(report, address.name or f"{report.program}-{address.host}", "")

    def _add(self, report: ProgramReport, name: str, machine: str) -> ServiceName | None:
        """Add a service, unless it is known under this name or as the only server of its software on the machine."""
        draft, reason = self._draft, f"{report.reporter} reports on it."
        running = draft.running(filter(None, [find_program_by_name(name)]), machine)
        here = [each for each in running if machine in draft.services[each].runs_on]
        service = here[0] if len(here) == 1 else draft.add_service(name, reason)
        if service:
            draft.join([AliasEvidence(Basis.ONLY_INSTANCE, name, service, reason)] if name != report.program else [])
            draft.set_kind(service, report.kind, reason)
            draft.set_program(service, report.program or find_program_by_suffix(name), reason)
            draft.place(service, machine, reason)
        return service

    def _join_member(self, service: ServiceName, member: str, report: ProgramReport) -> None:
        """Make the identifier of a cloud resource, after which its alerts are named, an alias of its service."""
        if not self._draft.find_service(member):
            self._draft.join(
                [AliasEvidence(Basis.NAME, member, service, f"{report.reporter} reports on it as {member}.")]
            )

    def _machine_of(self, sample: SurveyedSeries) -> str:
        host = HOST.name_in(sample.labels)
        return self._draft.machine_of(Address.of(host)) if host else ""

    def _remember(self, service: ServiceName, sample: SurveyedSeries, marks: Sequence[str]) -> None:
        """Record the labels that identify a program's series, and the service that those belonged to before."""
        name = self._naming.unsplit_name(sample.labels)[0]
        if self._draft.find_service(name) != service:
            former = ServiceName("" if self._naming.scrapers.is_forwarder(name) else name)
            labels = tuple((mark, sample.labels[mark]) for mark in marks if mark in sample.labels)
            self.former_names[FormerName(name=former, service=service, labels=labels, job=sample.target[0])] = None


def _by_report(survey: SeriesSurvey) -> Iterator[tuple[ProgramReport, list[SurveyedSeries]]]:
    for report in load_report_table():
        if samples := [each for each in survey.reported if each.name in report.names]:
            yield report, samples


def _of_server(reading: PrometheusMetricDefinition, service: str, where: str) -> PrometheusMetricDefinition:
    """Restrict a sum to the series of one server, and give those its name."""
    selected = reading.sum.replace("$match", f"$match,{where}")
    named = f'label_replace({selected},"{_SERVER}",{json.dumps(service.replace("$", "$$"))},"","")'
    return reading.model_copy(update={"sum": named, "named_by": (ServiceLabel(label=_SERVER),)})
