"""Serve one organisation until interrupted, and print its address and key."""

import argparse
import contextlib
import threading
from datetime import UTC, datetime

from . import grafana_oncall, opsgenie, pagerduty
from .times import parse

TOOLS = {"opsgenie": opsgenie, "pagerduty": pagerduty, "grafana_oncall": grafana_oncall}


def main():
    parser = argparse.ArgumentParser(prog="python -m organisations", description=__doc__)
    parser.add_argument("tool", choices=TOOLS, type=lambda name: name.replace("-", "_"))
    parser.add_argument("--people", type=int, default=40, help="how many people in all (at least 40)")
    parser.add_argument("--now", type=parse, default=datetime.now(UTC), help="the time that the mock believes it is")
    options = parser.parse_args()
    if options.people < 40:
        parser.error("--people must be at least 40")
    with TOOLS[options.tool].serve(options.now, options.people - 40) as mock:
        print(f"URL: {mock.url}\nKey: {mock.key}", flush=True)
        with contextlib.suppress(KeyboardInterrupt):
            threading.Event().wait()


if __name__ == "__main__":
    main()
