"""The setup steps for infrastructure and actions.

These steps are configured in files rather than on the page, because they give access to production systems.
"""

import reflex as rx

from incident_commander.web.setup import snippets
from incident_commander.web.setup.starter_files import ask_first_policy

from ..components.commands import command
from ..components.operator import field
from ..components.panels import expandable
from .parts import result, step, trial
from .state import SetupState

_SLACK = "IC_SLACK_WEBHOOK_URL=https://hooks.slack.com/services/T000/B000/XXXX\nIC_SLACK_SIGNING_SECRET=..."


def infrastructure() -> rx.Component:
    """Render the setup step that explains how to connect Kubernetes, AWS and Linux hosts."""
    return step(
        "infrastructure",
        "The agents read deployments, events and logs from your cluster, AWS account or hosts, and run the fixes "
        "that you allow.",
        rx.el.div(
            expandable(
                "Kubernetes",
                rx.el.p("Save this as ", rx.el.code("clusters.toml"), ", and replace the example names with yours."),
                command(snippets.CLUSTERS, label="Content of clusters.toml"),
                _variables("IC_KUBERNETES_FILE=clusters.toml", "Variable for Kubernetes"),
                rx.el.p("Then give Incident Commander the roles that it needs in the cluster."),
                command(SetupState.program, " doctor --kubernetes | kubectl apply -f -", label="Command for the roles"),
                open=SetupState.view.infrastructure.state == "todo",
            ),
            expandable(
                "AWS",
                _variables("IC_AWS_REGIONS='[\"eu-west-1\"]'", "Variable for AWS"),
                rx.el.p(
                    "The server uses its own AWS credentials. This command prints the IAM policy that those "
                    "credentials need."
                ),
                command(SetupState.program, " doctor --iam", label="Command that prints the IAM policy"),
                rx.el.p(
                    "This IAM policy is read-only. To add permissions for fixes, list your resources in the file "
                    "set in IC_RESOURCES_FILE, and run the command again."
                ),
            ),
            expandable(
                "Linux hosts",
                rx.el.p('List your hosts in a file, as the manual explains in "Connect Linux hosts".'),
                _variables("IC_HOSTS_FILE=hosts.toml", "Variable for Linux hosts"),
                rx.el.p("This command prints the script that installs the probe. Run the script as root on each host."),
                command(SetupState.program, " hosts install", label="Command that prints the installation script"),
            ),
        ),
        trial("infrastructure", "Check the connection"),
        result("infrastructure"),
    )


def actions() -> rx.Component:
    """Render the setup step for writing a first policy and testing what it would decide."""
    service = field("Service", "service", wide=False, required=True, max_length=200, placeholder="checkout")
    return step(
        "actions",
        "A policy defines which fixes may run. Start with one that requires approval for every action.",
        rx.el.div(
            expandable(
                "A policy that always asks",
                rx.el.p("Save this as ", rx.el.code("policy.toml"), "."),
                command(ask_first_policy().strip(), label="Content of policy.toml"),
                _variables("IC_POLICY_FILE=policy.toml", "Variable for the policy"),
                open=SetupState.view.actions.state == "todo",
            ),
            expandable(
                "Generate starter files for my services",
                rx.el.p(
                    "This command writes a policy file, a routes file and a topology file for the services in your "
                    "metrics."
                ),
                command(SetupState.program, " init", label="Command that writes starter files"),
            ),
            expandable(
                "Approve actions in Slack",
                rx.el.p("Create a Slack app with an incoming webhook, and set its interactivity URL to this address."),
                command(SetupState.origin, "/api/slack/actions", label="Interactivity URL for Slack"),
                rx.el.p(
                    "To ask questions in threads, set IC_SLACK_BOT_TOKEN. Then use this address "
                    "as the app's request URL, and subscribe to the app_mention event."
                ),
                command(SetupState.origin, "/api/slack/events", label="Events URL for Slack"),
                _variables(_SLACK, "Variables for Slack"),
            ),
        ),
        trial("actions", "Test the policy", service),
        result("actions"),
    )


def _variables(lines: str, label: str) -> rx.Component:
    return rx.fragment(
        rx.el.p("Add this to ", rx.el.code(".env"), " and restart the server."), command(lines, label=label)
    )
