"""Turns abnormal states that have no plot into the items of a summary."""

import re
from collections.abc import Iterator
from datetime import datetime

from incident_commander.core.diagnosis.telemetry_summary import FactItem, FactOrigin, build_summary_item_id
from incident_commander.core.telemetry import convert_epoch_to_utc
from incident_commander.core.texts.wording import add_full_stop, format_clause_as_sentence
from incident_commander.diagnosis.root_cause.incident_reading import IncidentReading
from incident_commander.llm.investigation.briefing.operations import compare_traced_operations
from incident_commander.llm.investigation.briefing.overview import describe_platform_states
from incident_commander.llm.masking import Masks

from .links import build_operation_link
from .texts import mask_summary_text
from .weights import DEFECT_WEIGHT, ERROR_WEIGHT, ROUTINE_WEIGHT

MAX_FACTS = 40
_TIME_OF_DAY = re.compile(r"(?<= )\d\d:\d\d:\d\d\b")
"""Matches the times in a host's facts. They name no zone, because a model reads everything in UTC."""
_DETAILS = re.compile(r"(?: \(|;|,| uses | is \d| has \d).*")
"""Matches the measurements at the end of a host's state, which differ from one check to the next."""
_ORIGINS: dict[str, FactOrigin] = {"host": "host", "traces": "traces", "alerts": "alerts"}
"""The origin of an observation of each signal. Observations of metrics and logs belong to other items."""


def build_fact_items(reading: IncidentReading, onset: datetime, masks: Masks) -> list[FactItem]:
    """Return at most `MAX_FACTS` facts, the most telling first."""
    observed = list(_convert_observations(reading, masks))
    described = {each.service for each in observed if each.origin == "host"}
    on_hosts = (each for each in _on_hosts(reading, onset, masks) if each.service not in described)
    others = (*_defects(reading, masks), *_operations(reading, onset, masks), *_providers(reading, masks))
    return sorted((*observed, *on_hosts, *others), key=lambda each: -each.weight)[:MAX_FACTS]


def _convert_observations(reading: IncidentReading, masks: Masks) -> Iterator[FactItem]:
    for each in reading.observations:
        if each.signal in _ORIGINS and each.series is None:
            yield FactItem(
                id=build_summary_item_id("observation", each.source, each.about, each.signal, each.kind),
                service=each.source,
                about=each.about if each.about != each.source else None,
                began=convert_epoch_to_utc(each.since),
                weight=min(1.0, each.strength),
                origin=_ORIGINS[each.signal],
                text=mask_summary_text(each.sentence, masks),
            )


def _on_hosts(reading: IncidentReading, onset: datetime, masks: Masks) -> Iterator[FactItem]:
    for fact in describe_platform_states(reading.telemetry, onset).host_facts:
        if fact.at is None:
            text = mask_summary_text(add_full_stop(_TIME_OF_DAY.sub(r"\g<0> UTC", fact.text)), masks)
            subject = _DETAILS.sub("", text)
            yield FactItem(
                id=build_summary_item_id("host state", fact.component, fact.topic, subject),
                service=fact.component,
                weight=ROUTINE_WEIGHT,
                origin="host",
                text=format_clause_as_sentence(text) if text.startswith(("the ", "a ")) else text,
            )


def _defects(reading: IncidentReading, masks: Masks) -> Iterator[FactItem]:
    for defect in (each.stored for each in reading.defects):
        is_related = not reading.alerted.isdisjoint((defect.service, *defect.affected))
        yield FactItem(
            id=build_summary_item_id("defect", defect.service, defect.check, defect.object),
            service=defect.service,
            began=defect.since,
            weight=DEFECT_WEIGHT if is_related else ROUTINE_WEIGHT,
            origin="account" if defect.account else "cluster",
            text=mask_summary_text(defect.what, masks),
        )


def _operations(reading: IncidentReading, onset: datetime, masks: Masks) -> Iterator[FactItem]:
    for each in compare_traced_operations(reading.telemetry.traces, onset):
        if each.is_worse:
            yield FactItem(
                id=build_summary_item_id("operation", each.service, mask_summary_text(each.name, Masks())),
                service=each.service,
                weight=ERROR_WEIGHT,
                source=each.since[-1].source,
                link=build_operation_link(each.since[-1], reading.telemetry.window),
                origin="traces",
                text=mask_summary_text(each.sentence.removeprefix(f"{each.service}: "), masks),
            )


def _providers(reading: IncidentReading, masks: Masks) -> Iterator[FactItem]:
    for each in reading.telemetry.providers:
        yield FactItem(
            id=build_summary_item_id("provider", each.provider, each.started_at.isoformat()),
            service=None,
            began=each.started_at,
            weight=ERROR_WEIGHT,
            origin="provider",
            text=mask_summary_text(f"{each.provider} reports an incident: {each.summary}", masks),
        )
