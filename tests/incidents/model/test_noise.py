"""Noise cannot spend the model's budget: low incidents wait for a request, and half is kept for urgent ones."""

from decimal import Decimal

import pytest

from incident_commander.core.base import get_utc_now
from incident_commander.incidents.people.edits import edit_incident
from incident_commander.incidents.people.requests import EditAsked
from incident_commander.incidents.stage_context import load_record
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.loading import Pages
from tests.core.store.test_usage import usage
from tests.llm.model_server import model_server
from tests.llm.scripted import citing

from ..serving import handed_over, post
from .test_model_investigations import ALERT, Mill, investigated, serving_with

pytestmark = pytest.mark.usefixtures("processes")


def alert(name, severity):
    return {"alertname": name, "service": name, "env": name, "severity": severity}


async def read_offer(serving, incident):
    return (await Pages(serving.operations, None).page(PageAddress("incident", incident, "now"))).overview.model_offer


async def test_a_low_incident_is_investigated_on_request_or_once_it_is_urgent(tmp_path):
    with model_server(citing("spindle wedged", "resource_leak")) as model:
        async with serving_with(model, Mill(), tmp_path) as serving:
            low = await post(serving, *(alert(name, "info") for name in ("asked", "edited", "worse", "ignored")))
            asked, edited, worse, ignored = low
            for incident in low:
                await handed_over(serving, incident)
            (critical,) = await post(serving, ALERT)
            await investigated(serving, critical)
            for incident in low:
                assert (await load_record(serving.database, incident)).model_investigations == ()
                assert "only on request" in await read_offer(serving, incident)

            await serving.operations.manual.investigate(asked, "Ada", "It keeps coming back.")
            await edit_incident(serving.database, edited, "Ada", EditAsked(severity="high"))
            assert await post(serving, alert("worse", "critical")) == [worse]
            for incident in (asked, edited, worse):
                await investigated(serving, incident)
            assert await read_offer(serving, critical) == await read_offer(serving, edited) == ""
            assert (await load_record(serving.database, ignored)).model_investigations == ()


async def test_an_incident_that_the_reserve_stopped_is_investigated_once_it_is_urgent(tmp_path):
    prices = {"ai_price_input_usd": 1, "ai_price_output_usd": 1, "ai_budget_day_usd": "0.2"}
    with model_server(citing("spindle wedged", "resource_leak")) as model:
        async with serving_with(model, Mill(), tmp_path, **prices) as serving:
            async with serving.database.write() as unit:
                await unit.usage.add(usage(Decimal("0.1"), None).updated({"at": get_utc_now()}))
            (incident,) = await post(serving, ALERT | {"severity": "warning"})
            (refused,) = (await investigated(serving, incident)).model_investigations
            assert "reserved for critical and high incidents" in refused.ended
            assert model.sent == []

            await edit_incident(serving.database, incident, "Ada", EditAsked(severity="critical"))
            assert (await investigated(serving, incident, 2)).model_investigations[-1].suggestions
