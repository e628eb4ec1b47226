"""Creates every service from the settings and connects them."""

from datetime import timedelta
from functools import partial

from incident_commander.alerts import Sns
from incident_commander.core.access import Attempts, Authenticator, find_token_source
from incident_commander.core.access.identity import Identity
from incident_commander.core.settings import MAX_RETENTION_DAYS, MemoryMode, Settings
from incident_commander.core.telemetry import Signal
from incident_commander.demo.simulator import Assumptions
from incident_commander.demo.simulator.topology import Company
from incident_commander.incidents.people.permission import Permission
from incident_commander.incidents.risks.scan import KEPT, RiskScanner
from incident_commander.telemetry.recorded_changes import RecordedChanges
from incident_commander.web.api import LostAlerts, build_api
from incident_commander.web.views.recording.recorder import RunRecorder

from ..manual.route import ManualRoute
from .api import collect_api_services
from .commander import Commander
from .environments import build_environments
from .foundation import build_foundation
from .models import build_models
from .people import build_operations
from .recorded_model import RecordedModel
from .response import build_response


def build_commander(
    settings: Settings,
    *,
    awaited: bool = False,
    summarises: bool = False,
    assumptions: Assumptions | None = None,
    services: Company | None = None,
    sns: Sns | None = None,
    without: frozenset[Signal] = frozenset(),
    memory: MemoryMode | None = None,
    recorded_model: RecordedModel | None = None,
) -> Commander:
    """Create and connect all services, without starting them or using the network.

    Args:
        awaited: Whether someone is waiting for the scores of demo runs. If true, the scores are computed
            immediately rather than when the machine is idle.
        summarises: Whether to summarise each incident's telemetry for the Investigate tab. Only a server needs that.
        assumptions: The assumed figures of the simulated demo company. If None, the bundled figures are used.
        services: The services of the demo company. If None, they are read from the company's file.
        sns: The client for SNS certificates and subscription confirmations. If None, the real Amazon SNS is used.
        without: The kinds of telemetry to hide from the agents in demo runs, to measure how much each kind helps.
        memory: Which past incidents the agents recall. If None, the value in the settings is used.
        recorded_model: The model that investigates a recorded run, instead of the model in the settings.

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
    token = find_token_source(settings.operator_token, settings.keys_dir)
    access = Authenticator(token, Attempts())
    base = build_foundation(settings, awaited=awaited)
    environments = build_environments(base, assumptions, services, without)
    models = build_models(base, recorded_model)
    response = build_response(base, environments, models, memory or settings.memory)
    operations, slack = build_operations(base, environments, models, response)
    permission = Permission(Identity(settings, base.database, access))
    environments.reloader.follow(lambda loaded: setattr(permission.identity, "settings", loaded.settings))
    lost_alerts = LostAlerts(operations.notifications.warn)
    response.queues.report_refusals(lost_alerts.report)
    api = build_api(
        collect_api_services(base, environments, response, operations, access, permission, lost_alerts, slack, sns)
    )
    api.routes.append(ManualRoute(settings))
    environments.own_endpoint.open(api)
    return Commander(
        settings=settings,
        database=base.database,
        leadership=base.leadership,
        parts=base.parts,
        company=environments.company,
        intake=response.intake,
        stages=response.stages,
        lifecycle=response.lifecycle,
        dispatcher=response.dispatcher,
        follow_up=response.follow_up,
        summariser=response.summariser if summarises else None,
        manual=operations.manual,
        operations=operations,
        recorder=RunRecorder(base.database, environments.company, operations, response.stages),
        analysts=base.analysts,
        judges=base.judges,
        verifiers=base.verifiers,
        voters=base.voters,
        token=token,
        access=access,
        api=api,
        reloader=environments.reloader,
        asking=slack.asking,
        sources=environments.connections,
        queues=response.queues,
        model=models.live,
        notifications=operations.notifications,
        lost_alerts=lost_alerts,
        permission=permission,
        exports=response.exports,
        assessor=response.assessor,
        overrides=operations.overrides,
        model_queue=partial(models.run_queue, response.stages, environments),
        slack_threads=slack.threads,
        scanner=RiskScanner(
            base.database,
            ports=lambda: environments.connections.environment.capacities,
            changes=RecordedChanges(base.database),
            workers=base.judges,
            interval=operations.risks.interval,
            is_busy=lambda: len(response.lifecycle.queue) > 0,
            after_scan=operations.fix_ahead.start_allowed,
            retention=_risk_retention(settings),
        ),
    )


def _risk_retention(settings: Settings) -> timedelta:
    """Return how long ended risks are kept. Nothing is deleted while the intended period is unknown."""
    if settings.switched_off("retention_days"):
        return timedelta(days=MAX_RETENTION_DAYS)
    return timedelta(days=settings.retention_days or KEPT.days)
