"""The API over a real store and intake, with a client: what the tests of its routes begin with."""

from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

import httpx
from fastapi import FastAPI

from incident_commander.alerts import Intake
from incident_commander.core.access import Authenticator
from incident_commander.core.access.identity import Identity
from incident_commander.core.base import IncidentId, JsonObject
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.incidents.people.permission import Permission
from incident_commander.web.api import ApiServices, SlackApp, build_api
from tests.alerts.worlds import Worlds

from .acting import authenticator
from .operations import MockedOperations


@dataclass
class Served:
    """The API with a client, and what stands behind it."""

    client: httpx.AsyncClient
    database: Database
    operations: MockedOperations
    app: FastAPI
    folder: Path


def on_trusted_network(database: Database, access: Authenticator | None = None) -> Permission:
    """Return the permissions of an installation in which alerts need no secret, and reading needs no sign-in."""
    return Permission(
        Identity(
            Settings.model_construct(alert_access="anybody", anonymous="viewer"), database, access or authenticator()
        )
    )


def api_over(
    database: Database,
    operations: MockedOperations,
    access: Authenticator | None = None,
    slack: SlackApp | None = None,
) -> FastAPI:
    async def opened_incident(_: IncidentId) -> None:
        return None

    access = access or authenticator()
    return build_api(
        ApiServices(
            Intake(database, Worlds(), opened_incident),
            database,
            operations,
            access,
            slack=slack,
            permission=on_trusted_network(database, access),
        )
    )


def client_of(app: FastAPI) -> httpx.AsyncClient:
    return httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://test")


def webhook(*labels: JsonObject, status: str = "firing") -> JsonObject:
    begun = (datetime.now(UTC) - timedelta(minutes=1)).isoformat()
    return {
        "version": "4",
        "alerts": [{"status": status, "labels": one, "annotations": {}, "startsAt": begun} for one in labels],
    }


CHECKOUT: JsonObject = {"alertname": "HighErrorRate", "service": "checkout", "severity": "critical"}


def assert_refused(answer: httpx.Response, status: int, field_name: str) -> dict[str, str]:
    assert answer.status_code == status, answer.text
    error: dict[str, str] = answer.json()["error"]
    assert set(error) == {"field", "value", "problem", "remedy"}
    assert error["field"] == field_name
    assert error["problem"]
    assert error["remedy"]
    return error
