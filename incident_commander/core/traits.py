"""Defines the traits that distinguish the live environment from a demo run.

Code whose behaviour differs between environments should check the specific trait that it depends on. It should never
check whether an incident is a demo incident.
"""

from dataclasses import dataclass, replace
from typing import Literal

from .base import RunId

World = Literal["live", "practice"]


@dataclass(frozen=True, slots=True, kw_only=True)
class Traits:
    """The traits that determine how the incidents of an environment are handled.

    Attributes:
        world: Selects the trust levels, policy rules, knowledge articles and analysis workers that incidents use.
        simulated: Whether incidents are labelled as simulated. The figures of demo incidents are never combined with
            those of real incidents.
        staffed: Whether people are on call. If so, they are paged, and they can acknowledge, regroup and close an
            incident or order an action. If not, the response stages send the updates, and an incident ends when it is
            escalated.
        followed_up: Whether an incident stays open until its alerts clear. If so, it is investigated again, and it can
            be reopened, retitled or merged. If not, an incident covers one burst of alerts and is investigated once.
        own_monitoring: Whether alerts and telemetry come from the organisation's own tools. If so, the settings for
            service names, alert expiry, connections and the detection of silent senders apply, and log lines are
            hidden from readers who may not see them.
        learns: Whether the learned evidence weights and alert grouping statistics are applied to these incidents and
            updated from them.
        priced: Whether the cost of an incident is computed from the cost file.
        shares_quarantine: Whether the quarantine of a voter applies to the whole installation rather than to one
            incident.
        may_use_models: Whether language models and AI services may be called by default. If not, a separate setting
            must enable the calls, because they cost money.
        always_votes: Whether the agents vote even if no telemetry source is connected.
        is_private: Whether reading an incident needs a role. If not, the reasons that it records must not name or
            quote people.
    """

    world: World
    simulated: bool
    staffed: bool
    followed_up: bool
    own_monitoring: bool
    learns: bool
    priced: bool
    shares_quarantine: bool
    may_use_models: bool
    always_votes: bool
    is_private: bool


LIVE = Traits(
    world="live",
    simulated=False,
    staffed=True,
    followed_up=True,
    own_monitoring=True,
    learns=True,
    priced=True,
    shares_quarantine=True,
    may_use_models=True,
    always_votes=False,
    is_private=True,
)
PRACTICE = Traits(
    world="practice",
    simulated=True,
    staffed=False,
    followed_up=False,
    own_monitoring=False,
    learns=False,
    priced=False,
    shares_quarantine=False,
    may_use_models=False,
    always_votes=True,
    is_private=False,
)
FIX_AHEAD = replace(LIVE, staffed=False, followed_up=False, learns=False, priced=False, may_use_models=False)
"""The traits of the record of a risk's fix, which acts on the live environment but is not an incident."""
SELF_TEST = replace(LIVE, learns=False, priced=False, may_use_models=False)
"""The traits of the incident of a self-test."""


def get_environment_traits(run: RunId | None) -> Traits:
    """Return the traits of a demo run, or of the live environment if `run` is None.

    This function does not load the environment, because that could require restoring a simulation.
    """
    return LIVE if run is None else PRACTICE
