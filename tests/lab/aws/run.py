#!/usr/bin/env python3
"""Cause one AWS fault at a time, let Incident Commander answer, and compare its answer with the truth."""

import argparse
import importlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
import zlib
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path
from queue import Queue

from emulator import Emulator
from judging import MARKS, judge, judge_all, summary, totals
from product import SERVERS, ask, end, served, settings, settled, source_of
from shop import Shop

__all__ = ["ask", "judge", "load", "main", "served", "settings", "settled", "summary", "try_fault"]

FOLDER = Path(__file__).parent
STORED = ("fault", "truth", *MARKS, "curable", "verdict", "service", "kind", "probability", "action", "stated")


def main():
    parser = make_parser()
    options = parser.parse_args()
    options.command = os.path.abspath(options.command) if os.sep in options.command else options.command
    if options.account != "shop" and not (FOLDER / options.account / "__init__.py").exists():
        parser.error(f"there is no account named {options.account} in {FOLDER}")
    if options.json and options.json.name == "first-contact.json" and options.json.exists():
        parser.error(f"{options.json} exists, and a first-contact score is never replaced")
    leave_real_accounts()
    options.account_class, faults = load(options.account)
    chosen = [each for file, each in faults if not options.only or {file, each.name} & set(options.only)]
    if not chosen:
        parser.error(f"the faults are {', '.join(each.name for _, each in faults)}")

    def stop(*_):
        for server in list(SERVERS):
            end(server)
        os._exit(143)

    signal.signal(signal.SIGTERM, stop)
    signal.signal(signal.SIGINT, stop)
    taken = version(options.command) if options.json else {}
    emulator, ports = Emulator(options.port), Queue()
    for job in range(options.jobs):
        ports.put(options.port and options.port + 1 + job)
    with tempfile.TemporaryDirectory() as scratch, ThreadPoolExecutor(options.jobs) as pool:
        work = (options.keep or Path(scratch)).resolve()
        answers = list(
            pool.map(
                lambda number: try_fault(chosen[number], number, emulator, ports, work, options), range(len(chosen))
            )
        )
    if options.json:
        options.json.write_text(json.dumps(taken | score(answers, options), indent=2) + "\n")
    line, holds = summary(answers)
    print(line)
    sys.exit(not holds)


def make_parser():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", help="the path of the incident-commander command")
    parser.add_argument(
        "--only", nargs="+", metavar="FAULT", help="the faults to try, or the name of their file, such as `open`"
    )
    parser.add_argument(
        "--first-day", action="store_true", help="set only IC_AWS_REGIONS: no resources, topology or policy file"
    )
    parser.add_argument(
        "--tags",
        choices=("own", "resources", "owner", "application", "none"),
        default="own",
        help="with --first-day. own: resources and alarms have their own Service tag; "
        "resources: the alarms have none; owner: a store has the tag of the service that owns it; application: all "
        "have Application=shop; none: no tag names a service",
    )
    parser.add_argument("--age", type=int, default=7, help="minutes since the fault began, 7 or more")
    parser.add_argument(
        "--linger", type=int, default=0, help="seconds to let the product look again before its answer is read"
    )
    parser.add_argument("--seed", type=int, default=0, help="changes the noise and the innocent changes")
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--port", type=int, default=0, help="the emulator's port; the servers take the following ones")
    parser.add_argument("--keep", type=Path, help="a new folder for the logs and the complete answers")
    parser.add_argument(
        "--account",
        default="shop",
        metavar="NAME",
        help="a package in this folder that has ACCOUNT and FAULTS; default: the shop",
    )
    parser.add_argument(
        "--json",
        type=Path,
        metavar="FILE",
        help="store the commit, the date, the totals and each fault's marks in this file",
    )
    return parser


def leave_real_accounts():
    """Remove the user's credentials and settings, so that neither this process nor a server reaches a real account."""
    for name in [name for name in os.environ if name.startswith(("AWS_", "IC_")) and name != "IC_CACHE_DIR"]:
        del os.environ[name]
    os.environ.update(
        AWS_EC2_METADATA_DISABLED="true",
        AWS_CONFIG_FILE=os.devnull,
        AWS_SHARED_CREDENTIALS_FILE=os.devnull,
        AWS_ACCESS_KEY_ID="made-up",
        AWS_SECRET_ACCESS_KEY="made-up",
    )


def load(name):
    """Return an account's class, and its faults, each with the name of the group that `--only` accepts."""
    if name != "shop":
        package = importlib.import_module(name)
        return package.ACCOUNT, [(name, each) for each in package.FAULTS]
    files = sorted(FOLDER.glob("faults_*.py"), reverse=True)
    return Shop, [
        (path.stem.removeprefix("faults_"), each)
        for path in files
        for each in importlib.import_module(path.stem).FAULTS
    ]


def account_with(fault, number, emulator, options):
    """Build a new account in which the fault has happened. `number` must differ from those of the other accounts."""
    account = options.account_class(
        emulator,
        f"1111222233{number:02}",
        options.tags,
        options.age,
        options.seed + zlib.crc32(fault.name.encode()) % 1000,
    )
    account.build(fault)
    return account


def try_fault(fault, number, emulator, ports, work, options):
    account = account_with(fault, number, emulator, options)
    (folder := work / fault.name).mkdir(parents=True)
    port, began, sent, refused = ports.get(), time.monotonic(), {}, set()
    try:
        with served(options.command, port, folder, settings(account, folder, options)) as base:
            started = time.monotonic()
            while True:
                for event in account.due_events():
                    if (
                        sent.setdefault(event["id"], event) is event
                        and ask(f"{base}/api/alerts/eventbridge", event)[0] >= 300
                    ):
                        refused.add(event["detail-type"])
                if time.monotonic() >= started + options.linger:
                    break
                time.sleep(10)
            found = settled(base)
    finally:
        ports.put(port)
    (folder / "incidents.json").write_text(json.dumps(found, indent=1))
    answer, answers = judge_all(fault, account, found)
    answer |= {
        "alarms": sorted(
            {account.short(each["detail"]["alarmName"]) for each in sent.values() if each["source"] == "aws.cloudwatch"}
        ),
        "refused_events": sorted(refused),
        "unanswered": sorted(account.unanswered),
        "calls": dict(account.calls),
        "seconds": [round(started - began), round(time.monotonic() - started)],
    }
    (folder / "answer.json").write_text(json.dumps(answer | {"each": answers, "decoys": account.decoys}, indent=1))
    marks = [key.replace("_", " ") for key in MARKS if answer[key]]
    print(
        f"{fault.name}: {answer['kind']} of {answer['service']}, {answer['verdict']} {answer['probability']:.2f}, "
        f"{answer['action'] or 'no action'}, {len(found)} incident(s) [{', '.join(marks)}]"
        + "".join(f"\n  the emulator could not answer {each}" for each in answer["unanswered"]),
        file=sys.stderr,
        flush=True,
    )
    return answer


def version(command):
    """The product's commit, which ends in `-dirty` if its source has uncommitted changes, and today's date."""

    def git(*words):
        return subprocess.check_output(["git", *words], cwd=source_of(command), text=True).strip()

    dirty = "-dirty" if git("status", "--porcelain", "--", "incident_commander") else ""
    return {"commit": git("rev-parse", "HEAD") + dirty, "date": datetime.now(UTC).date().isoformat()}


def score(answers, options):
    return {
        "options": {key: getattr(options, key) for key in ("account", "first_day", "tags", "age", "linger", "seed")},
        "totals": totals(answers),
        "faults": [{key: each[key] for key in STORED} for each in answers],
    }


if __name__ == "__main__":
    main()
