"""A recorded response in figures: durations, sources of evidence, agreement between voters, and cost saved."""

import math
from collections.abc import Iterator, Sequence
from itertools import combinations

from incident_commander.core.base import UtcDatetime, Value
from incident_commander.core.demo import Course, Courses
from incident_commander.core.fixes.ballot import VOTERS, Judgement, Voter
from incident_commander.core.incident import STAGES
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.reader_zone import format_local_time
from incident_commander.core.texts.titles import format_hypothesis_title
from incident_commander.core.times import compute_incident_times
from incident_commander.demo.replay.recording import Recording
from incident_commander.incidents.event_text.words import format_stage_name
from incident_commander.incidents.impact.cost import compute_cumulative_usd, compute_total_usd, list_needed_prices

from ..charts import ChartSeries, ChartView, Tone, draw_line_chart


class DurationRow(Value):
    """The duration of a stage in simulated time and in wall-clock time.

    Each `*_share` field is a percentage of the duration of the longest stage.
    """

    label: str
    simulated: str
    simulated_share: float
    measured: str
    measured_share: float


class SignalRow(Value):
    """The evidence that one kind of telemetry gives for the leading cause.

    Weights are log-likelihood ratios, and shares are percentages of the strongest weight.
    """

    signal: str
    pro: int
    contra: int
    pro_text: str
    contra_text: str
    pro_share: float
    contra_share: float


class AgreementCell(Value):
    """The agreement between two voters, which is 1 minus the mean difference between their scores for all plans."""

    text: str
    agreement: float
    same: bool
    own: bool


class AgreementRow(Value):
    """One voter compared with each of the others."""

    voter: str
    choice: str
    cells: tuple[AgreementCell, ...]


class CurveView(Value):
    """The cost to customers in one variant of the run, and when they recovered."""

    name: str
    tone: Tone
    total: str
    well: str


class ImpactView(Value):
    """The three variants of a run (this response, modelled human, no response) over the same simulated time."""

    chart: ChartView = ChartView()
    curves: tuple[CurveView, ...] = ()
    prices: tuple[str, ...] = ()
    saved: str = ""


class RunFigureRow(Value):
    """One figure from the run, labelled with the clock that measured it or with its source."""

    name: str
    text: str
    note: str
    kind: str
    source: str


class AnalyticsView(Value):
    durations: tuple[DurationRow, ...] = ()
    simulated_total: str = ""
    measured_total: str = ""
    signals: tuple[SignalRow, ...] = ()
    leading: str = ""
    voters: tuple[str, ...] = ()
    agreement: tuple[AgreementRow, ...] = ()
    agreed: str = ""
    impact: ImpactView = ImpactView()
    figures: tuple[RunFigureRow, ...] = ()
    hits: int = 0
    misses: int = 0
    unscored: int = 0


def build_analytics_view(recording: Recording) -> AnalyticsView:
    """Return the figures of a run. If no alert fired, only the impact on customers is included."""
    record = recording.shown_record
    if record is None:
        return AnalyticsView(impact=_impact(recording), figures=_figures(recording))
    outcomes = record.counted_outcomes
    durations, simulated, measured = _durations(record)
    leading = record.diagnosis.hypotheses[0] if record.diagnosis and record.diagnosis.hypotheses else None
    return AnalyticsView(
        durations=durations,
        simulated_total=text.format_duration(simulated),
        measured_total=text.format_milliseconds(measured),
        signals=tuple(_signals(record)),
        leading=format_hypothesis_title(leading) if leading else "",
        voters=tuple(text.format_as_label(voter) for voter in VOTERS),
        agreement=_agreement(record),
        agreed=_describe_agreement(record),
        impact=_impact(recording),
        figures=_figures(recording),
        hits=outcomes.count("hit"),
        misses=outcomes.count("miss"),
        unscored=outcomes.count("unscored"),
    )


def _durations(record: IncidentRecord) -> tuple[tuple[DurationRow, ...], float, float]:
    """Return the stages that ran, and the totals in simulated seconds and measured milliseconds."""
    took: dict[str, tuple[float, float]] = {}
    for stage in STAGES:
        event = record.stage_event("stage.finished", stage)
        if event is not None:
            took[stage] = _number(event.payload.get("clock_seconds")), _number(event.payload.get("wall_ms"))
    longest = max((seconds for seconds, _ in took.values()), default=0.0) or 1.0
    slowest = max((ms for _, ms in took.values()), default=0.0) or 1.0
    rows = tuple(
        DurationRow(
            label=format_stage_name(stage),
            simulated=text.format_duration(seconds),
            simulated_share=round(100 * seconds / longest, 1),
            measured=text.format_milliseconds(ms),
            measured_share=round(100 * ms / slowest, 1),
        )
        for stage, (seconds, ms) in took.items()
    )
    return rows, math.fsum(seconds for seconds, _ in took.values()), math.fsum(ms for _, ms in took.values())


def _number(value: object) -> float:
    return float(value) if isinstance(value, int | float) else 0.0


def _signals(record: IncidentRecord) -> Iterator[SignalRow]:
    leading = record.diagnosis.hypotheses[0] if record.diagnosis and record.diagnosis.hypotheses else None
    if leading is None:
        return
    told = (*leading.evidence, *leading.against)
    sums: dict[str, tuple[list[float], list[float]]] = {}
    for each in told:
        sums.setdefault(each.signal, ([], []))[each.weight < 0].append(each.weight)
    heaviest = max((abs(math.fsum(weights)) for both in sums.values() for weights in both), default=0.0) or 1.0
    for signal, (pro, contra) in sorted(sums.items(), key=lambda item: -math.fsum(item[1][0])):
        yield SignalRow(
            signal=text.format_as_label(text.format_signal_name(signal)),
            pro=len(pro),
            contra=len(contra),
            pro_text=f"{math.fsum(pro):+.2f}" if pro else "",
            contra_text=f"{math.fsum(contra):+.2f}" if contra else "",
            pro_share=round(100 * math.fsum(pro) / heaviest, 1),
            contra_share=round(100 * abs(math.fsum(contra)) / heaviest, 1),
        )


def _agreement(record: IncidentRecord) -> tuple[AgreementRow, ...]:
    judgements = {signed.ballot.voter: signed.ballot.judgement for signed in record.ballots}
    rows = []
    for voter in VOTERS:
        own = judgements.get(voter)
        if own is None:
            continue
        rows.append(
            AgreementRow(
                voter=text.format_as_label(voter),
                choice=text.describe_plan(record.plan(own.choice)) if own.choice else "abstained",
                cells=tuple(_cell(voter, other, judgements) for other in VOTERS),
            )
        )
    return tuple(rows)


def _cell(voter: Voter, other: Voter, judgements: dict[Voter, Judgement]) -> AgreementCell:
    if voter == other or other not in judgements:
        return AgreementCell(text="" if voter == other else "-", agreement=0.0, same=False, own=voter == other)
    one, two = judgements[voter], judgements[other]
    agreement = _closeness(one, two)
    return AgreementCell(text=f"{agreement:.2f}", agreement=agreement, same=one.choice == two.choice, own=False)


def _closeness(one: Judgement, two: Judgement) -> float:
    plans = sorted(one.scores.keys() & two.scores.keys())
    if not plans:
        return 0.0
    return 1 - math.fsum(abs(one.scores[plan] - two.scores[plan]) for plan in plans) / len(plans)


def _describe_agreement(record: IncidentRecord) -> str:
    judgements = [signed.ballot.judgement for signed in record.ballots]
    pairs = list(combinations(judgements, 2))
    if not pairs:
        return ""
    same = sum(one.choice == two.choice for one, two in pairs)
    return f"{same} of {len(pairs)} pairs of agents chose the same plan"


def _impact(recording: Recording) -> ImpactView:
    courses = recording.courses
    assumed = {figure.name: figure for figure in recording.assumptions}
    needed = sorted(list_needed_prices(courses))
    if any(name not in assumed for name in needed):
        return ImpactView()
    prices = {name: assumed[name].value for name in needed}
    felt = {
        flow.price
        for course in (courses.ours, courses.human, courses.nobody)
        for flow in course.flows
        if any(flow.per_second)
    }
    interval = courses.interval_seconds
    totals = {
        each.name: compute_total_usd(each, interval, prices) for each in (courses.ours, courses.human, courses.nobody)
    }
    variants = (
        (courses.ours, "With the agents"),
        (courses.human, "With a simulated engineer"),
        (courses.nobody, "Without any response"),
    )
    curves = tuple(_curve(course, interval, prices, name) for course, name in variants)
    series = [
        ChartSeries(name=name, tone=course.name, values=compute_cumulative_usd(course, interval, prices))
        for course, name in variants
    ]
    return ImpactView(
        chart=_draw_impact(courses, curves, series),
        curves=curves,
        prices=tuple(
            f"{text.format_identifier(name.removeprefix('usd_'))}: {prices[name]:g} USD ({assumed[name].source})"
            for name in needed
            if name in felt
        ),
        saved=text.format_usd(totals["human"] - totals["ours"]),
    )


def _draw_impact(courses: Courses, curves: Sequence[CurveView], series: Sequence[ChartSeries]) -> ChartView:
    moments: tuple[tuple[UtcDatetime | None, str, Tone], ...] = (
        (courses.alerted_at, "first alert", "plain"),
        (courses.ours.acted_at, "action", "ours"),
    )
    return draw_line_chart(
        "impact",
        f"Cost to customers since {format_local_time(courses.start)}",
        "; ".join(f"{curve.name} {curve.total}, {curve.well}" for curve in curves),
        series,
        interval_seconds=courses.interval_seconds,
        unit="USD",
        marks=[((at - courses.start).total_seconds(), words, tone) for at, words, tone in moments if at],
    )


def _curve(course: Course, interval: float, prices: dict[str, float], name: str) -> CurveView:
    otherwise = "not recovered by the end" if course.has_impact(interval) else "no customer impact"
    return CurveView(
        name=name,
        tone=course.name,
        total=text.format_usd(compute_total_usd(course, interval, prices)),
        well=f"recovered at {format_local_time(course.well_at)}" if course.well_at else otherwise,
    )


def _figures(recording: Recording) -> tuple[RunFigureRow, ...]:
    record, report = recording.shown_record, recording.report
    rows = (
        [(each.label, each.seconds, each.meaning) for each in compute_incident_times(record).durations()]
        if record
        else []
    )
    if (engineer := report.clock.baseline_mttr_seconds) is not None:
        rows.append(("Simulated engineer", engineer, "time to resolve the same case without the agents"))
    return (
        *(
            RunFigureRow(
                name=name, text=text.format_duration(seconds), note=note, kind="simulated", source="practice company"
            )
            for name, seconds, note in rows
        ),
        RunFigureRow(
            name="Computing time",
            text=text.format_duration(report.wall_seconds),
            note="how long the whole simulation took when it was recorded",
            kind="recorded",
            source="local",
        ),
    )
