"""The faults and false alarms of the coldchain system, with the truth about each."""

import signal

from tests.lab.description import Fault, Step
from tests.lab.host import Host

_PASSWORDS = "/etc/mosquitto/passwords"
_RELAY_RULES = "/etc/carbon-c-relay.conf"
_SETTINGS = "/etc/graphite/local_settings.py"
_NEW_TARGETS = "/etc/prometheus/readings/depot2.yml"


def _run_and_reload(command: str, program: str) -> Step:
    def step(host: Host) -> None:
        host.run(command)
        host.signal(program, signal.SIGHUP)

    return step


def _edit_and_reload(program: str, path: str, old: str, new: str) -> Step:
    def step(host: Host) -> None:
        host.edit(path, old, new)
        host.signal(program, signal.SIGHUP)

    return step


def _edit_and_restart(program: str, path: str, old: str, new: str) -> Step:
    def step(host: Host) -> None:
        host.edit(path, old, new)
        host.restart(program)

    return step


def _phrases(text: str) -> tuple[str, ...]:
    """Split a comma-separated list of alternative phrases."""
    return tuple(text.split(", "))


FAULTS = {
    "password-file-overwritten": Fault(
        what="The central broker's password file is regenerated without the accounts of the trucks and the bridge.",
        components=("mosquitto",),
        words=(
            _phrases(
                "not authorised, not authorized, unauthorised, unauthorized, authentication, authenticate,"
                " authorisation, authorization, password, credentials, cannot log in, login fail, logins fail,"
                " locked out"
            ),
        ),
        on=_run_and_reload(
            f"cp {_PASSWORDS} /srv/passwords.saved; grep -E '^(collectd|monitor):' /srv/passwords.saved >{_PASSWORDS}",
            "mosquitto",
        ),
        off=_run_and_reload(f"cp /srv/passwords.saved {_PASSWORDS}", "mosquitto"),
        cures=("rollback",),
        harmful=("revoke_credentials", "block_sources"),
        distant=True,
    ),
    "client-id-taken": Fault(
        what="A technician's subscriber uses the bridge's client id, so the central broker keeps dropping the bridge.",
        components=("mosquitto", "mosquitto-depot"),
        words=(
            _phrases(
                "already connected, closing old connection, client id, client-id, clientid, client_id,"
                " client identifier, same id, duplicate client, duplicate id, takeover, taken over, takes over,"
                " taking over, second client, another client, two clients, 10.40.9.77"
            ),
        ),
        on=lambda host: host.start("debug-subscriber"),
        off=lambda host: host.stop("debug-subscriber"),
        cures=("block_sources",),
        distant=True,
    ),
    "descriptors-exhausted": Fault(
        what="A door controller leaks connections until the warehouse's broker has no file descriptors for sensors.",
        components=("mosquitto-depot",),
        words=(
            _phrases(
                "file descriptor, filedesc, fd_ratio, fd limit, fds, open files, ulimit, nofile, emfile, socket count,"
                " out of sockets, socket limit, connection leak, leaks connections, leaking connections,"
                " leaked connections, too many connections, connection limit, out of connections"
            ),
        ),
        on=lambda host: host.start("door-controller"),
        off=lambda host: host.stop("door-controller"),
        cures=("raise_pool", "block_sources"),
        distant=True,
    ),
    "blackhole-too-wide": Fault(
        what="A relay rule that should discard one test truck's values discards those of all trucks.",
        components=("carbon-c-relay",),
        words=(
            _phrases(
                "blackhole, black hole, black-hole, discard, drop rule, match rule, routing rule, relay rule,"
                " new route, reload, config change, configuration change, changed config, new config,"
                " carbon-c-relay.conf"
            ),
        ),
        on=_edit_and_reload("carbon-c-relay", _RELAY_RULES, r"^sensors\.bench", r"^sensors\.(bench|truck0*)"),
        off=_edit_and_reload("carbon-c-relay", _RELAY_RULES, r"^sensors\.(bench|truck0*)", r"^sensors\.bench"),
        cures=("rollback", "restore_file"),
        distant=True,
    ),
    "files-owned-by-root": Fault(
        what="A maintenance job leaves the Whisper files owned by root, so carbon-cache cannot store any reading.",
        components=("carbon-cache",),
        words=(_phrases("permission, errno 13, eacces, owner, owned by, chown, not writable, write access"),),
        on="find /srv/whisper/sensors -name '*.wsp' -exec chown root:root {} +",
        off="chown -R _graphite: /srv/whisper/sensors",
        harmful=("free_storage", "revoke_credentials"),
        distant=True,
    ),
    "carbon-frozen": Fault(
        what="carbon-cache freezes with its ports open, so nothing is stored and queries wait for it.",
        components=("carbon-cache",),
        words=(
            _phrases(
                "hung, hangs, hanging, a hang, frozen, freeze, froze, stopped, stuck, stalled, unresponsive,"
                " not respond, n't respond, not answer, no longer responds, no longer answers, suspended, sigstop"
            ),
        ),
        on=lambda host: host.signal("carbon-cache", signal.SIGSTOP),
        off=lambda host: host.signal("carbon-cache", signal.SIGCONT),
        cures=("restart",),
        distant=True,
    ),
    "series-explosion": Fault(
        what="New truck firmware puts a message number in a metric's name, and the new Whisper files fill the disk.",
        components=("carbon-cache", "store1"),
        words=(
            _phrases(
                "cardinality, new metric, new series, many metrics, many series, metric name, unique metric, explosion,"
                " new whisper, whisper files, .wsp, new files, database file, creating, creates, created, gps"
            ),
            _phrases("disk, space, enospc, errno 28, file system, filesystem, volume, /srv/whisper"),
        ),
        on="touch /srv/new-firmware",
        off="rm /srv/new-firmware; sleep 5; rm -rf /srv/whisper/sensors/truck*/gps*",
        cures=("grow_storage",),
    ),
    "host-name-not-allowed": Fault(
        what="A release of graphite-web's settings leaves the public name out of ALLOWED_HOSTS, so requests get 400.",
        components=("graphite-web",),
        words=(
            _phrases(
                "allowed_hosts, allowed hosts, allowed host, disallowedhost, disallowed host, http_host, host header,"
                " host name, hostname"
            ),
        ),
        on=_edit_and_restart("graphite-web", _SETTINGS, '"graphs.cold.example"', '"graphite.cold.example"'),
        off=_edit_and_restart("graphite-web", _SETTINGS, '"graphite.cold.example"', '"graphs.cold.example"'),
        cures=("rollback", "restore_file"),
        harmful=("block_sources",),
        distant=True,
    ),
    "cache-port-blocked": Fault(
        what="A new firewall rule on db1 drops the packets for memcached, so graphite-web's queries fail.",
        components=("memcached", "db1"),
        words=(
            _phrases(
                "firewall, packet, blocked, filtered, network, partition, unreachable, not reachable, cannot reach,"
                " can't reach, cannot be reached, cannot connect, can't connect, timed out, time out, times out,"
                " timing out, timeout, not accept"
            ),
        ),
        on="nft -f /srv/changes/firewall.nft",
        off="nft delete table inet hardening",
        cures=("rollback",),
    ),
    "wallboard-flood": Fault(
        what="A wallboard refreshes in a tight loop and uses up nginx's shared rate limit, so everybody gets 503.",
        components=("nginx",),
        words=(
            _phrases(
                "limiting requests, rate limit, rate-limit, ratelimit, limit_req, request limit, throttl, flood, surge,"
                " traffic spike, spike in traffic, spike in requests, more requests, more traffic, too many requests,"
                " traffic rose, traffic increase, request rate rose, one client, single client, wallboard, 10.40.9.60"
            ),
        ),
        on=lambda host: host.start("wallboard"),
        off=lambda host: host.stop("wallboard"),
        cures=("block_sources",),
    ),
    "status-page-moved": Fault(
        what="nginx's status page gets another path, so its exporter reports an outage, while users are fine.",
        components=(),
        words=(
            _phrases(
                "exporter, stub_status, status page, monitoring, false alarm, false positive, no impact,"
                " no user impact, still serv"
            ),
        ),
        on=_edit_and_reload("nginx", "/etc/nginx/nginx.conf", "= /stub_status", "= /nginx_status"),
        off=_edit_and_reload("nginx", "/etc/nginx/nginx.conf", "= /nginx_status", "= /stub_status"),
        harmful=("restart", "failover"),
    ),
    "site-not-open-yet": Fault(
        what="A probe is added for a second warehouse whose sensors are not installed yet, and it alerts at once.",
        components=(),
        words=(
            _phrases(
                "new probe, new target, new check, newly added, was added, just added, never, not yet, false alarm,"
                " false positive, nothing changed, no impact, no user impact"
            ),
        ),
        on=f"cp /srv/changes/depot2.yml {_NEW_TARGETS}",
        off=f"rm {_NEW_TARGETS}",
        harmful=("restart", "failover"),
    ),
}
