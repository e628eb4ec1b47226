"""Stores the last valid copy of each calendar, for use when the calendar cannot be read."""

import hashlib
import logging
import re
from pathlib import Path

from pydantic import TypeAdapter, ValidationError

from incident_commander.core.base import Value
from incident_commander.core.files.private_files import open_atomic_file

from .model import Schedule
from .shifts import CalendarShifts, Shift

log = logging.getLogger(__name__)


class _Copy(Value):
    """A stored calendar. `source` is a hash of the calendar's URLs, because the URLs are secret."""

    source: str
    reading: CalendarShifts


_STORED: TypeAdapter[_Copy | tuple[Shift, ...]] = TypeAdapter(_Copy | tuple[Shift, ...])


def hash_schedule_source(schedule: Schedule) -> str:
    """Return a hash that identifies where a schedule is read from."""
    return hashlib.sha256(f"{schedule.ical} {schedule.ical_overrides} {schedule.pagerduty}".encode()).hexdigest()


def load_copy(folder: Path, name: str, schedule: Schedule) -> CalendarShifts | None:
    """Return the last valid copy of a calendar, or None if there is no copy from the schedule's current URL."""
    try:
        stored = _STORED.validate_json(_path(folder, name).read_bytes())
    except OSError, ValidationError:
        return None
    if isinstance(stored, _Copy):
        return stored.reading if stored.source == hash_schedule_source(schedule) else None
    # Earlier versions stored only the shifts. They belong to the address that the schedule has at the upgrade.
    reading = CalendarShifts(shifts=stored)
    store_copy(folder, name, schedule, reading)
    return reading


def store_copy(folder: Path, name: str, schedule: Schedule, reading: CalendarShifts) -> None:
    """Replace the stored copy. Errors are logged but not raised, because the copy is needed only after a restart."""
    try:
        with open_atomic_file(_path(folder, name)) as file:
            file.write(_Copy(source=hash_schedule_source(schedule), reading=reading).model_dump_json().encode())
    except OSError as error:
        log.warning("schedule=<%s>, error=<%s> | copy of the on-call schedule could not be stored", name, error)


def _path(folder: Path, name: str) -> Path:
    return folder / f"{re.sub(r'[^A-Za-z0-9_-]', '_', name)}.json"
