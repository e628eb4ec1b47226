"""Recordings with the AI services on /transparency: every badge says where its service really was."""

import os
import subprocess
import sys
from collections.abc import Iterator

import pytest
from playwright.sync_api import expect

from incident_commander.demo.replay.recording import Recording, load_recording
from tests.e2e.conftest import Server, Viewer
from tests.loopback.account.stand_in_recordings import FEATURED, INVESTIGATED, RUNS, SCRIPTED
from tests.loopback.aws.ai.test_practice_with_services import SCENARIO, SEED
from tests.loopback.aws.all_services import all_services, settings_of
from tests.web.ui.recorded import FILES

pytestmark = [pytest.mark.e2e, pytest.mark.loopback]
NAME = f"{SCENARIO}-{SEED}"


@pytest.fixture(scope="module")
def recorded(server: Server, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Recording]:
    """One recording with every service on loopback, and the session's server showing it; as it was at the end."""
    folder = tmp_path_factory.mktemp("recorded")
    command = [sys.executable, "-m", "incident_commander", "record-scenarios", "--with", "aws"]
    with all_services() as front:
        subprocess.run(
            [*command, "--only", SCENARIO, "--seed", str(SEED), "--folder", str(folder)],
            env={**os.environ, **settings_of(front)},
            check=True,
            timeout=240,
        )
    server.stop()
    server.start(IC_RECORDINGS_DIR=str(folder))
    yield load_recording(folder / f"{NAME}.json")
    server.stop()
    server.start()


def test_shipped_recordings_are_local_or_say_who_really_answered(server: Server, viewer: Viewer) -> None:
    page = viewer.open("/transparency")
    for file in FILES:
        page.goto(f"{server.url}/transparency?recording={file.stem}&tab=services")
        if file.stem in RUNS:
            expect(page.locator("#requests")).to_contain_text("No real service answered.")
            expect(page.locator("#requests [data-by=Nova]")).to_have_count(3)
            expect(page.locator("body")).not_to_contain_text(SCRIPTED)
            if file.stem in INVESTIGATED:
                expect(page.locator("#investigated-by")).to_contain_text("through an OpenAI-compatible endpoint")
                expect(page.locator("#model-trace")).to_contain_text("The model reached a conclusion.")
            page.locator("#calls summary").click()
            expect(page.locator("#calls").get_by_text("stand-in, not AWS")).to_have_count(1)
            expect(page.locator("#calls li").first).to_be_visible()
            badges = page.locator(".tab .provenance")
            others = badges.filter(has_not_text="stand-in, not AWS")
            expect(others.filter(has_not_text="OpenAI-compatible endpoint")).to_have_count(0)
        elif file.stem in FEATURED:
            expect(page.locator("#service-steps").get_by_text("Local, not AWS")).to_have_count(7)
        else:
            expect(page.locator(".tab[data-tab=services]")).to_contain_text("No AI service was used in this run")
    assert viewer.errors == []


@pytest.mark.parametrize("width", [1440, 390])
@pytest.mark.full
def test_every_badge_says_loopback_and_no_call_shows_a_scripted_answer(
    viewer: Viewer, recorded: Recording, width: int
) -> None:
    assert recorded.record is not None
    ai_answers = recorded.record.ai_answers
    page = viewer.open(f"/transparency?recording={NAME}&tab=services", width=width)
    calls = page.locator("#calls li")
    expect(calls).to_have_count(len(recorded.record.ai_usage))
    sources = page.locator(".tab .provenance-source").all_text_contents()
    assert set(sources) == {"loopback"}
    for usage in ai_answers.usage:
        expect(page.locator("#calls")).not_to_contain_text(usage.request_id.split(" ")[0])
    again = sum(usage.cached for usage in ai_answers.usage)
    assert again > 0
    expect(calls.filter(has_text="from the cache")).to_have_count(again)
    assert ai_answers.draft is not None
    expect(page.locator("body")).not_to_contain_text(ai_answers.draft.text)
    assert page.evaluate("document.documentElement.scrollWidth") <= width
    page.locator(".tabs").get_by_role("link", name="Reasoning").click()
    expect(page.locator("#made")).to_contain_text("with no real answers")
    asked = {each.service for each in recorded.record.ai_usage if each.service}
    expect(page.locator("#made [data-service]").filter(has_text="stand-in, not AWS")).to_have_count(len(asked))
    expect(page.locator("#contributions [data-state=recorded]")).to_have_count(0)
    assert viewer.errors == []


@pytest.mark.full
def test_a_stand_ins_draft_is_left_out_of_the_messages(viewer: Viewer, recorded: Recording) -> None:
    page = viewer.open(f"/transparency?recording={NAME}&tab=communication")
    expect(page.locator("#messages")).to_contain_text("This fix worked")
    expect(page.locator("#messages")).not_to_contain_text("Drafted by")
    assert viewer.errors == []
