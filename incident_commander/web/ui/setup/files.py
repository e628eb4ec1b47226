"""The setup steps for infrastructure and actions.

These steps are configured in files rather than on the page, because they give access to production systems.
"""

import reflex as rx

from incident_commander.web.setup import snippets
from incident_commander.web.setup.starter_files import ask_first_policy

from ..components.commands import render_command
from ..components.operator import render_text_field
from ..components.panels import render_expandable
from .connect import render_system_connections
from .parts import render_setup_step, render_step_result, render_step_test_form
from .state import SetupState

_SLACK = "IC_SLACK_WEBHOOK_URL=https://hooks.slack.com/services/T000/B000/XXXX\nIC_SLACK_SIGNING_SECRET=..."


def render_infrastructure_step() -> rx.Component:
    """Render the setup step that explains how to connect Kubernetes, AWS and Linux hosts."""
    return render_setup_step(
        "infrastructure",
        "The agents read deployments, events and logs from your cluster, AWS account or hosts, and run the fixes "
        "that you allow.",
        render_system_connections(),
        rx.el.div(
            render_expandable(
                "Kubernetes",
                rx.el.p("Save this as ", rx.el.code("clusters.toml"), ", and replace the example names with yours."),
                render_command(snippets.CLUSTERS, label="Content of clusters.toml"),
                _variables("IC_KUBERNETES_FILE=clusters.toml", "Variable for Kubernetes"),
                rx.el.p("Then give Incident Commander the roles that it needs in the cluster."),
                render_command(
                    SetupState.program, " doctor --kubernetes | kubectl apply -f -", label="Command for the roles"
                ),
                open=SetupState.view.infrastructure.state == "todo",
            ),
            render_expandable(
                "AWS",
                _variables("IC_AWS_REGIONS='[\"eu-west-1\"]'", "Variable for AWS"),
                rx.el.p(
                    "The server uses its own AWS credentials. This command prints the IAM policy that those "
                    "credentials need."
                ),
                render_command(SetupState.program, " doctor --iam", label="Command that prints the IAM policy"),
                rx.el.p(
                    "This IAM policy is read-only. To add permissions for fixes, list your resources in the file "
                    "set in IC_RESOURCES_FILE, and run the command again."
                ),
            ),
            render_expandable(
                "Linux hosts",
                rx.el.p('List your hosts in a file, as the manual explains in "Connect Linux hosts".'),
                _variables("IC_HOSTS_FILE=hosts.toml", "Variable for Linux hosts"),
                rx.el.p(
                    "This command prints the script that installs the host probe. Run the script as root on each host."
                ),
                render_command(
                    SetupState.program, " hosts install", label="Command that prints the installation script"
                ),
            ),
        ),
        render_step_test_form("infrastructure", "Check the connection"),
        render_step_result("infrastructure"),
    )


def render_actions_step() -> rx.Component:
    """Render the setup step for writing a first policy and testing what it would decide."""
    service = render_text_field("Service", "service", wide=False, required=True, max_length=200, placeholder="checkout")
    return render_setup_step(
        "actions",
        "A policy defines which fixes may run. Start with one that requires approval for every action.",
        rx.el.div(
            render_expandable(
                "A policy that always asks",
                rx.el.p("Save this as ", rx.el.code("policy.toml"), "."),
                render_command(ask_first_policy().strip(), label="Content of policy.toml"),
                _variables("IC_POLICY_FILE=policy.toml", "Variable for the policy"),
                open=SetupState.view.actions.state == "todo",
            ),
            render_expandable(
                "Generate starter files for my services",
                rx.el.p(
                    "This command writes a policy file, a routes file and a topology file for the services in your "
                    "metrics."
                ),
                render_command(SetupState.program, " init", label="Command that writes starter files"),
            ),
            render_expandable(
                "Approve actions in Slack",
                rx.el.p("Create a Slack app with an incoming webhook, and set its interactivity URL to this address."),
                render_command(SetupState.origin, "/api/slack/actions", label="Interactivity URL for Slack"),
                rx.el.p(
                    "To ask questions in threads, set IC_SLACK_BOT_TOKEN. Then use this address "
                    "as the app's request URL, and subscribe to the app_mention event."
                ),
                render_command(SetupState.origin, "/api/slack/events", label="Events URL for Slack"),
                _variables(_SLACK, "Variables for Slack"),
            ),
        ),
        render_step_test_form("actions", "Test the policy", service),
        render_step_result("actions"),
    )


def _variables(lines: str, label: str) -> rx.Component:
    return rx.fragment(
        rx.el.p("Add this to ", rx.el.code(".env"), " and restart the server."), render_command(lines, label=label)
    )
