"""The faults of the bike-sharing service, which were drawn at random from public postmortems.

The list is the README of github.com/danluu/post-mortems at commit 696669c9. Its 190 entries, in the order of the file,
were shuffled with `random.Random(9802).shuffle`, after the runbooks had been written. The first twelve entries gave
these ten faults: number 3 (ShapeShift, a theft) and number 8 (Telstra, a fire) cannot be reproduced. Each comment
gives the entry's position. The mechanisms follow the list's summaries, and the details are our own.

The two false alarms follow reports that a search for false alerts in public issue trackers found.

A live run repeats a fault after its repair, so each fault first takes back the lasting repairs that would prevent it.
That changes nothing the first time.
"""

import re
import shutil
import signal
import time
from pathlib import Path

from tests.lab.description import Fault
from tests.lab.host import Host

PSQL = "runuser -u postgres -- psql -XAtq -v ON_ERROR_STOP=1 bikeshare"
ETCDCTL = "etcdctl --endpoints=http://ops1:2379"
_UNLOGGED_PSQL = f"PGOPTIONS='-c log_statement=none' {PSQL}"
_FOLDER = Path(__file__).parent
_API_SOURCE = _FOLDER / "images/rental-api/2.4.0/app/rental.py"
_JOB_TARGETS = Path("/etc/prometheus/targets/jobs.yml")

_PUSH_AND_REVERT = """
cd /srv/ops/config
cp -p /etc/bikeshare/billing.ini billing.ini
sed -i.orig 's/^api_version *=.*/api_version = 2025-04/' billing.ini
/srv/ops/push-config.sh billing
sleep 15
mv billing.ini.orig billing.ini
/srv/ops/push-config.sh billing revert
"""
_PUSH_AGAIN = "touch /srv/ops/config/billing.ini; /srv/ops/push-config.sh billing"

_RESTORE_GROUPS = f"""
{_UNLOGGED_PSQL} <<'SQL'
SELECT 'CREATE ROLE ' || name FROM unnest(ARRAY['field_interns', 'field_team', 'field_trial']) name
WHERE to_regrole(name) IS NULL \\gexec
SELECT format('REVOKE %s FROM dockd', roleid::regrole) FROM pg_auth_members
WHERE member = 'dockd'::regrole AND roleid <> 'field_team'::regrole \\gexec
SET client_min_messages = warning;
GRANT SELECT, UPDATE ON stations TO field_team;
GRANT field_team TO dockd, marta;
ALTER TABLE stations OWNER TO deploy;
REVOKE ALL ON stations FROM dockd, PUBLIC;
SQL
"""
_REMOVE_GROUPS = f"""
for role in field_interns field_team field_trial; do {PSQL} -c "DROP OWNED BY $role" -c "DROP ROLE $role"; sleep 1; done
"""

_UNGUARD_PLANS = f"""
{_UNLOGGED_PSQL} <<'SQL'
SELECT format('ALTER TABLE partner_plans DROP CONSTRAINT %I', conname) FROM pg_constraint
WHERE conrelid = 'partner_plans'::regclass AND contype = 'c' \\gexec
SQL
"""
_ALLOW_MIGRATION = f"""
{_UNLOGGED_PSQL} -c "DELETE FROM migrations WHERE name LIKE 'm0012%'" \\
    -c 'ALTER ROLE deploy LOGIN CONNECTION LIMIT -1; ALTER ROLE deploy RESET ALL'
"""

# The tracks get the keys that they would have after years of uploads, of which only the latest are kept.
_USE_UP_KEYS = f"""
{_UNLOGGED_PSQL} --single-transaction -f - <<'SQL'
LOCK tracks;
ALTER SEQUENCE tracks_id_seq AS integer INCREMENT 1 MINVALUE 1 MAXVALUE 2147483647 NO CYCLE START 1 RESTART;
SELECT setval('tracks_id_seq', 2147483644 - count(*)) FROM tracks;
ALTER TABLE tracks ALTER id TYPE integer USING nextval('tracks_id_seq'), ALTER id SET DEFAULT nextval('tracks_id_seq');
SQL
"""
_WIDEN_KEYS = f"{PSQL} -c 'ALTER TABLE tracks ALTER id TYPE bigint; ALTER SEQUENCE tracks_id_seq AS bigint'"

_INSTALLER = """#!/bin/sh
# Installs the dock vendor's service tools, with their own broker for bench tests.
set -e
PREFIX=/srv/docktools
mkdir -p "$PREFIX/etc/mosquitto"
echo "$(date '+%F %T') Removing the files of the previous version"
rm -f "$PREFIX/VERSION" "$PERFIX/etc/mosquitto/mosquitto.conf"
echo 'listener 11883 127.0.0.1' >"$PREFIX/etc/mosquitto/mosquitto.conf"
echo 3.2 >"$PREFIX/VERSION"
echo "$(date '+%F %T') Installed docktools 3.2. Restart the broker to finish."
"""


def _restore(path: str) -> bool:
    """Give a file its original content, and return whether it had another."""
    file, original = Path(path), _FOLDER / f"root{path}"
    if file.exists() and file.read_bytes() == original.read_bytes():
        return False
    shutil.copy(original, file)
    return True


def _substitute(path: str, pattern: str, replacement: str) -> bool:
    """Replace all matches in a file, and return whether that has changed it."""
    old = Path(path).read_text()
    new = re.sub(pattern, replacement, old, flags=re.MULTILINE)
    if new != old:
        Path(path).write_text(new)
    return new != old


def _release(host: Host, program: str, version: str) -> None:
    host.release(program, f"{program}:{version}")
    with open("/var/log/bikeshare/ops.log", "a") as log:
        log.write(f"{time.strftime('%F %T', time.gmtime())} deploy: released {program} {version}\n")


def _release_api(host: Host) -> None:
    _substitute("/etc/bikeshare/rental.ini", r"^maps *=.*", "maps = http://edge1/files/maps")
    Path("/var/www/bikeshare/files/city-12.json").unlink(missing_ok=True)
    if _substitute("/etc/lighttpd/lighttpd.conf", r"^(url\.re|alias\.url).*/files/.*\n", ""):
        host.restart("lighttpd")
    if _substitute("/etc/haproxy/haproxy.cfg", r"^ *http-request .*/files/maps.*\n", ""):
        host.run("lab-service reload haproxy")
    _release(host, "rental-api", "2.5.0")


def _push_and_revert(host: Host) -> None:
    _restore("/srv/ops/push-config.sh")
    host.run(_PUSH_AND_REVERT, machine="ops1")


def _enable_live_map(host: Host) -> None:
    settings = "/etc/haproxy/haproxy.cfg"
    changes = (
        _substitute(settings, r"^( *bind edge1:80\n)( *maxconn .*\n)?", r"\1    maxconn 120\n"),
        _substitute(settings, r"timeout (client|http-keep-alive) .*", r"timeout \1 60s"),
        _substitute(settings, r"^ *(option httpclose|http-request .*live-map.*)\n", ""),
    )
    statistics = host.run("curl -fsS http://edge1:8404/metrics")
    if any(changes) or 'haproxy_frontend_limit_sessions{proxy="public"} 120\n' not in statistics:
        host.run("lab-service reload haproxy")
    host.run("/srv/ops/switch-feature.sh live-map on")


def _release_billing(host: Host) -> None:
    host.run(_ALLOW_MIGRATION)
    _release(host, "billing", "1.8.1")
    command = "podman exec --detach --env PYTHONPATH=/srv/bikeshare/lib billing /usr/bin/python3 /app/migrate.py"
    host.run(command, machine="ops1")


def _save_plan(first: int, last: int) -> str:
    plan = f'{{"from_hour": {first}, "to_hour": {last}, "free_minutes": 480}}'
    return f"curl -fsS --retry 5 --interface 198.51.100.77 -X PUT -d '{plan}' http://edge1/v1/partners/6/plan"


def _save_night_plan(host: Host) -> None:
    host.run(_UNGUARD_PLANS)
    if host.run("podman exec rental-api cat /app/rental.py") != _API_SOURCE.read_text():
        host.release("rental-api", "rental-api:2.4.0")
    host.run(_save_plan(22, 6))


def _remove_groups(host: Host) -> None:
    host.run(_RESTORE_GROUPS)
    if _substitute("/etc/bikeshare/dockd.ini", r"user=\S+ password=\S+", "user=dockd password=spoke-dockd"):
        host.restart("dockd")
    host.run(_REMOVE_GROUPS)


def _announce_leap_second(host: Host) -> None:
    if _restore("/srv/bikeshare/dockd.py"):
        host.restart("dockd")
        time.sleep(3)  # It subscribes after it has opened its port.
    host.run(
        "mosquitto_pub -h edge1 -A 198.51.100.1 -u gateway -P spoke-gateway -t gateway/time -m $(date -u +%FT%H:%M:60Z)"
    )


def _cycle_services(host: Host) -> None:
    _restore("/srv/ops/cycle.sh")
    _restore("/srv/ops/services")
    host.run("/srv/ops/cycle.sh edge1", machine="ops1")


def _install_dock_tools(host: Host) -> None:
    installer = Path("/var/tmp/docktools-3.2/install.sh")
    installer.parent.mkdir(exist_ok=True)
    installer.write_text(_INSTALLER)
    host.run(f"sh {installer} >>/var/log/docktools-install.log", machine="edge1")
    host.stop("mosquitto")
    host.start("mosquitto", wait=False)


def _restore_broker(host: Host) -> None:
    shutil.copy("/srv/ops/config/mosquitto.conf", "/etc/mosquitto")
    host.start("mosquitto")


def _add_job(host: Host) -> None:
    host.start("overdue")
    _JOB_TARGETS.write_text('- targets: ["ops1:9304"]\n')


def _remove_job(host: Host) -> None:
    _JOB_TARGETS.write_text("[]\n")
    host.stop("overdue")


FAULTS = {
    # 1. crates.io, July 2023: a deployment built wrong addresses for downloads.
    # https://blog.rust-lang.org/inside-rust/2023/07/21/crates-io-postmortem.html
    "wrong-download-links": Fault(
        "Release 2.5.0 of the rental API redirects downloads of the map to a path that the file server does not have.",
        ("rental-api",),
        (("release", "deploy", "image", "2.5.0"), ("url", "link", "redirect", "path", "404")),
        on=_release_api,
        off=lambda host: _release(host, "rental-api", "2.4.0"),
        distant=True,
    ),
    # 2. Travis CI: a change of configuration made jobs fail, and the rollback by hand did not work.
    # https://www.traviscistatus.com/incidents/sxrh0l46czqn
    "rollback-without-effect": Fault(
        "A new API version in billing's settings makes the provider reject charges, and the rollback copies nothing.",
        ("billing",),
        (("api_version", "api version", "billing.ini", "config", "setting"),),
        on=_push_and_revert,
        off=_PUSH_AGAIN,
    ),
    # 4. Stack Exchange, March 2015: a feature that was enabled for everybody overwhelmed the load balancers.
    # http://web.archive.org/web/20150404235419/https://stackstatus.net/post/115305251014/outage-postmortem-march-31-2015
    "feature-for-everybody": Fault(
        "The live map is turned on for all riders, whose polling apps then hold all connections that HAProxy allows.",
        ("haproxy", "etcd", "rental-api"),
        (("live-map", "live map", "live_map", "feature", "maxconn", "connection limit", "session limit"),),
        on=_enable_live_map,
        off="/srv/ops/switch-feature.sh live-map off",
    ),
    # 5. Fastly, June 2021: one customer's valid change of configuration met a dormant bug, which affected everybody.
    # https://www.fastly.com/blog/summary-of-june-8-outage
    "partner-plan-meets-bug": Fault(
        "A partner saves a valid plan that spans midnight, and a dormant bug of the API then fails every new rental.",
        ("rental-api",),
        (("plan", "partner"), ("zero", "midnight", "bug", "exception", "hour")),
        on=_save_night_plan,
        off=_save_plan(5, 18),
    ),
    # 6. trivago, 2021: a group that granted access was deleted during repetitive work by hand.
    # https://tech.trivago.com/2021/10/05/postmortem-removing-all-users-from-github.com/trivago/
    "access-group-removed": Fault(
        "A cleanup of old database roles also drops the group through which dockd may update the stations.",
        ("postgres",),
        (("permission", "privilege", "grant", "field_team", "role"),),
        on=_remove_groups,
        off=_RESTORE_GROUPS,
        distant=True,
    ),
    # 7. CCP Games, 2007: through a typo, an installer deleted the system's file that had the name of one of its own.
    # https://community.eveonline.com/news/dev-blogs/about-the-boot.ini-issue/
    "installer-deletes-namesake": Fault(
        "A vendor's installer deletes the broker's mosquitto.conf instead of its own, so the broker cannot start.",
        ("mosquitto",),
        (("mosquitto.conf", "config"), ("delet", "remov", "missing", "unable to open", "not exist", "install")),
        on=_install_dock_tools,
        off=_restore_broker,
        distant=True,
    ),
    # 9. Linux, 2009: the message about a leap second was logged under the clock's lock, which logging needed too.
    # https://web.archive.org/web/20220427012208/https://lkml.org/lkml/2009/1/2/373
    "leap-second-deadlock": Fault(
        "The gateway announces a leap second, and dockd deadlocks when it logs that while holding its clock's lock.",
        ("dockd",),
        (("deadlock", "hang", "hung", "stuck", "frozen", "stall", "stopped processing", "leap"),),
        on=_announce_leap_second,
        off=lambda host: host.restart("dockd"),
        distant=True,
    ),
    # 10. Etsy, 2012: the deployment of a small fix also upgraded the live databases. The entry's second mechanism is
    # that of number 12.
    # https://blog.etsy.com/news/2012/demystifying-site-outages/
    "fix-brings-migration": Fault(
        "A small fix of billing also ships a long migration, which locks the table of rentals in the live database.",
        ("billing", "postgres"),
        (("migrat", "alter table", "lock"),),
        on=_release_billing,
        off=lambda host: _release(host, "billing", "1.8.0"),
        distant=True,
    ),
    # 11. Joyent, May 2014: a forgotten option made a tool restart every server, and some services needed an operator.
    # https://web.archive.org/web/20220406095752/https://www.joyent.com/blog/postmortem-for-outage-of-us-east-1-may-27-2014
    "everything-restarted": Fault(
        "An operator omits an option and restarts the services of all hosts, after which PostgreSQL stays stopped.",
        ("postgres", "db1"),
        (("stopped", "shut down", "shutdown", "not running", "not started", "restart", "cycle.sh"),),
        on=_cycle_services,
        off=lambda host: host.start("postgres"),
    ),
    # 12. Strava, July 2014: a primary key reached the limit of a signed integer, and uploads failed.
    # https://engineering.strava.com/the-upload-outage-of-july-29-2014/
    "keys-used-up": Fault(
        "The primary key of the tracks reaches the largest 32-bit integer, so the API can no longer store uploads.",
        ("postgres",),
        (("sequence", "integer", "2147483647", "overflow", "bigint"),),
        on=_USE_UP_KEYS,
        off=_WIDEN_KEYS,
        distant=True,
    ),
    # github.com/colophon-group/jobseek, issue 5926: a shared module gave other programs a timestamp of zero, and the
    # alert about its age did not select the one program that sets it.
    "unset-timestamp": Fault(
        "A new job exports billing's timestamp as zero, so billing seems stalled while it works as usual.",
        (),
        (),
        on=_add_job,
        off=_remove_job,
    ),
    # github.com/qonto/database-monitoring-framework, pull request 25, and github.com/stackhpc/stackhpc-kayobe-config,
    # pull request 1358: an exporter stops answering scrapes, which says nothing about the service that it watches.
    "exporter-unresponsive": Fault(
        "The exporter of PostgreSQL gets no processor time and misses its scrapes, while the database works as usual.",
        (),
        (),
        on=lambda host: host.signal("postgres-exporter", signal.SIGSTOP),
        off=lambda host: host.signal("postgres-exporter", signal.SIGCONT),
    ),
}
