"""Recognises the processes and files that no action may touch, whatever the policy file allows."""

from __future__ import annotations

import contextlib
import os
import re
import stat
from collections.abc import Iterator
from functools import cached_property
from itertools import islice

from ..collectors.sockets import list_sockets
from ..errors import Refused
from ..history import Process, Sample, get_spare_path, get_state_path
from ..limits import MAX_DISK_ENTRIES
from ..policy import Policy
from ..system import NEVER_READ, is_inside, matches_pattern
from .holders import FileHolders

ACCESS_PROGRAMS = (
    "sshd*", "dropbear", "amazon-ssm-agen*", "ssm-*", "auditd", "audisp*", "auditbeat", "incident-comman*",
)  # fmt: skip
"""The programs through which a host is reached and audited, including the probe."""
SYSTEM_PROGRAMS = (
    "systemd*", "init", "dbus-*", "cron", "crond", "atd", "dockerd", "containerd*", "conmon", "kubelet", "supervisord",
    "runsv*", "s6-s*", "PM2 *", "NetworkManager", "dhclient", "dhcpcd", "tailscaled", "openvpn",
)  # fmt: skip
"""The programs without which other services, or the network, would fail."""
DATA_STORE_PROGRAMS = (
    "postgres", "postmaster", "mysqld*", "mariadbd*", "mongod", "mongos", "redis-server", "valkey-server",
    "keydb-server", "dragonfly", "memcached", "etcd", "consul", "vault", "influxd*", "clickhouse-serv*", "clckhouse-*",
    "cockroach", "scylla", "sqlservr", "oracle*", "ora_*", "db2sysc", "firebird", "slapd", "ns-slapd", "nats-server",
    "mosquitto", "beanstalkd", "nsqd", "redpanda", "minio", "ceph-*", "glusterfs*", "prometheus", "victoria-metric*",
    "meilisearch", "typesense-serve*", "searchd", "qdrant", "tarantool", "arangod", "rethinkdb", "tikv-server",
)  # fmt: skip
DATA_STORE_RUNTIMES = ("java", "beam*")
DATA_STORE_PORTS = frozenset((1883, 2181, 5672, 5984, 6650, 7687, 8983, 9042, 9092, 9200, 9300, 61616))
DATA_STORE_NAMES = re.compile(r"cassandra|couch|elastic|opensearch|kafka|zookeeper|solr|neo4j|pulsar|artemis|mq\b")
"""A data store that runs on one of `DATA_STORE_RUNTIMES` is known by its port, or by the name of its service."""
GUARDED_FILES = (
    *NEVER_READ, "/etc/*", "/boot/*", "/bin/*", "/sbin/*", "/lib/*", "/lib64/*", "/usr/bin/*", "/usr/sbin/*",
    "/usr/lib*", "/var/lib/dpkg/*", "/var/lib/rpm/*", "/var/lib/amazon/*", "*audit*", "*/ssh/*",
    "*/sshd*", "*/log/journal/*", "*/log/lastlog", "*/incident-commander/*", "*/incident-commander-probe*",
)  # fmt: skip
DATA_FILES = (
    "*.wal", "*-wal", "*/wal/*", "*/pg_wal/*", "*/pg_xlog/*", "*-journal", "*.journal", "*/journal/*", "*/kahadb/*",
    "*/commitlog*", "*/ib_logfile*", "*/#ib_redo*", "*/ibdata*", "*.ibd", "*-bin.[0-9]*", "*/binlog.[0-9]*",
    "*/aria_log*", "*.rdb", "*.aof", "*.wt", "*.sst", "*.ldb", "*.mdb", "*.db", "*.sqlite", "*.sqlite3", "*.dbf",
    "*.[ml]df", "*.qcow2", "*.vmdk", "*.vdi", "*.vhd*", "*/jetstream/*", "*/mnesia/*", "*/version-2/*",
)  # fmt: skip
DATA_STARTS = (b"SQLite format", b"\xfebin", b"\xfdbin")
"""The first bytes of a SQLite database, and of a plain or an encrypted binary log or relay log of MySQL."""
NUMBERED_SEGMENT = re.compile(r".*/(?:0\d{5,}\.\w+|[0-9a-f]{24})")
"""Matches the segments of Kafka, RocksDB and PostgreSQL, such as 000123.log."""
DATA_FOLDERS = (
    "/var/lib/postgresql/*", "/var/lib/pgsql/*", "/var/lib/mysql*", "/var/lib/mongo*", "/var/lib/redis/*",
    "/var/lib/valkey/*", "/var/lib/etcd/*", "/var/lib/influxdb*", "/var/lib/clickhouse/*", "/var/lib/cassandra/*",
    "/var/lib/elasticsearch/*", "/var/lib/opensearch/*", "/var/lib/kafka/*", "/var/lib/zookeeper/*",
    "/var/lib/rabbitmq/*", "/var/lib/couchdb/*", "/var/lib/ldap/*", "/var/lib/prometheus/*", "/var/lib/ceph/*",
)  # fmt: skip
DATA_FOLDER_MARKS = (
    "PG_VERSION", "ibdata1", "WiredTiger", "CURRENT", "meta.properties", "node.lock", "dump.rdb", "appendonlydir",
    "commitlog", ".minio.sys", "write.lock",
)  # fmt: skip
"""The entries by which a data folder is recognised, wherever it is and also while its store is stopped."""
LOG_NAME = re.compile(r".*(?:[._-]log|\.err|\.out|/logfile|/syslog|/messages)(?:[._-][\d._-]+)?")
LOG_FOLDER = re.compile(r"/logs?/")
SCRATCH_FOLDERS = ("/tmp", "/var/tmp", "/var/log")
"""The folders in which a server that is not known as a data store is assumed to keep no data."""
PROGRAM_START = re.compile(rb"\x7fELF.{12}[\x02\x03]\0", re.DOTALL)
"""Matches a program or a library, but not a core dump."""
EXAMINED_BYTES = 4_096


class ProcessGuard:
    """Knows which processes of a sample are protected."""

    def __init__(self, sample: Sample) -> None:
        self._sample = sample
        self.by_pid = {process.pid: process for own in sample.processes.values() for process in own}
        self.services = {process.pid: name for name, own in sample.processes.items() for process in own}
        listeners = sample.part("listeners").values()
        self._store_services = {entry["service"] for entry in listeners if entry["port"] in DATA_STORE_PORTS}
        self._own_ancestors = {process.pid for process in self.list_lineage(os.getppid())}

    @cached_property
    def holders(self) -> FileHolders:
        return FileHolders(self.by_pid.values())

    def is_server(self, process: Process) -> bool:
        """Return whether a process listens on a port, in its own network. Any server can be a data store."""
        sockets = self.holders.sockets[process.pid]
        entries = list_sockets(self._sample, f"/proc/{process.pid}/net") if sockets else ()
        return any(entry.state == "listening" and f"socket:[{entry.inode}]" in sockets for entry in entries)

    def list_lineage(self, pid: int) -> Iterator[Process]:
        """Yield a process and its ancestors. The count is bounded, because IDs can be reused during a sample."""
        for _ in range(len(self.by_pid)):
            if pid not in self.by_pid:
                return
            yield self.by_pid[pid]
            pid = self.by_pid[pid].parent

    def is_data_store(self, process: Process) -> bool:
        """Return whether a process is a data store or was started by one, which may crash if its child is killed."""
        return any(map(self._runs_data_store, self.list_lineage(process.pid)))

    def _runs_data_store(self, process: Process) -> bool:
        service = self.services[process.pid]
        is_known_service = service in self._store_services or DATA_STORE_NAMES.search(service) is not None
        is_on_runtime = is_known_service and matches_pattern(process.program, DATA_STORE_RUNTIMES)
        return is_on_runtime or matches_pattern(process.program, DATA_STORE_PROGRAMS)

    def require_stoppable(self, process: Process) -> None:
        subject = f"The process {process.pid} ({process.program}) is never stopped"
        is_essential = matches_pattern(process.program, ACCESS_PROGRAMS + SYSTEM_PROGRAMS)
        if process.pid == 1 or process.pid in self._own_ancestors or is_essential:
            raise Refused(f"{subject}, because it is needed to run the host or to log in to it.")
        if self.is_data_store(process):
            raise Refused(f"{subject}, because it belongs to a data store.")


def require_disposable(policy: Policy, guard: ProcessGuard, path: str, name: str) -> None:
    """Raise Refused if a file must never be moved or truncated. `name` is its pinned name."""
    own_folders = [get_state_path(policy), get_spare_path(policy)]
    is_own = path in (policy.path, os.path.realpath(__file__)) or is_inside(path, own_folders)
    status, (start, end) = os.stat(name), _read_ends(name)
    holders = guard.holders.find(status)
    is_of_access = any(matches_pattern(process.program, ACCESS_PROGRAMS) for process in holders)
    if is_own or is_of_access or PROGRAM_START.match(start) or matches_pattern(path.lower(), GUARDED_FILES):
        raise Refused(f"{path} is never moved or truncated, because it is a system, login or audit file.")
    is_data = matches_pattern(path.lower(), DATA_FILES) or NUMBERED_SEGMENT.fullmatch(path.lower())
    is_text_log = LOG_NAME.fullmatch(path) and b"\0" not in end
    keepers = _find_keepers(guard, path, status) if status.st_nlink else holders
    is_of_store = any(map(guard.is_data_store, keepers)) or _is_in_data_folder(path)
    if is_data or start.startswith(DATA_STARTS) or (is_of_store and not is_text_log):
        raise Refused(f"{path} is never moved or truncated, because it seems to belong to a data store.")
    if not _is_log_or_scratch(path, status, end) and any(map(guard.is_server, keepers)):
        raise Refused(f"{path} is never moved or truncated, because a server seems to use it as a data store.")


def _is_log_or_scratch(path: str, status: os.stat_result, end: bytes) -> bool:
    """Return whether a file is temporary or a log. One sign of a log is not enough, because data can have it too."""
    signs_of_log = (LOG_NAME.fullmatch(path), LOG_FOLDER.search(path), b"\0" not in end)
    return sum(map(bool, signs_of_log)) > 1 or not status.st_nlink or is_inside(path, SCRATCH_FOLDERS)


def _find_keepers(guard: ProcessGuard, path: str, status: os.stat_result) -> set[Process]:
    """Return the processes that have a file open, or one like it in the same folder, such as the next segment."""
    alike, kind = [status], _get_file_kind(os.path.basename(path))
    with os.scandir(os.path.dirname(path)) as entries:
        for entry in islice(entries, MAX_DISK_ENTRIES):
            with contextlib.suppress(FileNotFoundError):
                alike += [entry.stat(follow_symlinks=False)] if _get_file_kind(entry.name) == kind else []
    return {process for other in alike for process in guard.holders.find(other)}


def _get_file_kind(name: str) -> str:
    """Return a name's ending, or else the name without its numbers."""
    stem, ending = os.path.splitext(re.sub(r"[.]?\d+", "", name))
    return ending or stem


def _read_ends(name: str) -> tuple[bytes, bytes]:
    """Return the first and the last bytes of a file. A log that was truncated while it was open begins with a hole."""
    descriptor = os.open(name, os.O_RDONLY | os.O_NONBLOCK)  # Its owner could otherwise delay this with a lease.
    try:
        offset = max(0, os.fstat(descriptor).st_size - EXAMINED_BYTES)
        return os.pread(descriptor, EXAMINED_BYTES, 0), os.pread(descriptor, EXAMINED_BYTES, offset)
    finally:
        os.close(descriptor)


def _is_in_data_folder(path: str) -> bool:
    folder = os.path.dirname(path)
    while folder != "/":
        with contextlib.suppress(OSError):  # The folder of a deleted file may be gone too.
            is_shared = os.stat(folder).st_mode & stat.S_ISVTX  # One stray mark in /tmp says nothing about the rest.
            if not is_shared and any(os.path.lexists(f"{folder}/{mark}") for mark in DATA_FOLDER_MARKS):
                return True
        folder = os.path.dirname(folder)
    return matches_pattern(path, DATA_FOLDERS)
