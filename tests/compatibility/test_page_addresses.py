"""Bookmarks and sent messages that contain the page addresses of versions 0.1 to 0.6."""

from urllib.parse import parse_qsl, urlsplit

import pytest

from incident_commander.core.access.overview import ACCOUNT_PATH, CHECKLIST_PATH
from incident_commander.core.health import ON_CALL_PATH, SETUP_PATH
from incident_commander.web.ui.on_call.loading import TABS as ON_CALL_TABS
from incident_commander.web.ui.setup.parts import PARTS, STEPS
from incident_commander.web.ui.transparency.address import TABS as RECORDING_TABS
from incident_commander.web.views.pages.address import PageAddress
from incident_commander.web.views.pages.moved import find_moved_address

INCIDENT = "/ops/incidents/inc-1"
FILTERS = "q=disk&service=cart&environment=dev&status=over&severity=high&since=week&sort=oldest&mine=1&risks=20&page=2"
SELECTION = "service=cart&q=timeout&find=heap&cite=c1&from=100&to=200&metric=m1&open=r1&more=logs&item=i1"
RELEASED = {
    # The released address: the page, the tab and the parameters that select the same content today.
    "/ops": ("list", "", ""),
    f"/ops?{FILTERS}": ("list", "", FILTERS),
    "/ops?incident=inc-1": ("incident", "now", ""),
    "/ops/practice?status=over": ("practice", "", "status=over"),
    "/ops/system": ("system", "", ""),
    INCIDENT: ("incident", "now", ""),
    f"{INCIDENT}?approve": ("incident", "now", ""),
    f"{INCIDENT}?tab=now": ("incident", "now", ""),
    f"{INCIDENT}?tab=investigate&{SELECTION}": ("incident", "investigate", SELECTION),
    f"{INCIDENT}?tab=evidence": ("incident", "why", ""),
    f"{INCIDENT}?tab=model": ("incident", "why", ""),
    f"{INCIDENT}?tab=decision": ("incident", "why", ""),
    f"{INCIDENT}?tab=what-if": ("incident", "why", ""),
    f"{INCIDENT}?tab=timeline": ("incident", "timeline", ""),
    f"{INCIDENT}?tab=postmortem&audience=public&version=2": ("incident", "postmortem", "audience=public&version=2"),
    "/ops/automation": ("settings", "trust", ""),
    "/ops/automation/": ("settings", "trust", ""),
    "/ops/automation?tab=unknown": ("settings", "trust", ""),
    "/ops/automation?tab=trust": ("settings", "trust", ""),
    "/ops/automation?tab=backtest": ("settings", "dry-runs", ""),
    "/ops/automation?tab=shadow": ("settings", "dry-runs", ""),
    "/ops/automation?tab=agents": ("settings", "agents", ""),
    "/ops/automation?tab=memory": ("settings", "memory", ""),
    "/ops/automation?tab=ai": ("settings", "ai", ""),
    "/ops/automation?tab=silences": ("silences", "", ""),
    "/ops/automation?tab=results&window=7d&estimate=1": ("insights", "results", "window=7d&estimate=1"),
    "/ops/automation?tab=report&window=2020-q1&version=2": ("insights", "report", "window=2020-q1&version=2"),
    f"{INCIDENT}?tab=why": ("incident", "why", ""),
    "/ops/silences": ("silences", "", ""),
    **{f"/ops/insights?tab={tab}": ("insights", tab, "") for tab in ("overview", "results", "report")},
    **{f"/ops/settings?tab={tab}": ("settings", tab, "") for tab in ("trust", "dry-runs", "agents", "memory", "ai")},
}


def open_address(url: str) -> PageAddress:
    present = find_moved_address(url) or url
    assert find_moved_address(present) is None, "an address must move only once"
    return PageAddress.of(urlsplit(present).path, dict(parse_qsl(urlsplit(present).query)))


@pytest.mark.parametrize("url", RELEASED)
def test_a_released_address_leads_to_the_same_content(url):
    page, tab, parameters = RELEASED[url]
    address = open_address(url)
    assert (address.page, address.tab) == (page, tab)
    assert {name: address.get(name) for name, _ in parse_qsl(parameters)} == dict(parse_qsl(parameters))
    assert address.incident == ("inc-1" if page == "incident" else "")


def test_a_moved_address_keeps_its_fragment_or_gets_that_of_its_section():
    assert find_moved_address("/ops/automation?tab=results#model-record").endswith("#model-record")
    assert find_moved_address("/ops/automation?tab=backtest").endswith("#backtest")
    assert find_moved_address("/ops/automation?tab=backtest#sheet").endswith("?tab=dry-runs#sheet")


def test_the_pages_that_did_not_move_keep_their_tabs_and_sections():
    assert (ON_CALL_PATH, SETUP_PATH, ACCOUNT_PATH) == ("/ops/on-call", "/ops/setup", "/ops/account")
    assert CHECKLIST_PATH == "/ops/account?tab=checklist"
    assert set(ON_CALL_TABS) >= {"schedules", "escalation", "people"}
    # tests/e2e/test_setup.py also opens #infrastructure and #actions.
    assert {*STEPS, *PARTS} >= {"alerts", "metrics", "ai", "notifications", "services", "team", "systems", "fixes"}
    released = {"reasoning", "decisions", "confidence", "communication", "services", "analytics", "what-if"}
    assert set(RECORDING_TABS) >= released


@pytest.mark.parametrize("tab", ["trust", "backtest", "shadow", "silences", "agents", "memory", "ai"])
def test_what_automation_showed_still_needs_a_role_for_all_services(tab):
    page = open_address(f"/ops/automation?tab={tab}").page
    assert [PageAddress(page, within=within).is_allowed for within in (None, ("cart",), ())] == [True, False, False]
