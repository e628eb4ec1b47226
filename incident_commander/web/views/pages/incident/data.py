"""Loads the data behind an incident's page from the database, a recording or a backtest."""

from collections import Counter
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Self

from incident_commander.alerts.alarms.holds import list_alarm_holds
from incident_commander.core.alert import Alert
from incident_commander.core.base import IncidentId
from incident_commander.core.diagnosis.telemetry_summary import TelemetrySummary
from incident_commander.core.fixes.manual import Silence
from incident_commander.core.ports import Environment, Environments
from incident_commander.core.provenance import Provenance
from incident_commander.core.record import IncidentRecord
from incident_commander.core.store import Database
from incident_commander.core.store.repositories.alerts import RuleCounts
from incident_commander.core.store.repositories.incident_list import Group
from incident_commander.core.telemetry import Snapshot
from incident_commander.demo.replay.recording import Recording, UnreadableRecording
from incident_commander.demo.simulator.topology import load_company
from incident_commander.incidents.backtest.folder import Backtests, UnknownBacktest
from incident_commander.incidents.backtest.rerun import read_round_state
from incident_commander.incidents.collecting.observe import has_telemetry, lacked_telemetry
from incident_commander.incidents.collecting.snapshots import load_snapshot, select_anomalies_to_plot
from incident_commander.incidents.last_check import read_last_check
from incident_commander.incidents.summaries.storage import has_expired_summary, load_summary
from incident_commander.oncall.matching import RouteCriteria
from incident_commander.oncall.silenced import covers_alert
from incident_commander.oncall.silences import read_silences_at
from incident_commander.web.views.incident.alerts import index_latest_alerts
from incident_commander.web.views.limited import Within, redact_events

from ..address import BACKTEST
from .summaries import complete_telemetry_summary, redact_telemetry_summary
from .telemetry_access import FULL_ACCESS, TelemetryAccess


@dataclass(frozen=True, slots=True)
class IncidentData:
    """An incident with all the data that its page needs.

    Attributes:
        name: The name that identifies the incident in URLs.
        alerts: The alerts, or a sample if there are very many. `counts` always covers all of them.
        live: The currently connected environment. It is None unless the incident is real.
        summary: The items of the Investigate tab that the viewer may read. It is None if they were not loaded.
        access: The access for which the summary was filtered.
        has_expired_summary: Whether the stored summary was deleted because of its age.
        has_model: Whether a language model is connected.
        holds: The silences of the firing alarms that CloudWatch holds back.
    """

    name: str
    record: IncidentRecord
    alerts: tuple[Alert, ...]
    snapshot: Snapshot
    group: Group
    checked_at: datetime | None = None
    counts: RuleCounts = field(default_factory=dict)
    live: Environment | None = None
    summary: TelemetrySummary | None = None
    access: TelemetryAccess = FULL_ACCESS
    has_expired_summary: bool = False
    has_model: bool = False
    holds: tuple[Silence, ...] = ()

    @property
    def is_blind(self) -> bool:
        """Whether the agents had no telemetry for the incident."""
        unconnected = self.live is not None and not has_telemetry(self.live)
        causes = self.record.diagnosis.hypotheses if self.record.diagnosis else ()
        saw = self.snapshot.traces or any(each.defect for each in causes)
        return not saw and self.record.incident.risk is None and (unconnected or lacked_telemetry(self.record))

    @property
    def open_declarations(self) -> int:
        """The number of firing alerts that represent a person's declaration."""
        return sum(each.is_declared and each.status == "firing" for each in self.alerts)

    @property
    def services(self) -> tuple[str, ...]:
        """The service at fault, the services that have alerts, and any other affected services."""
        found = self.record.diagnosis
        known = found and (found.cause or found.place)
        at_fault = (known.service,) if known else ()
        return tuple(dict.fromkeys((*at_fault, *self.record.incident.services, *(found.affected if found else ()))))

    def with_summary(self, stored: TelemetrySummary | None, within: Within) -> Self:
        """Return this incident with the summary that a reader of the given services may see."""
        whole = complete_telemetry_summary(stored, self.record, self.snapshot)
        incident = self.record.incident
        return replace(
            self, summary=redact_telemetry_summary(whole, incident, within), access=TelemetryAccess.of(incident, within)
        )

    @classmethod
    async def of_stored(
        cls,
        name: str,
        database: Database,
        environments: Environments,
        within: Within = None,
        *,
        is_signed_in: bool = False,
        needs_summary: bool = False,
    ) -> Self:
        """Load a stored incident for a viewer with access to the given services. Raises UnknownIncident."""
        key = IncidentId(name)
        async with database.read() as unit:
            events = redact_events(await unit.ledger.of_incident(key), within, is_signed_in=is_signed_in)
            record = IncidentRecord(await unit.incidents.get(key), events)
            group = await unit.incident_list.group_of(key, await read_silences_at(unit, datetime.now(UTC), key))
            alerts, snapshot = await unit.alerts.of_incident(key), await load_snapshot(unit, key)
            checked, counts = await read_last_check(unit, key), await unit.alerts.counts_by_rule(key)
            summary = await load_summary(unit, key) if needs_summary else None
            holds = await list_alarm_holds(unit, datetime.now(UTC))
            has_expired = needs_summary and await has_expired_summary(unit, key)
        live = await environments.environment(None) if record.incident.traits.own_monitoring else None
        data = cls(
            name,
            record,
            alerts,
            snapshot,
            group,
            checked.at if checked else None,
            counts,
            live,
            has_expired_summary=has_expired,
            holds=tuple(hold.silence.mask() for hold in holds if _covers_firing_alert(hold.silence, alerts)),
        )
        return data.with_summary(summary, within) if needs_summary else data

    @classmethod
    def of_recording(cls, name: str, recording: Recording) -> Self:
        """Load the incident of a recording. Raises UnreadableRecording if the recording has no incident."""
        record = recording.shown_record
        if record is None:
            raise UnreadableRecording("there was no alert in this run, so it has no incident")
        traces = {(trace.service, trace.metric): trace for trace in recording.traces}
        plotted = select_anomalies_to_plot(
            (each for each in record.anomalies if (each.service, each.metric) in traces), record.diagnosis
        )
        snapshot = Snapshot(
            traces=tuple(traces[each.service, each.metric] for each in plotted),
            cited=recording.traces,
            calls=load_company().topology().calls,
            measured=tuple(each.name for each in load_company().topology().services),
            provenance=Provenance(kind="simulated", source="practice company"),
        )
        return cls(name, record, (), snapshot, "over")

    @classmethod
    async def of_backtest(cls, name: str, backtests: Backtests) -> Self:
        """Load one episode of a backtest. Its events end with the investigation that the backtest report describes.

        Raises UnknownBacktest if there is no such backtest or episode.
        """
        id, _, wanted = name.removeprefix(BACKTEST).partition("-")
        folder = backtests.folder(id)
        episode = next((each for each in folder.backtest().episodes if each.name == wanted), None)
        if episode is None:
            raise UnknownBacktest(f"the backtest {id[:40]!r} has no incident {wanted!r}")
        async with folder.database() as database, database.read() as unit:
            seen = await read_round_state(unit, episode.incident, episode.round)
            events = await unit.ledger.of_incident(episode.incident)
        ending = {"status": "closed", "began_at": episode.paged_at, "ended_at": episode.ended_at or episode.at}
        incident = seen.incident.updated({**ending, "title": episode.title, "stage": None})
        record = IncidentRecord(incident, tuple(each for each in events if each.sequence <= episode.through))
        snapshot, source = seen.snapshot, seen.snapshot.provenance
        if source is not None and source.kind == "live":
            snapshot = snapshot.updated({"provenance": source.updated({"kind": "recorded"})})
        counts = Counter[tuple[str, str, str]](
            (each.name, each.service or "", each.status) for each in index_latest_alerts(seen.alerts).values()
        )
        return cls(name, record, seen.alerts, snapshot, "over", counts=dict(counts))


def _covers_firing_alert(silence: Silence, alerts: tuple[Alert, ...]) -> bool:
    return any(alert.status == "firing" and covers_alert(silence, RouteCriteria.of(alert)) for alert in alerts)
