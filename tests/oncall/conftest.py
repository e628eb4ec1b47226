import warnings

import pytest
from apprise import Apprise

from ..incidents.conftest import new_home as new_home


@pytest.fixture(scope="session", autouse=True)
def apprise_plugins():
    """Apprise loads all of its plugins at once, and one of them uses a module that Python 3.11 deprecates."""
    with warnings.catch_warnings():
        warnings.filterwarnings("ignore", "'imghdr' is deprecated", DeprecationWarning)
        Apprise().add("json://localhost")
