"""The part of Setup that lists the senders of alerts, and says whether they need a secret."""

from incident_commander.core.access.origins import find_network_host
from incident_commander.core.base import Value
from incident_commander.core.texts.wording import format_duration
from incident_commander.web.setup.known_senders import KnownSender
from incident_commander.web.setup.service import Setup

from .step import ChecklistStep


class KnownSenderRow(Value):
    """A sender. `lacks_secret` is true if it is refused while secrets are required."""

    key: str
    name: str
    detail: str
    lacks_secret: bool


class SendersView(Value):
    """What an admin sees of the senders.

    Attributes:
        at_risk: The keys of the senders that lack a secret. An admin confirms exactly these.
        is_required: Whether an admin has required secrets in Setup.
    """

    rows: tuple[KnownSenderRow, ...] = ()
    at_risk: str = ""
    is_required: bool = False


def build_senders_step(setup: Setup) -> ChecklistStep:
    """Return the status of the part, which every viewer sees."""
    if setup.senders.build_health_rows():
        return ChecklistStep(
            state="problem", status="A known sender is refused. Correct its credentials, or forget it."
        )
    if setup.settings.alert_secrets or setup.senders.secret.is_required:
        return ChecklistStep(state="done", status="Senders need a secret.")
    if find_network_host(setup.settings):
        return ChecklistStep(state="problem", status="Anybody who can reach this server can send alerts.")
    return ChecklistStep(status="Any program on this machine can send alerts.")


def build_senders_view(setup: Setup) -> SendersView:
    """List the senders, in an order that their requests do not change."""
    secret = setup.senders.secret
    secrets = (secret.value, *(given.get_secret_value() for given in setup.settings.alert_secrets.values()))
    fingerprints = {secret.compute_fingerprint(value.encode()) for value in secrets if value}
    rows = tuple(_build_row(setup, sender, fingerprints) for sender in setup.senders.list_senders())
    at_risk = ",".join(row.key for row in rows if row.lacks_secret)
    return SendersView(rows=rows, at_risk=at_risk, is_required=secret.is_required)


def _build_row(setup: Setup, sender: KnownSender, fingerprints: set[str]) -> KnownSenderRow:
    now = setup.changes.database.now()
    has_secret = sender.has_own_proof or sender.fingerprint in fingerprints
    age = format_duration(max(1, round((now - max(sender.accepted_at, sender.refused_at)).total_seconds())))
    result = "Has valid credentials" if has_secret else "Has no valid secret"
    return KnownSenderRow(
        key=sender.key,
        name=f"{sender.program} at {sender.address}",
        detail=f"{'Refused' if sender.refused_since else result}. Last request {age} ago, to {sender.endpoint}.",
        lacks_secret=not has_secret or sender.refused_since is not None,
    )
