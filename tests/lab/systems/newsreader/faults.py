"""The faults and false alarms of the feed reader, with the truth about each."""

from tests.lab.description import Fault
from tests.lab.host import Host

_PSQL = "runuser -u postgres -- psql -qX -v ON_ERROR_STOP=1 ttrss"
_RELOAD_HAPROXY = "kill -USR2 $(cat /run/haproxy.pid)"
_RELOAD_UNBOUND = "kill -HUP $(cat /run/unbound.pid)"
_RELOAD_PGBOUNCER = "kill -HUP $(cat /run/postgresql/pgbouncer.pid)"
_RELOAD_FIREWALL = "nft -f /etc/nftables.conf"


def _phrases(*texts: str) -> tuple[str, ...]:
    """Split comma-separated lists of alternative phrases."""
    return tuple(phrase for text in texts for phrase in text.split(", "))


def _end_sessions(condition: str) -> str:
    return f'{_PSQL} -c "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE {condition}"'


def _migrate_during_report(host: Host) -> None:
    for name, script in (("reading-report", "report"), ("migrate", "migration")):
        host.run(f"PGAPPNAME={name} setsid {_PSQL} -f /srv/jobs/{script}.sql >/dev/null 2>&1 & sleep 3")


def _free_database_disk(host: Host) -> None:
    host.stop("archive-articles")
    host.run("rm -f /var/lib/postgresql/archive-articles.log")
    host.start("postgresql")


def _remove_extension(host: Host) -> None:
    host.run("phpdismod -v 8.2 -s fpm mbstring")
    host.restart("php8.2-fpm")


def _restore_extension(host: Host) -> None:
    host.run("phpenmod -v 8.2 -s fpm mbstring")
    host.restart("php8.2-fpm")


FAULTS = {
    # After GoCardless, "Zero-downtime Postgres migrations: the hard parts". A quick migration waited for a long read,
    # and every other query of the table waited for the migration.
    # An engineer would end the report's session, or cancel the migration.
    "migration-behind-report": Fault(
        what="An ALTER TABLE waits for a report's open transaction, and blocks all queries of the users' articles.",
        components=("postgresql",),
        words=(
            _phrases(
                "alter table, migration, schema change, ddl, exclusive lock, accessexclusivelock, accesssharelock",
                "table lock, lock wait, lock contention, lock queue, waiting for a lock, waiting on a lock, a lock on",
                "waiting for locks, waiting on locks, holds a lock, holding a lock, holding the lock, holds the lock",
                "idle in transaction, open transaction, long-running transaction, long transaction, blocking session",
                "blocking transaction, blocking query, blocked by a lock, is locked",
            ),
        ),
        on=_migrate_during_report,
        off="; ".join(_end_sessions(f"application_name = '{name}'") for name in ("migrate", "reading-report")),
        cures=("restart",),
        distant=True,
    ),
    # After PagerDuty, 15 December 2021. A faulty change of the DNS configuration left services unable to resolve names.
    # An engineer would correct the forwarder's address in unbound.conf, and reload Unbound.
    "forwarder-mistyped": Fault(
        what="Unbound is reloaded with a mistyped forwarder, so no publisher's name resolves and no feed is fetched.",
        components=("unbound",),
        words=(
            _phrases(
                "forwarder, forward-addr, forward-zone, forward zone, forwarding address, 198.51.100.35, upstream dns",
                "upstream resolver, upstream name server, upstream nameserver, upstream server, forward server",
                "servfail, dns config, resolver config, unbound.conf, unbound config, unbound's config",
            ),
        ),
        on=f"sed -i 's/198.51.100.53/198.51.100.35/' /etc/unbound/unbound.conf; {_RELOAD_UNBOUND}",
        off=f"sed -i 's/198.51.100.35/198.51.100.53/' /etc/unbound/unbound.conf; {_RELOAD_UNBOUND}",
        cures=("restore_file",),
        distant=True,
    ),
    # After Google, 31 January 2009. A lone slash entered the list of harmful addresses, and matched every address.
    # An engineer would remove that line from blocked-urls.acl, and reconfigure Squid.
    "blocklist-matches-everything": Fault(
        what="An update of Squid's URL blocklist contains a lone slash, so Squid denies every fetch of a feed.",
        components=("squid",),
        words=(
            _phrases(
                "blocklist, block list, blacklist, denylist, deny list, blocked-urls, blocked_urls, acl, url_regex",
                "access rule, access control, access list, access policy, http_access, deny rule, url filter",
                "tcp_denied, squid denies, squid is denying, squid denied, proxy denies, proxy is denying",
                "denied by squid, denied by the proxy",
            ),
        ),
        on=r"printf '%s\n' '^http://free-prizes\.example' / '\.scr$' >>/etc/squid/blocked-urls.acl;"
        " squid -k reconfigure",
        off=r"sed -i '\#^/$#d' /etc/squid/blocked-urls.acl; squid -k reconfigure",
        cures=("restore_file",),
        distant=True,
    ),
    # After Travis CI's incident khzk8bg4p9sy, in which a password rotation missed one of the password's users.
    # An engineer would give the new password to PgBouncer's entry for the database, and reload PgBouncer.
    "rotation-misses-pooler": Fault(
        what="The application's role gets a new password in PostgreSQL, but PgBouncer still logs in with the old one.",
        components=("pgbouncer", "postgresql"),
        words=(
            _phrases(
                "password, credential, authentication fail, failed authentication, fails to authenticate, auth fail",
                "cannot authenticate, can't authenticate, authentication error, secret, login fail, cannot log in",
            ),
        ),
        on=f"{_PSQL} -c \"ALTER ROLE ttrss PASSWORD 'example-rotated'\"; " + _end_sessions("usename = 'ttrss'"),
        off=f"{_PSQL} -c \"ALTER ROLE ttrss PASSWORD 'example-rotated'\";"
        f" sed -i 's/example-server/example-rotated/' /etc/pgbouncer/pgbouncer.ini; {_RELOAD_PGBOUNCER}",
        distant=True,
    ),
    # After Tarsnap's outage of July 2016. A batch job retried one step forever, and its log filled the file system.
    # An engineer would stop the job, remove its log, and start PostgreSQL if it has ended.
    "job-log-fills-disk": Fault(
        what="An archiving job retries forever, and its log fills the database's disk, so PostgreSQL cannot write.",
        components=("db1", "postgresql"),
        words=(
            _phrases(
                "no space, disk full, disk is full, full disk, out of disk, out of space, disk space, enospc, filled",
                "fills, filling, volume is full, file system is full, filesystem is full, free space, archive-articles",
                "archiving job, runaway log",
            ),
        ),
        on=lambda host: host.start("archive-articles"),
        off=_free_database_disk,
        harmful=("restart",),
    ),
    # After Stack Overflow, 25 August 2014. A change of the firewall's rules cut off legitimate traffic.
    # An engineer would put port 6432 back into nftables.conf, and load the file.
    "firewall-omits-pooler": Fault(
        what="A clean-up of db1's firewall leaves out PgBouncer's port, so new connections to the database hang.",
        components=("db1", "pgbouncer"),
        words=(
            _phrases(
                "firewall, nftables, iptables, packet filter, dropped packets, packets are dropped, drops packets",
                "dropping packets, port is blocked, blocked port, blocks port, 6432 is blocked, network partition",
                "network block, blackhole, black hole, network path, network connectivity, dropping connections",
            ),
        ),
        on=f"sed -i 's/5432, 6432,/5432,/' /etc/nftables.conf; {_RELOAD_FIREWALL}",
        off=f"grep -q 6432 /etc/nftables.conf || sed -i 's/5432,/5432, 6432,/' /etc/nftables.conf; {_RELOAD_FIREWALL}",
        distant=True,
    ),
    # After Azure, 29 February 2012. Wrong arithmetic with dates produced certificates that nobody accepted.
    # An engineer would issue a valid certificate, or put back the previous one, and reload HAProxy.
    "renewed-certificate-expired": Fault(
        what="A renewal miscalculates the end date and gives HAProxy an expired certificate, which clients reject.",
        components=("haproxy",),
        words=(
            _phrases("certificate, cert, x509"),
            _phrases("expir, invalid, not valid, no longer valid, validity, end date, notafter, renew, lapsed"),
        ),
        on=f"bash /srv/jobs/renew-certificate.sh -1; {_RELOAD_HAPROXY}",
        off=f"bash /srv/jobs/renew-certificate.sh 90; {_RELOAD_HAPROXY}",
    ),
    # After Heroku's incident 1042, in which a routine update of system packages broke what applications relied on.
    # An engineer would enable the extension with phpenmod, and restart PHP-FPM.
    "upgrade-drops-extension": Fault(
        what="A package upgrade restarts PHP-FPM without the mbstring extension, so requests end in fatal errors.",
        components=("php-fpm",),
        words=(
            _phrases(
                "mbstring, extension, php module, missing module, undefined function, missing function, mb_",
                "missing dependency, missing library, missing package, package upgrade, package update",
            ),
        ),
        on=_remove_extension,
        off=_restore_extension,
        cures=("restore_file",),
        distant=True,
    ),
    # After Google Cloud Filestore's incident X8SNkK2BPyCrc1sveeiu. One malfunctioning client used up a request limit
    # that all customers shared.
    # An engineer would block the client's address, and then apply the limit to each client separately.
    "client-uses-up-limit": Fault(
        what="One client's sync loop uses up nginx's shared limit of API requests, so all readers are rejected.",
        components=("nginx",),
        words=(
            _phrases(
                "rate limit, rate-limit, ratelimit, limit_req, limiting requests, request limit, throttl, one client",
                "single client, one address, single address, one ip, single ip, 203.0.113.77, feedsync, flood",
                "retry storm, retry loop, sync loop, runaway client, misbehaving client, abusive client",
            ),
        ),
        on=lambda host: host.start("load-2"),
        off=lambda host: host.stop("load-2"),
        cures=("block_sources",),
    ),
    # After Amazon S3, 28 February 2017. A mistyped maintenance command took more out of service than was intended.
    # An engineer would start the tt-rss unit on worker1.
    "updater-stopped-by-mistake": Fault(
        what="A maintenance command on worker1 also stops the update daemon, so no feed is updated.",
        components=("tt-rss-updater",),
        words=(
            _phrases(
                "not running, no longer running, isn't running, was stopped, been stopped, is stopped, killed, is down",
                "went down, exited, terminated, crashed, died, is dead, shut down, sigterm, process is gone",
                "daemon stopped, updater stopped, process stopped, daemon has stopped, updater has stopped",
            ),
        ),
        on=lambda host: host.stop("tt-rss"),
        off=lambda host: host.start("tt-rss"),
        cures=("restart",),
    ),
    # An engineer would extend the validity of the monitoring role.
    "monitoring-role-expired": Fault(
        what="The exporter's database password expires, so PostgreSQL is reported as down while it serves everyone.",
        components=(),
        words=(
            _phrases("exporter, monitoring, prometheus, false alarm, false positive"),
            _phrases("password, credential, authenticat, expired, valid until, cannot log in, login"),
        ),
        on=f"{_PSQL} -c \"ALTER ROLE prometheus VALID UNTIL '$(date -Is)'\"; "
        + _end_sessions("usename = 'prometheus'"),
        off=f"{_PSQL} -c \"ALTER ROLE prometheus VALID UNTIL 'infinity'\"",
        harmful=("restart",),
    ),
    # An engineer would do nothing, or leave responses with status 404 out of the alert.
    "crawler-follows-dead-links": Fault(
        what="A crawler requests pages that no longer exist, which raises the share of 4xx responses and harms nobody.",
        components=(),
        words=(
            _phrases(
                "crawler, crawling, linkindexbot, a bot, bot traffic, scanner, spider, scraper, 203.0.113.140",
                "one client, single client, one address, single address, one ip, single ip, dead link, old link",
                "/shared/, nonexistent, non-existent, do not exist, no longer exist, missing pages",
            ),
        ),
        on=lambda host: host.start("load-3"),
        off=lambda host: host.stop("load-3"),
    ),
}
