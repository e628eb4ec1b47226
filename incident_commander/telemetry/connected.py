"""Creates the configured telemetry sources from their entry points, without making network calls."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import cast

from incident_commander.core.extensions.entry_points import load_built_in_entry_points
from incident_commander.core.ports import ChangesPort
from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Topology

from .kept_sources import KeptSources
from .log_files.source import LogFilesSource
from .plugins import add_plugin_sources
from .repositories import DeployDiffs, EarlierDeploys, RepositoriesAt
from .sources import Sources
from .topology_file import TopologyFile


def create_configured_sources(
    settings: Settings, changes: ChangesPort, earlier: EarlierDeploys | None = None, kept: KeptSources | None = None
) -> Sources:
    """Return the sources in order of preference: the built-in ones, and then those of plugins.

    Args:
        changes: The changes that were reported to the endpoints.
        earlier: A reader for the earlier deployments among those changes, or None if they are not recorded.
        kept: The sources of the previous configuration. Those whose settings are the same are used again.

    Raises:
        SourceMisconfigured: A setting, or a file that it names, is invalid.
    """
    sources = Sources(changes=(changes,), kept=KeptSources(kept))
    for add in load_built_in_entry_points("telemetry_sources").values():
        sources = cast(Callable[[Sources, Settings], Sources], add)(sources, settings)
    if repositories := settings.find_repositories():
        diffs = sources.kept.obtain("repositories", repositories, lambda: create_deploy_diffs(settings, earlier))
        sources = replace(sources, every=(*sources.every, diffs), diffs=diffs)
    return add_plugin_sources(sources, settings)


def add_topology_file(sources: Sources, settings: Settings) -> Sources:
    """Add the topology file, if there is one, and the log files and journal units that it lists."""
    off = settings.switched_off("topology_file")
    if off is not None and off.last_good is not None:
        file = TopologyFile(Path(str(off.configured["topology_file"])), off.last_good)
    elif path := settings.find_file("topology"):
        file = sources.kept.obtain("topology", path, lambda: TopologyFile(path))
    else:
        return sources
    has_logs = any(facts.logs or facts.journal for facts in file.services.values())
    logs = (
        (sources.kept.obtain("log files", file, lambda: LogFilesSource(file.services, file.folder)),)
        if has_logs
        else ()
    )
    return sources.append_sources(Sources(every=(file, *logs), topology=(file,), logs=logs))


def get_file_topology(sources: Sources) -> Topology:
    """Return what the topology file states. The result is empty if there is no file."""
    return next((each.stated for each in sources.topology if isinstance(each, TopologyFile)), Topology())


def create_deploy_diffs(settings: Settings, earlier: EarlierDeploys | None) -> DeployDiffs:
    """Create the reader of the code changes of deployments. Raises SourceMisconfigured."""
    at = RepositoriesAt(
        repositories=settings.find_repositories(),
        github_url=settings.github_url,
        gitlab_url=settings.gitlab_url,
        github_token=settings.github_token or None,
        gitlab_token=settings.gitlab_token or None,
    )
    return DeployDiffs(at, earlier)
