"""Reads all available telemetry about the leading suspects. A failure here does not affect the other observations."""

import asyncio
import logging
from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta

from incident_commander.core.base import ServiceName
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.ports import DetailsPort, SourceUnavailable
from incident_commander.core.telemetry import Details, Gap, MetricSeries, Observations, Suspect, Window
from incident_commander.diagnosis.changes.releases.cohorts import find_unreported_releases
from incident_commander.diagnosis.root_cause.detail_targets import select_leading_suspects

from .platform import CollectedPlatform

AROUND_ONSET = timedelta(minutes=30)
"""The period before and after the start of an incident for which detailed telemetry is read.

The period is long enough to show what changed when the incident began.
"""

MAX_MACHINES = 8

_log = logging.getLogger(__name__)


async def add_suspect_details(observations: Observations, sources: Sequence[DetailsPort]) -> Observations:
    """Return the observations with `instances` and `discovered` filled in for the most suspicious services.

    The result also includes unreported releases, which are inferred from the versions of these services. If there is no
    alert, no service is a suspect.
    """
    if not (sources or observations.hosts) or not observations.alerts:
        return observations
    if not (suspects := await asyncio.to_thread(_suspects, observations)):
        return observations
    window = _around_onset(observations)
    read = await read_details(sources, suspects, window)
    known = (*observations.metrics, *read.discovered)
    details = Details.of([read, await asyncio.to_thread(build_platform_details, observations, suspects, window, known)])
    gaps = (*observations.gaps, *details.gaps)
    seen = replace(
        observations, instances=details.instances, discovered=details.discovered, constant=details.constant, gaps=gaps
    )
    unreported = tuple(find_unreported_releases(seen))
    return (
        replace(seen, changes=tuple(sorted((*seen.changes, *unreported), key=lambda each: each.at)))
        if unreported
        else seen
    )


def build_platform_details(
    seen: Observations, suspects: Sequence[Suspect], window: Window, known: Sequence[MetricSeries]
) -> Details:
    """Return the suspects' series that the platforms' states contain, except for what the `known` series measure."""
    platforms = list_platforms(CollectedPlatform)
    return Details.of([platform.build_details(seen, suspects, window, known) for platform in platforms])


async def add_constant_series(observations: Observations, sources: Sequence[DetailsPort]) -> Observations:
    """Return the observations with the suspects' constant series. A recorded case cannot query them later."""
    suspects = await asyncio.to_thread(_suspects, observations) if sources and observations.alerts else []
    if not suspects:
        return observations
    wanted = [replace(each, wants_constants=True) for each in suspects]
    found = await read_details(sources, wanted, _around_onset(observations))
    of_hosts = {host.source for host in observations.hosts}
    constant = (*found.constant, *(each for each in observations.constant if each.source in of_hosts))
    return replace(observations, constant=constant, gaps=tuple(dict.fromkeys((*observations.gaps, *found.gaps))))


def build_suspect(name: ServiceName, seen: Observations) -> Suspect:
    """Describe a service or a machine, so that a source can find its telemetry."""
    service = next((each for each in seen.topology.services if each.name == name), None)
    machine = next((each for each in seen.topology.machines if each.name == name), None)
    if machine is not None and service is None:
        return Suspect(name, aliases=machine.aliases, is_machine=True)
    labels = tuple(label for alert in seen.alerts if alert.service == name for label in alert.labels)
    return Suspect(name, labels, service.aliases if service else ())


def _around_onset(seen: Observations) -> Window:
    onset, whole = seen.onset_hint, seen.window
    return Window(start=max(whole.start, onset - AROUND_ONSET), end=min(whole.end, onset + AROUND_ONSET))


def _suspects(seen: Observations) -> list[Suspect]:
    """Return the services along the paths from the alerts, followed by their machines and the alerting machines."""
    machines, names = {each.name: each for each in seen.topology.machines}, select_leading_suspects(seen)
    runs_on = {each.name: each.runs_on for each in seen.topology.services}
    alerted = {value for alert in seen.alerts for _, value in alert.labels}
    hosts = [name for name, each in machines.items() if not alerted.isdisjoint((name, *each.aliases))]
    hosts += [host for name in names for host in runs_on.get(name, ()) if host in machines]
    return [
        *(
            Suspect(name, tuple(label for alert in seen.alerts if alert.service == name for label in alert.labels))
            for name in names
            if name in runs_on or name not in machines
        ),
        *(
            Suspect(ServiceName(host), aliases=machines[host].aliases, is_machine=True)
            for host in list(dict.fromkeys(hosts))[:MAX_MACHINES]
        ),
    ]


async def read_details(sources: Sequence[DetailsPort], suspects: Sequence[Suspect], window: Window) -> Details:
    """Read all sources at once. A source that fails is reported as a gap."""
    return Details.of(await asyncio.gather(*(_read(source, suspects, window) for source in sources)))


async def _read(source: DetailsPort, suspects: Sequence[Suspect], window: Window) -> Details:
    try:
        return await source.details(suspects, window)
    except SourceUnavailable as error:
        return Details(gaps=tuple(gap.updated({"signal": "details"}) for gap in error.gaps))
    except Exception as error:  # noqa: BLE001 - it is logged, and a diagnosis is possible without details
        _log.exception("The other metrics of the suspects could not be read")
        reason = f"the other metrics of the suspects could not be read ({type(error).__name__})"
        return Details(gaps=(Gap(signal="details", reason=reason, remedy="see the log of Incident Commander"),))
