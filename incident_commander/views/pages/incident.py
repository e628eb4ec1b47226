"""The page of one incident, live, practice, recorded or of a backtest: its top, and one tab."""

from dataclasses import dataclass
from datetime import datetime
from typing import Self

from ...backtest.folder import Backtests, UnknownBacktest
from ...backtest.rerun import seen_in
from ...domain.alert import Alert
from ...domain.ballot import QuorumRule
from ...domain.provenance import Provenance
from ...domain.record import IncidentRecord
from ...domain.telemetry import Snapshot
from ...domain.texts import wording as text
from ...replay.recording import Recording, UnreadableRecording
from ...response.snapshots import worth_plotting
from ...sandbox.topology import load_company
from ...store.incident_list import Group
from ..alerts import alert_rows
from ..decision import action_view, check_rows, plan_rows, quorum_view, update_rows
from ..findings import EvidenceRow, PredictionRow, gap_rows, hypothesis_rows, prediction_rows
from ..incident import TIMELINE_ROWS, stage_rows
from ..ops import AboutView, ChangeRow, HintRow, OpsView
from ..timeline import TimelineRow, timeline_row
from .address import BACKTEST, RECORDING
from .incident_list import incident_row
from .now import answers_view
from .plots import plots
from .topology import topology_view

_LATEST = 5
_PLAIN_WORDS = {"no quorum": "no agreement", "the quorum": "the agents", "ballot": "vote", "a certified": "an agreed"}
"""The ledger keeps the words of the consensus; the engineer on call gets everyday ones."""


@dataclass(frozen=True, slots=True)
class IncidentData:
    """What an incident's page is computed from; `name` is the incident's in addresses."""

    name: str
    record: IncidentRecord
    alerts: tuple[Alert, ...]
    snapshot: Snapshot
    group: Group
    checked_at: datetime | None = None

    @classmethod
    def of_recording(cls, name: str, recording: Recording) -> Self:
        """The incident of a recording. Raises UnreadableRecording if it has none."""
        record = recording.record
        if record is None:
            raise UnreadableRecording("there was no alert in this run, so it has no incident")
        traces = {(trace.service, trace.metric): trace for trace in recording.traces}
        plotted = worth_plotting(
            (each for each in record.anomalies if (each.service, each.metric) in traces), record.diagnosis
        )
        snapshot = Snapshot(
            traces=tuple(traces[each.service, each.metric] for each in plotted),
            calls=load_company().topology().calls,
            provenance=Provenance(kind="simulated", source="practice company"),
        )
        return cls(name, record, (), snapshot, "over")

    @classmethod
    async def of_backtest(cls, name: str, backtests: Backtests) -> Self:
        """An episode of a backtest, up to the investigation that its row is about. Raises UnknownBacktest."""
        id, _, wanted = name.removeprefix(BACKTEST).partition("-")
        folder = backtests.folder(id)
        episode = next((each for each in folder.backtest().episodes if each.name == wanted), None)
        if episode is None:
            raise UnknownBacktest(f"the backtest {id[:40]!r} has no incident {wanted!r}")
        async with folder.database() as database, database.read() as unit:
            seen = await seen_in(unit, episode.incident, episode.round)
            events = await unit.ledger.of_incident(episode.incident)
        ending = {"status": "closed", "began_at": episode.paged_at, "ended_at": episode.ended_at or episode.at}
        incident = seen.incident.updated({**ending, "title": episode.title, "stage": None})
        record = IncidentRecord(incident, tuple(each for each in events if each.sequence <= episode.through))
        snapshot, source = seen.snapshot, seen.snapshot.provenance
        if source is not None and source.kind == "live":
            snapshot = snapshot.updated({"provenance": source.updated({"kind": "recorded"})})
        return cls(name, record, seen.alerts, snapshot, "over")


def top_view(data: IncidentData, now: datetime) -> OpsView:
    """What is above the tabs, and what its controls need."""
    incident, source = data.record.incident, data.snapshot.provenance
    until = incident.snoozed_until
    named = (prefix.removesuffix("-") for prefix in (RECORDING, BACKTEST) if data.name.startswith(prefix))
    about = AboutView(
        name=data.name,
        kind=next(named, "practice" if incident.practice_run else "real"),
        recording=data.name.removeprefix(RECORDING),
        service=next(iter(incident.services), ""),
        verdict=incident.verdict or "",
        public=incident.public,
        snoozed=f"{until:%d %b %H:%M} UTC" if until and until > now and data.group == "quiet" else "",
        source_kind=source.kind if source else "",
        source=source.source if source else "",
    )
    return OpsView(head=incident_row(incident, data.group), about=about)


def tab_view(data: IncidentData, tab: str, rule: QuorumRule) -> OpsView:
    """What one tab shows."""
    record = data.record
    match tab:
        case "now":
            lead = [row for row in hypothesis_rows(record)[:1] if row.leading]
            return OpsView(
                answers=answers_view(record, data.alerts, data.checked_at),
                plots=plots(record, data.snapshot),
                topology=topology_view(record, data.snapshot.calls),
                hypotheses=tuple(
                    row.updated({"evidence": _varied(row.evidence), "against": row.against[:2]}) for row in lead
                ),
                predictions=() if record.incident.ended_at else _still_ahead(data)[:2],
                unseen=", ".join(dict.fromkeys(gap.signal for gap in record.diagnosis.gaps))
                if record.diagnosis
                else "",
                timeline=_latest(record),
            )
        case "evidence":
            return OpsView(
                hypotheses=hypothesis_rows(record),
                alerts=alert_rows(record.groupings, data.alerts),
                predictions=prediction_rows(record),
                gaps=gap_rows(record),
                hints=tuple(HintRow(**hint.model_dump(), text=hint.text) for hint in record.hints),
                changes=tuple(
                    ChangeRow(
                        reference=each.reference,
                        title=f"{each.kind.capitalize()} of {each.service or 'no known service'}",
                        summary=each.summary[:300],
                        at=text.clock_time(each.at),
                    )
                    for each in data.snapshot.changes
                ),
            )
        case "decision":
            return OpsView(
                stages=stage_rows(record),
                quorum=quorum_view(record, rule),
                plans=plan_rows(record),
                action=action_view(record),
                checks=check_rows(record),
            )
        case "timeline":
            return OpsView(timeline=_timeline(record), updates=update_rows(record))
        case _:
            return OpsView()


def _still_ahead(data: IncidentData) -> tuple[PredictionRow, ...]:
    """The predictions whose time had not passed at the last check. A check that finds no change does not renew them."""
    rows = zip(data.record.predictions, prediction_rows(data.record), strict=True)
    return tuple(row for prediction, row in rows if data.checked_at is None or prediction.by >= data.checked_at)


def _varied(evidence: tuple[EvidenceRow, ...]) -> tuple[EvidenceRow, ...]:
    """The strongest evidence of each kind of telemetry."""
    strongest = {row.signal: row for row in reversed(evidence)}
    return tuple(row for row in evidence if row is strongest[row.signal])


def _timeline(record: IncidentRecord) -> tuple[TimelineRow, ...]:
    """The newest events, and all notes however old they are; the newest first."""
    notes = [event for event in record.events[:-TIMELINE_ROWS] if event.kind == "incident.noted"]
    return tuple(
        _plain(timeline_row(event, record.all_plans)) for event in reversed((*notes, *record.events[-TIMELINE_ROWS:]))
    )


def _latest(record: IncidentRecord) -> tuple[TimelineRow, ...]:
    """The newest events that matter. What repeated investigations say again is shown once."""
    found: dict[str, TimelineRow] = {}
    for row in _timeline(record):
        if row.tone not in ("quiet", "plain") and row.kind not in ("round.opened", "quorum.failed"):
            found.setdefault(row.title + row.detail, row)
    return tuple(found.values())[:_LATEST]


def _plain(row: TimelineRow) -> TimelineRow:
    detail = row.detail
    for term, word in _PLAIN_WORDS.items() if row.actor in ("response", "consensus") else ():
        detail = detail.replace(term, word)
    return row.updated({"detail": detail})
