"""A resource is one risk, however many series report it, and everybody who was notified of a series still is."""

from dataclasses import replace
from datetime import timedelta

from .installation import START, filling
from .test_notices import HOURS, queued, routes


def share(site, *services, is_shared=True):
    """Let each service report the same disk."""
    site.disks.used = dict.fromkeys(services, filling)
    read = type(site.disks).capacities_of

    async def mounts(locators, window):
        identity = (("device", "nas"),) if is_shared else ()
        return tuple(replace(each, identity=identity) for each in await read(site.disks, locators, window))

    site.disks.capacities_of = mounts


async def test_a_shared_disk_is_listed_once_for_each_reader_and_scored_once(site):
    share(site, "orders", "billing", "wiki")
    (risk,) = await site.scan(0, 0.5, 1)
    assert risk.evidence.endswith("It affects billing, orders and wiki.")
    for service in site.disks.used:
        assert [each.service for each in (await site.service.list_risks(service.__eq__))[0]] == [service]
    await site.scan(21)
    assert await site.score() == {"unattended": 1, "came_true": 1}


async def test_each_route_is_paged_once_for_a_shared_disk(site):
    share(site, "orders", "orders-api", "wiki")
    await site.scan(0, 0.5, 1)
    sent = await queued(site, routes(services="orders*", page_risks_outside=HOURS), 6, 7)
    assert sorted(sent) == [("orders", False), ("orders", True), ("others", False)]


async def test_a_snooze_holds_for_the_whole_resource(site):
    share(site, "orders", "wiki")
    (risk,) = await site.scan(0, 0.5)
    await site.service.snooze(risk.id, START + timedelta(hours=8), "ana")
    assert await queued(site, routes(), 6) == []
    await site.service.restore(risk.id, "ana")
    assert len(await queued(site, routes(), 7)) == 2


async def test_risks_that_were_stored_apart_keep_their_snoozes_and_are_not_found_again(site):
    share(site, "orders", "wiki", is_shared=False)
    (wiki,) = (each for each in await site.scan(0, 0.5) if each.service == "wiki")
    await site.service.snooze(wiki.id, START + timedelta(hours=8), "ana")
    share(site, "orders", "wiki")
    assert await queued(site, routes(), 6) == [("orders", False)]
    assert [each.service for each in await site.scan(7)] == ["orders"]
    assert len(await site.events("risk.found")) == 2


async def test_a_risk_keeps_its_snooze_when_its_service_is_renamed(site):
    (risk,) = await site.scan(0)
    await site.service.snooze(risk.id, START + timedelta(hours=8), "ana")
    read = site.disks.capacities_of

    async def renamed(locators, window):
        return tuple(
            replace(each, series=replace(each.series, service="shop")) for each in await read(locators, window)
        )

    site.disks.capacities_of = renamed
    (later,) = await site.scan(1)
    assert (later.id, later.service, later.is_set_aside(site.now)) == (risk.id, "shop", True)
