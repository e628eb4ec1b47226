"""The Reflex app with the hosting settings applied."""

from collections.abc import Callable
from functools import partial
from pathlib import Path

import reflex as rx
from reflex.config import get_config
from starlette.routing import Mount
from starlette.staticfiles import StaticFiles
from starlette.types import ASGIApp

from incident_commander.core.settings import Settings

from ..reflex_internals import allow_socket_origins, get_app_routes, is_prod_mode
from .config import enter_project_folder
from .first_screens import may_show_first_screens
from .pending import PendingPages
from .proxy import BehindProxy, KnownHosts
from .static import StaticPages


class HostedApp(rx.App):
    """An app that is served at the addresses in `settings`."""

    settings: Settings
    shortcut: Callable[[ASGIApp], ASGIApp] | None
    """Middleware that answers some requests before Reflex sees them."""
    pending: PendingPages | None = None
    """The build in progress, if the server started without built pages."""

    def __post_init__(self) -> None:
        with enter_project_folder():
            super().__post_init__()  # type: ignore[no-untyped-call]

    def __call__(self) -> ASGIApp:
        """Build the ASGI application."""
        config = get_config()
        config.cors_allowed_origins = self.settings.origins()
        config.deploy_url = self.settings.resolved_public_url()
        allow_socket_origins(self, [])  # BehindProxy checks the origin instead.
        application = super().__call__()
        # The pages are compiled now. Routes and event handlers see paths without the sub-path.
        config.frontend_path = ""
        match routes := get_app_routes(self):
            case [*_, Mount(name="frontend", app=StaticFiles(directory=Path() as folder))]:
                load = partial(
                    StaticPages,
                    base_path=self.settings.base_path,
                    route_of=self.router,
                    first_screens=may_show_first_screens(self.settings),
                )
                pages = self.pending.serve_with(load) if self.pending else load(folder)
                routes[-1] = Mount("", KnownHosts(pages, self.settings), name="frontend")
        return BehindProxy(self.shortcut(application) if self.shortcut else application, self.settings)


def apply_reflex_addresses(settings: Settings) -> Settings:
    """Return the settings with the host and ports that `reflex run` uses."""
    with enter_project_folder():
        config = get_config()
    origins = list(settings.allowed_origins)
    if config.frontend_port and not is_prod_mode():
        origins += [f"http://{host}:{config.frontend_port}" for host in ("localhost", "127.0.0.1")]
    host = config.backend_host if config.app_name else settings.host
    return settings.model_copy(
        update={"host": host, "port": config.backend_port or settings.port, "allowed_origins": origins}
    )
