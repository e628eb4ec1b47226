"""Implements the command `incident-commander bench causes`."""

import json
from pathlib import Path
from typing import Annotated

import typer

from ...model_trial.options import EvenIfConfirmed, Record, Replay, WithModel, trial_of
from ..options import FirstSeed, Json, bad_data_told


def causes(
    data: Annotated[
        list[Path] | None, typer.Option(help="A set of labelled incidents, or a folder of sets. Can be repeated.")
    ] = None,
    only: Annotated[
        list[str] | None, typer.Option("--set", help="Use only this set, such as lab or lab/SYSTEM. Can be repeated.")
    ] = None,
    seeds: Annotated[
        int, typer.Option(min=0, help="How many seeds to run for each practice scenario. Use 0 to skip them.")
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
    from . import lab
    from .report import report_text
    from .run import Mode, run_causes
    from .sets import find_sets

    if shipped and fit:
        raise typer.BadParameter("--fit replaces the weights that --shipped uses; give one of them")
    if model_cases and not (with_model or replay):
        raise typer.BadParameter("--model-cases requires --with-model. Add that option.")
    of_lab = [name for name in only or () if lab.is_lab(name)]
    others = [name for name in only or () if name not in of_lab]
    is_experiment = fit or ablate or with_model or replay
    if of_lab and is_experiment:
        raise typer.BadParameter("--fit, --ablate, --with-model and --replay do not apply to the lab; leave it out")
    fields: dict[str, object] = {}
    texts: list[str] = []
    with bad_data_told(), trial_of(with_model, even_if_confirmed, record, replay) as trial:
        if others or not of_lab:
            sets = find_sets(data or (), range(first_seed, first_seed + seeds), others)
            mode: Mode = "fitted" if fit else "shipped" if shipped else "held_out"
            report = run_causes(sets, mode, with_ablation=ablate, trial=trial, most_asked=model_cases)
            fields, texts = json.loads(report.model_dump_json()), [report_text(report, misses=misses)]
        if of_lab or not (data or only or is_experiment):
            if not of_lab and not lab.FOLDER.is_dir():
                typer.echo(lab.ABSENT, err=True)
            elif as_json:
                fields["lab"] = json.loads(lab.lab_scores(of_lab, "--json"))
            else:
                texts.append(lab.lab_scores(of_lab, *(() if misses else ("--brief",))))
        typer.echo(json.dumps(fields, indent=2, ensure_ascii=False) if as_json else "\n\n".join(texts))
