"""Holds the services whose log lines and diffs the current reader may see.

The code that answers a reader sets them once, and the store then leaves out everything else; see `concealment.py`.
Nothing is hidden from code that runs for no reader, such as an investigation or paging.
"""

import contextlib
from collections.abc import Iterator
from contextvars import ContextVar

LogAccess = tuple[str, ...] | None
"""The services, in lower case, whose log lines and diffs a reader may see. None stands for all services.

A model reads all services, so only a reader of all services may see its text.
"""

_current: ContextVar[LogAccess] = ContextVar("log_access", default=None)


def get_current_log_access() -> LogAccess:
    """Return the access of the reader for whom the current code runs."""
    return _current.get()


@contextlib.contextmanager
def limit_logs_to(services: LogAccess) -> Iterator[None]:
    """Run a block for a reader with this access."""
    token = _current.set(services)
    try:
        yield
    finally:
        _current.reset(token)


def set_log_access(services: LogAccess) -> None:
    """Run the rest of the current task for a reader with this access."""
    _current.set(services)


def may_read_logs_of(service: str | None) -> bool:
    """Return whether the current reader may see a service's log lines. Lines without a service need full access."""
    services = _current.get()
    return services is None or (service is not None and service.lower() in services)
