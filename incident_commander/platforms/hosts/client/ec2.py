"""Lists the EC2 instances that the hosts file selects by their tags."""

import asyncio
import re
import time
from collections.abc import Callable
from functools import cached_property

from pydantic import AliasPath, Field

from incident_commander.core.aws.sdk.accounts import AwsClients, WrongAccount
from incident_commander.core.aws.sdk.answers import AwsTag, Pascal
from incident_commander.core.aws.sdk.errors import AwsError
from incident_commander.core.telemetry import Gap, Incomplete

from .client import ListedHost, ProbeClient
from .hosts_file import Ec2Selection
from .run_command import RunCommand
from .ssm import SsmTransport

MAX_LIST_AGE_SECONDS = 60
"""How long a list of instances is reused. A new instance takes about as long to start."""
MAX_LISTING_SECONDS = 15
MAX_NAME_TAG_CHARACTERS = 40
"""How much of the Name tag a host's name includes, so that the name fits into titles and tables."""
_INSTANCES_PER_PAGE = 1000
_LISTED_STATES = ("running", "stopping", "stopped")
"""A stopped instance is listed, because it may be the cause of an incident."""


class _Instance(Pascal):
    instance_id: str
    state: str = Field(validation_alias=AliasPath("State", "Name"))
    platform: str = ""
    private_dns_name: str = ""
    private_ip_address: str = ""
    tags: tuple[AwsTag, ...] = ()

    @property
    def name_tag(self) -> str:
        """The Name tag, with a hyphen in place of the characters that a host name cannot have."""
        value = next((tag.value for tag in self.tags if tag.key == "Name"), "")
        return re.sub(r"[^A-Za-z0-9_.-]+", "-", value).strip("-.")

    @property
    def name(self) -> str:
        """The host's name. It includes the ID, so that an approved action cannot reach a namesake or a replacement."""
        return "-".join(filter(None, (self.name_tag[:MAX_NAME_TAG_CHARACTERS], self.instance_id)))

    @property
    def aliases(self) -> tuple[str, ...]:
        short_dns_name = self.private_dns_name.partition(".")[0]
        names = (self.instance_id, self.name_tag, self.private_dns_name, short_dns_name, self.private_ip_address)
        return tuple(name for name in dict.fromkeys(names) if name and name != self.name)


class _Reservation(Pascal):
    instances: tuple[_Instance, ...] = ()


class _Instances(Pascal):
    reservations: tuple[_Reservation, ...] = ()


class Ec2Hosts:
    """The Fleet of one `[[ec2]]` entry."""

    def __init__(
        self,
        selection: Ec2Selection,
        live: tuple[str, ...],
        accounts: AwsClients,
        seconds: Callable[[], float] = time.monotonic,
    ) -> None:
        self._selection = selection
        self._live = live
        self._accounts = accounts
        self._seconds = seconds
        self._hosts: tuple[ListedHost, ...] = ()
        self._expires_at = float("-inf")

    async def hosts(self) -> tuple[ListedHost, ...]:
        if self._seconds() < self._expires_at:
            return self._hosts
        try:
            async with asyncio.timeout(MAX_LISTING_SECONDS):
                self._hosts = tuple(map(self._host, await self._instances()))
        except TimeoutError:
            return self._gap(f"AWS did not respond within {MAX_LISTING_SECONDS} seconds", "check the network")
        except WrongAccount:
            return self._gap("the credentials are for another account", "correct `account` in the hosts file")
        except AwsError as error:
            return self._gap(str(error), "check the credentials against `incident-commander doctor --iam`")
        self._expires_at = self._seconds() + MAX_LIST_AGE_SECONDS
        return self._hosts

    async def _instances(self) -> list[_Instance]:
        account = self._selection.account
        await self._accounts.prove(account)
        filters = [{"Name": f"tag:{key}", "Values": [value]} for key, value in self._selection.tags.items()]
        parameters = {
            "Filters": [*filters, {"Name": "instance-state-name", "Values": list(_LISTED_STATES)}],
            "PaginationConfig": {"PageSize": _INSTANCES_PER_PAGE},
        }
        answer = await self._accounts.of(account).read_all(_Instances, "ec2", "DescribeInstances", parameters)
        instances = (instance for reservation in answer.reservations for instance in reservation.instances)
        return sorted((each for each in instances if each.platform.lower() != "windows"), key=lambda each: each.name)

    @cached_property
    def _commands(self) -> RunCommand:
        return RunCommand(self._accounts.of(self._selection.account))

    def _host(self, instance: _Instance) -> ListedHost:
        account, can_act = self._selection.account, self._selection.act
        aws = self._accounts.of(account)
        acting = self._accounts.of(account.for_actions) if account.acting_role else None
        transport = SsmTransport(
            aws, instance.instance_id, instance.state, can_act, commands=self._commands, acting=acting
        )
        probe = ProbeClient(transport)
        return ListedHost(
            instance.name,
            probe,
            instance.aliases,
            "Systems Manager",
            can_act,
            self._live,
            is_batched=True,
            account=account.id,
            region=account.region,
        )

    def _gap(self, cause: str, remedy: str) -> Incomplete[ListedHost]:
        account = self._selection.account
        reason = f"the EC2 instances of account {account.id} in {account.region} cannot be listed: {cause}"
        return Incomplete((), [Gap(signal="host", reason=reason, remedy=remedy)])
