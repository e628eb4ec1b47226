"""Implements the `incident-commander` command line."""

import atexit
import contextlib
import gc
import io
import os
import sys
from collections.abc import Iterable, Iterator
from importlib import import_module
from pathlib import Path
from typing import Annotated

import typer

_COMMANDS = {
    "up": (".up:up", "Start the server, which runs until you press Ctrl-C."),
    "init": (".init:init", "Connect Prometheus, a model and notifications, and write starter files."),
    "config": (".operations.config:app", "Export the whole configuration as one file, or apply such a file."),
    "worker": (".worker:worker", "Accept alerts, serve the API and respond to incidents, without the web interface."),
    "secret-key": (".secret_key:secret_key", "Print a value for IC_SECRET_KEY."),
    "operator-token": (
        ".operator_token:operator_token",
        "Show whether an operator token exists, or create a new one with --new.",
    ),
    "sign-in": (".sign_in:sign_in", "Print a link that signs you in as an admin."),
    "kill-switch": (".operations.kill_switch:kill_switch", "Show the kill switch, or turn it on or off."),
    "people": (".people:app", "Manage accounts, invitations and roles."),
    "alerts": (
        ".operations.alerts:app",
        "Print the alert secret, or see how an alert would be read.",
    ),
    "notify": (".operations.notify:app", "Send a test page, explain who is paged, or import on-call."),
    "trust": (".operations.trust:app", "Show and set how much autonomy each action has."),
    "hosts": ("incident_commander.platforms.hosts.commands:app", "Print what installs the host probe on Linux hosts."),
    "backtest": (".backtest:app", "Replay past alerts to see what the agents would have done."),
    "shadow": (
        ".backtest.shadow:shadow",
        "Print what the agents would have done in real incidents if their trust level had allowed them to act.",
    ),
    "memory": (".operations.memory:app", "Show and correct the memory of past incidents."),
    "learning": (".operations.learning:app", "Confirm or correct causes, and see the learned weights."),
    "knowledge": (".operations.knowledge:app", "Export ended incidents as articles for a knowledge base."),
    "setup": (".setup:app", "Create AI resources, a dashboard and alarms in AWS."),
    "deploy": (".deploy:deploy", "Apply the AWS stacks of a stage, upload the pages and run smoke tests."),
    "migrate": (".prepare:migrate_command", "Migrate the database to the current schema."),
    "backup": (".backup:backup", "Write the database and the archive to one file, and the keys to another."),
    "restore": (".backup:restore", "Restore a backup to SQLite or PostgreSQL, and verify its ledger."),
    "build-pages": (
        ".prepare:build_pages",
        "Build the pages and the manual before the first start, for example in a container image.",
    ),
    "settings": (".settings:settings", "List every setting with its current value and its meaning."),
    "doctor": (".doctor:doctor", "Check the configuration and all dependencies."),
    "diagnose": (
        ".operations.diagnose:diagnose",
        "Diagnose a recorded incident, or check a Kubernetes cluster or an AWS account.",
    ),
    "risks": (
        ".operations.risks:risks",
        "Scan the connected sources for resources that will run out, and for defects.",
    ),
    "incident": (
        ".operations.incident:app",
        "Declare an incident, add a responder to one, or export one as a case folder.",
    ),
    "mcp": (
        ".mcp:mcp",
        "Serve a running server's MCP tools over stdio, with the permissions of the token in IC_API_TOKEN.",
    ),
    "record-scenarios": (
        ".demo.recordings:record_scenarios",
        "Record the demo runs that the Demo and Transparency pages show, one file for each scenario and seed.",
    ),
    "scenario": (".demo.scenario:app", "Run, record and replay incidents in a simulated company."),
    "report": (".reports:app", "Write postmortems, executive reports and the status page."),
    "demo": (".reports.demo:app", "Export a run of the Demo page as slides and a video."),
    "ledger": (".ledger:app", "Verify and archive the ledger of events."),
    "certificate": (".operations.certificate:app", "Export the signed votes for a fix, and verify them offline."),
    "bench": ("incident_commander.bench:app", "Measure accuracy and speed."),
}
"""Where each command or group of commands is defined, and its summary, so that `--help` need not import it."""
COMMANDS = tuple(_COMMANDS)


def main() -> None:
    """Run the `incident-commander` command."""
    # Imports and telemetry create many objects that stay; by default the collector would scan them again and again.
    gc.set_threshold(100_000)
    atexit.register(gc.freeze)
    # Matrices here are small, and idle threads of BLAS would spin in every process.
    os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    asked = sys.argv[1] if len(sys.argv) > 1 else ""
    completing = any(name.endswith("_COMPLETE") for name in os.environ)  # the shell asks for completions
    summaries_only = not completing and _COMMANDS.keys().isdisjoint(sys.argv[1:])
    if isinstance(sys.stdout, io.TextIOWrapper):
        # Standard error already escapes what the terminal cannot show. JSON is UTF-8, whatever the locale is.
        sys.stdout.reconfigure(encoding="utf-8" if "--json" in sys.argv else None, errors="replace")
    with exit_on_mistake(), contextlib.ExitStack() as stack:
        for guard in _guard_own_folders() if os.geteuid() == 0 and not summaries_only else ():
            stack.enter_context(guard)
        build_command_line([asked] if asked in COMMANDS else COMMANDS, summaries_only=summaries_only)()


@contextlib.contextmanager
def exit_on_mistake() -> Iterator[None]:
    """Exit with a message instead of a traceback if the block raises a user error."""
    try:
        yield
    except SystemExit:
        raise
    except KeyboardInterrupt:  # while the command is imported; afterwards Typer does the same
        raise SystemExit(130) from None
    except PermissionError as error:
        from incident_commander.core.files.ownership import explain_wrong_owner  # so that `--help` stays fast

        typer.echo(explain_wrong_owner(Path(error.filename or ".")) or str(error), err=True)
        raise SystemExit(2) from error
    except tuple(_mistakes()) as error:
        told = next(told for kind, told in _mistakes().items() if isinstance(error, kind))
        typer.echo(f"{told}{error}", err=True)
        raise SystemExit(2) from error


def build_command_line(commands: Iterable[str] = COMMANDS, *, summaries_only: bool = False) -> typer.Typer:
    """Build the Typer application. Only the given commands are imported, because the server's libraries load slowly.

    With `summaries_only`, no command is imported, and the application can only list them.
    """
    app = typer.Typer(
        name="incident-commander",
        help="Incident Commander groups your alerts into incidents, finds their causes and runs the fixes you allow.",
        no_args_is_help=True,
        pretty_exceptions_enable=False,
        rich_markup_mode=None,
    )
    app.callback()(_global_options)
    for command in commands:
        target, summary = _COMMANDS[command]
        module, name = target.split(":")
        if summaries_only:
            found = typer.Typer() if name == "app" else lambda: None
        else:
            found = getattr(import_module(module, __name__), name)
        if isinstance(found, typer.Typer):
            app.add_typer(found, name=command, help=summary, short_help=summary)
        else:
            app.command(command, help=found.__doc__ or summary, short_help=summary)(found)
    return app


def _guard_own_folders() -> list[contextlib.AbstractContextManager[None]]:
    """Return a context for each folder in which the server must be able to open whatever a command creates."""
    from incident_commander.core.files.ownership import keep_owner  # imported here, so that `--help` stays fast
    from incident_commander.core.settings import read_valid_settings

    settings = read_valid_settings()[0]
    return [keep_owner(folder) for folder in (settings.data_dir, settings.archive_dir) if isinstance(folder, Path)]


def _print_version(asked: bool) -> None:
    if not asked:
        return
    from incident_commander.core.release import RELEASE  # imported here, so that `--help` stays fast

    typer.echo(f"incident-commander {RELEASE}")
    raise typer.Exit


def _global_options(
    version: Annotated[
        bool,
        typer.Option(
            "--version", callback=_print_version, is_eager=True, help="Show the version and, in a checkout, the commit."
        ),
    ] = False,
) -> None:
    """Declare the options that come before a command. Without a callback, typer drops the name of a single command."""


def _mistakes() -> dict[type[Exception], str]:
    """Map each type of user error to the prefix of its message.

    The imports are slow, so call this only after an error.
    """
    from incident_commander.alerts.queue_messages import BadQueue
    from incident_commander.alerts.webhooks.sender_file import SenderFileError
    from incident_commander.core.access import ExposedBind, TokenUnusable, WeakToken
    from incident_commander.core.settings import BadSettings
    from incident_commander.core.store import DatabaseUnusable, LedgerKeyUnusable, UnsupportedDatabase
    from incident_commander.fixes.policy.policy_file import PolicyError
    from incident_commander.llm.models import ModelsError
    from incident_commander.oncall.channels import BadChannel, BadSlack
    from incident_commander.oncall.routes.routing_file import RoutingError
    from incident_commander.platforms.errors import PlatformFileError
    from incident_commander.telemetry.source import SourceMisconfigured
    from incident_commander.web.ui.hosting.cache import BuildFailed

    from .checks.permissions import NoAccount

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
        PlatformFileError: "",
        ModelsError: "",
        NoAccount: "",
        ExposedBind: "",
        TokenUnusable: "the operator token cannot be used: ",
        WeakToken: "",
    }
