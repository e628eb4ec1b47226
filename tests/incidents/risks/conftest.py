import pytest

from ..conftest import new_home as new_home
from .installation import Installation


@pytest.fixture
async def site(new_home):
    made = Installation(new_home())
    await made.database.open()
    yield made
    await made.database.close()
