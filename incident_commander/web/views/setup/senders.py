"""The part of Setup that lists the senders of alerts, and says whether they need a secret."""

from incident_commander.core.access.alert_secret import resolve_alert_access
from incident_commander.core.access.origins import find_network_host
from incident_commander.core.base import Value
from incident_commander.core.settings import AlertAccess
from incident_commander.core.texts.wording import format_duration
from incident_commander.web.setup.known_senders import KnownSender
from incident_commander.web.setup.service import Setup

from .step import ChecklistStep


class KnownSenderRow(Value):
    """A sender. `lacks_secret` is true if it is refused while secrets are required.

    `is_unverified` is true if it can only start alerts until an admin marks it as known.
    """

    key: str
    name: str
    detail: str
    lacks_secret: bool
    is_unverified: bool


class SendersView(Value):
    """What an admin sees of the senders.

    Attributes:
        at_risk: The keys of the senders that lack a secret. An admin has seen exactly these.
        access: Who may send alerts, as an `AlertAccess`.
        is_fixed: Whether the settings decide that, so that Setup cannot.
    """

    rows: tuple[KnownSenderRow, ...] = ()
    at_risk: str = ""
    access: str = "secret"
    is_fixed: bool = False


def build_senders_step(setup: Setup) -> ChecklistStep:
    """Return the status of the part, which every viewer sees."""
    if setup.senders.build_health_rows():
        return ChecklistStep(state="problem", status="A sender is refused. Correct its credentials, or forget it.")
    access = resolve_alert_access(setup.settings, setup.senders.secret)
    if access == "secret":
        return ChecklistStep(state="done", status="Senders need a secret.")
    if access == "known":
        status = "Anybody who can reach this server can start an alert. Only known senders can end one."
        return ChecklistStep(state="problem", status=status)
    if find_network_host(setup.settings):
        return ChecklistStep(state="problem", status="Anybody who can reach this server can send alerts.")
    return ChecklistStep(status="Any program on this machine can send alerts.")


def build_senders_view(setup: Setup) -> SendersView:
    """List the senders, in an order that their requests do not change."""
    secret = setup.senders.secret
    secrets = (secret.value, *(given.get_secret_value() for given in setup.settings.alert_secrets.values()))
    fingerprints = {secret.compute_fingerprint(value.encode()) for value in secrets if value}
    access = resolve_alert_access(setup.settings, secret)
    rows = tuple(_build_row(setup, sender, fingerprints, access) for sender in setup.senders.list_senders())
    at_risk = ",".join(row.key for row in rows if row.lacks_secret)
    is_fixed = bool(setup.settings.alert_access or setup.settings.alert_secrets)
    return SendersView(rows=rows, at_risk=at_risk, access=access, is_fixed=is_fixed)


def _build_row(setup: Setup, sender: KnownSender, fingerprints: set[str], access: AlertAccess) -> KnownSenderRow:
    now = setup.changes.database.now()
    has_secret = (sender.has_own_proof or sender.fingerprint in fingerprints) and not sender.is_unverified
    is_unverified = access == "known" and sender.is_unverified and not setup.senders.is_known(sender)
    age = format_duration(max(1, round((now - sender.seen_at).total_seconds())))
    if is_unverified and sender.refused_since:
        result = "Not known, so its resolutions, heartbeats and changes are refused"
    elif is_unverified:
        result = "Not known, so it can only start alerts"
    elif sender.refused_since:
        result = "Refused"
    elif has_secret:
        result = "Has valid credentials"
    elif access == "known" and sender.is_known:
        result = "Known, but has no valid secret"
    else:
        result = "Has no valid secret"
    return KnownSenderRow(
        key=sender.key,
        name=f"{sender.program} at {sender.address}",
        detail=f"{result}. Last request {age} ago, to {sender.endpoint}.",
        lacks_secret=not has_secret or sender.refused_since is not None,
        is_unverified=is_unverified,
    )
