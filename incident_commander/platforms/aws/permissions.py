"""Computes the IAM permissions for reading AWS accounts and their queues, and for acting on their resources."""

from collections.abc import Iterator, Sequence, Set

from incident_commander.alerts.queue_messages import QUEUE_PERMISSIONS, STACK_QUEUE_NAME, SqsQueue
from incident_commander.core.aws.permission import IamStatement, Where
from incident_commander.core.settings import Settings
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.telemetry.prometheus.sigv4 import Signing

from .actions import ResourcesFile, build_action_statements
from .actions.permissions import COPIES_OPTION, build_copy_statements, build_tagged_statements
from .actions.tagged.checks import build_simulation_statement
from .telemetry.lookups.permissions import build_lookup_statement
from .telemetry.permissions import READING, READING_APIS

_FIRING_ALARM_ACTIONS = (
    "cloudwatch:DescribeAlarms",
    "cloudwatch:ListAlarmMuteRules",
    "cloudwatch:ListTagsForResource",
    "events:DescribeRule",
    "events:ListRuleNamesByTarget",
    "events:TestEventPattern",
)
_SUBSCRIPTION_ACTIONS = ("sns:GetSubscriptionAttributes", "sns:ListSubscriptions")
"""These reveal the endpoints of all subscriptions, so the stack's queue, which has none, does without them."""


def build_aws_statements(
    settings: Settings, resources: ResourcesFile, roles: Set[str | None], selected: str
) -> list[IamStatement]:
    """Return the statements that an identity needs. See `Platform.list_iam_statements` for the arguments."""
    statements = [READING, READING_APIS] if settings.aws_regions and not selected else []
    if not selected and (signing := Signing.of(settings.prometheus_url, settings.prometheus_sigv4)):
        statements.append(signing.statement())
    for name, account in resources.accounts.items():
        if selected.removesuffix("/acting") in ("", name, account.id):
            statements += _list_role_statements(resources, name, roles)
            reads_queues = selected and account.role in roles and account.tag is None
            statements += _queues(settings, {account.id}, theirs=True) if reads_queues else ()
    if not selected:
        with_role = {account.id for account in resources.accounts.values() if account.role and account.tag is None}
        statements += _queues(settings, with_role, theirs=False)
    return statements


def _list_role_statements(resources: ResourcesFile, name: str, roles: Set[str | None]) -> Iterator[IamStatement]:
    """Yield what those of an account's two roles need that are among `roles`."""
    account = resources.accounts[name]
    if account.role in roles:
        yield from (READING, READING_APIS) if account.read else ()
        if account.queue:
            yield from allow_reading_queues([SqsQueue.in_account(account.id, account.region, account.queue).arn])
        if account.acting_role:
            yield build_simulation_statement(account.acting_role)
    if account.for_actions.role in roles:
        yield from build_action_statements(resources, name, load_catalogue())
        where = Where(region=account.region, account=account.id)
        yield from build_copy_statements(where) if COPIES_OPTION in account.stack_options else ()
        if account.tag:
            yield from build_tagged_statements(
                account.tags, where, load_catalogue(), resources.live, has_all_settings=bool(resources.all_settings_for)
            )


def build_optional_statements(needed: Sequence[IamStatement]) -> tuple[IamStatement, ...]:
    """Return the optional statement for a model's lookups, or nothing for an identity that reads no telemetry."""
    reads_telemetry = any(statement.sid == READING.sid for statement in needed)
    return (build_lookup_statement(READING.actions),) if reads_telemetry else ()


def _queues(settings: Settings, accounts: set[str], *, theirs: bool) -> tuple[IamStatement, ...]:
    """Return the permissions for the SQS queues in `accounts`.

    If `theirs` is false, return the permissions for the queues in all other accounts instead. A queue is read with the
    role of its account, if that account has a role.
    """
    queues = map(SqsQueue.at, settings.sqs_queue_urls)
    return allow_reading_queues([queue.arn for queue in queues if (queue.account in accounts) == theirs])


def allow_reading_queues(arns: Sequence[str]) -> tuple[IamStatement, ...]:
    """Return the statements for reading some queues and the alarms that are already firing, if there is a queue."""
    if not arns:
        return ()
    has_own_queue = any(not arn.endswith(f":{STACK_QUEUE_NAME}") for arn in arns)
    finding = _FIRING_ALARM_ACTIONS + (_SUBSCRIPTION_ACTIONS if has_own_queue else ())
    return (
        IamStatement(sid="TakeInFromQueues", actions=QUEUE_PERMISSIONS, resources=tuple(arns)),
        IamStatement(sid="FindFiringAlarms", actions=finding),
    )
