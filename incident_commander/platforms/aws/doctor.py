"""Checks the resources file and the credentials of its accounts, for `doctor` and the Setup page."""

from collections.abc import Mapping

from pydantic import SecretStr

from incident_commander.core.aws.sdk import Aws, AwsCallLimits, AwsError
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.health import HealthRow
from incident_commander.core.texts.wording import format_count
from incident_commander.fixes.catalogue import load_catalogue

from .actions import AwsClients, ResourcesError, WrongAccount, list_action_permissions, load_resources


def check_resources_file(path: FileSource | None, secrets: Mapping[str, SecretStr]) -> HealthRow:
    """Check whether the resources file can be loaded, and report which actions are live rather than dry runs."""
    if path is None:
        return HealthRow(name="actions", state="off", detail="no actions on AWS resources; set IC_RESOURCES_FILE")

    try:
        resources = load_resources(path)
    except ResourcesError as error:
        return HealthRow(name="actions", state="down", detail=str(error))
    unsigned = resources.secrets - secrets.keys()
    if unsigned:
        return HealthRow(name="actions", state="down", detail=f"IC_RUNBOOK_SECRETS lacks {', '.join(sorted(unsigned))}")
    live = f"live: {', '.join(resources.live)}" if resources.live else "all actions are dry runs"
    detail = f"{path}: {format_count(len(resources.resources), 'resource')}, {live}"
    return HealthRow.valid("actions", detail)


async def check_aws_accounts(path: FileSource | None) -> tuple[HealthRow, ...]:
    """Check the credentials of each AWS account in the resources file, and list the permissions that it needs."""
    if path is None:
        return ()
    try:
        resources = load_resources(path)
    except ResourcesError:
        return ()  # reported in the row of the resources file

    async def asked(name: str) -> HealthRow:
        account = resources.accounts[name]
        accounts = AwsClients(lambda each: Aws(each.region, AwsCallLimits(reads=1), account=each))
        needed = ", ".join(list_action_permissions(resources, name, load_catalogue())) or "nothing"
        try:
            await accounts.prove(account)
            await accounts.prove(account.for_actions)
        except (WrongAccount, AwsError) as error:
            return HealthRow(name=f"aws {name}", state="down", detail=str(error))
        finally:
            accounts.close()
        detail = f"the credentials work for {account.id}, {account.region}; it needs {needed}"
        if account.tag:
            detail += f" for listed resources, and those with the tag {account.tag} are discovered"
        if needed == "nothing":
            return HealthRow(name=f"aws {name}", state="ok", detail=detail)
        return HealthRow.untested(f"aws {name}", f"{detail}; these permissions are not tested until an action runs")

    return tuple([await asked(name) for name in resources.accounts])
