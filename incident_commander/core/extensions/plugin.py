"""Calls the code of a plugin in a thread, so that its exceptions, exits and hangs do not reach the caller."""

import asyncio
import logging
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path

from ..ports import CallFailed
from ..privacy.redaction import redact_secrets
from ..privacy.secret_patterns import HIDDEN
from .contracts import Options
from .entry_points import DeclaredEntryPoint

Expected = tuple[type[Exception], ...]

FAILURE_SHOWN_FOR = timedelta(hours=1)
"""How long a plugin's failure continues to be reported.

A later successful call does not clear the failure, because a plugin may fail only on some input.
"""
_ERROR_CHARACTERS = 400
_MIN_SECRET_LENGTH = 8
"""The length at or above which an option value is redacted from error messages.

Shorter values are left in place, because they also occur in ordinary words and numbers.
"""

_log = logging.getLogger(__name__)


class PluginFailed(CallFailed):
    """Raised if a plugin raises an exception, exits or times out.

    The values of the plugin's options are redacted from the message.
    """

    def __init__(self, message: str, *, nothing_done: bool = False) -> None:
        super().__init__(message)
        self.nothing_done = nothing_done


@dataclass(eq=False)
class Plugin:
    """One entry point of an installed package.

    Attributes:
        failures: The folder that stores the last failure of each plugin.
        value: The loaded object, or the result of its `connect` function. None if neither is available.
        problem: Why the plugin could not be loaded. Empty if it was loaded.
    """

    declared: DeclaredEntryPoint
    failures: Path
    options: Options = field(default_factory=dict, repr=False)
    value: object | None = None
    problem: str = ""
    _overdue: Callable[[], bool] = lambda: False

    @property
    def name(self) -> str:
        """The name of the entry point."""
        return self.declared.name

    def call[T](self, function: Callable[[], T], seconds: float, expected: Expected = ()) -> T:
        """Call a function that runs the plugin's code, and return its result.

        Python cannot stop a thread, so after a timeout the plugin is not called again until the timed-out call has
        returned.

        Raises:
            PluginFailed: The function timed out, or raised an exception that is not in `expected`. Exceptions in
                `expected` are raised unchanged.
        """
        future = self._start(function)
        wait((future,), seconds)
        return self._result(future, seconds, expected)

    async def ask[T](self, function: Callable[[], T], seconds: float, expected: Expected = ()) -> T:
        """Run a function as `call` does, but without blocking the event loop."""
        future = self._start(function)
        await asyncio.wait((asyncio.wrap_future(future),), timeout=seconds)
        return self._result(future, seconds, expected)

    def recent_failure(self) -> str:
        """Describe the plugin's most recent failure on this machine.

        Return an empty string if the plugin has not failed recently.
        """
        try:
            at = datetime.fromtimestamp(self._file.stat().st_mtime, UTC)
            reason = self._file.read_text("utf-8", "replace")
        except OSError:
            reason, at = "", datetime.now(UTC)
        if reason and datetime.now(UTC) - at < FAILURE_SHOWN_FOR:
            return f"It failed at {at:%H:%M:%S} UTC: {reason}"
        return "A call has exceeded its time limit and has not returned." if self._overdue() else ""

    def without_options(self, text: str) -> str:
        """Redact the plugin's option values and other secrets from its output, and truncate the result."""
        for value in sorted(self.options.values(), key=len, reverse=True):
            text = text.replace(value, HIDDEN) if len(value) >= _MIN_SECRET_LENGTH else text
        return redact_secrets(text)[:_ERROR_CHARACTERS].encode("utf-8", "replace").decode().replace("\0", "")

    @property
    def _file(self) -> Path:
        return self.failures / f"{self.declared.group}.{self.name}.txt"

    def _start[T](self, function: Callable[[], T]) -> Future[T | _Raised]:
        if self.problem:
            raise PluginFailed(self.problem, nothing_done=True)
        if self._overdue():
            raise self._failed("an earlier call has exceeded its time limit and has not returned", nothing_done=True)
        future: Future[T | _Raised] = Future()
        future.set_running_or_notify_cancel()

        def run() -> None:
            try:
                future.set_result(function())
            except BaseException as error:  # noqa: BLE001 - `_result` reports it; SystemExit must not end the server
                future.set_result(_Raised(error))

        threading.Thread(target=run, name=f"plugin {self.name}", daemon=True).start()
        return future

    def _result[T](self, future: Future[T | _Raised], seconds: float, expected: Expected) -> T:
        if not future.done():
            self._overdue = lambda: not future.done()
            raise self._failed(f"it did not return within {seconds:g} seconds")
        result = future.result()
        if not isinstance(result, _Raised):
            return result
        if isinstance(result.error, expected):
            raise result.error
        raise self._failed(f"{type(result.error).__name__}: {result.error}")

    def _failed(self, reason: str, *, nothing_done: bool = False) -> PluginFailed:
        reason = self.without_options(reason)
        _log.error("group=<%s> plugin=<%s> | the plugin failed: %s", self.declared.group, self.name, reason)
        if self.value is not None:  # every process finds a failure to load by itself
            try:
                self.failures.mkdir(parents=True, exist_ok=True)
                self._file.write_text(reason, "utf-8")
            except OSError:
                _log.exception("plugin=<%s> | its failure could not be recorded", self.name)
        return PluginFailed(reason, nothing_done=nothing_done)


@dataclass(frozen=True, slots=True)
class _Raised:
    error: BaseException
