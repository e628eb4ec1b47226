"""Creates the Loki source from the settings."""

from incident_commander.core.settings import Settings

from ..sources import Sources, read_secret_setting
from .source import LokiAt, LokiSource


def add_loki(sources: Sources, settings: Settings) -> Sources:
    """Add Loki, if it is configured."""
    if not settings.loki_url:
        return sources
    at = LokiAt(
        url=settings.loki_url,
        token=read_secret_setting(settings.loki_token),
        basic_auth=read_secret_setting(settings.loki_basic_auth),
        tenant=settings.loki_tenant,
        match=settings.loki_match,
        queries=settings.find_file("prometheus_queries"),
    )
    new = (sources.kept.obtain("loki", at, lambda: LokiSource(at)),)
    return sources.append_sources(Sources(every=new, logs=new))
