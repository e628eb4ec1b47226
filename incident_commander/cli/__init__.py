"""Implements the `incident-commander` command line."""

import atexit
import gc
import os
import sys
from collections.abc import Iterable

import typer

COMMANDS = (
    "up",
    "init",
    "worker",
    "secret-key",
    "operator-token",
    "kill-switch",
    "people",
    "alerts",
    "notify",
    "trust",
    "backtest",
    "shadow",
    "memory",
    "learning",
    "knowledge",
    "setup",
    "deploy",
    "migrate",
    "backup",
    "restore",
    "build-pages",
    "settings",
    "doctor",
    "diagnose",
    "risks",
    "incident",
    "mcp",
    "record-scenarios",
    "scenario",
    "report",
    "demo",
    "ledger",
    "certificate",
    "bench",
)


def main() -> None:
    """Run the `incident-commander` command."""
    # Imports and telemetry create many objects that stay; by default the collector would scan them again and again.
    gc.set_threshold(100_000)
    atexit.register(gc.freeze)
    # Matrices here are small, and idle threads of BLAS would spin in every process.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    asked = sys.argv[1] if len(sys.argv) > 1 else ""
    try:
        command_line([asked] if asked in COMMANDS else COMMANDS)()
    except SystemExit:
        raise
    except tuple(_mistakes()) as error:
        told = next(told for kind, told in _mistakes().items() if isinstance(error, kind))
        typer.echo(f"{told}{error}", err=True)
        raise SystemExit(2) from error


def command_line(commands: Iterable[str] = COMMANDS) -> typer.Typer:
    """Build the Typer application. Only the given commands are imported, because the server's libraries load slowly."""
    app = typer.Typer(
        name="incident-commander",
        help="Incident Commander groups your alerts into incidents, finds their causes and runs the fixes you allow.",
        no_args_is_help=True,
        pretty_exceptions_enable=False,
        rich_markup_mode=None,
    )
    # Without a callback, typer drops the name of a single command.
    app.callback()(lambda: None)
    for command in commands:
        _add(app, command)
    return app


def _add(app: typer.Typer, command: str) -> None:
    match command:
        case "up":
            from .up import up

            app.command(command)(up)
        case "init":
            from .init import init

            app.command(command)(init)
        case "worker":
            from .worker import worker

            app.command(command)(worker)
        case "secret-key":
            from .secret_key import secret_key

            app.command(command)(secret_key)
        case "operator-token":
            from .operator_token import operator_token

            app.command(command)(operator_token)
        case "kill-switch":
            from .kill_switch import kill_switch

            app.command(command)(kill_switch)
        case "people":
            from . import people

            app.add_typer(people.app, name=command, help="Manage accounts, invitations and roles.")
        case "alerts":
            from . import alerts

            app.add_typer(alerts.app, name=command, help="See how an alert would be read, and check sender files.")
        case "notify":
            from . import notify

            app.add_typer(notify.app, name=command, help="Send a test page, or explain who would be paged.")
        case "trust":
            from . import trust

            app.add_typer(trust.app, name=command, help="Show and set how much autonomy each action has.")
        case "backtest":
            from . import backtest

            app.add_typer(backtest.app, name=command, help="Replay past alerts to see what the agents would have done.")
        case "shadow":
            from .backtest.shadow import shadow

            app.command(command)(shadow)
        case "memory":
            from . import memory

            app.add_typer(memory.app, name=command, help="Show and correct the memory of past incidents.")
        case "learning":
            from . import learning

            app.add_typer(learning.app, name=command, help="Confirm or correct causes, and see the learned weights.")
        case "knowledge":
            from . import knowledge

            app.add_typer(knowledge.app, name=command, help="Export ended incidents as articles for a knowledge base.")
        case "setup":
            from . import setup

            app.add_typer(setup.app, name=command, help="Create AI resources, a dashboard and alarms in AWS.")
        case "deploy":
            from .deploy import deploy

            app.command(command)(deploy)
        case "migrate":
            from .up import migrate_command

            app.command(command)(migrate_command)
        case "backup" | "restore":
            from .backup import backup, restore

            app.command(command)(backup if command == "backup" else restore)
        case "build-pages":
            from .up import build_pages

            app.command(command)(build_pages)
        case "settings":
            from .settings import settings

            app.command(command)(settings)
        case "doctor":
            from .doctor import doctor

            app.command(command)(doctor)
        case "diagnose":
            from .diagnose import diagnose

            app.command(command)(diagnose)
        case "risks":
            from .risks import risks

            app.command(command)(risks)
        case "incident":
            from . import incident

            app.add_typer(incident.app, name=command, help="Export a real incident as a case folder.")
        case "mcp":
            from .mcp import mcp

            app.command(command)(mcp)
        case "record-scenarios":
            from .recordings import record_scenarios

            app.command(command)(record_scenarios)
        case "scenario":
            from . import scenario

            app.add_typer(scenario.app, name=command, help="Run, record and replay incidents in a simulated company.")
        case "report":
            from . import reports

            app.add_typer(reports.app, name=command, help="Write postmortems, executive reports and the status page.")
        case "demo":
            from .reports import demo

            app.add_typer(demo.app, name=command, help="Export a run of the Demo page as slides and a video.")
        case "ledger":
            from . import ledger

            app.add_typer(ledger.app, name=command, help="Verify and archive the ledger of events.")
        case "certificate":
            from . import certificate

            app.add_typer(
                certificate.app, name=command, help="Export the signed votes for a fix, and verify them offline."
            )
        case "bench":
            from .. import bench

            app.add_typer(bench.app, name=command, help="Measure accuracy and speed.")


def _mistakes() -> dict[type[Exception], str]:
    """Map each type of user error to the prefix of its message.

    The imports are slow, so call this only after an error.
    """
    from ..access import ExposedBind, TokenUnusable, WeakToken
    from ..actions.aws import ResourcesError
    from ..actions.policy_file import PolicyError
    from ..domain.settings import BadSettings
    from ..ingest.queue_messages import BadQueue
    from ..ingest.webhooks.sender_file import SenderFileError
    from ..kube.clusters_file import ClustersError
    from ..paging.channels import BadChannel, BadSlack
    from ..paging.routes.routing_file import RoutingError
    from ..reasoning.models import ModelsError
    from ..store import DatabaseUnusable, LedgerKeyUnusable, UnsupportedDatabase
    from ..telemetry.source import SourceMisconfigured
    from ..ui.hosting.cache import BuildFailed
    from .permissions import NoAccount

    return {
        BadSettings: "the settings cannot be used: ",
        UnsupportedDatabase: "IC_DATABASE_URL or IC_WORKFLOW_DATABASE_URL cannot be used: ",
        BadQueue: "",
        SenderFileError: "",
        BuildFailed: "",
        BadSlack: "",
        BadChannel: "",
        RoutingError: "",
        SourceMisconfigured: "",
        DatabaseUnusable: "",
        LedgerKeyUnusable: "",
        PolicyError: "",
        ResourcesError: "",
        ClustersError: "",
        ModelsError: "",
        NoAccount: "",
        ExposedBind: "",
        TokenUnusable: "the operator token cannot be used: ",
        WeakToken: "",
    }
