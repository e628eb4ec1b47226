"""What every test of a route begins with."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.core.store.databases import opened

from .operations import MockedOperations
from .served import Served, api_over, client_of


@pytest.fixture
async def served(tmp_path: Path) -> AsyncIterator[Served]:
    async with opened(tmp_path) as database:
        operations = MockedOperations(database)
        app = api_over(database, operations)
        async with client_of(app) as client:
            yield Served(client, database, operations, app, tmp_path)
