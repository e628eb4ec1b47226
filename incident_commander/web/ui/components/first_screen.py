"""Puts the first screen of a page into its HTML, so that the page has content before its websocket connects."""

import asyncio
import contextvars
import json
from concurrent.futures import ThreadPoolExecutor

import reflex as rx

from incident_commander.core.settings import RECORDINGS
from incident_commander.web.views.recording.demo_runs import DemoRuns
from incident_commander.web.views.recording.folder import RecordingsFolder

from ..recordings import Recordings
from ..reflex_internals import create_visitor_state, is_prod_mode, serialise_state_changes
from ..services import provide_exhibits


class FirstScreen(rx.Component):
    """Renders its children with the state in `built`, until `ready` says that the server has sent the real state."""

    library = "$/public/first-screen.js"
    tag = "FirstScreen"

    built: rx.Var[str]
    ready: rx.Var[bool]


def render_first_screen(
    content: rx.Component, path: str, state: type[rx.State], ready: rx.Var[bool] | bool
) -> rx.Component:
    """Render content that starts with the state that the handler `enter` gives a visitor of `path`.

    That state is computed now, from the included recordings. `hosting/first_screens.py` decides who receives it.
    """
    values = "{}"
    if is_prod_mode():  # A development server does not render pages in advance.
        with ThreadPoolExecutor(1) as thread:  # This thread may already run an event loop.
            values = thread.submit(contextvars.copy_context().run, asyncio.run, _load_state(path, state)).result()
    # The condition keeps the state out of the scripts, which everybody receives.
    built = json.dumps(values.replace("<", "\\u003c"))
    return FirstScreen.create(content, built=rx.Var(f'(import.meta.env.SSR ? {built} : "")').to(str), ready=ready)


async def _load_state(path: str, state: type[rx.State]) -> str:
    provide_exhibits(Recordings(DemoRuns(), RecordingsFolder(RECORDINGS)))
    try:
        visitor = await create_visitor_state(state, path)
        await state.event_handlers["enter"].fn(visitor)
        return serialise_state_changes(visitor)
    finally:
        provide_exhibits(None)
