"""A person has a conversation about an incident, with a scripted model behind an OpenAI-compatible endpoint."""

import threading
from datetime import UTC, datetime

import pytest
from playwright.sync_api import expect

from tests.e2e.operators import press, sign_in
from tests.llm.model_server import model_server
from tests.llm.scripted import undecided
from tests.web.views.asking import statements

pytestmark = [pytest.mark.e2e, pytest.mark.full]
ALERT = "The alert PostgresDown on orders-db is firing"
FIRST, LAST = (
    "orders-db is <b>down</b>, and its alert is still firing.",
    "Nothing shows WHY it stopped, because no metrics are connected.",
)


def script(sent):
    if not sent.lines("question"):
        return undecided()
    return statements(
        (FIRST, ALERT), ("The disk is full.", "FATAL no space left on device"), (LAST, "No metrics are connected")
    )


@pytest.fixture
def model(server, tmp_path):
    server.stop()
    with model_server(script) as served:
        server.start(**served.variables, IC_DATA_DIR=str(tmp_path))
        yield served
        server.stop()
    server.start()


def ask(page, question):
    page.get_by_label("Question").fill(question)
    press(page, "Ask")


def test_an_answer_streams_is_remembered_and_can_be_cleared(model, server, viewer, axe):
    labels = {"alertname": "PostgresDown", "service": "orders-db", "severity": "critical"}
    (outcome,) = server.post("/api/v2/alerts", [{"labels": labels, "startsAt": datetime.now(UTC).isoformat()}]).json()[
        "outcomes"
    ]
    path = f"/ops/incidents/{outcome['incident_id']}"
    page = viewer.open(path)
    panel = page.locator("#ask")
    expect(page.locator("#obstacle")).to_contain_text("No metrics were connected")
    ask(page, "Is the database ok?")
    expect(panel).to_contain_text("orders-db has 1 firing alert.")
    assert not any(each.lines("question") for each in model.sent)

    seen, written = threading.Event(), []

    def hold(chunk):
        calls = [call for choice in chunk["choices"] for call in choice["delta"].get("tool_calls", ())]
        written.extend(call["function"]["arguments"] for call in calls)
        if "WHY" in "".join(written):
            seen.wait(60)

    model.after_chunk = hold
    sign_in(page)
    expect(panel).not_to_contain_text("Is the database ok?")
    ask(page, "Why is the database down?")
    expect(panel).to_contain_text(FIRST)
    expect(panel).to_contain_text("The model is working")
    expect(panel).not_to_contain_text("Nothing shows")
    seen.set()
    expect(panel).to_contain_text("1 statement by the model was removed")
    expect(panel).to_contain_text(LAST)
    expect(panel).not_to_contain_text("The disk is full")
    ask(page, "What should I do?")
    expect(panel.get_by_text("1 statement by the model was removed")).to_have_count(2)
    page.reload()
    expect(panel.locator(".asked")).to_have_text(["Why is the database down?", "What should I do?"])

    phone = viewer.open(path, width=390)
    sign_in(phone)
    expect(phone.locator("#ask .asked")).to_have_count(2)
    for shown in (page, phone):
        assert shown.evaluate("document.documentElement.scrollWidth <= document.documentElement.clientWidth")
    assert axe(page) == []
    press(page, "Clear the conversation")
    expect(panel.locator(".asked")).to_have_count(0)
    phone.reload()
    expect(phone.locator("[data-ready]")).to_be_attached()
    expect(phone.locator("#ask .asked")).to_have_count(0)
    assert viewer.errors == []
