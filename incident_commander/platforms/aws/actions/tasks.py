"""Creates the operation for an action on a resource."""

import httpx
from pydantic import SecretStr

from incident_commander.core.aws.sdk import Aws
from incident_commander.core.fixes.plan import ActionName
from incident_commander.fixes.catalogue import Means

from .operation import ActionResource, Task
from .webhook import RunbookWebhook, RunWebhook


class NoSecret(ValueError):
    """A webhook's secret is missing."""


def create_aws_task(resource: ActionResource, action: ActionName, means: Means, aws: Aws) -> Task:
    """Return the AWS operation for an action on a resource.

    Raises:
        LookupError: the type of resource does not support the action.
    """
    operations = resource.operations()
    if action not in operations:
        raise LookupError(f"{action} is not supported by {resource.id}; it supports {', '.join(operations)}")
    return operations[action](aws, resource, means)


def create_webhook_task(resource: RunbookWebhook, http: httpx.AsyncClient, secrets: dict[str, SecretStr]) -> Task:
    """Return the task that runs a webhook's runbook.

    Raises:
        NoSecret: The webhook's secret is not in `secrets`.
    """
    if resource.secret not in secrets:
        raise NoSecret(f"{resource.id} is signed with {resource.secret!r}, which is not in IC_RUNBOOK_SECRETS")
    return RunWebhook(http, resource, secrets[resource.secret])
