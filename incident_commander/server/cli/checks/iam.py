"""`incident-commander doctor --iam`: prints the minimal IAM policy for this installation."""

import asyncio
import json
from collections.abc import Sequence

import typer

from incident_commander.core.aws.permission import IamStatement, Where, build_iam_policy
from incident_commander.core.aws.sdk import Aws, AwsCallLimits, AwsError
from incident_commander.core.settings import Settings
from incident_commander.platforms.platform import get_platform
from incident_commander.server.operating.saved_settings import read_saved_settings
from incident_commander.web.setup.saved import SAVED_PROMETHEUS, switch_to_saved_model

from .permissions import build_identity_statements, list_lookup_statements

MANAGED_CHARACTERS, INLINE_CHARACTERS = 6_144, 10_240
"""The size limits of a managed policy and of all inline policies of a role, without whitespace."""
_EXAMPLES = {"account": "111122223333", "region": "us-east-1"}
"""Examples that show whether a policy depends on the account and the region of the credentials."""


def print_policy(settings: Settings, account: str, *, model_lookups: bool = False) -> None:
    """Print the policy for the identity of this process, or for the role in an account.

    Args:
        model_lookups: Whether to print the optional statement instead. With it, the policy could exceed IAM's limit.
    """
    settings = switch_to_saved_model(read_saved_settings(settings))
    where = asyncio.run(where_asked(settings))
    if saved := SAVED_PROMETHEUS.find(settings):  # it may be Amazon Managed Prometheus
        signed = {"prometheus_url": saved.url, "prometheus_sigv4": saved.sigv4}
        settings = settings.model_copy(update=signed)
    statements = build_identity_statements(settings, where, account)
    optional = list_lookup_statements(statements)
    if model_lookups:
        _print_optional(optional)
        return
    if optional:
        typer.echo("To let a model look up more in AWS, also attach the policy from --model-lookups.", err=True)
    if not statements:
        typer.echo(
            "no AWS feature is switched on, so no IAM permissions are needed; see docs/integrations/aws-ai-services.md",
            err=True,
        )
        raise typer.Exit(0)
    for name, example in _EXAMPLES.items():
        is_in_policy = build_identity_statements(settings, where.updated({name: example}), account) != statements
        if getattr(where, name) == "*" and is_in_policy:
            typer.echo(f"the AWS {name} could not be read and is * in the policy; replace it with yours", err=True)
    policy = build_iam_policy(statements)
    characters = len(json.dumps(policy, separators=(",", ":")))
    if characters > MANAGED_CHARACTERS:
        fits = "a role's inline policy" if characters <= INLINE_CHARACTERS else "no single policy, so split it"
        told = (
            f"it has {characters:,} characters, too many for a managed policy ({MANAGED_CHARACTERS:,}); it fits {fits}"
        )
        typer.echo(told, err=True)
    typer.echo(json.dumps(policy, indent=2))


def _print_optional(statements: Sequence[IamStatement]) -> None:
    if statements:
        typer.echo(json.dumps(build_iam_policy(statements), indent=2))
    else:
        advice = "Set IC_AWS_REGIONS, or select the role of an account with --account."
        typer.echo(f"This identity reads no AWS account, so a model cannot look anything up. {advice}", err=True)


async def where_asked(settings: Settings) -> Where:
    """Return the AWS account and region of this process's credentials, with `*` for an unknown value."""
    aws = Aws(settings.ai_region or None, AwsCallLimits(connect_seconds=2, read_seconds=5, reads=1))
    try:
        region = (await aws.place("bedrock-runtime")).region
    except AwsError:
        region = "*"
    try:
        account = (await aws.identity()).account
    except AwsError:
        account = _stated_account(settings)
    finally:
        aws.close()
    return Where(region=region, account=account)


def _stated_account(settings: Settings) -> str:
    """Return the account that the resources file states for the process's own credentials, or else `*`."""
    own_ids = {account.id for _, account in get_platform("aws").list_aws_accounts(settings) if account.role is None}
    return own_ids.pop() if len(own_ids) == 1 else "*"
