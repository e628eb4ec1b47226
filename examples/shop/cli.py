"""The commands of the example shop: `up` starts it, and `deploy` replaces the release of checkout."""

import argparse
import json
import os
import re
import secrets
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import deployer
from processes import Processes, ShopError
from services import RELEASES
from traffic import healthy_history, send_orders
from web import Handler, Server, post

PORTS = {
    "storefront": 18080,
    "checkout": 18081,
    "deployer": 18082,
    "prometheus": 19090,
    "alertmanager": 19093,
    "commander": 8000,
}
"""The ports that the files in config/ use. The shop listens on all but the last, which is Incident Commander's."""
FIRST_RELEASE = "1.0"
HERE = Path(__file__).resolve().parent
DATA = HERE / ".data"
INSTALL = """The shop needs Prometheus and Alertmanager. Install them in one of these ways:
  Debian or Ubuntu:  sudo apt-get install --no-install-recommends prometheus prometheus-alertmanager
  Homebrew:          brew install prometheus
  conda-forge:       conda install --channel conda-forge prometheus
With Homebrew or conda-forge, also get Alertmanager from https://prometheus.io/download/ and put it on your PATH."""


def main() -> None:
    """Run the command that the arguments name."""
    parser = argparse.ArgumentParser(prog="./shop", description="A small shop to try Incident Commander on.")
    commands = parser.add_subparsers(dest="command", required=True)
    starting = commands.add_parser("up", help="Start the shop, Prometheus and Alertmanager, and run until Ctrl-C.")
    for name, port in PORTS.items():
        starting.add_argument(f"--{name}-port", dest=name, type=int, default=port, metavar="N", help=f"Default: {port}")
    deploying = commands.add_parser("deploy", help="Deploy a release of checkout. Release 1.1 has a bug.")
    deploying.add_argument("release", choices=RELEASES)
    arguments = parser.parse_args()
    sys.stdout.reconfigure(line_buffering=True)
    try:
        if arguments.command == "up":
            up({name: getattr(arguments, name) for name in PORTS})
        else:
            deploy(arguments.release)
    except ShopError as error:
        sys.exit(str(error))


def up(ports: dict[str, int]) -> None:
    """Run the shop until Ctrl-C or SIGTERM, and then stop all its processes."""
    prometheus, promtool = _program("prometheus"), _program("promtool")
    alertmanager = _program("alertmanager", "prometheus-alertmanager")
    _require_free(ports)
    secret, alert_secret = _write_configuration(ports)
    urls = {name: f"http://127.0.0.1:{port}" for name, port in ports.items()}
    processes, stopping = Processes(DATA / "logs"), threading.Event()

    def run_service(name: str, argument: str) -> None:
        command = [sys.executable, str(HERE / "services.py"), name, str(ports[name]), argument]
        processes.start(name, command, f"{urls[name]}/metrics")

    def run_monitor(name: str, program: str, *options: str) -> None:
        common = [f"--config.file={DATA}/config/{name}.yml", f"--web.listen-address=127.0.0.1:{ports[name]}"]
        processes.start(name, [program, *common, f"--web.external-url={urls[name]}", *options], f"{urls[name]}/-/ready")

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: stopping.set())
    try:
        run_service("checkout", FIRST_RELEASE)
        run_service("storefront", str(ports["checkout"]))
        threading.Thread(target=send_orders, args=(urls["storefront"], stopping), daemon=True).start()
        run_monitor("alertmanager", alertmanager, f"--storage.path={DATA}/alertmanager", "--cluster.listen-address=")
        _write_history(promtool, ports)
        run_monitor("prometheus", prometheus, f"--storage.tsdb.path={DATA}/prometheus")
        tool = deployer.Deployer(
            lambda release: run_service("checkout", release), FIRST_RELEASE, urls["commander"], alert_secret
        )
        threading.Thread(target=deployer.server(tool, ports["deployer"], secret).serve_forever, daemon=True).start()
        print(f"The shop is running with checkout {FIRST_RELEASE}.")
        print(f"  Prometheus:    {urls['prometheus']}\n  Alertmanager:  {urls['alertmanager']}\nCtrl-C stops it.")
        while not stopping.is_set():
            processes.check()
            time.sleep(0.5)
    except ShopError:
        if not stopping.is_set():  # Ctrl-C also reaches the other processes, so they are expected to exit.
            raise
    finally:
        processes.stop_all()
    print("The shop has stopped.")


def deploy(release: str) -> None:
    """Ask the running shop to deploy a release of checkout."""
    body = json.dumps({"release": release}).encode()
    try:
        port = json.loads((DATA / "ports.json").read_text())["deployer"]
        signature = deployer.signature((DATA / "secret").read_text(), "POST", "", body, int(time.time()))
        result = post(f"http://127.0.0.1:{port}/deploy", body, {"Incident-Commander-Signature": signature})
    except OSError as error:
        raise ShopError(f"The shop did not respond ({error}). Start it with ./shop up.") from error
    if result["status"] != "succeeded":
        raise ShopError(result["detail"])
    print(result["detail"])


def _program(*names: str) -> str:
    for name in names:
        if path := shutil.which(name):
            return path
    raise ShopError(f"The program {names[0]} was not found. {INSTALL}")


def _require_free(ports: dict[str, int]) -> None:
    for name, port in ports.items():
        try:
            if name != "commander":
                Server(port, Handler).server_close()
        except (OSError, OverflowError) as error:
            raise ShopError(f"Port {port} cannot be used ({error}). Choose another with --{name}-port.") from error


def _write_configuration(ports: dict[str, int]) -> tuple[str, str]:
    """Copy config/ to .data/config/ and .env with the chosen ports. Return the runbook's and the alerts' secret."""
    os.umask(0o077)
    (DATA / "config").mkdir(parents=True, exist_ok=True)
    secret, alert_secret = _provide_secret(DATA / "secret"), _provide_secret(DATA / "alert-secret")
    chosen = {str(PORTS[name]): str(port) for name, port in ports.items()}
    chosen |= {"RANDOM-SECRET": secret, "ALERT-SECRET": alert_secret}
    for file in (HERE / "config").iterdir():
        text = re.sub(rf"\b({'|'.join(chosen)})\b", lambda found: chosen[found[0]], file.read_text())
        (HERE / ".env" if file.name == "settings" else DATA / "config" / file.name).write_text(text)
    (DATA / "ports.json").write_text(json.dumps(ports))
    return secret, alert_secret


def _provide_secret(file: Path) -> str:
    if not file.exists():
        file.write_text(secrets.token_hex(24))
    return file.read_text()


def _write_history(promtool: str, ports: dict[str, int]) -> None:
    """Replace the data of the last run with a healthy hour."""
    history, storage = DATA / "history.txt", DATA / "prometheus"
    if storage.exists():
        shutil.rmtree(storage)
    history.write_text("".join(healthy_history(ports)))
    command = [promtool, "tsdb", "create-blocks-from", "openmetrics", str(history), str(storage)]
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode:
        raise ShopError(f"promtool could not import {history}: {done.stderr}")
