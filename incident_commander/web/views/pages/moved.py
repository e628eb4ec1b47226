"""The page addresses of released versions that have moved. Bookmarks and sent messages still contain them."""

import re
from urllib.parse import parse_qsl, urlencode, urlsplit, urlunsplit

from .address import INCIDENTS, PATHS, RECORDING, build_incident_href

MOVED: dict[str, dict[str, str]] = {
    "/ops/automation": {
        "": "/ops/settings",
        "trust": "/ops/settings?tab=trust",
        "backtest": "/ops/settings?tab=dry-runs#backtest",
        "shadow": "/ops/settings?tab=dry-runs",
        "agents": "/ops/settings?tab=agents",
        "memory": "/ops/settings?tab=memory",
        "ai": "/ops/settings?tab=ai",
        "silences": "/ops/silences",
        "results": "/ops/insights?tab=results",
        "report": "/ops/insights?tab=report",
    },
}
"""The present address of each tab of a page that no longer exists. The empty name stands for any other tab."""
INCIDENT_ID = re.compile(r"inc-[0-9a-f]{12}")
"""Matches the name under which /transparency shows a finished demo. Its incident has a page of its own."""


def find_moved_address(url: str) -> str | None:
    """Return the present address of what `url` once showed, or None if it has not moved.

    The other parameters and the fragment are kept. Neither address includes the installation's sub-path.
    """
    old = urlsplit(url)
    path, parameters = old.path.rstrip("/"), dict(parse_qsl(old.query))
    if path == PATHS["list"] and "incident" in parameters:
        return build_incident_href(parameters["incident"])
    if INCIDENT_ID.fullmatch(recorded := path.removeprefix(f"{INCIDENTS}{RECORDING}")):
        return urlunsplit(("", "", build_incident_href(recorded), old.query, old.fragment))
    if path not in MOVED:
        return None
    tabs = MOVED[path]
    new = urlsplit(tabs.get(parameters.pop("tab", ""), tabs[""]))
    query = urlencode([*parse_qsl(new.query), *parameters.items()])
    return urlunsplit(("", "", new.path, query, old.fragment or new.fragment))
