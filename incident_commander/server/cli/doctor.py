"""`incident-commander doctor`: checks the configuration and all dependencies, and suggests fixes for problems."""

from collections.abc import Sequence
from json import dumps
from typing import NoReturn

import typer

from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.extensions.platforms import list_platforms
from incident_commander.core.health import HealthRow
from incident_commander.core.release import RELEASE
from incident_commander.core.settings import AppliedSettings, BadSettings, Settings
from incident_commander.core.texts.wording import add_full_stop
from incident_commander.platforms.commands import DoctorOptions
from incident_commander.platforms.platform import Platform

from ..operating.saved_settings import apply_saved_model
from ..operating.startup import read_with_essentials
from .checks.ai import run_model_test
from .checks.report import run_doctor_checks
from .installed import use_running_port
from .options import AsJson


def doctor(
    json: AsJson = False,
    aws: bool = typer.Option(
        False,
        "--aws",
        help="Test each enabled AWS AI service, and each kind of read in your AWS accounts. AWS charges for it.",
    ),
    deliver: bool = typer.Option(
        False, "--deliver", help="Send a low-priority test message to every channel and person, and to Slack."
    ),
    test_model: bool = typer.Option(
        False, "--test-model", help="Have the model investigate a recorded incident. Its vendor charges for it."
    ),
    record: str | None = typer.Option(
        None,
        "--record",
        metavar="FOLDER",
        help="With --aws, also read telemetry, and save the masked responses in this folder.",
    ),
    report: str | None = typer.Option(
        None, "--report", metavar="FILE", help="With --aws, write a report without names or values to this file."
    ),
    iam: bool = typer.Option(False, "--iam", help="Print the minimal IAM policy for the enabled features."),
    model_lookups: bool = typer.Option(
        False, "--model-lookups", help="With --iam, print the optional policy that lets a model look up more in AWS."
    ),
    services: bool = typer.Option(
        False, "--services", help="Show each service's calls and telemetry. Exits with 1 if none is found."
    ),
    kubernetes: bool = typer.Option(False, "--kubernetes", help="Print the roles that a Kubernetes cluster needs."),
    cluster: str = typer.Option("", "--cluster", help="With --kubernetes, the cluster to print the roles for."),
    service_account: str = typer.Option(
        "", "--service-account", help="With --kubernetes, bind the roles to NAMESPACE:NAME instead of a group."
    ),
    account: str = typer.Option(
        "", "--account", help="With --iam, print the policy for the role in this account, given by name or by ID."
    ),
) -> None:
    """Check the configuration and all dependencies. Exits with 1 if any dependency is down."""
    _check_aws_outputs(record, report, aws=aws)
    if account and not iam:
        raise typer.BadParameter(
            f"--account {account!r} selects an IAM policy, so give --iam too", param_hint="--account"
        )
    if model_lookups and not iam:
        raise typer.BadParameter("--model-lookups selects an IAM policy, so give --iam too")
    if test_model and any((iam, aws, services, kubernetes, deliver)):
        raise typer.BadParameter("--test-model tests only the model; the only option that goes with it is --json")
    _reject_conflicts(
        iam=iam,
        aws=aws,
        services=services,
        kubernetes=kubernetes,
        deliver=deliver,
        as_json=json,
        has_role_options=bool(cluster or service_account),
    )
    if not any((iam, services, aws, kubernetes, test_model)):
        _check_everything(deliver=deliver, as_json=json)
    settings = read_installed_settings()
    if iam:
        from .checks.iam import print_policy

        print_policy(settings, account, model_lookups=model_lookups)
        return
    if services:
        from .checks.coverage import print_coverage

        passed = print_coverage(settings, as_json=json)
    elif aws or kubernetes:
        options = DoctorOptions(aws, record, report, kubernetes, cluster, service_account, as_json=json)
        passed = _run_platform_option(settings, options)
    else:
        passed = _print_rows(settings, (run_model_test(settings),), as_json=json)
    raise typer.Exit(0 if passed else 1)


def _check_everything(*, deliver: bool, as_json: bool) -> NoReturn:
    """Print all checks, and exit with their result. Raises BadSettings afterwards for invalid optional settings."""
    invalid: dict[str, str] = {}

    def read(applied: AppliedSettings | None) -> Settings:
        settings, mistakes = read_with_essentials(applied)
        invalid.update(mistakes)
        return settings

    settings = use_running_port(read_installed_settings(read))
    passed = _print_rows(settings, run_doctor_checks(settings, deliver=deliver), as_json=as_json)
    if invalid:
        raise BadSettings("; ".join(invalid.values()))
    raise typer.Exit(0 if passed else 1)


def _reject_conflicts(
    *, iam: bool, aws: bool, services: bool, kubernetes: bool, deliver: bool, as_json: bool, has_role_options: bool
) -> None:
    """Raise BadParameter if the options ask for things that cannot be done together."""
    if iam and aws:
        raise typer.BadParameter("--iam prints a policy and --aws asks the services; give one of them")
    if services and (iam or aws):
        raise typer.BadParameter("--services reads telemetry; give it without --iam and --aws")
    if has_role_options and not kubernetes:
        raise typer.BadParameter("--cluster and --service-account belong to --kubernetes; give that too")
    if kubernetes and any((iam, aws, services, as_json)):
        raise typer.BadParameter("--kubernetes prints roles; give it without --iam, --aws, --services and --json")
    if deliver and any((iam, aws, services, kubernetes)):
        raise typer.BadParameter(
            "--deliver tests the channels; give it without --iam, --aws, --services and --kubernetes"
        )


def _check_aws_outputs(record: str | None, report: str | None, *, aws: bool) -> None:
    """Raise BadParameter if --record or --report is given where it does not apply."""
    if record is not None and not aws:
        raise typer.BadParameter("--record saves the responses of AWS, so give --aws too", param_hint="--record")
    if report is not None and not aws:
        raise typer.BadParameter("--report describes the responses of AWS, so give --aws too", param_hint="--report")
    if record is not None and report is not None:
        raise typer.BadParameter("--record and --report make different calls; give one of them")


def _run_platform_option(settings: Settings, options: DoctorOptions) -> bool:
    """Let the platform that the options ask for print its results, and return whether they passed."""
    if options.aws:
        settings = apply_saved_model(settings)
    return any(platform.run_doctor_option(settings, options) for platform in list_platforms(Platform))


def _print_rows(settings: Settings, rows: Sequence[HealthRow], *, as_json: bool) -> bool:
    """Print the state of each dependency, and return whether none is down."""
    if as_json:
        checks = [row.model_dump(exclude={"state", "unproven"}) | {"result": row.result} for row in rows]
        typer.echo(dumps({"checks": checks, "version": RELEASE.version, "commit": RELEASE.commit}))
    else:
        for row in rows:
            link = f"{settings.resolved_public_url()}{row.link}"
            detail = f"{add_full_stop(row.detail)} See {link}" if row.link else row.detail
            typer.echo(f"{row.result:9} {row.name:16} {detail}")
    return all(row.state != "down" for row in rows)
