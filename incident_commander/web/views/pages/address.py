"""The addresses of the pages under /ops. A page's address fully determines what the page shows."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import UTC, timedelta, tzinfo
from typing import Literal, Self, get_args
from urllib.parse import quote, unquote, urlencode

from incident_commander.core.alert import SEVERITIES
from incident_commander.core.incident import Incident
from incident_commander.core.privacy.log_access import LogAccess
from incident_commander.core.store.repositories.incident_list import GROUPS, Sorting
from incident_commander.core.utilities.shortening import flatten_text

Page = Literal["list", "incident", "silences", "insights", "settings", "practice", "system", "other"]

PATHS: dict[Page, str] = {
    "list": "/ops", "silences": "/ops/silences", "insights": "/ops/insights", "settings": "/ops/settings",
    "practice": "/ops/practice", "system": "/ops/system",
}  # fmt: skip
INCIDENTS = "/ops/incidents/"
RECORDING = "recording-"
"""The prefix that marks an incident ID in a URL as the name of a recording."""
BACKTEST = "backtest-"
"""The prefix that marks an incident ID in a URL as belonging to a backtest.

The prefix is followed by the backtest's ID and the name of an episode.
"""

TABS: dict[Page, dict[str, str]] = {
    "incident": {"now": "Overview", "investigate": "Investigate", "timeline": "Timeline", "postmortem": "Postmortem"},
    "insights": {"overview": "Overview", "results": "Results", "report": "Report"},
    "settings": {
        "trust": "Allowed fixes", "dry-runs": "Dry runs", "agents": "Agents", "memory": "Memory", "ai": "AI services",
    },
}  # fmt: skip
WHY_PARTS = ("evidence", "model", "decision", "what-if")
"""The values of `tab` that open "Why?" at one of its parts. The browser scrolls there, so all share one address."""
PERIODS = {"hour": timedelta(hours=1), "day": timedelta(1), "week": timedelta(7), "month": timedelta(30)}
MORE_RISKS = ("20", "100")
"""The numbers of risks that a viewer can ask for."""
MAX_PARAMETER_LENGTH = 200
MAX_LISTED_ITEMS = 24
"""The number of added metrics, and that of open rows, that an address of the Investigate tab holds."""
_EXPANDABLE = ("alerts", "changes", "metrics", "logs", "facts", "services")
"""The lists of the Investigate tab that can show more rows."""
_ITEM_ID = re.compile(r"[\w-]{1,40}", re.ASCII)
_FIGURE = re.compile(r"[\w-]{1,20}\.\w{0,20}\.[\w-]{1,30}", re.ASCII)
"""A figure of Insights: its table, its row and its column."""
_TWO_DAYS = re.compile(r"(\d{4}-\d\d-\d\d)\.\.(\d{4}-\d\d-\d\d)")
_EPOCH_SECONDS = re.compile(r"[0-9]{1,10}")
_TEXTS = ("q", "service", "environment")
_CHOICES = {
    "status": GROUPS,
    "severity": SEVERITIES,
    "since": tuple(PERIODS),
    "sort": get_args(Sorting),
    "mine": ("1",),
    "risks": MORE_RISKS,
}


@dataclass(frozen=True, slots=True)
class PageAddress:
    """A page and its parameters. Viewers with equal addresses see the same content.

    Attributes:
        within: The services whose incidents the viewer may read, in addition to public incidents. None means all
            services.
        viewer: The viewer's name. It is set only for the Mine filter, so that all other viewers share one address.
        is_signed_in: Whether the viewer may see what a model has read or said about the diffs of files on hosts.
        zone: The time zone in which the viewer reads times.
        log_access: Whose log lines and diffs the viewer may see.
        sees_demos: Whether the viewer may watch the demos that are open to visitors, whatever `within` is.
    """

    page: Page
    incident: str = ""
    tab: str = ""
    parameters: tuple[tuple[str, str], ...] = ()
    within: tuple[str, ...] | None = None
    viewer: str = ""
    is_signed_in: bool = False
    zone: tzinfo = UTC
    log_access: LogAccess = None
    sees_demos: bool = False

    @classmethod
    def of(cls, path: str, query: Mapping[str, str]) -> Self:
        """Parse an address. Unknown parameters and invalid values are dropped."""
        path = path.rstrip("/")
        incident = _printable(unquote(path.removeprefix(INCIDENTS))) if path.startswith(INCIDENTS) else ""
        page: Page = next((page for page, known in PATHS.items() if known == path), "other")
        if path.startswith(INCIDENTS):
            page = "incident"
        tab = _choose_tab(page, query.get("tab", ""))
        if tab == "postmortem":
            return cls(page, incident, tab, _version(query))
        if tab == "investigate":
            return cls(page, incident, tab, _selection(query))
        if page == "insights":
            return cls(page, incident, tab, _insights(tab, query))
        return cls(page, incident, tab, _filters(query) if page in ("list", "practice") else ())

    @property
    def is_allowed(self) -> bool:
        """Whether the viewer is allowed to open this page."""
        if (self.page == "insights" and self.tab != "report") or (self.page, self.tab) == ("settings", "trust"):
            return self.within != ()
        if self.page == "list":
            return self.within != () or self.sees_demos
        return self.within is None or self.page in ("incident", "other")

    def get(self, name: str) -> str:
        """Return a parameter. Return an empty string if it is not set."""
        return dict(self.parameters).get(name, "")

    def replace_filters(self, **parameters: str) -> Self:
        """Return this address with changed parameters.

        The result points to the first page of the list unless the parameters specify a page.
        """
        return replace(self, parameters=_filters({**dict(self.parameters), "page": "", **parameters}))

    def replace_insights(self, **parameters: str) -> Self:
        """Return another address of Insights, which has this one's tab, period and team unless they are given."""
        query = {name: self.get(name) for name in ("window", "team", "estimate")} | parameters
        tab = parameters.get("tab", self.tab)
        return replace(self, tab=tab, parameters=_insights(tab, query))

    @property
    def href(self) -> str:
        """The path and query string. Use it only for incident lists and for Insights."""
        return PATHS[self.page] + (f"?{urlencode(self.parameters)}" if self.parameters else "")


def format_query(parameters: Mapping[str, str]) -> str:
    """Return a query string without the empty parameters. The commas of lists stay readable."""
    return urlencode({name: value for name, value in parameters.items() if value}, safe=",")


def build_incident_href(incident: str, tab: str = "") -> str:
    return INCIDENTS + quote(_printable(incident), safe="") + (f"?tab={tab}" if tab else "")


def is_within(incident: Incident, within: tuple[str, ...] | None) -> bool:
    """Return whether the incident involves at least one of the services that a viewer may read."""
    return within is None or any(service.lower() in within for service in incident.established_services)


def _choose_tab(page: Page, wanted: str) -> str:
    if page == "incident" and wanted in ("why", *WHY_PARTS):
        return "why"
    tabs = TABS.get(page, {})
    return wanted if wanted in tabs else next(iter(tabs), "")


def _filters(query: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    found = {name: _printable(query.get(name, "")) for name in _TEXTS}
    found |= {name: value for name, known in _CHOICES.items() if (value := query.get(name, "").lower()) in known}
    number = query.get("page", "")
    if "status" in found and number.isdecimal() and len(number) < 7 and int(number) > 1:
        found["page"] = str(int(number))
    return tuple((name, value) for name, value in found.items() if value)


def _selection(query: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    """Extract the selection of the Investigate tab from a query."""
    found = {name: _printable(query.get(name, "")) for name in ("service", "q", "find", "cite")}
    start, end = query.get("from", ""), query.get("to", "")
    if _EPOCH_SECONDS.fullmatch(start) and _EPOCH_SECONDS.fullmatch(end) and int(start) < int(end):
        found |= {"from": start, "to": end}
    for name in ("metric", "open"):
        ids = dict.fromkeys(filter(_ITEM_ID.fullmatch, query.get(name, "").split(",")))
        found[name] = ",".join(list(ids)[-MAX_LISTED_ITEMS:])
    found["more"] = ",".join(name for name in _EXPANDABLE if name in query.get("more", "").split(","))
    found["item"] = query["item"] if _ITEM_ID.fullmatch(query.get("item", "")) else ""
    return tuple((name, value) for name, value in found.items() if value)


def _version(query: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    """Extract the postmortem's audience and version from a query."""
    number = query.get("version", "")
    audience = (("audience", "public"),) if query.get("audience") == "public" else ()
    return (*audience, ("version", str(int(number)))) if number.isdecimal() and len(number) < 7 else audience


def _insights(tab: str, query: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    """Extract the period, the team and the opened figure of Insights. The form for dates sends `from` and `to`."""
    window = "..".join(filter(None, (query.get("from"), query.get("to")))) or query.get("window", "")
    if days := _TWO_DAYS.fullmatch(window):
        window = "..".join(sorted(days.groups()))
    # There is one report for each period, which people edit together, so it cannot follow a team.
    texts = {"window": window, "team": "" if tab == "report" else query.get("team", ""), "more": query.get("more", "")}
    chosen = {"tab": "" if tab == "overview" else tab} | {name: _printable(text) for name, text in texts.items()}
    chosen["version"] = dict(_version(query)).get("version", "") if tab == "report" else ""
    chosen["estimate"] = "1" if query.get("estimate") == "1" else ""
    if tab != "report" and _FIGURE.fullmatch(query.get("figure", "")):
        number = query.get("page", "")
        is_later_page = number.isdecimal() and len(number) < 7 and int(number) > 1
        chosen |= {"figure": query["figure"], "page": str(int(number)) if is_later_page else ""}
    return tuple((name, value) for name, value in chosen.items() if value)


def _printable(written: str) -> str:
    return flatten_text(written[:MAX_PARAMETER_LENGTH])
