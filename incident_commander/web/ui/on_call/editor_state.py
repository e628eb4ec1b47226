"""The event handlers of the on-call editor. Every change goes from a form through a preview to being saved."""

import json
from collections.abc import Mapping
from datetime import datetime

import reflex as rx

from incident_commander.core.access.overview import build_account_url, describe_accounts, warn_of_local_link
from incident_commander.core.base import Value
from incident_commander.core.texts.reader_zone import use_reader_zone
from incident_commander.oncall.duty.threads import compute_in_thread
from incident_commander.oncall.importing.service import Importer, ImportProposal
from incident_commander.oncall.routes.editor import Outdated, RoutesEditor
from incident_commander.oncall.routes.review import MAX_LISTED
from incident_commander.oncall.routes.review import RoutesReview as Effect
from incident_commander.web.views.on_call.forms import FORMS
from incident_commander.web.views.on_call.forms.fields import FormField, RoutesDraft
from incident_commander.web.views.on_call.imports import ImportReportView
from incident_commander.web.views.operations import Operations

from ..operator import TOAST, Form, get_viewer_zone, handle_form, run_control
from ..services import get_access_service, get_running_services
from .route_rows import RouteRow, build_route_row
from .rows import TurnRow, build_shift_row
from .state import InvitationRow, OnCallState, localise_schedule_sentences

EDIT, SAVE = "edit on-call", f"{TOAST}save on-call"
UNDO, ORGANISATION = "undo", "organisation"
"""The kinds of change that have no form in `FORMS`: an undo, and an import from another on-call tool."""
MAX_ROUTES_SHOWN = 25


class Editing(Value):
    """The form in the editor's dialog, and the revision of the routes that it shows."""

    kind: str = ""
    subject: str = ""
    revision: int = 0
    title: str = ""
    inputs: list[FormField] = []
    is_removable: bool = False


class PendingReview(Value):
    """A change that waits to be saved. `kind` is empty if there is none."""

    kind: str = ""
    summary: list[str] = []
    shifts: list[TurnRow] = []
    routes: list[RouteRow] = []
    risks: list[str] = []
    warnings: list[str] = []
    report: ImportReportView = ImportReportView()


class EditorState(OnCallState):
    """The form that an admin has open, and the change that they are reviewing."""

    editing: Editing = Editing()
    review: PendingReview = PendingReview()
    _proposed: str = ""  # encrypted, because it can contain new URLs and Reflex stores its states

    @rx.event(background=True)
    async def begin(self, kind: str, subject: str) -> None:
        """Open a form. A change that needs no input, such as a removal or an undo, is previewed at once."""

        async def work(operations: Operations, _: str) -> str:
            revision, draft = await _draft(operations)
            editing = Editing(kind=kind, subject=subject, revision=revision, title="Undo the last change")
            if kind != UNDO:
                try:
                    form = await compute_in_thread(lambda: FORMS[kind](draft, subject))
                except LookupError:
                    raise Outdated from None
                editing = editing.updated(
                    {"title": form.title, "inputs": form.fields, "is_removable": form.is_removable}
                )
            async with self:
                self.editing, self.review = editing, PendingReview()
            if not editing.inputs:
                await _propose(self, operations, {"kind": kind, "subject": subject, "revision": str(revision)})
            return ""

        await run_control(self, EDIT, work)

    @handle_form(EDIT)
    async def propose(self, operations: Operations, by: str, form: Form) -> str:
        """Show the effect of a form's answers, without saving them."""
        await _propose(self, operations, dict(form))
        return ""

    @handle_form(SAVE)
    async def save(self, operations: Operations, by: str, form: Form) -> str:
        """Save the change that was previewed, and create the invitations that it includes."""
        if not self._proposed:
            raise ValueError("there is no change to save; preview it first")
        is_confirmed = bool(form.get("confirm"))
        if proposal := self._proposed_import():
            notice, invited = await _save_import(operations, by, proposal, is_confirmed)
        else:
            notice, invited = await _save_edit(operations, by, self._proposed, is_confirmed)
        await operations.overrides.load()  # an import and its undo change them
        invitations = await _invite(invited, by)
        async with self:
            self.invitations = [*self.invitations, *invitations]
            self.invitation_warning = warn_of_local_link(get_access_service().identity.settings)
            self.review, self._proposed = PendingReview(), ""
            await self._read()
        return notice

    @rx.event()
    def back(self) -> None:
        """Discard the preview, and show the form again."""
        self.review, self._proposed = PendingReview(), ""

    @rx.event()
    def close(self) -> None:
        """Discard the form and the preview."""
        self.editing, self.review, self._proposed = Editing(), PendingReview(), ""
        if self.told_by == EDIT:
            self.problem = ""

    def _proposed_import(self) -> ImportProposal | None:
        if self.review.kind != ORGANISATION:
            return None
        return ImportProposal.model_validate_json(
            get_running_services().operations.database.cipher.decrypt(self._proposed)
        )


def create_routes_editor(operations: Operations) -> RoutesEditor:
    return RoutesEditor(operations.database, operations.notifications)


async def _save_edit(operations: Operations, by: str, proposed: str, is_confirmed: bool) -> tuple[str, dict[str, str]]:
    """Save an edit or an undo. Return the notice for the viewer, and the role of each person to invite."""
    revision, routes, invited, risks = json.loads(operations.database.cipher.decrypt(proposed))
    editor, confirmed = create_routes_editor(operations), risks if is_confirmed else []
    if routes is None:
        await editor.undo(by, revision, confirmed=confirmed)
        return "The change was undone.", invited
    await editor.replace(by, revision, routes, confirmed=confirmed)
    return "The change was saved.", invited


async def _save_import(
    operations: Operations, by: str, proposal: ImportProposal, is_confirmed: bool
) -> tuple[str, dict[str, str]]:
    await Importer(create_routes_editor(operations)).save(
        by, proposal, proposal.report.to_confirm if is_confirmed else ()
    )
    return "The import was saved.", dict.fromkeys(proposal.invited, "responder")


async def _draft(operations: Operations) -> tuple[int, RoutesDraft]:
    current, accounts = (
        await create_routes_editor(operations).current(),
        await describe_accounts(get_access_service().identity.accounts),
    )
    return current.revision, RoutesDraft(current.routes or {}, accounts, operations.database.now())


async def _propose(state: EditorState, operations: Operations, sent: Mapping[str, str]) -> None:
    revision, draft = await _draft(operations)
    if sent["revision"] != str(revision):
        raise Outdated
    if is_undo := sent["kind"] == UNDO:
        effect = await create_routes_editor(operations).review_undo()
    else:
        await compute_in_thread(lambda: FORMS[sent["kind"]](draft, sent["subject"]).submit(sent))
        effect = await create_routes_editor(operations).review(draft.routes)
    invited = {name: "approver" if name in draft.approvers else "responder" for name in draft.invited}
    with use_reader_zone(get_viewer_zone(state)):
        review = build_change_review(sent["kind"], effect, invited, operations.database.now())
    proposed = json.dumps([revision, None if is_undo else draft.routes, invited, review.risks], default=str)
    async with state:
        state._proposed = operations.database.cipher.encrypt(proposed.encode()).decode("ascii")
        state.review = review.updated({"risks": localise_schedule_sentences(state, review.risks, operations)})


def build_change_review(kind: str, effect: Effect, invited: Mapping[str, str], now: datetime) -> PendingReview:
    summary = list(effect.sentences) or ["Nothing would change."]
    for role in ("approver", "responder"):
        if names := [name for name, own in invited.items() if own == role]:
            summary.append(f"Invited with the {role} role: {', '.join(names)}.")
    routes = effect.escalations
    if len(routes) > MAX_ROUTES_SHOWN:
        summary.append(
            f"Of the {len(routes):,} routes, only those that the change affects are shown, up to {MAX_ROUTES_SHOWN}."
        )
        routes = effect.changed_escalations[:MAX_ROUTES_SHOWN]
    if len(effect.shifts) > MAX_LISTED:
        summary.append(f"Of the {len(effect.shifts):,} changed shifts, the first {MAX_LISTED} are shown.")
    return PendingReview(
        kind=kind,
        summary=summary,
        shifts=[build_shift_row(each, now) for each in effect.shifts[:MAX_LISTED]],
        routes=[build_route_row(each) for each in routes],
        risks=[*effect.risks, *effect.side_effects],
        warnings=list(effect.warnings),
    )


async def _invite(roles: Mapping[str, str], by: str) -> list[InvitationRow]:
    """Create accounts. One that exists by now is left alone, because a new invitation would delete its password."""
    identity = get_access_service().identity
    known = {each.name.casefold() for each in await describe_accounts(identity.accounts)}
    return [
        InvitationRow(
            name=name, url=build_account_url(identity.settings, await identity.accounts.invite(name, role, by))
        )
        for name, role in roles.items()
        if name.casefold() not in known
    ]
