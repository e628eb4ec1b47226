"""Runs actions on AWS resources. Contains the resources file loader, the operations and the executor."""

import httpx
from pydantic import SecretStr

from incident_commander.core.aws.sdk import Account
from incident_commander.core.aws.sdk.accounts import Accounts, WrongAccount
from incident_commander.core.ports import Clock
from incident_commander.core.store import Database
from incident_commander.fixes.catalogue import Catalogue

from .executor import UNDO, AwsExecutor
from .operation import Impossible
from .permissions import permissions_in, statements_in
from .resources_file import Resources, ResourcesError, load_resources
from .tasks import NoSecret
from .webhook import BadSignature, verify

__all__ = [
    "UNDO",
    "Account",
    "Accounts",
    "AwsExecutor",
    "BadSignature",
    "Impossible",
    "NoSecret",
    "Resources",
    "ResourcesError",
    "WrongAccount",
    "aws_executor",
    "load_resources",
    "permissions_in",
    "statements_in",
    "verify",
]


def aws_executor(
    resources: Resources, catalogue: Catalogue, database: Database, clock: Clock, secrets: dict[str, SecretStr]
) -> AwsExecutor:
    """Create the AWS executor with this process's credentials.

    Actions that the resources file does not list as live are dry runs. Creating the executor makes no network call. The
    caller is responsible for closing the executor.
    """
    return AwsExecutor(
        resources,
        catalogue,
        database,
        clock,
        Accounts(),
        lambda action: action in resources.live,
        httpx.AsyncClient(),
        secrets,
    )
