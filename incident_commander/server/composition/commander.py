"""Defines the container for all services of one process."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from fastapi import FastAPI

from incident_commander.alerts import Intake
from incident_commander.alerts.sqs_consumers import SqsConsumers
from incident_commander.core.access import Authenticator, TokenSource
from incident_commander.core.configuration.watcher import ConfigurationWatcher
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.demo.simulator import DemoCompany
from incident_commander.incidents.follow_up import FollowUp
from incident_commander.incidents.impact.assessor import Assessor
from incident_commander.incidents.lifecycle import Lifecycle
from incident_commander.incidents.people.manual import ManualControl
from incident_commander.incidents.people.permission import Permission
from incident_commander.incidents.risks.scan import RiskScanner
from incident_commander.incidents.slack.questions import SlackAsking
from incident_commander.incidents.spreading.dispatcher import Dispatcher
from incident_commander.incidents.stages import Stages
from incident_commander.incidents.summaries.summariser import Summariser
from incident_commander.incidents.voting.ballots import Voters
from incident_commander.incidents.workers import Workers
from incident_commander.oncall.duty.overrides import Overrides
from incident_commander.oncall.service import Notifications
from incident_commander.web.api import LostAlerts
from incident_commander.web.setup.live import LiveConnections
from incident_commander.web.setup.live_model import LiveModel
from incident_commander.web.views.incident.slack_threads import SlackThreads
from incident_commander.web.views.operations import Operations
from incident_commander.web.views.recording.recorder import RunRecorder

from ..operating.jobs import Job
from ..operating.leadership import Leadership
from .reloading import EnvironmentInUse

if TYPE_CHECKING:
    from incident_commander.fixes.journal import JournalExecutor
    from incident_commander.fixes.routing import RoutingExecutor


@dataclass(frozen=True, slots=True)
class Commander:
    """The services of one process, built but not started.

    `summariser` is None if nobody will look at the pages of this process's incidents.
    """

    settings: Settings
    database: Database
    leadership: Leadership
    parts: ConfigurationWatcher
    company: DemoCompany
    intake: Intake
    stages: Stages
    lifecycle: Lifecycle
    dispatcher: Dispatcher
    follow_up: FollowUp
    summariser: Summariser | None
    manual: ManualControl
    operations: Operations
    recorder: RunRecorder
    analysts: Workers
    judges: Workers
    verifiers: Workers
    voters: Voters
    token: TokenSource
    access: Authenticator
    api: FastAPI
    reloader: EnvironmentInUse
    asking: SlackAsking | None
    sources: LiveConnections
    queues: SqsConsumers
    model: LiveModel
    notifications: Notifications
    lost_alerts: LostAlerts
    permission: Permission
    exports: dict[str, HealthRow]
    assessor: Assessor
    overrides: Overrides
    model_queue: Job
    slack_threads: SlackThreads | None
    scanner: RiskScanner

    @property
    def executor(self) -> JournalExecutor | RoutingExecutor | None:
        """The executor for the systems that are connected now, or None if no action can run on any."""
        return self.reloader.loaded.executor
