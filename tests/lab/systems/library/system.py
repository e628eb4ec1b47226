"""The library's machines and programs, and its admins' routines. It is only for live runs.

Readers and kiosks reach Varnish. Behind it are the catalogue, in PHP, and the circulation service, in Python, whose
receipts and reminders go through beanstalkd to the notices service and on to Postfix.
"""

import base64
import hashlib
import time
from pathlib import Path

from tests.lab.description import Chore, Parameter, Program, Runbook, System
from tests.lab.host import Host

from .faults import FAULTS
from .steps import FOLDER, ONE_CORE, SERVICE_HASH, install_baseline, set_option, sql

_MACHINES = {"www1": "10.84.0.11", "app1": "10.84.0.12", "db1": "10.84.0.13", "util1": "10.84.0.14"}
_CARDS = range(1001, 1401)
_PREPARE_APACHE = """install -d /var/log/apache2 /run/apache2 /run/lock/apache2
cd /etc/apache2
rm -f mods-enabled/* conf-enabled/* sites-enabled/*
for name in mpm_event authz_core authz_host dir mime headers status proxy proxy_fcgi; do
    ln -s ../mods-available/$name.load mods-enabled/
done
ln -s ../mods-available/{mpm_event,dir,mime}.conf mods-enabled/
ln -s ../sites-available/opac.conf sites-enabled/"""
_PREPARE_MARIADB = """install -d -o mysql -g mysql /run/mysqld /var/log/mysql /var/lib/mysql
mariadb-install-db --skip-test-db --skip-name-resolve"""
_PREPARE_PHP = """install -d -o www-data /var/log/php /run/php
find /etc/php/8.2/fpm/pool.d -type f ! -name opac.conf -delete
/srv/admin/install-stack php82-r4 >>/var/log/deploy.log"""


def _create_directory(host: Host) -> None:
    service_password = host.run(SERVICE_HASH)
    entries = [
        "dn: dc=library\nobjectClass: dcObject\nobjectClass: organization\no: City Library\ndc: library",
        *(f"dn: ou={unit},dc=library\nobjectClass: organizationalUnit\nou: {unit}" for unit in ("readers", "services")),
        "dn: cn=notices,ou=services,dc=library\nobjectClass: person\ncn: notices\nsn: notices\n"
        f"userPassword: {{CRYPT}}{service_password}",
    ]
    for card in _CARDS:
        pin = base64.b64encode(hashlib.sha1(str(card * 7).encode()).digest()).decode()
        entries.append(
            f"dn: uid={card},ou=readers,dc=library\nobjectClass: inetOrgPerson\nuid: {card}\ncn: Reader {card}\n"
            f"sn: {card}\nmail: reader{card}@post.example\nuserPassword: {{SHA}}{pin}"
        )
    ldif = "\n\n".join(entries)
    host.run(
        "rm -rf /etc/ldap/slapd.d /var/lib/ldap/*; install -d -o openldap /run/slapd\n"
        f"slapadd -q -f /etc/ldap/slapd.conf <<'END'\n{ldif}\nEND\nchown -R openldap: /var/lib/ldap"
    )


def _create_journal(host: Host) -> None:
    host.run("mkdir -p /var/lib/circulation /var/log/circulation")
    start = int(time.time()) - 200_000 * 150
    lines = (f"{start + n * 150} {('out', 'in')[n % 2]} {1001 + n % 400} {1 + n * 37 % 5000}\n" for n in range(200_000))
    Path("/var/lib/circulation/journal").write_text("".join(lines))
    host.run("chown -R circulation /var/lib/circulation /var/log/circulation")


def _prepare_php(host: Host) -> None:
    host.run(_PREPARE_PHP)
    install_baseline(host, "2.8", "1733")
    host.run(": >/var/log/dpkg.log")


def _check_data(host: Host) -> None:
    counts = sql(
        host,
        "SELECT COUNT(*) FROM titles WHERE id <= 5000; SELECT COUNT(*) FROM loans WHERE id <= 12000;"
        " SELECT COUNT(*) FROM fees WHERE id <= 40000; SELECT COUNT(*) FROM saved_searches WHERE id <= 110",
    )
    readers = host.run("slapcat -f /etc/ldap/slapd.conf").count("\nmail: reader")
    journal = Path("/var/lib/circulation/journal").read_text().count("\n")
    if counts.split() != ["5000", "12000", "40000", "110"] or readers < len(_CARDS) or journal < 200_000:
        raise RuntimeError(f"Data is missing: {counts.split()} rows, {readers} readers, {journal} journal entries.")


def _exporter(name: str, address: str, options: str, flag: str = "--web.listen-address") -> Program:
    command = f"exec prometheus-{name}-exporter {flag}={address} {options}"
    user = {"varnish": "varnishlog", "postfix": "postfix"}.get(name, "prometheus")
    return Program(f"{name}-exporter", command, user=user, ready=address)


def _node_exporter(machine: str) -> Program:
    disks = " --collector.filesystem --collector.filesystem.mount-points-exclude='^/($|[^v]|var$|var/[^l]|var/log)'"
    return Program(
        f"node-exporter-{machine}",
        f"exec prometheus-node-exporter --web.listen-address={machine}:9100 --web.disable-exporter-metrics"
        " --collector.disable-defaults --collector.cpu --collector.meminfo --collector.loadavg"
        + (disks if machine == "db1" else ""),
        user="prometheus",
        ready=f"{machine}:9100",
    )


_PROGRAMS = (
    Program(
        "unbound",
        "exec unbound -d -c /etc/unbound/unbound.conf",
        ready="util1:53",
        before="install -d -o unbound /var/log/unbound",
        config=("/etc/unbound/unbound.conf", "/etc/unbound/records.conf"),
        check="unbound-checkconf",
        reload="unbound-control reload",
    ),
    Program(
        "mariadb",
        f"exec {ONE_CORE} mariadbd",
        user="mysql",
        ready="db1:3306",
        before=_PREPARE_MARIADB,
        after=lambda host: host.run(f"mariadb <<'END'\n{(FOLDER / 'seed.sql').read_text()}\nEND"),
        config=("/etc/mysql/mariadb.cnf", "/etc/mysql/mariadb.conf.d/*.cnf"),
        check="mariadbd --help --verbose >/dev/null",
    ),
    Program(
        "slapd",
        f"exec {ONE_CORE} slapd -d stats -f /etc/ldap/slapd.conf -h 'ldap://10.84.0.13 ldapi:///' -u openldap"
        " -g openldap 2>>/var/log/slapd.log",
        ready="db1:389",
        before=_create_directory,
        config=("/etc/ldap/slapd.conf",),
        check="slaptest -u -f /etc/ldap/slapd.conf",
    ),
    Program(
        "memcached",
        "exec memcached $(grep '^-' /etc/memcached.conf)",
        user="memcache",
        ready="app1:11211",
        config=("/etc/memcached.conf",),
    ),
    Program(
        "beanstalkd",
        ". /etc/default/beanstalkd"
        " && exec beanstalkd -l $BEANSTALKD_LISTEN_ADDR -p $BEANSTALKD_LISTEN_PORT $BEANSTALKD_EXTRA",
        user="beanstalkd",
        ready="util1:11300",
        config=("/etc/default/beanstalkd",),
    ),
    Program(
        "postfix",
        "exec /usr/lib/postfix/sbin/master",
        ready="util1:25",
        before="touch /var/log/mail.log; postconf -F '*/*/chroot=n'; postfix check",
        config=("/etc/postfix/main.cf", "/etc/postfix/master.cf"),
        check="postfix check",
        reload="postfix reload",
    ),
    Program(
        "notices",
        "exec /usr/bin/python3 /srv/circulation/notices.py",
        user="notices",
        ready="util1:8200",
        before="install -d -o notices /var/log/notices",
        config=("/etc/circulation/notices.ini",),
    ),
    Program(
        "circulation",
        "exec /usr/bin/python3 /srv/circulation/circulation.py",
        user="circulation",
        ready="app1:8100",
        before=_create_journal,
        config=("/etc/circulation/circulation.ini",),
    ),
    Program(
        "php-fpm",
        f"ulimit -c 0; exec {ONE_CORE} php-fpm8.2 --nodaemonize --fpm-config /etc/php/8.2/fpm/php-fpm.conf",
        ready="app1:9000",
        before=_prepare_php,
        config=(
            "/etc/php/8.2/fpm/php-fpm.conf",
            "/etc/php/8.2/fpm/php.ini",
            "/etc/php/8.2/fpm/pool.d/*.conf",
            "/etc/opac/opac.ini",
        ),
        check="php-fpm8.2 --test",
        reload="kill -USR2 $(cat /run/php/php8.2-fpm.pid)",
    ),
    Program(
        "apache",
        ". /etc/apache2/envvars && exec apache2 -DFOREGROUND",
        ready="app1:8080",
        before=_PREPARE_APACHE,
        config=(
            "/etc/apache2/apache2.conf",
            "/etc/apache2/ports.conf",
            "/etc/apache2/conf-enabled/*.conf",
            "/etc/apache2/sites-enabled/*.conf",
        ),
        check="apache2ctl configtest",
        reload="apache2ctl graceful",
    ),
    Program(
        "varnish",
        "exec varnishd -F -j unix,user=vcache -a 10.84.0.11:80 -T 10.84.0.11:6082 -S /etc/varnish/secret"
        " -f /etc/varnish/library.vcl -s malloc,32m -l 8m -p thread_pools=1 -p thread_pool_min=100",
        ready="www1:80",
        before="install -d -o varnishlog /var/log/varnish",
        config=("/etc/varnish/library.vcl",),
        check="varnishd -C -f /etc/varnish/library.vcl 2>&1 | tail -n 20; exit ${PIPESTATUS[0]}",
        reload="/usr/share/varnish/varnishreload",
    ),
    Program(
        "varnishncsa",
        "exec varnishncsa -t off -a -w /var/log/varnish/varnishncsa.log -f /etc/varnish/ncsa-format",
        user="varnishlog",
        machine="www1",
    ),
    Program(
        "mtail",
        "exec mtail --progs /etc/mtail --logs /var/log/varnish/varnishncsa.log --address 10.84.0.11 --port 3903"
        " --logtostderr --emit_prog_label=false --poll_interval 1s --poll_log_interval 5s",
        user="prometheus",
        ready="www1:3903",
    ),
    _exporter("varnish", "www1:9131", "", flag="-web.listen-address"),
    _exporter("blackbox", "www1:9115", "--config.file=/etc/prometheus/blackbox.yml"),
    _exporter("apache", "app1:9117", "--scrape_uri='http://app1:8080/server-status?auto'", flag="--telemetry.address"),
    _exporter("mysqld", "db1:9104", "--config.my-cnf=/etc/prometheus/mysqld-exporter.cnf"),
    _exporter("postfix", "util1:9154", "--postfix.logfile_path=/var/log/mail.log"),
    *map(_node_exporter, _MACHINES),
    Program("city-mail-gateway", "exec smtp-sink 127.0.9.25:2525 100", user="nobody", machine="outside"),
    Program("union-catalogue", "exec /usr/bin/python3 /srv/town/archive.py", user="nobody", machine="outside"),
    Program("readers", "exec /usr/bin/python3 /srv/town/readers.py", user="nobody", machine="outside"),
)

_CHORES = (
    Chore(
        "A colleague lets Varnish keep the pages of titles for longer.",
        "sed -i 's/beresp.ttl = 60s/beresp.ttl = 90s/' /etc/varnish/library.vcl; /usr/share/varnish/varnishreload",
        edits="varnish",
    ),
    Chore(
        "A colleague turns off the TRACE method in Apache.",
        "echo 'TraceEnable Off' >>/etc/apache2/apache2.conf; apache2ctl graceful",
        edits="apache",
    ),
    Chore(
        "A librarian announces the reading festival in the catalogue's banner.",
        lambda host: set_option("/etc/opac/opac.ini", "site", "banner", '"The reading festival starts on Friday"'),
        edits="php-fpm",
    ),
    Chore(
        "A colleague enlarges MariaDB's table cache.",
        "sed -i 's/^table_open_cache.*/table_open_cache = 450/' /etc/mysql/mariadb.conf.d/50-server.cnf\n"
        "mariadb -e 'SET GLOBAL table_open_cache = 450'",
        edits="mariadb",
    ),
    Chore(
        "A colleague adds a new printer to the DNS.",
        "echo 'local-data: \"printer3.library.internal. 60 A 10.84.0.63\"' >>/etc/unbound/records.conf\n"
        "unbound-control reload",
        edits="unbound",
    ),
    Chore(
        "A colleague lets Postfix accept larger messages.",
        "postconf -e message_size_limit=15360000; postfix reload",
        edits="postfix",
    ),
    Chore("A job backs up the database and the directory.", "/srv/admin/backup"),
)

_RUNBOOKS = {
    "purge-pages": Runbook(
        "varnish",
        purpose="Removes the cached pages of one part of the site, when readers see outdated pages.",
        command="/srv/admin/purge-pages {section}",
        harm="The catalogue is busier until the cache has filled again.",
        undo="unnecessary",
        parameters={"section": Parameter(choices=("/record", "/search", "/"))},
    ),
    "retry-notices": Runbook(
        "beanstalkd",
        purpose="Puts notices that were set aside after an error back into the queue.",
        command="/srv/admin/retry-notices {count}",
        harm="A reader may get the same e-mail twice.",
        parameters={"count": Parameter(bounds=(1, 5000))},
    ),
    "end-database-session": Runbook(
        "mariadb",
        purpose="Ends one session of the database, such as a report that somebody has left running.",
        command="mariadb-admin kill {session}",
        harm="The session's open transaction is rolled back, and its client gets an error.",
        parameters={"session": Parameter(listed_by="/srv/admin/list-sessions")},
    ),
}

SYSTEM = System(
    folder=FOLDER,
    machines={address: (name,) for name, address in _MACHINES.items()},
    disks={"/var/lib/mysql": 300},
    debian=(
        *("apache2", "beanstalkd", "mariadb-server", "memcached", "postfix", "slapd", "unbound", "varnish"),
        *("php8.2-fpm", "php8.2-ldap", "php8.2-memcached", "php8.2-mysql", "python3-ldap", "python3-pymysql"),
        *("curl", "ldap-utils", "mtail"),
        *(f"prometheus-{name}-exporter" for name in ("apache", "blackbox", "mysqld", "node", "postfix", "varnish")),
    ),
    sources={"vcache": "www1", "www-data": "app1", "circulation": "app1", "notices": "util1", "postfix": "util1"},
    programs=_PROGRAMS,
    logs={
        "varnish": ("/var/log/varnish/varnishncsa.log", "/var/log/lab/varnish.log"),
        "apache": ("/var/log/apache2/*.log",),
        "php-fpm": ("/var/log/php8.2-fpm.log", "/var/log/php/*.log"),
        "memcached": ("/var/log/lab/memcached.log",),
        "circulation": ("/var/log/circulation/circulation.log",),
        "mariadb": ("/var/log/mysql/*.log",),
        "slapd": ("/var/log/slapd.log",),
        "unbound": ("/var/log/unbound/unbound.log",),
        "beanstalkd": ("/var/log/lab/beanstalkd.log",),
        "notices": ("/var/log/notices/notices.log",),
        "postfix": ("/var/log/mail.log",),
    },
    components={
        "varnish": ("varnishd", "website", "http://www1/", "www1:80", "www1:3903", "www1:9131"),
        "apache": ("apache2", "app1:8080", "app1:9117"),
        "php-fpm": ("php-fpm8.2", "php", "opac", "app1:9000"),
        "memcached": ("app1:11211", "cache.library.internal"),
        "circulation": ("app1:8100",),
        "mariadb": ("mariadbd", "mysql", "mysqld", "db1:3306", "db1:9104", "db.library.internal"),
        "slapd": ("ldap", "openldap", "db1:389", "ldap.library.internal"),
        "unbound": ("dns", "util1:53"),
        "beanstalkd": ("util1:11300", "queue.library.internal"),
        "notices": ("util1:8200",),
        "postfix": ("util1:25", "util1:9154", "smtp.library.internal"),
        **{name: (address, f"{name}:9100") for name, address in _MACHINES.items()},
    },
    calls={
        "varnish": ("apache", "circulation"),
        "apache": ("php-fpm",),
        "php-fpm": ("mariadb", "memcached", "slapd", "unbound"),
        "circulation": ("mariadb", "beanstalkd", "unbound"),
        "notices": ("beanstalkd", "mariadb", "slapd", "postfix", "unbound"),
        "postfix": ("unbound",),
    },
    chores=_CHORES,
    runbooks=_RUNBOOKS,
    intact=_check_data,
    faults=FAULTS,
)
