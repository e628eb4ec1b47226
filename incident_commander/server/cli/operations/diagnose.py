"""`incident-commander diagnose`: prints the causes of a recorded incident, or the defects of a cluster or account."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.ports import SourceUnavailable
from incident_commander.core.terminal.layout import format_gap_lines
from incident_commander.core.terminal.printing import refuse_input
from incident_commander.platforms.commands import DiagnoseOptions, PlatformReport
from incident_commander.platforms.platform import Platform
from incident_commander.server.model_trial.options import (
    EvenIfConfirmed,
    Record,
    Replay,
    WithModel,
    open_requested_trial,
)

from ..options import AsJson

if TYPE_CHECKING:
    from incident_commander.server.model_trial.trial import ModelTrial


def diagnose(
    folder: Annotated[
        Path | None, typer.Argument(help="A folder that holds alert.json, or a cluster dump as a file or a folder.")
    ] = None,
    as_json: AsJson = False,
    cluster: Annotated[str, typer.Option(help="Check the live cluster with this name in IC_KUBERNETES_FILE.")] = "",
    kubeconfig: Annotated[Path | None, typer.Option(help="Check a live cluster using this kubeconfig.")] = None,
    context: Annotated[str, typer.Option(help="The kubeconfig context to use. [default: the current one]")] = "",
    aws: Annotated[
        bool, typer.Option("--aws", help="Check the configured AWS accounts, or the default region if there are none.")
    ] = False,
    namespace: Annotated[
        list[str] | None, typer.Option("--namespace", "-n", help="Check only this namespace. Can be repeated.")
    ] = None,
    exit_code: Annotated[
        bool,
        typer.Option(
            "--exit-code",
            help="Exit with 1 if defects are found. Otherwise, exit with 3 if data is missing or an AWS alarm is "
            "firing. A firing alarm implies this option.",
        ),
    ] = False,
    with_model: WithModel = False,
    even_if_confirmed: EvenIfConfirmed = False,
    record: Record = None,
    replay: Replay = None,
) -> None:
    """Diagnose a recorded incident, or check a Kubernetes cluster or an AWS account.

    Exits with 2 if the input cannot be read.
    """
    from incident_commander.telemetry.case_folder import find_standalone_dump

    _require_one_input(folder, cluster, kubeconfig, context, aws=aws)
    namespaces = _namespaces(namespace or [])
    has_model_options = any((with_model, even_if_confirmed, record, replay))
    if aws and (namespaces or has_model_options):
        refuse_input("--aws can be combined only with --json and --exit-code.")
    with _refusing_unreadable_input(folder):
        dump = find_standalone_dump(folder) if folder else []
        if folder and not dump:
            if namespaces or exit_code:
                refuse_input(f"--namespace and --exit-code apply to a cluster or a dump, and {folder} is neither.")
            with open_requested_trial(with_model, even_if_confirmed, record, replay) as trial:
                _diagnose_case(folder, as_json, trial)
            return
        if has_model_options:
            refuse_input(
                "A model can only investigate an incident. Put the cluster dump in a folder with an alert.json."
            )
        options = DiagnoseOptions(aws, folder, dump, cluster, kubeconfig, context, namespaces)
        report = next(filter(None, (platform.build_report(options) for platform in list_platforms(Platform))))
    _print_report(report, as_json=as_json, exit_code=exit_code)


def _require_one_input(folder: Path | None, cluster: str, kubeconfig: Path | None, context: str, *, aws: bool) -> None:
    inputs = [each for each in (folder, cluster, kubeconfig, aws) if each]
    if len(inputs) != 1:
        refuse_input("Give exactly one of these: a path, --cluster, --kubeconfig or --aws.")
    if context and not kubeconfig:
        refuse_input("--context requires --kubeconfig. Give both options.")


def _namespaces(options: list[str]) -> tuple[str, ...]:
    """Return the distinct names in the --namespace options, each of which may be a comma-separated list."""
    return tuple(dict.fromkeys(name.strip() for option in options for name in option.split(",")))


@contextmanager
def _refusing_unreadable_input(folder: Path | None) -> Iterator[None]:
    """Exit with an explanation if the block cannot read the folder or, without a folder, the live cluster."""
    from incident_commander.telemetry.case_folder import CaseFolderError

    try:
        yield
    except CaseFolderError as error:
        refuse_input(f"the case cannot be read: {error}")
    except SourceUnavailable as error:
        refuse_input(f"the {'case' if folder else 'cluster'} cannot be read: {format_gap_lines(error.gaps)[0]}")


def _print_report(report: PlatformReport, *, as_json: bool, exit_code: bool) -> None:
    typer.echo(json.dumps(report.document.model_dump(mode="json"), indent=2) if as_json else report.text)
    if not (exit_code or report.has_alarms):
        return
    if report.has_defects:
        raise typer.Exit(1)
    raise typer.Exit(3 if report.has_gaps or report.has_alarms else 0)


def _diagnose_case(folder: Path, as_json: bool, trial: ModelTrial | None) -> None:
    from incident_commander.web.views.terminal.case_report import build_diagnosis_input, diagnose_folder
    from incident_commander.web.views.terminal.case_text import format_case_report

    diagnosed = diagnose_folder(folder)
    report = diagnosed.report().model_dump(mode="json")
    if not as_json:
        typer.echo(format_case_report(diagnosed))
    if trial is not None:
        from incident_commander.web.views.terminal.model_report import build_model_report, format_model_report

        found, done = diagnosed.findings.diagnosis, None
        if trial.asks_about(found.verdict):
            done = trial.consult(trial.case(*build_diagnosis_input(diagnosed.case)), found)
        said = build_model_report(done, trial.provenance, found)
        report["model"] = said.model_dump(mode="json")
        if not as_json:
            typer.echo(f"\n{format_model_report(said)}")
    if as_json:
        typer.echo(json.dumps(report, indent=2))
