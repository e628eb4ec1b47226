"""The URL parameters of /transparency."""

from typing import Literal, get_args

PATH = "/transparency"

Tab = Literal["reasoning", "decisions", "confidence", "communication", "services", "analytics", "what-if"]
TABS: tuple[Tab, ...] = get_args(Tab)

YOURS = "your.run"
"""The recording name that refers to the viewer's own last run. No recording file can have this name."""

Place = Literal["recording", "own", "live"]
"""What the page shows: a recording, the viewer's own run with injected faults, or the faults in the live agents."""


def format_tab_label(tab: Tab) -> str:
    """Return the title of a tab. For example, `what-if` becomes `What if`."""
    if tab == "services":
        return "AI services"
    return tab.replace("-", " ").capitalize()
