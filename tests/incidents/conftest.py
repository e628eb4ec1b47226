"""What tests that drive whole incidents share."""

from collections.abc import Callable

import pytest

from ..conftest import homes
from ..core.store.databases import Home
from ..postgres import LONG_POSTGRESQL


@pytest.fixture(scope="session", params=["sqlite", LONG_POSTGRESQL])
def new_home(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Callable[[], Home]:
    """As everywhere, but on PostgreSQL in the long runs only: these tests drive whole incidents."""
    return homes(request, tmp_path_factory)
