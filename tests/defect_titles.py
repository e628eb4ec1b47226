"""Checks the title of every defect that a test detects in its own process."""

from collections.abc import Iterator

import pytest

from incident_commander.core.texts.title_limit import MAX_TITLE_WORDS
from incident_commander.diagnosis.defects.detected import DetectedDefect


def is_title(text: str) -> bool:
    """Return whether a text is a short clause without an ARN or an unfilled placeholder."""
    is_clause = not text.endswith(".") and not text.startswith(("The ", "A ", "An "))
    return 0 < len(text.split()) <= MAX_TITLE_WORDS and is_clause and "arn:" not in text and "{" not in text


@pytest.fixture(scope="session")
def built_titles() -> Iterator[set[str]]:
    """The titles of the defects that were built since the last test ended, including those of shared fixtures."""
    titles: set[str] = set()
    initialise = DetectedDefect.__init__

    def recording(defect, *arguments, **fields):
        initialise(defect, *arguments, **fields)
        titles.add(defect.title)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(DetectedDefect, "__init__", recording)
        yield titles


@pytest.fixture(autouse=True)
def checked_titles(built_titles) -> Iterator[None]:
    yield
    invalid = sorted(title for title in built_titles if not is_title(title))
    built_titles.clear()
    assert not invalid, f"A defect's title must be a clause of at most {MAX_TITLE_WORDS} words."
