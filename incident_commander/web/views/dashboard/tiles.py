"""Builds the tiles of Q Business, Nova, agent memory and Bedrock.

A tile always has the name of its AWS service, and says who does the work. If the service is not used, the tile shows
what our local implementation found for the incident that the agents' cards are about.

Totals count real incidents. If there are no real incidents yet, they count demo incidents and are labelled
accordingly. Real and demo incidents are never added together.
"""

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from incident_commander.core.base import IncidentId, Value
from incident_commander.core.llm.requests import LOCAL_CATEGORIES, NO_AI_ANSWERS, AiAnswers
from incident_commander.core.llm.usage import ENDPOINT_SERVICES, AiService, EndpointService, Usage
from incident_commander.core.record import IncidentRecord
from incident_commander.core.settings import MemoryMode
from incident_commander.core.story import Story
from incident_commander.core.texts import wording as text
from incident_commander.core.utilities.shortening import shorten_text
from incident_commander.incidents.impact.usage import CallFigures, WorldUsage
from incident_commander.incidents.learning.memory import Learned
from incident_commander.llm.services import AiServiceState

from ..ai import MODELS
from ..local_times import Verbatim
from ..memory import describe_tried_action
from ..pages.address import build_incident_href
from ..usage import UsageReport
from .cards import TITLE_LENGTH

SHOWN_LINES = 4
MAX_SIMILAR_INCIDENTS = 3

_ORIGINS = {
    "Local": "Uses the built-in {work} instead of {service} on AWS.",
    "AWS": "Uses {service} on AWS.",
    "Paused": "Calls to {service} are paused after errors.",
    "Stand-in": "A test server answers instead of {service}.",
    "Endpoint": "Your own model endpoint is used instead of {service}.",
}
"""The sentence that explains each source of a tile."""


class TileLine(Value):
    name: Verbatim
    value: str
    href: str = ""


class Tile(Value):
    """One AI service, or our local implementation of it.

    Attributes:
        source: Who did the work: `Local`, `AWS`, `Endpoint` for a model that is hosted elsewhere, `Paused` after
            errors, or `Stand-in` for a server that imitates AWS.
        origin: The source as a sentence.
        value: The main figure or finding. It is empty if there is no data.
    """

    name: str
    source: str = "Local"
    origin: str = ""
    practice: bool = False
    value: str = ""
    note: str = ""
    lines: tuple[TileLine, ...] = ()


@dataclass(frozen=True, slots=True)
class AiWork:
    """The state of the AI services, and their totals over all incidents."""

    services: Sequence[AiServiceState]
    paused: Sequence[str]
    usage: UsageReport
    learned: Sequence[Learned]
    shows_spending: bool = True

    def limit_to_demos(self) -> AiWork:
        """Return only the work on demo incidents. A service that has done none counts as not configured."""
        worlds = tuple(world for world in self.usage.figures.worlds if world.world == "practice")
        used = {row.service for world in worlds for row in world.calls}
        return AiWork(
            services=[service for service in self.services if service.name in used],
            paused=(),
            usage=self.usage.updated({"figures": self.usage.figures.updated({"worlds": worlds}), "day_tokens": None}),
            learned=[learned for learned in self.learned if learned.world == "practice"],
            shows_spending=False,
        )

    def is_on(self, *names: AiService | EndpointService) -> bool:
        """Return whether one of these services is configured."""
        return any(each.on and each.name in names for each in self.services)

    def has_memory_mode(self, mode: MemoryMode) -> bool:
        """Return whether `IC_MEMORY` has this value."""
        return any(learned.mode == mode for learned in self.learned)


@dataclass(frozen=True, slots=True)
class CurrentIncident:
    """The incident that the tiles are about. `titles` has the titles of similar incidents, unless they are archived."""

    record: IncidentRecord
    story: Story
    titles: Mapping[IncidentId, str] = field(default_factory=dict)


def build_ai_tiles(work: AiWork, current: CurrentIncident | None = None) -> tuple[Tile, ...]:
    """Return the tiles of Q Business, Nova, agent memory and Bedrock."""
    answers = current.record.ai_answers if current else NO_AI_ANSWERS
    search = _q_business(work, answers) if work.is_on("Q Business") else _local_search(work, current)
    classifier = _nova(work, answers) if work.is_on("Nova") else _local_classification(current)
    models = _usage(work) if work.is_on(*MODELS, *ENDPOINT_SERVICES) else _local_analysis(current)
    return (
        _add_origin(search, "Q Business", "search"),
        _add_origin(classifier, "Nova", "classifier"),
        _add_origin(_memory(work), "AgentCore memory", "memory"),
        _add_origin(models, "Bedrock", "analysis"),
    )


def _add_origin(tile: Tile, service: str, work: str) -> Tile:
    return tile.updated({"origin": _ORIGINS[tile.source].format(service=service, work=work)})


def _q_business(work: AiWork, answers: AiAnswers) -> Tile:
    tile, _, rows = _of_aws("q-business", work, "Q Business")
    if not rows:
        return tile.updated({"note": "This service is queried during each diagnosis."})
    failed, slowest = sum(row.failed for row in rows), max(row.latency.p50_ms or 0 for row in rows)
    knowledge = answers.knowledge if _is_from(answers.by("ask", "diagnosis"), "Q Business") else None
    lines = {
        "Sources for this incident": f"{len(knowledge.passages):,}" if knowledge else "",
        "Median latency": text.format_milliseconds(slowest) if slowest else "",
        "Failed": f"{failed:,}",
    }
    return tile.updated(
        {
            "value": text.format_count(sum(row.calls for row in rows) - failed, "answer"),
            "note": "Answers come from your own documents.",
            "lines": _lines(lines),
        }
    )


def _local_search(work: AiWork, current: CurrentIncident | None) -> Tile:
    if work.has_memory_mode("off"):
        return Tile(name="q-business", value="Off", note="Past incidents are not searched, because memory is off.")
    tile = _start_local_tile("q-business", current)
    if current is None or current.record.diagnosis is None:
        return tile.updated({"note": "Each diagnosis searches your past incidents."})
    if not (similar := current.record.recalled.similar):
        is_alone = tile.practice and not work.has_memory_mode("shared")
        note = "A demo does not search other demos." if is_alone else "No past incident had these symptoms."
        return tile.updated({"value": "No similar incident", "note": note})
    lines = tuple(
        TileLine(
            name=shorten_text(current.titles.get(past, past), TITLE_LENGTH),
            value=f"{likeness:.0%} match",
            href=build_incident_href(past) if past in current.titles else "",
        )
        for past, likeness in similar[:MAX_SIMILAR_INCIDENTS]
    )
    return tile.updated({"value": text.format_count(len(similar), "similar incident"), "lines": lines})


def _nova(work: AiWork, answers: AiAnswers) -> Tile:
    tile, world, rows = _of_aws("nova", work, "Nova")
    if world is None:
        return tile.updated({"note": "This service is queried during each diagnosis."})
    # A model with several tasks shows the latency of its most frequent one.
    latencies = {
        _model_name(row.model): text.format_milliseconds(row.latency.p50_ms)
        for row in sorted(rows, key=lambda row: row.latency.measured)
        if row.latency.p50_ms is not None
    }
    value, note = text.format_count(sum(row.calls for row in rows), "call"), ""
    if (savings := world.savings).calls:
        value = f"{text.format_exact_usd(abs(savings.saved_usd))} {'saved' if savings.saved_usd >= 0 else 'more'}"
        note = "Estimate, compared with using only Claude."
    severity = answers.severity if _is_from(answers.by("classify"), "Nova") else None
    pattern = answers.pattern if _is_from(answers.by("match"), "Nova") else None
    findings = {
        "This incident's severity": text.format_as_label(severity.severity) if severity else "",
        "This incident's category": pattern.category or "" if pattern else "",
    }
    lines = _lines(findings | {f"{model}, median": latency for model, latency in sorted(latencies.items())})
    return tile.updated({"value": value, "note": note, "lines": lines})


def _local_classification(current: CurrentIncident | None) -> Tile:
    """Classify an incident as the fallback of Nova does: by the severity of its alerts, and by its kind of fault."""
    tile = _start_local_tile("nova", current)
    if current is None:
        return tile.updated({"note": "Each incident gets a severity and a category."})
    cause, severity = current.story.cause, text.format_as_label(current.record.incident.severity)
    fault = cause.fault or "unknown"
    if (category := LOCAL_CATEGORIES[fault]) is None:
        return tile.updated({"value": "Category not known", "lines": _lines({"Severity": severity})})
    lines = {"Severity": severity, "Fault" if cause.is_known else "Suspected fault": text.format_as_label(fault)}
    return tile.updated({"value": f"{category} problem", "lines": _lines(lines)})


def _local_analysis(current: CurrentIncident | None) -> Tile:
    tile = _start_local_tile("bedrock", current)
    if current is None or (diagnosis := current.record.diagnosis) is None:
        return tile.updated({"note": "The built-in checks find causes without a language model."})
    ranked = len(diagnosis.hypotheses)
    cause = current.story.cause
    service = cause.service if cause.found_by in ("checks", "both") else None
    lines = {
        f"{text.format_as_label(cause.certainty or 'unknown')} cause in": service or "",
        "Language model": "None in use",
    }
    has_lead = ranked and cause.certainty
    value = f"{text.format_count(ranked, 'possible cause')} ranked" if has_lead else "Cause not known"
    return tile.updated({"value": value, "lines": _lines(lines)})


def _start_local_tile(name: str, current: CurrentIncident | None) -> Tile:
    """Return the tile of a local implementation that has no result yet."""
    if current is None:
        return Tile(name=name, value="No current incident")
    return Tile(name=name, practice=current.record.incident.traits.simulated)


def _memory(work: AiWork) -> Tile:
    """Build the memory tile. The counts always come from the local memory, because AWS holds only a copy."""
    if work.has_memory_mode("off"):
        return Tile(name="memory", value="Off", note="Incidents are not remembered.")
    aws, world, rows = _of_aws("memory", work, "Agent memory")
    tile = Tile(name="memory", source=aws.source if work.is_on("Agent memory") else "Local")
    if (learned := _select_memory(work)) is None:
        return tile.updated({"value": "Nothing learned yet", "note": "Incidents are stored here after they end."})
    fixes = _describe_fixes(learned)
    stored = sum(row.calls - row.failed for row in rows if row.task == "remember")
    has_copies = work.is_on("Agent memory") and world and world.world == learned.world
    return tile.updated(
        {
            "practice": learned.world == "practice",
            "value": f"Learned from {text.format_count(learned.incidents, 'incident')}",
            "note": "" if fixes else "No fix has a known result yet.",
            "lines": _lines({"Copies sent": f"{stored:,}" if has_copies else ""} | fixes),
        }
    )


def _describe_fixes(learned: Learned) -> dict[str, str]:
    """Say how often each fix has held, starting with the one that was tried most. Unknown results do not count."""
    held, decided = Counter[str](), Counter[str]()
    for pattern in learned.patterns:
        fix = describe_tried_action(pattern.tried)
        held[fix] += pattern.proven
        decided[fix] += pattern.proven + pattern.refuted
    counts = [(fix, held[fix], count) for fix, count in decided.most_common() if count]
    if len(counts) > 1:  # The list may be cut short, and the total still includes every failure.
        counts.insert(0, ("All fixes", held.total(), decided.total()))
    return {fix: f"{worked:,} of {count:,} worked" for fix, worked, count in counts}


def _usage(work: AiWork) -> Tile:
    if not work.is_on(*ENDPOINT_SERVICES):
        return _spending(work, *MODELS)
    tile, tokens = _spending(work, *ENDPOINT_SERVICES), work.usage.day_tokens
    if tokens is not None and tokens.used:
        note = f"The budget is {tokens.limit:,} tokens a day, because the model has no known price."
        tile = tile.updated({"value": f"{tokens.used:,} tokens today", "note": note})
    return tile.updated({"source": "Endpoint"}) if tile.source == "AWS" else tile


def _spending(work: AiWork, *services: AiService | EndpointService) -> Tile:
    """Build the spending tile.

    Today's cost includes real and demo incidents, but the call counts cover either real or demo incidents,
    never both.
    """
    tile, _, rows = _of_aws("bedrock", work, *services)
    if not work.shows_spending:
        tokens = sum(row.input_tokens + row.output_tokens for row in rows)
        calls = text.format_count(sum(row.calls for row in rows), "call")
        return tile.updated({"value": calls, "lines": _lines({"Demo tokens": f"{tokens:,}"})})
    day = work.usage.day
    limit = (
        "There is no daily budget."
        if day.limit_usd is None
        else f"The budget is {text.format_usd(day.limit_usd)} a day."
    )
    kind = "Demo" if tile.practice else "Recent"
    lines = {
        f"{kind} calls": f"{sum(row.calls for row in rows):,}",
        f"{kind} tokens": f"{sum(row.input_tokens + row.output_tokens for row in rows):,}",
        "Calls without a price": f"{unpriced:,}" if (unpriced := sum(row.spent.unpriced for row in rows)) else "",
    }
    return tile.updated(
        {
            "practice": False,
            "value": f"{text.format_exact_usd(day.spent_usd)} today",
            "note": "Today's budget is used up." if day.left_usd == 0 else limit,
            "lines": _lines(lines) if rows else (),
        }
    )


def _of_aws(
    name: str, work: AiWork, *services: AiService | EndpointService
) -> tuple[Tile, WorldUsage | None, list[CallFigures]]:
    """Return an empty tile for the given AWS services, together with the calls to those services.

    Calls for real incidents are preferred. If there are none, calls for demo incidents are returned.
    """
    paused = any(each.partition(" (")[0] in services for each in work.paused)
    for world in sorted(work.usage.figures.worlds, key=lambda each: each.world == "practice"):
        if rows := [row for row in world.calls if row.service in services]:
            stand_in = any(row.source.startswith("loopback") for row in rows)
            source = "Stand-in" if stand_in else "Paused" if paused else "AWS"
            return Tile(name=name, source=source, practice=world.world == "practice"), world, rows
    return Tile(name=name, source="Paused" if paused else "AWS"), None, []


def _is_from(usage: Usage | None, service: AiService) -> bool:
    """Return whether the service itself gave an answer, and neither a fallback nor a test server."""
    return usage is not None and usage.service == service and not usage.is_stand_in


def _select_memory(work: AiWork) -> Learned | None:
    held = (each for each in work.learned if each.incidents)
    return min(held, key=lambda each: each.world == "practice", default=None)


def _model_name(model: str) -> str:
    """Shorten a model ID, such as `us.amazon.nova-micro-v1:0` to `Micro`."""
    found = re.search(r"nova-(.+?)-v\d", model)
    return found[1].replace("-", " ").title() if found else model[-30:]


def _lines(values: dict[str, str]) -> tuple[TileLine, ...]:
    return tuple(TileLine(name=name, value=value) for name, value in values.items() if value)[:SHOWN_LINES]
