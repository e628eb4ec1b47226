"""Reads traces and the call graph of the services from Grafana Tempo and Jaeger."""

from .access import ServerAt
from .source import TracesSource, create_jaeger_source, create_tempo_source

__all__ = ["ServerAt", "TracesSource", "create_jaeger_source", "create_tempo_source"]
