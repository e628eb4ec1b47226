"""Builds the URLs of static files and API routes. The Reflex router already handles links between pages."""

from urllib.parse import urlsplit

import reflex as rx
from reflex.config import get_config

from ..reflex_internals import RouterData, serves_built_pages
from .config import get_build_backend_url, get_configured_backend_url


def build_asset_url(path: str) -> str:
    """Return the address of a file in assets/, such as `/favicon.svg`."""
    return get_config().prepend_frontend_path(path)


def render_server_link(text: str, path: str, class_name: str | None = None) -> rx.Component:
    """Render a link to a route of the API, such as `/docs`."""
    return rx.el.a(text, href=get_build_backend_url() + path, reload_document=True, class_name=class_name)


def find_server_url(router: RouterData) -> str:
    """Return the URL at which a viewer reaches the API, without a trailing slash."""
    if configured := get_configured_backend_url():
        return configured
    if serves_built_pages() or router.headers.host in ("", router.url.netloc):
        return router.url.origin + urlsplit(get_config().deploy_url or "").path
    return f"{router.url.scheme}://{router.headers.host}"
