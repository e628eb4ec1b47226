"""Creates the services that notify people and let them work on incidents."""

from dataclasses import dataclass
from datetime import timedelta
from functools import partial

from incident_commander.core.configuration.editor import SectionEditor
from incident_commander.core.health import HealthRow
from incident_commander.demo.replay.stored_votes import StoredVotes
from incident_commander.demo.runs.demo import Demos
from incident_commander.incidents.backtest.service import Backtesting
from incident_commander.incidents.fixing.approvals import Approvals
from incident_commander.incidents.ledger_verifier import LedgerVerifier
from incident_commander.incidents.people.action_items import ActionItems
from incident_commander.incidents.people.assignees import Assignees
from incident_commander.incidents.people.manual import ManualControl
from incident_commander.incidents.people.orders import Orders
from incident_commander.incidents.proposals.answers import ProposalAnswers
from incident_commander.incidents.proposals.permission import ProposalPermission
from incident_commander.incidents.risks.fix_ahead import FixAhead
from incident_commander.incidents.risks.service import RiskService
from incident_commander.incidents.slack.questions import SlackAsking
from incident_commander.incidents.summaries.live_queries import LiveQueries
from incident_commander.llm.services import build_endpoint_state, list_ai_service_states
from incident_commander.oncall.channels import SlackOverHttps
from incident_commander.oncall.duty.absences.service import Absences
from incident_commander.oncall.duty.overrides import Overrides
from incident_commander.oncall.personal.service import PersonalChannels
from incident_commander.oncall.routes.reloading import ROUTES
from incident_commander.oncall.service import Notifications
from incident_commander.web.setup.allowed_fixes import AllowedFixes
from incident_commander.web.setup.changes import SettingsEditor
from incident_commander.web.setup.drill.service import Drills
from incident_commander.web.setup.known_senders import KnownSenders
from incident_commander.web.setup.self_test.service import SelfTests
from incident_commander.web.setup.service import Setup
from incident_commander.web.views.incident.conversations import Conversations
from incident_commander.web.views.incident.slack_threads import SlackThreads
from incident_commander.web.views.operations import Operations

from ..connections import build_usage_limits, create_slack_client, create_usage_reports
from ..health import build_health_rows
from ..operating.parts import ISSUE_TRACKER, STATUS_PAGE, find_section_problem
from .environments import AllEnvironments
from .foundation import Foundation
from .models import ConnectedModels
from .response import Response


@dataclass(frozen=True, slots=True)
class SlackServices:
    """The Slack services: the client, approval requests, and answers in threads. Each is None if not configured."""

    client: SlackOverHttps | None
    asking: SlackAsking | None
    threads: SlackThreads | None


def build_operations(
    base: Foundation, environments: AllEnvironments, models: ConnectedModels, response: Response
) -> tuple[Operations, SlackServices]:
    """Create the services that handle user actions from the pages, the API and Slack."""
    settings, database, lifecycle, stages = base.settings, base.database, response.lifecycle, response.stages
    routing, connections, model = environments.routing, environments.connections, models.live
    manual = ManualControl(database, lifecycle.answer_approval, timedelta(minutes=settings.close_silence_minutes))
    proposals = ProposalAnswers(database, ProposalPermission(database, environments, stages.gate))
    approvals = Approvals(database, base.catalogue, lifecycle.answer_approval, routing, proposals)
    api = settings.backend_url.rstrip("/")
    notifications = Notifications(
        database, routing, base.page, api=api, routes=base.parts.groups[ROUTES.name], message_text=base.message_text
    )
    slack = create_slack_client(settings)
    asking = (
        SlackAsking(database, approvals.pending, slack, base.page, message_text=base.message_text) if slack else None
    )
    changes = SettingsEditor(database, settings)
    parts = (base.analysts, asking, connections, response.queues, model, notifications)
    risks = RiskService(
        database, lambda: connections.environment.capacities, timedelta(minutes=settings.risk_scan_minutes)
    )
    senders = KnownSenders(database, base.alert_secret, notifications, settings.resolved_public_url())

    async def broken_parts() -> tuple[HealthRow, ...]:
        return (*await base.leadership.rows(), *await risks.health(), *senders.build_health_rows())

    overrides = Overrides(database, routing)
    sections = SectionEditor(database, settings, find_section_problem, notifications.inform_admins)
    operations = Operations(
        database=database,
        company=environments.company,
        environments=environments,
        lifecycle=lifecycle,
        demos=Demos(database, environments.company, lifecycle.practise, settings.demo_seconds),
        approvals=approvals,
        teams=settings.teams,
        intake=response.intake,
        manual=manual,
        assignees=Assignees(
            database, lambda: routing.file.people if routing.file else (), lambda name: routing.directory.identify(name)
        ),
        orders=Orders(database, environments, base.catalogue, stages.gate, lifecycle.answer_approval),
        fix_ahead=FixAhead(database, environments, base.catalogue, stages.gate),
        action_items=ActionItems(database, None, base.page),
        stored_votes=StoredVotes(stages, environments, base.judges),
        faults=stages.faults,
        trust=stages.trust,
        backtesting=Backtesting(database, base.ladder, settings.data_dir),
        quarantine=stages.quarantine,
        memory=response.memory,
        learning=response.learning,
        usage=create_usage_reports(settings, database),
        personal_channels=PersonalChannels(database, routing, settings),
        notifications=notifications,
        overrides=overrides,
        absences=Absences(database, notifications, overrides),
        risks=risks,
        ledger_verifier=LedgerVerifier(database, base.verifiers),
        setup=Setup(
            changes,
            connections,
            environments.connect,
            response.intake,
            manual,
            notifications,
            base.catalogue,
            model,
            sections,
            senders,
            response.queues,
        ),
        drills=Drills(database, connections, notifications, base.catalogue, stages.gate),
        self_tests=SelfTests(database, connections, notifications.routing, manual),
        allowed_fixes=AllowedFixes(connections, sections, base.catalogue, stages.trust, base.parts.why_no_actions),
        health=partial(build_health_rows, settings, database, *parts, response.exports, broken_parts, base.parts.rows),
        public_keys=base.voters.public_keys,
        rule=base.quorum,
        ai_services=(),
        paused_ai_services=model.resting,
        conversations=Conversations(database, None),
        live_queries=LiveQueries(stages, environments, environments.connect),
    )

    def use_live_sections() -> None:
        operations.status_file = base.parts.current(STATUS_PAGE)
        operations.action_items.client = base.parts.current(ISSUE_TRACKER)
        sections.settings = base.parts.variables

    base.parts.follow(use_live_sections)
    model.follow(partial(_use_model, operations, environments, models, response))
    return operations, SlackServices(slack, asking, _threads(base, operations, slack))


def _use_model(
    operations: Operations, environments: AllEnvironments, models: ConnectedModels, response: Response
) -> None:
    """Make the pages show the connected model, and let it answer questions."""
    settings, services = models.live.settings, models.live.services
    endpoints = [build_endpoint_state(services.endpoint.endpoint)] if services and services.endpoint else []
    operations.ai_services = (*endpoints, *list_ai_service_states(settings.model_dump()))
    operations.usage.limits = build_usage_limits(settings)
    operations.conversations.model = None
    if (investigations := models.in_use.investigations) is not None:
        from incident_commander.incidents.model.answers import ModelAnswers  # the clients of models load slowly

        operations.conversations.model = ModelAnswers(
            investigations, response.stages, environments, environments.connect
        )


def _threads(base: Foundation, operations: Operations, slack: SlackOverHttps | None) -> SlackThreads | None:
    settings = base.settings
    if not (slack and settings.slack_bot_token and settings.slack_signing_secret):
        return None
    approvers = frozenset(settings.slack_approvers)
    return SlackThreads(operations, slack, settings.slack_channel, approvers, base.page, message_text=base.message_text)
