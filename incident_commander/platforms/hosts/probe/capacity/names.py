"""Lists the names of the settings that limit capacity. A name is compared in small letters, with `_` between words."""

from __future__ import annotations

CAPACITY_NAMES = {
    "memory": (
        "max_?memory(_mb)?", "memory_limit(_mb)?", "cache_mem", "shared_buffers", "work_mem", "buffer_pool_size",
        "heap_size(_mb)?", "max_heap(_mb)?", "xmx",
    ),
    "process_connections": ("worker_connections",),
    "workers": (
        "workers", "processes", "threads", "children", "concurrency", "(worker|thread|process)_(count|limit)",
        "max_request_workers", "server_limit", "threads_per_child", "(thread|worker)_pool_size", "threads_max",
        "nbthread", "numprocs", "max_procs",
    ),
    "pool": (
        "pool", "pool_(size|max|limit|max_size|max_conns|max_connections)", "max_overflow", "max_active",
        "max_open_conn(s|ections)", "max_db_connections",
    ),
    "connections": (
        "max(imum)?_?conn(s|ections)?", "max_?clients", "max_(client|concurrent)_conn(s|ections)?", "connection_limit",
    ),
    "backlog": ("back_?log", "listen_queue(_size)?", "accept_count"),
    "queue": ("queue_(size|length|capacity|limit)", "max_queue"),
    "files": (
        "nofile", "rlimit_files", "open_files_limit", "max_open_files", "max_file_?descriptors", "max_fds?",
        "max_files_per_process", "ulimit_n",
    ),
}  # fmt: skip
"""For each resource, the patterns for the last words of a name. The first resource that matches counts."""
PROGRAMS_OWN_NAMES = {
    r"/memcached[\w-]*(\.conf)?:": {"c": "maxconn", "m": "max_memory_mb", "cachesize": "max_memory_mb", "t": "threads"},
    r"\.ini:uwsgi/listen$": {"listen": "backlog"},
    "/postgres": {"max_worker_processes": "background_jobs"},
}
"""What a name means in the files of one program, which a pattern for `PATH:SECTION/NAME` identifies."""
OPTION_NAMES = ("maxconn", "max_conns", "pool_size", "max_db_connections", "backlog", "--[a-z][a-z-]{1,40}")
"""The settings that can follow others on the same line, as in HAProxy's `server` or in a list of options."""
NEVER_CAPACITY_WORDS = (
    r"\w*rate(?:limit\w*)?", r"throttl\w*", "burst", "quota", "per", "ip", "user", "ban", r"\w*auth\w*", r"log[io]n\w*",
    "pass(?:w(?:or)?d|phrase)?s?", r"secrets?", r"tokens?", r"keys?", r"ssh\w*", "ports?", "[ug]?id",
    "min(?:imum)?", "idle", "spare", "start", "initial", "cheaper", "reserved", "autovacuum",
    "parallel", "io", "replication",
)  # fmt: skip
"""A setting with such a word before its name, or in its section, protects the service or does not limit its clients."""
CLIENT_SIDE_WORDS = ("db", "database", "datasource", "pool", "redis", "upstream", "backend")
"""With such a word, a limit on connections is about those that the service opens."""
UNUSED_FILES = ("*.bak*", "*.orig", "*.old", "*.default", "*.sample", "*.example", "*.dist", "*.rpm*", "*.ucf-*")
READ_ONLY_AT_START = ("postgres", "postmaster", "mysqld", "mariadbd", "redis-server", "valkey-server", "memcached")
"""The programs that do not apply a new limit when they are reloaded."""
NAMES_READ_AT_START = ("server_limit", "thread_limit", "max_filedescriptors", "xmx")
