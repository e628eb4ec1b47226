"""`incident-commander doctor`: checks the configuration and all dependencies, and suggests fixes for problems."""

from json import dumps
from pathlib import Path

import typer

from ..domain.release import RELEASE
from ..domain.settings import read_settings
from .checks.report import examine
from .options import AsJson


def doctor(
    json: AsJson = False,
    aws: bool = typer.Option(
        False, "--aws", help="Send one test request to each enabled AWS AI service. AWS charges for it."
    ),
    deliver: bool = typer.Option(
        False, "--deliver", help="Send a low-priority test message to every channel and person, and to Slack."
    ),
    record: str | None = typer.Option(
        None,
        "--record",
        metavar="FOLDER",
        help="With --aws, also read telemetry, and save the masked responses in this folder.",
    ),
    iam: bool = typer.Option(False, "--iam", help="Print the minimal IAM policy for the enabled features."),
    services: bool = typer.Option(
        False, "--services", help="Show each service's calls and telemetry. Exits with 1 if none is found."
    ),
    kubernetes: bool = typer.Option(False, "--kubernetes", help="Print the roles that a Kubernetes cluster needs."),
    cluster: str = typer.Option("", "--cluster", help="With --kubernetes, the cluster to print the roles for."),
    service_account: str = typer.Option(
        "", "--service-account", help="With --kubernetes, bind the roles to NAMESPACE:NAME instead of a group."
    ),
    account: str = typer.Option(
        "", "--account", help="With --iam, print the policy for this account of the resources file."
    ),
) -> None:
    """Check the configuration and all dependencies. Exits with 1 if any dependency is down."""
    if record is not None and not aws:
        raise typer.BadParameter("--record saves the responses of AWS, so give --aws too", param_hint="--record")
    if account and not iam:
        raise typer.BadParameter(
            f"--account {account!r} selects an IAM policy, so give --iam too", param_hint="--account"
        )
    if iam and aws:
        raise typer.BadParameter("--iam prints a policy and --aws asks the services; give one of them")
    if services and (iam or aws):
        raise typer.BadParameter("--services reads telemetry; give it without --iam and --aws")
    if (cluster or service_account) and not kubernetes:
        raise typer.BadParameter("--cluster and --service-account belong to --kubernetes; give that too")
    if kubernetes and (iam or aws or services or json):
        raise typer.BadParameter("--kubernetes prints roles; give it without --iam, --aws, --services and --json")
    if deliver and (iam or aws or services or kubernetes):
        raise typer.BadParameter(
            "--deliver tests the channels; give it without --iam, --aws, --services and --kubernetes"
        )
    settings = read_settings()
    if kubernetes:
        from .checks.clusters import print_roles

        print_roles(settings, cluster, service_account)
        return
    if services:
        from .checks.coverage import print_coverage

        raise typer.Exit(0 if print_coverage(settings, as_json=json) else 1)
    if iam:
        from .iam import print_policy

        print_policy(settings, account)
        return
    if aws:
        from .aws_services import print_services, record_answers

        if record is not None:
            raise typer.Exit(0 if record_answers(settings, Path(record).expanduser(), as_json=json) else 1)
        raise typer.Exit(0 if print_services(settings, as_json=json) else 1)
    rows = examine(settings, deliver=deliver)
    if json:
        checks = [row.model_dump(exclude={"unproven"}) | {"result": row.result} for row in rows]
        typer.echo(dumps({"checks": checks, "version": RELEASE.version, "commit": RELEASE.commit}))
    else:
        for row in rows:
            link = f" See {settings.resolved_public_url()}{row.link}" if row.link else ""
            typer.echo(f"{row.result:9} {row.name:16} {row.detail}{link}")
    raise typer.Exit(1 if any(row.state == "down" for row in rows) else 0)
