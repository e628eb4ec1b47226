"""Stores each backtest in a folder with its own database and keys, separate from the live data."""

import contextlib
import fcntl
import re
import secrets
import shutil
import time
from collections.abc import AsyncIterator, Callable, Iterator
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import TextIO

from pydantic import ValidationError

from incident_commander.core.base import UtcDatetime, Value, get_utc_now
from incident_commander.core.store import Database
from incident_commander.core.telemetry import Window
from incident_commander.core.traits import World

from .episodes import Episode
from .history import History
from .outcomes import EpisodeOutcome, Outcomes
from .past import BacktestStopped

MAX_BACKTEST_DAYS = 455
"""The longest period that a backtest can cover. It equals CloudWatch's retention period for metrics."""

_ID = re.compile(r"\d{8}T\d{6}[0-9a-f]{2}")


class UnknownBacktest(ValueError):
    """Raised when a backtest does not exist or cannot be read. The message gives the reason."""


class BacktestRequest(Value):
    """The options of a backtest. Repeating the same request resumes an unfinished backtest.

    Attributes:
        exports: Exported alert files to read instead of querying the connected sources.
        practice: The number of demo incidents to simulate, or 0 to read real alerts.
    """

    days: float = 90
    exports: tuple[str, ...] = ()
    skip: tuple[str, ...] = ()
    practice: int = 0
    seed: int = 1


class Backtest(Value):
    """The state of a backtest, including its results once it has finished.

    Attributes:
        step: The name of the current step.
        done: The completed fraction of that step.
        problem: The reason why the backtest stopped.
        found: The outcomes of the episodes, inferred from later changes or taken from the simulation.
    """

    id: str
    request: BacktestRequest
    window: Window
    step: str = "Starting"
    done: float = 0
    problem: str = ""
    finished_at: UtcDatetime | None = None
    firings: int = 0
    notes: tuple[str, ...] = ()
    episodes: tuple[Episode, ...] = ()
    found: tuple[EpisodeOutcome, ...] = ()

    @property
    def world(self) -> World:
        """The kind of incidents that the backtest covers: demo or live."""
        return "practice" if self.request.practice else "live"


@dataclass(frozen=True, slots=True)
class Folder:
    """The files of one backtest."""

    path: Path

    @property
    def keys(self) -> Path:
        """The backtest's key folder. Certificates signed with these keys are not valid in the live installation."""
        return self.path / "keys"

    @property
    def url(self) -> str:
        return f"sqlite:///{self.path.resolve() / 'ledger.db'}"

    @contextlib.asynccontextmanager
    async def database(self, now: Callable[[], datetime] = get_utc_now) -> AsyncIterator[Database]:
        """Open the backtest's database for the duration of the block."""
        database = Database(self.url, self.keys / "ledger.pem", now)
        async with database.keep_open():
            yield database

    def backtest(self) -> Backtest:
        """Load the backtest's state. Raises UnknownBacktest if it is missing or unreadable."""
        if (found := self._read(Backtest)) is None:
            raise UnknownBacktest(f"there is no backtest {self.path.name!r}; `backtest list` shows them")
        return found

    def history(self) -> History | None:
        """Load the backtest's alerts. Return None if collection has not finished yet."""
        return self._read(History)

    def outcomes(self) -> Outcomes:
        """Load the outcomes that people have entered."""
        return self._read(Outcomes) or Outcomes()

    def version(self) -> tuple[int, ...]:
        """Return a value that changes whenever the backtest's report may have changed."""
        files = self._file(Backtest), self._file(Outcomes)
        return tuple(each.stat().st_mtime_ns for each in files if each.exists())

    def save(self, value: Backtest | History | Outcomes) -> None:
        """Save a value by replacing its file atomically."""
        path = self._file(type(value))
        draft = path.with_suffix(f".{secrets.token_hex(4)}.part")
        draft.write_text(value.model_dump_json(), "utf-8")
        draft.replace(path)

    def _read[V: Value](self, kind: type[V]) -> V | None:
        path = self._file(kind)
        try:
            return kind.model_validate_json(path.read_bytes())
        except FileNotFoundError:
            return None
        except (OSError, ValidationError) as error:
            raise UnknownBacktest(f"{path} is damaged or cannot be read; delete its folder") from error

    def _file(self, kind: type[Value]) -> Path:
        return self.path / f"{kind.__name__.lower()}.json"


class Backtests:
    """The backtests in a data folder."""

    def __init__(self, data_dir: Path) -> None:
        self._path = data_dir / "backtests"

    def ids(self) -> list[str]:
        """Return the ids of all backtests, newest first."""
        found = (each.parent.name for each in self._path.glob("*/backtest.json"))
        return sorted(filter(_ID.fullmatch, found), reverse=True)

    def folder(self, id: str = "") -> Folder:
        """Return the folder of a backtest. Raises UnknownBacktest if there is none.

        Without an id, choose the newest finished backtest, or the newest backtest if none has finished.
        """
        ids = self.ids()
        if not ids:
            raise UnknownBacktest("there is no backtest yet; run `incident-commander backtest`")
        if id and id not in ids:
            raise UnknownBacktest(f"there is no backtest {id[:40]!r}; the newest is {ids[0]}")
        folders = [Folder(self._path / each) for each in ((id,) if id else ids)]
        return folders[0] if id else next((each for each in folders if each.backtest().finished_at), folders[0])

    def find_unfinished(self, request: BacktestRequest) -> Folder | None:
        """Return the newest backtest if it has the same options, has collected its alerts and has not finished."""
        with contextlib.suppress(UnknownBacktest):
            folder = self.folder(max(self.ids(), default=""))
            backtest = folder.backtest()
            if backtest.request == request and backtest.finished_at is None and folder.history() is not None:
                return folder
        return None

    def create(self, request: BacktestRequest, window: Window) -> Folder:
        """Create the folder for a new backtest, and delete backtests that stopped before collecting their alerts."""
        for each in (self._path / id for id in self.ids()):
            if not (each / "history.json").exists():
                shutil.rmtree(each)
        now = get_utc_now()
        folder = Folder(self._path / f"{now:%Y%m%dT%H%M%S}{now.microsecond * 256 // 10**6:02x}")
        folder.path.mkdir(mode=0o700)
        folder.keys.mkdir(mode=0o700)
        folder.save(Backtest(id=folder.path.name, request=request, window=window))
        return folder

    @contextlib.contextmanager
    def hold_lock(self) -> Iterator[None]:
        """Hold the lock that allows only one backtest at a time. Raises Stopped if another backtest is running."""
        self._path.mkdir(mode=0o700, parents=True, exist_ok=True)
        with (self._path / "lock").open("a") as file:
            for _ in range(10):  # a page may be looking at the lock
                with contextlib.suppress(BlockingIOError):
                    fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    break
                time.sleep(0.05)
            else:
                raise BacktestStopped("another backtest is running; wait until it has finished")
            yield

    def log(self) -> TextIO:
        """Open and truncate the log file for a backtest that is started from the web page."""
        self._path.mkdir(mode=0o700, parents=True, exist_ok=True)
        return (self._path / "log").open("w+", encoding="utf-8", errors="replace")

    def is_running(self) -> bool:
        """Return whether any process is running a backtest."""
        try:
            with (self._path / "lock").open() as file:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except FileNotFoundError:
            return False
        except BlockingIOError:
            return True
        return False
