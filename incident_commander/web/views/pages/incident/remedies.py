"""Says where a person can remove what keeps a fix from running. The reason itself is part of the story."""

from urllib.parse import urlencode

from incident_commander.core.base import Value
from incident_commander.core.story import RemedyPlace, Story
from incident_commander.core.story.fix_run import find_plan
from incident_commander.incidents.collecting.observe import has_telemetry, lacked_telemetry

from ..address import PATHS
from .data import IncidentData

METRICS, ACTIONS = "/ops/setup#metrics", "/ops/setup#fixes"


class Remedy(Value):
    """What a person can do about an obstacle. `link` is the text of the link to `href`. Each part may be empty."""

    text: str = ""
    link: str = ""
    href: str = ""


_PLACES: dict[RemedyPlace, Remedy] = {
    "metrics": Remedy(link="Set up metrics", href=METRICS),
    "fixes": Remedy(link="Set up fixes", href=ACTIONS),
    "trust": Remedy(link="Change the allowed fixes", href=f"{PATHS['settings']}?tab=trust"),
    "silences": Remedy(link="Manage silences", href=PATHS["silences"]),
    "why": Remedy(link="See the evidence", href="?tab=why"),
}
_INVESTIGATE = Remedy(link="Open the metrics and logs", href="?tab=investigate")
_CONNECTED_NOW = Remedy(text="Metrics are connected now. Select More, then Investigate again.")
_NOTHING_RUNS_FIXES = "No host, cluster, AWS account or webhook is set up to run fixes yet."


def find_remedy(data: IncidentData, story: Story) -> Remedy:
    """Return the remedy for the story's obstacle, with what only the present configuration can tell."""
    place, live = story.fix.remedy_place, data.live
    if place is None:
        return Remedy()
    if place == "why":
        is_unexplained = story.fix.plan is None and story.cause.certainty in (None, "suspected")
        return _INVESTIGATE if is_unexplained and not data.is_blind else _PLACES[place]
    if live is None or story.is_over:
        return Remedy()  # No setting can change a demo, or an incident that has ended.
    if place == "metrics" and has_telemetry(live) and lacked_telemetry(data.record):
        return _CONNECTED_NOW
    if place == "fixes" and live.executor is None:
        return _PLACES[place].updated({"text": _NOTHING_RUNS_FIXES})
    if place in ("fixes", "trust"):
        return _link_to_row(data, story)
    return _PLACES[place]


def _link_to_row(data: IncidentData, story: Story) -> Remedy:
    """Return the link to the row of the blocked fix in the table of allowed fixes."""
    plan = find_plan(data.record, story.fix.plan)
    service = next(iter(plan.listed_targets), None) if plan else story.cause.service
    table = _PLACES["trust"]
    return table.updated({"href": f"{table.href}&{urlencode({'service': service})}"}) if service else table


def explain_missing_telemetry(data: IncidentData) -> Remedy:
    """Return what to do about an incident for which there was no telemetry."""
    if data.live is not None and has_telemetry(data.live):
        again = "" if data.record.incident.ended_at else _CONNECTED_NOW.text
        return Remedy(text=f"No metrics were connected during the last investigation. {again}".rstrip())
    advice = "No metrics are connected. Connect Prometheus, CloudWatch or Datadog to get plots, a cause and a fix."
    return _PLACES["metrics"].updated({"text": advice})
