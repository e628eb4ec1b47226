"""Builds the filters that keep the data of different environments apart."""

import json

from incident_commander.alerts.naming.identity import load_identity_rules
from incident_commander.core.telemetry import PRODUCTION

ALL_ENVIRONMENTS = "*"


def build_metric_scope(env: str) -> str:
    """Return the scope of metric queries. Without `env`, it leaves out the stages other than production."""
    if env == ALL_ENVIRONMENTS:
        return "*"
    return f"env:{env}" if env else ",".join(f"!env:{name}" for name in _list_other_stages())


def build_log_filter(env: str) -> str:
    """Return the start of a log search that selects the same environments as `build_metric_scope`."""
    if env == ALL_ENVIRONMENTS:
        return ""
    return f"env:{json.dumps(env)} " if env else f"-env:({' OR '.join(_list_other_stages())}) "


def _list_other_stages() -> list[str]:
    """Return the names that are known not to mean production. Production itself can have any name, or none."""
    stages = load_identity_rules().environment.words
    return [name for stage, spellings in stages.items() if stage != PRODUCTION for name in spellings]
