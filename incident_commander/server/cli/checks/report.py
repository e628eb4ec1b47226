"""Collects all rows of `incident-commander doctor`, in the order in which they are printed."""

import asyncio
from collections.abc import Iterator

from incident_commander.core.access.open_reading import reading_row
from incident_commander.core.extensions.status import plugin_rows
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.server.operating.parts import PARTS
from incident_commander.server.operating.preflight import CHECKS
from incident_commander.server.operating.saved_settings import saved_settings
from incident_commander.web.setup.checks import account_rows, cluster_action_rows, policy_row, resources_row

from .ai import ai_rows
from .costs import cost_row
from .hosts import host_rows
from .intake import intake_rows
from .integrations import integration_rows
from .knowledge import knowledge_rows
from .machine import machine_rows
from .notifications import notifications
from .sources import source_checks


def examine(settings: Settings, *, deliver: bool = False) -> tuple[HealthRow, ...]:
    """Check the configuration and all dependencies, and return the health rows.

    The row of a broken part replaces the ordinary row of the same name.

    Args:
        deliver: Whether to send a test message to each channel and to Slack.
    """
    refused = tuple(dict.fromkeys(_refusals(settings)))
    saved = saved_settings(settings)
    rows = (
        *machine_rows(settings),
        *saved.problems(),
        policy_row(settings.policy_file),
        cost_row(settings, saved),
        resources_row(settings.resources_file, settings.runbook_secrets),
        *asyncio.run(account_rows(settings.resources_file)),
        reading_row(settings),
        *intake_rows(settings),
        *notifications(settings, saved, "deliver" if deliver else "connect"),
        *integration_rows(settings, deliver=deliver),
        *source_checks(settings, saved),
        *asyncio.run(cluster_action_rows(settings.kubernetes_file)),
        *host_rows(settings),
        *ai_rows(saved.with_model(settings)),
        *knowledge_rows(saved.with_model(settings)),
        *plugin_rows(settings),
    )
    names = {row.name for row in refused}
    return (*(row for row in rows if row.name not in names), *refused)


def _refusals(settings: Settings) -> Iterator[HealthRow]:
    """Yield a row for each reason why `up` would not start, or would start without a part."""
    groups = {part.name: part.group for part in PARTS if part.group}
    for name, check in CHECKS.items():
        try:
            check(settings)
        except Exception as error:  # noqa: BLE001 - whatever it is, `up` meets it too
            yield HealthRow(name=groups.get(name, name), state="down", detail=str(error))
