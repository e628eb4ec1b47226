"""Masking an alert changes what people read, but not who is paged or which alerts belong together."""

import asyncio
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta

import httpx
import pytest
from pydantic import SecretStr

from incident_commander.core.store.masked_values import PREFIX
from tests.incidents.serving import commander, post
from tests.loopback.receiver import receiving
from tests.running import wait_until
from tests.web.api.acting import ACTING, TOKEN

from .lines import PASSWORD

pytestmark = pytest.mark.usefixtures("processes")

ANA, BEN = "ana@billing.example.com", "ben@shop.example.com"
ROUTES = """
[people.billing]
notify = "{url}/billing"

[people.others]
notify = "{url}/others"

[[routes]]
matchers = ['owner=~".*@billing.example.com"']
notify = "billing"

[[routes]]
notify = "others"
"""


@asynccontextmanager
async def serving_client(home, **settings):
    async with commander(home, operator_token=SecretStr(TOKEN), analysis_processes=1, **settings) as serving:
        transport = httpx.ASGITransport(serving.api)
        async with httpx.AsyncClient(transport=transport, base_url="http://test", headers=ACTING) as client:
            yield serving, client


def labels_of(name, owner, **more):
    return {"alertname": name, "env": name, "severity": "critical", "owner": owner, **more}


async def test_routes_and_silences_match_the_value_that_was_sent(home, tmp_path):
    with receiving() as pager:
        (routes := tmp_path / "routes.toml").write_text(ROUTES.format(url=pager.url.replace("http", "json")))
        async with serving_client(home, notify_file=routes) as (serving, client):
            until = (datetime.now(UTC) + timedelta(hours=1)).isoformat()
            silence = {"matchers": [f'token="{PASSWORD}"'], "ends_at": until, "reason": "a known key"}
            (await client.post("/api/silences", json=silence)).raise_for_status()
            await post(serving, labels_of("Muted", BEN, token=PASSWORD))
            await post(serving, labels_of("Invoices", ANA), labels_of("Basket", BEN, token=PASSWORD + "y"))

            def read_pages():
                return str(pager.posted("/billing")), str(pager.posted("/others"))

            await asyncio.to_thread(wait_until, lambda: "[]" not in read_pages(), 120, "both pages")
            billing, others = read_pages()
    assert ("Invoices" in billing, "Basket" in billing) == (True, False)
    assert ("Basket" in others, "Invoices" in others, "Muted" in others) == (True, False, False)
    assert not any(value in billing + others for value in (ANA, BEN, PASSWORD))


async def test_alerts_that_differ_only_in_a_masked_value_stay_apart_and_can_be_resolved(home):
    async with serving_client(home) as (serving, client):
        of_ana, of_ben = (labels_of("QuotaReached", owner, env="prod") for owner in (ANA, BEN))
        first, second, again = await post(serving, of_ana, of_ben, of_ana)
        assert first == again != second
        await post(serving, of_ana, status="resolved")

        # An Opsgenie sender finds and changes its alert by an alias that is masked.
        alias, key = f"login/{ANA}", {"Authorization": "GenieKey any"}
        created = await client.post("/v2/alerts", json={"message": "Login", "alias": alias}, headers=key)
        created.raise_for_status()
        for action, body in (("tags", {"tags": ["new"]}), ("close", {})):
            path = f"/v2/alerts/{alias}/{action}?identifierType=alias"
            (await client.post(path, json=body, headers=key)).raise_for_status()

        note = {"text": f"I tried password={PASSWORD}, so ask {BEN}"}
        (await client.post(f"/api/incidents/{second}/notes", json=note)).raise_for_status()
        async with serving.database.read() as unit:
            states = [(stored.alert.name, stored.alert.status) for stored in await unit.alerts.recent(10)]
            ledger = str(await unit.ledger.after(0, 10_000))
            encrypted = str(await unit.values.documents(PREFIX, "", 10))
    assert sorted(states) == [("Login", "resolved"), ("QuotaReached", "firing"), ("QuotaReached", "resolved")]
    assert f"I tried password=[hidden], so ask {BEN}" in ledger
    assert "encrypted" in encrypted
    assert ANA not in ledger + encrypted
