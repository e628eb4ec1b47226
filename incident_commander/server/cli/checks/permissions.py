"""Computes the minimal IAM permissions that each AWS identity needs for the enabled features."""

from collections.abc import Sequence, Set

from incident_commander.alerts.queue_messages import SqsQueue
from incident_commander.core.aws.permission import IamStatement, Where, merge_iam_statements
from incident_commander.core.aws.sdk import AwsAccount
from incident_commander.core.settings import Settings
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.llm.models import load_models
from incident_commander.llm.permissions import build_ai_iam_statements
from incident_commander.llm.services import load_services
from incident_commander.platforms.aws.actions import ResourcesFile, build_action_statements, load_resources
from incident_commander.platforms.aws.telemetry.lookups.permissions import build_lookup_statement
from incident_commander.platforms.aws.telemetry.permissions import READING, READING_APIS
from incident_commander.platforms.hosts.client.hosts_file import Ec2Selection, load_hosts_file
from incident_commander.platforms.hosts.client.ssm_documents import build_probe_statements
from incident_commander.platforms.kubernetes.client.clusters_file import ClusterSettings, load_clusters
from incident_commander.server.operating import mirror
from incident_commander.server.operating.cloudwatch.definitions import NAMESPACE
from incident_commander.telemetry.prometheus.sigv4 import Signing


class NoAccount(ValueError):
    """Raised when an account has no role. The message lists the accounts that have a role."""


def build_identity_statements(settings: Settings, where: Where, account: str = "") -> tuple[IamStatement, ...]:
    """Return the IAM statements that this process's own identity needs, or that the role in an account needs.

    Args:
        where: The account and region of this process's own identity.
        account: An account that has a role: its name in the resources file, or its ID in the hosts file. Leave it
            empty for the process's own identity.

    Raises:
        NoAccount: there is no such account, or it has no role.
        ResourcesError, HostsError, BadQueue: the resources file, the hosts file or a queue URL is invalid.
    """
    resources = ResourcesFile() if settings.resources_file is None else load_resources(settings.resources_file)
    by_role = {name: each for name, each in resources.accounts.items() if each.role is not None}
    clusters = {} if settings.kubernetes_file is None else load_clusters(settings.kubernetes_file)
    selections = () if settings.hosts_file is None else load_hosts_file(settings.hosts_file).ec2
    if account:
        return _of_role(settings, resources, selections, account)
    signing = Signing.of(settings.prometheus_url, settings.prometheus_sigv4)
    own = (name for name in resources.accounts if name not in by_role)
    return merge_iam_statements(
        (
            *build_ai_iam_statements(load_services(), settings.model_dump(), load_models(), where),
            *((READING, READING_APIS) if settings.aws_regions else ()),
            *((signing.statement(),) if signing else ()),
            *(each for name in own for each in _in_account(settings, resources, name, resources.accounts[name])),
            *_queues(settings, {each.id for each in by_role.values()}, theirs=False),
            *_voter_keys(settings.voter_keys, where),
            *_secret_key(settings, where),
            *_roles(by_role | {f"eks {name}": each.account for name, each in clusters.items() if each.account}),
            *_roles({f"ec2 {number}": each.account for number, each in enumerate(selections)}),
            *_eks(clusters),
            *_hosts(selections, roles={None}),
            *_exports(settings, where),
        )
    )


def list_lookup_statements(needed: Sequence[IamStatement]) -> tuple[IamStatement, ...]:
    """Return the optional statement for a model's lookups, or nothing for an identity that reads no telemetry."""
    reads_telemetry = any(statement.sid == READING.sid for statement in needed)
    return (build_lookup_statement(READING.actions),) if reads_telemetry else ()


def _of_role(
    settings: Settings, resources: ResourcesFile, selections: Sequence[Ec2Selection], account: str
) -> tuple[IamStatement, ...]:
    """Return the statements for the role in an account, including those for the hosts that it reaches."""
    named = [*resources.accounts.items(), *((each.account.id, each.account) for each in selections)]
    roles = {each.role for name, each in named if name == account and each.role}
    if not roles:
        known = ", ".join(dict.fromkeys(name for name, each in named if each.role)) or "none"
        files = "the resources file has" if not selections else "the resources file and the hosts file have"
        raise NoAccount(f"{files} no account {account!r} with a role; those that have one: {known}")
    statements = _hosts(selections, roles)
    for name, each in resources.accounts.items():
        if account in (name, each.id) and each.role in roles:
            statements += _in_account(settings, resources, name, each)
    return merge_iam_statements(statements)


def _hosts(selections: Sequence[Ec2Selection], roles: Set[str | None]) -> list[IamStatement]:
    """Return the statements for the EC2 instances that one of the roles reaches. None is the process's own identity."""
    return [
        statement for each in selections if each.account.role in roles for statement in build_probe_statements(each)
    ]


def _in_account(
    settings: Settings, resources: ResourcesFile, name: str, account: AwsAccount
) -> tuple[IamStatement, ...]:
    reading = (READING, READING_APIS) if account.read else ()
    queues = _queues(settings, {account.id}, theirs=True) if account.role is not None else ()
    return merge_iam_statements((*reading, *build_action_statements(resources, name, load_catalogue()), *queues))


def _queues(settings: Settings, accounts: set[str], *, theirs: bool) -> tuple[IamStatement, ...]:
    """Return the permissions for the SQS queues in `accounts`.

    If `theirs` is false, return the permissions for the queues in all other accounts instead. A queue is read with the
    role of its account, if that account has a role.
    """
    found = (SqsQueue.at(url) for url in settings.sqs_queue_urls)
    arns = tuple(_queue_arn(queue) for queue in found if (queue.account in accounts) == theirs)
    calls = ("ReceiveMessage", "DeleteMessage", "ChangeMessageVisibility", "GetQueueAttributes")
    if not arns:
        return ()
    return (IamStatement(sid="TakeInFromQueues", actions=tuple(f"sqs:{call}" for call in calls), resources=arns),)


def _eks(clusters: dict[str, ClusterSettings]) -> tuple[IamStatement, ...]:
    arns = tuple(
        Where(region=each.account.region, account=each.account.id).fill(
            "arn:{partition}:eks:{region}:{account}:cluster/{name}", {"name": each.eks}
        )
        for each in clusters.values()
        if each.eks and each.account and each.account.role is None
    )
    return (IamStatement(sid="FindClusters", actions=("eks:DescribeCluster",), resources=arns),) if arns else ()


def _queue_arn(queue: SqsQueue) -> str:
    where = Where(region=queue.region or "*", account=queue.account)
    return where.fill("arn:{partition}:sqs:{region}:{account}:{name}", {"name": queue.name})


def _voter_keys(kept: str, where: Where) -> tuple[IamStatement, ...]:
    service, _, prefix = kept.partition(":")
    prefix = prefix.rstrip("/")
    if service == "secretsmanager":
        arn = where.fill("arn:{partition}:secretsmanager:{region}:{account}:secret:{prefix}/*", {"prefix": prefix})
        calls = ("secretsmanager:GetSecretValue", "secretsmanager:CreateSecret")
        return (IamStatement(sid="KeepVoterKeys", actions=calls, resources=(arn,)),)
    if service == "kms":
        arn = where.fill("arn:{partition}:kms:{region}:{account}:key/*")
        by_alias = {"StringLike": {"kms:RequestAlias": (f"alias/{prefix}/*",)}}
        calls = ("kms:GetPublicKey", "kms:Sign")
        return (IamStatement(sid="SignBallots", actions=calls, resources=(arn,), condition=by_alias),)
    return ()


def _secret_key(settings: Settings, where: Where) -> tuple[IamStatement, ...]:
    service, _, name = (settings.secret_key.get_secret_value() if settings.secret_key else "").partition(":")
    if service != "secretsmanager":
        return ()
    if not name.startswith("arn:"):
        name = where.fill("arn:{partition}:secretsmanager:{region}:{account}:secret:{name}-??????", {"name": name})
    return (IamStatement(sid="ReadSecretKey", actions=("secretsmanager:GetSecretValue",), resources=(name,)),)


def _exports(settings: Settings, where: Where) -> list[IamStatement]:
    statements = []
    if table := settings.ledger_mirror_table:
        arn = where.fill("arn:{partition}:dynamodb:{region}:{account}:table/{table}", {"table": table})
        statements.append(IamStatement(sid="MirrorLedger", actions=mirror.PERMISSIONS, resources=(arn,)))
    if settings.cloudwatch_installation:
        ours = {"StringEquals": {"cloudwatch:namespace": (NAMESPACE,)}}
        statements.append(IamStatement(sid="PublishMetrics", actions=("cloudwatch:PutMetricData",), condition=ours))
    return statements


def _roles(by_role: dict[str, AwsAccount]) -> tuple[IamStatement, ...]:
    arns = tuple(each.role for each in by_role.values() if each.role is not None)
    return (IamStatement(sid="AssumeRolesOfAccounts", actions=("sts:AssumeRole",), resources=arns),) if arns else ()
