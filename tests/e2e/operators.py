"""What operators do on /ops, as the tests do it."""

from playwright.sync_api import Locator, Page, expect

from tests.e2e.test_pages import start_scenario
from tests.web.api.acting import TOKEN


def sign_in(page: Page, name: str = "Ada Lovelace", token: str = TOKEN, *, remember: bool = False) -> None:
    """Show the token, under a name."""
    form = page.locator("#operator form")
    if not form.is_visible():
        if page.viewport_size["width"] < 1024:
            press(page, "Menu")
        page.locator(".who:visible").click()
    if form.get_by_label("Password").count():
        press(page, "Use the operator token")
    form.get_by_label("Stay signed in").set_checked(remember)
    form.get_by_label("Name").fill(name)
    form.get_by_label("Operator token").fill(token)
    form.get_by_role("button", name="Sign in").click()
    if token == TOKEN:
        expect(page.locator("#operator")).to_be_hidden()


def press(page: Page, *buttons: str) -> Locator:
    """Press buttons one after the other, in the open dialog if there is one; returns the dialog that is open then."""
    dialog = page.locator("dialog[open]")
    for name in buttons:
        group = page.locator("dialog[open] .menu-group:not([open])", has=page.get_by_text(name, exact=True))
        if group.count():
            group.locator("summary").click()
        (dialog if dialog.count() else page).get_by_role("button", name=name, exact=True).first.click()
    return dialog


def start_for_a_person(page: Page, scenario: str, seed: int) -> str:
    """Start a practice run whose approvals a person answers; returns the run's id."""
    page.locator("#practice").get_by_label("Ask me to approve actions").check()
    return start_scenario(page, scenario, seed)


def question_of(page: Page, incident: str) -> Locator:
    """The question that an incident waits with, on its page."""
    return page.locator(f".approval[data-incident='{incident}']")
