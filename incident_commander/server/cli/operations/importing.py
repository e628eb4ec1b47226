"""`incident-commander notify import` and `notify undo`: import from another on-call tool, and undo a saved change."""

import os
import shlex
import sys
from collections.abc import Awaitable, Callable, Sequence
from typing import Annotated, Literal

import typer

from incident_commander.core.base import get_utc_now
from incident_commander.core.settings import read_settings
from incident_commander.core.store import Database
from incident_commander.core.terminal.exits import exit_on_error, exit_with_message
from incident_commander.oncall.duty.overrides import load_overrides
from incident_commander.oncall.importing.client import ImportFailed
from incident_commander.oncall.importing.model import Organisation
from incident_commander.oncall.importing.report import ImportReport, format_report_lines
from incident_commander.oncall.importing.service import Importer, ImportProposal, read_organisation, resolve_api_address
from incident_commander.oncall.importing.sources.catalogue import SOURCES
from incident_commander.oncall.importing.sources.source import ImportProgress, ImportSource
from incident_commander.oncall.personal.service import PersonalChannels
from incident_commander.oncall.routes.editor import Outdated, ReadOnly, RoutesEditor, Unconfirmed
from incident_commander.oncall.routes.review import RoutesReview
from incident_commander.oncall.routes.routing_file import RoutingError
from incident_commander.oncall.service import Notifications
from incident_commander.server.connections import create_routing
from incident_commander.server.operating.saved_settings import read_saved_settings

from ..installed import confirm_changes, is_interactive, resolve_person_name, run_on_database
from ..options import By

KEY_VARIABLE = "IMPORT_API_KEY"

Yes = Annotated[bool, typer.Option("--yes", help="Confirm the listed changes without being asked.")]
SamePeople = Annotated[
    list[str] | None,
    typer.Option(
        "--same-person",
        metavar="USER=PERSON",
        help="Match an imported user to an existing person, as in alex@example.com=alex. Can be repeated.",
    ),
]
Matchers = Annotated[
    list[str] | None,
    typer.Option(
        "--matcher",
        metavar="ID=MATCHER",
        help="Answer a question of the report, as in 1a2b3c4d=team=payments. Can be repeated.",
    ),
]
Details = Annotated[bool, typer.Option("--details", help="Print the whole report in a terminal, not only its summary.")]


def import_organisation(
    tool: Annotated[Literal["opsgenie", "pagerduty", "grafana-oncall"], typer.Argument(help="The tool to read.")],
    region: Annotated[str, typer.Option("--region", help="The tool's region, US or EU. [default: US]")] = "",
    url: Annotated[str, typer.Option("--url", help="The address of the tool's API, in place of a region.")] = "",
    same_people: SamePeople = None,
    matchers: Matchers = None,
    details: Details = False,
    save: Annotated[bool, typer.Option("--save", help="Save the import. Without this, nothing is changed.")] = False,
    yes: Yes = False,
    by: By = "",
) -> None:
    """Import people, schedules, routes and heartbeats from another on-call tool, and print the report.

    The API key is read from the environment variable IMPORT_API_KEY, or else from a hidden prompt. It is never stored.
    Exits with 1 if the tool cannot be read, and with 2 if the import is refused or not confirmed.
    """
    source = SOURCES[tool]
    with exit_on_error(ImportFailed, what="Nothing was imported"):
        address = resolve_api_address(source, region, url)
    answers = dict(map(_split_answer, matchers or ()))
    _with_editor("Nothing was imported", RoutesEditor.current)  # refuses an unusable database before asking for a key
    key = _key(source)

    async def preview(editor: RoutesEditor) -> ImportProposal:
        organisation = await _read(source, key, address)
        proposal, _ = await Importer(editor).preview(organisation, same_people=same_people or (), matchers=answers)
        return proposal

    with exit_on_error(ImportFailed, what="Nothing was imported", code=1):
        proposal = _with_editor("Nothing was imported", preview)
    report = proposal.report
    _print_report(report, is_whole=details or not sys.stdout.isatty(), is_saving=save)
    if not report.changes:
        typer.echo("Nothing would change, so there is nothing to save.")
    elif not save:
        typer.echo("Nothing was saved. To save this import, run the command again with --save.")
    else:
        if not read_settings().notify_file:  # saving explains why that is refused
            _confirm(report.to_confirm, yes)
        _with_editor(
            "Nothing was saved",
            lambda editor: Importer(editor).save(resolve_person_name(by), proposal, report.to_confirm),
        )
        typer.echo("The import was saved. To revert it, run `incident-commander notify undo`.")


def undo_routes_change(yes: Yes = False, by: By = "") -> None:
    """Undo the last saved change to people, schedules and routes. An import's overrides and heartbeats are included."""

    async def review(editor: RoutesEditor) -> tuple[int, RoutesReview]:
        return (await editor.current()).revision, await editor.review_undo()

    revision, effect = _with_editor("Nothing was undone", review)
    effects = (*effect.risks, *effect.side_effects)
    listed = [*effect.sentences, *effect.new_pages, *effects]
    typer.echo("\n".join(("Undoing the last change has these effects:", *(f"- {each}" for each in listed))))
    _confirm(listed, yes)
    _with_editor("Nothing was undone", lambda editor: editor.undo(resolve_person_name(by), revision, confirmed=effects))
    typer.echo("The last change was undone.")


def _split_answer(answer: str) -> tuple[str, str]:
    question, separator, matcher = answer.partition("=")
    if not separator:
        exit_with_message("Write --matcher as ID=MATCHER, with the ID of a question in the report.")
    return question.strip(), matcher


def _print_report(report: ImportReport, *, is_whole: bool, is_saving: bool) -> None:
    """Print the report. In a terminal, the details are left out, because they would push the summary off the screen."""
    if is_whole:
        typer.echo(report.text())
    else:
        typer.echo(report.summarise())
        typer.echo("To see the whole report, add --details.")
    if question := next((question for question in report.questions if not question.answer), None):
        example = shlex.quote(f"{question.id}={question.suggestion or 'LABEL=VALUE'}")
        advice = "This guess can lose pages. Check it, then add" if question.suggestion else "To answer, add"
        lines = [question.describe(report.tool), f"{advice}: --matcher {example}"]
        typer.echo(format_report_lines(lines), nl=False)
    if is_saving and not is_whole:
        typer.echo(format_report_lines(f"- {effect}" for effect in (*report.warnings, *report.to_confirm)), nl=False)


def _key(source: ImportSource) -> str:
    if key := os.environ.get(KEY_VARIABLE):
        return key
    if not is_interactive():
        exit_with_message(f"Set {KEY_VARIABLE} to an API key, or run this command in a terminal. {source.key_advice}")
    typer.echo(source.key_advice, err=True)
    return str(typer.prompt("API key", hide_input=True, err=True))


async def _read(source: ImportSource, key: str, address: str) -> Organisation:
    hidden = not sys.stderr.isatty()
    with typer.progressbar(length=100, file=sys.stderr, hidden=hidden, show_eta=False, label="Connecting") as bar:

        def show(progress: ImportProgress) -> None:
            if hidden and progress.step != bar.label:
                typer.echo(progress.step, err=True)
            bar.label = progress.step
            bar.update(round(100 * progress.share) - bar.pos)
            bar.render_progress()  # an update shows a new label only if the bar has advanced

        return await read_organisation(source, key, get_utc_now(), show, address=address)


def _confirm(effects: Sequence[str], yes: bool) -> None:
    if effects and not yes:
        confirm_changes("Make the changes above?")


def _with_editor[T](refusal: str, work: Callable[[RoutesEditor], Awaitable[T]]) -> T:
    """Call `work` with an editor of the stored routes. Running servers apply its changes within a few seconds."""
    settings = read_settings()
    routing = create_routing(read_saved_settings(settings))

    async def opened(database: Database) -> T:
        if routing.on_call is not None:
            await load_overrides(database, routing.on_call)
        await PersonalChannels(database, routing, settings, removes_expired=False).load()
        notifications = Notifications(
            database, routing, settings.resolved_public_url(), routes_file=settings.notify_file
        )
        return await work(RoutesEditor(database, notifications))

    with exit_on_error(RoutingError, Outdated, ReadOnly, Unconfirmed, what=refusal):
        return run_on_database(refusal, opened)
