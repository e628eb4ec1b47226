"""Defines the container for all services of one process."""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from fastapi import FastAPI

from ..access import Authenticator, TokenSource
from ..api import LostAlerts
from ..business.assessor import Assessor
from ..domain.health import HealthRow
from ..domain.settings import Settings
from ..ingest import Intake
from ..onboarding.live import LiveConnections
from ..onboarding.live_model import LiveModel
from ..operating.jobs import Job
from ..operating.leadership import Leadership
from ..operating.part_monitor import PartMonitor
from ..paging.on_call.overrides import Overrides
from ..paging.service import Notifications
from ..response.follow_up import FollowUp
from ..response.lifecycle import Lifecycle
from ..response.manual import ManualControl
from ..response.people.permission import Permission
from ..response.slack.questions import SlackAsking
from ..response.spreading.dispatcher import Dispatcher
from ..response.stages import Stages
from ..response.summaries.summariser import Summariser
from ..response.voting import Voters
from ..response.workers import Workers
from ..risks.scan import Scanner
from ..sandbox import PracticeCompany
from ..store import Database
from ..views.operations import Operations
from ..views.recording.recorder import Recorder
from ..views.slack_threads import SlackThreads

if TYPE_CHECKING:
    from ..actions.journal import JournalExecutor
    from ..actions.routing import RoutingExecutor
    from ..ingest.sqs import SqsConsumers


@dataclass(frozen=True, slots=True)
class Commander:
    """The services of one process, built but not started.

    `summariser` is None if nobody will look at the pages of this process's incidents.
    """

    settings: Settings
    database: Database
    leadership: Leadership
    parts: PartMonitor
    company: PracticeCompany
    intake: Intake
    stages: Stages
    lifecycle: Lifecycle
    dispatcher: Dispatcher
    follow_up: FollowUp
    summariser: Summariser | None
    manual: ManualControl
    operations: Operations
    recorder: Recorder
    analysts: Workers
    judges: Workers
    verifiers: Workers
    voters: Voters
    token: TokenSource
    access: Authenticator
    api: FastAPI
    executor: "JournalExecutor | RoutingExecutor | None"
    asking: SlackAsking | None
    sources: LiveConnections
    queues: "SqsConsumers | None"
    model: LiveModel
    notifications: Notifications
    lost_alerts: LostAlerts
    permission: Permission
    exports: dict[str, HealthRow]
    assessor: Assessor
    overrides: Overrides
    model_queue: Job
    slack_threads: SlackThreads | None
    scanner: Scanner
