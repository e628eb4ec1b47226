"""The slides and video frames of a run, as data for `slides.typ`. All figures also appear on /demo."""

import re
from collections.abc import Mapping, Sequence

from incident_commander.core.record import IncidentRecord
from incident_commander.core.story import build_story
from incident_commander.core.texts import wording as text
from incident_commander.core.texts.missing_data import describe_missing_data
from incident_commander.demo.replay.recording import Recording
from incident_commander.web.views.charts import HEIGHT, WIDTH
from incident_commander.web.views.vote.model import STANCE_WORDS
from incident_commander.web.views.vote.rounds import build_vote

from .assumptions import (
    INCIDENTS,
    build_assumption_rows,
    reset_figures,
    resolve_figure_values,
    scale_figures_to_revenue,
)
from .frames import ROWS, Played
from .many_cases import summarise_stored_cases
from .narration import NarratedSentence
from .pace import PLAYBACK_SECONDS
from .sizes import describe_company
from .view import COMMANDER, ENGINEER, NOBODY, build_demo_view

Slide = dict[str, object]
"""One page; its `kind` selects the layout."""

VIDEO_SECONDS = 120
FRAMES_A_SECOND = 2
_STILL_SECONDS = {"title": 6, "cause": 10, "votes": 8, "comparison": 10, "result": 9, "cases": 8, "assumed": 7}
"""How many seconds each still slide is shown. The playback of the run fills the rest of the video."""
_SIMULATED = "Simulated: the shop and its customers."
_MODELLED = f"{_SIMULATED} Assumed: prices, the engineer's times, and how long actions take."
_LINES = 7


class Deck:
    """The pages of one run.

    Args:
        figures: The viewer's revenue and number of incidents per year, as entered on /demo.
    """

    def __init__(self, recording: Recording, figures: Mapping[str, float]) -> None:
        self._assumed = scale_figures_to_revenue(
            reset_figures(recording.assumptions), figures, recording.courses.requests_per_hour
        )
        self._played = Played(recording, resolve_figure_values(self._assumed, figures))
        self._view = build_demo_view(self._played, "recorded", figures.get(INCIDENTS))
        self._company = describe_company(recording, figures).description
        self._cost_basis = f"{_MODELLED} Costs are calculated {self._company}."

    def slides(self) -> list[Slide]:
        title, *others = self._stills()
        story: Slide = {
            "kind": "story",
            "title": "The same incident, handled in two ways",
            "ours": [each.model_dump() for each in self._played.ours],
            "human": [each.model_dump() for each in self._played.human],
            "basis": _MODELLED,
        }
        return [title, self._moment(self._played.seconds), story, *others]

    def frames(self) -> list[tuple[Slide, int]]:
        """Return the pages of the video, each with the number of frames for which it is shown."""
        title, *others = ((each, _STILL_SECONDS[str(each["kind"])] * FRAMES_A_SECOND) for each in self._stills())
        left = VIDEO_SECONDS * FRAMES_A_SECOND - sum(count for _, count in (title, *others))
        hold = 3 * FRAMES_A_SECOND
        playback = [(self._moment(seconds), 1) for seconds in self._paced(left - hold)]
        return [title, *playback, (self._moment(self._played.seconds), hold), *others]

    def document(self, pages: Sequence[Slide]) -> dict[str, object]:
        """Return the template's data for these pages."""
        view = self._view
        curves = [
            {
                "name": curve.name,
                "tone": curve.tone,
                "points": [
                    (float(x) / WIDTH, float(y) / HEIGHT)
                    for x, y in re.findall(r"(\S+?) (\S+?)(?:L|$)", curve.path[1:])
                ],
            }
            for curve in view.chart.curves
        ]
        return {
            "name": f"{view.title}, case {view.seed}",
            "chart": view.chart.model_dump(include={"title", "time_ticks", "value_ticks"}) | {"curves": curves},
            "columns": (COMMANDER, ENGINEER, NOBODY),
            "pages": pages,
        }

    def _paced(self, count: int) -> list[float]:
        """Return the moments of the run to show as frames, at the pace of the page's player."""
        return [self._played.pace.simulated_seconds(PLAYBACK_SECONDS * frame / count) for frame in range(count)]

    def _moment(self, seconds: float) -> Slide:
        played, frame = self._played, self._played.frame(seconds)
        return {
            "kind": "moment",
            "title": "What the incident costs customers",
            "at": seconds / played.seconds,
            "clock": frame.clock,
            "usd": [side.usd.text for side in (frame.ours, frame.human, frame.nobody)],
            "ours": _newest(played.ours, seconds, 5),
            "human": _newest(played.human, seconds, 2),
            "basis": self._cost_basis,
        }

    def _stills(self) -> list[Slide]:
        view, record = self._view, self._played.recording.shown_record
        result: Slide = {
            "kind": "result",
            "title": view.ending.title,
            **view.model_dump(include={"saved", "gain", "result", "yearly", "ending"}),
            "compared": f"{view.compared} {self._company}",
            "basis": _MODELLED,
        }
        title: Slide = {
            "kind": "title",
            "title": view.title,
            "description": view.description,
            "basis": f"A run of the demo company, {view.when}.",
        }
        found = (title, _cause(record), _votes(record), self._comparison(), result, _cases(), self._assumptions())
        return [slide for slide in found if slide]

    def _comparison(self) -> Slide:
        end = self._played.frame(self._played.seconds)
        sides = (end.ours, end.human, end.nobody)
        return {
            "kind": "comparison",
            "title": f"Three responses compared over the same {self._view.lasts}",
            "rows": [[name, *(getattr(side, figure).text for side in sides)] for figure, name in ROWS.items()],
            "basis": self._cost_basis,
        }

    def _assumptions(self) -> Slide:
        shown = (row for row in build_assumption_rows(self._assumed, {}, {}) if row.group != "other")
        return {
            "kind": "assumed",
            "title": "What is assumed",
            "rows": [
                [row.label, f"${row.value}" if row.group == "price" else text.format_duration(float(row.value))]
                for row in shown
            ],
            "basis": "These figures are assumed. The demo page lists their sources and lets you change them.",
        }


def _newest(sentences: Sequence[NarratedSentence], seconds: float, count: int) -> list[dict[str, object]]:
    return [each.model_dump() for each in sentences if each.at <= seconds][-count:]


def _cause(record: IncidentRecord | None) -> Slide | None:
    diagnosis = record.diagnosis if record else None
    if record is None or diagnosis is None or not diagnosis.hypotheses:
        return None
    lead = diagnosis.cause or diagnosis.hypotheses[0]
    title = build_story(record).cause.headline
    basis = f"{_SIMULATED} The real agents made this diagnosis without knowing the true cause."
    against = [["against", each.signal, each.what] for each in lead.against[:2]]
    return {
        "kind": "cause",
        "title": title,
        "rows": [["for", each.signal, each.what] for each in lead.evidence[: _LINES - len(against)]] + against,
        "basis": text.join_sentences(describe_missing_data(diagnosis), basis),
    }


def _votes(record: IncidentRecord | None) -> Slide | None:
    if record is None or not record.ballots:
        return None
    vote = build_vote(record)
    return {
        "kind": "votes",
        "title": f"{vote.headline}: {vote.plan}" if vote.state == "reached" else vote.text,
        "rows": [
            [
                text.format_as_label(ballot.voter),
                ballot.choice if ballot.state in ("for", "other") else STANCE_WORDS[ballot.state],
                ballot.reason,
            ]
            for ballot in vote.ballots
        ],
        "basis": f"{_SIMULATED} The real agents cast these votes.",
    }


def _cases() -> Slide | None:
    many = summarise_stored_cases()
    if not many.scenarios:
        return None
    return {
        "kind": "cases",
        "title": many.summary,
        "rows": [[each.label, each.summary] for each in many.scenarios],
        "basis": f"Simulated, with the default assumptions, on {many.date} by: {many.command}",
    }
