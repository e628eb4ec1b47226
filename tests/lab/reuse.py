"""Lets a replay reuse the results of the product's pure functions, instead of computing them again.

Every stage of an investigation reads the telemetry, although no simulated time passes, and every investigation
reads the earlier log lines again. The product's own code still computes the result for each different input. A server
has no such caches, because its clock moves and they would grow with the logs.
"""

import contextlib
from collections.abc import Awaitable, Callable, Iterator, Sequence
from datetime import datetime
from functools import cache
from unittest.mock import patch

from incident_commander.core.alert import Alert
from incident_commander.core.diagnosis.findings import Impact
from incident_commander.core.ports import Environment
from incident_commander.core.telemetry import Observations
from incident_commander.diagnosis.logs.templates import mining, varying
from incident_commander.diagnosis.logs.templates.scanning import LogTokeniser
from incident_commander.diagnosis.observations.series.baseline import SplitSeries
from incident_commander.diagnosis.root_cause.pipeline import DiagnosisAnalysis
from incident_commander.fixes.agents import diagnosis
from incident_commander.incidents import stages
from incident_commander.telemetry.log_files import entries, line_levels, seeking
from incident_commander.telemetry.log_files import service_logs as reading
from incident_commander.telemetry.log_files.dates import TimeStyle
from incident_commander.telemetry.log_files.lines import ParsedLine
from incident_commander.telemetry.log_parsing import records

DAY_SECONDS = 86_400

Parse = Callable[[str, float, TimeStyle], ParsedLine]
Observed = tuple[Observations, Impact | None]
Observe = Callable[[Environment, datetime, datetime, Sequence[Alert]], Awaitable[Observed]]


@contextlib.contextmanager
def reused_results() -> Iterator[None]:
    """Cache the functions in the whole process until the block ends. A nested block shares the outer results."""
    level_in = cache(line_levels.infer_text_level)
    replacements = (
        (seeking, "parse_log_line", _once_a_day(seeking.parse_log_line)),
        (entries, "find_line_level", cache(entries.find_line_level)),
        (line_levels, "infer_text_level", level_in),
        (records, "infer_text_level", level_in),
        (reading, "read_line", cache(reading.read_line)),
        (mining, "LogTokeniser", cache(_caching(mining.LogTokeniser))),
        (varying, "condense_tokens", cache(varying.condense_tokens)),
        (SplitSeries, "of", staticmethod(cache(SplitSeries.of))),
        (stages.base, "collect_telemetry", _once_at_each_moment(stages.base.collect_telemetry)),
        (diagnosis, "analyse_incident", _once_for_each_reading(diagnosis.analyse_incident)),
    )
    with contextlib.ExitStack() as stack:
        for owner, name, replacement in replacements:
            stack.enter_context(patch.object(owner, name, replacement))
        yield


def _once_at_each_moment(observe: Observe) -> Observe:
    """Cache the telemetry that was read for the same alerts at the same simulated moment."""
    calls: list[tuple[Environment, tuple[object, ...], Observed]] = []

    async def cached(environment: Environment, began_at: datetime, now: datetime, alerts: Sequence[Alert]) -> Observed:
        for earlier, earlier_arguments, observed in calls:
            if earlier is environment and earlier_arguments == (began_at, now, alerts):
                return observed
        observed = await observe(environment, began_at, now, alerts)
        calls.append((environment, (began_at, now, alerts), observed))
        return observed

    return cached


def _once_a_day(parse: Parse) -> Parse:
    """Cache the parser of log lines. It needs the current time only to complete a date, such as one without a year."""
    parsed: dict[tuple[str, float, TimeStyle], ParsedLine] = {}

    def cached(line: str, near: float, style: TimeStyle) -> ParsedLine:
        key = line, near // DAY_SECONDS, style
        if key not in parsed:
            parsed[key] = parse(line, near, style)
        return parsed[key]

    return cached


def _caching(new_scanner: Callable[[frozenset[str]], LogTokeniser]) -> Callable[[frozenset[str]], LogTokeniser]:
    def new_caching_scanner(constants: frozenset[str]) -> LogTokeniser:
        scanner = new_scanner(constants)
        scanner.tokens = cache(scanner.tokens)
        return scanner

    return new_caching_scanner


def _once_for_each_reading(analyse: Callable[..., DiagnosisAnalysis]) -> Callable[..., DiagnosisAnalysis]:
    """Cache the analysis by the identity of the observations, which cannot be hashed."""
    calls: list[tuple[Observations, tuple[object, ...], DiagnosisAnalysis]] = []

    def cached(observations: Observations, *others: object, **options: object) -> DiagnosisAnalysis:
        for earlier, earlier_others, analysis in calls:
            if earlier is observations and earlier_others == (others, options):
                return analysis
        analysis = analyse(observations, *others, **options)
        calls.append((observations, (others, options), analysis))
        return analysis

    return cached
