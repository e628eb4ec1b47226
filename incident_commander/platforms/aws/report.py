"""Checks AWS accounts for defects and firing alarms, without needing an incident."""

import asyncio
import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from itertools import chain

from incident_commander.alerts.naming.aws_resources import apply_resource_names
from incident_commander.alerts.parsing.bad_alert import BadAlert
from incident_commander.alerts.sources.cloudwatch import Origin, read_alarm_messages
from incident_commander.core.alert import Alert
from incident_commander.core.aws.account import AccountSnapshot
from incident_commander.core.aws.alarm_rule import find_child_alarms
from incident_commander.core.aws.permission import Where
from incident_commander.core.base import ServiceName, UtcDatetime, Value, get_utc_now
from incident_commander.core.diagnosis.findings import Defect
from incident_commander.core.ports import SourceUnavailable, read_or
from incident_commander.core.privacy.redaction import redact_secrets
from incident_commander.core.telemetry import AlertSignal, Gap, Topology, Window
from incident_commander.diagnosis.defects.detected import PROBABLE, DetectedDefect
from incident_commander.platforms.aws.defects.firing_alarms import (
    Symptom,
    compute_symptom_window,
    explains_symptom,
    find_account_defects,
    find_underlying_alarms,
)

from .defects.view import InspectedAccount
from .telemetry import AwsSource
from .telemetry.alarms.firing import FiringAlarm


class ReportedDefect(Defect):
    """A defect of an account.

    Attributes:
        is_dated: Whether it is known when the defect began. If not, `since` is the time of the check.
    """

    is_dated: bool

    @classmethod
    def of(cls, defect: DetectedDefect) -> ReportedDefect:
        """Return the part of a detected defect that is reported."""
        return cls(**dict(defect.stored), is_dated=defect.is_dated)


class ReportedAlarm(Value):
    """An alarm that is firing. Its texts are untrusted.

    Attributes:
        account: The account and the region.
        watches: Its metrics with their dimensions, or else its rule or its query.
        services: The services of what it watches. A composite alarm has those of the alarms that make it fire.
        explained_by: The positions in `AccountReport.defects`, from 0, of the defects that explain it.
        possibly_explained_by: The same for the defects that are only suspected.
    """

    name: str
    account: str
    is_composite: bool
    reason: str
    since: UtcDatetime
    watches: tuple[str, ...]
    services: tuple[ServiceName, ...]
    explained_by: tuple[int, ...]
    possibly_explained_by: tuple[int, ...]


class CheckedAccount(Value):
    """A summary of what was read from an account and region.

    Attributes:
        read_from: The start of the period whose logs, metrics and changes were read.
        resources: The number of resources of each type.
        unsupported_types: The number of resources of each type that has tags or alarms, but cannot be read.
        were_alarms_read: Whether it is known which alarms are firing.
        scale_in_alarms: The number of firing alarms that are left out, because target tracking uses them to scale in.
    """

    account: str
    region: str
    at: UtcDatetime
    read_from: UtcDatetime
    resources: dict[str, int]
    unsupported_types: dict[str, int]
    were_alarms_read: bool
    scale_in_alarms: int


class AccountReport(Value):
    """The output of `diagnose --aws --json`.

    Attributes:
        defects: The defects of each account, with the most certain ones first.
        side_notes: Defects that have no known impact.
        alarms: The firing alarms of each account, the latest first.
    """

    defects: tuple[ReportedDefect, ...]
    side_notes: tuple[ReportedDefect, ...]
    alarms: tuple[ReportedAlarm, ...]
    gaps: tuple[Gap, ...]
    accounts: tuple[CheckedAccount, ...]
    seconds: float


@dataclass(frozen=True, slots=True)
class _Findings:
    """What was found in one account and region. `symptoms` is keyed by the names of the alarms."""

    summary: CheckedAccount
    detected: Sequence[DetectedDefect]
    alarms: Sequence[FiringAlarm]
    symptoms: dict[str, Symptom]


async def check_accounts(sources: Sequence[AwsSource]) -> AccountReport:
    """Read accounts and check them. Nothing is changed or stored, and the sources are closed.

    Raises:
        SourceUnavailable: No account could be read.
    """
    begun = time.perf_counter()
    gaps_by_source = {source: list[Gap]() for source in sources}
    stand_ins = _stand_ins_for_home_regions(sources)
    try:
        results = await asyncio.gather(
            *(_check(source, gaps, reads_home=source in stand_ins) for source, gaps in gaps_by_source.items())
        )
    finally:
        for source in sources:
            await source.close()
    gaps = tuple(dict.fromkeys(chain.from_iterable(gaps_by_source.values())))
    accounts = [findings for findings in results if findings]
    if not accounts:
        raise SourceUnavailable(*gaps)
    detected = [defect for findings in accounts for defect in findings.detected]
    causes = [defect for defect in detected if not defect.is_latent]
    return AccountReport(
        defects=tuple(map(ReportedDefect.of, causes)),
        side_notes=tuple(ReportedDefect.of(defect) for defect in detected if defect.is_latent),
        alarms=tuple(alarm for findings in accounts for alarm in _reported_alarms(findings, causes)),
        gaps=gaps,
        accounts=tuple(findings.summary for findings in accounts),
        seconds=round(time.perf_counter() - begun, 3),
    )


def _stand_ins_for_home_regions(sources: Sequence[AwsSource]) -> list[AwsSource]:
    """Return one source of each account whose home region, which has the alarms of global resources, is not checked."""
    checked = {(source.account, source.region) for source in sources}
    by_home = {(source.account, Where(region=source.region).home_region): source for source in reversed(sources)}
    return [source for home, source in by_home.items() if home not in checked]


async def _check(source: AwsSource, gaps: list[Gap], *, reads_home: bool) -> _Findings | None:
    """Return the findings of an account and region, or None if reads failed and the others returned nothing.

    Args:
        reads_home: Whether to read the alarms of global resources from the home region too.
    """
    if gap := await source.credentials_gap():
        gaps.append(gap)
        return None
    regional = await read_or(gaps, source.firing_alarms, None)
    in_home = await read_or(gaps, source.global_alarms, None) if reads_home else ()
    firing = [*(regional or ()), *(in_home or ())]
    alarms = [alarm for alarm in firing if not alarm.is_for_scaling_in]
    window = compute_symptom_window([alarm.symptom_start for alarm in alarms], get_utc_now())
    states, logs, changes, topology = await asyncio.gather(
        read_or(gaps, partial(source.resources, None, window), ()),
        read_or(gaps, partial(source.logs, window), ()),
        read_or(gaps, partial(source.changes, window), ()),
        read_or(gaps, source.topology, Topology()),
    )
    state = states[0] if states else AccountSnapshot(source.account, source.region, window.end)
    resources = Counter(resource.kind for resource in state.resources if not resource.is_missing)
    if gaps and not alarms and not resources:
        return None
    symptoms = await _symptoms(source, alarms, topology, window, gaps)
    callees = {name: frozenset(topology.callees(name)) for name in {caller for caller, _ in topology.calls}}
    summary = CheckedAccount(
        account=state.account,
        region=state.region,
        at=state.at,
        read_from=window.start,
        resources=dict(sorted(resources.items())),
        unsupported_types=await source.unsupported_types(alarms, gaps),
        were_alarms_read=regional is not None and in_home is not None,
        scale_in_alarms=len(firing) - len(alarms),
    )
    detected = find_account_defects(InspectedAccount(state, logs, changes, callees), list(symptoms.values()), window)
    return _Findings(summary, detected, alarms, symptoms)


async def _symptoms(
    source: AwsSource, alarms: Sequence[FiringAlarm], topology: Topology, window: Window, gaps: list[Gap]
) -> dict[str, Symptom]:
    """Return the symptom behind each alarm, with the service that an incident would give it. Composites have none."""
    origin = Origin(source.account, source.region, window.end, "sns", window.end)
    starts = {alarm.alarm_name: alarm.symptom_start for alarm in alarms}
    parsed: list[Alert] = []
    for alarm in (alarm for alarm in alarms if not alarm.alarm_rule):
        service = await source.service_watched_by(alarm) if alarm.is_about_global_resource else None
        parsed += (alert.updated({"service": service or alert.service}) for alert in _as_alerts(alarm, origin, gaps))
    alerts = apply_resource_names(parsed, topology)
    signals = await read_or(gaps, partial(source.signals, alerts, window, ()), (None,) * len(alerts))
    return {
        alert.name: Symptom.of(signal or AlertSignal.of(alert), starts.get(alert.name, alert.starts_at))
        for alert, signal in zip(alerts, signals, strict=True)
    }


def _as_alerts(alarm: FiringAlarm, origin: Origin, gaps: list[Gap]) -> Sequence[Alert]:
    try:
        return read_alarm_messages(alarm.message, origin).alerts
    except BadAlert as error:
        reason = f"the service of the alarm {alarm.alarm_name} is unknown: {error}"
        gaps.append(Gap(signal="alerts", reason=reason, remedy="look at the alarm in the CloudWatch console"))
        return ()


def _reported_alarms(findings: _Findings, causes: Sequence[DetectedDefect]) -> list[ReportedAlarm]:
    """Return the alarms of an account, each with the positions of the causes that explain it."""
    account = f"{findings.summary.account}, {findings.summary.region}"
    own_causes = {position: defect for position, defect in enumerate(causes) if defect.account == account}
    firing = {alarm.alarm_name for alarm in findings.alarms}
    children = {
        alarm.alarm_name: [name for name in find_child_alarms(alarm.alarm_rule) if name in firing]
        for alarm in findings.alarms
    }
    reported = []
    for alarm in sorted(findings.alarms, key=lambda alarm: alarm.since, reverse=True):
        behind = [findings.symptoms.get(name) for name in find_underlying_alarms(alarm.alarm_name, children)]
        place = f"{findings.summary.account}, {alarm.region or findings.summary.region}"
        reported.append(_reported_alarm(alarm, place, behind, own_causes))
    return reported


def _reported_alarm(
    alarm: FiringAlarm, account: str, behind: Sequence[Symptom | None], causes: dict[int, DetectedDefect]
) -> ReportedAlarm:
    """Return an alarm for the report. A composite alarm is explained only if all the alarms behind it are."""
    explanations = [_explaining(symptom, causes) if symptom else set() for symptom in behind]
    suspected = set[int]().union(*explanations)
    probable = {position for position in suspected if causes[position].certainty >= PROBABLE}
    confirmed = probable if all(positions & probable for positions in explanations) else set()
    services = (symptom.alert.service for symptom in behind if symptom)
    return ReportedAlarm(
        name=alarm.alarm_name,
        account=account,
        is_composite=bool(alarm.alarm_rule),
        reason=redact_secrets(alarm.state_reason),
        since=alarm.since,
        watches=tuple(alarm.watched),
        services=tuple(dict.fromkeys(filter(None, services))),
        explained_by=tuple(sorted(confirmed)),
        possibly_explained_by=tuple(sorted(suspected - confirmed)),
    )


def _explaining(symptom: Symptom, causes: dict[int, DetectedDefect]) -> set[int]:
    return {position for position, defect in causes.items() if explains_symptom(defect, symptom)}
