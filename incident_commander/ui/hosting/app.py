"""The Reflex app with the hosting settings applied."""

import reflex as rx
from reflex.config import get_config
from starlette.types import ASGIApp

from ...domain.settings import Settings
from .proxy import BehindProxy


class HostedApp(rx.App):
    """An app that is served at the addresses in `settings`."""

    settings: Settings

    def __call__(self) -> ASGIApp:
        """Build the ASGI application."""
        get_config().cors_allowed_origins = self.settings.origins()
        if self.sio is not None:
            self.sio.eio.cors_allowed_origins = []  # turns its check off: BehindProxy makes it
        return BehindProxy(super().__call__(), self.settings)
