"""Computes the minimal IAM permissions that each AWS identity needs for the enabled features."""

from collections.abc import Sequence, Set
from itertools import chain

from incident_commander.core.aws.permission import IamStatement, Where, merge_iam_statements
from incident_commander.core.aws.sdk import AwsAccount
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.settings import Settings
from incident_commander.llm.models import load_models
from incident_commander.llm.permissions import build_ai_iam_statements
from incident_commander.llm.services import load_services
from incident_commander.platforms.platform import Platform, get_platform
from incident_commander.server.operating import mirror
from incident_commander.server.operating.cloudwatch.definitions import NAMESPACE

from ...operating.archive.locations import S3_PERMISSIONS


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
        PlatformFileError, BadQueue: a platform's file or a queue URL is invalid.
    """
    accounts = [named for platform in list_platforms(Platform) for named in platform.list_aws_accounts(settings)]
    if account:
        roles = _find_roles(settings, accounts, account)
        first, later = _list_platform_statements(settings, roles, account)
        return merge_iam_statements((*later, *first))
    first, later = _list_platform_statements(settings, {None}, "")
    return merge_iam_statements(
        (
            *build_ai_iam_statements(load_services(), settings.model_dump(), load_models(), where),
            *first,
            *_voter_keys(settings.voter_keys, where),
            *_secret_key(settings, where),
            *_assume_roles(tuple(used.role for _, used in accounts if used.role is not None)),
            *later,
            *_exports(settings, where),
        )
    )


def list_lookup_statements(needed: Sequence[IamStatement]) -> tuple[IamStatement, ...]:
    """Return the optional statements for a model's lookups, or nothing for an identity that reads no telemetry."""
    return tuple(chain.from_iterable(platform.list_lookup_statements(needed) for platform in list_platforms(Platform)))


def _find_roles(settings: Settings, accounts: Sequence[tuple[str, AwsAccount]], name: str) -> set[str]:
    """Return the ARNs of the roles of the accounts that have a name. Raises NoAccount if there are none."""
    with_role = [(its_name, account.role) for its_name, account in accounts if its_name and account.role]
    if roles := {role for its_name, role in with_role if its_name == name}:
        return roles
    known = ", ".join(dict(with_role)) or "none"
    has_ec2_hosts = get_platform("hosts").list_aws_accounts(settings)
    files = "the resources file and the hosts file have" if has_ec2_hosts else "the resources file has"
    raise NoAccount(f"{files} no account {name!r} with a role; those that have one: {known}")


def _list_platform_statements(
    settings: Settings, roles: Set[str | None], account: str
) -> tuple[list[IamStatement], list[IamStatement]]:
    """Return the statements of the platforms that are listed first, and those of the others."""
    first: list[IamStatement] = []
    later: list[IamStatement] = []
    for platform in list_platforms(Platform):
        (first if platform.is_listed_first else later).extend(platform.list_iam_statements(settings, roles, account))
    return first, later


def _assume_roles(arns: tuple[str, ...]) -> tuple[IamStatement, ...]:
    return (IamStatement(sid="AssumeRolesOfAccounts", actions=("sts:AssumeRole",), resources=arns),) if arns else ()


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
    if isinstance(settings.archive_dir, str):
        arn = where.fill("arn:{partition}:s3:::") + settings.archive_dir.removeprefix("s3://") + "/*"
        statements.append(IamStatement(sid="ArchiveIncidents", actions=S3_PERMISSIONS, resources=(arn,)))
    if settings.cloudwatch_installation:
        ours = {"StringEquals": {"cloudwatch:namespace": (NAMESPACE,)}}
        statements.append(IamStatement(sid="PublishMetrics", actions=("cloudwatch:PutMetricData",), condition=ours))
    return statements
