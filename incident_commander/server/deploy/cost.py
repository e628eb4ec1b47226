"""Estimates the monthly cost of a stage from prices.toml."""

from decimal import Decimal
from pathlib import Path

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml

from .stages import DeploymentStage

HOURS = 730


class _Prices(Value):
    hourly: dict[str, Decimal]
    monthly: dict[str, Decimal]


def estimate_stage_cost(stage: DeploymentStage) -> list[str]:
    """Return the lines of a table with the stage's monthly cost in USD, at its minimum and maximum size."""
    least, most = _cost(stage, stage.min_tasks, stage.min_acu), _cost(stage, stage.max_tasks, stage.max_acu)
    lines = [f"{'Estimated USD a month':48}{'idle':>8}{'scaled up':>11}"]
    lines += [f"  {part:46}{least[part]:8.0f}{most[part]:11.0f}" for part in least]
    lines.append("Assumed prices of us-east-1, without AI services, reading of telemetry and tax.")
    if 0 < stage.budget_usd < least["total"]:
        lines.append(f"The budget of {stage.budget_usd} USD is below the idle cost.")
    return lines


def _cost(stage: DeploymentStage, tasks: int, acu: Decimal) -> dict[str, Decimal]:
    prices = load_toml(Path(__file__).with_name("prices.toml"), _Prices)
    price = {name: usd * HOURS for name, usd in prices.hourly.items()}
    parts = {
        "Fargate": tasks * (stage.cpus * price["cpu"] + stage.memory_gb * price["memory_gb"]),
        "Aurora": stage.copies * acu * price["acu"],
        "NAT gateways": stage.copies * (price["nat_gateway"] + price["public_address"]),
        "load balancer": price["load_balancer"] + 2 * price["public_address"],
        **prices.monthly,
    }
    return parts | {"total": sum(parts.values(), Decimal(0))}
