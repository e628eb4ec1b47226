"""Registers the `incident-commander bench ...` commands.

Each command imports its benchmark only when it runs, because the benchmarks load the whole application.
"""

import typer

from ..causes.command import causes
from . import analysis, server, simulated, timings

app = typer.Typer(no_args_is_help=True, help="Run a benchmark: each prints a table, or one JSON object with --json.")

_IN_HELP_ORDER = (
    simulated.scenarios,
    simulated.month,
    causes,
    simulated.diagnoses,
    simulated.consensus,
    simulated.learning,
    server.ingest,
    server.paging,
    server.pauses,
    server.history,
    server.investigations,
    server.connections,
    server.doors,
    timings.aws,
    timings.sources,
    server.start,
    server.footprint,
    server.memory,
    analysis.nab,
    analysis.petshop,
    analysis.rootcause,
    analysis.logs,
    analysis.forecast,
    analysis.risks,
    simulated.robustness,
    simulated.calibration,
    server.viewers,
    server.investigate,
    server.storage,
    server.chaos,
    server.speed,
    timings.diagnose,
    timings.probe,
)
for command in _IN_HELP_ORDER:
    app.command()(command)
