"""Creates the clients for the configured telemetry, queue, notification and AI services, without using the network.

The AWS client is slow to import, so it is imported only if an AWS service is configured.
"""

import hashlib
from collections.abc import Callable, Iterable
from dataclasses import replace
from typing import TYPE_CHECKING, cast

from incident_commander.alerts.queue_messages import SqsQueue
from incident_commander.core.base import ServiceName
from incident_commander.core.configuration.permission import explain_file_precedence
from incident_commander.core.extensions.entry_points import load_built_in_entry_points
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.files.sections import SECTIONS, SectionName
from incident_commander.core.ports import ChangesPort, Clock, Environment, Policy
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.fixes.catalogue import Catalogue
from incident_commander.fixes.journal import JournalExecutor
from incident_commander.fixes.plugins import create_plugin_executors
from incident_commander.fixes.policy.irreversible import PersonForIrreversible
from incident_commander.fixes.policy.policy_file import load_policy
from incident_commander.fixes.routing import RoutingExecutor
from incident_commander.llm.costs.budget import BudgetLimits
from incident_commander.llm.costs.prices import load_prices
from incident_commander.llm.models import load_models
from incident_commander.oncall.channels import SlackOverHttps, create_channels
from incident_commander.oncall.duty.roster import OnCall
from incident_commander.oncall.routes.documents import parse_routes_document
from incident_commander.oncall.routes.reloading import load_configured_routes
from incident_commander.oncall.routes.routing import Routing
from incident_commander.oncall.routes.routing_file import RoutingFile
from incident_commander.oncall.routes.stored import find_usable_routes
from incident_commander.platforms.platform import Platform, get_platform
from incident_commander.telemetry.connected import create_configured_sources
from incident_commander.telemetry.kept_sources import KeptSources
from incident_commander.telemetry.prometheus import PrometheusSource
from incident_commander.telemetry.repositories import EarlierDeploys
from incident_commander.telemetry.sources import (
    Sources,
    add_prometheus_source,
)
from incident_commander.telemetry.unconfigured import WallClock
from incident_commander.web.setup.corrections import add_saved_corrections
from incident_commander.web.setup.saved import SAVED_CORRECTIONS, SAVED_PROMETHEUS, create_saved_channels
from incident_commander.web.views.usage import UsageReports

if TYPE_CHECKING:
    from incident_commander.core.aws.sdk import Aws, AwsAccount
    from incident_commander.llm.ai_services import AiServices


def create_telemetry_sources(
    settings: Settings,
    changes: ChangesPort,
    earlier: EarlierDeploys | None = None,
    kept: KeptSources | None = None,
) -> Sources:
    """Create the configured telemetry sources, including the saved ones that the settings contain.

    Args:
        changes: The changes that were reported through the API.
        earlier: A reader for the earlier deployments among those changes, or None if deployments are not recorded.
        kept: The sources of the previous configuration. Those whose settings are the same are used again.

    Raises:
        SourceMisconfigured, PlatformFileError: A setting, or a file that it refers to, is invalid.
    """
    sources = create_configured_sources(settings, changes, earlier, kept)
    if saved := SAVED_PROMETHEUS.find(settings):
        at = saved.locate(settings)
        sources = add_prometheus_source(sources, sources.kept.obtain("prometheus", at, lambda: PrometheusSource(at)))
    corrections = SAVED_CORRECTIONS.find(settings)
    return add_saved_corrections(sources, corrections) if corrections else sources


def create_live_environment(
    settings: Settings, sources: Sources, catalogue: Catalogue, database: Database, without_file: Policy
) -> tuple[Environment, JournalExecutor | RoutingExecutor | None]:
    """Create the environment for real incidents, and return it together with its executor, if any.

    Args:
        without_file: The policy to use if none is configured.
    """
    executor = executor_of(settings, catalogue, database, WallClock(lambda: database.now()))
    return combine_live_environment(settings, sources, executor, catalogue, database, without_file), executor


def combine_live_environment(
    settings: Settings,
    sources: Sources,
    executor: JournalExecutor | RoutingExecutor | None,
    catalogue: Catalogue,
    database: Database,
    without_file: Policy,
) -> Environment:
    """Return the environment for real incidents that has these sources, this executor and the configured policy."""
    policy = load_policy(file) if (file := settings.find_file("policy")) else without_file
    live = replace(
        sources.live(policy, WallClock(lambda: database.now())),
        plugins=settings.plugin_choice(),
        is_policy_saved=_are_saved(settings, "policy"),
        configuration=_compute_action_digest(settings),
        file_sections=frozenset(name for name, section in SECTIONS.items() if settings.is_set(section.setting)),
    )
    if executor is None:
        return live
    policy = PersonForIrreversible(
        live.policy, catalogue, executor.irreversible, executor.list_places, executor.look_up_places
    )
    for platform in list_platforms(Platform):
        live = platform.add_action_ports(live, settings)
    live = replace(live, offers=executor.offers, explain_not_live=executor.explain_not_live, listing=executor.listing)
    return replace(live, executor=executor, policy=policy)


def _compute_action_digest(settings: Settings) -> str:
    """Return a digest of the settings that determine which actions are proposed and allowed."""
    files = [settings.find_file("policy"), settings.find_file("resources"), settings.find_file("clusters")]
    if hosts := settings.find_file("hosts"):  # Without any, the digest stays what earlier versions stored.
        files.append(hosts)
    contents = [file and file.read_bytes() for file in files]
    return hashlib.sha256(repr((settings.ai == "aws", contents)).encode()).hexdigest()[:16]


def executor_of(
    settings: Settings, catalogue: Catalogue, database: Database, clock: Clock
) -> JournalExecutor | RoutingExecutor | None:
    """Create the executor for real actions. Return None if no system is configured for actions.

    Raises:
        PlatformFileError: a file is invalid.
    """
    makers = cast(
        "Iterable[Callable[..., JournalExecutor | None]]", load_built_in_entry_points("action_executors").values()
    )
    own = filter(None, (make(settings, catalogue, database, clock) for make in makers))
    executors = sorted(
        (*own, *create_plugin_executors(settings, catalogue, database, clock)), key=lambda e: e.any_target
    )
    for executor in executors:
        executor.is_saved = executor.section is not None and _are_saved(settings, "policy", executor.section)
    return RoutingExecutor(tuple(executors), database) if len(executors) > 1 else next(iter(executors), None)


def _are_saved(settings: Settings, *names: SectionName) -> bool:
    return not any(explain_file_precedence(settings, name) for name in names)


def create_routing(settings: Settings) -> Routing:
    """Return the routing rules that decide who is notified of what.

    Raises:
        RoutingError: IC_NOTIFY_FILE is invalid.
        BadChannel: Apprise does not support one of the notification URLs.
    """
    always = create_channels(settings.notify_urls, "correct IC_NOTIFY_URLS") or create_saved_channels(settings)
    folder, token = settings.data_dir / "on-call", settings.pagerduty_api_token
    routing = Routing(always, None, OnCall({}, {}, folder, settings.pagerduty_api_url, token))
    if off := settings.switched_off("notify_file"):
        file: RoutingFile | None = parse_routes_document(off.last_good)
    else:
        file = load_configured_routes(settings) if settings.notify_file else find_usable_routes(settings)
    if file:
        routing.is_saved = settings.notify_file is None
        routing.switch_to(file)
    return routing


def create_slack_client(settings: Settings) -> SlackOverHttps | None:
    """Create the Slack client, or return None if Slack is not configured. Raises BadSlack for incomplete settings."""
    if settings.slack_webhook_url is None and settings.slack_bot_token is None:
        return None
    return SlackOverHttps(
        settings.slack_webhook_url, settings.slack_bot_token, settings.slack_channel, settings.slack_api_url
    )


def load_service_names(settings: Settings) -> dict[str, ServiceName]:
    """Return the service of each resource that alerts identify by another name, as the platforms' files define it."""
    names: dict[str, ServiceName] = {}
    for platform in list_platforms(Platform):
        names |= platform.load_service_names(settings)
    return names


def create_queue_clients(settings: Settings) -> tuple[tuple[SqsQueue, Aws], ...]:
    """Return each configured SQS queue with an AWS client.

    An account's own queue is read with its role. A queue of IC_SQS_QUEUE_URLS is too, unless its account has a tag.
    The reading role of such an account cannot receive from other queues, and connecting it must not stop the alerts.

    Raises:
        BadQueue: a queue URL is invalid.
    """
    if not settings.sqs_queue_urls and settings.find_file("resources") is None:
        return ()
    from incident_commander.alerts.sqs import LIMITS
    from incident_commander.core.aws.sdk import Aws

    accounts = [account for _, account in get_platform("aws").list_aws_accounts(settings)]
    owners: dict[SqsQueue, AwsAccount | None] = {}
    for queue in map(SqsQueue.at, settings.sqs_queue_urls):
        owners[queue] = next(
            (account for account in accounts if (account.id, account.tag) == (queue.account, None)), None
        )
    for account in accounts:
        if account.queue:  # The acting roles are listed last, and read no queue.
            owners.setdefault(SqsQueue.in_account(account.id, account.region, account.queue), account)
    return tuple((queue, Aws(queue.region or None, LIMITS, owner)) for queue, owner in owners.items())


def create_ai_services(settings: Settings, database: Database) -> AiServices | None:
    """Create the AI services for AWS or another model endpoint. Return None if IC_AI is `off`.

    Raises:
        BadSettings: the endpoint's settings are incomplete or invalid.
        ModelsError, PricesError: IC_MODEL_IDS, or a data file, is invalid.
    """
    if settings.ai == "off":
        return None
    from incident_commander.llm.ai_services import AiServices, AiSettings

    return AiServices(database, AiSettings.of(settings))


def build_usage_limits(settings: Settings) -> BudgetLimits:
    """Return the budgets that the usage reports show. The budget in tokens is left out if every price is known."""
    is_priced = settings.ai == "off" or (settings.ai == "aws" and not settings.model_ids)
    tokens = None if is_priced else settings.ai_budget_day_tokens
    return BudgetLimits(
        incident_usd=settings.ai_budget_incident_usd, day_usd=settings.ai_budget_day_usd, day_tokens=tokens
    )


def create_usage_reports(settings: Settings, database: Database) -> UsageReports:
    """Create the reports on AI usage. They include past calls even if AI is currently off.

    Raises:
        ModelsError, PricesError: a data file is invalid.
    """
    return UsageReports(database, build_usage_limits(settings), load_models(), load_prices())
