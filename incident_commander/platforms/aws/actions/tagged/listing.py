"""Combines the resources that the resources file lists with those that were discovered."""

from collections import Counter
from collections.abc import Mapping, Sequence

from incident_commander.core.aws.account import AccountSnapshot
from incident_commander.core.base import ServiceName
from incident_commander.core.diagnosis.findings import DefectFix
from incident_commander.core.fixes.plan import Action, TouchedService
from incident_commander.core.store import Database
from incident_commander.core.texts.wording import join_with_and
from incident_commander.fixes.actions.kind import get_named_kind

from ..remedies import explain_unlisted_action
from ..resources import AnyResource
from ..resources_file import ResourcesFile, allow_all_settings
from ..webhook import RunbookWebhook
from .scope import GROW_STORAGE
from .stored import AccountDiscovery, SkippedResource, read_discoveries, read_discovery_revision


class AwsListing:
    """The resources that actions may change now. It implements the Listing port.

    Attributes:
        resources: The resources file, with the discovered resources after the listed ones.
        skipped: The tagged resources that get no fix, with the reasons.
    """

    def __init__(self, file: ResourcesFile, database: Database) -> None:
        self._file = self.resources = file
        self._database = database
        self._revision = 0
        self._ever_discovered: list[AnyResource] = []
        self.skipped: tuple[SkippedResource, ...] = ()

    async def refresh(self) -> None:
        """Load what any worker has discovered, if an account has a tag. This makes no call to AWS."""
        if any(account.tag for account in self._file.accounts.values()):
            await self.load()

    async def load(self) -> None:
        """Load what was discovered, also in the accounts that no longer have a tag."""
        async with self._database.read() as unit:
            if (revision := await read_discovery_revision(unit)) <= self._revision:
                return
            stored = await read_discoveries(unit, list(self._file.accounts.values()))
        if revision <= self._revision:  # Another caller was faster.
            return
        discoveries = dict(zip(self._file.accounts, stored, strict=True))
        self.resources, self.skipped = add_discovered_resources(self._file, discoveries)
        self._revision, self._ever_discovered = revision, []
        # Of several entries for one account and region, the one with the tag has the roles that were used.
        for name in sorted(discoveries, key=lambda name: self._file.accounts[name].tag is None):
            known = (*discoveries[name].resources, *discoveries[name].former)
            self._ever_discovered += [old.entry.as_discovered(name, old.tagged) for old in known]

    def find_changed(self, resource_id: str, service: ServiceName) -> AnyResource | None:
        """Return the resource of an action that has begun, even if it has lost its tag since."""
        earlier = (old for old in self._ever_discovered if (old.id, old.service) == (resource_id, service))
        return self.resources.find_by_id(resource_id, service) or next(earlier, None)

    def types_of(self, service: ServiceName) -> frozenset[str]:
        return self.resources.types_of(service)

    def lists(self, action: Action) -> bool:
        return self.resources.lists(action)

    def is_discovered(self, action: Action) -> bool:
        return self.resources.is_discovered(action)

    def list_sharers(self, action: Action) -> list[TouchedService]:
        return self.resources.list_sharers(action)

    def would_miss(self, action: Action, fix: DefectFix) -> bool:
        return self.resources.would_miss(action, fix)

    def explain_unlisted(self, action: Action, fix: DefectFix | None, *, is_saved: bool) -> str:
        return explain_unlisted_action(self.resources, action, fix, is_saved=is_saved)

    def mark_changeable(self, state: AccountSnapshot) -> AccountSnapshot:
        return self.resources.mark_changeable(state)


def add_discovered_resources(
    file: ResourcesFile, discoveries: Mapping[str, AccountDiscovery]
) -> tuple[ResourcesFile, tuple[SkippedResource, ...]]:
    """Return a resources file with what was discovered in its accounts, and the services that get no fix."""
    listed = {_identify(file, entry) for entry in file.resources if not isinstance(entry, RunbookWebhook)}
    by_service: dict[ServiceName, list[AnyResource]] = {}
    skipped: list[SkippedResource] = []
    for name, discovery in discoveries.items():
        if discovery.tag != file.accounts[name].tag:
            continue
        skipped += discovery.skipped
        for entry in (resource.entry.as_discovered(name, resource.tagged) for resource in discovery.resources):
            if _identify(file, entry) not in listed and (rest := _leave_out_listed_actions(file, entry)).does:
                by_service.setdefault(entry.service, []).append(
                    _limit_growth(allow_all_settings(rest, file.all_settings_for))
                )
    added: list[AnyResource] = []
    for service, entries in by_service.items():
        if _is_ambiguous(entries):
            skipped.append(SkippedResource(service=service, reason=_explain_ambiguity(service, entries)))
        else:
            added += entries
    return file.updated({"resources": (*file.resources, *added)}), tuple(skipped)


def _identify(file: ResourcesFile, entry: AnyResource) -> tuple[str, ...]:
    """Return what is the same for all entries of one resource, including a function's aliases."""
    account, names = file.account_of(entry), entry.names
    name = names.get("function") or names.get("name") or entry.id
    return account.id, account.region, names.get("cluster") or names.get("bus", ""), name


def _leave_out_listed_actions(file: ResourcesFile, entry: AnyResource) -> AnyResource:
    """Return a discovered resource without the actions for which the file lists another resource of its service."""
    return entry.updated({"actions": tuple(name for name in entry.does if file.find(entry.service, name) is None)})


def _limit_growth(entry: AnyResource) -> AnyResource:
    """Let a discovered database's storage grow to its ceiling if all its settings are allowed, and otherwise not."""
    if GROW_STORAGE not in entry.does:
        return entry
    if entry.has_all_settings and (most := entry.read_bound("max_gib")):
        return entry.updated({"max_gib": most})
    return entry.updated({"actions": tuple(name for name in entry.does if name != GROW_STORAGE)})


def _is_ambiguous(entries: Sequence[AnyResource]) -> bool:
    """Return whether an action that names only the service could mean several of its resources."""
    claims = Counter(action for entry in entries for action in entry.does)
    return any(count > 1 and not get_named_kind(action).names_setting for action, count in claims.items())


def _explain_ambiguity(service: ServiceName, entries: Sequence[AnyResource]) -> str:
    resources = join_with_and([entry.id for entry in entries])
    return (
        f"{service} gets no fix from its tags, because a fix could mean {resources}. "
        "Give each of them its own `service` tag, or remove the tag for fixes from all but one."
    )
