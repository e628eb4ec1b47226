"""Contains every use of Reflex's private API, so that only this file needs checking when Reflex is upgraded.

A test fails if another file imports a private module or uses a private attribute of Reflex.
Because rxconfig.py imports this file, any Reflex module that reads the configuration is imported inside a function.
docs/development/architecture.md explains why the pages need the private API. In the browser,
assets/first-screen.js also uses the client's store of states.
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Protocol, cast

import reflex as rx
from pydantic import BaseModel, JsonValue
from reflex.environment import environment
from reflex.istate.data import RouterData as RouterData
from reflex.utils import console
from reflex.utils.exec import is_prod_mode as is_prod_mode
from reflex.vars import VarData
from reflex_base.constants import LogLevel, SocketEvent
from reflex_base.constants.state import FIELD_MARKER
from reflex_base.plugins.base import PostBuildContext as PostBuildContext
from reflex_base.registry import RegistrationContext
from reflex_base.utils.form import transform_form_data
from starlette.requests import HTTPConnection
from starlette.routing import BaseRoute

if TYPE_CHECKING:
    from reflex.state import BaseState as BaseState
    from reflex.state import StateUpdate as StateUpdate


EVENT_NAMESPACE = "/_event"
_CLIENT_CHANGES = {
    # Reflex's client knows only the port that it was built for, and assumes 443 on https.
    "const endpoint = new URL(url_str);": """const endpoint = new URL(url_str);
  if (env.SAME_ORIGIN && typeof window !== "undefined") {
    return new URL(import.meta.env.BASE_URL + endpoint.pathname.slice(1), window.location.origin);
  }""",
    # Socket.IO would take the sub-path for a part of the namespace.
    "io(endpoint.href, {": f'io(endpoint.origin + "{EVENT_NAMESPACE}", {{',
    # The server disconnects a page whose viewer has signed in or has lost a right, and expects it back.
    'reason !== "io server disconnect" &&': "/* after a server's disconnect too */",
    # Every event names the reader's time zone. A cookie would not reach a backend on another site.
    "event.router_data = {": """event.router_data = {
      time_zone: localStorage.getItem("time-zone") || Intl.DateTimeFormat().resolvedOptions().timeZone,""",
    # The router shows nothing outside its sub-path. The server cannot redirect: a proxy may have removed the sub-path.
    "const EVENTURL = env.EVENT;": """const EVENTURL = env.EVENT;
if (typeof window !== "undefined" && !location.pathname.startsWith(import.meta.env.BASE_URL)) {
  const page = `${location.pathname}/` === import.meta.env.BASE_URL ? "" : location.pathname.slice(1);
  location.replace(import.meta.env.BASE_URL + page + location.search + location.hash);
}""",
}


# States and vars


def create_browser_state(name: str, module: str, defaults: BaseModel) -> type[rx.State]:
    """Create a state with a var for each field of `defaults`. Its vars are set only in the browser, by `delta`.

    The model must have a field `loaded`. After a reconnect, only that field is reset. Resetting all fields would clear
    the page, including any text that the viewer is typing.
    """

    def snapshot(self: rx.State, include_computed: bool = True, initial: bool = False) -> dict[str, dict[str, object]]:
        if initial:
            return rx.State.dict(self, include_computed, initial)
        return {self.get_full_name(): {f"loaded{FIELD_MARKER}": False}}

    annotations = {each: field.annotation for each, field in type(defaults).model_fields.items()}
    namespace = {"__module__": module, "__annotations__": annotations, **dict(defaults)}
    state = cast(type[rx.State], type(name, (rx.State,), namespace))
    state.dict = snapshot  # type: ignore[assignment, method-assign]
    return state


def delta(state: type[rx.State], values: Mapping[str, JsonValue]) -> StateUpdate:
    """Return the message that sets vars of a state in the browser, in Reflex's own format."""
    from reflex.state import StateUpdate

    return StateUpdate(delta={state.get_full_name(): {name + FIELD_MARKER: value for name, value in values.items()}})


def build_state_update(state: BaseState | None) -> StateUpdate:
    """Return the message that carries the changes of a state, or an empty message if `state` is None."""
    from reflex.state import StateUpdate

    return StateUpdate() if state is None else StateUpdate(delta=state.get_delta())


async def create_visitor_state[StateT: "rx.State"](state: type[StateT], path: str) -> StateT:
    """Create the state of a visitor who has just opened a page, without a browser."""
    from reflex.config import get_config

    root = rx.State(_reflex_internal_init=True)  # type: ignore[call-arg]
    config = get_config()
    sub_path, config.frontend_path = config.frontend_path, ""  # Event handlers see paths without the sub-path.
    try:
        root.router = RouterData.from_router_data({"asPath": path, "headers": {"origin": "http://localhost"}})
    finally:
        config.frontend_path = sub_path
    root._clean()  # type: ignore[no-untyped-call]
    return await root.get_state(state)


def serialise_state_changes(state: BaseState) -> str:
    """Return the changes of all of a visitor's states, as the JSON that the browser would receive."""
    from reflex.utils.format import json_dumps

    return json_dumps(state._get_root_state().get_delta())


def create_row_list_var[T](rows: tuple[T, ...]) -> tuple[T, ...]:
    """Return the var for a list in `live.BY_ROW`. The browser assembles the list from individual rows."""
    var = cast(rx.Var[tuple[T, ...]], rows)
    state, _, name = str(var).removesuffix(FIELD_MARKER).rpartition(".")
    joined = f'{var!s}.map((slot) => {state}["{name}." + slot + "{FIELD_MARKER}"])'
    # A component is rendered again only for the vars that it names, so it must subscribe to the whole state.
    whole_state = VarData.from_state(cast(VarData, var._get_all_var_data()).state)
    return cast(tuple[T, ...], rx.Var(joined, var._var_type, whole_state).guess_type())


def get_var_dependencies(var: rx.Var[object]) -> VarData | None:
    """Return the imports, hooks and state that a var needs in a component."""
    return var._get_all_var_data()


def create_connection_error_var() -> rx.Var[str]:
    """Return the var that holds the browser's connection error. The var is empty while the browser is connected."""
    from reflex_components_core.core import banner

    return banner.connection_error


# Events


def format_handler_name(event: str) -> str:
    """Return the name of an event's handler as `State.handler`, the format that the table of rights uses."""
    state = RegistrationContext.get().event_handlers[event].states[0]
    return f"{state.__name__}.{event.rpartition('.')[2]}"


def get_sent_time_zone(state: BaseState) -> object:
    """Return the time zone that the browser sent with its latest event. The value has not been validated."""
    return state.router_data.get("time_zone")


def read_submitted_form(payload: Mapping[str, object]) -> dict[str, str]:
    """Return the form data of an event.

    The data arrives as a list of entries, and is decoded in the same way as Reflex decodes it for the event handler.
    """
    sent = transform_form_data(payload.get("form"), dict[str, str])
    return sent if isinstance(sent, dict) else {}


# Websockets


def is_connected(token: str) -> bool:
    """Return whether the browser tab with this token is connected to this process now."""
    namespace = RegistrationContext.get().app.event_namespace
    return namespace is not None and token in namespace.token_to_sid


def list_socket_ids() -> tuple[str, ...]:
    """Return the ids of the sockets that are connected to this process."""
    namespace = RegistrationContext.get().app.event_namespace
    return tuple(namespace.sid_to_token) if namespace else ()


def get_socket_handshake(sid: str) -> HTTPConnection:
    """Return the request that opened a socket. If the socket has closed, return a request without headers."""
    namespace = RegistrationContext.get().app.event_namespace
    environ = namespace.server.get_environ(sid, namespace.namespace) if namespace else None
    return HTTPConnection(environ["asgi.scope"] if environ else {"type": "websocket", "headers": []})


async def force_socket_reconnect(sid: str) -> None:
    """Disconnect a socket. The browser then reconnects with its current cookies."""
    if namespace := RegistrationContext.get().app.event_namespace:
        await namespace.disconnect(sid)


async def set_in_browser(sid: str, state: type[rx.State], values: Mapping[str, JsonValue]) -> None:
    """Set vars of a browser state through one socket, without storing them on the server."""
    if sid in list_socket_ids():  # An empty room would be every socket.
        await ReflexSockets(RegistrationContext.get().app, state).send(values, sid)


class ReflexSockets:
    """The websockets of a running Reflex app."""

    def __init__(self, app: rx.App, state: type[rx.State]) -> None:
        self._app = app
        self._state = state

    async def send(self, values: Mapping[str, JsonValue], to: str) -> None:
        namespace = self._app.event_namespace
        if namespace is None:
            raise RuntimeError("the app has no event namespace; it was built with enable_state=False")
        await namespace.emit(str(SocketEvent.EVENT), delta(self._state, values), room=to)

    async def move(self, sid: str, leave: tuple[str, ...], enter: tuple[str, ...]) -> None:
        server, namespace = self._server()
        if not server.manager.is_connected(sid, namespace):
            return  # The viewer left while the page was being read.
        for room in leave:
            await server.leave_room(sid, room, namespace=namespace)
        for room in enter:
            await server.enter_room(sid, room, namespace=namespace)

    def present(self, room: str) -> frozenset[str]:
        server, namespace = self._server()
        return frozenset(sid for sid, _ in server.manager.get_participants(namespace, room))

    def _server(self) -> tuple[_SocketServer, str]:
        namespace = self._app.event_namespace
        if self._app.sio is None or namespace is None:
            raise RuntimeError("the app has no socket server; it was built with enable_state=False")
        return self._app.sio, namespace.namespace


def allow_socket_origins(app: rx.App, origins: list[str] | None) -> None:
    """Set the origins that may open a websocket.

    None allows only the app's own origin, and `[]` turns the check off.
    """
    if app.sio is not None:
        app.sio.eio.cors_allowed_origins = origins


class _Participants(Protocol):
    def get_participants(self, namespace: str, room: str) -> list[tuple[str, str]]: ...

    def is_connected(self, sid: str, namespace: str) -> bool: ...


class _SocketServer(Protocol):
    """The subset of python-socketio's AsyncServer that this module uses. The library has no type annotations."""

    manager: _Participants

    async def enter_room(self, sid: str, room: str, namespace: str) -> None: ...

    async def leave_room(self, sid: str, room: str, namespace: str) -> None: ...


# Building and serving


def adapt_client(source: str) -> str:
    """Apply this project's patches to the source of Reflex's client. The source may already be patched."""
    for old, new in _CLIENT_CHANGES.items():
        if new not in source:
            if source.count(old) != 1:
                raise RuntimeError(f"Reflex's client does not contain {old!r} once; install the pinned Reflex version")
            source = source.replace(old, new)
    return source


def build_error_boundary_wraps() -> dict[tuple[int, str], Callable[[bool], rx.Component | None]]:
    """Return a value for `rx.App(app_wraps=...)` that keeps Reflex's error boundary and removes its other wrappers."""
    from reflex.app import default_error_boundary

    return {(55, "ErrorBoundary"): lambda stateful: default_error_boundary()}


def get_app_routes(app: rx.App) -> list[BaseRoute]:
    """Return the app's internal list of HTTP routes. The caller can modify the list in place."""
    return app._api.routes if app._api else []


def use_built_pages() -> None:
    """Make Reflex serve the prebuilt pages, without compiling them or printing its progress."""
    console.set_log_level(LogLevel.WARNING)
    environment.REFLEX_SKIP_COMPILE.set(True)
    environment.REFLEX_MOUNT_FRONTEND_COMPILED_APP.set(True)


def serves_built_pages() -> bool:
    """Return whether the backend also serves the pages."""
    return environment.REFLEX_MOUNT_FRONTEND_COMPILED_APP.get()
