"""Checks every event of the pages against the table of rights.

Any websocket client can call any event handler by name. So the caller is found from the socket's handshake for each
event, and never from a state.
"""

import asyncio
import logging

import reflex as rx
from reflex.state import BaseState, StateUpdate
from reflex_base.event import Event
from reflex_base.registry import RegistrationContext
from reflex_base.utils.form import transform_form_data
from sqlalchemy.exc import SQLAlchemyError

from ..access import Unauthenticated
from ..access.identity import client_of
from ..access.rights import Forbidden
from ..access.rules import rules
from ..response.people.permission import Fields, TooManyRuns
from ..store import DatabaseClosed
from . import viewers
from .operator import CALLER, REFUSED, SIGN_IN, OperatorState, sentence
from .services import NotRunning, access

log = logging.getLogger(__name__)

REVIEW_SECONDS = 5.0
"""An open page stops getting updates at most so long after its viewer has lost the right to them."""
_SEEN = "incident_commander.caller"


class EventGate(rx.Middleware):
    """Refuses events that their caller may not send, and tells the handlers of the others who calls them."""

    async def preprocess(self, app: rx.App, state: BaseState, event: Event) -> StateUpdate | None:
        """Return None to let the event run, or the update that shows the refusal."""
        # A submitted form arrives as a list of entries. Decode it as Reflex will for the handler.
        name, sent = handler_name(event.name), transform_form_data(event.payload.get("form"), dict[str, str])
        form = sent if isinstance(sent, dict) else {}
        rule = rules().get(name) or rules().get(f"{name} {form.get('do')}")

        async def fields() -> Fields:
            return form

        try:
            if rule is None:
                raise Forbidden("there is no such control")
            request = viewers.handshake(state.router.session.session_id)
            who = await access().identity.or_nobody(request)
            request.scope.setdefault(_SEEN, who)
            CALLER.set(who)
            await access().require(who, rule, fields, client_of(request))
        except Unauthenticated:
            problem = SIGN_IN
        except (Forbidden, TooManyRuns, NotRunning) as error:
            problem = f"{sentence(str(error))}."
        except (SQLAlchemyError, DatabaseClosed) as error:
            problem = f"The database could not answer: {type(error).__name__}."
        else:
            return None
        if name.endswith((".enter", ".look")):  # the page itself says what it needs
            return StateUpdate()
        shown = await state.get_state(OperatorState)
        shown.told_by, shown.notice, shown.problem, shown.about = REFUSED, "", problem, ""
        return StateUpdate(delta=shown.get_delta())


def handler_name(event: str) -> str:
    """The name of an event's handler in the table of rights."""
    state = RegistrationContext.get().event_handlers[event].states[0]
    return f"{state.__name__}.{event.rpartition('.')[2]}"


async def review_viewers() -> None:
    """Make pages connect again when their viewer's session has ended or their rights have changed, until cancelled."""
    while True:
        await asyncio.sleep(REVIEW_SECONDS)
        try:
            for sid in viewers.sockets():
                request = viewers.handshake(sid)
                if _SEEN in request.scope and request.scope[_SEEN] != await access().identity.or_nobody(request):
                    await viewers.reconnect(sid)
                await asyncio.sleep(0)  # SQLite is read in the event loop
        except Exception:
            log.exception("the viewers' sessions could not be reviewed, trying again")
