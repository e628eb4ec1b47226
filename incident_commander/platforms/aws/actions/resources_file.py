"""Loads the resources file, which defines each service's AWS resources and the limits on changing them.

An action identifies a service, and this file identifies the resource to change. Review the file as carefully as a
policy. Only the listed and the tagged resources are changed, and only within their bounds.
"""

import re
from collections.abc import Collection
from dataclasses import replace
from fnmatch import fnmatchcase
from glob import escape
from typing import Self

from pydantic import ValidationInfo, field_validator, model_validator

from incident_commander.core.aws.account import AccountSnapshot, AllowedValues, Resource
from incident_commander.core.aws.account_fields import is_known_in_full
from incident_commander.core.aws.permission import Where
from incident_commander.core.aws.sdk import AwsAccount
from incident_commander.core.aws.sdk.listed import ExtraRead, ListedResource
from incident_commander.core.base import ServiceName, Value
from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.core.files.file_copy import FileSource
from incident_commander.core.files.toml import TomlFile
from incident_commander.core.fixes.live_actions import LiveOnlyFor, explain_missing_live
from incident_commander.core.fixes.plan import Action, ActionName, TouchedService
from incident_commander.core.fixes.policy import FixPlace
from incident_commander.fixes.actions.kind import get_action_kind, get_named_kind
from incident_commander.fixes.settings import AwsSetting, find_listed_setting
from incident_commander.platforms.errors import PlatformFileError

from .bounds import compute_allowed_values, list_resource_settings
from .operation import CHANGE_RESOURCE, ActionResource
from .operations.firewall import WafRule
from .operations.systems import Automation
from .resources import AnyResource
from .tagged.scope import SETTING_ACTIONS
from .webhook import RunbookWebhook

_SCALED = re.compile(r"(?:service/(?P<cluster>[^/]+)/|[\w-]+[/:])(?P<name>[^/:]+)")
"""Finds the resource in the ID of a scalable target, such as `service/prod/cart` or `table/carts/index/by-id`."""


class ResourcesError(PlatformFileError):
    """The resources file is invalid. The message gives the file, the line and the key, and says what to do."""


class ResourcesFile(Value):
    """The contents of the resources file. It implements the Listing port.

    Attributes:
        live: The classes of actions that are enabled; all others are dry runs.
        all_settings_for: The services on which all settings may be changed, not only the basic ones. `*` is all.
        names: Maps names in AWS to Incident Commander's service names. Only names that differ are listed.
    """

    accounts: dict[str, AwsAccount] = {}
    live: tuple[ActionName, ...] = ()
    live_only_for: LiveOnlyFor = {}
    names: dict[str, ServiceName] = {}
    all_settings_for: tuple[str, ...] = ()
    resources: tuple[AnyResource, ...] = ()

    @field_validator("resources")
    @classmethod
    def _allow_all_settings(cls, resources: tuple[AnyResource, ...], info: ValidationInfo) -> tuple[AnyResource, ...]:
        return tuple(allow_all_settings(entry, info.data.get("all_settings_for", ())) for entry in resources)

    @model_validator(mode="after")
    def _unambiguous(self) -> Self:
        claimed: dict[tuple[ServiceName, ActionName, str], AnyResource] = {}
        for resource in self.resources:
            if not isinstance(resource, RunbookWebhook):
                self.account_of(resource)
            for action in resource.does:
                other = claimed.setdefault((resource.service, action, _get_runbook_name(resource)), resource)
                if other.exact_id != resource.exact_id and not get_named_kind(action).names_setting:
                    raise ValueError(
                        f"{action} of {resource.service!r} matches {other.id} and {resource.id}; "
                        "use 'actions' to choose one of them"
                    )
        return self

    @model_validator(mode="after")
    def _has_one_tag_per_region(self) -> Self:
        places = [(account.id, account.region) for account in self.accounts.values() if account.tag]
        if len(set(places)) < len(places):
            raise ValueError("two accounts with the same id and region have a tag; remove one of the tags")
        return self

    @model_validator(mode="after")
    def _can_undo_runbooks(self) -> Self:
        for runbook in self.runbooks:
            runbook.check_undo({other.name: other for other in self.runbooks if other.service == runbook.service})
        return self

    @property
    def runbooks(self) -> tuple[RunbookWebhook | Automation, ...]:
        """The webhooks and Automation documents that have a name."""
        return tuple(entry for entry in self.resources if isinstance(entry, RunbookWebhook | Automation) and entry.name)

    @property
    def secrets(self) -> frozenset[str]:
        """The names of the secrets that sign webhook requests."""
        return frozenset(entry.secret for entry in self.resources if isinstance(entry, RunbookWebhook | Automation)) - {
            ""
        }

    @property
    def services(self) -> dict[str, ServiceName]:
        """A mapping from each resource's name in AWS to its service."""
        return {each.aws_name: each.service for each in self.resources if each.aws_name} | self.names

    @property
    def listed(self) -> tuple[ListedResource, ...]:
        """The resources whose names follow from the entries, each with its account."""
        found = []
        for each in self.resources:
            name, cluster = (each.aws_name, each.cluster if each.type == "ecs_service" else "")
            if each.type == "dead_letter_queue":
                name = each.arn.rpartition(":")[2]
            elif each.type == "scalable_target" and (target := _SCALED.match(each.resource_id)):
                name, cluster = target["name"], target["cluster"] or ""
            if name:
                service = self.names.get(name, each.service)
                account = self.account_of(each)
                listed = ListedResource(account.id, name, service, cluster, is_part=not each.aws_name)
                if each.read_as and not set(SETTING_ACTIONS).isdisjoint(each.does):
                    listed = listed._replace(extra=ExtraRead(account.region, each.read_as, each.names))
                found.append(listed)
        return tuple(found)

    def find(self, service: ServiceName, action: ActionName) -> AnyResource | None:
        """Return the resource to change when the action runs on the service."""
        return next((each for each in self.resources if each.service == service and action in each.does), None)

    def for_action(self, action: Action) -> tuple[AnyResource, ...]:
        """Return the resources that an action may be about.

        Only a setting can have several, because the ID of a part does not show which resource it belongs to.
        """
        if action.hosts:
            return ()
        if "name" in action.arguments:
            version = action.runbook.version if action.runbook else ""
            wanted = (action.listed_target, action.arguments["name"])
            named = (entry for entry in self.runbooks if (entry.service, entry.name) == wanted)
            return tuple(entry for entry in named if version in ("", entry.checksum) and action.name in entry.does)
        unnamed = (resource for resource in self.resources if not _get_runbook_name(resource))
        own = (each for each in unnamed if each.service == action.listed_target and action.name in each.does)
        names_setting = get_action_kind(action).names_setting
        return tuple(resource for resource in own if not names_setting or self._has_setting(resource, action))

    def build_place(self, resource: AnyResource) -> FixPlace:
        """Return a resource's row in the table of allowed fixes."""
        if isinstance(resource, RunbookWebhook):
            return FixPlace("webhooks", resource.service)
        account = self.account_of(resource)
        return FixPlace(name_account_system(account.id, account.region), resource.service, resource.is_discovered)

    def explain_not_live(self, action: ActionName, service: ServiceName) -> str:
        """Name the line that would make an action real for a service, or return an empty string if it is."""
        return explain_missing_live(action, [service], self.live, self.live_only_for, "IC_RESOURCES_FILE")

    def types_of(self, service: ServiceName) -> frozenset[str]:
        return frozenset(each.type for each in self.resources if each.service == service)

    def lists(self, action: Action) -> bool:
        return bool(self.for_action(action))

    def is_discovered(self, action: Action) -> bool:
        return any(resource.is_discovered for resource in self.for_action(action))

    async def refresh(self) -> None:
        """Do nothing, because a file discovers nothing by itself."""

    def list_sharers(self, action: Action) -> list[TouchedService]:
        """See the Listing port. A webhook or an Automation document is only a means, so sharing it changes nothing."""
        kind = get_action_kind(action)
        own = (entry for entry in self.for_action(action) if not isinstance(entry, RunbookWebhook | Automation))
        changed = {(entry.id, self.build_place(entry).system) for entry in own}
        others = (entry for entry in self.resources if entry.service not in (action.target, action.listed_target))
        is_restarted = kind.replaces_instances or kind.undoes_release
        return [
            TouchedService(service=entry.service, shared=entry.id, is_restarted=is_restarted)
            for entry in others
            if (entry.id, self.build_place(entry).system) in changed
        ]

    def would_miss(self, action: Action, cure: DefectFix) -> bool:
        if get_named_kind(cure.action).restarts_processes and not cure.resource.startswith("arn:"):
            return False  # The cure names a host, for which the service's listed resource stands in.
        resource = None if get_action_kind(action).names_setting else self.find(action.listed_target, action.name)
        if resource is None or isinstance(resource, RunbookWebhook):
            return False
        account = self.account_of(resource)
        is_elsewhere = cure.resource.startswith("arn:") and f":{account.region}:{account.id}:" not in cure.resource
        return is_elsewhere or not resource.may_be(cure)

    def mark_changeable(self, state: AccountSnapshot) -> AccountSnapshot:
        allowing = [resource for resource in self.resources if CHANGE_RESOURCE in resource.does]
        place = state.account, state.region
        here = [listed for listed in allowing if (self.account_of(listed).id, self.account_of(listed).region) == place]
        if not here:
            return state
        return replace(state, resources=tuple(self._mark_resource(one, here, state) for one in state.resources))

    def _mark_resource(self, resource: Resource, allowing: list[AnyResource], state: AccountSnapshot) -> Resource:
        services = state.users(resource)
        own = [listed for listed in allowing if listed.service in services]
        if not own or not resource.is_current or resource.is_missing:
            return resource
        changeable: dict[str, AllowedValues] = {}
        for setting, current in list_resource_settings(resource):
            written = setting.written
            earlier = tuple(edit.before for edit in resource.earlier if edit.setting == written and edit.before)
            complete = tuple(filter(is_known_in_full, reversed(earlier)))
            for listed in own:
                if self.may_change(listed, CHANGE_RESOURCE, resource.id, written):
                    allowed = compute_allowed_values(setting, current, listed, complete)
                    changeable.setdefault(written, setting.narrow_values(allowed, resource))
        return resource.updated({"changeable": changeable})

    def _has_setting(self, resource: AnyResource, action: Action) -> bool:
        written, identifier = str(action.arguments.get("setting", "")), action.arguments.get("resource")
        if identifier is None and action.name == CHANGE_RESOURCE:  # A person's order. Its plan names the resource.
            return any(
                resource.list_allowed_settings(action.name, one) for one in resource.list_setting_groups().values()
            )
        return self.may_change(resource, action.name, str(identifier), written)

    def may_change(self, listed: AnyResource, action: ActionName, identifier: str, written: str) -> bool:
        """Return whether an entry lets an action change a setting. A part of a tagged resource may need the tag too."""
        setting = find_listed_setting(written, listed.type)
        if setting is None or setting.name not in listed.list_allowed_settings(action, setting.group):
            return False
        part = listed.find_tagged_part(setting, identifier)
        lacks_tag = part and listed.tagged and part not in listed.tagged.parts
        return not lacks_tag and self.stands_for(listed, identifier, setting)

    def stands_for(self, listed: AnyResource, identifier: str, setting: AwsSetting) -> bool:
        """Return whether an entry can be the resource with an identifier and a setting, or can own it."""
        if isinstance(listed, RunbookWebhook):
            return False
        account, names = self.account_of(listed), {key: escape(value) for key, value in listed.names.items()}
        where, group = Where(region=account.region, account=account.id), setting.group
        # The ID of a scalable target may be followed by its dimension.
        identifier = identifier.removesuffix(f" {listed.names.get('dimension')}")
        is_named = fnmatchcase(identifier, where.fill(group.listed[listed.type], names))
        return is_named and fnmatchcase(setting.written, where.fill(group.only.get(listed.type, "*"), names))

    def find_by_id(self, resource_id: str, service: ServiceName) -> AnyResource | None:
        """Return the service's resource with the given `exact_id`, or None if there is none."""
        own = (resource for resource in self.resources if resource.service == service)
        return next((resource for resource in own if resource.exact_id == resource_id), None)

    named = find_by_id  # type: ignore[pydantic-field]  # the released name of the method

    def in_account(self, name: str) -> tuple[AnyResource, ...]:
        """Return the resources in one of the file's accounts. Webhooks do not belong to any account."""
        account = self.accounts[name]
        return tuple(
            each for each in self.resources if not isinstance(each, RunbookWebhook) and self.account_of(each) == account
        )

    def account_of(self, resource: ActionResource) -> AwsAccount:
        """Return the account of a resource.

        Raises:
            ValueError: The resources file does not define the account, or the account's region is wrong for the
                resource.
        """
        name = next(iter(self.accounts)) if resource.account is None and len(self.accounts) == 1 else resource.account
        if name is None or name not in self.accounts:
            raise ValueError(
                f"the account of {resource.id} is {name!r}, but the file's accounts are "
                f"{', '.join(self.accounts) or 'none'}; add a table [accounts.NAME] with id and region"
            )
        account = self.accounts[name]
        if isinstance(resource, WafRule) and resource.scope == "CLOUDFRONT" and account.region != "us-east-1":
            raise ValueError(
                f"{resource.id} belongs to CloudFront, so its account's region must be us-east-1, not {account.region}"
            )
        return account


def allow_all_settings(entry: AnyResource, services: Collection[str]) -> AnyResource:
    """Return an entry with all its settings allowed if its service is among those of `all_settings_for`."""
    return entry.with_all_settings() if entry.service in services or "*" in services else entry


def name_account_system(account: str, region: str) -> str:
    """Return what the table of allowed fixes calls an account in one region."""
    return f"AWS {account} {region}"


def _get_runbook_name(resource: AnyResource) -> str:
    return resource.name if isinstance(resource, RunbookWebhook | Automation) else ""


def load_resources(path: FileSource) -> ResourcesFile:
    """Read and validate a resources file.

    Raises:
        ResourcesError: the file cannot be read, is not TOML, or contains an invalid key or value; the message names the
            file, the line and the key.
    """
    return TomlFile.read(path, ResourcesError, setting="IC_RESOURCES_FILE", docs="docs/how-to/actions.md").validate_as(
        ResourcesFile
    )
