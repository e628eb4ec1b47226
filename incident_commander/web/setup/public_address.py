"""Checks whether a phone can use IC_PUBLIC_URL. The server contacts only that address, and follows no redirect."""

import asyncio
import ipaddress
import secrets
import ssl

import httpx
from pydantic import BaseModel

from incident_commander.core.access.bind import is_loopback
from incident_commander.core.access.origins import is_private_host, parse_url_host
from incident_commander.core.health import HealthRow
from incident_commander.core.settings import Settings
from incident_commander.core.store import Database, Unit
from incident_commander.core.store.keys import ValueKey
from incident_commander.core.utilities.http import HttpFailed, create_http_client, guard_http_call, read_limited_body
from incident_commander.core.utilities.network import walk_causes

PROOF_PATH = "/api/installation/proof"
MAX_WAIT_SECONDS = 10.0
"""How long the check waits for the address. An admin is waiting for the result."""
MAX_ANSWER_BYTES = 1024
"""How much of the answer is read. The proof has 64 characters."""
_NAME = "Address for phones"
_ONLY_INSIDE = "a phone can open it only in your network or VPN. If that is not enough, use a public name."


class _AddressTest(BaseModel):
    url: str
    result: HealthRow


_LAST_TEST = ValueKey("setup/public address test", _AddressTest)


def build_installation_proof(database: Database, challenge: str) -> str:
    """Return the answer to a challenge that only the workers of this installation can give."""
    return database.seal(f"public address {challenge}".encode())


async def describe_public_address(settings: Settings, unit: Unit) -> HealthRow:
    """Return the result of the address's last check, or else what can be said without using the network."""
    last = await unit.values.get(_LAST_TEST)
    if last is not None and last.url == settings.public_url:
        return last.result
    if problem := explain_unfit_address(settings.public_url):
        return HealthRow(name=_NAME, state="degraded" if settings.public_url else "off", detail=problem)
    return HealthRow.untested(_NAME, f"Check that {settings.public_url} leads to this server.")


async def check_public_address(database: Database, settings: Settings) -> HealthRow:
    """Fetch the address, and store the result. Raises ValueError if it is not set."""
    url = settings.public_url
    if not url:
        raise ValueError(explain_unfit_address(url))
    result = await _fetch_proof(database, settings)
    if result.state == "ok" and (problem := explain_unfit_address(url) or await _explain_private_name(url)):
        result = HealthRow(name=_NAME, state="degraded", detail=f"The address answers. {problem}")
    async with database.write() as unit:
        await unit.values.put(_LAST_TEST, _AddressTest(url=url, result=result))
    return result


def explain_unfit_address(url: str) -> str:
    """Return why phones cannot rely on an address, with the remedy, or an empty string if nothing is wrong with it."""
    host = parse_url_host(url)
    if not url:
        return "IC_PUBLIC_URL is not set, so links open only on the server itself. Set it to an HTTPS address."
    if is_loopback(host):
        return f"{url} opens only on the server itself. Set IC_PUBLIC_URL to a public HTTPS address."
    if not url.lower().startswith("https://"):
        return (
            f"{url} is plain HTTP, so phones get no push notifications, and passwords are not encrypted. Put an HTTPS "
            "proxy in front of the server, and set IC_PUBLIC_URL to its address."
        )
    return f"{url} is a private address, so {_ONLY_INSIDE}" if is_private_host(host) else ""


async def _fetch_proof(database: Database, settings: Settings) -> HealthRow:
    url, challenge = settings.resolved_public_url(), secrets.token_hex(16)
    # With IC_BACKEND_URL, the address serves only files, so it cannot answer the challenge.
    asked = f"{url}/" if settings.backend_url else f"{url}{PROOF_PATH}?challenge={challenge}"
    try:
        async with (
            guard_http_call(MAX_WAIT_SECONDS),
            create_http_client() as client,
            client.stream("GET", asked) as response,
        ):
            body = await read_limited_body(response, MAX_ANSWER_BYTES, truncate=True)
    except HttpFailed as failure:
        return HealthRow(name=_NAME, state="down", detail=_explain_failure(url, failure))
    if settings.backend_url and response.is_success:
        detail = f"{url} has a valid certificate. It serves only the pages, so open it on a phone to test the rest."
        return HealthRow.valid(_NAME, detail)
    if body == build_installation_proof(database, challenge).encode():
        return HealthRow(name=_NAME, state="ok", detail=f"{url} reaches this installation with a valid certificate.")
    return _explain_other_answer(url, response)


def _explain_failure(url: str, failure: HttpFailed) -> str:
    if cause := next(
        (error for error in walk_causes(failure.error) if isinstance(error, ssl.SSLCertVerificationError)), None
    ):
        return (
            f"The certificate of {url} is not valid: {cause.verify_message.rstrip('.')}. Give the proxy a certificate "
            "for this name from a public authority, such as Let's Encrypt, "
            "or add its private authority to SSL_CERT_FILE."
        )
    if failure.is_explained:
        return f"The server could not reach {url}, because {failure}."
    return (
        f"The server got no answer from {url}. Check the DNS name, the proxy and the firewall. Some networks cannot "
        "reach their own public address, so also try it on a phone."
    )


def _explain_other_answer(url: str, response: httpx.Response) -> HealthRow:
    if response.is_redirect or response.status_code in (401, 403):
        detail = (
            f"{url} answers with status {response.status_code}, so the server cannot tell where it leads. That is "
            "expected behind a proxy that signs people in. Open it on a phone to test it."
        )
        return HealthRow(name=_NAME, state="degraded", detail=detail)
    detail = (
        f"{url} answers with status {response.status_code}, but not from this installation. Make the proxy forward "
        "all paths to this server, or correct IC_PUBLIC_URL."
    )
    return HealthRow(name=_NAME, state="down", detail=detail)


async def _explain_private_name(url: str) -> str:
    try:
        addresses = await asyncio.get_running_loop().getaddrinfo(parse_url_host(url), None)
    except OSError:  # An outgoing proxy has resolved the name, so its addresses are unknown.
        return ""
    if any(ipaddress.ip_address(address[4][0]).is_global for address in addresses):
        return ""
    return f"On the server, {url} resolves to a private address. If it does so everywhere, {_ONLY_INSIDE}"
