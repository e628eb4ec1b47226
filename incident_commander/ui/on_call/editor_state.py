"""The event handlers of the on-call editor. Every change goes from a form through a preview to being saved."""

import json
from collections.abc import Mapping

import reflex as rx

from ...access.overview import account_url, people
from ...domain.base import Value
from ...onboarding.routes_editor import Outdated, RoutesEditor
from ...views.on_call.forms import FORMS
from ...views.on_call.forms.fields import Draft, FormField
from ...views.operations import Operations
from ..operator import TOAST, act, sentence
from ..services import access
from .route_rows import RouteRow, route_row
from .state import Form, InvitationRow, OnCallState

EDIT, SAVE = "edit on-call", f"{TOAST}save on-call"
UNDO = "undo"


class Editing(Value):
    """The form in the editor's dialog, and the revision of the routes that it shows."""

    kind: str = ""
    subject: str = ""
    revision: int = 0
    title: str = ""
    inputs: list[FormField] = []
    is_removable: bool = False


class Review(Value):
    """A change that waits to be saved. `kind` is empty if there is none."""

    kind: str = ""
    summary: list[str] = []
    routes: list[RouteRow] = []
    risks: list[str] = []
    warnings: list[str] = []


class EditorState(OnCallState):
    """The form that an admin has open, and the change that they are reviewing."""

    editing: Editing = Editing()
    review: Review = Review()
    _proposed: str = ""  # encrypted, because it can contain new URLs and Reflex stores its states

    @rx.event(background=True)
    async def begin(self, kind: str, subject: str) -> None:
        """Open a form. A change that needs no input, such as a removal or an undo, is previewed at once."""

        async def work(operations: Operations, _: str) -> str:
            revision, draft = await _draft(operations)
            editing = Editing(kind=kind, subject=subject, revision=revision, title="Undo the last change")
            if kind != UNDO:
                try:
                    form = FORMS[kind](draft, subject)
                except LookupError:
                    raise Outdated from None
                editing = editing.updated(
                    {"title": form.title, "inputs": form.fields, "is_removable": form.is_removable}
                )
            async with self:
                self.editing, self.review = editing, Review()
            if not editing.inputs:
                await _propose(self, operations, {"kind": kind, "subject": subject, "revision": str(revision)})
            return ""

        await act(self, EDIT, work)

    @rx.event(background=True)
    async def propose(self, form: Form) -> None:
        """Show the effect of a form's answers, without saving them."""

        async def work(operations: Operations, _: str) -> str:
            await _propose(self, operations, {name: str(each or "") for name, each in form.items()})
            return ""

        await act(self, EDIT, work)

    @rx.event(background=True)
    async def save(self, form: Form) -> None:
        """Save the change that was previewed, and create the invitations that it includes."""

        async def work(operations: Operations, by: str) -> str:
            if not self._proposed:
                raise ValueError("there is no change to save; preview it first")
            revision, routes, invited = json.loads(operations.database.cipher.decrypt(self._proposed))
            editor, confirm = _editor(operations), bool(form.get("confirm"))
            if routes is None:
                await editor.undo(by, revision, confirm=confirm)
            else:
                await editor.replace(by, revision, routes, confirm=confirm)
            invitations = await _invite(invited, by)
            async with self:
                self.invitations = [*self.invitations, *invitations]
                self.review, self._proposed = Review(), ""
                await self._read()
            return "The change was undone." if routes is None else "The change was saved."

        await act(self, SAVE, work)

    @rx.event()
    def back(self) -> None:
        """Discard the preview, and show the form again."""
        self.review, self._proposed = Review(), ""

    @rx.event()
    def close(self) -> None:
        """Discard the form and the preview."""
        self.editing, self.review, self._proposed = Editing(), Review(), ""
        if self.told_by == EDIT:
            self.problem = ""


def _editor(operations: Operations) -> RoutesEditor:
    return RoutesEditor(operations.database, operations.notifications)


async def _draft(operations: Operations) -> tuple[int, Draft]:
    current, accounts = await _editor(operations).current(), await people(access().identity.accounts)
    return current.revision, Draft(current.routes or {}, accounts, operations.database.now())


async def _propose(state: EditorState, operations: Operations, sent: Mapping[str, str]) -> None:
    revision, draft = await _draft(operations)
    if sent["revision"] != str(revision):
        raise Outdated
    if is_undo := sent["kind"] == UNDO:
        preview = await _editor(operations).preview_undo()
    else:
        FORMS[sent["kind"]](draft, sent["subject"]).submit(sent)
        preview = await _editor(operations).preview(draft.routes)
    summary = [f"{sentence(each)}." for each in preview.changes.split("; ") if each] or ["Nothing would change."]
    summary += [f"Invited as responders: {', '.join(draft.invited)}."] if draft.invited else []
    proposed = json.dumps([revision, None if is_undo else draft.routes, draft.invited], default=str)
    async with state:
        state._proposed = operations.database.cipher.encrypt(proposed.encode()).decode("ascii")
        state.review = Review(
            kind=sent["kind"],
            summary=summary,
            routes=[route_row(each) for each in preview.escalations],
            risks=list(preview.risks),
            warnings=list(preview.warnings),
        )


async def _invite(names: list[str], by: str) -> list[InvitationRow]:
    """Create accounts. One that exists by now is left alone, because a new invitation would delete its password."""
    identity = access().identity
    known = {each.name.casefold() for each in await people(identity.accounts)}
    return [
        InvitationRow(
            name=name, url=account_url(identity.settings, await identity.accounts.invite(name, "responder", by))
        )
        for name in names
        if name.casefold() not in known
    ]
