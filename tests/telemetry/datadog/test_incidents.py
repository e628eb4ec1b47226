"""An incident is diagnosed and verified, and a model's tools are answered, from the data of its own environment."""

import re
from contextlib import suppress
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from unittest.mock import AsyncMock, Mock

import pytest
from pydantic import SecretStr

from incident_commander.core.fixes.plan import Check
from incident_commander.core.record import IncidentRecord
from incident_commander.core.telemetry import Window
from incident_commander.fixes.policy.policy import DenyAll
from incident_commander.incidents.backtest.past import Past, PastClock, Patience
from incident_commander.incidents.fixing.check_data import read_check_data
from incident_commander.incidents.model.tools import build_incident_tools
from incident_commander.incidents.stage_context import open_context
from incident_commander.llm.investigation.tools import ToolError
from incident_commander.telemetry.datadog import DatadogAt, DatadogSource
from incident_commander.telemetry.merging import PlacedMetrics
from incident_commander.telemetry.sources import Sources
from tests.core.store.databases import Home, incident, opened, url_of
from tests.fixes.agents.shop import BROKE, Shop
from tests.incidents.serving import commander, handed_over, post
from tests.llm.incident import SEEN

from .organisation import Reported, event

STAGING = (
    "env IN (staging,stage,stg,preprod,preproduction,uat,acceptance,acc)",
    'env:("staging" OR "stage" OR "stg" OR "preprod" OR "preproduction" OR "uat" OR "acceptance" OR "acc") ',
)
PROD_EU = ("env IN (prod-eu,production,prod,prd,live)", 'env:("prod-eu" OR "production" OR "prod" OR "prd" OR "live") ')


class Asked:
    """The filters of the queries that Datadog has received."""

    def __init__(self, server) -> None:
        self.scopes, self.searches, self._answer = set(), set(), server.answer
        server.answer = self._note

    def _note(self, request):
        self.scopes.update(re.findall(r"system\.cpu\.idle\{([^}]*)\}", str(request.body)))
        if "logs" in request.path:
            self.searches.add(request.body["filter"]["query"].partition("(status:")[0])
        return self._answer(request)


@pytest.fixture
def asked(server, organisation):
    organisation.metrics["avg:system.cpu.idle"] = [Reported(("host:i-1",), 90.0)]
    organisation.events = [event("it failed")]
    return Asked(server)


@pytest.fixture
def setting():
    return ""


@pytest.fixture
async def sources(server, setting):
    source = DatadogSource(DatadogAt("key", "app", url=server.url, env=setting))
    yield Sources(every=(source,), metrics=(source,), logs=(source,))
    await source.close()


def incident_in(name):
    return incident(scope={"environment": name} if name else {"cluster": "blue"}, began_at=datetime.now(UTC))


def last_hour():
    return Window(start=datetime.now(UTC) - timedelta(hours=1), end=datetime.now(UTC))


async def read(environment):
    return await environment.metrics.metrics(last_hour()), await environment.logs.logs(last_hour())


@pytest.mark.parametrize(
    ("setting", "name", "filters"),
    [
        ("", "staging", STAGING),
        ("", "prod-eu", PROD_EU),
        ("", "blue", ("env:blue", 'env:"blue" ')),
        ("", 'a b},*"', ("env:a_b", 'env:"a_b" ')),
        ("", "*", ("env:_", 'env:"_" ')),
        ("prod", "staging", ("env:prod", 'env:"prod" ')),
        ("*", "staging", ("*", "")),
    ],
)
async def test_the_incident_chooses_the_environment_unless_the_setting_does(sources, asked, name, filters):
    metrics, logs = await read(sources.live(DenyAll()).narrow_to(incident_in(name)))
    assert (len(metrics), len(logs)) == (1, 1)
    assert (*asked.scopes, *asked.searches) == filters


@pytest.mark.parametrize("name", ["production", ""])
async def test_production_does_not_get_the_cached_data_of_staging(sources, asked, name):
    live = sources.live(DenyAll())
    await read(live.narrow_to(incident_in("staging")))
    await read(live.narrow_to(incident_in(name)))
    (scope,), (search,) = asked.scopes - {STAGING[0]}, asked.searches - {STAGING[1]}
    assert (scope.startswith("!env:staging,"), search.startswith("-env:(staging OR")) == (True, True)


async def test_the_other_aws_accounts_are_still_skipped(sources, asked):
    own, other = (Mock(spec=["account", "metrics"], account=key, metrics=AsyncMock(return_value=())) for key in "12")
    in_aws = PlacedMetrics([("first", own), ("second", other)])
    live = replace(sources, aws=(own, other), metrics=(*sources.metrics, in_aws)).live(DenyAll())
    staging = live.narrow_to(incident_in("staging"))
    await read(staging.with_accounts(staging, frozenset("1")))
    assert (own.metrics.called, other.metrics.called, asked.scopes) == (True, False, {STAGING[0]})


async def test_the_checks_of_a_fix_read_the_environment_of_the_incident(sources, asked, tmp_path):
    async def get_live(_run):
        return sources.live(DenyAll())

    async with opened(tmp_path) as database:
        record = IncidentRecord(incident_in("staging"), ())
        async with database.write() as unit:
            await unit.incidents.add(record.incident)
        context = await open_context(database, Mock(environment=get_live), record, "verify")
        check = Check(service="i-1", metric="cpu", direction="below", threshold=50, deadline_seconds=60)
        await read_check_data(context, [check], datetime.now(UTC))
    assert asked.scopes == {STAGING[0]}


async def test_the_tools_of_a_model_read_the_environment_of_the_incident(sources, asked):
    case = replace(Shop().case(), observations=SEEN, incident=incident_in("staging"))
    for tool in build_incident_tools(case, sources.live(DenyAll()), BROKE):
        if tool.name in ("list_metrics", "search_logs"):
            with suppress(ToolError):  # It finds nothing at that time.
                await tool.run({"component": "search", "minutes": 360})
    assert (*asked.scopes, *asked.searches) == STAGING


async def test_a_backtest_reads_the_environment_of_the_incident_up_to_its_own_time(sources, asked):
    clock = PastClock(datetime.now(UTC) - timedelta(minutes=30))
    past = await Past(sources.live(DenyAll()), clock, Patience(pause_seconds=0)).environment()
    (series,), logs = await read(past.narrow_to(incident_in("staging")))
    assert (series.timestamps.max() <= clock.moment.timestamp(), logs) == (True, ())
    assert (*asked.scopes, *asked.searches) == STAGING


@pytest.mark.usefixtures("processes")
async def test_an_alert_from_staging_is_diagnosed_without_the_data_of_production(server, asked, tmp_path):
    keys = {"datadog_api_key": SecretStr("key"), "datadog_app_key": SecretStr("app"), "datadog_url": server.url}
    async with commander(Home(url_of(tmp_path / "app.db"), tmp_path / "key"), **keys) as serving:
        (key,) = await post(serving, {"alertname": "Slow", "service": "checkout", "env": "stg", "severity": "critical"})
        record = await handed_over(serving, key)
    assert record.incident.environment == "staging"
    assert STAGING[0] in asked.scopes  # The server's health check reads production's metrics, and searches for `*`.
    assert asked.searches - {"*"} == {STAGING[1]}
