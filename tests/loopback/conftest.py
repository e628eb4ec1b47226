import pytest


@pytest.fixture(scope="session", autouse=True)
def servers_on_loopback(external_programs):
    """Puts the tests of this folder into the integration suite."""
