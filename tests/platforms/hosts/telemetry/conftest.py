"""The fixtures of the tests of sources."""

from tests.telemetry.pickling import pickled_log_work

__all__ = ["pickled_log_work"]
