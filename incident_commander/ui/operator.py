"""The operator's session on the pages, and the authentication of every control.

Any websocket client can call any event handler with any arguments. So all handlers that decide or stop something go
through `act`, which checks the session's operator on the server.
"""

import logging
from collections.abc import Awaitable, Callable

import reflex as rx
from pydantic import ValidationError

from ..access import Operator, TokenUnusable, TooManyAttempts, Unauthenticated, devices
from ..domain.base import Digest
from ..ingest import CannotRegroup
from ..response.approvals import NotAwaiting
from ..response.manual import NotPossible
from ..response.memory import NotRemembered
from ..response.quarantine import NotQuarantined
from ..response.trust import NotAdvised
from ..store import UnknownIncident
from ..views.operations import Operations
from .services import NotRunning, access, running

log = logging.getLogger(__name__)

TOAST = "toast:"
"""Precedes the name of a control whose dialog closes, and whose result is shown at the edge of the page."""

SIGN_IN = "This needs an operator: sign in with the operator token first."
SIGN_IN_AGAIN = "The operator token was changed since you signed in: sign in again with the new one."
_REFUSALS = (
    ValueError, NotAwaiting, NotAdvised, NotQuarantined, NotRemembered, NotPossible, CannotRegroup, UnknownIncident,
)  # fmt: skip


class NotSignedIn(Exception):
    """No operator is signed in; the message says what to do."""


class OperatorState(rx.State):
    """The operator session of one browser tab. It ends with the tab, by signing out, or when the token changes.

    The proof stays on the server: Reflex never sends vars that begin with an underscore to the browser.

    Attributes:
        operator: The name given with the token; empty if nobody is signed in.
        tried: The name in the last attempt, to fill in the form again.
        busy: The control that is working; empty if none is.
        told_by: The control that `notice` and `problem` belong to.
        done: Counts the controls that have succeeded, so that the browser closes their dialogs.
        device: The secret by which new tabs are signed in, if the operator asked for that.
    """

    operator: str = ""
    tried: str = ""
    refusal: str = ""
    busy: str = ""
    told_by: str = ""
    notice: str = ""
    problem: str = ""
    done: int = 0
    device: str = rx.LocalStorage("", name="operator-device")
    _proof: str = ""
    _by_device: str = ""

    @rx.event()
    async def sign_in(self, form: dict[str, str]) -> None:
        """Sign in with the operator token."""
        self._forget()
        self.tried = str(form.get("name", ""))[:200]
        client = self.router.session.client_ip
        try:
            found = access().authenticate(str(form.get("token", "")).strip(), self.tried, client)
            if form.get("remember"):
                self.device = self._by_device = await devices.remember(running().operations.database, found)
        except Unauthenticated as error:
            self.refusal = f"{_sentence(str(error))}; {error.remedy}."
        except (TooManyAttempts, TokenUnusable, NotRunning) as error:
            self.refusal = f"{_sentence(str(error))}."
        else:
            self.operator, self._proof = found.name, found.proof

    @rx.event()
    async def resume(self) -> None:
        """Sign in a new tab of a device on which an operator has stayed signed in."""
        if self._proof or not self.device:
            return
        try:
            found = await devices.recall(running().operations.database, str(self.device))
            if found is not None and access().holds(found):
                self.operator, self._proof, self._by_device = found.name, found.proof, self.device
            else:
                self.device = ""
        except (TokenUnusable, NotRunning) as error:
            self.refusal = f"{_sentence(str(error))}."

    @rx.event()
    async def sign_out(self) -> None:
        """End the session, also in the other tabs that were signed in by this device's secret."""
        secret, self.device = self._by_device, ""
        self._forget()
        if secret:
            await devices.forget(running().operations.database, secret)

    @rx.event()
    def dismiss(self) -> None:
        """Remove the result of the last control."""
        self.told_by = self.notice = self.problem = ""

    def _forget(self) -> None:
        self.operator = self._proof = self._by_device = self.refusal = self.tried = ""
        self.told_by = self.notice = self.problem = ""

    def _signed_in(self) -> Operator:
        """The operator of this session. The underscore prevents browsers from calling this.

        Raises:
            NotSignedIn: there is none, or the token has changed, which ends the session.
            TokenUnusable, NotRunning: the token cannot be checked.
        """
        if not self._proof:
            raise NotSignedIn(SIGN_IN)
        found = Operator(self.operator, Digest(self._proof))
        if access().holds(found):
            return found
        self._forget()
        self.refusal = SIGN_IN_AGAIN
        raise NotSignedIn(SIGN_IN_AGAIN)


Work = Callable[[Operations, str], Awaitable[str]]
"""Does something in an operator's name, and returns a message for the viewer."""


async def act(state: OperatorState, control: str, work: Work) -> None:
    """Run a control's work if an operator is signed in, and show the result next to the control.

    Args:
        state: The state of a background handler, outside `async with`.
        work: Raises an exception with a message for the viewer if it fails.
    """
    async with state:
        if state.busy:
            return
        state.told_by, state.notice, state.problem = control, "", ""
        try:
            if state._by_device and not await devices.recall(running().operations.database, state._by_device):
                state._forget()
            by = state._signed_in().name
        except (NotSignedIn, TokenUnusable, NotRunning) as error:
            state.told_by, state.problem = control, _sentence(str(error))
            return
        state.busy = control
    notice = problem = ""
    try:
        notice = await work(running().operations, by)
    except ValidationError as invalid:
        first = invalid.errors()[0]
        field = "".join(f"{part}: " for part in first["loc"][:1]).replace("_", " ")
        problem = _sentence(field + first["msg"].removeprefix("Value error, "))
    except _REFUSALS as refusal:
        problem = _sentence(str(refusal))
    except Exception as error:  # show any error to the viewer, and enable the control again
        log.exception("control=<%s>, operator=<%s> | it could not be done", control, by)
        problem = _sentence(str(error) or type(error).__name__)
    async with state:
        state.busy, state.told_by, state.notice, state.problem = "", control, notice, problem
        state.done += control.startswith(TOAST) and not problem


def _sentence(text: str) -> str:
    return text[:1].upper() + text[1:]
