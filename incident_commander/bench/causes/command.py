"""Implements the command `incident-commander bench causes`."""

import json
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from incident_commander.server.model_trial.options import (
    EvenIfConfirmed,
    Record,
    Replay,
    WithModel,
    open_requested_trial,
)

from ..options import FirstSeed, Json, exit_on_bad_data

if TYPE_CHECKING:
    from .run import Mode


def causes(
    data: Annotated[
        list[Path] | None, typer.Option(help="A set of labelled incidents, or a folder of sets. Can be repeated.")
    ] = None,
    only: Annotated[
        list[str] | None, typer.Option("--set", help="Use only this set, such as lab or lab/SYSTEM. Can be repeated.")
    ] = None,
    seeds: Annotated[
        int, typer.Option(min=0, help="How many seeds to run for each demo scenario. Use 0 to skip them.")
    ] = 10,
    first_seed: FirstSeed = 1,
    shipped: Annotated[
        bool, typer.Option("--shipped", help="Use the default weights instead of weights fitted on the other sets.")
    ] = False,
    fit: Annotated[bool, typer.Option("--fit", help="Fit the weights on all sets, and write evidence.toml.")] = False,
    ablate: Annotated[bool, typer.Option("--ablate", help="Show the effect of turning off each rule.")] = False,
    misses: Annotated[bool, typer.Option("--misses", help="List the cases that were not solved.")] = False,
    with_model: WithModel = False,
    model_cases: Annotated[
        int | None, typer.Option(min=1, metavar="N", help="Ask the model about at most this many cases.")
    ] = None,
    even_if_confirmed: EvenIfConfirmed = False,
    record: Record = None,
    replay: Replay = None,
    as_json: Json = False,
) -> None:
    """Measure how often the diagnosis finds the labelled cause, compared with simple baselines."""
    from .report import format_causes_report
    from .run import run_causes
    from .sets import find_sets

    if shipped and fit:
        raise typer.BadParameter("--fit replaces the weights that --shipped uses; give one of them")
    uses_model = bool(with_model or replay)
    if model_cases and not uses_model:
        raise typer.BadParameter("--model-cases requires --with-model. Add that option.")
    lab_sets, other_sets = _lab_and_other_sets(only or [])
    is_experiment = fit or ablate or uses_model
    if lab_sets and is_experiment:
        raise typer.BadParameter("--fit, --ablate, --with-model and --replay do not apply to the lab; leave it out")
    scores_everything = not (data or only or is_experiment)
    output = _Output(as_json)
    with exit_on_bad_data(), open_requested_trial(with_model, even_if_confirmed, record, replay) as trial:
        if other_sets or not lab_sets:
            sets = find_sets(data or (), range(first_seed, first_seed + seeds), other_sets)
            mode = _mode(fit=fit, shipped=shipped)
            report = run_causes(sets, mode, with_ablation=ablate, trial=trial, max_asked=model_cases)
            output.fields.update(json.loads(report.model_dump_json()))
            output.texts.append(format_causes_report(report, misses=misses))
        if lab_sets or scores_everything:
            _score_lab(lab_sets, output, misses=misses)
        typer.echo(output.formatted())


@dataclass(slots=True)
class _Output:
    """The results so far, as JSON fields and as paragraphs of text."""

    as_json: bool
    fields: dict[str, object] = field(default_factory=dict)
    texts: list[str] = field(default_factory=list)

    def formatted(self) -> str:
        return json.dumps(self.fields, indent=2, ensure_ascii=False) if self.as_json else "\n\n".join(self.texts)


def _lab_and_other_sets(names: list[str]) -> tuple[list[str], list[str]]:
    from .lab import is_lab

    return [name for name in names if is_lab(name)], [name for name in names if not is_lab(name)]


def _mode(*, fit: bool, shipped: bool) -> Mode:
    if fit:
        return "fitted"
    return "shipped" if shipped else "held_out"


def _score_lab(names: list[str], output: _Output, *, misses: bool) -> None:
    """Add the scores of the lab's named sets to the output. Without names, score the whole lab if it is present."""
    from . import lab

    if not names and not lab.FOLDER.is_dir():
        typer.echo(lab.ABSENT, err=True)
    elif output.as_json:
        output.fields["lab"] = json.loads(lab.score_lab_recordings(names, "--json"))
    else:
        options = () if misses else ("--brief",)
        output.texts.append(lab.score_lab_recordings(names, *options))
