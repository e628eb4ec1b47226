"""Creates the Prometheus source from the settings."""

from incident_commander.core.settings import Settings

from ..sources import Sources, read_header_setting, read_secret_setting
from .source import PrometheusAt, PrometheusSource


def add_prometheus(sources: Sources, settings: Settings) -> Sources:
    """Add Prometheus, if it is configured."""
    if not settings.prometheus_url:
        return sources
    at = PrometheusAt(
        url=settings.prometheus_url,
        token=read_secret_setting(settings.prometheus_token),
        basic_auth=read_secret_setting(settings.prometheus_basic_auth),
        headers=read_header_setting(settings.prometheus_headers),
        match=settings.prometheus_match,
        queries=settings.find_file("prometheus_queries"),
        sigv4=settings.prometheus_sigv4,
    )
    new = (sources.kept.obtain("prometheus", at, lambda: PrometheusSource(at)),)
    return sources.append_sources(Sources(every=new, metrics=new, topology=new))
