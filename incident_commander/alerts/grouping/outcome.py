"""What became of an alert that was processed."""

from typing import Literal

from incident_commander.core.base import Fingerprint, IncidentId, Value


class AlertOutcome(Value):
    """The result of processing one alert.

    Attributes:
        became: `opened` if the alert opened an incident, `grouped` if it joined one, `resent` if it was already firing,
            and `resolved` if it ended. `recorded` means that the alert was only stored, as happens with a late message
            or the resolution of an unknown alert. `failed` means that it could not be stored, which does not affect the
            other alerts of the request. `refused` means that its sender is not known, and may only start alerts.
        reason: A readable explanation of the result.
        reopened: Whether the alert reopened its incident.
    """

    fingerprint: Fingerprint
    incident_id: IncidentId | None
    became: Literal["opened", "grouped", "resent", "resolved", "recorded", "failed", "refused"]
    reason: str
    reopened: bool = False
