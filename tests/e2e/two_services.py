"""Two unrelated services on a private host, with the Prometheus that watches them."""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests import http_client
from tests.hosts.private_host import PrivateHost
from tests.loopback import monitoring
from tests.running import ProcessGroup, free_port, require_program, wait_until

PORTS = {"shop": 8080, "search": 8081}
FATAL = "FATAL cannot open the order journal"
PROGRAM = """#!/usr/bin/python3 -IS
import http.server, pathlib, socketserver, sys, threading
if pathlib.Path("/var/lib/{name}.locked").exists():
    sys.exit("{fatal}")
counts = dict.fromkeys((200, 500), 0)

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        status, body = {status}, ""
        if self.path == "/metrics":
            status, body = 200, "".join('http_requests_total{{status="%d"}} %d\\n' % pair for pair in counts.items())
        else:
            counts[status] += 1
        if status == 500:
            print("ERROR KeyError: 'ranking'", flush=True)
        self.wfile.write(("HTTP/1.0 %d -\\r\\nContent-Type: text/plain\\r\\n\\r\\n%s" % (status, body)).encode())

pathlib.Path("/run/{name}.sock").unlink(missing_ok=True)
threading.Thread(target=socketserver.ThreadingUnixStreamServer("/run/{name}.sock", Handler).serve_forever).start()
http.server.HTTPServer(("127.0.0.1", {port}), Handler).serve_forever()
"""
# The host has a network of its own, so haproxy reaches a service by its socket file. Health checks are the traffic.
PROXY = """
listen {name}
    bind 127.0.0.1:{port}
    server web-1 unix@{socket}
backend customers-of-{name}
    option httpchk GET /
    server web-1 unix@{socket} check inter 200ms
"""
TIMEOUTS = "defaults\n" + "".join(f"    timeout {name} 30s\n" for name in ("connect", "client", "server", "check"))
ERROR_RATE = 'sum by (service) (rate(http_requests_total{status="500"}[15s]))'
REQUEST_RATE = "sum by (service) (rate(http_requests_total[15s]))"
RULES = [
    monitoring.Rule("ShopDown", 'up{service="shop"} == 0', "8s", {"severity": "critical"}, {}),
    monitoring.Rule("SearchErrors", f"{ERROR_RATE} / {REQUEST_RATE} > 0.2", "5s", {"severity": "critical"}, {}),
]


class Services:
    """The services shop and search. Release 2 of search starts, but answers every request with an error."""

    def __init__(self, host: PrivateHost) -> None:
        self.host = host
        self.ports = {name: free_port() for name in PORTS}
        for name in PORTS:
            self._write_release(name, 1, 200)
            host.write(f"/etc/systemd/system/{name}.service", f"[Service]\nExecStart=/srv/{name}/current/run\n")
            host.run(f"ln -s releases/1 /srv/{name}/current; systemctl daemon-reload; systemctl start {name}")

    def break_both(self) -> None:
        self._write_release("search", 2, 500)
        self.host.run("""
            ln -sfn releases/2 /srv/search/current; systemctl restart search
            touch /var/lib/shop.locked; kill -9 $(systemctl show --value -p MainPID shop)
        """)

    def read_search(self) -> tuple[str, int]:
        """Return the release of search, and the status with which it answers."""
        return self.host.run("readlink /srv/search/current").strip(), self._request("search")

    @contextmanager
    def monitored(self, folder: Path, alertmanager_url: str) -> Iterator[monitoring.Server]:
        """Send requests to the services, and run a Prometheus that has seen them healthy for half an hour."""
        configuration, jobs = TIMEOUTS, []
        for name, port in self.ports.items():
            socket = f"/proc/{self.host.first_pid}/root/run/{name}.sock"
            configuration += PROXY.format(name=name, port=port, socket=socket)
            target = {"targets": [f"127.0.0.1:{port}"], "labels": _build_labels(name)}
            jobs.append({"job_name": name, "scrape_interval": "3s", "scrape_timeout": "3s", "static_configs": [target]})
        (folder / "services.cfg").write_text(configuration)
        with ProcessGroup([require_program("haproxy"), "-f", "services.cfg"], log=folder / "services.log", cwd=folder):
            wait_until(lambda: all(self._request(name) == 200 for name in PORTS), 60, "the services")
            with monitoring.prometheus(
                folder / "prometheus",
                scrape_configs=jobs,
                rules=RULES,
                alertmanagers=[alertmanager_url],
                resend_delay="5m",  # Alertmanager ends an alert by itself after four times this.
                history=_build_history(),
            ) as prometheus:
                yield prometheus

    def _request(self, name: str) -> int:
        return http_client.get(f"http://127.0.0.1:{self.ports[name]}").status_code

    def _write_release(self, name: str, number: int, status: int) -> None:
        program = PROGRAM.format(name=name, port=PORTS[name], status=status, fatal=FATAL)
        self.host.write(f"/srv/{name}/releases/{number}/run", program, 0o755)


def _build_labels(name: str) -> dict[str, str]:
    return {"job": name, "service": name, "instance": f"web-1:{PORTS[name]}"}


def _build_history() -> str:
    now, lines = int(time.time()), []
    times = range(now - 1800, now, 3)
    for name in PORTS:
        labels = ",".join(f'{label}="{value}"' for label, value in _build_labels(name).items())
        lines += [f"up{{{labels}}} 1 {at}" for at in times]
        lines += [f'http_requests_total{{{labels},status="200"}} {5 * (at - times[0])} {at}' for at in times]
        lines += [f'http_requests_total{{{labels},status="500"}} 0 {at}' for at in times]
    return "\n".join([*lines, "# EOF\n"])
