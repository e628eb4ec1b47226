"""`incident-commander learning`: confirms or corrects causes, and shows or resets the weights learned from them.

The command needs write access to the database. It does not use the operator token.
"""

from collections.abc import Awaitable, Callable
from typing import Annotated

import typer

from incident_commander.core.base import IncidentId
from incident_commander.core.store import UnknownIncident
from incident_commander.core.store.manual_changes import NotPossible
from incident_commander.core.terminal.exits import exit_with_message
from incident_commander.incidents.learning.service import Learning
from incident_commander.web.views.incident.learning import build_learning_view, format_cause_label_notice
from incident_commander.web.views.terminal.case_text import make_line_printable

from ..installed import require_reason, resolve_person_name, run_on_database
from ..options import AsJson, By, Reason
from .memory import Fault, Nothing, Service, parse_cause_options, parse_service_option

app = typer.Typer(no_args_is_help=True)

Incident = Annotated[str, typer.Argument(help="The incident's ID.")]


@app.command("list")
def list_(as_json: AsJson = False) -> None:
    """Show each evidence weight that differs from its default, and the incidents that it was learned from."""
    learned = _with_learning(lambda learning: learning.fit_weights())
    if as_json:
        typer.echo(learned.model_dump_json())
        return
    view = build_learning_view(learned)
    typer.echo(view.summary)
    for row, weight in zip(view.weights, learned.weights, strict=True):
        typer.echo(f"\n{row.rule}: {row.description}\n  {row.change}")
        if weight.taught_by:
            typer.echo(f"  Learned from {', '.join(weight.taught_by)}")
    if view.labels:
        typer.echo("\nLabels, newest first:")
    for label in view.labels:
        typer.echo(f"  {make_line_printable(f'{label.incident} ({label.title}): {label.said}')}")


@app.command()
def confirm(
    incident: Incident,
    model: Annotated[bool, typer.Option("--model", help="Confirm the model's conclusion instead.")] = False,
    reason: Reason = "",
    by: By = "",
) -> None:
    """Confirm the diagnosed cause of an incident."""
    key, who, because = IncidentId(incident), resolve_person_name(by), require_reason(reason)
    label = _with_learning(lambda learning: (learning.confirm_model if model else learning.confirm)(key, who, because))
    typer.echo(make_line_printable(format_cause_label_notice(label)))


@app.command()
def correct(
    incident: Incident,
    service: Service = "",
    fault: Fault = "",
    nothing: Nothing = False,
    link_to: Annotated[str, typer.Option(help="The service at the other end of a broken link.")] = "",
    second_service: Annotated[str, typer.Option(help="The service that had a second fault.")] = "",
    second_fault: Annotated[str, typer.Option(help="The kind of the second fault.")] = "unknown",
    reason: Reason = "",
    by: By = "",
) -> None:
    """State the cause of an incident. Give `--fault unknown` if you know only the service."""
    cause, who, because = parse_cause_options(service, fault, nothing), resolve_person_name(by), require_reason(reason)
    if nothing and (link_to or second_service):
        exit_with_message("--nothing cannot be combined with --link-to or --second-service")
    key, other_end = IncidentId(incident), parse_service_option(link_to) if link_to else None
    second = parse_cause_options(second_service, second_fault, nothing=False) if second_service else None
    label = _with_learning(
        lambda learning: learning.correct(key, cause, who, because, link_to=other_end, second=second)
    )
    typer.echo(make_line_printable(format_cause_label_notice(label)))


@app.command()
def withdraw(incident: Incident, reason: Reason = "", by: By = "") -> None:
    """Withdraw the confirmed or corrected cause of an incident, so that it no longer affects the weights."""
    who, because = resolve_person_name(by), require_reason(reason)
    label = _with_learning(lambda learning: learning.withdraw(incident, who, because))
    typer.echo(f"Withdrew the label of {label.incident}.")


@app.command()
def reset(reason: Reason = "", by: By = "") -> None:
    """Restore the default weights. Only causes that you confirm or correct afterwards will change them."""
    who, because = resolve_person_name(by), require_reason(reason)
    _with_learning(lambda learning: learning.reset(who, because))
    typer.echo("The default weights are in use again.")


def _with_learning[T](work: Callable[[Learning], Awaitable[T]]) -> T:
    try:
        return run_on_database("the learned weights cannot be accessed", lambda database: work(Learning(database)))
    except (NotPossible, UnknownIncident) as error:
        exit_with_message(make_line_printable(str(error)))
