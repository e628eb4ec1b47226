"""Lists the sections of the configuration. Each one comes from a file of its own, or is saved in the database."""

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
class ConfigurationSection:
    """A part of the configuration that has the format of one file.

    Attributes:
        setting: The setting that names the file. If it is set, the saved section is not used.
        title: What messages call the section, after "the".
        grants_access: Whether it says which systems the server contacts, or what it may change there.
    """

    setting: str
    title: str
    grants_access: bool = False


SECTIONS: dict[SectionName, ConfigurationSection] = {
    "policy": ConfigurationSection("policy_file", "policy", grants_access=True),
    "resources": ConfigurationSection("resources_file", "list of AWS accounts and resources", grants_access=True),
    "clusters": ConfigurationSection("kubernetes_file", "list of clusters", grants_access=True),
    "hosts": ConfigurationSection("hosts_file", "list of hosts", grants_access=True),
    # A policy's rules can depend on the names, kinds and tiers in the topology.
    "topology": ConfigurationSection("topology_file", "topology", grants_access=True),
    "costs": ConfigurationSection("cost_file", "list of costs"),
    "status": ConfigurationSection("status_file", "definition of the status page"),
    "senders": ConfigurationSection("alert_senders", "list of senders"),
    "mcp": ConfigurationSection("mcp_servers_file", "list of MCP servers", grants_access=True),
    "repositories": ConfigurationSection("repositories", "list of repositories", grants_access=True),
    "prometheus_queries": ConfigurationSection("prometheus_queries", "list of Prometheus queries"),
    "cloudwatch_metrics": ConfigurationSection("cloudwatch_metrics", "list of CloudWatch metrics"),
    "datadog_metrics": ConfigurationSection("datadog_metrics", "list of Datadog metrics"),
}
