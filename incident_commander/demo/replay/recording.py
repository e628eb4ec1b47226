"""Reads and writes recordings. A recording is a JSON file with everything needed to show and verify a demo run.

A recording can be played without a database or a running service. /demo plays the recording of the viewer's own run,
and /transparency plays the files in `assets/scenarios/`, which `incident-commander record-scenarios` creates.

A recording shows what one version did on one day. Later versions must open it, but need not repeat it word for word.
"""

import os
import re
import secrets
from pathlib import Path

from pydantic import BaseModel, Field, ValidationError

from incident_commander.core.base import Digest, UtcDatetime, Value
from incident_commander.core.demo import Baseline, Courses, DemoRun, TrueCause
from incident_commander.core.diagnosis.telemetry_summary import TelemetrySummary
from incident_commander.core.event import Actor, Event
from incident_commander.core.fixes.ballot import Voter
from incident_commander.core.incident import Incident
from incident_commander.core.provenance import Provenance
from incident_commander.core.record import IncidentRecord
from incident_commander.core.release import PROJECT_NAME, UNKNOWN_VERSION
from incident_commander.core.telemetry import MetricTrace
from incident_commander.core.times import IncidentTimes, compute_incident_times

from .run_report import RunReport
from .stand_ins import remove_stand_in_data

RECORDING_FORMAT = 2
"""The version of the file format. Increase it when a change makes older recordings unreadable."""
MAX_RECORDING_BYTES = 16 * 2**20
_AGAIN = "record it again with `incident-commander record-scenarios`"
_LIST_OF_NUMBERS = re.compile(r"\[\n(?: +(?:null|-?\d[\d.e+-]*),?\n)+ *\]")
"""Matches such a list in indented JSON. It cannot match inside a string, because line breaks are escaped there."""


class AssumedFigure(Value):
    """One of the assumed values that the simulation used.

    Attributes:
        source: The document that the value is cited from, or a note that there is none.
        shipped: The default value if the viewer overrode it, and None otherwise.
    """

    name: str
    value: float
    source: str
    shipped: float | None = None


class Producer(Value):
    """Describes the method that one actor used to produce its results.

    Attributes:
        what: The method, in one sentence.
        models: The language models that the actor called, if any.
    """

    actor: Actor
    what: str
    models: tuple[str, ...] = ()
    provenance: Provenance


class Recording(Value):
    """The recording of one run.

    Attributes:
        versions: The versions of this program and of the software that affects its results, such as Python and numpy.
        report: The output of `scenario run --json` for the same scenario and seed.
        incident: The run's incident, or None if the run ended without an alert. In that case there are no events.
        events: The incident's whole ledger, oldest first.
        public_keys: The voters' public keys, to verify the certificate.
        answer: The real cause, which the agents never saw.
        traces: The metrics that the agents referred to.
        summary: The telemetry for the Investigate tab. Older recordings have none.
        digest: The SHA-256 digest of all other fields, which is used to detect later changes to the file.
    """

    format: int = RECORDING_FORMAT
    recorded_at: UtcDatetime
    versions: dict[str, str]
    title: str
    description: str
    run: DemoRun
    report: RunReport
    incident: Incident | None
    events: tuple[Event, ...]
    public_keys: dict[Voter, str]
    answer: TrueCause
    baseline: Baseline
    courses: Courses
    assumptions: tuple[AssumedFigure, ...]
    traces: tuple[MetricTrace, ...] = ()
    summary: TelemetrySummary | None = Field(default=None, exclude_if=lambda summary: summary is None)
    producers: tuple[Producer, ...]
    digest: Digest = Digest("")

    @property
    def record(self) -> IncidentRecord | None:
        """The incident with its events, or None if the run ended without an alert."""
        incident = self.incident
        if incident is None:
            return None
        return IncidentRecord(incident, tuple(event for event in self.events if event.incident_id == incident.id))

    @property
    def shown_record(self) -> IncidentRecord | None:
        """The record as the pages show it, without anything that a stand-in server made up."""
        record = self.record
        return None if record is None else remove_stand_in_data(record)

    @property
    def has_model_investigation(self) -> bool:
        """Whether a real language model investigated the incident and gave an answer."""
        record = self.shown_record
        return bool(record and record.standing_investigation)

    @property
    def version(self) -> str:
        """The version of Incident Commander that made the recording."""
        return self.versions.get(PROJECT_NAME, UNKNOWN_VERSION)

    @property
    def date_and_version(self) -> str:
        """When the recording was made, such as `on 1 Mar 2026 with version 1.2.0`."""
        return f"on {self.recorded_at.day} {self.recorded_at:%b %Y} with version {self.version}"

    @property
    def times(self) -> IncidentTimes | None:
        """The key times of the run's incident, or None if the run ended without an alert."""
        record = self.record
        if record is None:
            return None
        # The ledgers of older recordings lack the recovery.
        recovered_at = self.courses.ours.well_at if self.answer.onset else None
        return compute_incident_times(record).updated({"recovered_at": recovered_at})

    def add_digest(self) -> Recording:
        """Return a copy of the recording with its digest filled in."""
        return self.model_copy(update={"digest": self._digest()})

    def _digest(self) -> Digest:
        return self.model_copy(update={"digest": Digest("")}).content_digest()

    def is_as_recorded(self) -> bool:
        """Return whether the recording's digest matches its content."""
        return self.digest == self._digest()


class UnreadableRecording(Exception):
    """Raised when a file is not a recording that this version can play. The message says why and what to do."""


class _Envelope(BaseModel):
    """Reads only the `format` field, which is present in every version of the recording format."""

    format: int


def write_recording(recording: Recording, path: Path) -> None:
    """Write a recording to a file atomically.

    So that a diff can be read, each field has its own line. A list of numbers, such as a metric's values, has one line.

    Raises:
        OSError: The file cannot be written.
    """
    lines = _LIST_OF_NUMBERS.sub(lambda numbers: "".join(numbers[0].split()), recording.model_dump_json(indent=1))
    unfinished = path.with_name(f".{path.name}.{secrets.token_hex(8)}")
    try:
        with unfinished.open("xb") as file:
            file.write(f"{lines}\n".encode())
            file.flush()
            os.fsync(file.fileno())
        unfinished.replace(path)
    finally:
        unfinished.unlink(missing_ok=True)


def load_recording(path: Path) -> Recording:
    """Read a recording from a file.

    Raises:
        UnreadableRecording: The file cannot be read, or `read_recording` rejects its content.
    """
    try:
        size = path.stat().st_size
        if size > MAX_RECORDING_BYTES:
            raise UnreadableRecording(_too_large(path.name, size))
        raw = path.read_bytes()
    except OSError as error:
        raise UnreadableRecording(
            f"{path.name} cannot be read: {error.strerror}; give this user access to it, or {_AGAIN}"
        ) from error
    return read_recording(raw, path.name)


def read_recording(raw: bytes, name: str) -> Recording:
    """Read a recording.

    Args:
        name: The file name, for messages.

    Raises:
        UnreadableRecording: The data is truncated, is too large, is not a recording, has another format version, or was
            edited.
    """
    if len(raw) > MAX_RECORDING_BYTES:
        raise UnreadableRecording(_too_large(name, len(raw)))
    try:
        found = _Envelope.model_validate_json(raw).format
    except ValidationError as error:
        first = error.errors(include_url=False)[0]
        what = "is cut off or not JSON" if first["type"] == "json_invalid" else "is not a recording"
        raise UnreadableRecording(f"{name} {what}: {first['msg']}; {_AGAIN}") from error
    if found > RECORDING_FORMAT:
        raise UnreadableRecording(
            f"{name} has format {found}, newer than {RECORDING_FORMAT}, the newest supported; update this program"
        )
    if found < RECORDING_FORMAT:
        raise UnreadableRecording(f"{name} has format {found}, older than {RECORDING_FORMAT}; {_AGAIN}")
    try:
        recording = Recording.model_validate_json(raw)
    except ValidationError as error:
        first = error.errors(include_url=False)[0]
        where = ".".join(str(part) for part in first["loc"])
        raise UnreadableRecording(f"{name} is damaged at {where!r}: {first['msg']}; {_AGAIN}") from error
    if not recording.is_as_recorded():
        raise UnreadableRecording(f"{name} was changed since it was recorded: its digest does not match; {_AGAIN}")
    return recording


def _too_large(name: str, size: int) -> str:
    return f"{name} has {size} bytes, more than {MAX_RECORDING_BYTES}; {_AGAIN}"
