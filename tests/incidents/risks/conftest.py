import pytest

from tests.oncall.conftest import apprise_plugins as apprise_plugins

from ..conftest import new_home as new_home
from .installation import Installation


@pytest.fixture
async def site(new_home):
    made = Installation(new_home())
    await made.database.open()
    yield made
    await made.database.close()
