"""Prepares a private host whose service `shop` runs as the user `app` and allows written commands."""

from incident_commander.platforms.hosts.probe.policy import WRITTEN_FIX_CONSENT

from .private_host import PrivateHost, wait_until
from .probe_requests import action, report_of, service_in

CONSENT = f"[probe]\nwritten_fixes = {WRITTEN_FIX_CONSENT}\n"
SHOP = "[service shop]\npidfile = /run/shop.pid\nallow = run_command\n"
ROOT_LINE = "root_commands = yes\n"
DATA = "/var/lib/shop"
GATED_SCRIPT = f"echo run >>{DATA}/runs\nuntil [ -e /run/go ]; do sleep 0.05; done"
"""A script that counts its runs, and then waits for the test."""


def start_shop(host: PrivateHost, policy: str = CONSENT + SHOP, user: str = "app") -> None:
    """Start the service, which notes each SIGHUP in its data folder."""
    host.install_probe(policy)
    host.run(f"chmod 755 /run /var /var/lib; install -d -o app -g app {DATA}")
    loop = f"trap 'touch {DATA}/reloaded' HUP; touch {DATA}/started; while :; do sleep 600 & wait; done"
    host.write("/opt/shop.sh", loop)
    become = f"setpriv --reuid={user} --regid={user} --init-groups"
    # A shell cannot trap a signal that it inherits as ignored, as SIGHUP is under nohup.
    host.run(f"env --default-signal=HUP setsid {become} sh /opt/shop.sh >/dev/null 2>&1 & echo $! >/run/shop.pid")
    wait_until(lambda: "started" in host.run(f"ls {DATA}"))


def list_limits(host: PrivateHost, service: str = "shop") -> list[dict]:
    return [limits.model_dump(mode="json") for limits in service_in(report_of(host), service).command_limits]


def command(script: str, limits: dict, service: str = "shop", **fields) -> dict:
    return action("run_command", service, script=script, limits=limits, **fields)
