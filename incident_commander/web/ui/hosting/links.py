"""Builds the URLs of static files and API routes. The Reflex router already handles links between pages."""

from urllib.parse import urlsplit

import reflex as rx
from reflex.config import get_config

from ..reflex_internals import RouterData, serves_built_pages
from .config import configured_backend, separate_backend


def asset_url(path: str) -> str:
    """Return the address of a file in assets/, such as `/favicon.svg`."""
    return get_config().prepend_frontend_path(path)


def server_link(text: str, path: str, class_name: str | None = None) -> rx.Component:
    """Render a link to a route of the API, such as `/docs`."""
    return rx.el.a(text, href=separate_backend() + path, reload_document=True, class_name=class_name)


def server_url(router: RouterData) -> str:
    """Return the URL at which a viewer reaches the API, without a trailing slash."""
    if configured := configured_backend():
        return configured
    if serves_built_pages() or router.headers.host in ("", router.url.netloc):
        return router.url.origin + urlsplit(get_config().deploy_url or "").path
    return f"{router.url.scheme}://{router.headers.host}"
