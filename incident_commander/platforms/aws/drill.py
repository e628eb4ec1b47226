"""Lets a drill rehearse a fix of an AWS resource, or of a webhook, which is asked only for a status."""

from contextlib import closing
from uuid import uuid4

from incident_commander.core.aws.sdk.accounts import AwsClients, WrongAccount
from incident_commander.core.fixes.drill import LinkResult
from incident_commander.core.fixes.plan import Action
from incident_commander.core.ports import ActionFailed
from incident_commander.core.utilities.http import create_http_client

from ..drilling import DrillSystems
from .actions.executor import AwsExecutor
from .actions.resources import AnyResource
from .actions.resources_file import ResourcesFile
from .actions.tagged.checks import check_iam_permission
from .actions.tagged.listing import AwsListing
from .actions.webhook import RunbookWebhook, RunWebhook

_WEBHOOKS = "your webhooks"
"""Stands for the webhooks of the resources file, which belong to no account."""


class AwsDrillSystems(DrillSystems):
    noun = "AWS"
    executor_class = AwsExecutor

    def list_names(self) -> list[str]:
        accounts = list(self._resources.accounts)
        return [*accounts, _WEBHOOKS] if self._list_resources(_WEBHOOKS) else accounts

    async def list_actions(self, system: str) -> list[Action]:
        if self.environment.listing is not None:
            await self.environment.listing.refresh()
        actions: list[Action] = []
        for resource in self._list_resources(system):
            actions += filter(self._resources.lists, self.build_actions(resource.does, resource.service))
        return actions

    async def reach(self, system: str, action: Action) -> str:
        resource = self._find_resource(action)
        if isinstance(resource, RunbookWebhook):
            return await self._reach_webhook(resource)
        account = self._resources.account_of(resource).for_actions
        with closing(AwsClients()) as clients:
            try:
                await clients.prove(account)
            except WrongAccount as error:
                raise ActionFailed(str(error)) from error
        if account.role is None:
            return f"The AWS account {account.id} accepted the server's own credentials."
        return f"The server assumed the role {account.role}."

    async def judge_permission(self, system: str, action: Action) -> LinkResult:
        resource = self._find_resource(action)
        if isinstance(resource, RunbookWebhook):
            return LinkResult(detail="This was not verified, because a webhook has no dry run.")
        verdict = await check_iam_permission(self._resources, action.name, resource, self.catalogue)
        if verdict.state == "unknown":
            return LinkResult(
                detail=f"{resource.id} was read, but the right to change it was not verified. {verdict.detail}"
            )
        if verdict.state == "denied":
            return LinkResult.failed(verdict.detail)
        return LinkResult.passed(f"{resource.id} was read, and IAM's policy simulator allows the change.")

    @property
    def _resources(self) -> ResourcesFile:
        listing = self.environment.listing
        return listing.resources if isinstance(listing, AwsListing) else ResourcesFile()

    def _list_resources(self, system: str) -> list[AnyResource]:
        if system in self._resources.accounts:
            return list(self._resources.in_account(system))
        # A named runbook is planned only from an incident's telemetry.
        return [entry for entry in self._resources.resources if isinstance(entry, RunbookWebhook) and not entry.name]

    def _find_resource(self, action: Action) -> AnyResource:
        if not (resources := self._resources.for_action(action)):
            raise ActionFailed(f"{action.target} is no longer listed or tagged. Run the drill again")
        return resources[0]

    async def _reach_webhook(self, webhook: RunbookWebhook) -> str:
        if (secret := self.settings.runbook_secrets.get(webhook.secret)) is None:
            raise ActionFailed(f"The secret of {webhook.id} is missing. Add {webhook.secret!r} to IC_RUNBOOK_SECRETS")
        async with create_http_client() as http:
            await RunWebhook(http, webhook, secret).observed(str(uuid4()), None)
        return f"{webhook.id} answered a signed request for a status."
