"""Builds the filters that keep the data of different environments apart."""

import json
import re

from incident_commander.alerts.naming.identity import load_identity_rules
from incident_commander.alerts.naming.stages import infer_environment_stage
from incident_commander.core.telemetry import PRODUCTION

ALL_ENVIRONMENTS = "*"
_NOT_IN_A_TAG = re.compile(r"[^\w./:-]+")


def list_env_tags(environment: str) -> tuple[str, ...]:
    """Return the values of the tag `env` that mean an incident's environment.

    They include the words for its stage, because alerts about `prod-eu` may concern data that is tagged `prod`. The
    name comes from an alert, so it is converted as Datadog converts a tag, which also keeps it from changing the query.
    """
    own = _NOT_IN_A_TAG.sub("_", environment).rstrip("_") or "_"
    of_stage = load_identity_rules().environment.words.get(infer_environment_stage(environment), ())
    return tuple(dict.fromkeys((own, *of_stage)))


def build_metric_scope(*envs: str) -> str:
    """Return the scope of metric queries for some values of `env`. An empty value leaves out the other stages."""
    if len(envs) > 1:
        return f"env IN ({','.join(envs)})"
    (env,) = envs
    if env == ALL_ENVIRONMENTS:
        return "*"
    return f"env:{env}" if env else ",".join(f"!env:{name}" for name in _list_other_stages())


def add_tag_to_scope(scope: str, tag: str) -> str:
    """Return a scope that also requires a tag. Datadog does not accept a comma together with `IN`."""
    if scope == "*":
        return tag
    return f"{scope} AND {tag}" if " IN " in scope else f"{scope},{tag}"


def build_log_filter(*envs: str) -> str:
    """Return the start of a log search that selects the same environments as `build_metric_scope`."""
    if len(envs) > 1:
        return f"env:({' OR '.join(map(json.dumps, envs))}) "
    (env,) = envs
    if env == ALL_ENVIRONMENTS:
        return ""
    return f"env:{json.dumps(env)} " if env else f"-env:({' OR '.join(_list_other_stages())}) "


def _list_other_stages() -> list[str]:
    """Return the names that are known not to mean production. Production itself can have any name, or none."""
    stages = load_identity_rules().environment.words
    return [name for stage, spellings in stages.items() if stage != PRODUCTION for name in spellings]
