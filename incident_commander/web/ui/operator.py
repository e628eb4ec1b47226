"""Tracks who is signed in, and runs actions on their behalf. The `gate` module checks their rights beforehand."""

import contextlib
import logging
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping
from contextvars import ContextVar
from dataclasses import replace
from datetime import UTC, tzinfo
from typing import Any

import reflex as rx
from pydantic import ValidationError
from reflex.event import EventCallback
from sqlalchemy.exc import SQLAlchemyError

from incident_commander.alerts import CannotRegroup
from incident_commander.core.access import Operator, TooManyAttempts, Unauthenticated
from incident_commander.core.access.overview import ACCOUNT_PATH
from incident_commander.core.access.rights import RIGHTS, Forbidden
from incident_commander.core.base import get_utc_now
from incident_commander.core.configuration.permission import SignInNotFresh, has_fresh_sign_in
from incident_commander.core.health import SETUP_PATH
from incident_commander.core.release import RELEASE
from incident_commander.core.store import DatabaseClosed, UnknownIncident
from incident_commander.core.texts.reader_zone import find_time_zone, get_reader_zone, use_reader_zone
from incident_commander.core.texts.wording import capitalise_first_letter, format_clause_as_sentence
from incident_commander.incidents.fixing.approvals import NotAwaiting
from incident_commander.incidents.fixing.trust import NotAdvised
from incident_commander.incidents.learning.memory import NotRemembered
from incident_commander.incidents.people.manual import NotPossible
from incident_commander.incidents.voting.quarantine import NotQuarantined
from incident_commander.oncall.decisions.entitlement import OtherTeam

from ..views.local_times import localise_text_times, localise_view_times
from ..views.operations import Operations
from ..views.pages.address import PATHS, PageAddress
from . import reflex_internals
from .services import NotRunning, get_access_service, get_running_services

log = logging.getLogger(__name__)

Form = dict[str, str]

TOAST = "toast:"
"""The name prefix of controls that close their dialog and show their result in a toast."""

REFUSED = f"{TOAST}refused"
"""The control name that is used when the gate rejects an event."""
CALLER: ContextVar[Operator] = ContextVar("caller")
"""The operator who sent the event that is being handled."""

SIGN_IN = "Sign in to do this."
_REFUSALS = (
    ValueError, NotAwaiting, NotAdvised, NotQuarantined, NotRemembered, NotPossible, CannotRegroup, UnknownIncident,
    Unauthenticated, TooManyAttempts, NotRunning, OtherTeam, Forbidden,
)  # fmt: skip


class OperatorState(rx.State):
    """The signed-in user and the result of their last action, as shown in one browser tab.

    This state is never used for authorisation.

    Attributes:
        operator: The viewer's name; empty if nobody is signed in.
        rights: The rights that the viewer has for at least one service.
        closed: Whether the viewer is denied access to this page.
        ways: The sign-in methods that are available in addition to the operator token: `password`, `oidc`, or both.
        release: The server's version and commit. As in `/health`, only viewers who can read all incidents get it.
        time_zone: The IANA name of the time zone in which the pages show times.
        busy: The name of the control whose action is running. It is empty if no action is running.
        told_by: The control that `notice` and `problem` belong to.
        about: The title of the incident that `notice` and `problem` refer to. It is empty unless they refer to exactly
            one incident.
        done: The number of actions that have succeeded. When it increases, the browser closes the open dialog.
        signed_in_at: When the viewer signed in, in ISO 8601. It is empty if that is unknown.
        sign_in_requests: The number of changes that needed a fresh sign-in. When it increases, a dialog opens.
    """

    operator: str = ""
    rights: list[str] = []
    closed: bool = False
    ways: list[str] = []
    release: str = ""
    time_zone: str = ""
    busy: str = ""
    told_by: str = ""
    notice: str = ""
    problem: str = ""
    about: str = ""
    done: int = 0
    signed_in_at: str = ""
    sign_in_requests: int = 0

    @rx.event()
    async def resume(self) -> None:
        """Show who is signed in, and remove the last confirmation message.

        This handler runs on page load, after navigation and after a reconnect.
        """
        who, path = CALLER.get(), self.router.url.path
        if self.told_by.startswith(TOAST) or (who.name and who.name != self.operator):
            self.told_by = self.notice = self.problem = ""
        self.signed_in_at = who.signed_in_at.isoformat() if who.signed_in_at else ""
        self.operator, self.rights = who.name, [right for right in RIGHTS if who.rights.has_somewhere(right)]
        query = self.router.url.query_parameters if path.rstrip("/") == PATHS["settings"] else {}
        self.closed = build_allowed_address(path, query) is None and path.rstrip("/") != ACCOUNT_PATH
        self.closed |= path.rstrip("/") == SETUP_PATH and not who.rights.has("read")
        self.release = str(RELEASE) if who.rights.has("read") else ""
        self.time_zone = str(get_reader_zone())
        ways = ["oidc"] if get_access_service().identity.settings.oidc_issuer else []
        # The pages say elsewhere that the database is away.
        with contextlib.suppress(DatabaseClosed, SQLAlchemyError):
            async with get_access_service().identity.accounts.database.read() as unit:
                ways += ["password"] if await unit.accounts.exist() else []
        self.ways = ways

    @rx.event()
    async def reconnect(self) -> None:
        """Reconnect the websocket so that it uses the browser's new session cookie or time zone."""
        await reflex_internals.force_socket_reconnect(self.router.session.session_id)

    @rx.event()
    async def use_fresh_sign_in(self) -> None:
        """Reconnect after a repeated sign-in, unless the gate has already forced that because the old session ended.

        A second reconnect could drop the change that the page repeats after the first.
        """
        if not has_fresh_sign_in(CALLER.get()):
            await reflex_internals.force_socket_reconnect(self.router.session.session_id)

    @rx.event()
    def dismiss(self) -> None:
        """Dismiss the result of the last action."""
        self.told_by = self.notice = self.problem = ""

    async def _read(self) -> None:
        """Read what the page shows. A state overrides this method if its controls refresh the page."""


def build_allowed_address(path: str, query: Mapping[str, str]) -> PageAddress | None:
    """Return the page's address, limited to the caller's permissions. Return None if the caller has no access."""
    who, rights = CALLER.get(), CALLER.get().rights
    address = replace(
        PageAddress.of(path, query),
        within=rights.within("read"),
        is_signed_in=who.is_signed_in,
        log_access=who.log_access,
        sees_demos=rights.has("practise"),
    )
    return address if address.is_allowed and (rights.has_somewhere("browse") or rights.has_somewhere("read")) else None


def get_viewer_zone(state: reflex_internals.BaseState) -> tzinfo:
    """Return the time zone that the viewer has chosen. It is UTC if the server does not know that zone."""
    return find_time_zone(reflex_internals.get_sent_time_zone(state))


def localise_for_viewer[T](state: reflex_internals.BaseState, view: T) -> T:
    """Convert the UTC times in a view or a sentence to the viewer's time zone. This also works inside a control."""
    with use_reader_zone(get_viewer_zone(state)):
        return localise_view_times(view, get_utc_now())


def assign_changed_vars(state: rx.State, values: Mapping[str, object]) -> None:
    """Assign only the values that differ, because Reflex sends every var that is assigned."""
    for name, value in values.items():
        if getattr(state, name) != value:
            setattr(state, name, value)


@contextlib.contextmanager
def show_trouble(state: rx.State) -> Iterator[None]:
    """Stop reading a page if the services or the database are away, and say so in the state's var `trouble`."""
    try:
        yield
    except NotRunning as error:
        assign_changed_vars(state, {"trouble": format_clause_as_sentence(str(error))})
    except (SQLAlchemyError, DatabaseClosed) as error:
        assign_changed_vars(state, {"trouble": f"The database query failed: {type(error).__name__}."})


Work = Callable[[Operations, str], Awaitable[str]]
"""A function that performs an action on behalf of an operator and returns a message for the viewer."""


async def run_control(state: OperatorState, control: str, work: Work) -> None:
    """Run a control's action on behalf of the caller, and show the result next to the control.

    Args:
        state: The state of an event handler. Do not call this function inside `async with state`.
        work: The action. It sets `state.about` if it applies to a single incident. If it fails, it raises an exception
            whose message is shown to the viewer. It runs in UTC, so that nothing that it stores, sends or starts
            depends on the viewer's time zone. The times in its message are converted afterwards.
    """
    async with state:
        if state.busy:
            return
        state.told_by, state.notice, state.problem, state.about = control, "", "", ""
        page = state.router.url.path
        if not (by := CALLER.get().name):
            state.problem = SIGN_IN
            return
        state.busy = control
    notice = problem = ""
    needs_sign_in = False
    try:
        with use_reader_zone(UTC):
            notice = await work(get_running_services().operations, by)
    except ValidationError as invalid:
        first = invalid.errors()[0]
        field = "".join(f"{part}: " for part in first["loc"][:1]).replace("_", " ")
        problem = capitalise_first_letter(field + first["msg"].removeprefix("Value error, "))
    except SignInNotFresh:
        needs_sign_in = True
    except _REFUSALS as refusal:
        problem = capitalise_first_letter(str(refusal))
    except Exception as error:  # show any error to the viewer, and enable the control again
        log.exception("control=<%s>, operator=<%s> | it could not be done", control, by)
        problem = capitalise_first_letter(str(error) or type(error).__name__)
    async with state:
        if control.startswith(TOAST) and state.router.url.path != page:
            notice = ""  # the viewer has moved on, so only a failure is still worth showing
        state.busy, state.told_by = "", control
        state.notice, state.problem = (
            localise_text_times(notice, get_utc_now()),
            localise_text_times(problem, get_utc_now()),
        )
        if needs_sign_in:
            state.sign_in_requests += 1
        elif control.startswith(TOAST) and not problem:
            state.done += 1


def handle_form[StateT: OperatorState](
    control: str | Callable[[Form], str],
    around: Callable[[Any, Operations], contextlib.AbstractAsyncContextManager[None]] | None = None,
) -> Callable[[Callable[[StateT, Operations, str, Form], Awaitable[str]]], EventCallback[Form]]:
    """Turn a state's method into the background event handler of a form, which runs it with `run_control`.

    The method receives the operations, the caller's name and the form's answers, and returns a message for the viewer.

    Args:
        control: The name of the control, or a function that derives it from the form's answers.
        around: A context in which the method runs, for example to read the page again afterwards.
    """

    def decorate(method: Callable[[StateT, Operations, str, Form], Awaitable[str]]) -> EventCallback[Form]:
        async def handle(self: StateT, form: Form) -> None:
            async def work(operations: Operations, by: str) -> str:
                async with around(self, operations) if around else contextlib.nullcontext():
                    return await method(self, operations, by, read_form_answers(form))

            await run_control(self, control if isinstance(control, str) else control(read_form_answers(form)), work)

        # `functools.wraps` would also copy the signature, from which Reflex reads the event's arguments.
        handle.__name__, handle.__qualname__ = method.__name__, method.__qualname__
        return rx.event(background=True)(handle)

    return decorate


@contextlib.asynccontextmanager
async def refresh_on_success(state: OperatorState, _: Operations) -> AsyncIterator[None]:
    """Read the page again after a change has succeeded."""
    yield
    async with state:
        await state._read()


@contextlib.asynccontextmanager
async def refresh_always(state: OperatorState, _: Operations) -> AsyncIterator[None]:
    """Read the page again after a change, even if it failed: a failed test can change a channel's status too."""
    try:
        yield
    finally:
        async with state:
            await state._read()


def read_form_answers(form: Mapping[str, object]) -> dict[str, str]:
    """Return the fields of a submitted form as text. A field that is missing reads as an empty string."""
    return defaultdict(str, {name: str(value or "") for name, value in form.items()})
