"""Creates the Tempo and Jaeger sources from the settings."""

from incident_commander.core.settings import Settings

from ..sources import Sources, read_header_setting, read_secret_setting
from .access import ServerAt
from .source import create_jaeger_source, create_tempo_source


def add_traces(sources: Sources, settings: Settings) -> Sources:
    """Add Tempo and Jaeger, if they are configured."""
    tempo = ServerAt(
        url=settings.tempo_url,
        token=read_secret_setting(settings.tempo_token),
        basic_auth=read_secret_setting(settings.tempo_basic_auth),
        headers=read_header_setting(settings.tempo_headers),
        match=settings.tempo_match,
    )
    jaeger = ServerAt(
        url=settings.jaeger_url,
        token=read_secret_setting(settings.jaeger_token),
        basic_auth=read_secret_setting(settings.jaeger_basic_auth),
        headers=read_header_setting(settings.jaeger_headers),
    )
    servers = ((tempo, create_tempo_source), (jaeger, create_jaeger_source))
    new = sources.kept.obtain("traces", servers, lambda: tuple(create(at) for at, create in servers if at.url))
    return sources.append_sources(Sources(every=new, traces=new, topology=new))
