"""The programs of the hotel, and the truth about its components."""

from pathlib import Path

from tests.lab import shops
from tests.lab.description import Program, Scenario, System
from tests.lab.installation import PREFIX

from .faults import FAULTS, USUAL_CERTIFICATE_DAYS, issue_certificate

_NODE = f"env NODE_PATH={PREFIX}/othershop/node/node_modules node"
_MARIADB = (
    "mariadbd --no-defaults --datadir=/srv/mysql --bind-address=127.0.0.1 --socket=mysql.sock --pid-file=/srv/mysql/pid"
    " --innodb-buffer-pool-size=64M --innodb-log-file-size=8M --innodb-lock-wait-timeout=5 --skip-name-resolve"
)
_RABBITMQ = (
    "HOME=/srv/rabbitmq RABBITMQ_MNESIA_BASE=/srv/rabbitmq RABBITMQ_NODENAME=hotel@localhost RABBITMQ_LOGS=-"
    " RABBITMQ_ALLOW_INPUT=1 RABBITMQ_CONF_ENV_FILE=/dev/null"
    " RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='-noinput +S 1:1 +sbwt none +sbwtdcpu none +sbwtdio none'"
    " exec /usr/lib/rabbitmq/bin/rabbitmq-server"
)
_PYPI = (
    "blinker==1.9.0",
    "flask==3.1.3",
    "itsdangerous==2.2.0",
    "jinja2==3.1.6",
    "markupsafe==3.0.3",
    "pika==1.4.4",
    "prometheus-client==0.26.0",
    "prometheus-flask-exporter==0.23.2",
    "pymysql==1.2.4",
    "waitress==3.0.2",
    "werkzeug==3.1.5",
)

SYSTEM = System(
    folder=Path(__file__).parent,
    machines={},
    disks={"/srv/rabbitmq": 160},
    debian=(
        "python3-venv",
        "nodejs",
        "openssl",
        "nginx",
        "mariadb-server",
        "rabbitmq-server",
        "prometheus-node-exporter",
        "prometheus-nginx-exporter",
        "prometheus-mysqld-exporter",
        "prometheus-blackbox-exporter",
    ),
    pypi=_PYPI,
    npm=("amqplib@2.4.4", "express@5.3.0", "express-prom-bundle@8.0.0", "prom-client@15.1.3"),
    programs=(
        Program(
            "mysql",
            _MARIADB,
            user="mysql",
            ready="127.0.0.1:3306",
            before="install -d -o mysql /srv/mysql\n"
            "mariadb-install-db --no-defaults --datadir=/srv/mysql --user=mysql --skip-test-db"
            " --auth-root-authentication-method=normal --innodb-log-file-size=8M",
            after="mariadb --no-defaults -h 127.0.0.1 -u root < /srv/hotel/tables.sql",
        ),
        Program("rabbitmq", _RABBITMQ, ready="127.0.0.1:5672"),
        shops.application("tariffs", f"{_NODE} /srv/hotel/tariffs.js", 3010),
        shops.application("rooms", "python /srv/hotel/rooms.py", 5000),
        shops.application("mailer", "python /srv/hotel/mailer.py", 8020),
        shops.application("booking-1", f"{_NODE} /srv/hotel/booking.js 3001", 3001),
        shops.application("booking-2", f"{_NODE} /srv/hotel/booking.js 3002", 3002),
        Program("nginx", "nginx -e stderr", ready="127.0.0.1:8081", before=issue_certificate(USUAL_CERTIFICATE_DAYS)),
        shops.node_exporter(),
        shops.exporter("nginx", 9113, "-nginx.scrape-uri=http://127.0.0.1:8081/stub_status"),
        shops.exporter(
            "mysqld", 9104, "--collect.info_schema.processlist", "DATA_SOURCE_NAME='root@(127.0.0.1:3306)/'"
        ),
        shops.exporter("blackbox", 9115, "--config.file=/etc/prometheus/blackbox.yml"),
        Program("report", "python /srv/hotel/report.py", autostart=False),
        Program("trace", "python /srv/hotel/trace_log.py", autostart=False),
        shops.load("127.0.0.1:8080", "65 GET /rooms/{n}", "35 POST /bookings?room={n}"),
    ),
    logs={
        "booking": shops.output_of("booking-1", "booking-2"),
        **{name: shops.output_of(name) for name in ("nginx", "rooms", "tariffs", "mailer", "mysql", "rabbitmq")},
    },
    components={
        "nginx": ("blackbox", "https://127.0.0.1:8443/health", "127.0.0.1:8080", "127.0.0.1:8443", "127.0.0.1:9113"),
        "booking": ("booking-1", "booking-2", "127.0.0.1:3001", "127.0.0.1:3002"),
        "rooms": ("127.0.0.1:5000",),
        "tariffs": ("127.0.0.1:3010",),
        "mailer": ("127.0.0.1:8020",),
        "mysql": ("mariadb", "mysqld", "127.0.0.1:3306", "127.0.0.1:9104"),
        "rabbitmq": ("hotel@localhost", "confirmations", "/srv/rabbitmq", "127.0.0.1:5672", "127.0.0.1:15692"),
        "node": ("othershop", "localhost", "127.0.0.1", "127.0.0.1:9100"),
    },
    calls={
        "nginx": ("booking",),
        "booking": ("rooms", "tariffs", "rabbitmq"),
        "rooms": ("mysql",),
        "mailer": ("rabbitmq",),
    },
    faults=FAULTS,
    scenarios={name: Scenario({name: 0}, baseline_minutes=6) for name in ("errors", "certificate", "surge")},
)
