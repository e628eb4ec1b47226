"""The archive of the region's union catalogue, which takes its time."""

import json
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

WORDS = {"river", "winter", "garden", "night", "stone", "letters", "harbour", "silent"}


class Archive(BaseHTTPRequestHandler):
    def do_GET(self):
        words = parse_qs(urlsplit(self.path).query).get("q", [""])[0].lower().split()
        time.sleep(8)
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps([5000] if WORDS.issuperset(words) else []).encode())

    def log_message(self, *arguments):
        pass


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer(("127.0.9.80", 8080), Archive).serve_forever(5)
