"""`incident-commander record-scenarios`: records the demo runs that /transparency shows."""

import asyncio
import contextlib
from collections.abc import Sequence
from pathlib import Path
from typing import Annotated

import typer
from pydantic import Field

from incident_commander.core.base import Value
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.files.toml import load_toml
from incident_commander.core.settings import read_settings
from incident_commander.core.terminal.exits import exit_with_message
from incident_commander.demo.replay.differences import compare_recordings
from incident_commander.demo.replay.recording import Recording, UnreadableRecording, load_recording, write_recording
from incident_commander.demo.simulator import load_scenarios
from incident_commander.server.operating.saved_settings import apply_saved_model
from incident_commander.web.views.incident.insights import list_answering_services
from incident_commander.web.views.recording.demo_runs import PATIENCE_SECONDS, DemoRuns, RunFailed

from .with_services import Services, build_ai_variables, require_model

CHOICE_FILE = Path(__file__).parent / "recordings.toml"


class Chosen(Value):
    """A seed that was chosen for recording, and the reason for choosing it.

    Attributes:
        after: The seed of a run that happens first, and that the agents remember.
    """

    scenario: str
    seed: int = Field(ge=0, lt=2**32)
    after: int | None = Field(default=None, ge=0, lt=2**32)
    why: str = Field(min_length=1)


class _Choice(Value):
    recording: tuple[Chosen, ...]


def record_scenarios(
    seed: Annotated[
        list[int] | None,
        typer.Option(min=0, max=2**32 - 1, help="Record this seed instead of the built-in ones. Can be repeated."),
    ] = None,
    only: Annotated[str, typer.Option(metavar="NAME", help="Record only this scenario.")] = "",
    folder: Annotated[Path, typer.Option(help="Where to write <scenario>-<seed>.json.")] = Path("assets/scenarios"),
    services: Services = "local",
    diff: Annotated[
        bool,
        typer.Option("--diff", help="Only list differences from the existing files. Exits with 1 if there are any."),
    ] = False,
    record: Annotated[
        Path | None,
        typer.Option(metavar="FOLDER", help="Save the model's answers in this folder, as <scenario>-<seed>.jsonl."),
    ] = None,
    replay: Annotated[
        Path | None, typer.Option(metavar="FOLDER", help="Take the model's answers from this folder.")
    ] = None,
) -> None:
    """Record the demo runs that the Demo and Transparency pages show, one file for each scenario and seed."""
    known = [scenario.name for scenario in load_scenarios()]
    if only and only not in known:
        exit_with_message(f"there is no scenario {only!r}; choose one of {', '.join(known)}")
    if seed:
        wanted = [(name, each) for name in known for each in seed]
    else:
        wanted = [(each.scenario, each.seed) for each in load_chosen_recordings()]
    wanted = [each for each in wanted if only in ("", each[0])]
    runs = _runs(services, record, replay)
    if diff:
        raise typer.Exit(asyncio.run(_compare_all(runs, wanted, folder)))
    folder.mkdir(parents=True, exist_ok=True)
    failed = asyncio.run(_record_all(runs, wanted, folder))
    if failed:
        exit_with_message(f"not recorded: {', '.join(failed)}", 1)


def _runs(services: Services, record: Path | None, replay: Path | None) -> DemoRuns:
    settings = apply_saved_model(read_installed_settings()) if "model" in services else read_settings()
    require_model(settings, services, record, replay)
    earlier_seeds = {(chosen.scenario, chosen.seed): chosen.after for chosen in load_chosen_recordings()}
    if record is not None:
        record.mkdir(parents=True, exist_ok=True)

    def options(scenario: str, seed: int) -> list[str]:
        given = ["--with", services]
        if (earlier_seed := earlier_seeds.get((scenario, seed))) is not None:
            given += ["--after", str(earlier_seed)]
        for option, folder in (("--record", record), ("--replay", replay)):
            if folder is not None:
                given += [option, str(folder.resolve() / f"{scenario}-{seed}.jsonl")]
        return given

    patience = PATIENCE_SECONDS + (settings.ai_investigation_seconds if "model" in services else 0)
    variables = {} if services == "local" else build_ai_variables(settings)
    return DemoRuns(at_once=1, patience_seconds=patience, services=variables, options=options)


async def _record_all(runs: DemoRuns, wanted: Sequence[tuple[str, int]], folder: Path) -> list[str]:
    """Record the runs one after another, each in a new process with an empty ledger. Return the files that failed."""
    failed: list[str] = []
    for scenario, seed in wanted:
        file = folder / f"{scenario}-{seed}.json"
        try:
            recording = await _record_run(runs, scenario, seed)
        except RunFailed as error:
            typer.echo(f"{file}: {error}", err=True)
            failed.append(file.name)
            continue
        if not recording.has_model_investigation and _has_model_investigation(file):
            typer.echo(
                f"{file}: not replaced, because it has a model's investigation and the new run has none. "
                "To replace it, record it with --with model, or delete it first."
            )
            continue
        write_recording(recording, file)
        size = f"{file.stat().st_size / 1000:.0f} kB"
        typer.echo(f"{file}: {recording.report.status}, {_describe_answering_services(recording)}, {size}")
    return failed


def _has_model_investigation(file: Path) -> bool:
    try:
        return load_recording(file).has_model_investigation
    except UnreadableRecording:  # The file is missing or cannot be played, so a new recording loses nothing.
        return False


async def _compare_all(runs: DemoRuns, wanted: Sequence[tuple[str, int]], folder: Path) -> int:
    """Repeat each recorded run and print the differences.

    Return the exit code, which is 2 if a file cannot be compared.
    """
    code = 0
    for scenario, seed in wanted:
        file = folder / f"{scenario}-{seed}.json"
        try:
            before = load_recording(file)
            after = await _record_run(runs, scenario, seed)
        except (UnreadableRecording, RunFailed) as error:
            typer.echo(f"{file}: {error}", err=True)
            code = 2
            continue
        found = compare_recordings(before, after)
        typer.echo(
            f"{file}: {'the same' if not found else f'{len(found)} difference(s)'}, "
            f"{_describe_answering_services(after)}"
        )
        for each in found:
            typer.echo(f"  {each.what}\n    - {each.before}\n    + {each.after}")
        code = max(code, 1 if found else 0)
    return code


async def _record_run(runs: DemoRuns, scenario: str, seed: int) -> Recording:
    async with contextlib.aclosing(runs.run(scenario, seed)) as run:
        async for each in run:
            if isinstance(each, Recording):
                return each
    raise RunFailed("the run ended without a recording")


def _describe_answering_services(recording: Recording) -> str:
    """List the AI services that answered, with their locations. Return `local` if no service answered."""
    record = recording.record
    who = list_answering_services(record.ai_usage) if record else ()
    return ", ".join(f"{service} ({source})" for service, source in who) or "local"


def load_chosen_recordings(file: Path = CHOICE_FILE) -> tuple[Chosen, ...]:
    """Read the runs to record from a TOML file.

    Raises:
        pydantic.ValidationError: the file is invalid; the message says where.
    """
    return load_toml(file, _Choice).recording
