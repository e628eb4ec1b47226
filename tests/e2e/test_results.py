"""A manager chooses a period, and edits and downloads its executive report."""

import re

import pytest
from playwright.sync_api import expect

from tests.e2e.conftest import Viewer
from tests.e2e.operators import press, sign_in
from tests.e2e.test_on_call import do

pytestmark = pytest.mark.e2e


def test_the_period_is_in_the_address_and_its_report_keeps_every_version(viewer: Viewer, axe) -> None:
    page = viewer.open("/ops/insights?tab=results&window=2020-13")
    expect(page.locator("main [role=alert]").first).to_contain_text("not a period")
    page.get_by_label("From", exact=True).fill("2020-01-01")
    page.get_by_label("To", exact=True).fill("2020-03-31")
    press(page, "Show")
    expect(page.locator("#period")).to_contain_text("31 Mar")
    expect(page).to_have_url(re.compile(r"tab=results&window=2020-01-01\.\.2020-03-31$"))

    page = viewer.open("/ops/insights?tab=report&window=2020-q1")
    report = page.locator("#report .prose")
    expect(report).to_contain_text("No incident was opened in this period.")
    sign_in(page)
    expect(press(page, "Edit").get_by_label("Markdown")).to_have_value(re.compile("^# Executive report: 1 Jan 2020"))
    press(page, "Cancel")
    do(page, ["Edit"], {"Markdown": "A <b>quiet</b> quarter"}, "saved")
    expect(report).to_have_text("A <b>quiet</b> quarter")
    assert axe(page) == []

    page.get_by_role("link", name="Generated").click()
    expect(report).to_contain_text("No incident was opened in this period.")
    with page.expect_download() as download:
        page.get_by_role("link", name="PDF").click()
    assert download.value.suggested_filename == "executive-report-2020-Q1.pdf"
    assert download.value.path().read_bytes().startswith(b"%PDF")
