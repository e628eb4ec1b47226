"""Creates the Datadog source from the settings."""

from incident_commander.core.settings import Settings

from ..sources import Sources, read_secret_setting
from .source import DatadogAt, DatadogSource


def add_datadog(sources: Sources, settings: Settings) -> Sources:
    """Add Datadog, if it is configured."""
    if not (settings.datadog_api_key or settings.datadog_app_key):
        return sources
    at = DatadogAt(
        api_key=read_secret_setting(settings.datadog_api_key),
        app_key=read_secret_setting(settings.datadog_app_key),
        site=settings.datadog_site,
        url=settings.datadog_url,
        env=settings.datadog_env,
        metrics=settings.find_file("datadog_metrics"),
    )
    new = (sources.kept.obtain("datadog", at, lambda: DatadogSource(at)),)
    return sources.append_sources(Sources(every=new, metrics=new, logs=new))
