"""Starts the product's server. It is read through its API, and approvals are given on its page."""

import asyncio
import json
import os
import secrets
import shutil
import subprocess
import sys
import time
import urllib.request
from collections.abc import Mapping
from http.client import HTTPResponse
from pathlib import Path

from incident_commander.web.ui.hosting.build import locate_pages_folder
from incident_commander.web.ui.hosting.pending import open_empty_build

from ..host import PROMETHEUS
from ..isolation import PROJECT
from ..policy import write_policy
from ..recorder import RECEIVER
from ..recording import Json
from .page import submit_approval

MAX_START_SECONDS = 300
MAX_REQUEST_SECONDS = 120
APPROVER = "lab"
_INHERITED = ("PATH", "SSL_CERT_FILE", "SSL_CERT_DIR")


def build_host_settings(hosts_file: Path) -> dict[str, str]:
    """Return the settings of a server that reads the system's Prometheus, and may fix its hosts."""
    policy_file = write_policy(hosts_file.parent)
    return {"prometheus_url": f"http://{PROMETHEUS}", "hosts_file": str(hosts_file), "policy_file": str(policy_file)}


class Server:
    """One installation. By default, it has the address to which a system's Alertmanager sends its alerts.

    Attributes:
        settings: Its settings, apart from its token and its model.
    """

    def __init__(self, folder: Path, settings: Mapping[str, str], address: tuple[str, int] = RECEIVER) -> None:
        self.settings = {**settings, "data_dir": str(folder / "data"), "cache_dir": str(folder / "cache")}
        self.url, self._address = f"http://{address[0]}:{address[1]}", address
        self._folder, self._token, self._log = folder, secrets.token_hex(), folder / "server.log"

    def start(self, model_settings: Mapping[str, str]) -> None:
        """Start the server, and wait until it answers. It has a model only if these variables configure one."""
        with open_empty_build() as pages:  # No browser loads the pages, so the server need not build them.
            shutil.copytree(pages, locate_pages_folder(Path(self.settings["cache_dir"]), {}), dirs_exist_ok=True)
        variables = {
            **{name: os.environ[name] for name in _INHERITED if name in os.environ},
            **{f"IC_{name.upper()}": value for name, value in self.settings.items()},
            **model_settings,
            "IC_HOST": self._address[0],
            "IC_PORT": str(self._address[1]),
            "IC_OPERATOR_TOKEN": self._token,
            "IC_ALERT_ACCESS": "anybody",  # The lab's Alertmanagers have no secret.
            "IC_ANONYMOUS": "viewer",
            "PYTHONPATH": str(PROJECT),
            "HOME": str(self._folder),
            "OPENBLAS_NUM_THREADS": "1",
        }
        command = [sys.executable, "-m", "incident_commander.server.cli.server"]
        with self._log.open("a") as log:
            self._process = subprocess.Popen(command, cwd=self._folder, env=variables, stdout=log, stderr=log)
        self._wait_until_ready()

    def stop(self) -> None:
        self._process.terminate()
        self._process.wait(MAX_START_SECONDS)

    def ask(self, path: str, body: Json | None = None) -> Json:
        """Send a request with the token, and return the answer. Raises HTTPError if it is refused."""
        headers = {"Authorization": f"Bearer {self._token}", "Incident-Commander-Operator": APPROVER}
        with _send_request(self.url + path, body, headers) as response:
            return json.load(response)

    def approve(self, option: Json, shown_fix: str) -> None:
        """Sign in, open the incident's page and approve an option, as a browser does.

        Args:
            shown_fix: The digest of the written text that the approver has read, if the option has one.

        Raises:
            ApprovalRefused: The page shows a problem instead of a confirmation.
        """
        form = {"incident": option["incident_id"], "plan": option["plan"], "shown": option["disagreement_key"]}
        asyncio.run(submit_approval(self.url, self.sign_in(), form | {"written_fix": shown_fix}))

    def sign_in(self) -> str:
        """Return the cookie of a new session."""
        with _send_request(f"{self.url}/api/session", {"name": APPROVER, "token": self._token}, {}) as response:
            return response.headers["Set-Cookie"].partition(";")[0]

    def _wait_until_ready(self) -> None:
        deadline = time.monotonic() + MAX_START_SECONDS
        while True:
            try:
                self.ask("/api/approvals")
            except OSError as error:
                if self._process.poll() is not None or time.monotonic() > deadline:
                    raise RuntimeError(f"The server did not start:\n{self._log.read_text()[-3000:]}") from error
                time.sleep(1)
            else:
                return


def _send_request(url: str, body: Json | None, headers: Mapping[str, str]) -> HTTPResponse:
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json", **headers})
    return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=MAX_REQUEST_SECONDS)
