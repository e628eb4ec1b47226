"""Decides which incidents are kept out of Slack while trial mode is on. They are posted once it has ended."""

from datetime import datetime

from incident_commander.core.alert import DECLARED_SOURCE
from incident_commander.core.incident import Incident
from incident_commander.core.store import Unit
from incident_commander.core.store.repositories.trial_mode import load_active_trial_mode


async def is_held_back(unit: Unit, incident: Incident | None, now: datetime) -> bool:
    """Return whether trial mode keeps an incident out of Slack at this time."""
    return incident is not None and is_real(incident) and await load_active_trial_mode(unit, now) is not None


def is_real(incident: Incident) -> bool:
    """Return whether an incident is neither a demo run nor declared by a person."""
    return incident.traits.world == "live" and DECLARED_SOURCE not in incident.sources
