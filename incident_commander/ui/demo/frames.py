"""Computes the figures of a run at each moment of playback. Durations count up until they are final.

At the end they equal the run's report, as `scenario run --json` prints it for the same scenario and seed.
"""

from collections.abc import Mapping
from datetime import datetime
from typing import Literal

from ...business.cost import cumulative_failed, cumulative_usd, reached
from ...domain.base import Value
from ...domain.practice import Course
from ...domain.texts import wording as text
from ...replay.recording import Recording
from .narration import Sentence, handover_mttr_seconds, human_side, length_seconds, our_side, since, stopwatch

CourseName = Literal["ours", "human", "nobody"]

_UNRESOLVED = {"escalated": "a person was called", "closed": "closed without action"}


class Cell(Value):
    """A figure at one moment: still `running`, final (`reached`), or `never` reached, with a text that says why."""

    text: str = "-"
    state: Literal["running", "reached", "never"] = "running"


class Side(Value):
    """The figures of one responder at one moment. Durations are counted from the onset of the fault."""

    mttd: Cell = Cell()
    mtta: Cell = Cell()
    mttr: Cell = Cell()
    usd: Cell = Cell()
    failed: Cell = Cell()


class Frame(Value):
    """Everything that changes during playback, at one moment.

    Attributes:
        saved: The simulated engineer's cost so far minus ours; `gain` says whether that is positive.
    """

    clock: str = ""
    saved: str = ""
    gain: Literal["saved", "lost", "even"] = "even"
    ended: bool = False
    ours: Side = Side()
    human: Side = Side()
    nobody: Side = Side()


class Played:
    """A run with its costs at given prices. All sums are computed once, so each frame only looks them up.

    This is a plain class, so that Reflex does not wrap it in a proxy that tracks changes.
    """

    def __init__(self, recording: Recording, prices: Mapping[str, float]) -> None:
        """Compute the sums.

        Raises:
            NoPrice: a kind of customer impact has no price.
        """
        courses = recording.courses
        self.recording = recording
        self.seconds = length_seconds(courses)
        self.interval_seconds = courses.interval_seconds
        self.ours: tuple[Sentence, ...] = our_side(recording)
        self.human: tuple[Sentence, ...] = human_side(courses)
        self._courses: dict[CourseName, Course] = {
            "ours": courses.ours,
            "human": courses.human,
            "nobody": courses.nobody,
        }
        self._usd = {
            name: cumulative_usd(course, self.interval_seconds, prices) for name, course in self._courses.items()
        }
        self._failed = {
            name: cumulative_failed(course, self.interval_seconds) for name, course in self._courses.items()
        }

    def usd(self, course: CourseName) -> tuple[float, ...]:
        """The total cost with one responder at the end of each scrape, float[n_scrapes + 1] in USD."""
        return self._usd[course]

    def usd_at(self, course: CourseName, seconds: float) -> float:
        """The total cost with one responder, `seconds` of simulated time after the start, in USD, rounded to cents."""
        return round(reached(self._usd[course], self.interval_seconds, seconds), 2)

    def saved_usd_at(self, seconds: float) -> float:
        """The simulated engineer's cost minus ours at that time, in USD, rounded to cents."""
        return round(self.usd_at("human", seconds) - self.usd_at("ours", seconds), 2)

    def frame(self, seconds: float) -> Frame:
        """The figures at `seconds` of simulated time after the start."""
        saved = self.saved_usd_at(seconds)
        return Frame(
            clock=stopwatch(seconds),
            saved=text.usd(saved),
            gain="saved" if saved > 0 else "lost" if saved < 0 else "even",
            ended=seconds >= self.seconds,
            ours=self._side("ours", seconds),
            human=self._side("human", seconds),
            nobody=self._side("nobody", seconds),
        )

    def next_moment(self, seconds: float) -> float:
        """The time of the next event with either responder, or the end if there is none."""
        later = [sentence.at for sentence in (*self.ours, *self.human) if sentence.at > seconds]
        return min([self.seconds, *later])

    def _side(self, name: CourseName, now: float) -> Side:
        counted: Literal["running", "reached"] = "reached" if now >= self.seconds else "running"
        failed = reached(self._failed[name], self.interval_seconds, now)
        return Side(
            mttd=self._detected(name, now),
            mtta=self._acknowledged(name, now),
            mttr=self._repaired(name, now),
            usd=Cell(text=text.usd(self.usd_at(name, now)), state=counted),
            failed=Cell(text=f"{failed:,.0f}", state=counted),
        )

    def _detected(self, name: CourseName, now: float) -> Cell:
        alarm = self._since_onset(self.recording.courses.alerted_at)
        measured = self.recording.report.clock.mttd_seconds
        if name != "ours" or measured is not None:
            return self._duration(now, measured if name == "ours" else alarm, "no alarm")
        if alarm is None or now < self.seconds:
            return self._duration(now, alarm, "no alarm")
        return Cell(text="no fault to detect", state="never")  # only shown at the end, since it reveals the answer

    def _acknowledged(self, name: CourseName, now: float) -> Cell:
        if name == "nobody":
            return Cell(text="never", state="never")
        if name == "human":
            return self._duration(now, self.recording.baseline.acknowledged_seconds, "no alarm")
        if self.recording.answer.onset is None and self.recording.incident and now >= self.seconds:
            return Cell(text="no fault to work on", state="never")  # as for the time to detect, and as on /ops
        return self._duration(now, self._since_onset(self.recording.courses.ours.acknowledged_at), "no alarm")

    def _repaired(self, name: CourseName, now: float) -> Cell:
        report, incident = self.recording.report, self.recording.incident
        if name == "nobody":
            return self._duration(now, self._since_onset(self.recording.courses.nobody.well_at), "not fixed")
        if name == "human":
            return self._duration(now, report.clock.baseline_mttr_seconds, "not fixed")
        by_engineer = handover_mttr_seconds(self.recording)
        if by_engineer is not None:
            # Not a repair by Incident Commander, so it is not shown as reached.
            return self._duration(now, None, f"{text.duration(by_engineer)}, by the engineer", by_engineer)
        given_up = self._since_onset(incident.ended_at) if incident else None
        return self._duration(now, report.clock.mttr_seconds, _UNRESOLVED.get(report.status, "not resolved"), given_up)

    def _duration(
        self, now: float, reached_seconds: float | None, never: str, known_seconds: float | None = None
    ) -> Cell:
        """A duration at the player's current time.

        Args:
            reached_seconds: The final duration; None if it never ended, for the reason in `never`.
            known_seconds: When that was known; None for the end.
        """
        if reached_seconds is not None and (now >= reached_seconds or now >= self.seconds):
            return Cell(text=text.duration(reached_seconds), state="reached")
        if reached_seconds is None and now >= min(
            self.seconds, self.seconds if known_seconds is None else known_seconds
        ):
            return Cell(text=never, state="never")
        return Cell(text=text.duration(round(now)), state="running")

    def _since_onset(self, moment: datetime | None) -> float | None:
        onset = self.recording.answer.onset or self.recording.courses.start
        return None if moment is None else since(onset, moment)
