"""Reads the assumed durations of the steps of an incident response.

The durations are used to estimate the time and money saved in real incidents.
"""

from functools import cache
from pathlib import Path

from pydantic import Field

from incident_commander.core.base import Value
from incident_commander.core.files.toml import load_toml


class AssumedStep(Value):
    """The assumed duration of one step, and where that figure comes from."""

    seconds: float = Field(ge=0, allow_inf_nan=False)
    source: str = Field(min_length=1)


class ResponseTimes(Value):
    """The assumed durations of the steps of a response. Agents perform `decide`, and people perform the other steps."""

    notice: AssumedStep
    acknowledge: AssumedStep
    diagnose: AssumedStep
    repair: AssumedStep
    approve: AssumedStep
    decide: AssumedStep

    @property
    def reaching_seconds(self) -> float:
        """The time from an alert until a person has acknowledged it."""
        return self.notice.seconds + self.acknowledge.seconds


@cache
def load_response_times() -> ResponseTimes:
    """Return the durations in `response_times.toml`."""
    return load_toml(Path(__file__).with_suffix(".toml"), ResponseTimes)
