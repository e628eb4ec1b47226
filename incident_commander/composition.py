"""The composition root: builds every service from the settings, and starts and stops them. No Reflex here."""

import asyncio
import contextlib
import secrets
from collections.abc import AsyncIterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import cache, partial
from typing import TYPE_CHECKING

import httpx
from fastapi import FastAPI

from .access import Attempts, Authenticator, TokenSource, token_source
from .access.identity import Identity
from .access.slack_signature import SlackSignatures
from .actions.catalogue import load_catalogue
from .actions.gate import Gate
from .actions.irreversible import PersonForIrreversible
from .actions.policy import DenyAll
from .actions.policy_file import load_policy
from .actions.register import StoredRegister
from .api import ApiServices, LostAlerts, SlackApp, build_api
from .api.guards.gate import in_process
from .backtest import shadow
from .backtest.service import Backtesting
from .business.assessor import PRICES_SECONDS, Assessor
from .connections import (
    consumers,
    faculties_of,
    live_environment_of,
    outlook_of,
    routing_of,
    service_names,
    slack_of,
    sources_of,
    usage_of,
)
from .consensus.certificate import verify_certificate
from .consensus.keys import GivenKeys, Keyring, key_source
from .consensus.quarantine import load_rules
from .consensus.rule import rule
from .domain.ballot import Certificate
from .domain.base import IncidentId, JsonObject, RunId
from .domain.findings import Prediction
from .domain.health import HealthRow
from .domain.incident import Incident
from .domain.memory import MemoryMode
from .domain.plan import Plan
from .domain.ports import Environment
from .domain.record import Comparison
from .domain.settings import Settings
from .domain.telemetry import Signal
from .health import health
from .ingest import Intake, Sns, SnsOverHttps, SnsTrust, integration, merge
from .notify import AppriseNotifier, Slack
from .notify.pagerduty import alert_keys
from .notify.trackers import tracker_of
from .operating import retention
from .operating.data_folder import prepare_data_folder
from .operating.jobs import Job, every, in_background
from .operating.keys import database_of, given_voter_keys
from .operating.leader import election, leader_lock
from .operating.traces import tracing
from .process import AlreadyRunning, installation_id, log_to_stderr
from .reasoning.services import configured
from .replay.stored_votes import StoredVotes
from .response.ai_advisor import AiAdvisor
from .response.approvals import Approvals
from .response.faults import Faults
from .response.follow_up import FollowUp
from .response.lifecycle import Lifecycle
from .response.manual import ManualControl
from .response.memory import LocalMemory, Remembering
from .response.notifying.service import Notifications
from .response.people.action_items import ActionItems
from .response.people.assistance import Assistance
from .response.people.orders import Orders
from .response.people.pagerduty import PagerDutyWebhooks
from .response.people.permission import Permission
from .response.practice import PracticeDriver
from .response.quarantine import Quarantine
from .response.same_cause import SameCause
from .response.scoring import Hindsight, compare_run, score_predictions
from .response.slack.questions import SlackAsking
from .response.stages import Stages
from .response.trust import Trust, installed_ladder
from .response.voter_processes import VoterProcesses, voter_command
from .response.voting import Voters, VotersHere
from .response.workers import Workers
from .sandbox import POLICY_FILE, Assumptions, PracticeCompany
from .sandbox.topology import Company
from .store import Database, migrate, workflow_url
from .store.url import make_folder
from .telemetry.recorded_changes import RecordedChanges
from .telemetry.sources import Sources
from .telemetry.unconfigured import blindfolded
from .ui.hosting.cache import cache_folder
from .views.operations import Operations
from .views.recording.recorder import Recorder

if TYPE_CHECKING:
    from .actions.journal import JournalExecutor
    from .actions.routing import RoutingExecutor
    from .ingest.sqs import SqsConsumers
    from .reasoning.ai_services import AiServices
    from .reasoning.model_catalogue import EndOfLifeCheck

__all__ = ["AlreadyRunning", "Commander", "build", "log_to_stderr", "running"]

JUDGES_REST_SECONDS = 30.0
"""How long the process that scores practice runs stays alive after the last one."""
TIDY_SECONDS = 1.0
"""How often alerts are expired, running practice simulations advanced and missing workflows started, wall clock."""
OTHERS_SECONDS = 0.5
"""How often a worker looks for the changes of other processes."""
RESUME_SECONDS = 4.0
"""How often the leader looks for workflows that nobody runs."""


@dataclass(frozen=True, slots=True)
class Commander:
    """The services of one process, built but not started."""

    settings: Settings
    database: Database
    company: PracticeCompany
    intake: Intake
    lifecycle: Lifecycle
    follow_up: FollowUp
    manual: ManualControl
    operations: Operations
    recorder: Recorder
    analysts: Workers
    judges: Workers
    voters: Voters
    token: TokenSource
    access: Authenticator
    api: FastAPI
    executor: "JournalExecutor | RoutingExecutor | None"
    asking: SlackAsking | None
    sources: Sources
    queues: "SqsConsumers | None"
    ai_services: "AiServices | None"
    end_of_life: "EndOfLifeCheck | None"
    notifications: Notifications
    lost_alerts: LostAlerts
    permission: Permission
    exports: dict[str, HealthRow]
    assessor: Assessor


def build(
    settings: Settings,
    *,
    awaited: bool = False,
    assumptions: Assumptions | None = None,
    services: Company | None = None,
    sns: Sns | None = None,
    without: frozenset[Signal] = frozenset(),
    memory: MemoryMode | None = None,
) -> Commander:
    """Create and connect all services, without starting them or using the network.

    Args:
        awaited: Someone waits for a practice run's scores, so compute them at once and not only when idle.
        assumptions: The practice company's assumed figures; None for those of the cited file.
        services: The practice company's services; None for those of its file.
        sns: The client for SNS certificates and subscription confirmations; None for the real SNS.
        without: Signals that are hidden from the agents in practice runs, to measure their value.
        memory: Which incidents are recalled; None for the value in the settings.

    Raises:
        PolicyError, CatalogueError, TrustError, QuorumError, QuarantineError, ResourcesError: a data file is invalid;
            the message names file and line.
        WeakToken: IC_OPERATOR_TOKEN is not a valid token.
        BadSettings: the settings of the issue tracker are incomplete.
        BadSlack: the Slack settings are incomplete.
        RoutingError, BadChannel: IC_NOTIFY_FILE or IC_NOTIFY_URLS is wrong.
        SourceMisconfigured: a setting of a telemetry source, or a file that it names, is wrong.
        ModelsError, PricesError: IC_MODEL_IDS, or a data file, is wrong.
    """
    token = token_source(settings.operator_token, settings.keys_dir)
    access = Authenticator(token, Attempts())
    database = database_of(settings)
    quorum = rule()
    catalogue = load_catalogue()
    analysts = Workers(settings.analysis_processes)
    judges = Workers(1, idle_seconds=JUDGES_REST_SECONDS, patient=not awaited)
    reported = RecordedChanges(database)
    sources = sources_of(settings, reported, reported.deploys_before)
    live, executor = live_environment_of(settings, sources, catalogue, database, DenyAll())
    own_endpoint = _OwnEndpoint()
    practice_policy = PersonForIrreversible(load_policy(POLICY_FILE), catalogue)
    hindsight = Hindsight(judges, cache_folder(settings) / "practice", services)
    company = PracticeCompany(
        database, practice_policy, own_endpoint.post, lambda: datetime.now(UTC), hindsight, assumptions, services
    )
    environments = _Environments(live, company, without)

    voters = _voters(settings, analysts)

    def verify(certificate: Certificate, plan: Plan, incident: Incident) -> None:
        verify_certificate(certificate, plan.digest, incident.id, voters.public_keys(), quorum)

    async def compare(incident: Incident, predictions: tuple[Prediction, ...]) -> Comparison | None:
        if incident.practice_run is None:
            return None
        async with database.read() as unit:
            run = await unit.practice.get(incident.practice_run)
        return await compare_run(company, run, incident, predictions)

    async def opened(incident_id: IncidentId) -> None:
        await lifecycle.respond(incident_id)

    ladder = installed_ladder(catalogue)
    trust = Trust(database, ladder)
    intake = Intake(database, environments, opened, service_names(settings))
    queues = consumers(settings, intake)
    faults = Faults(database)
    quarantine = Quarantine(database, load_rules())
    ai_services = faculties_of(settings, database)
    advisor = None if ai_services is None else AiAdvisor(ai_services, settings.ai_practice, settings.memory != "off")
    end_of_life = outlook_of(settings)
    remembered = LocalMemory(database, memory or settings.memory)

    async def merge_incidents(into: IncidentId, merged: IncidentId, reason: str) -> None:
        await merge(database, await intake.live_context(), into, merged, "response", reason)

    exports: dict[str, HealthRow] = {}
    assessor = Assessor(database, live, settings.cost_file, service_names(settings).values(), exports)
    stages = Stages(
        database=database,
        analysts=analysts,
        catalogue=catalogue,
        voters=voters,
        faults=faults,
        quarantine=quarantine,
        rule=quorum,
        gate=Gate(catalogue, verify, StoredRegister(database, ladder)),
        trust=trust,
        memory=Remembering(remembered),
        notifier=AppriseNotifier(settings.notify_urls),
        expire=intake.expire,
        score=partial(score_predictions, company),
        compare=compare,
        approval_wait=timedelta(hours=settings.approval_wait_hours),
        counsel=advisor,
        same_cause=SameCause(database, merge_incidents),
        assess=assessor.assess,
    )
    workflows = workflow_url(settings.resolved_workflow_database_url())
    lifecycle = Lifecycle(database, environments, stages, PracticeDriver(database, company).drive, workflows)
    follow_up = FollowUp(database, lifecycle.respond)
    manual = ManualControl(database, lifecycle.answer_approval)
    approvals = Approvals(database, catalogue, lifecycle.answer_approval)
    page = f"{settings.resolved_public_url()}/ops"
    notifications = Notifications(database, routing_of(settings), page)
    slack = slack_of(settings)
    asking = SlackAsking(database, approvals.pending, slack, page) if slack else None
    operations = Operations(
        database=database,
        company=company,
        environments=environments,
        lifecycle=lifecycle,
        approvals=approvals,
        intake=intake,
        manual=manual,
        orders=Orders(database, environments, catalogue, stages.gate, lifecycle.answer_approval),
        action_items=ActionItems(database, tracker_of(settings), page),
        stored_votes=StoredVotes(stages, environments, judges),
        faults=faults,
        trust=trust,
        backtesting=Backtesting(database, ladder, settings.data_dir),
        quarantine=quarantine,
        memory=remembered,
        usage=usage_of(settings, database),
        health=partial(
            health,
            settings,
            database,
            analysts,
            asking,
            sources,
            queues,
            ai_services,
            end_of_life,
            notifications,
            exports,
        ),
        public_keys=voters.public_keys,
        rule=quorum,
        ai_services=configured(settings.model_dump()),
        paused_ai_services=(lambda: ()) if ai_services is None else ai_services.resting,
        advisor=advisor,
    )
    recorder = Recorder(database, company, operations, voters.public_keys)
    topics = SnsTrust(SnsOverHttps() if sns is None else sns, settings.sns_topics)
    integrations = frozenset(integration(key.get_secret_value()) for key in settings.pagerduty_routing_keys)
    lost_alerts = LostAlerts(notifications.notice)
    permission = Permission(Identity(settings, database, access))
    api = build_api(
        ApiServices(
            intake,
            database,
            operations,
            access,
            sns=topics,
            pagerduty_integrations=integrations,
            pagerduty_webhooks=_pagerduty_webhooks(settings, database, manual),
            slack=_slack_app(settings, slack),
            manual=manual,
            lost_alerts=lost_alerts,
            permission=permission,
            assistance=Assistance(stages, lambda: sources_of(settings, reported, reported.deploys_before), live.policy),
            leads=lambda: lifecycle.engine.launched,
        )
    )
    own_endpoint.open(api)
    return Commander(
        settings,
        database,
        company,
        intake,
        lifecycle,
        follow_up,
        manual,
        operations,
        recorder,
        analysts,
        judges,
        voters,
        token,
        access,
        api,
        executor,
        asking,
        sources,
        queues,
        ai_services,
        end_of_life,
        notifications,
        lost_alerts,
        permission,
        exports,
        assessor,
    )


@contextlib.asynccontextmanager
async def running(commander: Commander) -> AsyncIterator[Commander]:
    """Migrate the database and run as a worker until the block ends: as the leader whenever no other worker is.

    Raises:
        UnusableKey, LedgerKeyUnusable: a key cannot be used.
    """
    settings, database = commander.settings, commander.database
    prepare_data_folder(settings)
    await asyncio.to_thread(migrate, settings.resolved_database_url())
    await asyncio.to_thread(commander.voters.public_keys)
    await commander.company.lead(False)
    await database.open()
    async with contextlib.AsyncExitStack() as stack:
        stack.push_async_callback(database.close)
        for pool in (commander.analysts, commander.judges):
            pool.open()
            stack.callback(pool.close)
        jobs: list[Job] = [
            every(OTHERS_SECONDS, database.announce_others),
            every(TIDY_SECONDS, commander.company.tick),
            commander.analysts.warm,
            commander.sources.check,
            commander.lost_alerts.run,
            lambda: commander.notifications.stand_by(lambda: commander.lifecycle.engine.launched),
        ]
        if commander.ai_services is not None:
            await commander.ai_services.open()
            stack.callback(commander.ai_services.close)
            jobs.append(commander.ai_services.warm)
        if commander.end_of_life is not None:
            stack.callback(commander.end_of_life.close)
            jobs.append(commander.end_of_life.look)
        if commander.queues is not None:
            stack.callback(commander.queues.close)
            jobs.append(commander.queues.run)
        if commander.executor is not None:
            stack.push_async_callback(commander.executor.close)
        stack.push_async_callback(commander.sources.close)
        stack.push_async_callback(commander.company.close)
        commander.lifecycle.tracer = await stack.enter_async_context(tracing(settings))
        duties = partial(_leading, commander, installation_id(settings.data_dir))
        async with election(leader_lock(settings), database.require_own_key, duties), in_background(*jobs):
            yield commander


@contextlib.asynccontextmanager
async def _leading(commander: Commander, name: str) -> AsyncIterator[None]:
    """Run what only one worker may run at a time."""
    lifecycle, follow_up, intake = commander.lifecycle, commander.follow_up, commander.intake
    jobs: list[Job] = [
        every(TIDY_SECONDS, intake.expire, lifecycle.take_up, lambda: follow_up.look(storm=intake.in_storm)),
        every(RESUME_SECONDS, lifecycle.engine.resume_idle),
        every(PRICES_SECONDS, commander.assessor.read_prices),
        commander.notifications.run,
        every(shadow.LOOK_EVERY_SECONDS, partial(shadow.send_weekly, commander.database, commander.notifications)),
        lambda: follow_up.watch(commander.sources),
    ]
    if commander.asking is not None:
        jobs.append(commander.asking.run)
    if (days := commander.settings.retention_days) is not None:
        jobs.append(every(retention.EVERY_SECONDS, partial(_retire, commander, days)))
    make_folder(lifecycle.engine.url)
    await commander.company.lead(True)
    follow_up.open()
    try:
        async with lifecycle.running(lifecycle.engine.url, f"{name}-{secrets.token_hex(4)}"):
            await lifecycle.take_up()
            async with _exporting(commander), in_background(*jobs):
                try:
                    yield
                finally:
                    lifecycle.engine.halt()  # at once: the next leader may not wait until the jobs have stopped
    finally:
        follow_up.close()
        await commander.company.lead(False)


def _exporting(commander: Commander) -> contextlib.AbstractAsyncContextManager[None]:
    if not (commander.settings.ledger_mirror_table or commander.settings.cloudwatch_installation):
        return contextlib.nullcontext()
    from .operating.exports import exporting  # the AWS client loads slowly

    return exporting(commander.settings, commander.operations, commander.exports)


async def _retire(commander: Commander, days: int) -> None:
    await retention.archive(commander.settings, commander.database, retention.cutoff(days))
    await commander.lifecycle.engine.forget(retention.cutoff(days))


def _slack_app(settings: Settings, slack: Slack | None) -> SlackApp | None:
    if settings.slack_signing_secret is None:
        return None
    return SlackApp(SlackSignatures(settings.slack_signing_secret), slack, frozenset(settings.slack_approvers))


def _pagerduty_webhooks(settings: Settings, database: Database, manual: ManualControl) -> PagerDutyWebhooks | None:
    if not settings.pagerduty_webhook_secrets:
        return None
    keys = partial(alert_keys, settings.pagerduty_api_url, settings.pagerduty_api_token)
    return PagerDutyWebhooks(database, manual, settings.pagerduty_webhook_secrets, keys)


def _voters(settings: Settings, analysts: Workers) -> Voters:
    """The voters in this process, or each in its own process."""
    given = given_voter_keys(settings)
    if settings.voters == "processes":
        return VoterProcesses(voter_command(settings.voter_keys, settings.keys_dir), settings.keys_dir, given=given)
    source = GivenKeys(given) if given else key_source(settings.voter_keys, settings.keys_dir)

    @cache
    def keyring() -> Keyring:
        return Keyring.load(source, settings.keys_dir)

    return VotersHere(analysts, keyring)


class _Environments:
    """Finds the environment of an incident."""

    def __init__(self, live: Environment, company: PracticeCompany, without: frozenset[Signal]) -> None:
        self._live = live
        self._company = company
        self._without = without

    async def environment(self, run: RunId | None) -> Environment:
        """See the Environments port."""
        if run is None:
            return self._live
        world = await self._company.environment(run)
        return blindfolded(world, self._without) if self._without else world


class _OwnEndpoint:
    """Posts the practice company's alerts to the same HTTP routes that real senders use."""

    def __init__(self) -> None:
        self._client: httpx.AsyncClient | None = None

    def open(self, api: FastAPI) -> None:
        """Set the application to post to."""
        self._client = httpx.AsyncClient(transport=in_process(api), base_url="http://practice.local")

    async def post(self, body: JsonObject) -> None:
        """Post an Alertmanager webhook; raises if it is not accepted."""
        if self._client is None:
            raise RuntimeError("no application to post to was set")
        (await self._client.post("/api/alerts/alertmanager", json=body)).raise_for_status()
