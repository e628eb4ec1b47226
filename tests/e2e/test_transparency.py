"""/transparency as an engineer meets it: every tab shows what a shipped recording holds, and its proof can be seen."""

import re

import pytest
from playwright.sync_api import Page, expect

from incident_commander.core.diagnosis.findings import Hypothesis
from incident_commander.core.incident import STAGES
from incident_commander.core.record import IncidentRecord
from incident_commander.demo.replay.recording import Recording
from incident_commander.web.ui.transparency.address import TABS, format_tab_label
from incident_commander.web.views.recording.contributions import build_contributions_view
from tests.e2e.conftest import Server, Viewer
from tests.loopback.account.stand_in_recordings import FEATURED
from tests.web.ui.recorded import FILES, kept

pytestmark = pytest.mark.e2e


def acted() -> tuple[str, Recording, IncidentRecord, Hypothesis]:
    """A shipped recording in which a certified action was carried out: its name, its record and the cause named."""
    for file in FILES:
        record = kept(file.name).record
        if record is not None and record.receipt is not None and record.diagnosis and record.diagnosis.cause:
            return file.stem, kept(file.name), record, record.diagnosis.cause
    raise LookupError("no shipped recording holds an action; record one with `incident-commander record-scenarios`")


NAME, RECORDING, RECORD, CAUSE = acted()


def opened(viewer: Viewer, tab: str, *, width: int = 1440, dark: bool = False) -> Page:
    """The page at this tab of the recording, once it shows it."""
    page = viewer.open(f"/transparency?recording={NAME}&tab={tab}", width=width, dark=dark)
    expect(page.locator(f".tab[data-tab={tab}] .panel").first).to_be_visible()
    return page


def test_four_named_scenarios_are_visible_at_once_and_each_has_its_own_attribution(viewer: Viewer) -> None:
    page = viewer.open("/transparency", width=390, height=844)
    links = page.locator("#scenarios a")
    expect(links).to_have_text(["Database cascade", "API overload", "Memory leak", "Security breach"])
    expect(links.first).to_have_attribute("aria-current", "true")
    for width in (390, 1440):
        page.set_viewport_size({"width": width, "height": 844})
        for link in links.all():
            expect(link).to_be_in_viewport(ratio=1)
    own_steps = [build_contributions_view(kept(f"{name}.json")).services for name in FEATURED]
    expect(page.locator("#contributions li .muted")).to_have_text([step.text for step in own_steps[0]])
    page.locator(".tabs").get_by_text("AI services").click()
    expect(page.locator("#service-steps")).to_be_visible()
    for link, steps in zip(links.all(), own_steps, strict=True):
        link.click()
        expect(link).to_have_attribute("aria-current", "true")
        expect(page.locator("#service-steps li strong")).to_have_text([step.text for step in steps])
        expect(page.locator("#service-steps blockquote")).to_have_text([step.item for step in steps if step.item])
        expect(page.locator("#service-steps").get_by_text("Local, not AWS")).to_have_count(7)
        expect(page.locator("main")).not_to_contain_text("another recording")
    assert viewer.errors == []


def test_the_first_screen_shows_the_picture_and_the_aws_services_and_links_to_a_model(viewer: Viewer) -> None:
    page = viewer.open("/transparency")
    expect(page.locator("#scenarios a, .recordings li:not([data-incident])")).to_have_count(len(FILES))
    expect(page.locator("#label")).to_contain_text("simulated incident")
    expect(page.locator(".step-head h2")).to_have_text(
        ["Alert", "Evidence", "Possible causes", "Vote", "Fix and result"]
    )
    expect(page.locator("[data-contributor=Guardrails]")).to_contain_text("LocalMasked a secret.")
    expect(page.locator("h1")).to_contain_text("Confirmed: ")
    expect(page.locator("[data-node=cause-1]")).to_contain_text(re.compile(r"Score \d+%"))
    for part in ("#picture", "#contributions"):
        expect(page.locator(part)).to_be_in_viewport(ratio=1)
    page.get_by_role("link", name="See a model at work").click()
    expect(page.locator("[data-node=model]")).to_contain_text("not Bedrock")
    contradicting = page.locator(".diagram-lines [data-kind=contradicts]").first
    expect(contradicting).to_be_visible()
    page.get_by_text("About this recording").click()
    expect(page.locator("#made .facts")).to_contain_text(re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC.*numpy"))
    page.set_viewport_size({"width": 390, "height": 844})
    expect(contradicting).to_be_hidden()
    expect(page.get_by_text("Contradicts B")).to_be_visible()
    assert viewer.errors == []


def test_a_node_leads_to_its_details_and_takes_the_keyboard_there(viewer: Viewer) -> None:
    page = viewer.open("/transparency?recording=database_cascade-3")
    details = {
        "[data-node=cause-1] a": ("[data-claim='hypothesis.1']", "Total weight"),
        "[data-node=vote] a": ("#ballots", "5 of 5"),
        "[data-node=model] a": ("#model-trace", "The model's conclusion"),
        "[data-contributor=Nova] a": ("#service-nova", "Gives a quick opinion"),
    }
    for link, (target, said) in details.items():
        page.locator(link).press("Enter")
        expect(page.locator(f"{target}:focus-within").get_by_text(said).first).to_be_in_viewport()
        page.go_back()
    assert viewer.errors == []


def test_another_recording_is_one_click_and_one_address_away(viewer: Viewer) -> None:
    other = next(file.stem for file in FILES if file.stem not in (NAME, *FEATURED))
    page = opened(viewer, "decisions")
    page.locator("#recordings summary").click()
    page.locator(f".recordings a[href*='recording={other}&']").click()
    chosen = page.locator("#recordings summary strong")
    expect(chosen).to_contain_text(f"case {kept(f'{other}.json').run.seed}")
    expect(page.locator(".recordings")).to_be_hidden()
    assert f"recording={other}&tab=decisions" in page.url
    page.go_back()
    expect(page.locator(f"a[href*='recording={NAME}&'][aria-current=true]")).to_be_attached()
    assert viewer.errors == []


def test_the_tabs_are_links_that_a_keyboard_reaches(viewer: Viewer) -> None:
    page = opened(viewer, "reasoning")
    for tab in TABS[1:]:
        link = page.locator(".tabs a", has_text=format_tab_label(tab))
        link.focus()
        page.keyboard.press("Enter")
        expect(page.locator(f".tab[data-tab={tab}]")).to_be_visible()
        expect(link).to_have_attribute("aria-current", "page")
        assert f"tab={tab}" in page.url
    assert viewer.errors == []


def test_the_reasoning_names_every_stage_and_what_produced_it(viewer: Viewer) -> None:
    page = opened(viewer, "reasoning")
    expect(page.locator(".chain > li")).to_have_count(1 + len(STAGES))
    step = page.locator("#step-diagnose")
    expect(step.locator(".claim")).to_have_count(len(RECORD.diagnosis.hypotheses if RECORD.diagnosis else ()))
    expect(step.locator(".claim").first).to_contain_text(CAUSE.service)
    expect(step.locator(".producer").last).to_contain_text("No language model used")


def test_evidence_opens_on_demand_with_weights_and_plots(viewer: Viewer) -> None:
    page = opened(viewer, "reasoning")
    claim = page.locator("[data-claim='hypothesis.1']")
    expect(claim.locator(".observations")).to_have_count(0)
    page.get_by_text("All steps").click()
    page.locator("#step-diagnose summary").first.click()
    claim.locator("summary").click()
    rows = claim.locator(".observations > li")
    expect(rows).to_have_count(len(CAUSE.evidence) + len(CAUSE.against))
    expect(rows.first).to_contain_text(CAUSE.evidence[0].what)
    expect(rows.first.locator(".weight-figure")).to_have_text(f"{CAUSE.evidence[0].weight:+.2f}")
    expect(rows.locator(".sparkline").first).to_be_visible()
    expect(page.get_by_text("demo company").filter(visible=True)).to_have_count(0)
    assert viewer.errors == []


def test_an_anomaly_opens_to_its_metric_with_the_onset_marked(viewer: Viewer) -> None:
    page = opened(viewer, "reasoning")
    claim = page.locator("[data-claim='anomaly.0']")
    page.get_by_text("All steps").click()
    page.locator("#step-detect summary").first.click()
    claim.locator("summary").first.click()
    expect(claim.locator(".chart-line").first).to_be_attached()
    expect(claim.locator(".chart-mark").first).to_contain_text("onset")
    expect(claim.locator(".chart-keys")).to_contain_text("usual value")
    assert viewer.errors == []


def test_the_decision_shows_every_plan_with_every_voters_score_and_why_not(viewer: Viewer) -> None:
    page = opened(viewer, "decisions")
    plans = page.locator(".plans > li")
    expect(plans).to_have_count(len(RECORD.plans))
    expect(page.locator(".scores > li")).to_have_count(5 * len(RECORD.plans))
    expect(page.locator(".plans > li[data-chosen=true]")).to_have_count(1)
    expect(page.locator(".plans > li[data-chosen=false]").first).to_contain_text("agents voted for it")
    expect(page.locator(".votes > li")).to_have_count(5)
    page.locator(".votes summary").first.click()
    expect(page.locator(".votes .fact-list").first).to_be_visible()
    expect(page.locator("#carried-out")).to_contain_text("Applied")


def test_verifying_passes_and_the_tampered_one_fails_with_its_reason(viewer: Viewer) -> None:
    page = opened(viewer, "decisions")
    result = page.locator("#proof-result")
    expect(result).to_have_count(0)
    page.get_by_role("button", name="Verify").click()
    expect(result).to_have_attribute("data-holds", "true")
    expect(page.locator(".proof li[data-state=pass]")).not_to_have_count(0)
    expect(page.locator(".proof li[data-state=fail]")).to_have_count(0)
    page.get_by_role("button", name="Change a vote").click()
    expect(result).to_have_attribute("data-holds", "false")
    expect(page.locator("#proof")).to_contain_text("This is a demonstration.")
    failed = page.locator(".proof li[data-state=fail]")
    expect(failed.filter(has_text="bad_signature")).to_have_count(1)
    expect(failed.last).to_contain_text("the ledger has no identical copy of the certificate's vote of")
    page.get_by_role("button", name="Change an event").click()
    expect(page.locator(".proof li[data-state=fail]")).to_have_count(1)
    expect(page.locator(".proof li[data-state=fail]")).to_contain_text("does not match its stored hash")
    page.get_by_role("button", name="Verify").click()
    expect(result).to_have_attribute("data-holds", "true")
    assert viewer.errors == []


def test_confidence_stands_beside_the_answer(viewer: Viewer) -> None:
    page = opened(viewer, "confidence")
    answer = RECORDING.answer
    expect(page.locator("#truth")).to_contain_text(answer.explanation)
    expect(page.locator("#causes")).to_contain_text("times more likely")
    expect(page.locator("#sureness li")).not_to_have_count(0)
    page = viewer.open("/transparency?recording=database_cascade-3&tab=confidence")
    expect(page.locator("#forecasts")).to_contain_text("Brier score")
    expect(page.locator("#forecasts")).to_contain_text("Already happening")


def test_communication_shows_each_message_and_the_postmortem_as_a_document(viewer: Viewer) -> None:
    page = opened(viewer, "communication")
    expect(page.locator(".messages > li")).to_have_count(len(RECORD.of_kind("update.published")))
    expect(page.locator(".prose h3")).to_have_text(RECORD.incident.title)
    expect(page.locator(".postmortem .chart-line").first).to_be_attached()
    assert page.locator(".prose table").count() > 0
    assert page.locator(".prose script, .prose img, .prose a").count() == 0


def test_analytics_tells_the_simulated_clock_from_the_wall_clock(viewer: Viewer) -> None:
    page = opened(viewer, "analytics")
    expect(page.locator("#durations thead")).to_contain_text("Simulated time")
    expect(page.locator("#durations thead")).to_contain_text("Computing time")
    expect(page.locator("#durations tbody tr")).to_have_count(len(STAGES))
    expect(page.locator("#impact .chart-line").first).to_be_attached()
    expect(page.locator("#impact")).to_contain_text("Saved compared with the simulated engineer")
    expect(page.locator("#agreement tbody tr")).to_have_count(5)
    assert page.locator(".run-figures > div").count() == page.locator(".run-figures .provenance").count()


def test_a_recording_that_is_not_there_is_said_to_be_missing(viewer: Viewer) -> None:
    page = viewer.open("/transparency?recording=no-such&tab=decisions")
    expect(page.get_by_role("alert")).to_contain_text("there is no recording 'no-such'")
    expect(page.locator("#scenarios a, .recordings li:not([data-incident])")).to_have_count(len(FILES))
    expect(page.locator("#label")).to_have_count(0)


def test_one_viewers_choice_is_that_viewers(viewer: Viewer, server: Server) -> None:
    first, second = opened(viewer, "decisions"), opened(viewer, "confidence")
    first.get_by_role("button", name="Verify").click()
    expect(first.locator("#proof-result")).to_be_visible()
    second.locator(".tabs a", has_text="Decisions").click()
    expect(second.locator("#certificate")).to_be_visible()
    expect(second.locator("#proof-result")).to_have_count(0)


@pytest.mark.full  # test_accessibility.py checks the widths of the first tab
def test_nothing_scrolls_sideways(viewer: Viewer) -> None:
    page = viewer.open(f"/transparency?recording={NAME}")
    for tab in TABS:
        page.locator(f".tabs a[href*='tab={tab}']").click()
        expect(page.locator(f".tab[data-tab={tab}] .panel").first).to_be_visible()
        for width, theme in ((390, "dark"), (768, "light"), (2560, "light")):
            page.emulate_media(color_scheme=theme)
            page.set_viewport_size({"width": width, "height": 900})
            assert page.evaluate("document.documentElement.scrollWidth") <= width, tab
