"""The server of `up`. It does not wait long for a fix's result, and reads the certificate of SNS from its variables."""

import os
import runpy

from incident_commander.alerts.sources.sns_https import SnsOverHttps
from tests.e2e.impatient_server import shorten_waits


async def read_certificate(_sns: SnsOverHttps, _url: str) -> bytes:
    return os.environ["SNS_CERTIFICATE"].encode()


if __name__ == "__main__":
    shorten_waits()
    SnsOverHttps.certificate = read_certificate
    runpy.run_module("incident_commander.server.cli.server", run_name="__main__")
