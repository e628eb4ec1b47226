"""Reads the latest calibration report, a file written by `bench calibration --write`."""

from pathlib import Path

from pydantic import ValidationError

from ...domain.base import UtcDatetime, Value
from .calibration import Band, LogOdds, Reliability

REPORT = Path(__file__).with_name("calibration.json")
COMMAND = "incident-commander bench calibration --write"


class UnreadableReport(Exception):
    """The report cannot be read; the message says why and what to do."""


class SourceReport(Value):
    """The calibration of one kind of statement, measured on statements that were not used for fitting.

    Attributes:
        name: What was stated: `leading cause`, `prediction`, ...
        fitted_on, reported_on: The seeds or folds, as text.
        fitted: Number of statements the map was fitted on.
        raw: As stated.
        calibrated: After the map.
    """

    name: str
    fitted_on: str
    reported_on: str
    fitted: int
    map: LogOdds
    raw: Reliability
    calibrated: Reliability


class CalibrationReport(Value):
    """The results of `bench calibration`.

    Attributes:
        command: The command that reproduces it.
        left_out: Requested sources without statements, and why.
        locations: The stated probabilities of services in all recorded cases, by the thresholds of the verdicts.
    """

    measured_at: UtcDatetime
    command: str
    sources: tuple[SourceReport, ...]
    left_out: tuple[str, ...] = ()
    locations: tuple[Band, ...] = ()


def load_report(path: Path = REPORT) -> CalibrationReport:
    """Read the report.

    Raises:
        UnreadableReport: the file does not exist, or is not a report.
    """
    try:
        return CalibrationReport.model_validate_json(path.read_bytes())
    except OSError as error:
        raise UnreadableReport(f"{path} cannot be read: {error.strerror}; make it with {COMMAND}") from error
    except ValidationError as error:
        first = error.errors()[0]
        where = ".".join(str(part) for part in first["loc"]) or "its beginning"
        raise UnreadableReport(f"{path}, at {where}: {first['msg']}; make it again with {COMMAND}") from error
