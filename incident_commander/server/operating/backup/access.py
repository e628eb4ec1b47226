"""Lists the access that a restored database grants, because some of it may have been revoked since the backup."""

from collections import Counter
from collections.abc import Iterable, Iterator

from incident_commander.alerts.grafana_oncall.integrations import load_integrations
from incident_commander.core.access.alert_secret import ALERT_SECRET, SavedAlertSecret
from incident_commander.core.store import Database
from incident_commander.core.store.repositories.accounts import Account, Credential
from incident_commander.core.store.repositories.personal_channels import load_encrypted_channels
from incident_commander.core.texts.wording import format_count, join_with_and
from incident_commander.oncall.duty.subscriptions import has_calendar_links
from incident_commander.oncall.routes.stored import SAVED_ROUTES


async def list_access(database: Database, *, has_new_keys: bool) -> list[str]:
    """Return a line for each account, token and other secret that works again. New keys change the alert secret."""
    lines: list[str] = []
    async with database.read() as unit:
        with_channels = await load_encrypted_channels(unit.values)
        for account in await unit.accounts.all():
            if not account.revoked:
                credentials = await unit.accounts.credentials(account.name, database.now())
                lines += _describe_account(account, credentials, has_channels=account.name.lower() in with_channels)
        if sessions := await unit.accounts.credentials("", database.now()):
            lines.append(f"{format_count(len(sessions), 'session')} without an account, such as the operator token's")
        lines += _describe_senders(await unit.values.get(ALERT_SECRET) or SavedAlertSecret(), has_new_keys)
        lines += (f'the integration URL "{url.name}"' for url in (await load_integrations(unit)).values())
        if await unit.values.has(SAVED_ROUTES):
            lines.append("the people and channels in the saved on-call routes, which get pages")
        if await has_calendar_links(unit):
            lines.append("the links to the on-call calendars")
    return lines


def _describe_senders(secret: SavedAlertSecret, has_new_keys: bool) -> Iterator[str]:
    if secret.seed and not has_new_keys:
        yield "the alert secret of Setup"
    if secret.access != "secret":
        yield "senders without a secret, who may start alerts"


def _describe_account(account: Account, credentials: Iterable[Credential], *, has_channels: bool) -> Iterator[str]:
    tokens = [credential for credential in credentials if credential.kind == "token"]
    counts = Counter(credential.kind for credential in credentials if credential.kind != "token")
    parts = [format_count(count, kind) for kind, count in counts.items()]
    if account.password_hash:
        parts.insert(0, "the password that it had then")
    if account.subject:
        parts.insert(0, "single sign-on")
    if has_channels:
        parts.append("personal channels")
    roles = ", ".join((*account.roles, *(f"group {group}" for group in account.groups))) or "no role"
    yield f"the account {account.name} ({roles})" + (f", with {join_with_and(parts)}" if parts else "")
    for token in tokens:
        yield f'the API token "{token.label}" of {account.name} (ID {token.id}), until {token.expires_at:%Y-%m-%d}'
