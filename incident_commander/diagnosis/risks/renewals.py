"""Decides whether something that expires is going to be renewed in time."""

import numpy as np

from incident_commander.core.diagnosis.risk import Capacity
from incident_commander.core.telemetry import FloatArray

from .steady_growth import DAY, MAX_HORIZON_SECONDS

_OVERDUE_SHARE = 0.75
"""A renewal is overdue when the time left is below this share of the time that was left at earlier renewals."""
_MIN_RENEWAL_SHARE = 0.1
"""An expiry that moves by this share of the time left, and by half a sampling interval, was renewed."""
_GRACE_SECONDS = 3600.0
"""How long a renewal may take after its stated time. An ACME order usually needs a few minutes."""


def estimate_time_left_at_renewal(times: FloatArray, seconds_left: FloatArray) -> float | None:
    """Return the least time that may have been left at an earlier renewal, or None if there was no renewal."""
    expiries = times + seconds_left
    renewed = np.diff(expiries) > _MIN_RENEWAL_SHARE * seconds_left[1:] + np.diff(times) / 2
    return float((expiries[:-1] - times[1:])[renewed].min()) if renewed.any() else None


def needs_attention(capacity: Capacity, at: float, seconds_left: float, usual_lead_seconds: float | None) -> bool:
    """Return whether an expiry has passed, has missed its renewal, or is near and has no renewal ahead.

    Args:
        at: The time of the last sample, in seconds since the epoch.
        usual_lead_seconds: The time that is usually left at a renewal, if that is known.
    """
    if seconds_left < 0:
        return True
    is_near = seconds_left <= MAX_HORIZON_SECONDS
    if capacity.renews_at is not None:
        # If the expiry is far away, the issuer gets a day for its retries.
        return at - capacity.renews_at > (_GRACE_SECONDS if is_near else DAY)
    awaits_renewal = usual_lead_seconds is not None and seconds_left > _OVERDUE_SHARE * usual_lead_seconds
    return is_near and not awaits_renewal
