"""Defines the `incident-commander bench ...` commands."""

import asyncio
import itertools
import json
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Annotated

import typer

from ..domain.telemetry import Signal
from .causes.command import causes
from .figures import Figure, figures_table
from .options import FirstSeed, Json, bad_data_told
from .process_group import ProcessGroup

app = typer.Typer(no_args_is_help=True, help="Run a benchmark: each prints a table, or one JSON object with --json.")

Server = Annotated[
    str | None, typer.Option(help="The URL of a running server. By default, a temporary one is started.")
]
PostgreSql = Annotated[
    bool, typer.Option("--postgresql", help="Start the servers with a temporary PostgreSQL instead of SQLite.")
]
Seeds = Annotated[int, typer.Option(min=1, help="How many seeds to run for each scenario.")]
Without = Annotated[
    list[str] | None, typer.Option(help="Hide one kind of telemetry, such as logs, from the agents. Can be repeated.")
]
Runs = Annotated[int, typer.Option(min=1, help="How many times to repeat each measurement that has a limit.")]


# The runners are imported by the command that needs them: they load the whole application.


@app.command()
def scenarios(
    seeds: Seeds = 20,
    first_seed: FirstSeed = 1,
    without: Without = None,
    as_json: Json = False,
    save: Annotated[bool, typer.Option("--save", help="Save the results as those that the Demo page shows.")] = False,
) -> None:
    """Run the scenarios with many seeds, and compare the accuracy of causes and plans with two baselines."""
    from ..actions.catalogue import load_catalogue
    from ..replay.case_results import RESULTS_FILE
    from .practice import WatchedRun, practising, watch
    from .scenarios import case_results, score, scores_table

    kept = _signals(without or [])
    if save and kept:
        raise typer.BadParameter("--save needs all telemetry, so leave out --without", param_hint="--save")

    async def run() -> list[WatchedRun]:
        watched = []
        async with practising(without=kept) as commander:
            names, tried = commander.operations.scenario_names(), range(first_seed, first_seed + seeds)
            async for each in watch(commander, names, tried):
                watched.append(each)
                report = each.report
                typer.echo(f"{report.scenario} seed {report.seed}: {report.status}, {each.seconds:.2f} s", err=True)
        return watched

    runs = asyncio.run(run())
    scores = score(runs, load_catalogue(), seeds, first_seed, kept)
    typer.echo(scores.model_dump_json(indent=2) if as_json else scores_table(scores))
    if save:
        results = case_results(runs, seeds, first_seed)
        try:
            RESULTS_FILE.write_text(results.model_dump_json(indent=2) + "\n", encoding="utf-8")
        except OSError as error:
            typer.echo(f"{RESULTS_FILE} cannot be written: {error.strerror}; give this user access to it", err=True)
            raise typer.Exit(1) from error
        typer.echo(f"saved {len(runs)} cases in {RESULTS_FILE}", err=True)


@app.command()
def month(
    seed: Annotated[int, typer.Option(min=0, help="The random seed, which decides the month's incidents.")] = 1,
    days: Annotated[int, typer.Option(min=1, max=366, help="The length of the month, in days.")] = 30,
    services: Annotated[int, typer.Option(help="The number of simulated services, from 16 to 100.")] = 50,
    as_json: Json = False,
) -> None:
    """Simulate a month of incidents three times: with Incident Commander, with an engineer, and with no response."""
    from ..sandbox.topology import load_company
    from .month.brands import with_services
    from .month.problems import Problem, draw_month, run_month
    from .month.scores import score
    from .month.tables import month_tables

    try:
        company = with_services(load_company(), services)
    except ValueError as error:
        raise typer.BadParameter(str(error), param_hint="--services") from error
    drawn = draw_month(seed, days, services)
    numbers = itertools.count(1)

    def progress(problem: Problem) -> None:
        action = f"{problem.action.name} {problem.action.target}" if problem.action else "no action"
        typer.echo(f"{next(numbers)} of {len(drawn)}: {problem.scenario} seed {problem.seed}: {action}", err=True)

    problems, probes = asyncio.run(run_month(company, drawn, progress))
    scores = score(problems, probes, seed=seed, days=days, services=services, demand_rps=company.company.demand_rps)
    typer.echo(scores.model_dump_json(indent=2) if as_json else month_tables(scores))


app.command()(causes)


@app.command()
def diagnoses(seeds: Seeds = 20, first_seed: FirstSeed = 1, without: Without = None, as_json: Json = False) -> None:
    """Measure how often the diagnosis is right when the first alert fires. This is much faster than `scenarios`."""
    from .diagnoses import Diagnosed, diagnose_worlds, diagnoses_table, summarise

    kept = _signals(without or [])
    runs: list[Diagnosed] = []
    for each in diagnose_worlds(range(first_seed, first_seed + seeds), kept):
        runs.append(each)
        typer.echo(f"{each.scenario} seed {each.seed}: {each.verdict}, {each.seconds:.2f} s", err=True)
    scores = summarise(runs, seeds, first_seed, kept)
    typer.echo(scores.model_dump_json(indent=2) if as_json else diagnoses_table(scores))


@app.command()
def consensus(
    seed: Annotated[int, typer.Option(min=0, help="The first seed. Further seeds count up from it.")] = 1,
    as_json: Json = False,
) -> None:
    """Measure how often the vote picks a correct fix, a harmful fix or no fix when up to two agents fail."""
    from .consensus import consensus_table, score, try_incidents

    trials = []
    for each in try_incidents(seed):
        if each is not None:
            trials.append(each)
            undecided = sum(not vote.decided for vote in each.votes)
            typer.echo(f"{each.scenario} seed {each.seed}: {undecided} of {len(each.votes)} undecided", err=True)
    scores = score(trials)
    typer.echo(scores.model_dump_json(indent=2) if as_json else consensus_table(scores))


@app.command()
def learning(
    seeds: Annotated[
        int, typer.Option(min=2, help="How many seeds to run for each scenario. Only the later half is scored.")
    ] = 40,
    first_seed: FirstSeed = 1,
    without: Without = None,
    data: Annotated[
        list[Path] | None, typer.Option(help="Measure local weights on these labelled sets instead. Can be repeated.")
    ] = None,
    as_json: Json = False,
) -> None:
    """Measure whether the memory of past incidents makes diagnoses more accurate and faster.

    With --data, compare diagnoses with and without learned weights. Each seed selects different training incidents.
    """
    from .causes.sets import find_sets
    from .learning import ArmResult, learning_table, meet_incidents, score
    from .local_learning import PRACTICE_SEEDS, gather_examples, local_learning_table, measure

    if data:
        if without:
            raise typer.BadParameter("--without cannot be combined with --data", param_hint="--without")
        with bad_data_told():
            result = measure(gather_examples(find_sets(data, PRACTICE_SEEDS)), range(first_seed, first_seed + seeds))
        typer.echo(result.model_dump_json(indent=2) if as_json else local_learning_table(result))
        return
    kept = _signals(without or [])
    met: list[ArmResult] = []
    for each in meet_incidents(range(first_seed, first_seed + seeds), kept):
        met.append(each)
        if each.arm == "told":
            typer.echo(f"{each.scenario} seed {each.seed}: {each.verdict}", err=True)
    scores = score(met, seeds, first_seed, kept)
    typer.echo(scores.model_dump_json(indent=2) if as_json else learning_table(scores))


@app.command()
def ingest(
    server: Server = None,
    postgresql: PostgreSql = False,
    as_json: Json = False,
) -> None:
    """Measure how fast the server accepts alerts from 1, 20 and 200 services, and during an alert storm.

    Debian's Alertmanager is measured too, if it is installed. The test alerts are stored on the server.
    """
    from .alertmanager import alertmanager
    from .chaos.servers import NotInstalled
    from .ingest import ingest_figures
    from .storms import HEADLINE_LOADS, peer_rates, rate_of_services, services_figures, storm_figures

    if server is not None and postgresql:
        raise typer.BadParameter("a running server has its own database; leave out --server", param_hint="--postgresql")

    def of_services(services: int, size: int) -> tuple[Figure, ...]:
        with alertmanager() as peer:
            rate = asyncio.run(rate_of_services(peer, services, size)) if peer else None
        with _running(server, postgresql=postgresql) as (url, _):
            return asyncio.run(services_figures(url, services, rate, size))

    # It is stopped first: half a minute after its alerts it uses a whole core to group them.
    with alertmanager() as peer:
        theirs = asyncio.run(peer_rates(peer)) if peer else {}

    async def measure(url: str, group: ProcessGroup | None) -> tuple[Figure, ...]:
        storm = await storm_figures(url, theirs, group)
        # Last: the incidents that it opens are investigated again and again while their alerts fire.
        return (*await ingest_figures(url, singles=200, incidents=20), *storm)

    try:
        with _running(server, postgresql=postgresql) as (url, group):
            figures = asyncio.run(measure(url, group))
    except NotInstalled as error:
        raise typer.BadParameter(f"PostgreSQL was not found; {error}", param_hint="--postgresql") from error
    _print([*(each for load in HEADLINE_LOADS for each in of_services(*load)), *figures], as_json)


@app.command()
def paging(postgresql: PostgreSql = False, as_json: Json = False) -> None:
    """Measure the delay of critical pages under load, the database's growth, and the cost of a very large request."""
    from .chaos.servers import NotInstalled
    from .paging import paging_figures

    try:
        _print(paging_figures(postgresql=postgresql), as_json)
    except NotInstalled as error:
        raise typer.BadParameter(f"PostgreSQL was not found; {error}", param_hint="--postgresql") from error


@app.command()
def investigations(
    incidents: Annotated[int, typer.Option(min=8, max=5000, help="How many incidents to open for each worker.")] = 32,
    kill_leader: Annotated[bool, typer.Option("--kill-leader", help="Kill the leader instead of a follower.")] = False,
    as_json: Json = False,
) -> None:
    """Measure the investigations a minute of one and of three workers on PostgreSQL, and kill one of the three."""
    from .chaos.servers import NotInstalled
    from .investigations import investigation_figures

    try:
        _print(investigation_figures(incidents, kill_leader=kill_leader), as_json)
    except NotInstalled as error:
        raise typer.BadParameter(f"A program was not found; {error}") from error


@app.command()
def doors(server: Server = None, as_json: Json = False) -> None:
    """Measure how fast each alert endpoint stores and answers an alert. The test alerts are stored on the server."""
    from .endpoints import endpoint_figures

    with _running(server) as (url, _):
        figures = asyncio.run(endpoint_figures(url, alerts=100))
    _print(figures, as_json)


@app.command()
def aws(runs: Runs = 20, as_json: Json = False) -> None:
    """Time 50 concurrent AWS calls to a local test server that responds to each call after 100 ms."""
    from .aws import aws_figures

    _print(aws_figures(runs), as_json)


@app.command()
def sources(as_json: Json = False) -> None:
    """Time a risk scan of 1,000 services, the parsing of very long log lines, and the reaction to a busy Loki."""
    from .sources import source_figures

    _print(source_figures(), as_json)


@app.command()
def start(runs: Runs = 5, as_json: Json = False) -> None:
    """Measure how long scripts/up takes to serve the pages on the first and second start in a fresh clone."""
    from .start import start_figures

    _print(start_figures(runs), as_json)


@app.command()
def nab(
    data: Annotated[Path, typer.Option(help="A folder in NAB's layout: data/*/*.csv with labels/ and config/.")],
    fit: Annotated[Path | None, typer.Option(help="Fit the thresholds on this data and write them here.")] = None,
    threshold: Annotated[Path | None, typer.Option(help="Use the thresholds that --fit wrote here.")] = None,
    as_json: Json = False,
) -> None:
    """Score the anomaly detector on the Numenta Anomaly Benchmark, and compare with published results."""
    from .public_data.nab import nab_table, read_thresholds, run_nab, write_thresholds

    if fit is not None and threshold is not None:
        raise typer.BadParameter("--fit finds thresholds and --threshold uses known ones; give one of them")
    with bad_data_told():
        result = run_nab(data, None if threshold is None else read_thresholds(threshold))
        if fit is not None:
            write_thresholds(fit, result.thresholds)
    typer.echo(json.dumps(result.model_dump(), indent=2) if as_json else nab_table(result))


@app.command()
def petshop(
    data: Annotated[Path, typer.Option(help="A folder in PetShop's layout: dataset/<traffic>/graph.csv and so on.")],
    as_json: Json = False,
) -> None:
    """Measure how often the faulty service is found in the PetShop data set, and compare with published results."""
    from .public_data.petshop import petshop_table, run_petshop

    with bad_data_told():
        result = run_petshop(data)
    typer.echo(json.dumps(result.as_json(), indent=2) if as_json else petshop_table(result))


@app.command()
def rootcause(
    data: Annotated[Path, typer.Option(help="A folder in RootCauseBench's layout: cases/<name>/data/ and so on.")],
    as_json: Json = False,
) -> None:
    """Measure how often the commit that caused a recorded incident is found, and compare with published results."""
    from .public_data.rootcause import rootcause_table, run_rootcause

    with bad_data_told():
        result = run_rootcause(data)
    typer.echo(json.dumps(result.as_json(), indent=2) if as_json else rootcause_table(result))


@app.command()
def logs(
    data: Annotated[Path, typer.Option(help="A folder in Loghub's layout: <System>/<System>_2k.log_structured.csv.")],
    as_json: Json = False,
) -> None:
    """Measure how well labelled log lines are grouped by template, and compare with published parsers."""
    from .public_data.logs import logs_table, run_logs

    with bad_data_told():
        result = run_logs(data)
    typer.echo(json.dumps(result.as_json(), indent=2) if as_json else logs_table(result))


@app.command()
def forecast(
    data: Annotated[
        Path | None, typer.Option(help="A folder of series in NAB's layout. By default, simulated series are used.")
    ] = None,
    as_json: Json = False,
) -> None:
    """Evaluate forecasts of when a limit will be crossed, and compare with linear and last-value baselines."""
    from .forecast import forecast_table, run_forecast

    with bad_data_told():
        result = run_forecast(data)
    typer.echo(json.dumps(result.as_json(), indent=2) if as_json else forecast_table(result))


@app.command()
def risks(
    seed: Annotated[int, typer.Option(min=0, help="The seed. The thresholds were chosen on even seeds.")] = 1,
    services: Annotated[int, typer.Option(min=1, help="How many healthy services to simulate.")] = 100,
    every_hours: Annotated[int, typer.Option(min=1, help="The hours between two scans of a healthy service.")] = 3,
    as_json: Json = False,
) -> None:
    """Scan simulated services for two weeks, and count false risks and real risks that are reported in time."""
    from .risks import risks_table, run_risks

    scores = run_risks(seed, services, every_hours)
    typer.echo(scores.model_dump_json(indent=2) if as_json else risks_table(scores))


@app.command()
def robustness(
    data: Annotated[Path | None, typer.Option(help="A folder of recorded incidents, instead of practice ones.")] = None,
    seeds: Annotated[int, typer.Option(min=1, help="How many seeds to run for each practice scenario.")] = 5,
    first_seed: Annotated[int, typer.Option(min=1, help="The first seed. Further seeds count up from it.")] = 701,
    as_json: Json = False,
) -> None:
    """Measure how stable diagnoses are when telemetry is missing or its names, units, sampling or order change."""
    from . import robustness as bench

    tried = range(first_seed, first_seed + seeds)
    with bad_data_told():
        scores = bench.robustness(bench.recorded_questions(data) if data else bench.practice_questions(tried))
    typer.echo(scores.model_dump_json(indent=2) if as_json else bench.robustness_table(scores))


@app.command()
def calibration(
    data: Annotated[Path | None, typer.Option(help="Also report on this data set, or folder of data sets.")] = None,
    seeds: Annotated[int, typer.Option(min=2, help="How many seeds to run for each practice scenario.")] = 20,
    first_seed: Annotated[int, typer.Option(min=1, help="The first seed. Further seeds count up from it.")] = 301,
    write: Annotated[
        bool, typer.Option("--write", help="Save the result as the report that the Transparency page shows.")
    ] = False,
    as_json: Json = False,
) -> None:
    """Measure how well the stated probabilities match the outcomes, on seeds that were not used for tuning."""
    from ..analysis.learning.calibration_report import COMMAND, REPORT
    from . import calibration as bench
    from .diagnoses import diagnose_worlds

    tried = range(first_seed, first_seed + seeds)
    with bad_data_told():
        halves = bench.data_halves(data) if data is not None else []
        runs = list(diagnose_worlds(tried))
        halves = [*bench.practice_halves(runs, tried), bench.forecast_halves(), *halves]
    command = f"{COMMAND} --seeds {seeds} --first-seed {first_seed}" + ("" if data is None else " --data DIR")
    report = bench.report_of(halves, datetime.now(UTC).replace(microsecond=0), command)
    report = report.updated({"sample": bench.sample_of(runs, first_seed)})
    if write:
        REPORT.write_text(report.model_dump_json(indent=1) + "\n", "utf-8")
    typer.echo(report.model_dump_json(indent=2) if as_json else bench.calibration_table(report))


@app.command()
def viewers(
    viewers: Annotated[int, typer.Option(min=1, max=10_000, help="How many dashboards are open.")] = 1000,
    incidents: Annotated[int, typer.Option(min=100, max=200_000, help="How many incidents are stored.")] = 10_000,
    as_json: Json = False,
) -> None:
    """Measure how fast the Operations page loads, responds and updates with many incidents and viewers."""
    from .served import served
    from .viewers import opening_figure, store_incidents, viewer_figures

    with served(lambda data_dir: store_incidents(incidents, data_dir)) as product:
        figures = [*asyncio.run(viewer_figures(product.url, viewers)), opening_figure(product.url)]
    _print(figures, as_json)


@app.command()
def chaos(
    only: Annotated[list[str] | None, typer.Option(help="Inject only this fault. Can be repeated.")] = None,
    short: Annotated[
        bool, typer.Option("--short", help="Run shorter tests that serve no web pages and run no action.")
    ] = False,
    previous: Annotated[
        Path | None, typer.Option(exists=True, file_okay=False, help="A checkout of the version to upgrade from.")
    ] = None,
    as_json: Json = False,
) -> None:
    """Inject faults into temporary installations. Exits with 1 if work is lost or repeated, or a test is skipped."""
    from .chaos.faults import FAULTS
    from .chaos.trial import Report, report_table, trial

    if unknown := set(only or ()) - FAULTS.keys():
        raise typer.BadParameter(f"{', '.join(unknown)} is not one of {', '.join(FAULTS)}", param_hint="--only")
    results = tuple(trial(name, short=short, previous=previous) for name in only or FAULTS)
    report = Report(passed=all(each.passed for each in results), faults=results)
    typer.echo(report.model_dump_json(indent=2) if as_json else report_table(report))
    raise typer.Exit(0 if report.passed else 1)


@app.command()
def speed(runs: Runs = 5, as_json: Json = False) -> None:
    """Measure memory use, event loop lag, and the speed of alert intake, pages, plans and scenarios."""
    from .served import served
    from .speed import idle_memory, practice_figures, served_figures

    with served() as product:
        figures = [idle_memory(product), *asyncio.run(served_figures(product, runs))]
    figures += asyncio.run(practice_figures(runs))
    _print(figures, as_json)


@app.command()
def diagnose(
    services: Annotated[
        list[int] | None, typer.Option(min=4, max=5000, help="How many services to simulate. Can be repeated.")
    ] = None,
    pods: Annotated[
        list[int] | None, typer.Option(min=20, max=50_000, help="How many pods the cluster has. Can be repeated.")
    ] = None,
    as_json: Json = False,
) -> None:
    """Measure the time and memory that `diagnose` needs for many services, and for a large cluster."""
    from .diagnose import LARGE, PODS, SMALL, diagnose_figures, run_cluster, run_diagnose

    if not services and not pods:
        services, pods = [SMALL, LARGE], [PODS]
    runs = [*map(run_diagnose, services or ()), *map(run_cluster, pods or ())]
    figures = diagnose_figures(runs)
    if as_json:
        named = {"runs": [run.model_dump() for run in runs], "figures": [each.model_dump() for each in figures]}
        typer.echo(json.dumps(named, indent=2))
    else:
        typer.echo(figures_table(figures))


def _signals(names: Sequence[str]) -> tuple[Signal, ...]:
    known: tuple[Signal, ...] = ("metrics", "logs", "traces", "changes", "topology", "impact")
    for name in names:
        if name not in known:
            raise typer.BadParameter(f"{name!r} is not a signal that can be hidden; these are: {', '.join(known)}")
    return tuple(signal for signal in known if signal in names)


@contextmanager
def _running(server: str | None, *, postgresql: bool = False) -> Iterator[tuple[str, ProcessGroup | None]]:
    """Yield the URL and processes of the server to measure. If no server is given, start a temporary one."""
    if server is not None:
        yield server.rstrip("/"), None
        return
    from .served import served

    with served(postgresql=postgresql) as product:
        yield product.url, product.group


def _print(figures: Sequence[Figure], as_json: bool) -> None:
    if as_json:
        typer.echo(json.dumps({"figures": [each.model_dump(mode="json") for each in figures]}, indent=2))
    else:
        typer.echo(figures_table(figures))
