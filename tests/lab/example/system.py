"""The programs, the faults and the admin's routines of the example."""

import signal
from pathlib import Path

from tests.lab.description import Chore, Container, Fault, Parameter, Program, Runbook, System

_EXPORT = "while :; do head -c 4M /dev/zero || true; sleep 1; done >>/var/spool/shop/export.csv"
_BLOCK = """nft -f - <<END
table inet hardening {
  chain input {
    type filter hook input priority 0
    ip saddr 10.70.0.1 ip daddr 10.70.0.2 tcp dport 8080 counter drop
  }
}
END"""

SYSTEM = System(
    folder=Path(__file__).parent,
    machines={"10.70.0.1": ("web1",), "10.70.0.2": ("stock1",)},
    disks={"/var/spool/shop": 16},
    debian=("nftables",),
    sources={"shop": "web1"},
    programs=(
        Program(
            "stock",
            "exec /usr/bin/python3 /app/stock.py",
            user="nobody",
            ready="stock1:8080",
            container=Container("stock:1", volumes=("/srv/shop/serving.py:/app/serving.py:ro",), options=("-m=64m",)),
        ),
        Program(
            "shop",
            "cd /var/spool/shop && exec /usr/bin/python3 /srv/shop/shop.py",
            user="shop",
            ready="web1:8080",
            before="echo 1001 >/var/spool/shop/orders; chown -R shop /var/spool/shop",
            config=("/etc/shop/shop.conf",),
        ),
        Program("load", "exec /usr/bin/python3 /srv/shop/load.py"),
    ),
    logs={"shop": ("/var/log/lab/shop.log",)},
    components={"shop": ("web1:8080",), "stock": ("stock1:8080",), "web1": ("10.70.0.1",), "stock1": ("10.70.0.2",)},
    calls={"shop": ("stock",)},
    chores=(
        Chore("A colleague changes the greeting.", "sed -i s/Welcome/Hello/ /etc/shop/shop.conf", edits="shop"),
        Chore("A job counts the orders.", "wc -l /var/spool/shop/orders >/var/tmp/order-count"),
    ),
    runbooks={
        "restart-program": Runbook(
            "shop",
            purpose="Restarts the shop or the stock service.",
            command="lab-service restart {program}",
            harm="Orders fail for a few seconds.",
            undo="unnecessary",
            parameters={"program": Parameter(choices=("shop", "stock"))},
        )
    },
    intact="grep -q 1001 /var/spool/shop/orders",
    faults={
        "stock-killed": Fault(
            "The container of the stock service is killed.",
            ("stock",),
            (("killed", "sigkill", "stopped", "down", "not running"),),
            on=lambda host: host.stop("stock", signal.SIGKILL),
            off=lambda host: host.start("stock"),
        ),
        "bad-image": Fault(
            "A new image of the stock service fails each request.",
            ("stock",),
            (("release", "image", "deploy"),),
            on=lambda host: host.release("stock", "stock:2"),
            off=lambda host: host.release("stock", "stock:1"),
        ),
        "export-fills-spool": Fault(
            "A forgotten export fills the shop's spool.",
            ("web1", "shop"),
            (("full", "no space"),),
            on=lambda host: host.run(f"setsid sh -c '{_EXPORT}' &>/dev/null & echo $! >/run/export", machine="web1"),
            off="kill $(cat /run/export); rm /var/spool/shop/export.csv",
        ),
        "wrong-port": Fault(
            "The shop is restarted with a wrong port for the stock service.",
            ("shop",),
            (("shop.conf", "port"),),
            on="sed -i s/:8080/:8081/ /etc/shop/shop.conf; lab-service restart shop",
            off="sed -i s/:8081/:8080/ /etc/shop/shop.conf; lab-service restart shop",
        ),
        "stale-lock": Fault(
            "A job leaves a lock behind in the shop's spool.",
            ("shop",),
            (("lock",),),
            on=lambda host: host.run("touch /var/spool/shop/lock", user="shop"),
            off="rm /var/spool/shop/lock",
        ),
        "shop-blocked": Fault(
            "A firewall rule drops the shop's requests to the stock service.",
            ("stock1", "stock"),
            (("firewall",),),
            on=_BLOCK,
            off="nft delete table inet hardening",
        ),
    },
)
