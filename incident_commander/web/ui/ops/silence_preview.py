"""Shows which firing alerts a new silence would cover, while its form is being filled in."""

import reflex as rx
from reflex.event import EventSpec

from incident_commander.core.oncall.matchers import MAX_MATCHER_LENGTH
from incident_commander.core.texts.wording import capitalise_first_letter
from incident_commander.web.views.pages.silence_preview import preview_silence

from ..operator import CALLER, OperatorState
from ..services import NotRunning, get_running_services

FIELDS = ("alert", "service", "environment", "matchers")
_TYPED: rx.Var[dict[str, str]] = rx.Var(
    "Object.fromEntries(new FormData(document.querySelector('dialog[data-dialog=\"silence\"] form')))"
)
"""The form's current values. A button that fills in the form does not send a change event."""


class SilencePreviewState(OperatorState):
    """The firing alerts that one viewer's unsaved silence would cover."""

    summary: str = ""
    covered: list[str] = []
    _typed: dict[str, str] = {}

    @rx.event(background=True)
    async def look(self, form: dict[str, str]) -> None:
        """Find the alerts that the form's values cover, among those that the caller may read."""
        typed = {name: str(form.get(name) or "")[: MAX_MATCHER_LENGTH + 1] for name in FIELDS}
        async with self:
            self._typed = typed
        try:
            summary, covered = await preview_silence(
                get_running_services().operations.database, typed, CALLER.get().rights.within("read")
            )
        except NotRunning as error:
            summary, covered = capitalise_first_letter(str(error)), []
        async with self:
            if self._typed == typed:  # the answer for newer values may have arrived first
                self.summary, self.covered = summary, covered


def create_preview_refresh_event() -> EventSpec:
    """Return the event that updates the preview once the person has stopped typing."""
    return SilencePreviewState.look(_TYPED).debounce(250)


def render_silence_preview() -> rx.Component:
    return rx.el.div(
        rx.el.strong(SilencePreviewState.summary),
        rx.el.ul(rx.foreach(SilencePreviewState.covered, lambda line: rx.el.li(line))),
        role="status",
        aria_label="Alerts that the silence covers",
        tab_index=0,
        class_name="silence-preview wide",
    )
