"""`incident-commander scenario replay`: repeats the vote of a recorded run under changed conditions."""

from collections.abc import Sequence
from pathlib import Path
from typing import Annotated

import typer

from incident_commander.core.fixes.ballot import VOTERS
from incident_commander.core.terminal.exits import exit_on_error
from incident_commander.demo.replay.rebuilding import Withheld
from incident_commander.demo.replay.recording import UnreadableRecording, load_recording
from incident_commander.demo.replay.vote_again import SIGNALS, NotReplayable, RevoteInput, find_decisive_changes
from incident_commander.demo.replay.vote_again import replay_vote_variants as hold_again
from incident_commander.demo.replay.what_if import Replay, Replayed, WhatIf

from ..options import AsJson
from .faults import Faults, parse_fault_options


def replay_vote(
    file: Annotated[Path, typer.Argument(help="A recording that `scenario record` wrote.")],
    without: Annotated[
        list[str] | None,
        typer.Option(help="An agent to leave out, or a kind of telemetry to hide. Can be repeated."),
    ] = None,
    required: Annotated[int | None, typer.Option(min=1, max=len(VOTERS), help="How many agents must agree.")] = None,
    faults: Faults = None,
    seed: Annotated[int, typer.Option(min=0, help="The seed for the random behaviour of a failing agent.")] = 0,
    as_json: AsJson = False,
) -> None:
    """Repeat the vote of a recorded run under changed conditions.

    Without options, find the conditions that would change the decision.
    """
    asked = [required is not None, bool(without), bool(faults)]
    suppose = WhatIf(
        absent=tuple(each for each in VOTERS if each in (without or ())),
        withheld=Withheld(signals=tuple(each for each in SIGNALS if each in (without or ()))),
        required=required,
        faults=parse_fault_options(faults),
        seed=seed,
    )
    _require_known(without or ())
    with exit_on_error(UnreadableRecording, NotReplayable, code=1):
        recording = load_recording(file)
        if recording.record is None:
            raise NotReplayable(f"{file.name} ended without an alert, so there was no vote")
        subject = RevoteInput.of(recording.run, recording.record)
        found = hold_again(subject, (suppose,)) if any(asked) else find_decisive_changes(subject)
    typer.echo(found.model_dump_json(indent=2) if as_json else _readable(found))


def _require_known(without: Sequence[str]) -> None:
    known = (*VOTERS, *SIGNALS)
    for name in without:
        if name not in known:
            raise typer.BadParameter(f"{name!r} is neither a voter nor a signal; these are: {', '.join(known)}")


def _readable(found: Replay) -> str:
    lines = [
        f"{found.scenario} seed {found.seed}: {found.as_it_was.decision}",
        f"  {found.as_it_was.why}",
        *([f"  not as recorded: {found.differs}"] if found.differs else []),
        *(_line(each) for each in found.supposed),
        "" if len(found.supposed) == 1 else f"{len(found.flipping)} of {len(found.supposed)} flip the decision.",
    ]
    return "\n".join(lines).rstrip()


def _line(each: Replayed) -> str:
    return f"{'FLIPS ' if each.flips else '      '}{each.title}: {each.decision} ({each.why})"
