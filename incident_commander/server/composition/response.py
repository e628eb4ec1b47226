"""Creates the services that take an incident from its first alert to its postmortem."""

from dataclasses import dataclass, replace
from datetime import timedelta
from functools import partial

from incident_commander.alerts import Intake, merge_into_incident
from incident_commander.alerts.sqs_consumers import SqsConsumers
from incident_commander.core.access.senders import is_sender_authenticated
from incident_commander.core.base import IncidentId
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import MemoryMode
from incident_commander.core.store import build_workflow_database_url
from incident_commander.demo.runs.driver import DemoDriver
from incident_commander.demo.runs.pacing import apply_pacing
from incident_commander.fixes.consensus.quarantine import load_rules
from incident_commander.fixes.policy.gate import Gate
from incident_commander.fixes.policy.register import StoredRegister
from incident_commander.incidents.fixing.trust import TrustStore
from incident_commander.incidents.follow_up import FollowUp
from incident_commander.incidents.impact.assessor import Assessor
from incident_commander.incidents.learning.memory import LocalMemory
from incident_commander.incidents.learning.service import Learning
from incident_commander.incidents.lifecycle import Lifecycle
from incident_commander.incidents.proposals.permission import ProposalPermission
from incident_commander.incidents.proposals.recall import FixRecall
from incident_commander.incidents.proposals.requests import ProposalRequests
from incident_commander.incidents.recheck import Recheck
from incident_commander.incidents.same_cause import SameCause
from incident_commander.incidents.spreading.dispatcher import Dispatcher
from incident_commander.incidents.stages import Stages
from incident_commander.incidents.summaries.summariser import Summariser
from incident_commander.incidents.voting.faults import InjectedFaults
from incident_commander.incidents.voting.quarantine import Quarantine
from incident_commander.incidents.workflows.queue import InvestigationQueue
from incident_commander.oncall.channels import AppriseNotifier
from incident_commander.oncall.decisions.histories import load_alert_holders

from .environments import AllEnvironments
from .foundation import Foundation
from .loading import LoadedSections
from .models import ConnectedModels


@dataclass(frozen=True, slots=True)
class Response:
    """The services that respond to incidents. `exports` holds the health status of each incident cost export."""

    intake: Intake
    queues: SqsConsumers
    stages: Stages
    lifecycle: Lifecycle
    dispatcher: Dispatcher
    follow_up: FollowUp
    summariser: Summariser
    memory: LocalMemory
    learning: Learning
    assessor: Assessor
    exports: dict[str, HealthRow]


def build_response(
    base: Foundation, environments: AllEnvironments, models: ConnectedModels, mode: MemoryMode
) -> Response:
    """Create the services. `mode` determines which past incidents are recalled."""
    settings, database = base.settings, base.database

    async def opened(incident_id: IncidentId) -> None:
        await follow_up.queue_new_incident(incident_id)

    connections, loaded, exports = environments.connections, environments.reloader.loaded, dict[str, HealthRow]()
    intake = Intake(database, environments, opened, loaded.names, timedelta(hours=settings.alert_expiry_hours))
    assessor = Assessor(database, connections.environment, None, (), exports)
    memory, learning = LocalMemory(database, mode), Learning(database)
    workflows = build_workflow_database_url(settings.resolved_workflow_database_url(), with_limits=True)
    waiting = InvestigationQueue(settings.concurrent_investigations, lambda: intake.in_storm)
    dispatcher = Dispatcher(database, workflows, waiting)
    stages = _stages(base, environments, models, intake, assessor, memory, learning)
    summariser = Summariser(database, is_busy=lambda: len(waiting) > 0)
    stages = replace(stages, read_elsewhere=dispatcher.read, summarise=summariser.request)
    drive = DemoDriver(database, environments.company).drive
    lifecycle = Lifecycle(database, environments, stages, drive, workflows, waiting, partial(apply_pacing, database))
    proposals = ProposalRequests(
        database, ProposalPermission(database, environments, stages.gate), stages.approval_wait
    )
    update_proposals = proposals.update if mode == "off" else FixRecall(stages, proposals).update
    recheck = Recheck(stages, environments)
    follow_up = FollowUp(database, lifecycle.take_turn, changed=recheck.change, update_proposals=update_proposals)
    queues = SqsConsumers(loaded.queue_clients, intake, settings.sns_topics)

    def use_sections(loaded: LoadedSections) -> None:
        intake.names = loaded.names
        assessor.use(connections.environment)
        problem = connections.section_problems.get("costs")
        unusable = problem.reason if problem and not problem.uses_last_good else ""
        assessor.use_file(loaded.settings.find_file("costs"), loaded.names.values(), unusable)
        follow_up.use_configuration(loaded.environment.configuration, can_act=not base.parts.why_no_actions())
        queues.use_clients(loaded.queue_clients)

    environments.reloader.follow(use_sections)
    return Response(
        intake, queues, stages, lifecycle, dispatcher, follow_up, summariser, memory, learning, assessor, exports
    )


def _stages(
    base: Foundation,
    environments: AllEnvironments,
    models: ConnectedModels,
    intake: Intake,
    assessor: Assessor,
    memory: LocalMemory,
    learning: Learning,
) -> Stages:
    settings, database = base.settings, base.database

    async def merge_incidents(into: IncidentId, merged: IncidentId, reason: str) -> None:
        context, holders = await intake.live_context(), await load_alert_holders(database, environments.routing, merged)
        await merge_into_incident(database, context, into, merged, "response", reason, holders=holders)

    return Stages(
        database=database,
        analysts=base.analysts,
        catalogue=base.catalogue,
        voters=base.voters,
        faults=InjectedFaults(database),
        quarantine=Quarantine(database, load_rules()),
        rule=base.quorum,
        gate=Gate(base.catalogue, base.verify, StoredRegister(database, base.ladder), base.parts.why_no_actions),
        trust=TrustStore(database, base.ladder),
        memory=memory,
        notifier=AppriseNotifier(settings.notify_urls),
        expire=intake.expire,
        approval_wait=timedelta(hours=settings.approval_wait_hours),
        models=models.in_use,
        same_cause=SameCause(database, merge_incidents),
        assess=assessor.assess,
        learning=learning,
        is_sender_authenticated=partial(is_sender_authenticated, settings, secret=base.alert_secret),
        routing=environments.routing,
    )
