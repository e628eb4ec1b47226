"""Decides whether a service is reloaded or restarted for a change of its files.

A reload succeeds even if it skips a setting, as PostgreSQL's does with `max_connections`, and dnsmasq's with its whole
configuration. So a service is reloaded only if that is known to apply the change.
"""

from __future__ import annotations

from ..limits import Json
from ..policy import Policy
from ..system import matches_pattern

FULLY_RELOADED_FILES = {
    # These start new processes or a new server from the whole configuration.
    ("nginx", "haproxy", "php*-fpm*", "caddy"): ["*"],
    ("postgres*", "postmaster"): ["*/pg_hba.conf", "*/pg_ident.conf"],
}
"""For the patterns of some programs' names, the patterns of the files of which a reload applies every line."""
RELOADS_LIMITS = ("apache2", "httpd", "pgbouncer", "squid")
"""The programs whose reload skips some settings, such as ports or modules, but applies most limits on capacity."""


def list_files_reloaded_by(program: str) -> list[str]:
    """Return the patterns of the files that a program is known to apply completely when it is reloaded."""
    return next((files for names, files in FULLY_RELOADED_FILES.items() if matches_pattern(program, names)), [])


def list_reloaded_files(policy: Policy, state: Json, name: str, *, is_for_limit: bool = False) -> list[str]:
    """Return the patterns of the files for whose changes a service is reloaded. Any other change needs a restart."""
    listed, service = policy.services[name], state.get("services", {}).get(name, {})
    if not listed.reload or service.get("state") != "running":
        return []
    program = next(iter(service.get("programs", ())), "")
    if listed.reload_is_enough or (is_for_limit and program in RELOADS_LIMITS):
        return ["*"]
    return list_files_reloaded_by(program)
