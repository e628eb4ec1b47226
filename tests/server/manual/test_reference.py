"""The generated pages of the reference match the code."""

import croniter  # noqa: F401 - Its import starts a process, which a test of the quick suite must not do.

from incident_commander.server.reference.pages import generate_reference_pages
from tests.running import REPOSITORY


def test_no_generated_page_is_stale():
    pages = generate_reference_pages()
    assert pages
    for name, markdown in pages.items():
        committed = (REPOSITORY / "docs/reference" / name).read_text(encoding="utf-8")
        assert committed == markdown, f"docs/reference/{name} is stale; run `scripts/docs --generate`"


def test_the_settings_page_starts_with_a_dozen_common_settings():
    first_section = generate_reference_pages()["settings.md"].split("\n## ")[1]
    assert first_section.startswith("What most teams need")
    assert first_section.count("\n| `IC_") == 12
