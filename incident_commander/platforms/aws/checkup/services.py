"""`incident-commander doctor --aws`: calls each AI service once, reports what is missing, and can save the answers."""

import asyncio
import json
from datetime import UTC, datetime
from pathlib import Path

import typer

from incident_commander.core.aws.permission import build_iam_policy
from incident_commander.core.aws.sdk import AwsError, Handlers
from incident_commander.core.aws.sdk.fixtures import FixtureRecorder
from incident_commander.core.llm.usage import Cost
from incident_commander.core.settings import Settings
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.collecting.observe import collect_telemetry
from incident_commander.llm.services_check import ServicesCheck, ServiceTestResult, check_ai_services
from incident_commander.telemetry.sources import Sources, open_live_environment

from ..sources import add_aws_sources, choose_aws_sources


def print_services(settings: Settings, *, as_json: bool, handlers: Handlers | None = None) -> bool:
    """Check the AWS AI services and print the result. Return whether all enabled services work."""
    found = asyncio.run(check_ai_services(settings, handlers))
    typer.echo(found.model_dump_json(indent=2) if as_json else "\n".join(format_service_checks(found)))
    return found.well


def record_answers(settings: Settings, folder: Path, *, as_json: bool) -> bool:
    """Check the services, read the last hour of telemetry, and save AWS's responses.

    Return whether all checks and reads succeeded.
    """
    recorder = FixtureRecorder()
    try:
        folder.mkdir(parents=True, exist_ok=True)
        if any(folder.iterdir()):  # each recording masks names differently, and the folder is sent as a whole
            raise typer.BadParameter(f"{folder} is not empty; name a new folder", param_hint="--record")
        well = print_services(settings, as_json=as_json, handlers=recorder.handlers)
        problems = asyncio.run(_read_last_hour(settings, recorder.handlers))
        written = recorder.write(folder)
    except OSError as error:
        raise typer.BadParameter(f"{folder} cannot be written: {error.strerror}", param_hint="--record") from error
    for problem in problems:
        typer.echo(f"not read: {problem}", err=True)
    done = (
        f"wrote {written} masked file(s) to {folder}; read them before you send them, "
        "as docs/integrations/aws-ai-services.md describes"
    )
    typer.echo(done if written else "AWS gave no answer, so nothing was written", err=True)
    return well and not problems


async def _read_last_hour(settings: Settings, handlers: Handlers) -> list[str]:
    """Read the last hour of telemetry from the configured accounts or the default region.

    Return a message for each failed read.
    """
    try:
        places = await choose_aws_sources(settings, handlers)
    except AwsError as error:
        return [str(error)]
    now = datetime.now(UTC)
    async with open_live_environment(lambda: add_aws_sources(Sources(), places), DenyAll()) as live:
        seen, _ = await collect_telemetry(live, now, now)
    return list(dict.fromkeys(f"{gap.reason}; {gap.remedy}" for gap in seen.gaps if gap.signal != "impact"))


def format_service_checks(found: ServicesCheck) -> list[str]:
    """Format the result of the check as lines of text."""
    lines = []
    if found.identity or found.trouble:
        state = "ok" if found.identity else "down"
        lines.append(f"{state:9} credentials       {found.identity or found.trouble}, {found.region or 'no region'}")
    for check in found.checks:
        lines.append(f"{check.state:9} {check.service:17} {_line(check)}")
        if check.remedy:
            lines.append(f"{'':10}-> {check.remedy}")
        if check.statement is not None:
            policy = json.dumps(build_iam_policy([check.statement]), indent=2)
            lines += [f"{'':13}{line}" for line in policy.splitlines()]
    costs = [check.cost for check in found.checks if check.cost is not None]
    if costs:
        known = [cost.usd for cost in costs if cost.usd is not None]
        lines.append(
            f"asked {len(costs)} time(s) for {sum(known):f} USD"
            + (f", and {len(costs) - len(known)} that have no known price" if len(known) < len(costs) else "")
        )
    return lines


def _line(check: ServiceTestResult) -> str:
    measured = "" if check.latency_ms is None else f"{check.latency_ms:.0f} ms, {_price(check.cost)}, {check.source}: "
    subject = f"{check.subject}: " if check.subject else ""
    return f"{subject}{measured}{check.detail}"


def _price(cost: Cost | None) -> str:
    return "unpriced" if cost is None or cost.usd is None else f"{cost.usd:f} USD {cost.price}"
