"""Suggests a release as the root cause, based on measurements of its instances and of neighbouring services."""

from collections.abc import Iterator
from dataclasses import replace

from incident_commander.core.telemetry import Observations
from incident_commander.diagnosis.changes.releases.judging import JudgedRelease
from incident_commander.diagnosis.clues import STRONG, Lead

from ..incident_reading import IncidentReading
from ..registry import shared_lead_rule


@shared_lead_rule
def worse_new_instances(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest a release if only the new instances are failing, slow, idle or exhausting a resource."""
    for release in find_suspected_releases(reading):
        if release.differences:
            yield Lead(release.service, "bad_deploy", release.onset, release.differences, concern=release.difference)


@shared_lead_rule
def began_with_release(reading: IncidentReading) -> Iterator[Lead]:
    """Suggest a release that coincided with failing or slow requests in the released service or a neighbour."""
    for release in find_suspected_releases(reading):
        if release.aftermath:
            # Timing alone is never decisive.
            clues = tuple(replace(clue, strength=STRONG * clue.strength) for clue in release.aftermath)
            yield Lead(release.service, "bad_deploy", release.onset, clues, concern=0.0)


def find_blamed_release(telemetry: Observations) -> JudgedRelease | None:
    """Return the release that measurements clearly identify as the cause, or None.

    All voting agents may use this result.
    """
    for release in find_suspected_releases(IncidentReading(telemetry)):
        if release.is_blamed and not release.is_doubtful:
            return release
    return None


def find_suspected_releases(reading: IncidentReading) -> list[JudgedRelease]:
    """Return the releases that may be the cause.

    A release is omitted if the cluster's state already shows the exact defect of its rollout.
    """
    suspected = [release for release in reading.releases if release.certainty]
    if not suspected:
        return []  # Returning early avoids the costly search for defects.
    with_rollout_defect = {defect.service for defect in reading.defects if defect.rollout}
    return [release for release in suspected if release.service not in with_rollout_defect]
