"""/demo as an executive meets it: a run of one's own, its figures, the player, the assumptions."""

import json
import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil  # type: ignore[import-untyped]
import pytest
from playwright.sync_api import Page, expect

from incident_commander.core.texts.wording import format_duration
from incident_commander.demo.replay.run_report import RunReport
from tests.e2e.conftest import Server, Viewer
from tests.e2e.test_less_to_read import COUNT_WORDS, MOST_WORDS
from tests.running import REPOSITORY, wait_until

pytestmark = pytest.mark.e2e

COMMAND = Path(sys.executable).parent / "incident-commander"
SCENARIO, SEED = "memory_leak", 4
"""One run serves most tests: the server remembers the last ones."""
RUN_MS = 300_000
"""How long to wait for a run: several times what one takes on a busy machine."""
REST_SECONDS = 180.0
WIDTHS = (390, 768, 1440, 2560)


def test_the_first_screen_tells_the_whole_story_in_few_words(viewer: Viewer) -> None:
    page = viewer.open("/demo")
    expect(page.locator("#player-status")).to_have_text("Finished.")
    expect(page.locator("#saved")).to_have_text(re.compile(r"^\$[\d,]+$"))
    expect(page.locator("#saved-for")).to_contain_text("mid-size company with an assumed revenue")
    expect(page.locator("#standing")).to_contain_text(re.compile(r"Of \d+ .*cases"))
    expect(page.locator("#result")).to_contain_text(page.locator("#mttr-ours").text_content())
    expect(page.locator("main .primary")).to_have_count(1)
    for width, height in ((390, 844), (1440, 900)):
        page.set_viewport_size({"width": width, "height": height})
        for part in ("h1", "#saved", "#play", "#agents-at-work", "#running-human", ".demo-curves .chart-plot"):
            expect(page.locator(part)).to_be_in_viewport(ratio=0.9)
        assert page.evaluate(COUNT_WORDS) <= MOST_WORDS
    expect(page.locator("#agents-at-work")).to_contain_text(
        re.compile(r"Likely: .*\d of 5 agents agree.*Action applied.*Resolved", re.DOTALL), use_inner_text=True
    )
    expect(page.locator("#agents-at-work")).not_to_contain_text("%")
    before = page.locator("#saved").inner_text()
    page.get_by_role("button", name="Large").click()
    expect(page.locator("#saved-for")).to_contain_text("large company")
    expect(page.locator("#saved")).not_to_have_text(before)
    expect(page.get_by_label("Your revenue per hour")).to_have_value("250000")
    page.evaluate("document.querySelectorAll('.demo details').forEach((each) => (each.open = true))")
    for width in WIDTHS:
        page.set_viewport_size({"width": width, "height": 800})
        assert page.evaluate("document.documentElement.scrollWidth") <= width
    assert viewer.errors == []


@pytest.mark.full
def test_a_run_ends_with_the_figures_of_its_report(viewer: Viewer) -> None:
    command = [COMMAND, "scenario", "run", SCENARIO, "--seed", str(SEED), "--json"]
    with ThreadPoolExecutor() as pool:  # the command and the page compute the case at the same time
        printed = pool.submit(subprocess.check_output, command, cwd=REPOSITORY, timeout=400)
        page = viewer.open("/demo")
        run(page)
    report = RunReport.model_validate({"run_id": "", **json.loads(printed.result())})
    assert report.clock.mttd_seconds is not None
    assert report.clock.mttr_seconds is not None
    assert report.clock.baseline_mttr_seconds is not None
    expect(page.locator("#mttd-ours")).to_have_text(format_duration(report.clock.mttd_seconds))
    expect(page.locator("#mttr-ours")).to_have_text(format_duration(report.clock.mttr_seconds))
    expect(page.locator("#mttr-human")).to_have_text(format_duration(report.clock.baseline_mttr_seconds))
    expect(page.locator("#demo-predictions li")).to_have_count(report.predictions.hits + report.predictions.misses)
    expect(page.locator("#ending")).to_contain_text("The actual root cause")
    assert viewer.errors == []


def test_every_figure_says_where_it_comes_from(viewer: Viewer) -> None:
    page = viewer.open("/demo")
    expect(page.locator("#saved")).to_be_visible()
    expect(page.locator("#comparison")).to_contain_text("All figures are simulated")
    expect(page.locator(".demo-headline .provenance[data-kind=assumed]")).to_be_visible()


def test_a_run_is_its_viewers_own(viewer: Viewer, server: Server) -> None:
    other, ops = viewer.open("/demo"), viewer.open("/ops/insights?tab=results")
    expect(other.locator("#saved")).to_be_visible()
    before = other.locator(".demo-eyebrow").inner_text()
    incidents = at_rest(server)
    expect(ops.locator("#figures")).to_contain_text("Real incidents")
    figures = ops.locator("main").inner_text()
    mine = viewer.open("/demo")
    run(mine)
    expect(mine.locator(".demo-eyebrow")).to_contain_text(f"case {SEED}")
    assert other.locator(".demo-eyebrow").inner_text() == before
    assert at_rest(server) == incidents
    assert ops.locator("main").inner_text() == figures
    assert viewer.errors == []


def test_a_linked_run_starts_by_itself_and_nothing_moves_while_it_plays(viewer: Viewer) -> None:
    page = viewer.open("/demo?at=0")
    clock, slider, reached = page.locator("#clock"), page.get_by_role("slider"), page.locator("[data-reached=true]")
    expect(page.locator("#player-status")).to_have_text("Paused at 0 s.")
    expect(reached).to_have_count(0)
    layout = page.locator("#agents-at-work li[data-step]").last.bounding_box()
    slider.fill("59")
    expect(reached).to_have_count(5)
    expect(page).to_have_url(re.compile(r"at=[1-9]\d+$"))
    assert page.locator("#agents-at-work li[data-step]").last.bounding_box() == layout
    page.get_by_role("button", name="Play", exact=True).click()
    expect(page.locator("#player-status")).to_have_text("Finished.")
    page.emulate_media(reduced_motion="no-preference")
    page.goto(page.url.partition("?")[0] + "?scenario=memory_leak&case=3")
    expect(page.locator("#player-status")).to_have_text("Playing.")
    expect(clock).not_to_have_text("0 s")
    page.get_by_role("button", name="Pause").click()
    expect(page.locator("#player-status")).to_contain_text("Paused")
    assert viewer.errors == []


def test_what_is_typed_stays_while_the_server_is_slow_to_answer(viewer: Viewer) -> None:
    page = viewer.open("/demo", late_ms=700)
    expect(page.locator("#saved")).to_be_visible()
    page.locator("#demo-scenario").select_option("api_overload")
    field = page.get_by_label("Case number")
    field.fill("")
    field.press_sequentially("1618033", delay=30)
    expect(page.locator(".demo-eyebrow")).to_contain_text("API overload")
    expect(field).to_have_value("1618033")
    page.get_by_role("button", name="Run", exact=True).click()
    expect(page.locator("#demo-progress h2")).to_have_text("Running API overload, case 1618033")
    page.get_by_role("button", name="Stop this run").click()
    expect(page.get_by_role("button", name="Run", exact=True)).to_be_enabled()


def test_a_seed_that_is_none_is_refused_with_a_reason(viewer: Viewer) -> None:
    page = viewer.open("/demo")
    expect(page.locator("#saved")).to_be_visible()
    page.get_by_label("Case number").fill("seven")
    page.get_by_role("button", name="Run", exact=True).click()
    expect(page.locator("#demo-seed-note")).to_contain_text("'seven' is not a whole number from 0 to 4294967295")
    expect(page.get_by_label("Case number")).to_have_attribute("aria-invalid", "true")
    expect(page.get_by_role("button", name="Run", exact=True)).to_be_enabled()


def test_a_price_changes_what_was_saved_at_once_and_can_be_put_back(viewer: Viewer) -> None:
    page = viewer.open("/demo")
    page.locator("#assumptions-title").click()
    saved = page.locator("#saved")
    expect(page.locator("#player-status")).to_contain_text("Finished")
    before = saved.inner_text()
    price = page.get_by_label("Cost of a failed request")
    price.fill("2")
    expect(saved).not_to_have_text(before)
    field = page.locator("li[data-name=usd_per_failed_request]")
    expect(field).to_contain_text("your assumption")
    expect(field).to_contain_text("default: 0.02")
    page.get_by_role("button", name="Reset all").click()
    expect(saved).to_have_text(before)
    expect(price).to_have_value("0.02")
    expect(field).not_to_contain_text("your assumption")
    assert viewer.errors == []


def test_a_figure_that_is_none_is_refused_at_its_field(viewer: Viewer) -> None:
    page = viewer.open("/demo")
    before = page.locator("#saved").inner_text()
    page.locator("#assumptions-title").click()
    for wrote, why in (("-1", "negative"), ("two", "not a number"), ("", "empty"), ("1e309", "too large")):
        page.get_by_label("Cost of a failed request").fill(wrote)
        expect(page.locator("li[data-name=usd_per_failed_request] .problem")).to_contain_text(why)
        assert page.locator("#saved").inner_text() == before


@pytest.mark.full
def test_what_changes_the_run_is_run_again(viewer: Viewer) -> None:
    page = viewer.open("/demo")
    page.locator("#assumptions-title").click()
    expect(page.locator("#player-status")).to_contain_text("Finished")
    before = page.locator("#mtta-human").text_content()
    page.get_by_label("Time to acknowledge the page").fill("30")
    expect(page.locator("#untried")).to_contain_text("do not yet include one of your changes")
    page.get_by_role("button", name="Run again with these").click()
    expect(page.locator("#demo-progress")).to_be_visible()
    expect(page.locator("#untried")).to_have_text("", timeout=RUN_MS)
    expect(page.locator("#player-status")).to_contain_text("Finished")
    expect(page.locator("#mtta-human")).not_to_have_text(before)
    assert viewer.errors == []


def test_a_copied_link_and_a_reload_keep_the_run_the_figures_and_the_moment(viewer: Viewer) -> None:
    mine = viewer.open(f"/demo?scenario={SCENARIO}&case={SEED}&at=90&incidents=many")
    expect(mine.locator("#clock")).to_have_text("1 min 30 s", timeout=RUN_MS)
    expect(mine.locator("#demo-address-problem")).to_contain_text("'many' is not a number")
    mine.get_by_label("Your revenue per hour").fill("50,000")
    mine.get_by_label("Your incidents per year").fill("12")
    path = f"/demo?scenario={SCENARIO}&case={SEED}&incidents=12&revenue=50000&at=90"
    expect(mine).to_have_url(re.compile(re.escape(path) + "$"))
    mine.context.grant_permissions(["clipboard-read", "clipboard-write"])
    mine.get_by_role("button", name="Copy link").click()
    expect(mine.locator("#copy-link")).to_have_text("Link copied")
    assert mine.evaluate("navigator.clipboard.readText()") == mine.url
    page = viewer.open(path)
    expect(page.locator("#yearly")).to_have_text(mine.locator("#yearly").inner_text())
    expect(page.get_by_label("Your revenue per hour")).to_have_value("50000")
    expect(page.get_by_label("Case number")).to_have_value(str(SEED))
    page.reload()
    expect(page.locator("#clock")).to_have_text("1 min 30 s")
    expect(page.locator(".demo-eyebrow")).to_contain_text(f"case {SEED}")
    expect(page.get_by_role("button", name="Run", exact=True)).to_be_enabled()


def test_closing_the_page_ends_its_run(viewer: Viewer) -> None:
    page = viewer.open("/demo")
    expect(page.locator("#saved")).to_be_visible()
    seed = "3141592"
    page.get_by_label("Case number").fill(seed)
    page.get_by_role("button", name="Run", exact=True).click()
    wait_until(lambda: recording_processes(seed) or None, 60, "the run's process")
    page.close()
    wait_until(lambda: not recording_processes(seed) or None, 60, "the end of the run's process")


def test_a_run_can_be_stopped(viewer: Viewer) -> None:
    page = viewer.open("/demo")
    expect(page.locator("#saved")).to_be_visible()
    before = page.locator(".demo-eyebrow").inner_text()
    seed = "2718281"
    page.get_by_label("Case number").fill(seed)
    page.get_by_role("button", name="Run", exact=True).click()
    wait_until(lambda: recording_processes(seed) or None, 60, "the run's process")
    page.get_by_role("button", name="Stop this run").click()
    expect(page.get_by_role("button", name="Run", exact=True)).to_be_enabled()
    wait_until(lambda: not recording_processes(seed) or None, 60, "the end of the run's process")
    assert page.locator(".demo-eyebrow").inner_text() == before


def test_present_grows_the_type_and_works_by_keyboard(viewer: Viewer) -> None:
    page = viewer.open("/demo", width=1920, height=1080)
    size = "(element) => parseFloat(getComputedStyle(element).fontSize)"
    usual = page.locator("#result").evaluate(size)
    page.keyboard.press("f")
    expect(page).to_have_url(re.compile("present=1"))
    assert page.locator("#result").evaluate(size) > 1.4 * usual
    for part in ("#standing", "#agents-at-work", ".demo-curves"):
        expect(page.locator(part)).to_be_in_viewport(ratio=1)
    for label in ("Pause", "Play"):
        page.keyboard.press("Space")
        expect(page.locator("#play")).to_have_text(label)
    page.keyboard.press("Escape")
    expect(page.locator("#demo-form")).to_be_visible()
    assert viewer.errors == []


def test_every_control_can_be_reached_by_keyboard(viewer: Viewer) -> None:
    page = viewer.open("/demo")
    expect(page.locator("#saved")).to_be_visible()
    page.locator("#assumptions > details > summary").press("Enter")
    page.locator(".demo-sizes button").first.focus()
    seen: list[str] = []
    while len(seen) < 60 and page.evaluate("document.activeElement !== document.body"):
        seen.append(page.evaluate("document.activeElement.id || document.activeElement.textContent.slice(0, 30)"))
        page.keyboard.press("Tab")
    assert {"demo-seed", "Random", "Run", "play", "position", "copy-link", "Large $250,000"} <= set(seen)
    assert {"present", "demo-scenario", "own-revenue", "own-incidents"} <= set(seen)
    assert any(name.startswith("assume-usd") for name in seen)


def at_rest(server: Server) -> list[dict[str, object]]:
    """The server's incidents, once nothing of earlier tests goes on in them."""

    def quiet() -> bool:
        return all(each["stage"] is None for each in server.get("/api/incidents").json()["incidents"])

    wait_until(quiet, REST_SECONDS, "a server at rest")
    incidents: list[dict[str, object]] = server.get("/api/incidents").json()["incidents"]
    return incidents


def run(page: Page, scenario: str = SCENARIO, seed: int = SEED) -> None:
    """Run one as a person does, and wait until it is played."""
    expect(page.locator("#saved")).to_be_visible()
    page.locator("#demo-scenario").select_option(scenario)
    # The server's answer to the choice replaces the case number, so it must arrive before the number is typed.
    label = page.locator(f"#demo-scenario option[value={scenario}]").text_content()
    expect(page.locator(".demo-eyebrow strong")).to_have_text(label)
    page.get_by_label("Case number").fill(str(seed))
    page.get_by_role("button", name="Run", exact=True).click()
    expect(page.locator(".demo-eyebrow .provenance[data-kind=simulated]")).to_be_visible(timeout=RUN_MS)
    expect(page.locator(".demo-eyebrow")).to_contain_text(f"case {seed}")


def recording_processes(seed: str) -> list[int]:
    """The processes that compute a run with this seed."""
    found = []
    for process in psutil.process_iter(["pid", "cmdline"]):
        arguments = process.info["cmdline"] or []
        if "record" in arguments and seed in arguments:
            found.append(process.info["pid"])
    return found
