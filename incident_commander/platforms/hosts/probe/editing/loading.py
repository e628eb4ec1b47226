"""Decides whether a service is reloaded or restarted for a change of its files.

A reload succeeds even if it skips a setting, as PostgreSQL's does with `max_connections`, and dnsmasq's with its whole
configuration. A patch is reloaded only if that is known to apply it. Other actions use root's `reload` unless it is
known to skip the change, and root allows a restart.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence

from ..limits import Json
from ..policy import Policy
from ..system import matches_pattern

POSTGRES_START_SETTINGS = (
    "archive_mode", "autovacuum_*freeze_max_age", "autovacuum_max_workers", "autovacuum_worker_slots", "bonjour*",
    "cluster_name", "data_directory", "data_sync_retry", "external_pid_file", "hba_file", "hot_standby", "huge_page*",
    "ident_file", "io_method", "jit_provider", "listen_addresses", "logging_collector", "max_connections",
    "max_files_per_process", "max_locks_per_transaction", "max_logical_replication_workers",
    "max_pred_locks_per_transaction", "max_prepared_transactions", "max_replication_slots", "max_wal_senders",
    "max_worker_processes", "old_snapshot_threshold", "pg_stat_statements.max", "port", "recovery_target*",
    "*reserved_connections", "*shared_memory*", "shared_buffers", "shared_preload_libraries",
    "track_activity_query_size", "track_commit_timestamp", "unix_socket_*", "wal_buffers", "wal_level", "wal_log_hints",
    "config_file", "event_source", "ignore_invalid_pages", "wal_decode_buffer_size", "*/pg_ctl.conf", "*/environment",
)  # fmt: skip
"""The usual settings with the context `postmaster` in `pg_settings`, and the files of Debian's start script."""
SKIPPED_BY_RELOAD = {
    ("nginx",): ("listen",),  # It cannot move a port between one address and all of them.
    # These start new processes or a new server from the whole configuration.
    ("haproxy", "php*-fpm*", "caddy"): (),
    ("postgres*", "postmaster"): POSTGRES_START_SETTINGS,
    ("mysqld", "mariadbd", "redis-server", "valkey-server", "memcached"): ("*",),
    ("dnsmasq",): ("*.conf", "*/dnsmasq.d/*"),
}
"""For the patterns of some programs' names, the patterns of the files and settings that a reload does not apply."""
OPTION_FILES = ("/etc/default/*", "/etc/sysconfig/*")
"""The files with the options that a program is started with."""
SOMETIMES_SKIPPED = ("listen", "include_dir")
"""The old processes may still hold a port. A folder can have any setting."""


def list_restart_patterns(policy: Policy, state: Json, name: str, action: str) -> list[str]:
    """Return the patterns of the files and settings for whose change an action restarts a service."""
    listed, service = policy.services[name], state.get("services", {}).get(name, {})
    is_patch = action == "apply_patch"
    if not listed.reload or service.get("state") != "running":
        return ["*"]
    if listed.reload_is_enough or not (is_patch or "restart" in listed.allow):
        return []
    program = next(iter(service.get("programs", ())), "")
    for programs, skipped in SKIPPED_BY_RELOAD.items():
        if matches_pattern(program, programs):
            return [*skipped, *OPTION_FILES, *(SOMETIMES_SKIPPED if is_patch else ())]
    return ["*"] if is_patch else []


def is_restart_needed(patterns: Sequence[str], path: str, changed_lines: Iterable[str]) -> bool:
    """Return whether a pattern matches a file, or a word in the lines that change. The server predicts it with this."""
    words = (word for line in changed_lines for word in re.findall(r"[\w.]+", line.partition("#")[0]))
    return matches_pattern(path, patterns) or any(matches_pattern(word.lower(), patterns) for word in words)
