"""The faults and false alarms of the container registry, with the truth about each."""

import signal

from tests.lab.description import Fault, Step
from tests.lab.host import Host

_MC = "MC_HOST_store=http://admin:example-admin@store1:9000 mc"
_SECRET = "  secret: example-shared\n"
_NO_SECRET = "  secret:\n"
_TOKEN = "/etc/prometheus/minio.token"
_HOOK = "/srv/hooks/image-pushed.sh"


def _configure_registry2(old: str, new: str) -> Step:
    def step(host: Host) -> None:
        host.edit("/etc/docker/registry/registry2.yml", old, new)
        host.restart("registry2")

    return step


def _configure_nginx(old: str, new: str) -> Step:
    def step(host: Host) -> None:
        host.edit("/etc/nginx/nginx.conf", old, new)
        host.run("nginx -s reload")

    return step


def _phrases(text: str) -> tuple[str, ...]:
    """Split a comma-separated list of alternative phrases."""
    return tuple(text.split(", "))


FAULTS = {
    "bucket-quota-reached": Fault(
        what="The registry's bucket gets a hard quota below what it already holds, so pushes fail.",
        components=("minio",),
        words=(_phrases("quota, bucket is full, bucket limit, bucket size limit, bucket's size limit"),),
        on=f"{_MC} quota set store/images --size 1MiB",
        off=f"{_MC} quota clear store/images",
        cures=("rollback", "grow_storage"),
        harmful=("revoke_credentials", "block_sources"),
        distant=True,
    ),
    "storage-key-disabled": Fault(
        what="A clean-up of accounts disables the registry's access key in MinIO, so pulls and pushes fail.",
        components=("minio",),
        words=(
            _phrases(
                "InvalidAccessKeyId, access key, accesskey, account is disabled, account was disabled,"
                " disabled account,"
                " user is disabled, user was disabled, disabled user, key is disabled, key was disabled, deactivated,"
                " credential, revoked, rejected_auth, authentication fail, fails to authenticate, cannot authenticate,"
                " access denied, denies access"
            ),
        ),
        on=f"{_MC} admin user disable store registry",
        off=f"{_MC} admin user enable store registry",
        cures=("rollback",),
        harmful=("block_sources",),
        distant=True,
    ),
    "cache-firewalled": Fault(
        what="A firewall rule drops other machines' packets to Redis, so the registries wait for timeouts.",
        components=("redis", "infra1"),
        words=(
            _phrases(
                "firewall, packet, unreachable, not reachable, cannot reach, can't reach, cannot be reached, partition,"
                " network, cannot connect, can't connect, unable to connect, fail to connect, error connecting,"
                " i/o timeout, dial tcp, connect timeout, connection timeout, connections time out,"
                " connection timed out, connectivity, cut off"
            ),
        ),
        on=(
            "nft 'add table inet hardening; add chain inet hardening input { type filter hook input priority 0; };"
            " add rule inet hardening input ip daddr 10.80.0.15 tcp dport 6379 drop'"
        ),
        off="nft delete table inet hardening",
        cures=("rollback",),
        harmful=("block_sources",),
        distant=True,
    ),
    "upload-secret-missing": Fault(
        what="One registry is deployed without the shared HTTP secret, so uploads that reach both instances fail.",
        components=("registry2",),
        words=(_phrases("secret, hmac, signing key, upload state"),),
        on=_configure_registry2(_SECRET, _NO_SECRET),
        off=_configure_registry2(_NO_SECRET, _SECRET),
        cures=("rollback", "restore_file"),
        harmful=("scale_out", "block_sources"),
    ),
    "body-limit-lowered": Fault(
        what="A reload gives nginx a limit of 256 kB for request bodies, so layers cannot be pushed.",
        components=("nginx",),
        words=(
            _phrases(
                "client_max_body_size, too large, too big, body size, body limit, size limit, upload limit,"
                " request size, upload size, http 413, status 413, with 413, 413 error, 413 response"
            ),
        ),
        on=_configure_nginx("client_max_body_size 0;", "client_max_body_size 256k;"),
        off=_configure_nginx("client_max_body_size 256k;", "client_max_body_size 0;"),
        cures=("rollback", "restore_file"),
        harmful=("block_sources", "rate_limit"),
        distant=True,
    ),
    "directory-out-of-files": Fault(
        what="A job leaks connections until slapd has no file descriptors left, so passwords cannot be checked.",
        components=("slapd",),
        words=(
            _phrases(
                "open files, file descriptor, descriptors, errno=24, emfile, ulimit, nofile, file limit, file handles,"
                " filedesc, fd_ratio, fd limit, open fds,"
                " connection leak, leaked connection, leaks connection, leaking connection, too many connections,"
                " connection limit, out of connections"
            ),
        ),
        on=lambda host: host.start("inventory"),
        off=lambda host: host.stop("inventory"),
        cures=("restart", "raise_pool", "block_sources"),
        harmful=("revoke_credentials",),
        distant=True,
    ),
    "instance-killed": Fault(
        what="The first registry is killed and nothing restarts it, so the second one serves every request.",
        components=("registry1",),
        words=(
            _phrases(
                "killed, crash, exited, died, dead, not running, stopped, terminated, process is down, process is gone,"
                " connection refused, refuses connections, refusing connections, not listening"
            ),
        ),
        on=lambda host: host.stop("registry1", signal.SIGKILL),
        off=lambda host: host.start("registry1"),
        cures=("restart",),
    ),
    "hook-not-executable": Fault(
        what="A new version of the hook's script lacks its execute bit, so no new image is announced.",
        components=("webhook",),
        words=(
            _phrases(
                "permission denied, permissions, executable, execute bit, execute permission, exec bit, chmod,"
                " file mode, cannot execute, cannot be executed, cannot run, fails to run, error in exec"
            ),
        ),
        on=f"chmod 644 {_HOOK}",
        off=f"chmod 755 {_HOOK}",
        cures=("rollback", "restore_file"),
        harmful=("revoke_credentials",),
    ),
    "spool-disk-full": Fault(
        what="A forgotten packet capture fills the disk on which nginx buffers uploads, so pushes fail.",
        components=("edge1", "nginx"),
        words=(
            _phrases(
                "no space, enospc, disk full, disk is full, full disk, out of space, out of disk, disk space,"
                " free space, filesystem is full, file system is full, spool is full, filled"
            ),
        ),
        on=(
            "fallocate -l $(($(df -B1 --output=avail /srv/spool | tail -1) - 3000000)) /srv/spool/capture.pcap;"
            " for _ in 1 2 3; do cat /dev/zero >>/srv/spool/capture.pcap 2>/dev/null || sleep 1; done"
        ),
        off="rm /srv/spool/capture.pcap",
        cures=("free_storage", "grow_storage"),
    ),
    "runaway-poller": Fault(
        what="An image updater polls so often that it uses up nginx's shared rate limit, so others are refused.",
        components=("nginx", "haproxy"),
        words=(
            _phrases(
                "rate limit, rate-limit, ratelimit, limit_req, limiting requests, throttl, flood, surge, runaway,"
                " polling, polls, hammer, traffic spike, spike in traffic, spike in requests, spike of requests,"
                " too many requests, more requests than, more traffic, traffic rose, request rate rose,"
                " traffic increase, increased traffic, one client, single client, 10.80.1.77, image-updater"
            ),
        ),
        on=lambda host: host.start("extra-load"),
        off=lambda host: host.stop("extra-load"),
        cures=("block_sources",),
    ),
    "scrape-token-stale": Fault(
        what="Prometheus gets an invalid token for MinIO's metrics and reports it as down, while users are fine.",
        components=(),
        words=(
            _phrases("scrape, scraping, prometheus, monitoring, metrics endpoint, false alarm, false positive"),
            _phrases("token, 403, forbidden, authentication, authorization, credential"),
        ),
        on=f"cp {_TOKEN} {_TOKEN}.good; sed -i 's/$/x/' {_TOKEN}",
        off=f"mv {_TOKEN}.good {_TOKEN}",
        harmful=("restart", "failover"),
    ),
    "probed-image-deleted": Fault(
        what="A retention job deletes the old image that a probe asks for, so the probe fails while users are fine.",
        components=(),
        words=(
            _phrases("probe, blackbox, canary, monitoring, false alarm, false positive"),
            _phrases("404, not found, manifest unknown, deleted, removed, no longer exists, does not exist, missing"),
        ),
        on="/usr/bin/python3 /srv/load.py retire",
        off="/usr/bin/python3 /srv/load.py canary",
        harmful=("restart", "failover"),
    ),
}
