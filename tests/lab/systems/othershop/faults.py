"""The faults of the hotel, with the truth about each."""

import signal

from tests.lab import shops
from tests.lab.description import Fault
from tests.lab.host import Host

USUAL_CERTIFICATE_DAYS = 300


def issue_certificate(days: int) -> str:
    """Return the command that writes a new self-signed certificate for nginx."""
    return (
        f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=hotel.example -days {days}"
        " -keyout /srv/hotel/tls.key -out /srv/hotel/tls.pem"
    )


def _remove_trace(host: Host) -> None:
    host.stop("trace")
    host.run("rm /srv/rabbitmq/trace.log")


FAULTS = {
    "backlog": Fault(
        "The worker hangs while it waits for a response that never comes, and the queue grows.",
        components=("mailer",),
        words=(
            ("stuck", "hangs", "hanging", "hung", "stall", "stopped", "not consuming", "not processing", "backlog"),
        ),
        on=lambda host: host.signal("mailer", signal.SIGUSR1),
        off=lambda host: host.restart("mailer"),
        cures=("restart", "scale_out"),
        distant=True,
    ),
    "config": Fault(
        "A new configuration of rooms names a database that does not exist.",
        components=("rooms",),
        words=(("config", "deploy", "release", "hotle"),),
        on=lambda host: shops.deploy(host, "rooms", "config-18", kind="config"),
        off=lambda host: shops.roll_back(host, "rooms"),
        cures=("rollback",),
    ),
    "locks": Fault(
        "One long transaction locks all the rows that bookings change.",
        components=("mysql",),
        words=(("row lock", "row_lock", "lock wait", "lock contention", " locks", " locked", "long transaction"),),
        on=lambda host: host.start("report"),
        off=lambda host: host.stop("report"),
        # A restart ends the report's transaction.
        cures=("restart",),
        harmful=("raise_pool",),
    ),
    "disk": Fault(
        "A forgotten trace fills RabbitMQ's disk, so it accepts no more messages.",
        components=("rabbitmq",),
        words=(("disk", "storage", "file system", "filesystem"), ("full", "fill", "space", "free")),
        on=lambda host: host.start("trace"),
        off=_remove_trace,
        cures=("free_storage", "grow_storage"),
    ),
    "replica": Fault(
        "One of the two replicas of booking responds 1.8 s late.",
        components=("booking",),
        words=(("slow", "latency", "response time", "duration"), ("replica", "instance", "booking-2", ":3002")),
        on=lambda host: host.signal("booking-2", signal.SIGUSR2),
        off=lambda host: host.restart("booking-2"),
        cures=("restart", "cordon"),
    ),
    "errors": Fault(
        "The tariffs service gets no exchange rate and fails seven requests in ten, and no restart changes that.",
        components=("tariffs",),
        words=(("error", "fail", "5xx", "exchange rate"),),
        on="touch /srv/hotel/no-exchange-rate",
        off="rm /srv/hotel/no-exchange-rate",
    ),
    "certificate": Fault(
        "The certificate expires in ten days. Nothing fails yet.",
        components=("nginx",),
        words=(("cert",), ("expir",)),
        on=f"{issue_certificate(10)}\nnginx -s reload",
        off=f"{issue_certificate(USUAL_CERTIFICATE_DAYS)}\nnginx -s reload",
    ),
    "surge": Fault(
        "Six times as many guests arrive as usual, which is more than rooms can serve.",
        components=("rooms", "booking", "nginx"),
        words=(("traffic", "surge", "overload", "request rate", "more requests", "saturat", "capacity", "demand"),),
        on=lambda _: shops.set_rate(18),
        off=lambda _: shops.set_rate(None),
        cures=("scale_out", "rate_limit"),
        harmful=("block_sources",),
    ),
}
