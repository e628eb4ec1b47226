"""Describes when, and how completely, the resources of a survey were read."""

from collections.abc import Iterable
from dataclasses import replace

from incident_commander.core.aws.account import AccountSnapshot, Resource
from incident_commander.core.release import RELEASE

from ..state.documents import ResourceEntry, diff_documents
from ..state.survey import AccountSurvey
from .history import Reading


def list_inventory_readings(state: AccountSnapshot, survey: AccountSurvey) -> list[Reading]:
    """Return the readings of an inventory that are worth remembering: those of listed resources, and any settings."""
    readings = []
    for resource in state.resources:
        entry = survey.entries[resource.id]
        was_read = bool(entry.call or entry.parts) and not entry.is_missing
        if was_read and (entry.is_listed or resource.settings):
            readings.append(_reading(resource, entry, str(RELEASE)))
    return readings


def list_diagnosis_readings(resources: Iterable[Resource], survey: AccountSurvey) -> list[Reading]:
    """Return the readings of the resources that a diagnosis has read."""
    readings = []
    for resource in resources:
        entry = survey.entries[resource.id]
        readings.append(replace(_reading(resource, entry, version=""), beyond_inventory=_beyond_inventory(entry)))
    return readings


def collect_listed_identifiers(state: AccountSnapshot, survey: AccountSurvey) -> set[str]:
    """Return the IDs and aliases of the resources of an inventory that AWS listed."""
    listed = (resource for resource in state.resources if survey.entries[resource.id].is_listed)
    return {identifier for resource in listed for identifier in (resource.id, *resource.aliases)}


def _beyond_inventory(entry: ResourceEntry) -> frozenset[str]:
    regular = {read.into for read in entry.reads if read.in_inventory}
    as_in_inventory = replace(entry, parts={name: part for name, part in entry.parts.items() if name in regular})
    return frozenset(edit.setting for edit in diff_documents(as_in_inventory.settings, entry.settings))


def _reading(resource: Resource, entry: ResourceEntry, version: str) -> Reading:
    changeable = {read.into for read in entry.reads if not read.is_immutable}
    times = [part.at for name, part in entry.parts.items() if name in changeable]
    if entry.call or not times:
        times.append(entry.at)
    has_all_details = all(read.into in entry.parts for read in entry.reads if read.in_inventory)
    return Reading(
        resource=resource,
        oldest_at=min(times),
        newest_at=max([*times, *(part.at for part in entry.parts.values())]),
        version=version,
        is_complete=bool(version) and has_all_details and not entry.errors,
        is_listed=entry.is_listed,
    )
