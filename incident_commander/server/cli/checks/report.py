"""Collects all rows of `incident-commander doctor`, in the order in which they are printed."""

import asyncio
from collections.abc import Iterator

from incident_commander.core.access.visitors import check_visitor_access
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.extensions.status import build_plugin_health_rows
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.platforms.platform import Platform
from incident_commander.server.operating.parts import PARTS
from incident_commander.server.operating.preflight import CHECKS
from incident_commander.server.operating.saved_settings import read_alert_access, read_saved_settings
from incident_commander.web.setup.checks import check_policy_file
from incident_commander.web.setup.saved import list_unreadable_values, switch_to_saved_model

from .ai import check_ai_configuration
from .costs import check_cost_file
from .intake import check_alert_intake
from .integrations import check_integrations
from .knowledge import check_knowledge_sources
from .machine import check_machine
from .notifications import check_notifications
from .sources import check_sources_and_queues


def run_doctor_checks(settings: Settings, *, deliver: bool = False) -> tuple[HealthRow, ...]:
    """Check the configuration and all dependencies, and return the health rows.

    The row of a broken part replaces the ordinary row of the same name.

    Args:
        deliver: Whether to send a test message to each channel and to Slack.
    """
    settings = read_saved_settings(settings)
    refused = tuple(dict.fromkeys(_refusals(settings)))
    rows = (
        *check_machine(settings),
        *list_unreadable_values(settings),
        check_policy_file(settings.find_file("policy")),
        check_cost_file(settings),
        *_check_platforms(settings, listed_first=True),
        check_visitor_access(settings),
        *check_alert_intake(settings, asyncio.run(read_alert_access(settings))),
        *check_notifications(settings, "deliver" if deliver else "connect"),
        *check_integrations(settings, deliver=deliver),
        *check_sources_and_queues(settings),
        *_check_platforms(settings, listed_first=False),
        *check_ai_configuration(switch_to_saved_model(settings)),
        *check_knowledge_sources(switch_to_saved_model(settings)),
        *build_plugin_health_rows(settings),
    )
    names = {row.name for row in refused}
    return (*(row for row in rows if row.name not in names), *refused)


def _check_platforms(settings: Settings, *, listed_first: bool) -> Iterator[HealthRow]:
    for platform in list_platforms(Platform):
        if platform.is_listed_first == listed_first:
            yield from asyncio.run(platform.check_for_doctor(settings))


def _refusals(settings: Settings) -> Iterator[HealthRow]:
    """Yield a row for each reason why `up` would not start, or would start without a part."""
    groups = {part.name: part.group for part in PARTS if part.group}
    for name, check in CHECKS.items():
        try:
            check(settings)
        except Exception as error:  # noqa: BLE001 - whatever it is, `up` meets it too
            yield HealthRow(name=groups.get(name, name), state="down", detail=str(error))
