"""Repeats the last vote on a stored incident with one agent or one kind of telemetry left out.

A real incident cannot be rebuilt from a seed, so its telemetry is read again, up to the time of the vote.
"""

from dataclasses import dataclass, replace

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.ballot import VOTERS
from incident_commander.core.fixes.plan import Plan
from incident_commander.core.ports import Environments
from incident_commander.core.record import IncidentRecord
from incident_commander.core.texts import wording as text
from incident_commander.fixes.agents import diagnosis
from incident_commander.fixes.agents.case import Case
from incident_commander.incidents.stage_context import load_record
from incident_commander.incidents.stages import Stages
from incident_commander.incidents.workers import Workers

from .rebuilding import MAX_ROUNDS, NOTHING, RebuiltIncident, Withheld, withhold_case_data
from .vote_again import SIGNALS, NotReplayable, list_advising_models, vote_on_rebuilt_incident
from .voting import VoteReplay
from .what_if import Replayed, WhatIf


@dataclass(frozen=True, slots=True)
class StoredVotes:
    """Repeats stored votes to find out which agents and telemetry a decision depended on."""

    stages: Stages
    environments: Environments
    workers: Workers

    async def repeat(self, incident_id: IncidentId) -> tuple[list[Replayed], str]:
        """Repeat an incident's last vote, first unchanged and then once for each agent or kind of telemetry left out.

        Returns:
            The results, and a message if the unchanged vote differs from the stored one (otherwise an empty string).

        Raises:
            UnknownIncident: There is no such incident.
            NotReplayable: The agents have not voted on the incident.
        """
        whole = await load_record(self.stages.database, incident_id)
        voted = whole.latest("quorum.reached", "quorum.failed")
        events = tuple(event for event in whole.events if voted and event.sequence <= voted.sequence)
        record = IncidentRecord(whole.incident, events)
        began = record.stage_event("stage.started", "deliberate")
        if began is None:
            raise NotReplayable("the agents have not voted on this incident, so there is no vote to repeat")
        environment = await self.environments.environment(record.incident.practice_run)
        case = await self.stages.case_at(record, environment, began.occurred_at)
        found = (await self.workers.run(_variants, _as_of_then(case), record.plans)).value
        stored = text.describe_plan(record.chosen) if record.chosen else ""
        is_same = stored == ("" if found[0].ending == "no_quorum" else found[0].decision)
        original = "" if is_same else f" The original result was: {stored or 'no decision'}."
        if models := list_advising_models(record.newest_investigation):
            advice = f"The original vote used advice from {text.join_with_and(models)}."
            return found, f"{advice} This version votes without a model's advice.{original}"
        return found, "" if is_same else f"The sources return different data now.{original}"


def _as_of_then(case: Case) -> Case:
    """Return the case with its alerts in the state that they had at `case.now`."""
    alerts = (
        alert.updated({"status": "firing"}) if alert.ends_at is None or alert.ends_at > case.now else alert
        for alert in case.alerts
        if alert.starts_at <= case.now
    )
    return replace(case, alerts=tuple(alerts))


def _variants(case: Case, plans: tuple[Plan, ...]) -> list[Replayed]:
    def rebuilt(withheld: Withheld) -> RebuiltIncident:
        seen = withhold_case_data(case, withheld)
        return RebuiltIncident([seen] * MAX_ROUNDS, [True] * MAX_ROUNDS, diagnosis.examine(seen).diagnosis, plans)

    whole = rebuilt(NOTHING)
    tried = [(whole, WhatIf()), *((whole, WhatIf(absent=(voter,))) for voter in VOTERS)]
    tried += [(rebuilt(each), WhatIf(withheld=each)) for each in (Withheld(signals=(signal,)) for signal in SIGNALS)]
    found = [vote_on_rebuilt_incident(incident, suppose, _explain_unjustified_plan)[0] for incident, suppose in tried]
    result = found[0].ending, found[0].decision
    return [each.updated({"flips": (each.ending, each.decision) != result}) for each in found]


def _explain_unjustified_plan(votes: VoteReplay, plan: Plan, round: int) -> str:
    return "" if diagnosis.justifies_plan(votes.rebuilt.diagnosis, plan) else "the cause is too uncertain to act on"
