"""Keeps the unused ElastiCache cluster that some deployed stages have, until somebody asks to remove it."""

from .synthesis import Template

ADVICE = (
    "This stage has an ElastiCache cluster that the tasks do not use. It costs about 12 USD a month for each node, "
    "which the estimate leaves out. To delete it, deploy with --remove-redis."
)
_PREFIXES = {"Resources": "Redis", "Outputs": "ExportsOutputRefRedis"}


def with_deployed_redis(template: Template, deployed: Template) -> Template:
    """The template of the data stack, with the cluster's resources and exports exactly as they are deployed."""
    return template | {
        section: template[section]
        | {name: each for name, each in deployed.get(section, {}).items() if name.startswith(prefix)}
        for section, prefix in _PREFIXES.items()
    }
