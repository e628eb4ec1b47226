"""A whole installation asks in a loopback Slack, and goes on by the button that is pressed there."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from .. import http_client
from ..running import wait_until
from ..web.api.acting import ACTING, TOKEN
from .installation import installation
from .slack import BOT_TOKEN, CHANNEL, SIGNING_SECRET, LoopbackSlack, mention, signed_event, slack, ts_of

SECONDS = 120.0
SCENARIO = {"scenario": "storage_failure", "seed": 1, "approver": "person"}
"""Its certified plan grows a volume, which nothing takes back: a person must agree."""


@pytest.fixture(scope="module")
def theirs() -> Iterator[LoopbackSlack]:
    with slack() as running:
        yield running


@pytest.fixture(scope="module")
def door(theirs: LoopbackSlack, tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    settings = {
        "IC_SLACK_BOT_TOKEN": BOT_TOKEN,
        "IC_SLACK_CHANNEL": CHANNEL,
        "IC_SLACK_API_URL": f"{theirs.url}/api",
        "IC_SLACK_SIGNING_SECRET": SIGNING_SECRET.get_secret_value(),
        "IC_SLACK_APPROVERS": '["U012ABCDE", "U9"]',
        "IC_OPERATOR_TOKEN": TOKEN,
        "IC_PUBLIC_URL": "https://commander.example",
    }
    folder: Path = tmp_path_factory.mktemp("slack")
    with installation(folder / "installation", "http://127.0.0.1:9", **settings) as door:
        yield door


def ended(door: str, run: str) -> dict[str, str]:
    """The incident of a practice run, once it has ended."""

    def found() -> dict[str, str] | None:
        incidents: list[dict[str, str]] = http_client.get(f"{door}/api/incidents?practice_run={run}").json()[
            "incidents"
        ]
        over = [each for each in incidents if each["status"] in ("resolved", "escalated", "closed")]
        return over[0] if over and len(over) == len(incidents) else None

    return wait_until(found, SECONDS, f"the end of {run}")


@pytest.mark.parametrize(
    ("pressed", "answer"), [("approve", "approved"), pytest.param("deny", "denied", marks=pytest.mark.full)]
)
def test_an_incident_goes_on_by_the_button_that_is_pressed_in_slack(
    door: str, theirs: LoopbackSlack, pressed: str, answer: str
) -> None:
    posted = len(theirs.messages)
    started = http_client.post(f"{door}/api/incidents/demo", json=SCENARIO, headers=ACTING)
    run = started.raise_for_status().json()["run_id"]
    wait_until(lambda: len(theirs.messages) > posted, SECONDS, "a question in Slack")
    message = theirs.messages[-1]
    assert "Demo, simulated: approval requested: Grow the storage of core-db" in str(message["text"])
    assert "https://commander.example/ops/incidents/inc-" in str(message)

    request = theirs.press(message, pressed, "as agreed this morning")
    heard = http_client.post(f"{door}/api/slack/actions", content=request.content, headers=request.headers)
    assert heard.json()["answered"] is True, heard.text
    incident = ended(door, run)
    events = http_client.get(f"{door}/api/incidents/{incident['id']}/timeline").json()["events"]
    (given,) = [event["payload"] for event in events if event["kind"] == "approval.answered"]
    assert (given["answer"], given["by"]) == (answer, "grace (Slack U012ABCDE)")
    assert given["reason"] == "as agreed this morning"
    assert any(event["kind"] == "action.received" for event in events) is (answer == "approved")
    wait_until(lambda: "by grace" in str(theirs.replies[-1:]), SECONDS, "the outcome in Slack")
    assert len(theirs.messages) == posted + 1

    late = theirs.press(
        message, "deny" if pressed == "approve" else "approve", "changed my mind", user="U9", name="eve"
    )
    heard = http_client.post(f"{door}/api/slack/actions", content=late.content, headers=late.headers)
    assert heard.json()["answered"] is False
    assert f"{answer} by grace" in heard.json()["outcome"]

    asked = signed_event(mention("is core-db ok?", f"9.{posted}", ts_of(posted)))
    assert http_client.post(f"{door}/api/slack/events", content=asked.content, headers=asked.headers).json()["queued"]
    wait_until(lambda: len(theirs.messages) > posted + 1, SECONDS, "the answer in the thread")
    assert theirs.messages[-1]["thread_ts"] == ts_of(posted)
    assert "The root cause was in core-db: a disk volume of core-db is full or filling up." in str(theirs.messages[-1])
