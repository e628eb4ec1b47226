"""Checks every page event against the table of rights.

Any websocket client can call any event handler by name. For each event, the caller is therefore identified from the
socket's handshake, and never from a Reflex state.
"""

import asyncio
import logging

import reflex as rx
from reflex.event import Event
from sqlalchemy.exc import SQLAlchemyError

from incident_commander.core.access import Unauthenticated
from incident_commander.core.access.identity import find_client_address
from incident_commander.core.access.rights import Forbidden
from incident_commander.core.access.rules import load_access_rules
from incident_commander.core.privacy.log_access import set_log_access
from incident_commander.core.store import DatabaseClosed
from incident_commander.core.texts.reader_zone import set_reader_zone
from incident_commander.core.texts.wording import capitalise_first_letter
from incident_commander.incidents.people.permission import Fields, TooManyRuns

from . import reflex_internals as internals
from .operator import CALLER, REFUSED, SIGN_IN, OperatorState, get_viewer_zone
from .services import NotRunning, get_access_service

log = logging.getLogger(__name__)

REVIEW_SECONDS = 5.0
"""The maximum time for which an open page keeps receiving updates after its viewer loses access."""
_SEEN = "incident_commander.caller"
_READING = ("nothing", "browse", "read")
"""What the handlers that only read need. The others act on the whole data, and may start work that outlives them."""


class EventGate(rx.Middleware):
    """Rejects unauthorised events. For authorised events, it sets the caller's identity and time zone."""

    async def preprocess(self, app: rx.App, state: internals.BaseState, event: Event) -> internals.StateUpdate | None:
        """Return None to let the event run. If the event is rejected, return the state update that shows the error."""
        name, form = internals.format_handler_name(event.name), internals.read_submitted_form(event.payload)
        rule = load_access_rules().get(name) or load_access_rules().get(f"{name} {form.get('do')}")

        async def fields() -> Fields:
            return form

        try:
            if rule is None:
                raise Forbidden("there is no such control")
            request = internals.get_socket_handshake(state.router.session.session_id)
            who = await get_access_service().identity.or_nobody(request)
            if request.scope.setdefault(_SEEN, who) != who and name.endswith(".look"):
                # A new sign-in ends the socket's session. Until the reconnect, a timer must not empty the page.
                return internals.build_state_update(None)
            CALLER.set(who)
            set_reader_zone(get_viewer_zone(state))
            set_log_access(who.log_access if rule.needs in _READING else None)
            await get_access_service().require(who, rule, fields, find_client_address(request))
        except Unauthenticated:
            problem = SIGN_IN
        except (Forbidden, TooManyRuns, NotRunning) as error:
            problem = f"{capitalise_first_letter(str(error))}."
        except (SQLAlchemyError, DatabaseClosed) as error:
            problem = f"The database query failed: {type(error).__name__}."
        else:
            return None
        if name.endswith((".enter", ".look")):  # the page itself says what it needs
            return internals.build_state_update(None)
        shown = await state.get_state(OperatorState)
        shown.told_by, shown.notice, shown.problem, shown.about = REFUSED, "", problem, ""
        return internals.build_state_update(shown)


async def review_viewers() -> None:
    """Force a page to reconnect when its viewer's session ends or their rights change. Runs until cancelled."""
    while True:
        await asyncio.sleep(REVIEW_SECONDS)
        try:
            for sid in internals.list_socket_ids():
                request = internals.get_socket_handshake(sid)
                if _SEEN in request.scope and request.scope[_SEEN] != await get_access_service().identity.or_nobody(
                    request
                ):
                    await internals.force_socket_reconnect(sid)
                await asyncio.sleep(0)  # SQLite is read in the event loop
        except NotRunning:
            log.debug("the viewers' sessions were not reviewed, because the server is starting or stopping")
        except Exception:
            log.exception("the viewers' sessions could not be reviewed, trying again")
