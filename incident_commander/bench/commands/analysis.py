"""Defines the benchmark commands that score single steps of the analysis."""

import json
from pathlib import Path
from typing import Annotated

import typer

from ..options import Json, exit_on_bad_data


def nab(
    data: Annotated[Path, typer.Option(help="A folder in NAB's layout: data/*/*.csv with labels/ and config/.")],
    fit: Annotated[Path | None, typer.Option(help="Fit the thresholds on this data and write them here.")] = None,
    threshold: Annotated[Path | None, typer.Option(help="Use the thresholds that --fit wrote here.")] = None,
    as_json: Json = False,
) -> None:
    """Score the anomaly detector on the Numenta Anomaly Benchmark, and compare with published results."""
    from ..public_data.nab import format_nab_result, read_thresholds, run_nab, write_thresholds

    if fit is not None and threshold is not None:
        raise typer.BadParameter("--fit finds thresholds and --threshold uses known ones; give one of them")
    with exit_on_bad_data():
        result = run_nab(data, None if threshold is None else read_thresholds(threshold))
        if fit is not None:
            write_thresholds(fit, result.thresholds)
    typer.echo(json.dumps(result.model_dump(), indent=2) if as_json else format_nab_result(result))


def petshop(
    data: Annotated[Path, typer.Option(help="A folder in PetShop's layout: dataset/<traffic>/graph.csv and so on.")],
    as_json: Json = False,
) -> None:
    """Measure how often the faulty service is found in the PetShop data set, and compare with published results."""
    from ..public_data.petshop import format_petshop_result, run_petshop

    with exit_on_bad_data():
        result = run_petshop(data)
    typer.echo(json.dumps(result.as_json(), indent=2) if as_json else format_petshop_result(result))


def rootcause(
    data: Annotated[Path, typer.Option(help="A folder in RootCauseBench's layout: cases/<name>/data/ and so on.")],
    as_json: Json = False,
) -> None:
    """Measure how often the commit that caused a recorded incident is found, and compare with published results."""
    from ..public_data.rootcause import format_rootcause_result, run_rootcause

    with exit_on_bad_data():
        result = run_rootcause(data)
    typer.echo(json.dumps(result.as_json(), indent=2) if as_json else format_rootcause_result(result))


def logs(
    data: Annotated[Path, typer.Option(help="A folder in Loghub's layout: <System>/<System>_2k.log_structured.csv.")],
    as_json: Json = False,
) -> None:
    """Measure how well labelled log lines are grouped by template, and compare with published parsers."""
    from ..public_data.logs import format_logs_result, run_logs

    with exit_on_bad_data():
        result = run_logs(data)
    typer.echo(json.dumps(result.as_json(), indent=2) if as_json else format_logs_result(result))


def forecast(
    data: Annotated[
        Path | None, typer.Option(help="A folder of series in NAB's layout. By default, simulated series are used.")
    ] = None,
    as_json: Json = False,
) -> None:
    """Evaluate forecasts of when a limit will be crossed, and compare with linear and last-value baselines."""
    from ..quality.forecast import format_forecast_result, run_forecast

    with exit_on_bad_data():
        result = run_forecast(data)
    typer.echo(json.dumps(result.as_json(), indent=2) if as_json else format_forecast_result(result))


def risks(
    seed: Annotated[int, typer.Option(min=0, help="The seed. The thresholds were chosen on even seeds.")] = 1,
    services: Annotated[int, typer.Option(min=1, help="How many healthy services to simulate.")] = 100,
    every_hours: Annotated[float, typer.Option(min=0.25, help="The hours between scans of a healthy service.")] = 0.25,
    as_json: Json = False,
) -> None:
    """Scan simulated services for two weeks, and count false risks and real risks that are reported in time."""
    from ..quality.risks import format_risk_scores, run_risks

    scores = run_risks(seed, services, every_hours)
    typer.echo(scores.model_dump_json(indent=2) if as_json else format_risk_scores(scores))
