"""The business figures and the statistics of the agents, as rows."""

import math
from collections.abc import Sequence
from typing import Literal

from ..domain.ballot import VOTERS, AgentName
from ..domain.base import Value
from ..domain.event import AgentRun
from ..domain.incident import Incident, Stage
from ..domain.provenance import Figure
from ..domain.texts import wording as text

NOTHING = "-"
"""Shown where there is no value yet."""

STAGE_AGENTS: dict[Stage, tuple[AgentName, ...]] = {
    "detect": ("detection",),
    "diagnose": ("diagnosis",),
    "predict": ("prediction",),
    "propose": ("resolution",),
    "deliberate": VOTERS,
    "verify": ("verification",),
    "communicate": ("communication",),
    "learn": ("communication",),
}
"""The agents that work in each stage. `authorise` and `execute` run without agents."""


class FigureRow(Value):
    """A figure with its provenance; `text` says so if it is not known yet."""

    name: str
    text: str
    known: bool
    value: float | None
    unit: str
    kind: str
    source: str
    note: str


class AgentRow(Value):
    """One agent over its recent runs; durations are wall-clock time."""

    name: AgentName
    label: str
    work: str
    state: Literal["working", "idle", "failed", "waiting"]
    state_text: str
    confidence: float | None
    confidence_text: str
    runs: int
    failures: int
    p50_text: str
    p95_text: str
    error: str


def figure_row(figure: Figure) -> FigureRow:
    """Convert a figure to a row."""
    known = figure.value is not None and figure.provenance.available
    return FigureRow(
        name=figure.name[:1].upper() + figure.name[1:],
        text=_figure_text(figure.value, figure) if figure.value is not None and known else "No data",
        known=known,
        value=figure.value if known else None,
        unit=figure.unit,
        kind=figure.provenance.kind,
        source=figure.provenance.source,
        note=figure.detail or figure.provenance.reason,
    )


def _figure_text(value: float, figure: Figure) -> str:
    return text.whole_usd(value, figure.high) if figure.unit == "USD" else text.between(value, figure.high, figure.unit)


def agent_row(name: AgentName, agent_runs: Sequence[AgentRun], incidents: Sequence[Incident]) -> AgentRow:
    """Summarise an agent over these runs, given oldest first."""
    runs = [run for run in agent_runs if run.agent == name]
    failed = [run for run in runs if run.error]
    durations = sorted(run.duration_ms for run in runs if not run.error)
    working = any(incident.stage and name in STAGE_AGENTS.get(incident.stage, ()) for incident in incidents)
    confidence = next((run.confidence for run in reversed(runs) if run.confidence is not None), None)
    last_failed = bool(runs) and bool(runs[-1].error)
    state: Literal["working", "idle", "failed", "waiting"] = (
        "working" if working else "waiting" if not runs else "failed" if last_failed else "idle"
    )
    state_text = {"working": "Working", "waiting": "Not run yet", "failed": "Last run failed", "idle": "Idle"}
    return AgentRow(
        name=name,
        label=text.sentence(name),
        work=text.AGENT_WORK[name],
        state=state,
        state_text=state_text[state],
        confidence=confidence,
        confidence_text=text.share(confidence) if confidence is not None else NOTHING,
        runs=len(runs),
        failures=len(failed),
        p50_text=text.milliseconds(_quantile(durations, 0.5)) if durations else NOTHING,
        p95_text=text.milliseconds(_quantile(durations, 0.95)) if durations else NOTHING,
        error=failed[-1].error if last_failed else "",
    )


def _quantile(ascending: Sequence[float], q: float) -> float:
    """Nearest-rank quantile, which is always a measured value."""
    return ascending[max(0, math.ceil(q * len(ascending) - 1e-9) - 1)]


def clock_text(incident: Incident) -> str:
    """Which clock the incident's times are from."""
    return "Simulated time" if incident.clock == "simulated" else "Wall clock"
