"""Builds the configuration file's service for a command, which has the database but no running server."""

from incident_commander.core.configuration.editor import SectionEditor
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database
from incident_commander.demo.runs.trust import load_installed_ladder
from incident_commander.fixes.catalogue import load_catalogue
from incident_commander.oncall.duty.overrides import load_overrides
from incident_commander.oncall.personal.service import PersonalChannels
from incident_commander.oncall.service import Notifications
from incident_commander.web.setup.saved import create_saved_channels, load_saved

from ..connections import create_routing
from ..operating.parts import find_section_problem
from .parts.part import ConfiguredInstallation
from .service import ConfigurationFile


def build_standalone_configuration(settings: Settings, database: Database) -> ConfigurationFile:
    """Return the service. Its announcements are queued in the database, from where a running server sends them."""
    routing = create_routing(settings)
    page = f"{settings.resolved_public_url()}/ops"
    notifications = Notifications(database, routing, page, routes_file=settings.notify_file)
    personal = PersonalChannels(database, routing, settings, removes_expired=False)

    async def refresh() -> None:
        if not settings.notify_urls:
            routing.replace_always(create_saved_channels(await load_saved(database, settings)))
        await notifications.load_saved_routes(read_calendars=False)
        if routing.on_call is not None:
            await load_overrides(database, routing.on_call)
        await personal.load()

    installation = ConfiguredInstallation(database, settings, notifications, load_installed_ladder(load_catalogue()))
    editor = SectionEditor(database, settings, find_section_problem, notifications.inform_admins)
    return ConfigurationFile(installation, editor, refresh)
