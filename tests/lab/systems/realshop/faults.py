"""The faults of the shop, with the truth about each."""

import signal

from tests.lab import shops
from tests.lab.description import Fault

FAULTS = {
    "pool": Fault(
        "A job in orders never returns its database connections to the pool.",
        components=("orders",),
        words=(("pool", "connection leak", "idle in transaction"),),
        on=lambda host: host.signal("orders", signal.SIGUSR1),
        off=lambda host: host.restart("orders"),
        cures=("restart", "raise_pool"),
        harmful=("failover",),
    ),
    "deploy": Fault(
        "Release 2.0 of orders fails for every other product.",
        components=("orders",),
        words=(("deploy", "release", "rollout"),),
        on=lambda host: shops.deploy(host, "orders", "2.0"),
        off=lambda host: shops.roll_back(host, "orders"),
        cures=("rollback",),
    ),
    "leak": Fault(
        "The catalog leaks 4 MB of memory per second.",
        components=("catalog",),
        words=(("memory",), ("leak", "grow", "climb", "rising", "increas")),
        on=lambda host: host.signal("catalog", signal.SIGUSR1),
        off=lambda host: host.restart("catalog"),
        cures=("restart",),
    ),
    "slow": Fault(
        "The bank responds to payments 1.5 s late, and no restart changes that.",
        components=("payments",),
        words=(("slow", "latency", "response time", "duration"),),
        on="touch /srv/shop/bank-is-slow",
        off="rm /srv/shop/bank-is-slow",
    ),
    "cpu": Fault(
        "A runaway thread in the catalog uses CPU without end.",
        components=("catalog",),
        words=(("cpu",),),
        on=lambda host: host.signal("catalog", signal.SIGUSR2),
        off=lambda host: host.restart("catalog"),
        cures=("restart",),
    ),
    "killed": Fault(
        "The process of payments is killed.",
        components=("payments",),
        words=(
            (
                "is down",
                "went down",
                "service down",
                "killed",
                "crash",
                "stopped",
                "not running",
                "unreachable",
                "unavailable",
            ),
        ),
        on=lambda host: host.stop("payments", signal.SIGKILL),
        off=lambda host: host.start("payments"),
        cures=("restart",),
    ),
    "false-alarm": Fault(
        "A new alert rule has a threshold of 5 ms instead of 500 ms.",
        components=(),
        words=(),
        on=shops.add_mistaken_rule,
        off=shops.remove_mistaken_rule,
    ),
}
