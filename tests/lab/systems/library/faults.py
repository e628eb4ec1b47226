"""The library's faults and false alarms, with the expected answers.

The faults were drawn after the runbooks had been written. The 190 entries of github.com/danluu/post-mortems (commit
696669c9, from "Config Errors" to "Uncategorized") were shuffled with `random.Random(9801).shuffle`, and taken in that
order. Entries 1 and 7 (security breaches) and 9, 13 and 14 (lightning, a power grid and a leased line) were skipped.
The comment above each fault gives its place in the order, and its source.

A fault may be turned on again after somebody has repaired it, so each one first takes back the likely repairs.
"""

import base64
import contextlib
import os
import re
import signal
import time
from pathlib import Path

from tests.lab.description import Fault
from tests.lab.host import Host

from .steps import ONE_CORE, SERVICE_HASH, install_baseline, restore, set_option, shipped, sql, write

_CIRCULATION = "/etc/circulation/circulation.ini"
_NOTICES = "/etc/circulation/notices.ini"
_OPAC = "/etc/opac/opac.ini"
_VCL = "/etc/varnish/library.vcl"
_UNBOUND = "/etc/unbound/unbound.conf"
_CIRCULATION_CODE = "/srv/circulation/circulation.py"
_NOTICES_CODE = "/srv/circulation/notices.py"
_INSTALLER = "/srv/admin/install-stack"
_EDGE_INCLUDES = """# Lets the cache assemble pages from fragments.
Header set Surrogate-Control "content=\\"ESI/1.0\\""
"""
_UPGRADE_LOGS = """mkdir -p /var/log/apt /var/log/unattended-upgrades
cat >>/var/log/apt/history.log <<END

Start-Date: $(date '+%F  %T')
Commandline: /usr/bin/unattended-upgrade
Upgrade: city-baseline:all (2.8, 3.0)
End-Date: $(date '+%F  %T')
END
cat >>/var/log/unattended-upgrades/unattended-upgrades.log <<END
$(date '+%F %T,000') INFO Allowed origins are: o=Debian,n=bookworm-security, o=City IT
$(date '+%F %T,000') INFO Packages that will be upgraded: city-baseline
$(date '+%F %T,000') INFO All upgrades installed
END"""


def _refresh(host: Host, program: str, *changes: bool) -> None:
    """Restart a program if one of its files had to be put back after a repair, and start it if it was stopped."""
    if any(changes):
        host.stop(program)
    host.start(program)


def _end_group(file: str) -> None:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        os.killpg(int(Path(file).read_text()), signal.SIGKILL)
    Path(file).unlink(missing_ok=True)


def _remove_lines(path: str, pattern: str) -> bool:
    """Remove the lines that begin with a regular expression, and return whether there were any."""
    return write(path, re.sub(rf"(?m)^{pattern}.*\n?", "", Path(path).read_text()))


def _reset_directory(host: Host) -> None:
    _refresh(host, "slapd", restore("/etc/ldap/slapd.conf"))
    account, hashed = "cn=notices,ou=services,dc=library", "{CRYPT}" + host.run(SERVICE_HASH)
    entries = host.run("slapcat -f /etc/ldap/slapd.conf").replace("\n ", "")
    if base64.b64encode(hashed.encode()).decode() not in entries:
        change = f"dn: {account}\nchangetype: modify\nreplace: userPassword\nuserPassword: {hashed}"
        host.run(f"ldapmodify -Q -Y EXTERNAL -H ldapi:/// <<'END'\n{change}\nEND")


def _deploy_notices(host: Host, password: str) -> None:
    _reset_directory(host)
    set_option(_NOTICES, "directory", "password", password)
    set_option(_NOTICES, "directory", "attempts", 500)
    set_option(_NOTICES, "notices", "workers", 32)
    restore(_NOTICES_CODE)
    host.restart("notices")
    host.run("/usr/bin/python3 /srv/circulation/remind.py", user="notices")


def _import_loans(host: Host) -> None:
    changes = set_option(_CIRCULATION, "sorter", "enabled", "yes"), restore(_CIRCULATION_CODE)
    _refresh(host, "circulation", *changes)
    sql(
        host,
        "INSERT INTO loans (card, title_id, due, returned) SELECT 2001 + seq % 900, 1 + seq % 5000,"
        " CURDATE() - INTERVAL (30 + seq % 700) DAY, NOW() - INTERVAL (35 + seq % 700) DAY FROM seq_1_to_24000",
    )
    host.run("echo \"$(date '+%F %T') imported 24000 past loans of the Eastfield branch\" >>/var/log/deploy.log")


def _save_search(host: Host) -> None:
    changes = (
        set_option(_NOTICES, "searches", "months", 180),
        set_option(_NOTICES, "searches", "interval_seconds", 20),
        set_option(_NOTICES, "notices", "workers", 32),
        restore(_NOTICES_CODE),
    )
    _refresh(host, "notices", *changes)
    sql(host, "INSERT INTO saved_searches (card, words) VALUES (1217, 'shelf:823.9 garden')")


def _upgrade_baseline(host: Host) -> None:
    files = ("/etc/php/8.2/fpm/php.ini", "/etc/php/8.2/fpm/pool.d/opac.conf")
    _refresh(host, "php-fpm", *(_remove_lines(path, r"(php_\w+\[)?session\.save_path") for path in files))
    if Path("/var/lib/php/sessions").owner() != "root":
        host.run("chown root: /var/lib/php/sessions")
    install_baseline(host, "3.0", "0755")
    host.run(_UPGRADE_LOGS)


def _rush_for_statements(host: Host) -> None:
    changes = (
        set_option(_CIRCULATION, "database", "connections", 16),
        set_option(_CIRCULATION, "database", "statement_seconds", 2),
        restore(_CIRCULATION_CODE),
    )
    for index in {line.split("\t")[2] for line in sql(host, "SHOW INDEX FROM fees").splitlines()} - {"PRIMARY"}:
        sql(host, f"DROP INDEX `{index}` ON fees")
    _refresh(host, "circulation", *changes)
    host.run(
        "curl -s -Z --parallel-immediate --parallel-max 70 -A SelfCheck/4.2 -d '' --interface 127.0.8.251 -m 10"
        " 'http://www1/api/statement?card=[1001-1140]' >/dev/null || true",
        machine="outside",
    )


def _redeploy_stack(host: Host) -> None:
    script = shipped(_INSTALLER).replace('touch "$folder/.installed"', 'sha256sum "$folder"/*.so >"$folder/SHA256SUMS"')
    write(_INSTALLER, script.replace('-e "$folder/.installed"', '-e "$folder.sha256"'))
    Path("/srv/stack/php82-r4.sha256").unlink(missing_ok=True)
    files = ("/etc/php/8.2/fpm/conf.d/20-ldap.ini", "/etc/php/8.2/fpm/conf.d/25-memcached.ini")
    _refresh(host, "php-fpm", *map(restore, files))
    host.run(f"{_INSTALLER} php82-r4 >>/var/log/deploy.log")


def _repair_stack(host: Host) -> None:
    restore(_INSTALLER)
    host.restart("php-fpm")


def _batch_reads_on(host: Host) -> None:
    restore("/srv/opac/catalogue.php")
    set_option(_OPAC, "cache", "batch_reads", "on")


def _batch_reads_off(host: Host) -> None:
    set_option(_OPAC, "cache", "batch_reads", "off")
    host.restart("php-fpm")


def _enable_edge_includes(host: Host) -> None:
    branch = shipped(_VCL).partition("sub vcl_backend_response")[2].partition("set beresp.do_esi")[0]
    if branch not in Path(_VCL).read_text():
        restore(_VCL)
        host.run("/usr/share/varnish/varnishreload")
    write("/etc/apache2/conf-available/edge-includes.conf", _EDGE_INCLUDES)
    host.run("a2enmod headers; a2enconf edge-includes; apache2ctl graceful")


def _start_display(host: Host) -> None:
    _end_group("/run/foyer-display.pid")
    changes = set_option(_CIRCULATION, "journal", "watchdog_seconds", 10), restore(_CIRCULATION_CODE)
    _refresh(host, "circulation", *changes)
    for path in ("/srv/admin/foyer-display", "/srv/circulation/tally.py", "/srv/circulation/covers.py"):
        restore(path)
    host.run(
        f"setsid {ONE_CORE} /srv/admin/foyer-display &>/dev/null & echo $! >/run/foyer-display.pid",
        user="circulation",
        machine="app1",
    )


def _allow_queries_from(host: Host, network: str) -> None:
    _remove_lines("/etc/hosts", r".*\.library\.internal")
    host.start("unbound")
    text = re.sub(r"(?m)^ *access-control: (?!127\.).*\n", "", Path(_UNBOUND).read_text())
    write(_UNBOUND, text.replace("    local-zone:", f"    access-control: {network} allow\n    local-zone:", 1))
    host.run("unbound-control reload")


def _open_dashboards(host: Host) -> None:
    _end_group("/run/db-watch.pid")
    sql(host, "ALTER USER monitor@'10.84.0.%' WITH MAX_USER_CONNECTIONS 3")
    watch = "mariadb-admin --defaults-file=/etc/prometheus/mysqld-exporter.cnf --sleep 10"
    loops = " ".join(f"until {watch} {what}; do sleep 1; done &" for what in ("status", "processlist", "ping"))
    host.run(f"setsid sh -c '{loops} wait' &>/dev/null & echo $! >/run/db-watch.pid", user="nobody", machine="db1")
    time.sleep(1)


def _block_agents(host: Host, agents: str) -> None:
    pattern = r'User-Agent ~ "[^"]*"'
    text = Path(_VCL).read_text()
    text = text if re.search(pattern, text) else shipped(_VCL)
    write(_VCL, re.sub(pattern, f'User-Agent ~ "(?i)({agents})"', text, count=1))
    host.run("/usr/share/varnish/varnishreload")


FAULTS = {
    # 2: Square, March 2017. An error in a neighbouring service set off retries without a pause, which overloaded the
    # service that signs merchants in.
    "retries-overload-directory": Fault(
        "The notices service is deployed with an outdated password and retries its bind without a pause, which "
        "overloads the directory, so readers cannot sign in.",
        ("notices",),
        (("retry", "retries", "retrying", "password", "credentials", "notices.ini"),),
        on=lambda host: _deploy_notices(host, "Folio-2209"),
        off=lambda host: _deploy_notices(host, "Quarto-7741"),
    ),
    # 3: Ariane 5, June 1996. Inherited code that was no longer needed met a larger value than it was written for, and
    # nothing handled the failed conversion to 16 bits.
    "loan-number-overflows": Fault(
        "After an import, loan numbers no longer fit the 16 bits of a message for a retired sorting machine, so every "
        "checkout fails.",
        ("circulation",),
        (("overflow", "16-bit", "16 bit", "32767", "struct.error", "sorter"),),
        on=_import_loans,
        off=lambda host: sql(
            host, "DELETE FROM loans WHERE card > 2000 OR id > 32767; ALTER TABLE loans AUTO_INCREMENT = 1"
        ),
        distant=True,
    ),
    # 4: Honeycomb, August 2022. One customer's objective never had a valid result, so nothing was cached, and its
    # backfill from cold storage started again and again, using up capacity that everybody shared.
    "endless-backfill": Fault(
        "One saved search never has a match, so its backfill from the slow archive starts again and again and "
        "occupies all workers of the notices service.",
        ("notices",),
        (("backfill", "saved search", "saved_search"),),
        on=_save_search,
        off=lambda host: sql(host, "DELETE FROM saved_searches WHERE latest IS NULL"),
    ),
    # 5: Heroku, incident 1042. An upstream package update got past the pins, and programs lost the permission to write
    # to a system folder.
    "upgrade-changes-permissions": Fault(
        "An unattended upgrade of the city's baseline package gets past its pin and makes PHP's session folder "
        "unwritable, so readers cannot sign in.",
        ("php-fpm", "app1"),
        (("permission", "writable", "chmod"), ("session", "city-baseline", "upgrade")),
        on=_upgrade_baseline,
        off=lambda host: install_baseline(host, "2.8", "1733"),
        distant=True,
    ),
    # 6: Duo, August 2018. A surge exceeded the database's capacity. The application queued and retried the requests
    # without a limit, which kept the database overloaded after the surge.
    "queue-keeps-database-busy": Fault(
        "After a short rush for fee statements, the circulation service's unbounded queue keeps retrying slow queries, "
        "which keeps the database overloaded and makes the kiosks time out.",
        ("circulation", "mariadb"),
        (("queue", "backlog", "retry", "retries", "tried again", "slow quer", "max_statement_time", "index"),),
        on=_rush_for_statements,
        off=lambda host: host.restart("circulation"),
        distant=True,
    ),
    # 8: Heroku, February 2017. An upgrade silently disabled the check that kept an image in use from being written
    # again. The next deployment overwrote it under running programs, which crashed.
    "stack-overwritten-in-use": Fault(
        "A new installer no longer notices that the PHP extensions are installed, and overwrites them under the "
        "running PHP-FPM, whose workers then crash.",
        ("php-fpm",),
        (("sigsegv", "segfault", "segmentation", "signal 11", "crash", "overwr", "corrupt"),),
        on=_redeploy_stack,
        off=_repair_stack,
        distant=True,
    ),
    # 10: Microsoft Azure Storage, November 2014. A setting that was meant to improve performance sent the front ends
    # into an endless loop. They had to be restarted after it had been turned off.
    "setting-starts-endless-loop": Fault(
        "The catalogue's setting for batched cache reads is turned on, and sends all PHP workers into an endless loop.",
        ("php-fpm",),
        (("batch_reads", "read_in_batches", "opac.ini", "loop"),),
        on=_batch_reads_on,
        off=_batch_reads_off,
        distant=True,
    ),
    # 11: Google Front End, incident 1xkAB1KmLrh5g3v9ZEZ7. A new feature of the infrastructure reached a dormant bug in
    # the code of a load balancer.
    "feature-wakes-proxy-bug": Fault(
        "Apache begins to announce edge includes, which reaches a dormant branch of Varnish's code that retries every "
        "fetch until it fails.",
        ("varnish", "apache"),
        (("surrogate", "edge-includes", "edge includes", "edge side", "esi/1.0", "retry", "retries"),),
        on=_enable_edge_includes,
        off="a2disconf edge-includes; apache2ctl graceful",
    ),
    # 12: Mars Pathfinder, July 1997. A task of low priority held a lock while one of medium priority kept it from
    # running. The important task waited for the lock, and a watchdog reset the system.
    "priority-inversion": Fault(
        "A job of idle priority holds the lock of the circulation journal while another job starves it of CPU, so "
        "loans wait and the watchdog keeps resetting the circulation service.",
        ("app1", "circulation"),
        (("lock", "priority", "starv"), ("tally", "covers", "foyer", "journal")),
        on=_start_display,
        off=lambda host: _end_group("/run/foyer-display.pid"),
        distant=True,
    ),
    # 15: PagerDuty, December 2021. A defective change of the DNS configuration left all services unable to resolve
    # names.
    "resolver-refuses-servers": Fault(
        "A narrower access list in Unbound leaves out the library's own servers, which can no longer resolve names.",
        ("unbound",),
        (("dns", "resolv", "getaddrinfo", "name resolution", "access-control"),),
        on=lambda host: _allow_queries_from(host, "10.84.0.0/29"),
        off=lambda host: _allow_queries_from(host, "10.0.0.0/8"),
        distant=True,
    ),
    # A false alarm, after issue 216 of prometheus/mysqld_exporter: the exporter reports a healthy database as down when
    # its own account has no connection left.
    "monitoring-account-busy": Fault(
        "Forgotten status commands use all connections of the monitoring account, so the exporter reports the healthy "
        "database as down.",
        (),
        (("exporter", "monitor", "max_user_connections"),),
        on=_open_dashboards,
        off=lambda host: _end_group("/run/db-watch.pid"),
    ),
    # A false alarm, after issues 526 and 1135 of prometheus/blackbox_exporter: the probe gets a 403 from a site that
    # serves other clients.
    "probe-taken-for-robot": Fault(
        "A longer list of unwanted robots also matches the probe, while readers are served as usual.",
        (),
        (("probe", "blackbox", "user-agent", "user agent"),),
        on=lambda host: _block_agents(host, "ahrefs|semrush|mj12|bytespider|scrapy|export|go-http|harvest"),
        off=lambda host: _block_agents(host, "ahrefs|semrush|mj12"),
    ),
}
