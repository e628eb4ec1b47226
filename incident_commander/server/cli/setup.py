"""`incident-commander setup aws`: turns on the AWS AI services, and creates the CloudWatch dashboard."""

import asyncio
import contextlib
import json as codec
from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated

import typer

from incident_commander.core.aws.permission import build_iam_policy
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.entries import NotSaved
from incident_commander.core.settings import Settings
from incident_commander.core.store import DatabaseUnusable, LedgerKeyUnusable, SchemaMissing
from incident_commander.core.store.encrypted import Unreadable
from incident_commander.core.terminal.exits import exit_on_error, exit_with_message
from incident_commander.llm.setup.parts import SetupStep
from incident_commander.web.setup.model_terms import MonthlyCost, estimate_aws_cost

from ..operating.saved_settings import apply_saved_model
from .installed import has_database, open_database, resolve_person_name
from .options import AsJson

if TYPE_CHECKING:
    from incident_commander.web.setup.aws_ai import AiSetupResult

app = typer.Typer(no_args_is_help=True)
PARTS = ("guardrail", "memory", "knowledge", "q-business", "agent", "cloudwatch")
_SAVED = (
    "\nThe resources that passed their test are saved, and running servers use them within seconds. The tests used "
    "your credentials. If the server uses different credentials, attach the policy from "
    "`incident-commander doctor --iam` to its role now. Its model calls fail until it has permission to apply the "
    "guardrail."
)


@app.command()
def aws(
    apply: Annotated[
        bool, typer.Option("--apply", help="Create what is missing. Without it, only the plan is shown.")
    ] = False,
    only: Annotated[
        list[str] | None, typer.Option("--only", help=f"One of {', '.join(PARTS)}. Can be repeated.")
    ] = None,
    agent_role: Annotated[str, typer.Option("--agent-role", help="The ARN of the role for the agent.")] = "",
    alarm_topic: Annotated[str, typer.Option("--alarm-topic", help="The ARN of the SNS topic for the alarms.")] = "",
    json: AsJson = False,
) -> None:
    """Show the monthly cost and the missing resources. With --apply, create, test and save them. It is safe to repeat.

    Exits with 1 if a step or a test fails, or is not finished. A step that is not possible in your account does not
    count as a failure.
    """
    unknown = [name for name in only or () if name not in PARTS]
    if unknown:
        exit_with_message(f"there is no part {unknown[0]!r}; --only takes {', '.join(PARTS)}")
    settings = apply_saved_model(read_installed_settings())
    cost = MonthlyCost() if set(only or PARTS) == {"cloudwatch"} else estimate_aws_cost(settings)
    typer.echo(_format_cost(cost), err=json, nl=False)
    with exit_on_error(
        NotSaved, Unreadable, SchemaMissing, DatabaseUnusable, LedgerKeyUnusable, what="the setup has stopped"
    ):
        result = asyncio.run(_set_up(settings, only or [], agent_role, alarm_topic, apply=apply, show=not json))
    if json:
        typer.echo(codec.dumps(result.model_dump(mode="json") | {"cost": cost.model_dump(mode="json")}))
    else:
        typer.echo("\n".join([*_format_steps(result.steps), *_format_outcome(result, settings, apply=apply)]))
    raise typer.Exit(0 if result.is_complete else 1)


def _format_cost(cost: MonthlyCost) -> str:
    rows = [f"{item.service:15}{item.usd:>10}  {item.assumption} (prices: {item.source})" for item in cost.services]
    return "\n".join([cost.summary, *rows, "\n"]) if rows else ""


def _format_steps(steps: Sequence[SetupStep]) -> list[str]:
    """Return a line for each step. The AI services share one policy, so only other steps show their own."""
    lines = []
    for step in steps:
        lines.append(f"{step.state:8} {step.part:11} {step.detail}")
        if step.statement is not None and step.service is None:
            lines.append(codec.dumps(build_iam_policy([step.statement]), indent=2))
    return lines


def _format_outcome(result: AiSetupResult, settings: Settings, *, apply: bool) -> list[str]:
    """Return the lines about the tests, the settings and the permissions."""
    lines = ["\nTests:", *(f"{row.state:8} {row.name}: {row.detail}" for row in result.tests)] if result.tests else []
    is_saved = apply and has_database(settings)
    unsaved = [step for step in result.steps if not (is_saved and step.service)]
    if variables := [f"{name}={value}" for step in unsaved for name, value in step.settings.items()]:
        lines += ["\nSettings to add to the server's environment:" if apply else "\nSettings:", *variables]
    if is_saved and result.tests:
        lines.append(_SAVED)
    if result.policy:
        lines += ["\nAWS denied a call. Attach this policy to the role or user that ran this command:", result.policy]
    if not apply and any(step.state == "missing" for step in result.steps):
        lines.append("\nNothing was created yet: run this again with --apply.")
    return lines


async def _set_up(
    settings: Settings, only: Sequence[str], agent_role: str, alarm_topic: str, *, apply: bool, show: bool
) -> AiSetupResult:
    from incident_commander.core.aws.sdk import Aws
    from incident_commander.llm.setup import run_setup_steps
    from incident_commander.web.setup.aws_ai import AiSetupResult, AwsAiSetup

    from ..operating.cloudwatch.setup import Monitoring

    async def report(progress: str) -> None:
        typer.echo(progress, err=True)

    async def run(setup: AwsAiSetup, *, apply: bool) -> AiSetupResult:
        result = AiSetupResult(steps=())
        if setup.only or not only:
            result = await (setup.apply(resolve_person_name(""), report) if apply else setup.plan())
        if "cloudwatch" not in (only or PARTS):
            return result
        installation = settings.cloudwatch_installation or ("default" if only else "")
        with contextlib.closing(Aws()) as aws:
            steps = await run_setup_steps([Monitoring(aws, installation, alarm_topic)], apply=apply)
        return result.updated({"steps": (*result.steps, *steps)})

    async with open_database(settings) if has_database(settings) else contextlib.nullcontext() as database:
        setup = AwsAiSetup(settings, database, [name for name in only if name != "cloudwatch"], agent_role)
        if apply and show:
            typer.echo("\n".join(["Plan:", *_format_steps((await run(setup, apply=False)).steps), "", "Created:"]))
        return await run(setup, apply=apply)
