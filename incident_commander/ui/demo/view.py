"""Builds the parts of /demo that do not change during playback: texts, chart and outcome."""

from datetime import datetime
from typing import Literal

from ...domain.base import Value
from ...domain.plan import Action
from ...domain.practice import Answer
from ...domain.texts import wording as text
from ...replay.recording import Recording
from ..components.charts import ChartView, Series, Tone, draw
from .frames import CourseName, Played
from .narration import PredictionLine, Sentence, handover_mttr_seconds, predictions, since

COMMANDER, ENGINEER, NOBODY = "Incident Commander", "Engineer on call", "Nobody"
Origin = Literal["none", "recorded", "run"]

_ACRONYMS = {"api": "API", "ddos": "DDoS"}
_DRAWN: tuple[tuple[CourseName, str, Tone], ...] = (
    ("nobody", NOBODY, "nobody"),
    ("human", ENGINEER, "human"),
    ("ours", COMMANDER, "ours"),
)
"""From the back to the front."""


class Ending(Value):
    """The outcome of a run, compared with the true cause, which no agent saw."""

    tone: Literal["good", "warn", "bad"] = "warn"
    title: str = ""
    really: str = ""
    named: str = ""
    did: str = ""


class DemoView(Value):
    """One run.

    Attributes:
        origin: `none` if there is no run to show.
        when: When and how fast it was computed, as text.
        seconds: The length of the comparison, in simulated time.
        lasts: The same as text.
        result: The time to repair of this system and of the engineer, in a sentence.
        saved: The engineer's total cost minus ours; `gain` says whether that is positive.
        yearly: The same for the viewer's incidents a year, in a sentence; empty without that figure.
    """

    origin: Origin = "none"
    scenario: str = ""
    title: str = ""
    seed: str = ""
    when: str = ""
    seconds: float = 0.0
    lasts: str = ""
    result: str = ""
    description: str = ""
    saved: str = ""
    gain: str = "even"
    long_figure: bool = False
    yearly: str = ""
    chart: ChartView = ChartView()
    ours: tuple[Sentence, ...] = ()
    human: tuple[Sentence, ...] = ()
    predictions: tuple[PredictionLine, ...] = ()
    ending: Ending = Ending()


def demo_view(played: Played, origin: Origin, incidents_a_year: float | None = None) -> DemoView:
    """A run as the page shows it."""
    recording = played.recording
    end = played.frame(played.seconds)
    return DemoView(
        origin=origin,
        scenario=recording.run.scenario,
        title=label(recording.run.scenario),
        seed=str(recording.run.seed),
        when=f"computed {text.date_time(recording.recorded_at)} UTC in {text.duration(recording.report.wall_seconds)}",
        seconds=played.seconds,
        lasts=text.duration(played.seconds),
        result=_result(recording),
        description=recording.title,
        saved=end.saved,
        gain=end.gain,
        long_figure=len(end.saved) > len("$999,999"),
        yearly="" if incidents_a_year is None else _yearly(played, incidents_a_year),
        chart=_chart(played),
        ours=played.ours,
        human=played.human,
        predictions=predictions(recording),
        ending=_ending(recording),
    )


def label(scenario: str) -> str:
    """`ddos_attack` as `DDoS attack`."""
    first, _, rest = text.words(scenario).partition(" ")
    return f"{_ACRONYMS.get(first, first.capitalize())} {rest}".strip()


def _yearly(played: Played, incidents: float) -> str:
    total = played.saved_usd_at(played.seconds) * incidents
    return f"{text.usd(total)} a year, with {incidents:,g} like this case"


def _chart(played: Played) -> ChartView:
    courses = played.recording.courses
    moments: tuple[tuple[datetime | None, str, Tone], ...] = (
        (courses.alerted_at, "alarm", "plain"),
        (courses.ours.acted_at, "Commander acts", "ours"),
        (courses.human.acted_at, "engineer acts", "human"),
        (courses.ours.handover.acted_at if courses.ours.handover else None, "called engineer acts", "ours"),
    )
    ends = ", ".join(f"{name}: {text.usd(played.usd_at(course, played.seconds))}" for course, name, _ in _DRAWN)
    return draw(
        "cost",
        "Cost to customers since it began, in USD",
        f"Three rising curves. Their values after {text.duration(played.seconds)}: {ends}.",
        [Series(name=name, tone=tone, values=played.usd(course)) for course, name, tone in _DRAWN],
        interval_seconds=played.interval_seconds,
        unit="USD",
        least_top=1.0,
        marks=[(since(courses.start, moment), words, tone) for moment, words, tone in moments if moment is not None],
    )


def _result(recording: Recording) -> str:
    report = recording.report
    ours, human = report.clock.mttr_seconds, report.clock.baseline_mttr_seconds
    if ours is not None and human is not None:
        difference = f"{_unbroken(abs(human - ours))} {'sooner' if ours <= human else 'later'}"
        return f"Back to normal {difference}: in {_unbroken(ours)} instead of {_unbroken(human)}."
    if ours is not None:
        return f"Back to normal in {text.duration(ours)}; the engineer would not have fixed it in this time."
    if report.status == "closed":
        return "It ended by itself, without an action."
    if report.plan.executed:
        said = "It acted, could not verify that this worked, and called a person."
    elif not recording.answer.acceptable:
        said = "It called a person instead of acting: no action available to it would have fixed this."
    else:
        said = "It did not act, and called a person."
    return f"{said} {_after_the_call(recording)}"


def _after_the_call(recording: Recording) -> str:
    handover, seconds = recording.courses.ours.handover, handover_mttr_seconds(recording)
    if seconds is not None:
        alone = recording.report.clock.baseline_mttr_seconds
        compared = "" if alone is None else f" instead of {_unbroken(alone)}"
        return f"The same engineer took over: back to normal in {_unbroken(seconds)}{compared}."
    if not recording.answer.acceptable:
        return "The engineer has no action that fixes it either."
    if handover is not None:
        return "The same engineer took over, and did not fix it in this time."
    return "What that person does is not simulated in this older recording; press Run to include it."


def _unbroken(seconds: float) -> str:
    """A duration that stays on one line."""
    return text.duration(seconds).replace(" ", "\N{NO-BREAK SPACE}")


def _ending(recording: Recording) -> Ending:
    report, answer = recording.report, recording.answer
    tone, title = _judgement(recording)
    cause = report.root_cause
    if cause.service is None:
        named = "It named no cause" + (", and said that it was not sure." if report.verdict else ".")
    else:
        right = "which is right" if cause.correct else "which is wrong"
        named = f"It named {text.words(cause.fault or 'unknown')} of {cause.service} ({report.verdict}), {right}."
    chosen = recording.record.chosen if recording.record else None
    if report.plan.executed and chosen is not None:
        fixes = "which fixes this" if report.plan.acceptable else "which does not fix this"
        did = f"Its action was to {_without_arguments(chosen.action)}, {fixes}."
    else:
        did = "It changed nothing, " + (
            "which is right: no action available to it fixes this."
            if report.plan.acceptable
            else "though acting would have helped."
        )
    return Ending(tone=tone, title=title, really=_really(answer), named=named, did=did)


def _without_arguments(action: Action | None) -> str:
    """An action and its target, without arguments: `roll back accounts`."""
    if action is not None:
        kept = {name: value for name, value in action.arguments.items() if name == "direction"}
        action = action.model_copy(update={"arguments": kept})
    words = text.action_text(action)
    return words[:1].lower() + words[1:]


def _judgement(recording: Recording) -> tuple[Literal["good", "warn", "bad"], str]:
    report = recording.report
    cause, plan = report.root_cause, report.plan
    if plan.executed and not plan.acceptable:
        return "bad", "It acted, and the action was wrong"
    if plan.executed and report.status != "resolved":
        return "warn", "Right action, but not verified in time"
    if plan.executed:
        return ("good", "Right cause, right action, verified") if cause.correct else ("warn", "Fixed, but wrong cause")
    if not plan.acceptable:
        if cause.service is None:
            return "warn", "It was not sure, said so and called a person"
        return ("warn", "Right cause, but it did not act") if cause.correct else ("bad", "It named the wrong cause")
    if cause.correct:
        return "good", "Right not to act"
    return "warn", "Right not to act, but " + ("no cause named" if cause.service is None else "wrong about the cause")


def _really(answer: Answer) -> str:
    fault = f" The fault: {text.words(answer.fault)} of {answer.service}." if answer.service and answer.fault else ""
    return f"{answer.explanation}{fault}"
