"""Checks who is allowed to send to the alert endpoints, for the `doctor` command."""

from collections.abc import Sequence

import httpx
from pydantic import SecretStr

from incident_commander.alerts.sources.pagerduty import ROUTING_KEY_CHARACTERS
from incident_commander.alerts.webhooks.examples import check_all_sender_examples
from incident_commander.alerts.webhooks.sender_file import SenderFileError, load_senders
from incident_commander.core.access.open_intake import check_alert_authentication
from incident_commander.core.access.senders import DOCTOR_AGENT
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import AlertAccess, Settings
from incident_commander.core.texts.wording import format_count

from .machine import find_running_server


def check_alert_intake(settings: Settings, access: AlertAccess) -> tuple[HealthRow, ...]:
    """Return the rows for the senders' secrets, PagerDuty's routing keys and the installation's sender files."""
    row = check_alert_authentication(settings, access)
    if row.state == "ok" and (server := find_running_server(settings)):
        row = _check_secret_required(row, server)
    return (row, _pagerduty(settings.pagerduty_routing_keys), *_sender_files(settings))


def _sender_files(settings: Settings) -> tuple[HealthRow, ...]:
    name = "sender files"
    if not (files := settings.find_senders()):
        return ()
    try:
        senders = load_senders(files)
    except SenderFileError as error:
        return (HealthRow(name=name, state="down", detail=str(error)),)
    problems = (
        check_all_sender_examples(senders) if senders else ["IC_ALERT_SENDERS names a folder without .toml files"]
    )
    if problems:
        return tuple(HealthRow(name=name, state="degraded", detail=problem) for problem in problems)
    names = ", ".join(sender.name for sender in senders)
    return (HealthRow.valid(name, f"the examples of {names} are read as expected"),)


def _check_secret_required(row: HealthRow, server: httpx.URL) -> HealthRow:
    """Check that the local server rejects a request without a secret. The request contains no alert."""
    try:
        answer = httpx.post(
            server.join("/api/alerts/alertmanager"),
            json={"alerts": []},
            headers={"User-Agent": DOCTOR_AGENT},
            trust_env=False,
        )
    except httpx.HTTPError as error:
        return HealthRow.untested(row.name, f"{row.detail}; the running server did not answer ({type(error).__name__})")
    if answer.status_code == httpx.codes.UNAUTHORIZED:
        return HealthRow(name=row.name, state="ok", detail=f"{row.detail}; the server refused a request without one")
    if answer.is_success or answer.status_code == httpx.codes.UNPROCESSABLE_ENTITY:
        detail = "the running server accepts alerts without a secret; restart it so that the settings apply"
        return HealthRow(name=row.name, state="degraded", detail=detail)
    return HealthRow.untested(row.name, f"{row.detail}; the running server answered {answer.status_code}")


def _pagerduty(keys: Sequence[SecretStr]) -> HealthRow:
    if not keys:
        detail = "none are set, so /v2/enqueue needs a secret whenever the other alert endpoints do"
        return HealthRow(name="routing keys", state="off", detail=detail)
    wrong = sum(len(key.get_secret_value()) != ROUTING_KEY_CHARACTERS for key in keys)
    if wrong:
        detail = (
            f"IC_PAGERDUTY_ROUTING_KEYS has {format_count(wrong, 'invalid key')}; "
            f"each key must be {ROUTING_KEY_CHARACTERS} characters long"
        )
        return HealthRow(name="routing keys", state="degraded", detail=detail)
    return HealthRow.valid("routing keys", f"{format_count(len(keys), 'routing key')} may send to /v2/enqueue")
