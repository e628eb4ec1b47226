"""`incident-commander certificate`: exports certificates, and verifies them offline with the voters' public keys."""

import asyncio
import sys
from json import dumps
from pathlib import Path
from typing import Annotated

import typer

from incident_commander.core.base import IncidentId
from incident_commander.core.configuration.installed import read_installed_settings
from incident_commander.core.settings import Settings
from incident_commander.core.store import SchemaMissing
from incident_commander.core.terminal.exits import exit_on_error, exit_with_message
from incident_commander.fixes.consensus.certificate_file import CertificateFile, UnreadableCertificate, read_certificate
from incident_commander.fixes.consensus.examination import examine_certificate
from incident_commander.fixes.consensus.known_keys import UnusableKey, format_public_keys_json, read_public_keys
from incident_commander.server.operating.keys import load_voter_public_keys

from ..installed import open_database
from ..options import AsJson

app = typer.Typer(no_args_is_help=True)
_KEYS_HELP = "The voters' public keys: a folder of VOTER.pub files, or a JSON file. [default: this installation's]"


@app.command()
def verify(
    file: Annotated[Path, typer.Argument(help="A certificate with its plan, as `export` writes it.")],
    keys: Annotated[Path | None, typer.Option(help=_KEYS_HELP)] = None,
    json: AsJson = False,
) -> None:
    """Verify a certificate without a server or database. If it is invalid, print the reason and exit with 1."""
    with exit_on_error(UnusableKey, UnreadableCertificate):
        known = read_public_keys(keys) if keys else load_voter_public_keys(read_installed_settings())
        held = read_certificate(file)
    findings = examine_certificate(held.certificate, held.plan, known)
    holds = all(finding.holds for finding in findings)
    if json:
        told = [finding.model_dump(mode="json") for finding in findings]
        typer.echo(dumps({"holds": holds, "findings": told}))
    else:
        for finding in findings:
            typer.echo(f"{'holds' if finding.holds else 'FAILS':6}{finding.name}: {finding.detail}")
        typer.echo(_verdict(held) if holds else "NOT valid: this certificate does not permit any action")
    raise typer.Exit(0 if holds else 1)


@app.command()
def export(
    incident: Annotated[str, typer.Argument(help="The incident's ID.")],
    out: Annotated[Path, typer.Option(help="The file to write.")],
    round: Annotated[
        int | None, typer.Option(min=1, help="The round of voting. [default: the last one in which a plan won]")
    ] = None,
) -> None:
    """Export an incident's certificate and plan to a file."""
    settings = read_installed_settings()
    with exit_on_error(SchemaMissing):
        held = asyncio.run(_read(settings, IncidentId(incident), round))
    if held is None:
        asked = f" in round {round}" if round else ""
        exit_with_message(f"no plan of {incident!r} was certified{asked}; `GET /api/incidents` lists all", 1)
    try:
        out.write_text(held.as_json(), "utf-8")
    except OSError as error:
        exit_with_message(f"{out} cannot be written: {error.strerror}; give another --out")
    typer.echo(f"wrote {out}; check it with `incident-commander certificate verify {out}`")


@app.command()
def keys(
    out: Annotated[Path | None, typer.Option(help="The file to write. [default: standard output]")] = None,
) -> None:
    """Export the voters' public keys, so that you can verify certificates on other machines."""
    with exit_on_error(UnusableKey):
        known = format_public_keys_json(load_voter_public_keys(read_installed_settings()))
    if out is None:
        sys.stdout.write(known)
    else:
        out.write_text(known, "utf-8")


def _verdict(held: CertificateFile) -> str:
    certificate, action = held.certificate, held.plan.action
    what = f"{action.name} {action.target}" if action else "tell a person and do nothing"
    return f"valid for `{what}` in incident {certificate.incident_id}, round {certificate.round}"


async def _read(settings: Settings, incident: IncidentId, round: int | None) -> CertificateFile | None:
    async with open_database(settings) as database, database.read() as unit:
        held = await unit.certificates.of_incident(incident)
    certified = [CertificateFile(certificate=one, plan=plan) for one, plan in held if round in (None, one.round)]
    return certified[-1] if certified else None
