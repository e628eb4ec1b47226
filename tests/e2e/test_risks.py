"""The list of risks on /ops: its plots, its controls, and the prediction agent's card."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import pytest
from playwright.sync_api import expect

from incident_commander.store.risks import delete_risk, put_risk
from tests.e2e.conftest import Viewer
from tests.e2e.operators import press, sign_in
from tests.views.pages.test_risks import filling_disk

pytestmark = pytest.mark.e2e
