"""Loads and validates the scenarios, and generates one concrete incident (an episode) from a scenario and a seed."""

from collections.abc import Mapping
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Literal, Self

import numpy as np
from pydantic import Field, model_validator

from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.findings import FaultKind
from incident_commander.core.files.toml import load_toml
from incident_commander.core.fixes.plan import ActionName
from incident_commander.core.telemetry import ServiceKind

from .forces import Force, Parameter
from .load import compute_relative_demand, create_random_generator
from .model import COSTLY, CUSTOMERS_TRY_AGAIN
from .topology import Company, ServiceSpec

SCENARIO_FOLDER = Path(__file__).parent / "scenarios"
INNOCENT_FILE = Path(__file__).parent / "innocent.toml"
CALM_ONE_IN = 5
"""One in this many seeds has no fault, or a fault that no action fixes."""

_FAILING_IN_A_STORM = 0.9

Range = tuple[float, float]
ForceUnit = Literal[
    "amount", "factor", "share", "pools", "pools_per_hour", "percent_per_minute", "bots_to_capacity",
    "surge_to_capacity", "storm_to_capacity", "of_need", "costly_to_capacity",
]  # fmt: skip
ChangedBy = Literal["deploy", "config", "flag"]


class ForceSpec(Value):
    """An external influence, such as a fault. Its size, ramp-up time and duration are drawn from ranges per seed.

    Attributes:
        at: The affected service. If it is None, the seed chooses one of the scenario's candidate services.
        starts_full: Percent of memory or volume in use at the onset, for a problem that has grown for a long time.
        starts_at: Percent of the volume in use when the simulation begins.
    """

    parameter: Parameter
    unit: ForceUnit
    size: Range
    ramp_minutes: Range
    lasts_minutes: Range | None = None
    starts_full: Range | None = None
    starts_at: Range | None = None
    at: ServiceName | None = None
    cleared_by: tuple[ActionName, ...] = ()


class GlitchSpec(Value):
    """A temporary measurement error: `add` is added to the metric's samples, up to `most`."""

    metric: str
    add: Range
    most: float = 99.4
    lasts_minutes: Range


class ScenarioVariant(Value):
    """One variant of a scenario. `calm` is true if there is no fault, or no action fixes it."""

    name: str
    weight: int = Field(ge=1)
    calm: bool = False
    fault: FaultKind | None = None
    candidates: tuple[ServiceName, ...] = Field(min_length=1)
    change: ChangedBy | None = None
    summary: str = ""
    detail: str = ""
    explanation: str
    forces: tuple[ForceSpec, ...] = ()
    glitches: tuple[GlitchSpec, ...] = ()

    @model_validator(mode="after")
    def _says_what_changed(self) -> Self:
        if (self.change is None) != (self.summary == ""):
            raise ValueError(f"variant {self.name!r}: `change` and `summary` go together")
        return self


class Scenario(Value):
    """A description of what may go wrong. The seed decides which fault occurs, where, when and how severely."""

    name: str
    title: str
    onset_minutes: Range
    variants: tuple[ScenarioVariant, ...]

    @model_validator(mode="after")
    def _has_both_kinds(self) -> Self:
        if {v.calm for v in self.variants} != {True, False}:
            raise ValueError(f"scenario {self.name!r} needs calm variants and others")
        return self


class InnocentChange(Value):
    """A harmless change, and the kinds of services that it applies to."""

    kind: ChangedBy
    on: tuple[ServiceKind, ...]
    summary: str
    detail: str


class _InnocentFile(Value):
    changes: tuple[InnocentChange, ...]


@dataclass(frozen=True, slots=True)
class PlannedChange:
    """A change at `at` seconds since the simulation began."""

    at: float
    service: ServiceName
    kind: ChangedBy
    reference: str
    summary: str
    author: str
    detail: str


@dataclass(frozen=True, slots=True)
class Glitch:
    """A measurement error that makes a service's metric too high by `add`.

    The error lasts from `start` to `end`, which are in seconds since the simulation began.
    """

    position: int
    metric: str
    add: float
    most: float
    start: float
    end: float


@dataclass(frozen=True, slots=True)
class ScenarioEpisode:
    """A scenario together with all the random choices made from the seed. It must stay hidden from the agents.

    Attributes:
        service: The service at fault, or None if there is no fault.
        start_hour: Hour of the day when the simulation begins.
        day: Days after the first day of the demo calendar.
        onset: When the problem begins, in seconds since the simulation began.
        memory_start: The percentage of memory in use when the simulation begins, by service index. Only services with
            an unusual value are listed.
        disk_start: The percentage of the volume in use when the simulation begins, in the same form as `memory_start`.
    """

    scenario: str
    seed: int
    variant: str
    calm: bool
    fault: FaultKind | None
    service: ServiceName | None
    start_hour: float
    day: int
    onset: float
    forces: tuple[Force, ...]
    glitches: tuple[Glitch, ...]
    changes: tuple[PlannedChange, ...]
    memory_start: Mapping[int, float]
    disk_start: Mapping[int, float]
    explanation: str


@lru_cache(maxsize=1)
def load_scenarios(folder: Path = SCENARIO_FOLDER) -> tuple[Scenario, ...]:
    """Read every scenario in a folder, in order of file name.

    Raises:
        pydantic.ValidationError: a file is inconsistent; the message identifies the location.
    """
    files = sorted(folder.glob("*.toml"))
    return tuple(load_toml(f, Scenario) for f in files)


def get_scenario(name: str) -> Scenario:
    """Return the scenario with that name.

    Raises:
        ValueError: no scenario has this name; the message lists the existing scenarios.
    """
    for scenario in load_scenarios():
        if scenario.name == name:
            return scenario
    raise ValueError(f"no scenario is named {name!r}; there are {', '.join(s.name for s in load_scenarios())}")


def generate_episode(company: Company, scenario: Scenario, seed: int) -> ScenarioEpisode:
    """Generate the episode of a scenario, by making all random choices from the seed."""
    rng = create_random_generator(seed, 10, *scenario.name.encode())
    calm = is_calm(scenario.name, seed)
    variants = [v for v in scenario.variants if v.calm == calm]
    weights = np.array([v.weight for v in variants], dtype=np.float64)
    variant = variants[int(rng.choice(len(variants), p=weights / weights.sum()))]
    candidate = variant.candidates[int(rng.integers(len(variant.candidates)))]
    copies = [service.name for service in company.services if service.role == candidate]
    candidate = copies[int(create_random_generator(seed, 12).integers(len(copies)))]
    onset = 60.0 * _within(rng, scenario.onset_minutes)
    position = company.index[candidate]
    start_hour = float(rng.integers(9, 16))
    usual = _usual_load(company, candidate, start_hour + onset / 3600)
    forces: list[Force] = []
    memory_start: dict[int, float] = {}
    disk_start: dict[int, float] = {}
    for spec in variant.forces:
        start = onset
        ramp = 60 * _within(rng, spec.ramp_minutes)
        lasts = 60 * _within(rng, spec.lasts_minutes) if spec.lasts_minutes is not None else None
        size = _convert_force_size(company.service(candidate), spec, _within(rng, spec.size), usual)
        if spec.starts_full is not None:
            # It has grown since long before the epoch, and reaches the drawn percentage at the onset.
            start = 0.0
            begun = disk_start if spec.parameter == "fill_data" else memory_start
            begun[position] = _within(rng, spec.starts_full) - size * onset / 60
        if spec.starts_at is not None:
            disk_start[position] = _within(rng, spec.starts_at)
        cleared = frozenset[str](spec.cleared_by)
        end = start + ramp + lasts if lasts is not None else None
        place = company.index[spec.at] if spec.at is not None else position
        forces.append(Force(place, spec.parameter, size, start, ramp, end, cleared))
    glitches = tuple(
        Glitch(position, g.metric, _within(rng, g.add), g.most, onset, onset + 60 * _within(rng, g.lasts_minutes))
        for g in variant.glitches
    )
    changes = _innocent_changes(company, rng, onset, candidate)
    if variant.change is not None:
        at = onset - float(rng.uniform(20, 150))
        changes.append(_change(rng, at, candidate, variant.change, variant.summary, variant.detail))
    return ScenarioEpisode(
        scenario=scenario.name, seed=seed, variant=variant.name, calm=calm, fault=variant.fault,
        service=candidate if variant.fault is not None else None, start_hour=start_hour,
        day=int(rng.integers(0, 84)), onset=onset, forces=tuple(forces), glitches=glitches,
        changes=tuple(sorted(changes, key=lambda c: (c.at, c.reference))), memory_start=memory_start,
        disk_start=disk_start,
        explanation=variant.explanation.format(service=candidate),
    )  # fmt: skip


def is_calm(scenario: str, seed: int) -> bool:
    """Return whether every action is wrong for this seed. This is true for one random seed in each block of five."""
    block, place = divmod(seed, CALM_ONE_IN)
    return int(create_random_generator(block, 11, *scenario.encode()).integers(CALM_ONE_IN)) == place


def _within(rng: np.random.Generator, bounds: Range) -> float:
    return float(rng.uniform(*bounds))


@dataclass(frozen=True, slots=True)
class _Usual:
    """A service's usual load.

    `rate` is its requests per second, `route` is the part of that rate that comes from the edge service, and
    `connections` is the number of connections in use.
    """

    rate: float
    route: float
    connections: float


def _usual_load(company: Company, service: ServiceName, hour: float) -> _Usual:
    demand = company.company.demand_rps * compute_relative_demand(hour, company.company.daily_swing)
    rates = {s.name: 0.0 for s in company.services}
    rates[company.services[0].name] = demand
    for s in company.services:
        for callee, weight in s.calls.items():
            missed = 1.0
            if s.cached is not None and callee == s.cached.callee:
                missed = 1.0 - (company.service(s.cached.by).hit_ratio or 0.0)
            rates[callee] += rates[s.name] * weight * missed
    spec = company.service(service)
    hold_ms = 0.0
    if spec.pool is not None:
        hold_ms = spec.pool.hold_ms + sum(1.4 * company.service(h).base_ms * spec.calls[h] for h in spec.pool.holds)
    rate = rates[service]
    return _Usual(rate, demand * company.company.routes.get(service, 0.0), rate * hold_ms / 1000)


def _convert_force_size(service: ServiceSpec, spec: ForceSpec, drawn: float, usual: _Usual) -> float:
    """Convert the randomly drawn size of a force to the unit that the model uses.

    For units that end in `_to_capacity`, `drawn` is a share of the service's capacity, and the result is the size that
    raises the load to that share.
    """
    pool = service.pool.size if service.pool is not None else 0
    missing = drawn * service.capacity_rps * service.instances - usual.rate
    if spec.unit == "pools":
        return drawn * pool
    if spec.unit == "pools_per_hour":
        return drawn * pool / 3600
    if spec.unit == "bots_to_capacity":
        return missing
    if spec.unit == "costly_to_capacity":
        return missing / COSTLY
    if spec.unit == "surge_to_capacity":
        return missing / usual.route
    if spec.unit == "storm_to_capacity":
        return missing / usual.route / _FAILING_IN_A_STORM - CUSTOMERS_TRY_AGAIN
    if spec.unit == "of_need":
        return drawn * usual.connections / pool
    return drawn


def _innocent_changes(
    company: Company, rng: np.random.Generator, onset: float, faulty: ServiceName
) -> list[PlannedChange]:
    """Return the harmless changes of an ordinary day.

    At least one of them is made shortly before the problem begins, to a service that has no fault.
    """
    texts = _innocent_texts()
    ours = [s for s in company.services if not s.external and s.name != faulty]
    near = set(company.topology().callers(faulty)) | set(company.topology().callees(faulty))

    def one(at: float, candidates: list[ServiceSpec]) -> PlannedChange:
        service = candidates[int(rng.integers(len(candidates)))]
        fitting = [t for t in texts if service.kind in t.on]
        text = fitting[int(rng.integers(len(fitting)))]
        return _change(rng, at, service.name, text.kind, text.summary, text.detail)

    neighbours = [s for s in ours if s.name in near] or ours
    changes = [one(onset + float(rng.uniform(-900, -30)), neighbours if rng.random() < 0.6 else ours)]
    for _ in range(int(rng.integers(1, 4))):
        changes.append(one(float(rng.uniform(300, 3300)), ours))
    if rng.random() < 0.5:
        changes.append(one(onset + float(rng.uniform(60, 600)), ours))
    return changes


_AUTHORS = ("amara", "jonas", "li.wei", "priya", "sofia", "tomasz", "yuki", "release-bot")


def _change(
    rng: np.random.Generator, at: float, service: ServiceName, kind: ChangedBy, summary: str, detail: str
) -> PlannedChange:
    token = int(rng.integers(0, 2**40))
    reference = f"{token:010x}" if kind == "deploy" else f"{kind}-{token % 9000 + 1000}"
    author = _AUTHORS[int(rng.integers(len(_AUTHORS)))]
    return PlannedChange(max(30.0, at), service, kind, reference, summary, author, detail)


@lru_cache(maxsize=1)
def _innocent_texts() -> tuple[InnocentChange, ...]:
    return load_toml(INNOCENT_FILE, _InnocentFile).changes
