"""Generates an initial routes file, topology file and policy for the discovered services."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass

from incident_commander.core.base import ServiceName
from incident_commander.core.files.documents import format_toml_value
from incident_commander.core.telemetry import Service, Topology
from incident_commander.core.texts.wording import format_as_one_line
from incident_commander.fixes.catalogue import load_catalogue

from .corrections import TopologyClaim, list_topology_claims

_ROUTES = """\
# Who is notified of which alert. The first route that matches is used, and changes need no restart.
# The channels of the Setup page, or of IC_NOTIFY_URLS, are always notified as well.
#
# To page a person or a team, define them here and add their name to the `notify` list of a route:
#
# [people.ana]
# notify = "ntfys://ntfy.example.com/ana"
#
# [channels]
# payments-team = "https://hooks.slack.com/services/T000/B000/XXXX"
"""
_TOPOLOGY = """\
# Your services and their calls. This file takes precedence over discovery and the Setup page, and counts for the
# conditions of your policy, so review it before you use it. The comment on a line says why it was inferred.
# Assumed calls were not observed, so they are commented out. Enable those that exist, because nothing is assumed
# about a service whose calls are listed here. A service of tier 1 is the most visible to customers.
# To correct what was discovered, or to read log files, add entries like these:
#   calls = ["checkout -> orders-db"]
#   not_calls = ["checkout -> search"]      # discovered calls that do not exist
#   not_services = ["backup-exporter"]      # names in your telemetry that are not services
#   [services.checkout]
#   aliases = ["shop.example.com"]          # other names that mean this service
#   logs = ["/var/log/checkout/*.log"]

"""
_POLICY = """\
# A person must approve every action. To let one run without approval,
# move it to a rule of its own with decision = "allow".
"""


@dataclass(frozen=True, slots=True)
class StarterFile:
    """A file's name and text, and the setting that makes the server read it."""

    name: str
    setting: str
    text: str


def build_starter_files(services: Sequence[str], topology: Topology) -> tuple[StarterFile, ...]:
    """Return the initial routes file, topology file and policy file."""
    return (
        StarterFile("routes.toml", "notify_file", _routes(services)),
        StarterFile("topology.toml", "topology_file", _topology(services, topology)),
        build_starter_policy(),
    )


def build_starter_policy() -> StarterFile:
    """Return the initial policy file, which does not depend on the services."""
    return StarterFile("policy.toml", "policy_file", ask_first_policy())


def ask_first_policy() -> str:
    """Return the text of a policy that requires approval for every action that an admin need not name."""
    rule = f'id = "ask first"\ndecision = "needs_approval"\nactions = {_list(load_catalogue().default_actions, 4)}\n'
    return f'{_POLICY}name = "starter"\n\n[[rules]]\n{rule}'


def _routes(services: Sequence[str]) -> str:
    own = "".join(f"\n[[routes]]\nservices = [{format_toml_value(_literal(name))}]\nnotify = []\n" for name in services)
    return f"{_ROUTES}{own}\n# All other alerts\n[[routes]]\nnotify = []\n"


def _topology(services: Sequence[str], topology: Topology) -> str:
    inferred = {each.key: each for each in topology.inferred}
    known = {str(each.name): each for each in topology.services}
    names = topology.main_names() | {name.lower(): "" for name in services}  # an alias must have only one meaning
    claims: dict[tuple[str, str], list[TopologyClaim]] = {}
    for each in list_topology_claims(topology):
        if each.is_lasting and (each.about != "alias" or names[each.value.lower()] == each.service):
            claims.setdefault((each.service if each.about in ("alias", "machine") else "", each.about), []).append(each)

    def line(text: str, claim: TopologyClaim, indent: str = "") -> str:
        if (of := inferred.get(claim)) is None:
            return f"{indent}{text}\n"
        return (
            f"{indent}{'# ' * of.is_assumed}{text}  # "
            f"{'Assumed: ' * of.is_assumed}{format_as_one_line(of.reason, 300)}\n"
        )

    def array(key: str, items: Iterable[TopologyClaim]) -> str:
        texts = {of: f"{of.service} -> {of.value}" if "call" in of.about else of.value or of.service for of in items}
        lines = "".join(line(f"{format_toml_value(text)},", of, "  ") for of, text in texts.items())
        return f"{key} = [\n{lines}]\n" if lines else ""

    parts = [_TOPOLOGY, array("calls", claims.get(("", "call"), ())) or "calls = []\n"]
    parts.append(array("not_calls", claims.get(("", "not_call"), ())))
    parts.append(array("not_services", (of for of in claims.get(("", "tool"), ()) if of.service not in services)))
    for name in (name for name in services if TopologyClaim(name, "service").can_be_stated):
        service = known.get(name) or Service(name=ServiceName(name), kind="unknown")
        parts.append(line(f"\n[services.{format_toml_value(name)}]", TopologyClaim(name, "service")))
        parts.append(
            line(f'kind = "{service.kind}"', TopologyClaim(name, "kind", service.kind)) + f"tier = {service.tier}\n"
        )
        parts += (array(key, claims.get((name, of), ())) for key, of in (("runs_on", "machine"), ("aliases", "alias")))
    return "".join(parts)


def _list(values: Sequence[str], per_line: int) -> str:
    lines = (
        ", ".join(map(format_toml_value, values[start : start + per_line])) for start in range(0, len(values), per_line)
    )
    return "[\n" + "".join(f"  {line},\n" for line in lines) + "]"


def _literal(name: str) -> str:
    """Return a pattern that matches only this name."""
    return "".join(f"[{each}]" if each in "*?[" else each for each in name)
