"""Which environments are read from Datadog."""

import re
from datetime import UTC, datetime, timedelta

import pytest

from incident_commander.core.telemetry import Window
from incident_commander.telemetry.datadog import DatadogAt, DatadogSource


async def read_filters(server, organisation, env):
    """Return the scopes of an incident's and a scan's metric queries, and what precedes the words of a log search."""
    organisation.metrics["max:system.disk.in_use"] = []
    source, now = DatadogSource(DatadogAt("key", "app", url=server.url, env=env)), datetime.now(UTC)
    window, bodies, answer = Window(start=now - timedelta(minutes=30), end=now), [], server.answer
    server.answer = lambda request: bodies.append(request.body) or answer(request)
    await source.metrics(window)
    await source.capacities_of(("system.disk.in_use",), window)
    await source.logs(window)
    await source.close()
    return set(re.findall(r"in_use\{([^}]*)\}", str(bodies))), bodies[-1]["filter"]["query"].partition("(status:")[0]


async def test_by_default_only_the_stages_other_than_production_are_left_out(server, organisation):
    (scope,), logs = await read_filters(server, organisation, "")
    left_out = {tag.removeprefix("!env:") for tag in scope.split(",")}
    assert {"staging", "dev", "qa", "sandbox"} <= left_out
    assert left_out.isdisjoint({"prod", "production", "live"})
    assert set(re.fullmatch(r"-env:\((.*)\) ", logs)[1].split(" OR ")) == left_out


@pytest.mark.parametrize(("env", "scope", "logs"), [("staging", "env:staging", 'env:"staging" '), ("*", "*", "")])
async def test_the_setting_selects_one_environment_or_all(server, organisation, env, scope, logs):
    assert await read_filters(server, organisation, env) == ({scope}, logs)
