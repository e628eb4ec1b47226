"""Makes the product's telemetry sources read a replay's clock, so that their caches expire as they would live."""

import asyncio
import contextlib
import inspect
import sys
import time
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, tzinfo
from types import FunctionType, ModuleType, SimpleNamespace

from incident_commander.core.base import get_utc_now

_MODULES = (
    "incident_commander.alerts.intake",
    "incident_commander.platforms.aws.checkup",
    "incident_commander.platforms.aws.resource_types",
    "incident_commander.platforms.aws.telemetry",
    "incident_commander.platforms.hosts.telemetry",
    "incident_commander.platforms.kubernetes.telemetry",
    "incident_commander.telemetry",
)
_WITHOUT_TIMEOUTS = {
    "timeout": lambda delay: asyncio.timeout(None),
    "wait": lambda tasks, timeout=None, **options: asyncio.wait(tasks, **options),
    "wait_for": lambda task, timeout: asyncio.wait_for(task, None),
}


@contextlib.contextmanager
def simulated_time(now: Callable[[], float]) -> Iterator[None]:
    """Replace the system's clocks with `now`, in the intake and in the telemetry modules that have been imported.

    No time passes while they wait, so their timeouts never expire, and a busy machine gives the same results.
    The rest of the product takes its time from the environment's clock, or uses it only to measure real durations.
    """

    class LikeDatetime(type):
        def __instancecheck__(cls, instance: object) -> bool:
            return isinstance(instance, datetime)

        def __call__(cls, *parts: int, **named: object) -> datetime:
            return datetime(*parts, **named)  # noqa: DTZ001 - the caller chooses the time zone

    class SimulatedDatetime(datetime, metaclass=LikeDatetime):
        @classmethod
        def now(cls, tz: tzinfo | None = None) -> datetime:
            return datetime.fromtimestamp(now(), tz)

    replacements = {
        id(time): SimpleNamespace(**vars(time) | {"time": now, "monotonic": now}),
        id(asyncio): SimpleNamespace(**vars(asyncio) | _WITHOUT_TIMEOUTS),
        id(time.time): now,
        id(time.monotonic): now,
        id(datetime): SimulatedDatetime,
        id(get_utc_now): lambda: datetime.fromtimestamp(now(), UTC),
    }
    with contextlib.ExitStack() as stack:
        for module in [module for name, module in sys.modules.items() if name.startswith(_MODULES)]:
            holders = [vars(module)]
            for function in _functions(module):
                holders.append(function.__kwdefaults__ or {})
                if any(id(each) in replacements for each in function.__defaults__ or ()):
                    stack.callback(setattr, function, "__defaults__", function.__defaults__)
                    function.__defaults__ = tuple(replacements.get(id(each), each) for each in function.__defaults__)
            for holder in holders:
                for name, value in list(holder.items()):
                    if id(value) in replacements:
                        stack.callback(holder.__setitem__, name, value)
                        holder[name] = replacements[id(value)]
        yield


def _functions(module: ModuleType) -> list[FunctionType]:
    """Return the functions and methods that a module defines."""
    own = [each for each in vars(module).values() if getattr(each, "__module__", None) == module.__name__]
    methods = [member for each in own if inspect.isclass(each) for member in vars(each).values()]
    return [each for each in (*own, *methods) if inspect.isfunction(each)]
