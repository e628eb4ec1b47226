"""Builds the view of the AI services on /ops: which are enabled, and the number, latency and cost of their calls."""

from collections.abc import Sequence
from dataclasses import dataclass
from decimal import Decimal
from typing import Literal

from incident_commander.core.base import Value
from incident_commander.core.llm.usage import ENDPOINT_SERVICES, AiService
from incident_commander.core.texts import wording as text
from incident_commander.core.traits import World
from incident_commander.core.utilities.grouping import group_by
from incident_commander.incidents.impact.usage import CallFigures, Savings, WorldUsage
from incident_commander.llm.services import AiServiceState

from .memory import WORLD_WORDS
from .usage import BudgetState, IncidentUsage, TokenBudget, UsageReport
from .usage_text import describe_ai_calls, describe_token_usage, describe_total_cost

MODELS: frozenset[AiService] = frozenset(("Claude", "Nova", "Titan embeddings", "Strands"))
"""The AWS services whose calls go to a model."""


@dataclass(frozen=True, slots=True)
class AiState:
    """The state of the AI services.

    Attributes:
        resting: The services and models that failed recently and are temporarily not called.
        usage: The usage report, or None if it is not known.
        incident: The calls for the displayed incident, or None if no incident is displayed.
    """

    services: tuple[AiServiceState, ...] = ()
    resting: tuple[str, ...] = ()
    usage: UsageReport | None = None
    incident: IncidentUsage | None = None


class AiServiceRow(Value):
    """One of the eight AWS services, or another endpoint.

    `how` explains how to configure the service. It is empty if the service is enabled.
    """

    name: str
    use: str
    state: Literal["ok", "degraded", "off"]
    state_text: str
    asked: str
    how: str


class ModelRow(Value):
    """The measurements of one model on one task.

    `missed` is true if any answer took longer than the task's latency target.
    """

    model: str
    task: str
    source: str
    calls: str
    latency: str
    goal: str
    missed: bool
    cost: str


class UsageLine(Value):
    """The calls to one service from one source."""

    service: str
    source: str
    calls: str
    tokens: str
    cost: str


class BudgetView(Value):
    """How much of a budget was spent. `share` is the spent fraction in [0, 1], which is shown as a meter."""

    name: str = ""
    text: str = ""
    share: float = 0
    spent_out: bool = False
    setting: str = ""


class AiWorldView(Value):
    """The calls for real or for demo incidents. `told` says how many outcomes were stored in AWS memory."""

    world: World
    label: str
    summary: str
    models: tuple[ModelRow, ...]
    lines: tuple[UsageLine, ...]
    savings: str
    savings_basis: str
    interventions: str
    told: str


class AiView(Value):
    """The state of the AI services, formatted for display.

    `worlds` has separate entries for real and demo incidents. An entry without calls is omitted. Each
    field whose name ends in `_how` explains how to enable a service, and is empty if that service is enabled.
    """

    summary: str = ""
    services: tuple[AiServiceRow, ...] = ()
    worlds: tuple[AiWorldView, ...] = ()
    day: BudgetView = BudgetView()
    day_tokens: BudgetView = BudgetView()
    counted: str = ""
    models_how: str = ""
    guardrails_how: str = ""
    memory_how: str = ""


def build_ai_view(state: AiState) -> AiView:
    """Return the state of the AI services, formatted for display."""
    usage = state.usage
    worlds = tuple(each for each in usage.figures.worlds if each.calls) if usage else ()
    on = sum(each.on for each in state.services)
    return AiView(
        summary=f"{on} of {len(state.services)} configured",
        services=tuple(_service(each, state.resting, worlds) for each in state.services),
        worlds=tuple(_world(each) for each in worlds),
        day=build_budget_view("Today, UTC", usage.day) if usage else BudgetView(),
        day_tokens=_token_budget(usage.day_tokens) if usage and usage.day_tokens else BudgetView(),
        counted=_describe_counted_calls(usage) if usage else "",
        models_how=""
        if any(each.name in ENDPOINT_SERVICES for each in state.services)
        else _how(state.services, "Nova"),
        guardrails_how=_how(state.services, "Guardrails"),
        memory_how=_how(state.services, "Agent memory"),
    )


def build_budget_view(name: str, budget: BudgetState) -> BudgetView:
    """Return the spent and remaining amounts of a budget."""
    spent = text.format_exact_usd(budget.spent_usd)
    if budget.limit_usd is None or budget.left_usd is None:
        return BudgetView(name=name, text=f"{spent} spent, no limit", setting=budget.setting)
    share = min(Decimal(1), budget.spent_usd / budget.limit_usd) if budget.limit_usd else Decimal(1)
    left = text.format_exact_usd(budget.left_usd)
    return BudgetView(
        name=name,
        text=f"{spent} spent of {text.format_exact_usd(budget.limit_usd)}, {left} left",
        share=float(share),
        spent_out=budget.left_usd == 0,
        setting=budget.setting,
    )


def _token_budget(budget: TokenBudget) -> BudgetView:
    return BudgetView(
        name="Tokens without a known price, today",
        text=f"{budget.used:,} used of {budget.limit:,}",
        share=min(1, budget.used / budget.limit) if budget.limit else 1,
        spent_out=budget.used >= budget.limit,
        setting="IC_AI_BUDGET_DAY_TOKENS",
    )


def _how(services: Sequence[AiServiceState], name: AiService) -> str:
    return next((how_to(each) for each in services if each.name == name and not each.on), "")


def how_to(state: AiServiceState) -> str:
    """Return instructions for enabling a service that is turned off."""
    missing = ("IC_AI=aws" if name == "IC_AI" else name for name in state.missing)
    return f"To turn it on, set {' and '.join(missing)}."


def _service(state: AiServiceState, resting: Sequence[str], worlds: Sequence[WorldUsage]) -> AiServiceRow:
    down = [each for each in resting if each == state.name or each.startswith(f"{state.name} (")]
    asked = [row for world in worlds for row in world.calls if row.service == state.name]
    sources = ", ".join(sorted({row.source for row in asked}))
    return AiServiceRow(
        name=state.name,
        use=f"{text.format_as_label(state.use)}.",
        state="off" if not state.on else "degraded" if down else "ok",
        state_text="Off" if not state.on else "Paused after errors" if down else "On",
        asked=f"{describe_ai_calls(*asked)} ({sources})" if asked else "",
        how="" if state.on else how_to(state),
    )


def _world(world: WorldUsage) -> AiWorldView:
    calls = sum(row.calls for row in world.calls)
    acted = sum(row.intervened for row in world.calls)
    checks = sum(row.requests for row in world.calls if row.service == "Guardrails")
    incidents = text.format_count(world.incidents, "incident")
    return AiWorldView(
        world=world.world,
        label=WORLD_WORDS[world.world],
        summary=f"{text.format_count(calls, 'call')} for {incidents}: {describe_total_cost(world.spent)}",
        models=tuple(_model(row) for row in world.calls if row.service in (*MODELS, *ENDPOINT_SERVICES)),
        lines=_lines(world.calls),
        savings=_savings(world.savings),
        savings_basis=f"{world.savings.provenance.reason} ({world.savings.provenance.source})",
        interventions=f"{text.format_count(acted, 'intervention')}; {text.format_count(checks, 'direct check')}"
        if acted or checks
        else "",
        told=_remembered_outcomes(world.calls),
    )


def _model(row: CallFigures) -> ModelRow:
    latency = row.latency
    measured = latency.p50_ms is not None and latency.p95_ms is not None
    return ModelRow(
        model=row.model,
        task=text.format_as_label(row.task),
        source=row.source,
        calls=describe_ai_calls(row),
        latency=f"p50 {text.format_milliseconds(latency.p50_ms)}, p95 {text.format_milliseconds(latency.p95_ms)}"
        if latency.p50_ms is not None and latency.p95_ms is not None
        else "no answer measured",
        goal=f"{latency.kept} of {latency.measured} within {text.format_milliseconds(latency.goal_ms)}"
        if measured and latency.goal_ms is not None
        else "",
        missed=latency.goal_ms is not None and latency.kept < latency.measured,
        cost=describe_total_cost(row.spent),
    )


def _lines(rows: Sequence[CallFigures]) -> tuple[UsageLine, ...]:
    alike = group_by(rows, lambda row: (row.service or "Built-in checks", row.source))
    return tuple(_line(service, source, group) for (service, source), group in alike.items())


def _line(service: str, source: str, rows: Sequence[CallFigures]) -> UsageLine:
    return UsageLine(
        service=service,
        source=source,
        calls=describe_ai_calls(*rows),
        tokens=describe_token_usage(sum(row.input_tokens for row in rows), sum(row.output_tokens for row in rows)),
        cost="" if source == "local" else describe_total_cost(*(row.spent for row in rows)),
    )


def _savings(savings: Savings) -> str:
    if not savings.calls:
        return ""
    saved = savings.saved_usd
    more_or_less = f"{text.format_exact_usd(abs(saved))} {'less' if saved >= 0 else 'more'}"
    return (
        f"{text.format_count(savings.calls, 'model call')} cost {text.format_exact_usd(savings.paid_usd)}: "
        f"{more_or_less} than {text.format_exact_usd(savings.would_have_usd)} with {savings.model} alone"
    )


def _remembered_outcomes(rows: Sequence[CallFigures]) -> str:
    """Describe how many outcomes were stored in AWS memory, and how many failed to upload and exist only locally."""
    remembered = [row for row in rows if row.task == "remember"]
    told = sum(row.calls - row.failed for row in remembered if row.service is not None)
    missed = sum(row.fell_back for row in remembered if row.service is None)
    if not told and not missed:
        return ""
    answered = [row for row in remembered if row.service is not None and row.answered_at is not None]
    last = max((row.answered_at for row in answered if row.answered_at), default=None)
    sources = ", ".join(sorted({row.source for row in answered}))
    parts = [f"Stored {text.format_count(told, 'outcome')} ({sources})"] if told else []
    parts += [f"the last at {text.format_utc_date_time(last)} UTC"] if last else []
    are = "is" if missed == 1 else "are"
    parts += (
        [f"{text.format_count(missed, 'outcome')} could not be sent, and {are} stored only locally"] if missed else []
    )
    return ", ".join(parts)


def _describe_counted_calls(usage: UsageReport) -> str:
    figures = usage.figures
    if figures.since is None:
        return "No calls yet."
    since = text.format_utc_date_time(figures.since)
    return f"Based on {text.format_count(figures.counted, 'call')} since {since} UTC" + (
        f"; only the newest {figures.most:,} are counted" if figures.counted == figures.most else ""
    )
