"""Creates the configured telemetry sources from their entry points, without making network calls."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import cast

from pydantic import SecretStr

from incident_commander.core.extensions.entry_points import load_built_in_entry_points
from incident_commander.core.ports import ChangesPort
from incident_commander.core.settings import Settings
from incident_commander.core.telemetry import Topology

from .datadog import DatadogAt, DatadogSource
from .log_files.source import LogFilesSource
from .loki import LokiAt, LokiSource
from .opensearch import OpenSearchAt, OpenSearchSource
from .plugins import add_plugin_sources
from .prometheus import PrometheusAt, PrometheusSource
from .repositories import DeployDiffs, EarlierDeploys, RepositoriesAt
from .sources import Sources
from .topology_file import TopologyFile
from .traces import ServerAt, TracesSource, create_jaeger_source, create_tempo_source


def create_configured_sources(
    settings: Settings, changes: ChangesPort, earlier: EarlierDeploys | None = None
) -> Sources:
    """Return the sources in order of preference: the built-in ones, and then those of plugins.

    Args:
        changes: The changes that were reported to the endpoints.
        earlier: A reader for the earlier deployments among those changes, or None if they are not recorded.

    Raises:
        SourceMisconfigured: A setting, or a file that it names, is invalid.
    """
    sources = Sources(changes=(changes,))
    for add in load_built_in_entry_points("telemetry_sources").values():
        sources = cast(Callable[[Sources, Settings], Sources], add)(sources, settings)
    if settings.repositories.strip():
        diffs = create_deploy_diffs(settings, earlier)
        sources = replace(sources, every=(*sources.every, diffs), diffs=diffs)
    return add_plugin_sources(sources, settings)


def add_prometheus(sources: Sources, settings: Settings) -> Sources:
    """Add Prometheus, if it is configured."""
    if not settings.prometheus_url:
        return sources
    at = PrometheusAt(
        url=settings.prometheus_url,
        token=_reveal_secret(settings.prometheus_token),
        basic_auth=_reveal_secret(settings.prometheus_basic_auth),
        headers=_headers(settings.prometheus_headers),
        match=settings.prometheus_match,
        queries=settings.prometheus_queries,
        sigv4=settings.prometheus_sigv4,
    )
    new = (PrometheusSource(at),)
    return sources.followed_by(Sources(every=new, metrics=new, topology=new))


def add_loki(sources: Sources, settings: Settings) -> Sources:
    """Add Loki, if it is configured."""
    if not settings.loki_url:
        return sources
    at = LokiAt(
        url=settings.loki_url,
        token=_reveal_secret(settings.loki_token),
        basic_auth=_reveal_secret(settings.loki_basic_auth),
        tenant=settings.loki_tenant,
        match=settings.loki_match,
        queries=settings.prometheus_queries,
    )
    new = (LokiSource(at),)
    return sources.followed_by(Sources(every=new, logs=new))


def add_traces(sources: Sources, settings: Settings) -> Sources:
    """Add Tempo and Jaeger, if they are configured."""
    new = _traces(settings)
    return sources.followed_by(Sources(every=new, traces=new, topology=new))


def add_datadog(sources: Sources, settings: Settings) -> Sources:
    """Add Datadog, if it is configured."""
    if not (settings.datadog_api_key or settings.datadog_app_key):
        return sources
    at = DatadogAt(
        api_key=_reveal_secret(settings.datadog_api_key),
        app_key=_reveal_secret(settings.datadog_app_key),
        site=settings.datadog_site,
        url=settings.datadog_url,
        env=settings.datadog_env,
        metrics=settings.datadog_metrics,
    )
    new = (DatadogSource(at),)
    return sources.followed_by(Sources(every=new, metrics=new, logs=new))


def add_opensearch(sources: Sources, settings: Settings) -> Sources:
    """Add OpenSearch or Elasticsearch, if it is configured."""
    if not settings.opensearch_url:
        return sources
    at = OpenSearchAt(
        url=settings.opensearch_url,
        index=settings.opensearch_index,
        basic_auth=_reveal_secret(settings.opensearch_basic_auth),
        api_key=_reveal_secret(settings.opensearch_api_key),
    )
    new = (OpenSearchSource(at),)
    return sources.followed_by(Sources(every=new, logs=new))


def add_topology_file(sources: Sources, settings: Settings) -> Sources:
    """Add the topology file, if there is one, and the log files and journal units that it lists."""
    off = settings.switched_off("topology_file")
    if off is not None and off.last_good is not None:
        file = TopologyFile(Path(str(off.configured["topology_file"])), off.last_good)
    elif settings.topology_file is not None:
        file = TopologyFile(settings.topology_file)
    else:
        return sources
    has_logs = any(facts.logs or facts.journal for facts in file.services.values())
    logs = (LogFilesSource(file.services, file.folder),) if has_logs else ()
    return sources.followed_by(Sources(every=(file, *logs), topology=(file,), logs=logs))


def get_file_topology(sources: Sources) -> Topology:
    """Return what the topology file states. The result is empty if there is no file."""
    return next((each.stated for each in sources.topology if isinstance(each, TopologyFile)), Topology())


def _traces(settings: Settings) -> tuple[TracesSource, ...]:
    tempo = ServerAt(
        url=settings.tempo_url,
        token=_reveal_secret(settings.tempo_token),
        basic_auth=_reveal_secret(settings.tempo_basic_auth),
        headers=_headers(settings.tempo_headers),
        match=settings.tempo_match,
    )
    jaeger = ServerAt(
        url=settings.jaeger_url,
        token=_reveal_secret(settings.jaeger_token),
        basic_auth=_reveal_secret(settings.jaeger_basic_auth),
        headers=_headers(settings.jaeger_headers),
    )
    return (
        *((create_tempo_source(tempo),) if tempo.url else ()),
        *((create_jaeger_source(jaeger),) if jaeger.url else ()),
    )


def create_deploy_diffs(settings: Settings, earlier: EarlierDeploys | None) -> DeployDiffs:
    """Create the reader of the code changes of deployments. Raises SourceMisconfigured."""
    at = RepositoriesAt(
        repositories=settings.repositories,
        github_url=settings.github_url,
        gitlab_url=settings.gitlab_url,
        github_token=settings.github_token or None,
        gitlab_token=settings.gitlab_token or None,
    )
    return DeployDiffs(at, earlier)


def _headers(headers: dict[str, SecretStr]) -> tuple[tuple[str, str], ...]:
    return tuple((name, value.get_secret_value()) for name, value in headers.items())


def _reveal_secret(secret: SecretStr | None) -> str:
    return secret.get_secret_value() if secret is not None else ""
