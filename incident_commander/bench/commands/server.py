"""Defines the benchmark commands that measure a running server."""

import asyncio
import secrets
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Annotated

import typer

from ..figures import BenchmarkFigure
from ..options import Json, Previous, Runs, print_figures
from ..process_group import ProcessGroup

Server = Annotated[
    str | None,
    typer.Option(
        help="The URL of a running server with its alert secret, as in http://bench:SECRET@host:8000. By default, a "
        "temporary one is started."
    ),
]
PostgreSql = Annotated[
    bool, typer.Option("--postgresql", help="Start the servers with a temporary PostgreSQL instead of SQLite.")
]


def ingest(
    server: Server = None,
    postgresql: PostgreSql = False,
    workers: Annotated[int, typer.Option(min=1, max=8, help="How many workers share the load and PostgreSQL.")] = 1,
    previous: Previous = None,
    rounds: Annotated[int, typer.Option(min=1, help="How many turns each version gets, with --previous.")] = 5,
    as_json: Json = False,
) -> None:
    """Measure how fast the server accepts alerts from 1, 20 and 200 services, and during an alert storm.

    Debian's Alertmanager is measured too, if it is installed. The test alerts are stored on the server.

    With --previous, only the rates of single and batched alerts are measured, for both versions in turns.
    """
    from ..footprint.intake import compare_intake_rates
    from ..performance.alertmanager import open_alertmanager
    from ..performance.ingest import measure_ingestion
    from ..performance.storms import (
        HEADLINE_LOADS,
        measure_alert_storm,
        measure_alertmanager_rates,
        measure_ingestion_rate,
        measure_many_services,
    )

    if server is not None and postgresql:
        raise typer.BadParameter("a running server has its own database; leave out --server", param_hint="--postgresql")
    if workers > 1 and not postgresql:
        raise typer.BadParameter("several workers need PostgreSQL; add --postgresql", param_hint="--workers")
    if previous is not None:
        if server is not None or postgresql:
            raise typer.BadParameter("leave out --server and --postgresql", param_hint="--previous")
        print_figures(compare_intake_rates(previous, rounds), as_json)
        return

    def of_services(services: int, size: int) -> tuple[BenchmarkFigure, ...]:
        with open_alertmanager() as peer:
            rate = asyncio.run(measure_ingestion_rate([peer], services, size)) if peer else None
        with _running(server, workers, postgresql=postgresql) as (urls, _):
            return asyncio.run(measure_many_services(urls, services, rate, size))

    # It is stopped first: half a minute after its alerts it uses a whole core to group them.
    with open_alertmanager() as peer:
        theirs = asyncio.run(measure_alertmanager_rates(peer)) if peer else {}

    async def measure(urls: list[str], groups: list[ProcessGroup]) -> tuple[BenchmarkFigure, ...]:
        storm = await measure_alert_storm(urls, theirs, groups)
        # Last: the incidents that it opens are investigated again and again while their alerts fire.
        # With several workers, these alerts go to a follower.
        return (*await measure_ingestion(urls[-1], singles=200, incidents=20), *storm)

    with _require_program("PostgreSQL", "--postgresql"), _running(server, workers, postgresql=postgresql) as running:
        figures = asyncio.run(measure(*running))
    print_figures([*(each for load in HEADLINE_LOADS for each in of_services(*load)), *figures], as_json)


def paging(postgresql: PostgreSql = False, as_json: Json = False) -> None:
    """Measure the delay of critical pages under load, the database's growth, and the cost of a very large request."""
    from ..performance.paging import measure_paging

    with _require_program("PostgreSQL", "--postgresql"):
        print_figures(measure_paging(postgresql=postgresql), as_json)


def pauses(
    people: Annotated[int, typer.Option(min=4, max=10_000, help="How many people the routes have.")] = 1000,
    schedules: Annotated[int, typer.Option(min=1, max=5000, help="How many schedules the routes have.")] = 500,
    risks: Annotated[int, typer.Option(min=0, max=100_000, help="How many risks are stored.")] = 10_000,
    only: Annotated[
        list[str] | None,
        typer.Option(help="A part to run: risks, idle, on-call, editor or file. Can be repeated."),
    ] = None,
    as_json: Json = False,
) -> None:
    """Measure for how long each request delays paging, with many people, schedules and risks."""
    from ..pauses.large_team import LargeTeam
    from ..pauses.run import PARTS, measure_pauses

    if unknown := set(only or ()).difference(PARTS):
        raise typer.BadParameter(f"{', '.join(unknown)} is not one of {', '.join(PARTS)}", param_hint="--only")
    figures = []
    for each in measure_pauses(LargeTeam(people, schedules, risks), only or PARTS):
        figures.append(each)
        typer.echo(f"{each.name}: {each.measured:.0f} ms; {each.detail}", err=True)
    print_figures(figures, as_json)


def history(
    incidents: Annotated[int, typer.Option(min=400, max=200_000, help="How many incidents the year has.")] = 20_000,
    folder: Annotated[
        Path | None, typer.Option(file_okay=False, help="Keep the stores in this folder, and reuse those that it has.")
    ] = None,
    runs: Runs = 3,
    as_json: Json = False,
) -> None:
    """Measure how much a year of incidents slows down the start, /ops and alerts, and how retention delays paging."""
    from ..history.run import measure_history

    with _require_program("Prometheus"), tempfile.TemporaryDirectory(prefix="incident-commander-bench-") as temporary:
        print_figures(measure_history(incidents, folder or Path(temporary), runs), as_json)


def investigations(
    incidents: Annotated[int, typer.Option(min=8, max=5000, help="How many incidents to open for each worker.")] = 32,
    kill_leader: Annotated[bool, typer.Option("--kill-leader", help="Kill the leader instead of a follower.")] = False,
    as_json: Json = False,
) -> None:
    """Measure the investigations a minute of one and of three workers on PostgreSQL, and kill one of the three."""
    from ..performance.investigations import measure_investigations

    with _require_program("A program"):
        print_figures(measure_investigations(incidents, kill_leader=kill_leader), as_json)


def connections(
    incidents: Annotated[int, typer.Option(min=3, max=5000, help="How many incidents to open.")] = 48,
    previous: Annotated[Path | None, typer.Option(help="A checkout of another version to measure.")] = None,
    as_json: Json = False,
) -> None:
    """Count the PostgreSQL connections of three workers, under load and when they are idle."""
    from ..performance.connections import measure_connections

    with _require_program("A program"):
        print_figures(measure_connections(incidents, previous), as_json)


def doors(server: Server = None, as_json: Json = False) -> None:
    """Measure how fast each alert endpoint stores and answers an alert. The test alerts are stored on the server."""
    from ..performance.endpoints import measure_endpoints

    with _running(server) as ((url,), _):
        figures = asyncio.run(measure_endpoints(url, alerts=100))
    print_figures(figures, as_json)


def start(runs: Runs = 5, as_json: Json = False) -> None:
    """Measure how long scripts/up takes to serve the pages on the first and second start in a fresh clone."""
    from ..performance.start import measure_start_times

    print_figures(measure_start_times(runs), as_json)


def footprint(
    previous: Previous = None,
    starts: Annotated[int, typer.Option(min=1, help="How many times to start and measure each version.")] = 3,
    settle: Annotated[int, typer.Option(min=0, help="How many seconds pass before the idle period begins.")] = 60,
    idle: Annotated[int, typer.Option(min=1, help="How many seconds the idle period lasts.")] = 120,
    as_json: Json = False,
) -> None:
    """Measure the time to a usable /ops, an idle server's memory and CPU, and the first page after the idle period."""
    from ..footprint.idle import measure_footprint

    print_figures(measure_footprint(previous, starts=starts, settle_seconds=settle, idle_seconds=idle), as_json)


def memory(
    incidents: Annotated[int, typer.Option(min=40, max=100_000, help="How many incidents to open and resolve.")] = 2000,
    previous: Previous = None,
    as_json: Json = False,
) -> None:
    """Measure whether a server's memory levels off while incidents are opened, paged, diagnosed and resolved."""
    from ..footprint.incidents import measure_memory_growth

    figures = measure_memory_growth(incidents)
    if previous is not None:
        figures += measure_memory_growth(incidents, previous)
    print_figures(figures, as_json)


def viewers(
    viewers: Annotated[int, typer.Option(min=1, max=10_000, help="How many dashboards are open.")] = 1000,
    incidents: Annotated[int, typer.Option(min=100, max=200_000, help="How many incidents are stored.")] = 10_000,
    as_json: Json = False,
) -> None:
    """Measure how fast Operations and Insights load, respond and update with many incidents and viewers."""
    from ..performance.browser_tab import measure_page_opening
    from ..performance.served import open_temporary_server
    from ..performance.viewers import measure_first_insights, measure_viewer_latency, store_incidents

    token = secrets.token_hex(24)
    with open_temporary_server(
        lambda data_dir: asyncio.run(store_incidents(incidents, data_dir)), settings={"IC_OPERATOR_TOKEN": token}
    ) as product:
        figures = [
            asyncio.run(measure_first_insights(product.url, token)),
            measure_page_opening("Insights usable", f"{product.url}/ops/insights", ["#noisy-alerts tbody tr"], 1),
            *asyncio.run(measure_viewer_latency(product.url, viewers)),
            measure_page_opening("/ops usable", f"{product.url}/ops", ["#incidents li"], 1),
        ]
    print_figures(figures, as_json)


def investigate(
    series: Annotated[int, typer.Option(min=100, max=200_000, help="How many series Prometheus has.")] = 50_000,
    lines: Annotated[int, typer.Option(min=10_000, max=5_000_000, help="How many lines the logs have.")] = 1_000_000,
    as_json: Json = False,
) -> None:
    """Measure how fast the Investigate tab opens with large volumes of telemetry, and whether pages are delayed."""
    from ..performance.investigate import measure_investigate_tab

    with _require_program("Prometheus"):
        print_figures(measure_investigate_tab(series, lines), as_json)


def storage(
    previous: Previous = None,
    incidents: Annotated[int, typer.Option(min=1, max=100, help="How many incidents to run in each version.")] = 8,
    as_json: Json = False,
) -> None:
    """Measure how much of the database a resolved incident with the telemetry of 25 services occupies."""
    from ..footprint.storage import measure_storage

    with _require_program("Prometheus"):
        print_figures(measure_storage(previous, incidents), as_json)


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
    from ..chaos.faults import FAULTS
    from ..chaos.trial import ChaosReport, format_chaos_report, run_chaos_trial

    if unknown := set(only or ()) - FAULTS.keys():
        raise typer.BadParameter(f"{', '.join(unknown)} is not one of {', '.join(FAULTS)}", param_hint="--only")
    results = tuple(run_chaos_trial(name, short=short, previous=previous) for name in only or FAULTS)
    report = ChaosReport(passed=all(each.passed for each in results), faults=results)
    typer.echo(report.model_dump_json(indent=2) if as_json else format_chaos_report(report))
    raise typer.Exit(0 if report.passed else 1)


def speed(runs: Runs = 5, as_json: Json = False) -> None:
    """Measure memory use, event loop lag, and the speed of alert intake, pages, plans and scenarios."""
    from ..performance.served import open_temporary_server
    from ..performance.speed import measure_demo_runs, measure_idle_memory, measure_server_speed

    with open_temporary_server() as product:
        figures = [measure_idle_memory(product), *asyncio.run(measure_server_speed(product, runs))]
    figures += asyncio.run(measure_demo_runs(runs))
    print_figures(figures, as_json)


@contextmanager
def _running(
    server: str | None, workers: int = 1, *, postgresql: bool = False
) -> Iterator[tuple[list[str], list[ProcessGroup]]]:
    """Yield the URLs and processes of the workers to measure. If no server is given, start temporary ones."""
    if server is not None:
        yield [server.rstrip("/")], []
        return
    from ..performance.served import open_temporary_workers

    with open_temporary_workers(workers, postgresql=postgresql) as products:
        yield [each.url for each in products], [each.group for each in products]


@contextmanager
def _require_program(name: str, option: str | None = None) -> Iterator[None]:
    """Report a program that is not installed as a usage error, of `option` if only that option needs it."""
    from ..chaos.servers import NotInstalled

    try:
        yield
    except NotInstalled as error:
        raise typer.BadParameter(f"{name} was not found; {error}", param_hint=option) from error
