"""`incident-commander doctor`: checks the configuration and all dependencies, and says how to fix problems."""

import asyncio
import contextlib
import os
import shutil
import sqlite3
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import httpx
import typer
from pydantic import SecretStr
from sqlalchemy.exc import SQLAlchemyError

from ..access import SetToken, TokenUnusable, WeakToken, token_source
from ..access.open_intake import intake_row
from ..connections import queues_of, sources_of
from ..consensus.keys import FileKeys
from ..consensus.known_keys import UnusableKey, known_keys
from ..domain.ballot import VOTERS
from ..domain.health import HealthRow
from ..domain.settings import BadSettings, Settings, read_settings
from ..domain.texts.wording import counted
from ..health import queue_rows, telemetry_rows
from ..ingest.sources.pagerduty import ROUTING_KEY_CHARACTERS
from ..onboarding.checks import account_rows, policy_row, resources_row
from ..onboarding.saved import Saved
from ..operating.keys import database_of
from ..operating.preflight import CHECKS, ignored_settings, port_problem
from ..reasoning.services import configured
from ..store import DatabaseUnusable, LedgerKeyUnusable, UnsupportedDatabase, check_database, shown_url
from ..store.database import has_events
from ..telemetry.unconfigured import NoTelemetry
from .checks.costs import cost_row
from .checks.notifications import notifications
from .installed import saved_settings


def doctor(
    json: bool = typer.Option(False, "--json", help="Print one JSON object."),
    aws: bool = typer.Option(False, "--aws", help="Call each AWS AI service that is switched on. Costs a little."),
    record: str | None = typer.Option(
        None, "--record", metavar="FOLDER", help="With --aws: also read telemetry, and write AWS's answers, masked."
    ),
    iam: bool = typer.Option(False, "--iam", help="Print the minimal IAM policy for what is switched on."),
    services: bool = typer.Option(False, "--services", help="Show what is read of each service, and what is missing."),
    kubernetes: bool = typer.Option(False, "--kubernetes", help="Print the roles that a Kubernetes cluster needs."),
    cluster: str = typer.Option("", "--cluster", help="With --kubernetes: the cluster, if there are several."),
    service_account: str = typer.Option(
        "", "--service-account", help="With --kubernetes: bind the roles to NAMESPACE:NAME instead of a group."
    ),
    account: str = typer.Option(
        "", "--account", help="With --iam: the policy for the role of this account in the resources file."
    ),
) -> None:
    """Check the configuration and all dependencies. Exits with 1 if something is down."""
    if record is not None and not aws:
        raise typer.BadParameter("it records the answers of AWS; give --aws too", param_hint="--record")
    if account and not iam:
        raise typer.BadParameter(f"{account!r} is whose policy to print; give --iam too", param_hint="--account")
    if iam and aws:
        raise typer.BadParameter("--iam prints a policy and --aws asks the services; give one of them")
    if services and (iam or aws):
        raise typer.BadParameter("--services reads telemetry; give it without --iam and --aws")
    if (cluster or service_account) and not kubernetes:
        raise typer.BadParameter("--cluster and --service-account belong to --kubernetes; give that too")
    if kubernetes and (iam or aws or services or json):
        raise typer.BadParameter("--kubernetes prints roles; give it without --iam, --aws, --services and --json")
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
    refused = tuple(_refusals(settings))
    names = {row.name for row in refused}
    rows = (*(row for row in _examine(settings) if row.name not in names), *refused)
    if json:
        import json as codec

        typer.echo(codec.dumps({"checks": [row.model_dump() for row in rows]}))
    else:
        for row in rows:
            link = f" See {settings.resolved_public_url()}{row.link}" if row.link else ""
            typer.echo(f"{row.state:9} {row.name:16} {row.detail}{link}")
    raise typer.Exit(1 if any(row.state == "down" for row in rows) else 0)


def _refusals(settings: Settings) -> Iterator[HealthRow]:
    """A row for each reason why `up` would not start."""
    for name, check in CHECKS.items():
        try:
            check(settings)
        except Exception as error:  # noqa: BLE001 - whatever it is, it stops `up`
            yield HealthRow(name=name, state="down", detail=str(error))


def _port(settings: Settings) -> HealthRow:
    """Whether the port can be bound. It is no problem if this product is what serves there."""
    host, port = settings.host, settings.port
    if not (problem := port_problem(host, port)):
        return HealthRow(name="port", state="ok", detail=f"{port} of {host} is free")
    if not port_problem(host, 0):  # an address of this machine
        local = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(host, host)
        with contextlib.suppress(httpx.HTTPError):  # then it is another program
            answer = httpx.get(httpx.URL(scheme="http", host=local, port=port, path="/health/live"), trust_env=False)
            if answer.text == '{"live":true}':
                return HealthRow(name="port", state="ok", detail=f"Incident Commander serves on {port} of {host}")
    return HealthRow(name="port", state="down", detail=problem)


def _ledger_key(settings: Settings) -> tuple[HealthRow, ...]:
    """A row if the ledger in the database needs another key than this installation has."""

    async def check() -> None:
        database = database_of(settings)
        # Opening an empty ledger would create its key file.
        if has_events(settings.resolved_database_url()):
            await database.open()
            try:
                await database.require_own_key()
            finally:
                await database.close()

    try:
        asyncio.run(check())
    except LedgerKeyUnusable as error:
        return (HealthRow(name="ledger key", state="down", detail=str(error)),)
    except (BadSettings, SQLAlchemyError, DatabaseUnusable, UnsupportedDatabase):
        return ()  # other rows report these, and the first start creates the schema
    return ()


def _examine(settings: Settings) -> tuple[HealthRow, ...]:
    saved = saved_settings(settings)
    return (
        HealthRow(name="python", state="ok", detail=f"{sys.version.split()[0]} at {sys.prefix}"),
        _node(),
        *(HealthRow(name="settings", state="degraded", detail=each) for each in ignored_settings()),
        _port(settings),
        _data(settings.data_dir),
        _database(settings),
        *_ledger_key(settings),
        _voters(settings),
        *saved.problems(),
        policy_row(settings.policy_file),
        cost_row(settings, saved),
        resources_row(settings.resources_file, settings.runbook_secrets),
        *asyncio.run(account_rows(settings.resources_file)),
        _operator_token(settings),
        intake_row(settings),
        _pagerduty(settings.pagerduty_routing_keys),
        *notifications(settings, saved),
        *_telemetry(settings, saved),
        *_queues(settings),
        _models(settings),
        *_services(settings),
    )


def _queues(settings: Settings) -> tuple[HealthRow, ...]:
    """A row for each SQS queue, checked now."""
    if not settings.sqs_queue_urls:
        return ()
    from ..aws import AwsError
    from ..ingest.sqs import look_at

    async def asked() -> tuple[HealthRow, ...]:
        rows: list[HealthRow] = []
        for queue, aws in queues_of(settings):
            try:
                rows += queue_rows([(await look_at(queue, aws))[0]])
            except AwsError as error:
                rows.append(HealthRow(name=queue.title, state="down", detail=str(error)))
            finally:
                aws.close()
        return tuple(rows)

    try:
        return asyncio.run(asked())
    except ValueError as error:  # a queue URL or the resources file is invalid; the message says which
        return (HealthRow(name="queues", state="down", detail=str(error)),)


def _models(settings: Settings) -> HealthRow:
    """Whether models are used in addition to local analysis. Does not call them, since that costs money."""
    if settings.ai == "off":
        return HealthRow(
            name="models", state="off", detail="only local analysis is used; set IC_AI=aws to use models too"
        )
    from ..reasoning.models import ModelsError, load_models

    try:
        load_models().with_ids(settings.model_ids)
    except ModelsError as error:
        return HealthRow(name="models", state="down", detail=str(error))
    spend = f"{settings.ai_budget_incident_usd:f} USD an incident, {settings.ai_budget_day_usd:f} USD a day"
    where = f"in {settings.ai_region}" if settings.ai_region else "in the region of the environment"
    return HealthRow(name="models", state="ok", detail=f"Bedrock {where}, at most {spend}; not asked by this check")


def _services(settings: Settings) -> tuple[HealthRow, ...]:
    """A row for each of the eight AWS AI services: whether it is switched on. Only `--aws` calls them."""
    rows = []
    for each in configured(settings.model_dump()):
        how = f"it needs {', '.join(each.missing)}: {each.have}"
        told = "not asked by this check, `doctor --aws` asks" if each.on else how
        rows.append(HealthRow(name=each.name, state="ok" if each.on else "off", detail=f"{each.use}; {told}"))
    return tuple(rows)


def _telemetry(settings: Settings, saved: Saved) -> tuple[HealthRow, ...]:
    """A row for each live telemetry source, checked now."""
    try:
        # Changes reported to the endpoints are in the database, which has its own row.
        sources = sources_of(settings, NoTelemetry(), None, saved)
    except ValueError as error:  # a setting, or a file that it names, is invalid; the message says which
        return (HealthRow(name="telemetry", state="down", detail=str(error)),)

    async def asked() -> tuple[HealthRow, ...]:
        try:
            return telemetry_rows(await sources.check())
        finally:
            await sources.close()

    return asyncio.run(asked())


def _operator_token(settings: Settings) -> HealthRow:
    try:
        token = token_source(settings.operator_token, settings.keys_dir)
        known = token.digest() is not None
    except (WeakToken, TokenUnusable) as error:
        return HealthRow(name="operator token", state="down", detail=str(error))
    if not known:
        return HealthRow(name="operator token", state="off", detail="the first `up` creates one and shows it")
    detail = "set by IC_OPERATOR_TOKEN" if isinstance(token, SetToken) else "created; only its hash is stored"
    return HealthRow(name="operator token", state="ok", detail=detail)


def _node() -> HealthRow:
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ.get("PATH", "")])
    node = shutil.which("node", path=path)
    if node is None:
        return HealthRow(name="javascript", state="down", detail="no node found; run scripts/setup")
    return HealthRow(name="javascript", state="ok", detail=node)


def _data(directory: Path) -> HealthRow:
    if not os.path.exists(directory):
        return HealthRow(name="data", state="ok", detail=f"{directory.resolve()} will be created at the first start")
    return HealthRow(name="data", state="ok", detail=str(directory.resolve()))


def _voters(settings: Settings) -> HealthRow:
    """How the voters run and where their keys are. Creates no key and does not call AWS."""
    directory, apart = settings.keys_dir, settings.voters == "processes"
    how = "each in a process of its own" if apart else "together in one process"
    if settings.secret_key is not None and settings.voter_keys == "files":
        return HealthRow(name="voters", state="ok", detail=f"{how}, keys from IC_SECRET_KEY")
    how += f", keys in {settings.voter_keys}"
    try:
        if settings.voter_keys == "files":
            for voter in VOTERS:
                if (directory / f"{voter}.pem").exists():
                    FileKeys(directory).load(voter)
        made = len(known_keys(directory)) if any(directory.glob("*.pub")) else 0
    except UnusableKey as error:
        return HealthRow(name="voters", state="down", detail=str(error))
    left = "" if made == len(VOTERS) else f"; {len(VOTERS) - made} of {len(VOTERS)} keys are created at the next start"
    return HealthRow(name="voters", state="ok", detail=how + left)


def _pagerduty(keys: Sequence[SecretStr]) -> HealthRow:
    if not keys:
        detail = "any routing key may send to /v2/enqueue; set IC_PAGERDUTY_ROUTING_KEYS"
        return HealthRow(name="routing keys", state="off", detail=detail)
    wrong = sum(len(key.get_secret_value()) != ROUTING_KEY_CHARACTERS for key in keys)
    if wrong:
        detail = (
            f"{wrong} of IC_PAGERDUTY_ROUTING_KEYS do not have {ROUTING_KEY_CHARACTERS} characters and cannot be used"
        )
        return HealthRow(name="routing keys", state="degraded", detail=detail)
    return HealthRow(
        name="routing keys", state="ok", detail=f"{counted(len(keys), 'routing key')} may send to /v2/enqueue"
    )


def _database(settings: Settings) -> HealthRow:
    try:
        for url in (settings.resolved_database_url(), settings.resolved_workflow_database_url()):
            check_database(url)
    except (UnsupportedDatabase, DatabaseUnusable) as error:
        return HealthRow(name="database", state="down", detail=str(error))
    shown = shown_url(settings.resolved_database_url())
    version = f"; SQLite {sqlite3.sqlite_version}" if shown.startswith("sqlite") else ""
    return HealthRow(name="database", state="ok", detail=shown + version)
