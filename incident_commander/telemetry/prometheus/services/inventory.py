"""Keeps what was discovered on a Prometheus server up to date, without ever making an alert wait for it."""

import asyncio
import logging
import time
from collections.abc import Sequence, Set
from dataclasses import dataclass, replace

from incident_commander.core.discovery.hosts import Address
from incident_commander.core.telemetry import FormerName, Gap, Topology
from incident_commander.telemetry.json_api import ApiError

from ..client import PrometheusClient, convert_warnings_to_gaps
from ..derived_readings import derive_metric_definitions
from ..naming import Naming, Split
from ..queries import Queries
from ..readings import PrometheusMetricDefinition
from .components import SurveyedComponents
from .dependencies import add_dependencies
from .former_draft import build_former_draft
from .joined_names import JoinedNames
from .probed_services import add_probed_services
from .reported_programs import ReportedPrograms, remove_reporters
from .senders import add_senders
from .splits import find_program_separation
from .survey import SeriesSurvey, take_survey

FRESH_SECONDS = 300.0
"""How old the inventory may be before a read takes a new survey."""
IDLE_SECONDS = 3600.0
"""How often a survey is taken while nothing is read."""
RETRY_SECONDS = 20.0
"""How soon a read takes a new survey if the last one failed or found nothing."""
SURVEY_SECONDS = 60.0
"""The time limit for a survey."""
WAIT_SECONDS = 10.0
"""How long after the first survey starts an investigation still waits for it."""

_NARROW = "restrict what is read with IC_PROMETHEUS_MATCH, or describe the services in IC_TOPOLOGY_FILE"
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class ServiceInventory:
    """The services that a survey found, and the definitions of their metrics.

    Attributes:
        jobs: The jobs whose series are named after the job rather than after their host.
        probes: The job and the instance of each black-box probe.
        splits: The rules that tell apart the programs that the usual labels give one name.
    """

    topology: Topology
    jobs: tuple[str, ...] = ()
    readings: tuple[PrometheusMetricDefinition, ...] = ()
    probes: frozenset[tuple[str, str]] = frozenset()
    splits: tuple[Split, ...] = ()

    def adapt_naming(self, naming: Naming) -> Naming:
        """Return the rules that give a series the name under which its service was discovered."""
        return naming.with_jobs(self.jobs).with_splits(self.splits)


def inventory_of(survey: SeriesSurvey, naming: Naming, source: str) -> ServiceInventory:
    """Work out the services, their calls and their metrics from a survey."""
    survey, reporters = remove_reporters(survey, naming)
    separation = find_program_separation(survey, naming)
    naming = naming.with_splits(separation.splits)
    not_services = {*separation.platforms, *reporters}
    targets = [each for each in survey.targets if naming.service_of(each.labels) not in not_services]
    components = SurveyedComponents(replace(survey, targets=targets), naming)
    for name in separation.platforms:
        components.draft.add_tool(name, f"The job {name} scrapes several services, whose own series name them.")
    add_senders(components.draft, survey, components.naming, frozenset(separation.platforms))
    reported = ReportedPrograms(components.draft, survey, components.naming)
    for name, reason in reporters.items():
        components.draft.add_tool(name, reason)
    backends, of_compose = add_dependencies(components, survey, separation.parts)
    joined = JoinedNames(components, separation.parts, build_former_draft(components, survey, backends))
    add_probed_services(components)
    readings = (*derive_metric_definitions(components, survey), *reported.readings)
    gaps = (*convert_warnings_to_gaps("topology", survey.warnings), *separation.gaps)
    in_use = {components.naming.service_of(each.labels) for each in targets}
    topology = _with_parts(components.draft.topology(), separation.parts, in_use)
    former_names = (*joined.former_names(), *of_compose, *topology.former_names, *reported.former_names)
    topology = topology.updated({"gaps": gaps, "source": source, "former_names": former_names})
    probes = frozenset(each.target for each in components.probes)
    return ServiceInventory(topology, components.jobs, readings, probes, separation.splits)


def _with_parts(topology: Topology, parts: Sequence[FormerName], in_use: Set[str]) -> Topology:
    """Record which services were split. A split name is no alias of a part, unless that part still has it."""
    main_names, split = topology.main_names(), {each.name for each in parts} - in_use
    known = [each.updated({"service": name}) for each in parts if (name := main_names.get(each.service.lower()))]
    services = [
        each.updated({"aliases": tuple(alias for alias in each.aliases if alias not in split)})
        for each in topology.services
    ]
    # If a server was named after its machine, an alert with any of its present names was about that service too.
    machines = {Address.of(name).name for machine in topology.machines for name in (machine.name, *machine.aliases)}
    former = {part.service: part.name for part in known if part.name and part.name in machines}
    known += (
        FormerName(name=former[service.name], service=service.name, aliases=(service.name, *service.aliases))
        for service in services
        if service.name in former
    )
    return topology.updated(
        {
            "services": tuple(services),
            "inferred": tuple(each for each in topology.inferred if each.about != "alias" or each.value not in split),
            "former_names": (*topology.former_names, *known),
        }
    )


class Surveyor:
    """Takes surveys of one server in the background. A failed survey leaves the previous results in place."""

    def __init__(self, client: PrometheusClient, queries: Queries, match: str) -> None:
        self._client, self._queries, self._match = client, queries, match
        self._inventory = ServiceInventory(Topology())
        self._running: asyncio.Task[None] | None = None
        self._timer: asyncio.TimerHandle | None = None
        self._due_at = self._started_at = -float("inf")

    def known(self) -> ServiceInventory:
        """Return the latest inventory at once, and start a survey if it is out of date."""
        # CloudWatch's PromQL cannot list its metrics.
        if not self._client.cloudwatch and self._running is None and time.monotonic() >= self._due_at:
            self._running, self._started_at = asyncio.create_task(self._survey()), time.monotonic()
        return self._inventory

    async def current(self) -> ServiceInventory:
        """Return the latest inventory. Wait for a survey only if no services are known yet."""
        self.known()
        if self._running is not None:
            left = self._started_at + WAIT_SECONDS - time.monotonic()
            await asyncio.wait([self._running], timeout=0 if self._inventory.topology.services else left)
        return self._inventory

    async def latest(self) -> ServiceInventory:
        """Return the latest inventory, however old it is. Start a survey only if no services are known yet."""
        return self._inventory if self._inventory.topology.services else await self.current()

    def close(self) -> None:
        """Cancel the running survey and the next one."""
        self._due_at = float("inf")
        for each in (self._running, self._timer):
            if each is not None:
                each.cancel()

    async def _survey(self) -> None:
        queries, name, problem = self._queries, self._client.name, None
        try:
            async with asyncio.timeout(SURVEY_SECONDS):
                now = (await self._client.scalar("time()")).at
                survey = await take_survey(self._client, self._match, now, queries.naming.label_names)
            found = await asyncio.to_thread(inventory_of, survey, queries.naming, name)
            self._inventory = replace(found, readings=()) if queries.replace else found
        except TimeoutError:
            problem = f"{name} did not answer within {SURVEY_SECONDS:g} s", _NARROW
        except ApiError as error:
            problem = error.reason, error.remedy
        except Exception as error:  # noqa: BLE001 - it is logged, and alerts and metrics do not depend on discovery
            _log.exception("The services in %s could not be discovered", name)
            problem = f"an unexpected {type(error).__name__} occurred", "see the log of Incident Commander"
        if problem:
            gap = Gap(
                signal="topology", reason=f"the services could not be discovered: {problem[0]}", remedy=problem[1]
            )
            self._inventory = replace(self._inventory, topology=self._inventory.topology.updated({"gaps": (gap,)}))
        self._running = None
        self._due_at = time.monotonic() + (FRESH_SECONDS if self._inventory.topology.services else RETRY_SECONDS)
        if self._timer is not None:
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_later(IDLE_SECONDS, self.known)
