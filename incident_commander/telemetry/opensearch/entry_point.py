"""Creates the OpenSearch source from the settings."""

from incident_commander.core.settings import Settings

from ..sources import Sources, read_secret_setting
from .source import OpenSearchAt, OpenSearchSource


def add_opensearch(sources: Sources, settings: Settings) -> Sources:
    """Add OpenSearch or Elasticsearch, if it is configured."""
    if not settings.opensearch_url:
        return sources
    at = OpenSearchAt(
        url=settings.opensearch_url,
        index=settings.opensearch_index,
        basic_auth=read_secret_setting(settings.opensearch_basic_auth),
        api_key=read_secret_setting(settings.opensearch_api_key),
    )
    new = (sources.kept.obtain("opensearch", at, lambda: OpenSearchSource(at)),)
    return sources.append_sources(Sources(every=new, logs=new))
