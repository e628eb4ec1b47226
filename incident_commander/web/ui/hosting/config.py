"""Configures Reflex for `incident-commander up` and for `reflex run`, `export` and `deploy`."""

import atexit
import contextlib
import functools
import gc
import os
from typing import Any, Unpack

import click
import reflex as rx
from reflex.config import get_config
from reflex.plugins import CommonContext, Plugin, PreCompileContext

from incident_commander.core.settings import PROJECT, Settings, read_valid_settings
from incident_commander.core.utilities.network import read_network_defaults

from ..reflex_internals import EVENT_NAMESPACE, PostBuildContext, adapt_client, is_prod_mode
from .cache import get_cache_folder
from .first_screens import split_first_screens
from .node import prepare_node_environment

_BUILDING_COMMANDS = ("init", "compile", "run", "export", "deploy")


@functools.cache
def _settings() -> Settings:
    """Return the valid settings. The app decides whether an invalid one prevents the start."""
    return read_valid_settings()[0]


def enter_project_folder() -> contextlib.AbstractContextManager[None]:
    """Change to the folder that contains rxconfig.py, which Reflex expects as the working directory.

    The settings are not affected.
    """
    _settings()
    read_network_defaults()
    return contextlib.chdir(PROJECT)


def reflex_config() -> rx.Config:
    """Return Reflex's configuration. For a `reflex` command that builds pages, also add Node.js to the PATH."""
    os.environ.setdefault("REFLEX_CHECK_LATEST_VERSION", "false")
    os.environ.setdefault("GRANIAN_WORKERS", "1")  # with Redis, Reflex would start two for each core
    # `EventGate` authenticates each event. Reflex's own sessions would need another key that all servers share.
    os.environ.setdefault("REFLEX_SESSION_TOKEN_MODE", "off")
    settings = _settings()
    command = click.get_current_context(silent=True)
    options = command.params if command else {}
    if command and command.info_name in _BUILDING_COMMANDS and not options.get("backend_only"):
        os.environ.update(prepare_node_environment(get_cache_folder(settings)))
        # Compiling creates many objects that stay, which the collector would scan repeatedly. `run` goes on to serve.
        gc.set_threshold(100_000 if command.info_name == "run" else 1_000_000)
        atexit.register(gc.freeze)  # freeing them at the exit would take several seconds
    # Reflex refuses a configured port that contradicts its options, and finds a free one if there is none.
    has_port = "port" in settings.model_fields_set or options.get("env") == "prod"
    overruled = options.get("frontend_only") or (options.get("env") == "prod" and options.get("frontend_port"))
    port: dict[str, Any] = {"backend_port": settings.port} if has_port and not overruled else {}
    return _Config(
        app_name="incident_commander",
        backend_host=settings.host,
        **port,
        frontend_path=settings.base_path,
        cors_allowed_origins=settings.origins(),
        telemetry_enabled=False,
        show_built_with_reflex=False,
        state_manager_mode=rx.constants.StateManagerMode.MEMORY,
        default_color_mode="system",
        plugins=[AnyAddress(), SplitFirstScreens()],
        disable_plugins=[rx.plugins.SitemapPlugin],
    )


def get_build_backend_url() -> str:
    """Return the backend's URL for the pages being built.

    Return an empty string if the backend is at the same address as the pages.
    """
    return "" if is_prod_mode() and not os.environ.get("REFLEX_API_URL") else get_config().api_url.rstrip("/")


def get_configured_backend_url() -> str:
    """Return the backend's URL if one is set.

    Unlike REFLEX_API_URL, changing IC_BACKEND_URL does not require rebuilding the pages.
    """
    return (_settings().backend_url or os.environ.get("REFLEX_API_URL", "")).rstrip("/")


class AnyAddress(Plugin):
    """Makes built pages work at every host, port and sub-path."""

    def update_env_json(self, **context: Unpack[CommonContext]) -> dict[str, bool]:
        """Tell the Reflex client whether the backend has the same origin as the pages."""
        return {"SAME_ORIGIN": not get_build_backend_url()}

    def pre_compile(self, **context: Unpack[PreCompileContext]) -> None:
        """Patch the source of the Reflex client before the pages are compiled."""
        context["add_modify_task"]("utils/state.js", adapt_client)


class SplitFirstScreens(Plugin):
    """Keeps recordings out of the pages that every visitor receives."""

    def post_build(self, **context: Unpack[PostBuildContext]) -> None:
        """Move the first screens into files of their own."""
        split_first_screens(context["static_dir"])


class _Config(rx.Config):
    def get_event_namespace(self) -> str:
        return EVENT_NAMESPACE
