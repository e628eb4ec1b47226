"""`incident-commander diagnose`: prints the causes of a recorded incident, or the defects of a cluster or account."""

import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.util import find_spec
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, NoReturn

import typer

from incident_commander.bench.model_trial.options import (
    EvenIfConfirmed,
    Record,
    Replay,
    WithModel,
    open_requested_trial,
)

from ..options import AsJson

if TYPE_CHECKING:
    from incident_commander.bench.model_trial.trial import ModelTrial
    from incident_commander.platforms.kubernetes.client.clusters_file import ClusterSettings
    from incident_commander.web.views.terminal.account_report import AccountReport
    from incident_commander.web.views.terminal.cluster_report import ClusterReport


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
    if aws:
        if namespaces or has_model_options:
            _refuse("--aws can be combined only with --json and --exit-code.")
        _check_accounts(as_json, exit_code)
        return
    with _refusing_unreadable_input(folder):
        dump = find_standalone_dump(folder) if folder else []
        if folder and not dump:
            if namespaces or exit_code:
                _refuse(f"--namespace and --exit-code apply to a cluster or a dump, and {folder} is neither.")
            with open_requested_trial(with_model, even_if_confirmed, record, replay) as trial:
                _diagnose_case(folder, as_json, trial)
            return
        if has_model_options:
            _refuse("A model can only investigate an incident. Put the cluster dump in a folder with an alert.json.")
        if folder:
            report = _check_dump(folder, dump, namespaces)
        else:
            report = _check_live_cluster(cluster, kubeconfig, context, namespaces)
    _print_cluster_report(report, as_json=as_json, exit_code=exit_code)


def _require_one_input(folder: Path | None, cluster: str, kubeconfig: Path | None, context: str, *, aws: bool) -> None:
    inputs = [each for each in (folder, cluster, kubeconfig, aws) if each]
    if len(inputs) != 1:
        _refuse("Give exactly one of these: a path, --cluster, --kubeconfig or --aws.")
    if context and not kubeconfig:
        _refuse("--context requires --kubeconfig. Give both options.")


def _namespaces(options: list[str]) -> tuple[str, ...]:
    """Return the distinct names in the --namespace options, each of which may be a comma-separated list."""
    return tuple(dict.fromkeys(name.strip() for option in options for name in option.split(",")))


@contextmanager
def _refusing_unreadable_input(folder: Path | None) -> Iterator[None]:
    """Exit with an explanation if the block cannot read the folder or, without a folder, the live cluster."""
    from incident_commander.core.ports import SourceUnavailable
    from incident_commander.telemetry.case_folder import CaseFolderError
    from incident_commander.web.views.terminal.layout import format_gap_lines

    try:
        yield
    except CaseFolderError as error:
        _refuse(f"the case cannot be read: {error}")
    except SourceUnavailable as error:
        _refuse(f"the {'case' if folder else 'cluster'} cannot be read: {format_gap_lines(error.gaps)[0]}")


def _check_dump(path: Path, files: list[Path], namespaces: tuple[str, ...]) -> "ClusterReport":
    from incident_commander.web.views.terminal.cluster_report import check_dump

    folder = path.parent if files == [path] else path
    return check_dump(files, folder, namespaces)


def _check_live_cluster(
    name: str, kubeconfig: Path | None, context: str, namespaces: tuple[str, ...]
) -> "ClusterReport":
    from incident_commander.web.views.terminal.cluster_report import check_cluster

    return check_cluster(*_live(name, kubeconfig, context, namespaces))


def _print_cluster_report(report: "ClusterReport", *, as_json: bool, exit_code: bool) -> None:
    from incident_commander.web.views.terminal.cluster_text import format_cluster_report

    _print(json.dumps(report.model_dump(mode="json"), indent=2) if as_json else format_cluster_report(report))
    if exit_code:
        raise typer.Exit(_exit_code(has_defects=bool(report.defects), is_inconclusive=bool(report.gaps)))


def _exit_code(*, has_defects: bool, is_inconclusive: bool) -> int:
    if has_defects:
        return 1
    return 3 if is_inconclusive else 0


def _diagnose_case(folder: Path, as_json: bool, trial: "ModelTrial | None") -> None:
    from incident_commander.web.views.terminal.case_report import build_diagnosis_input, diagnose_folder
    from incident_commander.web.views.terminal.case_text import format_case_report

    diagnosed = diagnose_folder(folder)
    report = diagnosed.report().model_dump(mode="json")
    if not as_json:
        _print(format_case_report(diagnosed))
    if trial is not None:
        from incident_commander.web.views.terminal.model_report import build_model_report, format_model_report

        found, done = diagnosed.findings.diagnosis, None
        if trial.asks_about(found.verdict):
            done = trial.consult(trial.case(*build_diagnosis_input(diagnosed.case)), found)
        said = build_model_report(done, trial.provenance, found)
        report["model"] = said.model_dump(mode="json")
        if not as_json:
            _print(f"\n{format_model_report(said)}")
    if as_json:
        _print(json.dumps(report, indent=2))


def _check_accounts(as_json: bool, exit_code: bool) -> None:
    import asyncio

    from incident_commander.core.aws.sdk import AwsError
    from incident_commander.core.ports import SourceUnavailable
    from incident_commander.core.settings import read_settings
    from incident_commander.web.views.terminal.account_report import check_accounts
    from incident_commander.web.views.terminal.account_text import format_aws_account_report
    from incident_commander.web.views.terminal.layout import format_gap_lines, format_terminal_section

    from ..checks.aws_services import choose_aws_sources

    async def check() -> "AccountReport":
        return await check_accounts(await choose_aws_sources(read_settings()))

    try:
        report = asyncio.run(check())
    except AwsError:  # finding the default region makes no call
        _refuse("No valid AWS region is set. Set IC_AWS_REGIONS or AWS_REGION, or check your AWS profile.")
    except SourceUnavailable as error:
        _print(
            "\n".join(
                format_terminal_section("the account cannot be read:", format_gap_lines(error.gaps), "-")
            ).lstrip(),
            err=True,
        )
        raise typer.Exit(2) from error
    _print(json.dumps(report.model_dump(mode="json"), indent=2) if as_json else format_aws_account_report(report))
    if exit_code or report.alarms:
        is_inconclusive = bool(report.gaps or report.alarms)
        raise typer.Exit(_exit_code(has_defects=bool(report.defects), is_inconclusive=is_inconclusive))


def _live(
    name: str, kubeconfig: Path | None, context: str, namespaces: tuple[str, ...]
) -> "tuple[str, ClusterSettings]":
    """Return the name and the connection settings of the cluster to check."""
    from pydantic import ValidationError

    from incident_commander.core.settings import read_settings
    from incident_commander.platforms.kubernetes.client.clusters_file import ClusterSettings, load_clusters

    if kubeconfig is not None:
        if find_spec("kubernetes") is None:
            _refuse("--kubeconfig needs the Kubernetes client. Install incident-commander[kubernetes].")
        name, found = context or kubeconfig.name, ClusterSettings(kubeconfig=kubeconfig, context=context or None)
    else:
        if (file := read_settings().kubernetes_file) is None:
            _refuse("--cluster needs a clusters file. Set IC_KUBERNETES_FILE, or use --kubeconfig.")
        clusters = load_clusters(file)
        if name not in clusters:
            _refuse(f"There is no cluster {name!r} in {file}. Choose from {', '.join(clusters)}.")
        found = clusters[name]
    try:
        return name, ClusterSettings(
            **dict(found) | {"namespaces": namespaces or found.namespaces, "act_in": (), "live": ()}
        )
    except ValidationError as error:
        _refuse(
            f"{error.errors()[0]['input']!r} is not a valid namespace name. Use lowercase letters, digits and hyphens."
        )


def _refuse(message: str) -> NoReturn:
    from incident_commander.web.views.terminal.layout import make_line_printable

    _print(make_line_printable(message), err=True)
    raise typer.Exit(2)


def _print(text: str, err: bool = False) -> None:
    """Print text, replacing any characters that the terminal's encoding does not support."""
    encoding = (sys.stderr if err else sys.stdout).encoding or "utf-8"
    typer.echo(text.encode(encoding, "replace").decode(encoding), err=err)
