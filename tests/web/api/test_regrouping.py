"""Changes to the grouping over HTTP, in the operator's name."""

from tests.alerts.intake_bench import Labels

from .acting import ACTING
from .served import Served, assert_refused, webhook


async def sent(served: Served, *alerts: Labels) -> list[tuple[str, str]]:
    """Post alerts; returns the incident and the fingerprint of each."""
    answer = await served.client.post("/api/alerts/alertmanager", json=webhook(*({**labels} for labels in alerts)))
    return [(outcome["incident_id"], outcome["fingerprint"]) for outcome in answer.json()["outcomes"]]


async def test_incidents_are_merged_and_split_and_alerts_moved_by_an_operator(served: Served) -> None:
    (seats, errors), (archive, tape) = await sent(
        served, {"alertname": "ManyErrors", "service": "seats"}, {"alertname": "TapeFull", "service": "archive"}
    )
    answer = await served.client.post(
        f"/api/incidents/{seats}/merge", json={"incident_id": archive, "reason": "one cause"}, headers=ACTING
    )
    assert (answer.status_code, answer.json()["services"]) == (200, ["seats", "archive"])
    answer = await served.client.post(
        f"/api/incidents/{seats}/split", json={"alerts": [tape], "reason": "two causes"}, headers=ACTING
    )
    assert (answer.status_code, answer.json()["services"]) == (200, ["archive"])
    answer = await served.client.post(
        f"/api/incidents/{seats}/alerts/{errors}/move",
        json={"to": answer.json()["id"], "reason": "one after all"},
        headers=ACTING,
    )
    assert (answer.status_code, answer.json()["services"]) == (200, ["archive", "seats"])


async def test_regrouping_needs_an_operator_and_a_reason_and_says_what_is_impossible(served: Served) -> None:
    ((incident, _),) = await sent(served, {"alertname": "ManyErrors", "service": "seats"})
    path, body = f"/api/incidents/{incident}/merge", {"incident_id": incident, "reason": "x"}
    assert (await served.client.post(path, json=body)).status_code == 401
    assert_refused(await served.client.post(path, json={"incident_id": "a"}, headers=ACTING), 422, "reason")
    assert_refused(await served.client.post(path, json=body, headers=ACTING), 409, "incident_id")
    unknown = {**body, "incident_id": "inc-none"}
    assert_refused(await served.client.post(path, json=unknown, headers=ACTING), 404, "incident_id")
