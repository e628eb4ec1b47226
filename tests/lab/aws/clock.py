"""Moves the clocks of the emulator and of the product in this process, so that a run need not wait for late data."""

import sys
import time
from contextlib import ExitStack, contextmanager
from datetime import datetime
from unittest.mock import patch

from incident_commander.core import base
from incident_commander.platforms.aws import telemetry as aws
from incident_commander.telemetry.ttl_cache import TtlCache


class Clock:
    """A running clock that can be set."""

    def __init__(self):
        self._offset, self._real_time = 0.0, time.time

    def set(self, at):
        self._offset = at - self._real_time()

    def slow_down(self, factor):
        real_time, began = self._real_time, self._real_time()
        self._real_time = lambda: began + (real_time() - began) / factor

    def time(self):
        return self._real_time() + self._offset

    def monotonic(self):
        return self.time()

    def now(self, zone):
        return datetime.fromtimestamp(self.time(), zone)


@contextmanager
def settable_clock():
    """Yield the clock that `time.time`, the product's `get_utc_now` and its caches read until the block ends.

    Timeouts keep the real monotonic clock.
    """
    clock = Clock()
    replacements = {id(time.time): clock.time, id(time.monotonic): clock.monotonic}
    with ExitStack() as stack:
        for constructor in (TtlCache.__init__, *_readers_of_the_time()):
            defaults = tuple(replacements.get(id(each), each) for each in constructor.__defaults__)
            stack.enter_context(patch.object(constructor, "__defaults__", defaults))
        stack.enter_context(patch("time.time", clock.time))
        stack.enter_context(patch.object(base, "datetime", clock))
        yield clock


def _readers_of_the_time():
    """Return the constructors that have `time.time` as a default. Their classes read no data after that time."""
    modules = [module for name, module in sys.modules.items() if name.startswith(aws.__name__)]
    constructors = {each.__init__ for module in modules for each in vars(module).values() if isinstance(each, type)}
    return [each for each in constructors if time.time in (getattr(each, "__defaults__", None) or ())]
