"""Puts the record of each language model into words, for the Results tab and the executive report."""

from incident_commander.core.base import Value
from incident_commander.core.texts import wording as text
from incident_commander.incidents.impact.model_record import ModelRecord

from ..local_times import Verbatim
from ..pages.address import build_incident_href

RECORD_TITLE = "Model record"
WHAT_COUNTS = (
    "Only real incidents count. A conclusion is confirmed or corrected when a person states the incident's cause."
)


class RecordFigure(Value):
    """One figure of a model's record. `note` says what it was computed from, or why it is not known."""

    name: str
    text: str
    note: str
    known: bool = True


class CorrectedRow(Value):
    """A link to an incident in which a person corrected the model."""

    title: Verbatim
    href: str
    opened: str


class ModelRecordRow(Value):
    """The record of one model, formatted for display. `corrected_title` heads the list of corrected incidents."""

    model: str
    source: str
    figures: tuple[RecordFigure, ...]
    corrected_title: str
    corrected: tuple[CorrectedRow, ...]


def build_model_record_row(record: ModelRecord) -> ModelRecordRow:
    """Return the figures of a model's record, each with its denominator."""
    listed = len(record.corrected_incidents)
    newest = f"the newest {listed} of " if listed < record.corrected else ""
    return ModelRecordRow(
        model=record.model or "Unnamed model",
        source=record.source,
        figures=(
            _build_conclusions_figure(record),
            _build_confirmed_figure(record),
            _fixes(record),
            _time_to_answer(record),
            _cost(record),
        ),
        corrected_title=f"Corrected incidents ({newest}{record.corrected:,})",
        corrected=tuple(
            CorrectedRow(
                title=each.title, href=build_incident_href(each.id), opened=f"{each.opened_at:%Y-%m-%d %H:%M} UTC"
            )
            for each in record.corrected_incidents
        ),
    )


def _build_conclusions_figure(record: ModelRecord) -> RecordFigure:
    note = f"The model was asked about {text.format_count(record.incidents, 'incident')}."
    if without := record.incidents - record.concluded:
        note += f" In {without:,}, it could not tell, failed or has not finished."
    return RecordFigure(name="Conclusions", text=f"{record.concluded:,} of {record.incidents:,}", note=note)


def _build_confirmed_figure(record: ModelRecord) -> RecordFigure:
    name, reviewed = "Confirmed by people", record.confirmed + record.corrected
    if not record.concluded:
        return _without_conclusion(name)
    conclusions = text.format_count(record.concluded, "conclusion")
    if not reviewed:
        note = f"People reviewed 0 of {conclusions}. Confirm or correct one under Root cause on its incident's page."
        return RecordFigure(name=name, text="Not reviewed", note=note, known=False)
    note = f"People reviewed {reviewed:,} of {conclusions}, and corrected {record.corrected:,}."
    return RecordFigure(name=name, text=f"{record.confirmed:,} of {reviewed:,}", note=note)


def _fixes(record: ModelRecord) -> RecordFigure:
    name, fixes = "Fixes that held", record.fixes
    proposed = f"The model proposed a fix in {fixes.incidents:,} of {text.format_count(record.incidents, 'incident')}."
    if not (tried := fixes.held + fixes.reopened + fixes.failed):
        return RecordFigure(name=name, text="None tried", note=proposed, known=False)
    note = (
        f"Of {tried:,} that people approved, {fixes.failed:,} failed, and {fixes.reopened:,} passed verification "
        f"before the incident was reopened. {proposed}"
    )
    return RecordFigure(name=name, text=f"{fixes.held:,} of {tried:,}", note=note)


def _time_to_answer(record: ModelRecord) -> RecordFigure:
    name, times = "Time to an answer", record.time_to_answer
    if times.median_seconds is None or times.p90_seconds is None or times.median_investigation_seconds is None:
        return _without_conclusion(name)
    note = (
        f"This is the median of {text.format_count(record.concluded, 'incident')}, from detection to the first "
        f"conclusion. The 90th percentile is {text.format_duration(times.p90_seconds)}. The median investigation took "
        f"{text.format_duration(times.median_investigation_seconds)}."
    )
    return RecordFigure(name=name, text=text.format_duration(times.median_seconds), note=note)


def _cost(record: ModelRecord) -> RecordFigure:
    name, cost = "Cost", record.cost
    calls, incidents = text.format_count(cost.calls, "call"), text.format_count(record.incidents, "incident")
    if not cost.calls:
        return RecordFigure(name=name, text="No answered calls", note="The model answered no call.", known=False)
    unpriced = f"The price of {cost.unpriced_calls:,} of {calls} in {incidents} is not known."
    if cost.usd is None:
        return RecordFigure(name=name, text="Unknown", note=unpriced, known=False)
    if cost.unpriced_calls:
        return RecordFigure(name=name, text=f"At least {text.format_exact_usd(cost.usd)}", note=unpriced)
    note = f"This is {text.format_exact_usd(cost.usd / record.incidents)} per incident, for {calls} in {incidents}."
    return RecordFigure(name=name, text=text.format_exact_usd(cost.usd), note=note)


def _without_conclusion(name: str) -> RecordFigure:
    return RecordFigure(name=name, text="No conclusions", note="The model reached no conclusion.", known=False)
