"""The people, routes and alerts of the state machine, as a routes file and as the facts that the checks use."""

from dataclasses import dataclass
from datetime import timedelta

from hypothesis import strategies as st

from ..duty.away import rotation

ACKNOWLEDGEMENT_LASTS = timedelta(minutes=30)
"""On the route of `data`. Acknowledgements on the other routes never expire."""
_EXPIRY = f"page_again_after_minutes = {ACKNOWLEDGEMENT_LASTS.seconds // 60}"

ROUTES = f"""
people.ana.notify = "json://ana.example"
people.ana.urgent.notify = "sms:+14155550101"
people.ana.urgent.then = [{{ after_minutes = 2, notify = "call:" }}]
people.ben.notify = "call:+14155550102"
people.cy.notify = "json://cy.example"
people.dba.notify = "json://dba.example"
people.dba.then = [
  {{ after_minutes = 2, notify = "+1 (415) 555-0103" }},
  {{ after_minutes = 4, notify = "call:+14155550103" }},
]
people.eva.notify = "call:"
people.eva.then = [{{ after_minutes = 3, notify = "json://eva.example" }}]
people.finn.notify = "sms:+14155550104"
people.finn.urgent.notify = "call:"
people.gus.notify = "json://gus.example"
people.hana.notify = "sms:+14155550105"
people.kim.notify = "json://kim.example"
people.ivo.notify = "sms:+14155550106"
people.jo.notify = "json://jo.example"
people.lou.notify = "json://lou.example"
people.rex.notify = "json://rex.example"
people.rex.urgent.notify = "sms:+14155550107"
people.rex.urgent.then = [{{ after_minutes = 2, notify = "call:+14155550107" }}]
people.zoe.notify = "json://zoe.example"
people.una.notify = []
teams.leads = ["ivo", "jo"]
{rotation("data", "hana", "kim")}
routes = [
  {{ matchers = 'team=~"da.*"', notify = "data", then = "leads", take_within_minutes = [3, 5], {_EXPIRY} }},
  {{ services = "batch", notify = [] }},
  {{ services = "db", hours = "Mon-Sun 12:20-13:00 UTC", notify = [] }},
  {{ services = "db", notify = "dba", then = "eva", take_within_minutes = 5 }},
  {{ severities = "medium", notify = "finn", then = "gus", take_within_minutes = 5 }},
  {{ notify = "ana", then = ["ben", "cy"], take_within_minutes = [5, 4, 5] }},
]
"""
"""Every route ends with somebody whose channel never fails, so the fallback is never needed."""

CONTACTS = {
    "ana": {"ana text": 0, "ana call": 2},
    "ben": {"ben call": 0},
    "dba": {"dba push": 0, "dba text": 2, "dba call": 4},
    "rex": {"rex text": 0, "rex call": 2},
    **{name: {f"{name} text": 0} for name in ("finn", "hana", "ivo")},
    **{name: {f"{name} push": 0} for name in ("cy", "eva", "gus", "kim", "jo", "lou", "zoe")},
}
"""Each person's contacts in order, with the minutes that pass after the previous one.

They are the urgent rules of Ana and Rex, and the ordinary rules of Finn. Eva has no number, so her call is skipped.
"""
COVERS = {"hana": "kim", "jo": "lou"}
"""Who may cover for Hana, who is on call for `data`, and for Jo, whom the team `leads` names."""
UNRELIABLE = ["ana text", "ana call", "ben call", "dba push", "dba text", "finn text", "rex text"]


@dataclass(frozen=True)
class Chain:
    """The people of each step, and the minutes to wait after it. Without `rounds`, the steps repeat forever."""

    steps: tuple[tuple[str, ...], ...]
    waits: tuple[int, ...]
    rounds: int | None = None

    @property
    def people(self):
        return {person for step in self.steps for person in step}


def chains(on_call, lead):
    """Return the chain of each route, by the name in its `notify`, while these people are paged for Hana and Jo."""
    return {
        "data": Chain(((on_call,), ("ivo", lead)), (3, 5)),
        "dba": Chain((("dba",), ("eva",)), (5, 5)),
        "finn": Chain((("finn",), ("gus",)), (5, 5)),
        "ana": Chain((("ana",), ("ben",), ("cy",)), (5, 4, 5)),
    }


LONGEST_WAIT = timedelta(minutes=5)
BRIEF_ALERT = timedelta(seconds=30)
CLOSING_SILENCES = timedelta(hours=4)
RANK = {"low": 0, "medium": 1, "high": 2, "critical": 3}
SERVICES = {"A": "shop", "B": "shop", "C": "db", "D": "db", "E": "batch", "F": "shop", "G": "shop"}
LABELS = {"F": {"alertname": "A", "team": "data"}}
"""F differs from A only in a label."""
DECLARED = "G"
SILENCES = {
    "shop": "ABFG",
    "db": "CD",
    'team="data"': "F",
    'alertname=~"A|C"': "ACF",
    'service="shop",team!="data"': "ABG",
}
"""The services and matchers that are silenced, each with the alerts that it covers."""

keys = st.sampled_from(sorted(SERVICES))
severities = st.sampled_from(["high", "critical", "medium", "critical", "high", "low"])


def name_in_messages(key):
    return f"{LABELS.get(key, {}).get('alertname', key)} on {SERVICES[key]}"
