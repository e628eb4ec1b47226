"""Prepares a private host with a small disk, runaway processes and a service with two releases."""

import contextlib

from .private_host import PROBE, private_host, wait_until
from .probe_requests import action, report_of

POLICY = """
[service shop]
pidfile = /run/shop.pid
allow = restart, restore_release, stop_process
restart = /usr/local/bin/restart-shop

[host]
allow = stop_process, move_file, truncate_file
users = app
folders = /data/logs /data/db
move_to = /spare
"""
AS_APP = "setpriv --reuid=app --regid=app --clear-groups"
FILE = "/data/logs/export.csv"
DISK_BYTES = 8 * 2**20
SHOP = """
import os, signal, socket, sys
try:
    server = socket.create_server(("127.0.0.1", 8080))
except OSError as error:
    sys.exit(f"ERROR {error}")
with open("/run/shop.pid", "w") as file:
    print(os.getpid(), file=file)
signal.pause()
"""
RESTART_SHOP = """#!/bin/sh
echo run >>/run/runs
while [ -e /run/hold ]; do sleep 0.1; done
[ ! -e /run/shop.pid ] || while kill $(cat /run/shop.pid) 2>/dev/null; do sleep 0.01; done
rm -f /run/shop.pid
cd /srv/shop/current
setsid python3 -IS shop.py >>/var/log/shop.log 2>&1 &
while [ ! -s /run/shop.pid ] && kill -0 $! 2>/dev/null; do sleep 0.01; done
"""
WRITING_LOOP = f"while :; do head -c 1000000 /dev/zero >>{FILE}; sleep 0.1; done"


@contextlib.contextmanager
def runaway_host(policy=POLICY):
    """Start a host whose disk /data has 8 MB. The user app owns /data/logs."""
    with private_host() as host:
        host.install_probe(policy)
        host.run(f"""
            sed -i 's/^TERM_SECONDS = 10/TERM_SECONDS = 1/' {PROBE}
            mkdir /data /spare
            mount -t tmpfs -o mode=755,size={DISK_BYTES} tmpfs /data
            install -d -o app -g app /data/logs /data/db /data/other
        """)
        host.write("/usr/local/bin/restart-shop", RESTART_SHOP, 0o755)
        yield host


def start_script(host, name, script, user=AS_APP):
    """Start a shell script that belongs to no service, and return its process ID."""
    host.write(f"/opt/{name}", f"#!/bin/sh\n{script}\n", 0o755)
    return int(host.run(f"setsid {user} /opt/{name} >/dev/null 2>&1 & echo $!"))


def count_free_bytes(host):
    return int(host.run("df --output=avail -B1 /data").split()[1])


def fill_disk(host, script=WRITING_LOOP, user=AS_APP):
    pid = start_script(host, "export.sh", script, user)
    wait_until(lambda: count_free_bytes(host) == 0)
    return pid


def is_running(host, pid):
    return host.run(f"ps -o stat= -p {pid}", check=False).strip()[:1] not in ("", "Z")


def release_shop(host, code=SHOP):
    """Start the release 1 of shop, and then switch to the release 2. The user app owns the folders and the links."""
    for number, content in ((1, SHOP), (2, code)):
        host.write(f"/srv/shop/releases/{number}/shop.py", content)
    host.run(f"""
        cd /srv/shop; ln -s releases/1 current; chown -hR app:app .; restart-shop; {PROBE} sample
        {AS_APP} ln -sfn releases/2 current; restart-shop; rm /run/runs
    """)


def share_release(host, code=SHOP):
    """Release shop as `release_shop` does, while the service payments runs from the same link."""
    section = POLICY.partition("[host]")[0].replace("shop", "payments")
    host.run(f"echo '{section}' >>/etc/incident-commander/probe.ini")
    restart = RESTART_SHOP.replace("shop.", "payments.").replace("/run/runs", "/run/payments-runs")
    host.write("/usr/local/bin/restart-payments", restart, 0o755)
    for number, content in ((1, SHOP), (2, code)):
        host.write(f"/srv/shop/releases/{number}/shop.py", content)
        host.write(f"/srv/shop/releases/{number}/payments.py", SHOP.replace("shop", "payments").replace("8080", "8081"))
    for number in (1, 2):
        host.run(f"ln -sfn releases/{number} /srv/shop/current; restart-shop; restart-payments; {PROBE} sample")
    host.run("rm /run/runs /run/payments-runs")


def file_request(host, operation, path=FILE, **fields):
    inodes = {file.path: file.inode for file in report_of(host).runaway_files}
    undo = {"is_undo": False} if operation == "move_file" else {}
    return action(operation, "web-1", **{"path": path, "inode": inodes.get(path, "1"), **undo, **fields})
