"""`incident-commander memory`: shows what was learned from ended incidents, and corrects or removes it.

The command needs write access to the database. It does not use the operator token.
"""

from collections.abc import Awaitable, Callable
from typing import Annotated

import typer

from incident_commander.core.base import IncidentId, ServiceName
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.diagnosis.fault_kinds import FAULTS
from incident_commander.core.diagnosis.memory import Cause
from incident_commander.core.terminal.exits import exit_on_error, exit_with_message
from incident_commander.incidents.learning.memory import Learned, LocalMemory, NotRemembered
from incident_commander.web.views.memory import build_memory_views

from ..installed import has_database, require_reason, resolve_person_name, run_on_database
from ..options import AsJson, By, Reason

app = typer.Typer(no_args_is_help=True)

MAX_NAME_LENGTH = 128
Incident = Annotated[str, typer.Argument(help="The incident's ID, as `memory list` shows it.")]
Service = Annotated[str, typer.Option(help="The service that was at fault.")]
Fault = Annotated[str, typer.Option(help="The kind of fault, such as memory_leak.")]
Nothing = Annotated[bool, typer.Option("--nothing", help="Record that the incident was a false alarm.")]


@app.command("list")
def list_(json: AsJson = False) -> None:
    """Show recurring causes, how often their fixes worked, how accurate the agents were, and the newest incidents."""
    learned = _with_memory(lambda memory: memory.summarise_memories())
    if json:
        typer.echo(f'{{"learned": [{", ".join(each.model_dump_json() for each in learned)}]}}')
    else:
        typer.echo("\n\n".join(_told(learned)))


@app.command()
def correct(
    incident: Incident,
    service: Service = "",
    fault: Fault = "",
    nothing: Nothing = False,
    reason: Reason = "",
    by: By = "",
) -> None:
    """Correct the cause of an incident. This overrides the diagnosis."""
    cause = parse_cause_options(service, fault, nothing)
    because, who = require_reason(reason), resolve_person_name(by)
    _with_memory(lambda memory: memory.correct(IncidentId(incident), cause, who, because))
    typer.echo(
        f"{incident}: {'nothing was wrong' if cause is None else f'{fault} of {service}'}, says {who}: {because}"
    )


@app.command()
def forget(incident: Incident, reason: Reason = "", by: By = "") -> None:
    """Remove an incident from memory. The ledger records who removed it and why."""
    because, who = require_reason(reason), resolve_person_name(by)
    _with_memory(lambda memory: memory.forget(IncidentId(incident), who, because))
    typer.echo(f"{incident} was removed from memory by {who}: {because}")


def parse_cause_options(service: str, fault: str, nothing: bool) -> Cause | None:
    """Return the cause that the options describe, or None if nothing was wrong.

    Exit with 2 if the options are invalid.
    """
    if nothing == bool(service or fault) or bool(service) != bool(fault):
        exit_with_message("give --service and --fault, or --nothing if nothing was wrong")
    if fault and fault not in FAULTS:
        exit_with_message(f"there is no kind of fault {fault!r}; choose one of {', '.join(FAULTS)}")
    return Cause(service=parse_service_option(service), fault=FAULTS[fault]) if fault else None


def parse_service_option(written: str) -> ServiceName:
    """Return the name of a service in an option. Exit with 2 if it is invalid."""
    if len(written) > MAX_NAME_LENGTH or not written.isprintable():
        exit_with_message(f"the service {written[:40]!r} is too long or cannot be printed; name it as alerts do")
    return ServiceName(written)


def _with_memory[T](work: Callable[[LocalMemory], Awaitable[T]]) -> T:
    settings = read_installed_settings()
    if not has_database(settings):
        exit_with_message(f"there is no database in {settings.data_dir.resolve()}; set IC_DATA_DIR, or run `up`")
    with exit_on_error(NotRemembered):
        return run_on_database(
            "the incident memory cannot be accessed", lambda database: work(LocalMemory(database, settings.memory))
        )


def _told(learned: tuple[Learned, ...]) -> list[str]:
    told: list[str] = []
    for view in build_memory_views(learned):
        lines = [f"{view.label}: {view.summary}"]
        lines += [f"  {row.count:4} x {row.cause}; {row.answer}: {row.success}" for row in view.patterns]
        lines += [f"  {row.agent}: held in {row.held} ({row.interval})" for row in view.agents]
        lines += [
            f"  judged {row.window}: stated {row.stated}, right {row.right}, Brier {row.brier} (base {row.base})"
            for row in view.calibration
        ]
        for row in view.latest:
            lines.append(f"  {row.incident}: {row.cause}; {row.answer}")
            if row.correction:
                lines.append(f"    corrected: {row.correction}")
        told.append("\n".join(lines))
    return told
