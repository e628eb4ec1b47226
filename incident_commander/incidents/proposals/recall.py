"""Offers a fix that has worked before when its fault shows again. No model takes part in this."""

import logging
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from incident_commander.core.base import IncidentId
from incident_commander.core.fixes.approval_options import find_model_option
from incident_commander.core.fixes.copies import list_unused_copies
from incident_commander.core.fixes.plan import NO_INVESTIGATION, ApprovalRequest, Proposal
from incident_commander.core.fixes.possible_fixes import FixRefused
from incident_commander.core.record import IncidentRecord
from incident_commander.fixes.written.signature import has_signature

from ..learning.remembered_fixes import RememberedFix, list_remembered_fixes
from ..model.written_fixes import IncidentWriting
from ..stage_context import read_incident_record
from ..stages import Stages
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
            if not (fixes := await list_remembered_fixes(unit)) or await unit.has_earlier_worker("0.6"):
                return due
            alerts = await unit.alerts.of_incident(incident_id)
            firing = {(alert.name, alert.service) for alert in alerts if alert.status == "firing"}
            fixes = [fix for fix in fixes if fix.alerts & firing]
            record = await read_incident_record(unit, incident_id) if fixes else None
        if record is None or not _should_look(record, now):
            self._next_looks.pop(incident_id, None)
            return due
        if self._next_looks.get(incident_id, now) <= now:
            self._next_looks[incident_id] = now + RECALL_INTERVAL
            await self._offer_first_match(record, fixes)
        return min(filter(None, (due, self._next_looks[incident_id])))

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
                has_signature, case, fix.signature, max([fix.recovered_at, *endings])
            )
            try:
                if matched.value:
                    plan = await renew_fix(fix, writing, stages.is_sender_authenticated)
                    # A copy has no action, and is on offer as soon as its review is stored.
                    if plan.action and not await self.requests.offer(
                        record, Proposal(number=NO_INVESTIGATION, plan=plan)
                    ):
                        self._next_looks[case.incident.id] += RETRY_REFUSED_AFTER
                    return
            except FixRefused as refusal:
                log.info("incident=<%s> | a remembered fix is not offered: %s", case.incident.id, refusal)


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
