"""`incident-commander setup aws`: shows the AI services' resources and the dashboard. With --apply, it creates them."""

import asyncio
import json as codec
from collections.abc import Sequence
from typing import Annotated

import typer

from incident_commander.core.aws.permission import build_iam_policy
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.settings import Settings
from incident_commander.core.terminal.exits import exit_with_message
from incident_commander.llm.setup.parts import KnowledgeArticle, SetupStep

from ..operating.saved_settings import apply_saved_model
from .installed import has_database, open_database
from .options import AsJson

app = typer.Typer(no_args_is_help=True)
PARTS = ("guardrail", "memory", "knowledge", "q-business", "agent", "cloudwatch")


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
    """Show which AWS resources are missing, and create them with --apply. It is safe to repeat.

    Exits with 1 if a step fails. A step that is not possible in your account does not count as a failure.
    """
    unknown = [name for name in only or () if name not in PARTS]
    if unknown:
        exit_with_message(f"there is no part {unknown[0]!r}; --only takes {', '.join(PARTS)}")
    settings = apply_saved_model(read_installed_settings())
    found = asyncio.run(_set_up(settings, only or [], agent_role, alarm_topic, apply=apply, show=not json))
    if json:
        typer.echo(codec.dumps({"steps": [step.model_dump(mode="json") for step in found]}))
    else:
        typer.echo("\n".join(_format_steps(found)))
        wanted = {name: value for step in found for name, value in step.settings.items()}
        if any(step.settings and step.service for step in found):
            wanted = {"IC_AI": "aws"} | wanted
        if wanted:
            typer.echo("\nSettings:\n" + "\n".join(f"{name}={value}" for name, value in wanted.items()))
        if not apply and any(step.state == "missing" for step in found):
            typer.echo("\nNothing was created yet: run this again with --apply.")
    raise typer.Exit(1 if any(step.state == "failed" for step in found) else 0)


def _format_steps(steps: Sequence[SetupStep]) -> list[str]:
    """Format the setup steps as lines of text."""
    lines = []
    for step in steps:
        lines.append(f"{step.state:8} {step.part:11} {step.detail}")
        if step.statement is not None:
            lines += [
                f"{'':12}{line}" for line in codec.dumps(build_iam_policy([step.statement]), indent=2).splitlines()
            ]
    return lines


async def _set_up(
    settings: Settings, only: Sequence[str], agent_role: str, alarm_topic: str, *, apply: bool, show: bool
) -> tuple[SetupStep, ...]:
    from incident_commander.core.aws.sdk import Aws, AwsCallLimits
    from incident_commander.llm.models import load_models
    from incident_commander.llm.setup import load_wanted, run_setup_steps
    from incident_commander.llm.setup.agent import DiagnosisAgent
    from incident_commander.llm.setup.guardrail import GuardrailSetup
    from incident_commander.llm.setup.knowledge_source import KnowledgeSource
    from incident_commander.llm.setup.memory import MemorySetup
    from incident_commander.llm.setup.parts import wait_two_seconds
    from incident_commander.llm.setup.q_business import Application

    from ..operating.cloudwatch.setup import Monitoring

    wanted, models = load_wanted(), load_models().with_ids(settings.model_ids)
    names = only or PARTS
    documents, forgotten = await _documents(settings) if "knowledge" in names else ((), frozenset[str]())
    client = Aws(settings.ai_region or None, AwsCallLimits(read_seconds=60, reads=4))
    own_region = Aws()
    installation = settings.cloudwatch_installation or ("default" if "cloudwatch" in only else "")
    every = (
        GuardrailSetup(client, wanted, wait_two_seconds),
        MemorySetup(client, wanted),
        KnowledgeSource(client, wanted, settings.knowledge_base_id, documents, forgotten),
        Application(client, wanted, wait_two_seconds, asked_for="q-business" in only),
        DiagnosisAgent(client, wanted, models, agent_role, wait_two_seconds),
        Monitoring(own_region, installation, alarm_topic),
    )
    parts = [part for part in every if part.name in names]
    try:
        plan = await run_setup_steps(parts, apply=False)
        if not apply:
            return plan
        if show:
            typer.echo("\n".join(["Plan:", *_format_steps(plan), "", "Created:"]))
        return await run_setup_steps(parts, apply=True)
    finally:
        client.close()
        own_region.close()


async def _documents(settings: Settings) -> tuple[tuple[KnowledgeArticle, ...], frozenset[str]]:
    """Return the articles about ended incidents, and the names of removed articles.

    Both results are empty if there is no database.
    """
    from incident_commander.incidents.learning.knowledge import build_knowledge_articles

    if not has_database(settings):
        return (), frozenset()
    async with open_database(settings) as database:
        return await build_knowledge_articles(database, "live")
