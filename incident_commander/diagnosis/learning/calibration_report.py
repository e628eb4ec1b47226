"""Reads the latest calibration report, a file written by `bench calibration --write`."""

from pathlib import Path

from pydantic import ValidationError

from incident_commander.core.base import UtcDatetime, Value

from .calibration import Band, LogOdds, ProbabilityReliability

REPORT = Path(__file__).with_name("calibration.json")
COMMAND = "incident-commander bench calibration --write"


class UnreadableReport(Exception):
    """Raised when the calibration report cannot be read. The message gives the reason and how to fix it."""


class SourceReport(Value):
    """The calibration of one kind of prediction, measured on held-out data.

    Attributes:
        name: The kind of prediction, such as `leading cause` or `prediction`.
        fitted_on, reported_on: Descriptions of the seeds or folds used for fitting and for evaluation.
        fitted: The number of predictions that the calibration map was fitted on.
        raw: The reliability before calibration.
        calibrated: The reliability after calibration.
    """

    name: str
    fitted_on: str
    reported_on: str
    fitted: int
    map: LogOdds
    raw: ProbabilityReliability
    calibrated: ProbabilityReliability


class CalibrationReport(Value):
    """The results of `bench calibration`.

    Attributes:
        command: The command that reproduces the report.
        left_out: The requested sources that produced no predictions, with the reasons.
        locations: The predicted probabilities that a given service is at fault, for all recorded cases. They are
            grouped by the verdict thresholds.
        sample: The predicted probabilities for the first seed of each scenario. A test recomputes them to check that
            the report still matches the code.
    """

    measured_at: UtcDatetime
    command: str
    sources: tuple[SourceReport, ...]
    left_out: tuple[str, ...] = ()
    locations: tuple[Band, ...] = ()
    sample: dict[str, tuple[float, ...]] = {}


def load_report(path: Path = REPORT) -> CalibrationReport:
    """Read the calibration report.

    Raises:
        UnreadableReport: If the file cannot be read or is not a valid report.
    """
    try:
        return CalibrationReport.model_validate_json(path.read_bytes())
    except OSError as error:
        raise UnreadableReport(f"{path} cannot be read: {error.strerror}; make it with {COMMAND}") from error
    except ValidationError as error:
        first = error.errors()[0]
        where = ".".join(str(part) for part in first["loc"]) or "its beginning"
        raise UnreadableReport(f"{path}, at {where}: {first['msg']}; make it again with {COMMAND}") from error
