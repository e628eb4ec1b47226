"""Usage: python visitor.py ALERT_NAME OPERATOR_TOKEN

Uses the server on 127.0.0.1:8000 as a team would, and prints what it saw as JSON. It runs next to the server, in a
container or a private host, so it imports only the standard library.
"""

import json
import queue
import sys
import threading
import time
import urllib.request
from http.server import BaseHTTPRequestHandler, HTTPServer

WEBHOOK_PORT = 8099
MAX_WAIT_SECONDS = 240

pages = queue.Queue()


class Webhook(BaseHTTPRequestHandler):
    def do_POST(self):
        pages.put(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.send_response_only(200)
        self.end_headers()


def visit(alert_name, token):
    def request(path, body=None):
        headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        sent = urllib.request.Request(f"http://127.0.0.1:8000{path}", body and json.dumps(body).encode(), headers)
        with urllib.request.urlopen(sent, timeout=MAX_WAIT_SECONDS) as response:
            return response.read().decode()

    def wait_for(path):
        deadline = time.monotonic() + MAX_WAIT_SECONDS
        while True:
            try:
                return request(path)
            except OSError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.5)

    wait_for("/health/ready")
    labels = {"alertname": alert_name, "service": alert_name.lower(), "env": alert_name.lower(), "severity": "critical"}
    request("/api/alerts/alertmanager", {"alerts": [{"status": "firing", "labels": labels}]})
    while alert_name not in (page := pages.get(timeout=MAX_WAIT_SECONDS)):
        pass
    return {
        "page": page,
        **{path: wait_for(path) for path in ("/ops", "/manual/", "/api/incidents", "/api/ledger/verify")},
    }


if __name__ == "__main__":
    threading.Thread(target=HTTPServer(("127.0.0.1", WEBHOOK_PORT), Webhook).serve_forever, daemon=True).start()
    print(json.dumps(visit(*sys.argv[1:])))
