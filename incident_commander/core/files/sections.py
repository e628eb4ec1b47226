"""Lists the files that the server reads. The text of each one can be saved in the database instead."""

from dataclasses import dataclass
from typing import Literal

SectionName = Literal[
    "policy",
    "resources",
    "clusters",
    "hosts",
    "topology",
    "costs",
    "status",
    "senders",
    "mcp",
    "repositories",
    "prometheus_queries",
    "cloudwatch_metrics",
    "datadog_metrics",
]


@dataclass(frozen=True, slots=True)
class SectionFile:
    """The file of a section of the configuration.

    Attributes:
        setting: The setting that names the file. If it is set, the saved section is not used.
        title: What messages call the section, after "the".
        grants_access: Whether it says which systems the server contacts, or what it may change there.
        file_keys: The keys in the section whose values are the paths of other files.
    """

    setting: str
    title: str
    grants_access: bool = False
    file_keys: tuple[str, ...] = ()

    @property
    def uses_made_keys(self) -> bool:
        """Whether it lists systems, which the server may reach with the keys that it has made."""
        return any(SECTIONS[name] is self for name in SYSTEM_SECTIONS)


@dataclass(frozen=True, slots=True)
class SectionProblem:
    """Why the present version of a section is not in use.

    Attributes:
        reason: What is wrong, as a sentence without secrets.
        uses_last_good: Whether the last valid version applies instead. Otherwise, the section is off.
        is_saved: Whether the section is in the database.
    """

    reason: str
    uses_last_good: bool = False
    is_saved: bool = False


SECTIONS: dict[SectionName, SectionFile] = {
    "policy": SectionFile("policy_file", "policy", grants_access=True),
    "resources": SectionFile("resources_file", "list of AWS accounts and resources", grants_access=True),
    "clusters": SectionFile("kubernetes_file", "list of clusters", grants_access=True, file_keys=("kubeconfig",)),
    "hosts": SectionFile("hosts_file", "list of hosts", grants_access=True, file_keys=("read_key", "act_key")),
    # A policy's rules can depend on the names, kinds and tiers in the topology.
    "topology": SectionFile("topology_file", "topology", grants_access=True),
    "costs": SectionFile("cost_file", "list of costs"),
    "status": SectionFile("status_file", "definition of the status page"),
    "senders": SectionFile("alert_senders", "list of senders"),
    "mcp": SectionFile("mcp_servers_file", "list of MCP servers", grants_access=True),
    "repositories": SectionFile("repositories", "list of repositories", grants_access=True),
    "prometheus_queries": SectionFile("prometheus_queries", "list of Prometheus queries"),
    "cloudwatch_metrics": SectionFile("cloudwatch_metrics", "list of CloudWatch metrics"),
    "datadog_metrics": SectionFile("datadog_metrics", "list of Datadog metrics"),
}
SYSTEM_SECTIONS: tuple[SectionName, ...] = ("resources", "clusters", "hosts")
"""The sections that list the systems on which actions can run."""
