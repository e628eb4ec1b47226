"""The event handlers that read an organisation from another on-call tool, and resume its heartbeats."""

import asyncio
import logging
from collections.abc import Awaitable
from zoneinfo import ZoneInfo

import reflex as rx
from reflex.event import EventSpec

from incident_commander.alerts.opsgenie.imported_heartbeats import resume_heartbeat
from incident_commander.core.base import Fingerprint, Value
from incident_commander.core.texts.reader_zone import use_reader_zone
from incident_commander.core.texts.wording import format_count
from incident_commander.oncall.importing.client import ImportFailed
from incident_commander.oncall.importing.model import Organisation
from incident_commander.oncall.importing.service import Importer, ImportProposal, read_organisation
from incident_commander.oncall.importing.sources.catalogue import SOURCES
from incident_commander.oncall.importing.sources.source import ImportProgress
from incident_commander.oncall.routes.review import RoutesReview as Effect
from incident_commander.web.views.on_call.imports import build_import_report_view, truncate_sentence_list
from incident_commander.web.views.operations import Operations

from ..operator import TOAST, Form, get_viewer_zone, handle_form, run_control
from .editor_state import (
    EDIT,
    ORGANISATION,
    Editing,
    EditorState,
    PendingReview,
    build_change_review,
    create_routes_editor,
)
from .state import confirm_and_refresh
from .times import list_schedule_zones, localise_shift_times

RESUME, DOWNLOAD = f"{TOAST}resume a heartbeat", "download the report"
POLL_SECONDS = 0.3
"""How often a running import shows its progress, and checks whether it was cancelled."""
READING_PERCENT = 90
"""The part of the progress bar that is used for reading. The rest is for comparing."""

log = logging.getLogger(__name__)


class _Cancelled(Exception):
    """The admin has stopped the import, or closed its dialog."""


class _ImportInput(Value):
    """What a preview is computed from. It is kept so that a question can be answered without reading the tool again."""

    organisation: Organisation
    invite: bool
    same_people: tuple[str, ...]
    matchers: dict[str, str] = {}


class ImportState(EditorState):
    """The import that an admin has started. Reflex stores this state, so it must never hold the API key.

    Attributes:
        step: What the running import is doing. It is empty if none is running.
    """

    tool: str = next(iter(SOURCES))
    step: str = ""
    percent: int = 0
    _input: str = ""  # encrypted, because it contains addresses and alerts

    @rx.event()
    def open_form(self) -> None:
        """Show the form for an import in the editor's dialog."""
        self.editing = Editing(kind=ORGANISATION, title="Import from another tool")
        self.review, self._proposed, self.step = PendingReview(), "", ""
        self._input = ""

    @rx.event()
    def choose_tool(self, tool: str) -> None:
        if tool in SOURCES:
            self.tool = tool

    @rx.event()
    def stop(self) -> None:
        """Cancel the running import, and show the form again."""
        self.step = ""

    @handle_form(EDIT)
    async def start(self, operations: Operations, by: str, form: Form) -> str:
        """Read the organisation and show its preview. Nothing is saved."""
        async with self:
            self.step, self.percent = "Connecting", 0
        try:
            await _preview(self, operations, form)
        except ImportFailed as error:
            raise ValueError(f"{error}. Nothing was changed.") from None
        except _Cancelled:
            log.info("the import was cancelled")
        finally:
            async with self:
                self.step = ""
        return ""

    @handle_form(EDIT)
    async def answer(self, operations: Operations, by: str, form: Form) -> str:
        """Show the preview again, with the form's matchers in place of the conditions that could not be converted."""
        async with self:
            sealed_input = self._input if self.review.kind == ORGANISATION else ""
            asked = [question.id for question in self.review.report.questions]
        if not sealed_input:
            raise ValueError("there is no import to change; preview it first")
        earlier = _ImportInput.model_validate_json(operations.database.cipher.decrypt(sealed_input))
        given = earlier.updated({"matchers": earlier.matchers | {question: form[question] for question in asked}})
        review, sealed = await _compute_preview(self, operations, given)
        async with self:
            if self.review.kind == ORGANISATION and self._input == sealed_input:  # the dialog is still open
                self.review, self._proposed, self._input = review, sealed, _seal(operations, given)
        return ""

    @rx.event()
    def download_preview(self) -> EventSpec | None:
        """Download the whole report of the import that is being reviewed."""
        proposal = self._proposed_import()
        return _download(proposal.report.text()) if proposal else None

    @rx.event(background=True)
    async def download_saved(self) -> EventSpec | None:
        """Download the report of the last import that was saved."""
        reports = []

        async def work(operations: Operations, _: str) -> str:
            reports.append(await Importer(create_routes_editor(operations)).last_report())
            return ""

        await run_control(self, DOWNLOAD, work)
        return _download(reports[0]) if reports else None

    @handle_form(RESUME, confirm_and_refresh)
    async def resume_heartbeat(self, operations: Operations, by: str, form: Form) -> str:
        """Start to monitor an imported heartbeat, with the interval in the form."""
        if not form["minutes"].isdecimal():
            raise ValueError("enter the interval as a whole number of minutes")
        async with operations.database.write() as unit:
            now = operations.database.now()
            resumed = await resume_heartbeat(unit, Fingerprint(form["fingerprint"]), int(form["minutes"]), by, now)
        return f"The heartbeat {resumed.name} is now monitored."


async def _preview(state: ImportState, operations: Operations, form: Form) -> None:
    if (source := SOURCES.get(form["tool"])) is None:
        raise ValueError("choose a tool")
    progress = [ImportProgress("Connecting", 0)]
    now = operations.database.now()
    reading = read_organisation(
        source, form["key"], now, progress.append, region=form["region"], address=form["address"]
    )
    organisation = await _wait_for_organisation(state, reading, progress)
    async with state:
        _show(state, ImportProgress("Comparing the shifts and the routes", 1))
    pairs = [pair for pair in form["same_people"].split(",") if pair.strip()]
    given = _ImportInput(organisation=organisation, invite=bool(form["invite"]), same_people=tuple(pairs))
    review, sealed = await _compute_preview(state, operations, given)
    async with state:
        _show(state, ImportProgress("Done", 1))
        state.editing = state.editing.updated({"title": f"Import from {source.title}"})
        state.review, state._proposed, state._input = review, sealed, _seal(operations, given)


async def _compute_preview(
    state: ImportState, operations: Operations, given: _ImportInput
) -> tuple[PendingReview, str]:
    """Return the preview, and the encrypted proposal that saving needs."""
    proposal, effect = await Importer(create_routes_editor(operations)).preview(
        given.organisation, invite=given.invite, same_people=given.same_people, matchers=given.matchers
    )
    with use_reader_zone(get_viewer_zone(state)):
        return _review(proposal, effect, operations), _seal(operations, proposal)


def _seal(operations: Operations, value: Value) -> str:
    return operations.database.cipher.encrypt(value.model_dump_json(by_alias=True).encode()).decode("ascii")


async def _wait_for_organisation(
    state: ImportState, reading: Awaitable[Organisation], progress: list[ImportProgress]
) -> Organisation:
    """Wait for an organisation while showing the latest progress. Cancelling stops all requests."""
    task = asyncio.ensure_future(reading)
    try:
        while not task.done():
            async with state:
                _show(state, progress[-1])
            await asyncio.wait([task], timeout=POLL_SECONDS)
        return task.result()
    finally:
        task.cancel()


def _show(state: ImportState, progress: ImportProgress) -> None:
    if not state.step or state.editing.kind != ORGANISATION:
        raise _Cancelled
    state.step, state.percent = progress.step, round(READING_PERCENT * progress.share)


def _review(proposal: ImportProposal, effect: Effect, operations: Operations) -> PendingReview:
    report, now, routing = proposal.report, operations.database.now(), operations.notifications.routing
    zones = list_schedule_zones(routing) | set(map(ZoneInfo, report.proof.time_zones))
    view = build_import_report_view(report)
    # The counts already describe the first import, in which everything is added.
    summary = list(report.changes if routing.file else ()) if report.changes else ["Nothing would change."]
    if proposal.invited:
        summary.append(f"Saving creates {format_count(len(proposal.invited), 'invitation')} with the responder role.")
    shown = {
        "report": view.updated({"differences": [localise_shift_times(each, zones, now) for each in view.differences]}),
        "summary": summary,
        "risks": [localise_shift_times(each, zones, now) for each in truncate_sentence_list(report.to_confirm)],
        "warnings": [localise_shift_times(each, zones, now) for each in truncate_sentence_list(report.warnings)],
    }
    return build_change_review(ORGANISATION, effect, {}, now).updated(shown)


def _download(report: str) -> EventSpec:
    return rx.download(data=report.encode(), filename="import-report.txt", mime_type="text/plain")
