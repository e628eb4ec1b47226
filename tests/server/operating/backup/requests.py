"""Requests to a server in this process, as an admin."""

import httpx

from .conftest import TOKEN

ALERT = {"alerts": [{"status": "firing", "labels": {"alertname": "DiskFull", "severity": "critical"}}]}


async def send(serving, method, path, body=None):
    headers = {"Authorization": f"Bearer {TOKEN}", "Incident-Commander-Operator": "Ada"}
    async with httpx.AsyncClient(transport=httpx.ASGITransport(serving.api), base_url="http://localhost") as client:
        return await client.request(method, path, json=body, headers=headers)


async def send_alert(serving):
    return await send(serving, "POST", "/api/alerts/alertmanager", ALERT)


async def read_health(serving):
    return {row["name"]: row for row in (await send(serving, "GET", "/health")).json()["dependencies"]}
