from datetime import timedelta

import pytest

from incident_commander.incidents.risks.notices import send_notices
from incident_commander.oncall.routes.documents import build_routes_document, parse_routes_document
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.service import Notifications
from incident_commander.oncall.silences import SilencedAlerts

from .installation import START

HOURS = "Mon-Fri 09:00-17:00 Europe/Berlin"


def routes(**keys):
    channels = {"orders": "json://127.0.0.1/orders", "others": "json://127.0.0.1/others"}
    own = {"services": "orders", "notify": "orders", **keys}
    return parse_routes_document({"channels": channels, "routes": [own, {"notify": "others"}]})


async def queued(site, file, *hours):
    """Return the recipient and the urgency of each message that is queued after a scan at each of the hours."""
    for hour in hours:
        await site.scan(hour)
        await send_notices(site.database, Notifications(site.database, Routing((), file), "https://ic.example/ops"))
    async with site.database.read() as unit:
        waiting = (await unit.outbox.waiting()).values()
    return [(delivery.channel.partition(":")[0], each.urgent) for each in waiting for delivery in each.deliveries]


async def test_the_team_gets_one_summary_by_day_and_no_page(site):
    assert await queued(site, routes(), 0, 5) == []
    assert await queued(site, routes(), 6, 7, 15) == [("orders", False)]


async def test_a_route_pages_once_if_the_limit_comes_before_its_next_working_hours(site):
    file = parse_routes_document(build_routes_document(routes(page_risks_outside=HOURS)))
    assert await queued(site, file, 0, 4) == []
    assert sorted(await queued(site, file, 5, 6, 15)) == [("orders", False), ("orders", True)]


async def test_a_snooze_is_shortened_when_the_forecast_moves_earlier(site):
    (risk,), until = await site.scan(0), START + timedelta(hours=15)
    assert (await site.service.snooze(risk.id, until, "ana")).snoozed_until == until
    site.disks.used["orders"] = lambda hours: (88 + hours).clip(30, 100)
    (sooner,) = await site.scan(1)
    assert site.now < sooner.snoozed_until < sooner.earliest < until


@pytest.mark.parametrize("how", ["snoozed", "dismissed", "silenced"])
async def test_a_risk_that_was_put_aside_notifies_nobody(site, how):
    (risk,), until = await site.scan(0), START + timedelta(hours=8)
    if how == "silenced":
        silence = SilencedAlerts(service="orders").draft().updated({"id": "s", "starts_at": START, "ends_at": until})
        async with site.database.write() as unit:
            await unit.values.put("silences with patterns", {"s": silence.model_dump(mode="json")})
    else:
        await (site.service.snooze(risk.id, until, "ana") if how == "snoozed" else site.service.dismiss(risk.id, "ana"))
    assert await queued(site, routes(page_risks_outside=HOURS), 7) == []
    await site.service.restore(risk.id, "ana")
    assert len(await queued(site, routes(page_risks_outside=HOURS), 9)) == 2


async def test_the_summary_reaches_a_team_whose_warnings_wait_for_working_hours(site):
    document = build_routes_document(routes())
    nights = ["Mon-Thu 17:00-09:00 Europe/Berlin", "Fri 17:00-Mon 09:00 Europe/Berlin"]
    document["routes"].insert(0, {"severities": "medium", "hours": nights, "notify": []})
    assert await queued(site, parse_routes_document(document), 0, 4) == []
    assert await queued(site, parse_routes_document(document), 6, 7) == [("orders", False)]
