"""Handlers are called without the gate here, by a visitor unless the test signs in."""

import contextlib
from unittest.mock import Mock

import pytest

from incident_commander.core.access import Operator
from incident_commander.core.access.rights import Rights
from incident_commander.web.ui import services
from incident_commander.web.ui.operator import CALLER


@pytest.fixture(autouse=True)
def visitor():
    before = CALLER.set(Operator("", "", Rights.of(["viewer"], {})))
    services.provide_access(Mock(place_for_a_run=lambda who, **_: contextlib.nullcontext()))
    yield
    services.provide_access(None)
    CALLER.reset(before)
