"""Decides who receives the pages that have a recording in their HTML.

A build keeps each such page in two files. `index.html` has no recording, so any web server can safely serve it.
"""

import re
from pathlib import Path
from urllib.parse import parse_qsl

from incident_commander.core.settings import RECORDINGS, Settings

FIRST_SCREEN_FILE = "first-screen.html"
_CONTENT = re.compile(r'(?<=<template id="first-screen-start"></template>).*(?=<template id="first-screen-end">)', re.S)


def split_first_screens(folder: Path) -> None:
    """Remove the first screens from the built pages in a folder, and keep the complete pages in files of their own."""
    for page in list(folder.rglob("*.html")):
        complete = page.read_text("utf-8")
        empty, count = _CONTENT.subn("", complete)
        if count:
            page.write_text(empty, "utf-8")
            if page.name == "index.html":
                page.with_name(FIRST_SCREEN_FILE).write_text(complete, "utf-8")


def may_show_first_screens(settings: Settings) -> bool:
    """Return whether the server shows the included recordings, and visitors may see them without signing in."""
    return settings.anonymous != "none" and settings.recordings_dir.resolve() == RECORDINGS.resolve()


def is_default_view(query: str) -> bool:
    """Return whether a URL's query selects nothing. Mail programs add the `utm_` parameters to links."""
    return all(name.startswith("utm_") for name, _ in parse_qsl(query, keep_blank_values=True))
