"""Serves the current folder as a static host does: `python static_host.py PORT`."""

import sys
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer


class WithFallback(SimpleHTTPRequestHandler):
    def translate_path(self, path: str) -> str:
        return "404.html" if path.startswith("/ops/incidents/") else super().translate_path(path)


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), WithFallback).serve_forever()
