"""Tidewater Market, an online shop that uses PagerDuty."""

from datetime import datetime

from ..server import running
from .api import Api


def serve(now: datetime, extra_people: int = 0):
    """A context manager that serves the organisation as it stands at `now`, and yields a `server.Mock`."""
    return running(lambda url: Api(url, now, extra_people))
