"""A database for the usage records."""

import platform

import pytest

from ..core.store.databases import opened

# OpenAI's client asks for this in its first request. It starts a process once, which a quick test may not do.
platform.platform()


@pytest.fixture
async def database(tmp_path):
    async with opened(tmp_path) as database:
        yield database
