"""Offers a fix that has worked before when its fault shows again. No model takes part in this."""

import logging
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.approval_options import ApprovalOption, find_model_option
from incident_commander.core.fixes.copies import list_unused_copies
from incident_commander.core.fixes.plan import NO_INVESTIGATION, ApprovalRequest, Proposal
from incident_commander.core.fixes.possible_fixes import FixRefused
from incident_commander.core.record import IncidentRecord
from incident_commander.fixes.written.signature import has_signature

from ..learning.remembered_fixes import RememberedFix, list_familiar_alerts, list_remembered_fixes, read_candidate
from ..model.written_fixes import IncidentWriting
from ..stage_context import read_incident_record
from ..stages import Stages
from .examination import collect_agent_opinions
from .renewal import renew_fix
from .requests import RETRY_REFUSED_AFTER, ProposalRequests, is_undisturbed

RECALL_INTERVAL = timedelta(seconds=20)  # The lines that identify a fault can arrive after its alert.
RECALL_PERIOD = timedelta(minutes=10)  # How long the search goes on after the last stage of an investigation.

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class FixRecall:
    """Adds the remembered fixes to the proposals of `requests`."""

    stages: Stages
    requests: ProposalRequests
    _next_looks: dict[IncidentId, datetime] = field(default_factory=dict, init=False)

    async def update(self, incident_id: IncidentId) -> datetime | None:
        """Like `ProposalRequests.update`. Telemetry is read only if a remembered fix has ended a firing alert."""
        due, now = await self.requests.update(incident_id), self.stages.database.now()
        async with self.stages.database.read() as unit:
            familiar = await list_familiar_alerts(unit, incident_id)
            is_possible = familiar and not await unit.has_earlier_worker("0.6")
            record = await read_incident_record(unit, incident_id) if is_possible else None
        if record and record.standing_label and (option := find_model_option(record)):
            await self._withdraw_if_corrected(record, option)
        if record is None or not _should_look(record, now):
            self._next_looks.pop(incident_id, None)
            return due
        if self._next_looks.get(incident_id, now) <= now:
            self._next_looks[incident_id] = now + RECALL_INTERVAL
            async with self.stages.database.read() as unit:
                fixes = [fix for fix in await list_remembered_fixes(unit) if fix.alerts & familiar]
            if fixes := [fix for fix in fixes if not _find_corrector(record, fix)]:
                await self._offer_first_match(record, fixes)
        return min(filter(None, (due, self._next_looks[incident_id])))

    async def _withdraw_if_corrected(self, record: IncidentRecord, option: ApprovalOption) -> None:
        """End the open request for a remembered fix if a person has since stated another cause."""
        async with self.stages.database.read() as unit:
            fix = await read_candidate(unit, record.incident.id, option.plan)
        if fix and option.proposal and option.proposal.is_remembered and (person := _find_corrector(record, fix)):
            await self.requests.end(record.incident.id, corrected_by=person)

    async def _offer_first_match(self, record: IncidentRecord, fixes: list[RememberedFix]) -> None:
        stages, environment = self.stages, await self.requests.permission.environments.environment(None)
        case = await stages.case_at(record, environment, await environment.clock.now())
        writing = IncidentWriting(stages.database, stages.analysts, stages.catalogue, case, environment)
        endings = [
            change.occurred_at
            for change in record.of_kind("incident.status_changed")
            if change.payload["to"] in ("resolved", "closed")
        ]
        for fix in fixes:
            matched = await stages.analysts.examine(
                has_signature, case, fix.signature, [*fix.faults.values()], max([fix.recovered_at, *endings])
            )
            try:
                if matched.value:
                    await self._offer(record, fix, writing)
                    return
            except FixRefused as refusal:
                log.info("incident=<%s> | a remembered fix is not offered: %s", case.incident.id, refusal)

    async def _offer(self, record: IncidentRecord, fix: RememberedFix, writing: IncidentWriting) -> None:
        plan = await renew_fix(fix, writing, self.stages.is_sender_authenticated)
        if plan.action is None:  # A copy is on offer as soon as its review is stored.
            return
        # The built-in checks often miss the faults that needed a model, so their objections are only shown.
        opinions = await collect_agent_opinions(plan, writing.case, writing.analysts)
        if not await self.requests.offer(record, Proposal(number=NO_INVESTIGATION, plan=plan, opinions=opinions)):
            self._next_looks[record.incident.id] += RETRY_REFUSED_AFTER


def _find_corrector(record: IncidentRecord, fix: RememberedFix) -> str:
    """Return who has stated a cause in which none of the fix's services is at fault, or an empty string."""
    label = record.standing_label
    involved = {name.lower() for name in fix.signature.services}
    return label.by if label and involved.isdisjoint(map(str.lower, label.services)) else ""


def _should_look(record: IncidentRecord, now: datetime) -> bool:
    # One remembered fix is offered each time that the incident recurs, and again after each other fix.
    since = max((event.sequence for event in (record.reopened, record.latest("action.requested")) if event), default=0)
    requests = (event.payload for event in record.of_kind("approval.requested") if event.sequence > since)
    proposals = filter(None, (ApprovalRequest.model_validate(request).proposal for request in requests))
    was_offered = any(new.is_remembered for new in proposals) or any(
        copy.history for copy in list_unused_copies(record)
    )
    is_recent = any(now - stage.recorded_at < RECALL_PERIOD for stage in record.of_kind("stage.finished"))
    return (
        is_recent
        and not was_offered
        and record.incident.traits.followed_up
        and is_undisturbed(record, now)
        and not find_model_option(record)
    )
