"""The webhooks that sender files describe, from the request to the incident."""

from pathlib import Path

from incident_commander.alerts import Intake
from incident_commander.web.api import ApiServices, build_api
from tests.alerts.test_sender_files import PROBE, PROBES, example, loaded
from tests.alerts.worlds import Worlds
from tests.web.api.served import on_trusted_network

from ..acting import authenticator
from ..served import Served, client_of
from .test_generic import ROUTE, became, post


async def test_an_azure_alert_that_a_released_version_stored_is_still_resolved(served: Served) -> None:
    alert_id = example("azure-monitor")["data"]["essentials"]["alertId"]
    assert await became(await post(served, {"source": "azure", "id": alert_id, "name": "CPU is busy"})) == ["opened"]
    assert await became(await post(served, example("azure-monitor", 1))) == ["resolved"]


async def test_sentry_opens_an_alert_only_by_a_rule_and_archiving_ends_it(served: Served) -> None:
    triggered, created, archived = (example("sentry-issues", number) for number in (0, 2, 5))
    assert [await became(await post(served, body)) for body in (created, triggered, archived)] == [
        [], ["opened"], ["resolved"],
    ]  # fmt: skip


async def test_services_that_log_to_one_azure_workspace_have_separate_incidents(served: Served) -> None:
    one, other = example("azure-monitor", 3), example("azure-monitor", 3)
    other["data"]["essentials"]["alertRule"] = "Slow queries"
    other["data"]["alertContext"]["condition"]["allOf"][0]["dimensions"][0]["value"] = "lifts"
    assert [await became(await post(served, body)) for body in (one, other)] == [["opened"], ["opened"]]


async def test_the_endpoint_reads_the_installations_own_files(served: Served, tmp_path: Path) -> None:
    async def opened(_: str) -> None:
        return None

    intake, own = Intake(served.database, Worlds(), opened), (loaded(tmp_path, PROBES),)
    services = ApiServices(
        intake,
        served.database,
        served.operations,
        authenticator(),
        senders=own,
        permission=on_trusted_network(served.database),
    )
    async with client_of(build_api(services)) as client:
        assert await became(await client.post(ROUTE, json=PROBE)) == ["opened"]
        assert await became(await client.post(ROUTE, json={**PROBE, "state": "green"})) == ["resolved"]
