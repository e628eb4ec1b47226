"""Converts the times in a host's report from the host's clock to the server's."""

from datetime import datetime, timedelta

from pydantic import BaseModel

from incident_commander.core.hosts import DiskSample, HostCertificate, HostSample, ServiceSample

MAX_IGNORED_OFFSET_SECONDS = 2.0
"""A smaller difference between two clocks cannot be told from the time that an answer takes."""


def estimate_clock_offset(host_time: datetime, sent: datetime, received: datetime, earlier_offset: float) -> float:
    """Return how many seconds a host's clock is ahead, given the time that it read between `sent` and `received`.

    An earlier estimate is kept while it still fits, so that an event has the same time in every reading.
    """
    least, most = (host_time - received).total_seconds(), (host_time - sent).total_seconds()
    for offset in (0.0, earlier_offset):
        if least - MAX_IGNORED_OFFSET_SECONDS <= offset <= most + MAX_IGNORED_OFFSET_SECONDS:
            return offset
    return float(round(least))  # The probe reads its clock last.


def convert_to_server_clock[T](value: T, offset_seconds: float) -> T:
    """Return a report, or a part of one, with its times converted. Raises OverflowError for an absurd time."""
    return _shift_times(value, timedelta(seconds=-offset_seconds)) if offset_seconds else value  # type: ignore[return-value]


def _shift_times(value: object, by: timedelta) -> object:
    if isinstance(value, datetime):
        return value + by
    if isinstance(value, HostSample | ServiceSample | DiskSample):
        return value._replace(at=max(0.0, value.at + by.total_seconds()))
    if isinstance(value, tuple):
        return tuple(_shift_times(each, by) for each in value)
    if isinstance(value, BaseModel) and not isinstance(value, HostCertificate):  # An expiry is not read from a clock.
        return value.model_copy(update={name: _shift_times(field, by) for name, field in value})
    return value
