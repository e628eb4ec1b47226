"""The tables that say who may do what: the accounts, and the trust level of each action."""

from collections.abc import Mapping
from typing import get_args
from zlib import crc32

from incident_commander.core.access.accounts import BadAccount, build_configured_account, validate_account_name
from incident_commander.core.access.identity import build_accounts
from incident_commander.core.access.rights import BadRole, Rights, parse_roles
from incident_commander.core.entries import NotSaved
from incident_commander.core.files.documents import BadContent, Content
from incident_commander.core.fixes.operator import TrustChange
from incident_commander.core.fixes.plan import TRUST_LEVELS, ActionName
from incident_commander.core.store import Unit
from incident_commander.core.store.repositories.accounts import Account
from incident_commander.core.texts.messages import format_shortened_list
from incident_commander.fixes.actions.kind import get_named_kind
from incident_commander.fixes.policy.trust import BeyondTrust
from incident_commander.oncall.channels import BadChannel
from incident_commander.oncall.personal.stored import PersonalAddress, PersonalValues
from incident_commander.oncall.personal.templates import ChannelTemplate

from ..merging import ContentMerger
from ..tables import AccountEntry
from .part import (
    MAX_FORMER_VALUES,
    ConfigurationDraft,
    FormerValue,
    OverridablePart,
    TableChange,
    TableInEffect,
)

_REVOKED = {"revoked": True}


class AccountsPart(OverridablePart):
    """The accounts with their roles and personal addresses. An account that is pruned is revoked."""

    name = "accounts"
    remedy = "Update the file, or give the access back with `incident-commander people roles` or `people invite`."

    async def read(self, unit: Unit) -> TableInEffect:
        stored = PersonalValues(self.database, unit)
        channels, accounts = await stored.all_entries(), await unit.accounts.all()
        if stored.unreadable:
            raise NotSaved("The personal channels cannot be decrypted. Restore the installation's key.")
        content = {}
        for account in accounts:
            own = channels.get(account.name.lower(), ())
            addresses = {entry.name: entry.recipient for entry in own if isinstance(entry, PersonalAddress)}
            content[account.name] = _REVOKED if account.revoked else _build_entry(account.roles, addresses)
        accounts_by_name = {account.name: account for account in accounts}
        # An account that has only the roles of its groups is created again when its owner signs in.
        return TableInEffect({name: entry for name, entry in content.items() if entry}, stored=accounts_by_name)

    async def is_unchanged(self, unit: Unit, before: TableInEffect) -> bool:
        """Compare only what the file can hold, so that a sign-in does not make a change outdated."""
        current = await self.read(unit)
        return current.content == before.content and set(current.stored) == set(before.stored)

    def prune(self, before: TableInEffect, written: Content) -> Content:
        """Keep each revocation, unless the file says `revoked = false`."""
        revoked = {name: entry for name, entry in before.content.items() if entry == _REVOKED}
        return ContentMerger().merge(revoked, written, (self.name,))

    def normalise(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> Content:
        spellings = {name.lower(): name for name in before.stored}
        accounts = dict.fromkeys(before.content, _REVOKED)
        for name, entry in self.validate(content).items():
            if (known := spellings.setdefault(name.lower(), name)) != name:
                raise BadContent((self.name, name), f"this account is called {known!r}, so write its name like that")
            if entry.revoked and entry.roles and before.content.get(name) == _REVOKED:
                raise BadContent((self.name, name), "this access was revoked. Remove the roles, or add revoked = false")
            is_same = content[name] == before.content.get(name)
            try:
                accounts[name] = content[name] if is_same else _normalise_account(name, entry, draft)
            except (BadAccount, BadRole, BadChannel) as error:
                raise BadContent((self.name, name), str(error)) from None
        return accounts

    def rank(self, content: Content) -> dict[str, float]:
        """Return a checksum of each entry as it is written. Roles have no order, so `refuse_stale` compares rights."""
        return {
            name: _compute_checksum(",".join(entry.get("roles", ())), restores=entry.get("revoked") is False)
            for name, entry in content.items()
        }

    async def list_former_values(self, unit: Unit) -> list[FormerValue]:
        values, checksums = [], dict[str, int]()
        for event in reversed(await unit.ledger.recent("access.changed", MAX_FORMER_VALUES)):
            if event.payload["change"] in ("invited", "roles set", "revoked"):
                name = str(event.payload["name"])
                values.append(FormerValue(name, checksums.get(name, 0), event.sequence))
                checksums[name] = _compute_checksum(str(event.payload["detail"]))
        return values

    def refuse_stale(self, name: str, current: Content, wanted: Content) -> None:
        """Raise BadContent if an entry that nobody has edited would give access back."""
        held, given = (Rights.of(entry.get("roles", ()), self.settings.teams) for entry in (current, wanted))
        if (current == _REVOKED and wanted != _REVOKED) or not held.covers(given):
            raise BadContent((self.name, name), f"this access was revoked or reduced outside this file. {self.remedy}")

    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        changed = {name: entry for name, entry in content.items() if entry != before.content.get(name)}
        accounts = build_accounts(draft.settings, self.database)

        def require_admin(current: Mapping[str, Account]) -> None:
            configured = [
                build_configured_account(
                    current.get(name) or Account(name=name), entry.get("roles", ()), is_revoked=entry == _REVOKED
                )
                for name, entry in changed.items()
            ]
            try:
                accounts.require_remaining_admin(list(current.values()), configured)
            except BadAccount as error:
                raise NotSaved(f"The accounts were not changed: {error}.") from None

        require_admin(before.stored)

        async def write(unit: Unit) -> None:
            require_admin({account.name: account for account in await unit.accounts.all()})
            stored = PersonalValues(self.database, unit)
            for name, entry in changed.items():
                await accounts.configure(unit, name, entry.get("roles", ()), draft.by, is_revoked=entry == _REVOKED)
                if entry.get("addresses") == before.content.get(name, {}).get("addresses"):
                    continue
                devices = (own for own in await stored.entries(name) if not isinstance(own, PersonalAddress))
                addresses = (PersonalAddress(*address) for address in entry.get("addresses", {}).items())
                await stored.put_entries(name, (*devices, *addresses))

        active = [name for name, entry in changed.items() if entry != _REVOKED]
        notes = []
        if new := [name for name in active if name not in before.stored or before.content.get(name) == _REVOKED]:
            notes.append(
                f"These accounts have no password yet: {format_shortened_list(new, 20)}. Unless they use single "
                "sign-on, invite them with `incident-commander people invite`."
            )
        warnings = [
            f"{name} can no longer sign in, is no longer paged, and loses their personal channels."
            for name in changed
            if name not in active and name in before.stored
        ]
        return TableChange(write, widens=bool(active), notes=notes, warnings=warnings)


class TrustPart(OverridablePart):
    """The trust levels in real incidents. A level that is pruned returns to its default."""

    name = "trust"
    remedy = "To use the file's level, set it with `incident-commander trust set`."

    async def read(self, unit: Unit) -> TableInEffect:
        ladder = self.installation.ladder
        actions = sorted(action for action in get_args(ActionName) if not get_named_kind(action).spec.is_written)
        return TableInEffect({action: (await ladder.read_trust(unit, action, "live")).level for action in actions})

    def prune(self, before: TableInEffect, written: Content) -> Content:
        ladder = self.installation.ladder
        return {action: ladder.get_default_level(action, "live") for action in before.content} | written

    def normalise(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> Content:
        levels = self.validate(content)
        for action in levels.keys() - before.content.keys():
            raise BadContent((self.name, action), "a fix that a model writes has no trust level, so remove this line")
        return levels

    def rank(self, content: Content) -> dict[str, float]:
        return {action: TRUST_LEVELS.index(level) for action, level in content.items()}

    async def list_former_values(self, unit: Unit) -> list[FormerValue]:
        values = []
        for event in await unit.ledger.recent("trust.changed", MAX_FORMER_VALUES, containing='"live"'):
            change = TrustChange.model_validate(event.payload)
            if change.world == "live":
                values.append(FormerValue(change.action, TRUST_LEVELS.index(change.before), event.sequence))
        return values

    def prepare(self, before: TableInEffect, content: Content, draft: ConfigurationDraft) -> TableChange:
        ladder, old = self.installation.ladder, before.content
        changed = {action: level for action, level in content.items() if level != old[action]}
        for action, level in changed.items():
            try:
                ladder.require_possible_level(action, level)
            except BeyondTrust as error:
                raise BadContent((self.name, action), str(error)) from None

        async def write(unit: Unit) -> None:
            for action, level in changed.items():
                await ladder.put(unit, action, "live", level, draft.by, "The configuration file was applied.")

        widens = any(TRUST_LEVELS.index(level) > TRUST_LEVELS.index(old[action]) for action, level in changed.items())
        return TableChange(write, widens=widens)


def _compute_checksum(roles: str, *, restores: bool = False) -> int:
    sorted_roles = sorted(roles.lower().replace(" ", "").split(","))
    return crc32(f"{sorted_roles} {restores}".encode())


def _build_entry(roles: tuple[str, ...], addresses: dict[str, str]) -> Content:
    return {key: value for key, value in (("roles", list(roles)), ("addresses", addresses)) if value}


def _normalise_account(name: str, entry: AccountEntry, draft: ConfigurationDraft) -> Content:
    if validate_account_name(name) != name:
        raise BadAccount("remove the spaces around the name")
    if entry.revoked:
        return _REVOKED
    addresses = {}
    for template_name, recipient in entry.addresses.items():
        if template_name not in draft.templates:
            raise BadChannel(f"there is no channel template {template_name!r}, so add it to [channel_templates]")
        template = ChannelTemplate(template_name, draft.templates[template_name])
        addresses[template_name] = template.normalise_recipient(recipient.get_secret_value())
        template.channel(addresses[template_name])
    roles = parse_roles(",".join(entry.roles), draft.settings.teams) if entry.roles or not addresses else ()
    return _build_entry(roles, addresses)
