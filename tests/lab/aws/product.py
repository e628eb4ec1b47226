"""Configures and starts the product's server, and reads its incidents."""

import contextlib
import json
import os
import signal
import socket
import subprocess
import time
import tomllib
import urllib.error
import urllib.request
from functools import cache
from pathlib import Path

TOKEN, SERVERS = "a-token-for-this-check-only", []
ACTIONS = (
    "rollback",
    "restart",
    "scale_out",
    "failover",
    "raise_pool",
    "rate_limit",
    "free_storage",
    "grow_storage",
    "revoke_credentials",
    "redrive",
)
RESTORABLE = ("ecs_service", "lambda_function", "scalable_target", "auto_scaling_group", "event_rule")
RESTORABLE += ("load_balancer", "sqs_queue", "dynamodb_table")
WITH_SETTINGS = {
    "restore_setting": RESTORABLE,
    "change_resource": (*RESTORABLE, "rds_instance", "aurora_cluster", "elasticache_group"),
}
"""The types of resources on which the lab allows each action that changes a setting."""
REPOSITORY = Path(__file__).resolve().parents[3]
CATALOGUE = "incident_commander/**/actions.toml"  # its folder depends on the version


def settings(account, folder, options, *, is_live=False):
    """What the manual tells a user to set: everything, or with --first-day only the region.

    A model is offered only the actions that are live. None of them runs, because nobody approves it.
    """
    found = {
        "IC_DATA_DIR": str(folder / "data"),
        "IC_OPERATOR_TOKEN": TOKEN,
        "IC_ALERT_ACCESS": "anybody",
        "IC_ANONYMOUS": "viewer",
        "AWS_ENDPOINT_URL": account.url,
        "AWS_ACCESS_KEY_ID": account.key,
        "NO_PROXY": "127.0.0.1",
    }
    if options.first_day:
        return found | {"IC_AWS_REGIONS": json.dumps([account.region])}
    files = {
        "RESOURCES": (
            f"live = {json.dumps(actions(options.command) if is_live else [])}\n"
            f'[accounts.{account.application}]\nid = "{account.account}"\nregion = "{account.region}"\n'
        )
        + "".join(
            f'[[resources]]\nservice = "{service}"\ntype = "{kind}"\n{keys}\n'
            for service, kind, keys in list_resources(account, options.command)
        )
        + "[names]\n"
        + "".join(f'"{name}" = "{service}"\n' for name, service in account.names.items()),
        "TOPOLOGY": f"calls = {json.dumps(account.topology)}\n"
        + "".join(f'[services.{name}]\nkind = "{kind}"\n' for name, kind in account.kinds.items()),
        "POLICY": f'name = "{account.application}"\n[[rules]]\nid = "ask first"\ndecision = "needs_approval"\n'
        f"actions = {json.dumps(actions(options.command))}\n",
    }
    for name, text in files.items():
        (folder / f"{name.lower()}.toml").write_text(text)
    return found | {f"IC_{name}_FILE": str(folder / f"{name.lower()}.toml") for name in files}


def actions(command):
    """The actions that the policy lists. A server refuses a policy with an action that its catalogue lacks."""
    return [*ACTIONS, *(name for name in ("restore_setting", "change_resource") if name in catalogue_of(command))]


def list_resources(account, command):
    """The entries of the resources file. If the product has `change_resource`, they allow it besides their defaults."""
    catalogue = catalogue_of(command)
    if "change_resource" not in catalogue:
        return account.resources
    entries = []
    for service, kind, keys in account.resources:
        names = [name for name, spec in catalogue.items() if kind in spec.get("on", ())]
        names += [action for action, kinds in WITH_SETTINGS.items() if kind in kinds]
        entries.append((service, kind, f"{keys}\nactions = {json.dumps(names)}"))
    only_changed = 'actions = ["change_resource"]'
    return [*entries, *((service, kind, f"{keys}\n{only_changed}") for service, kind, keys in account.only_changed)]


@cache
def catalogue_of(command):
    (file,) = source_of(command).glob(CATALOGUE)
    return tomllib.loads(file.read_text())


def source_of(command):
    """The folder that the command imports the product from, which may be another checkout than this one."""
    python = Path(command).with_name("python")
    if not python.exists():
        return REPOSITORY
    finding = "import importlib.util; print(importlib.util.find_spec('incident_commander').origin)"
    return Path(subprocess.check_output([python, "-P", "-c", finding], text=True).strip()).parents[1]


def ask(url, body=None):
    headers = {
        "Content-Type": "application/json",
        "Authorization": f"Bearer {TOKEN}",
        "Incident-Commander-Operator": "awsshop",
    }
    request = urllib.request.Request(url, body and json.dumps(body).encode(), headers)
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=120) as answer:
            return answer.status, json.load(answer)
    except urllib.error.HTTPError as error:
        return error.code, {}
    except OSError:
        return 0, {}


def end(server):
    for how in (signal.SIGTERM, signal.SIGKILL):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(server.pid, how)
        with contextlib.suppress(subprocess.TimeoutExpired):
            server.wait(5)


@contextlib.contextmanager
def served(command, port, folder, variables):
    """A new server for each fault, because it keeps an account's resources and metric lists for up to ten minutes."""
    port = port or socket.create_server(("127.0.0.1", 0)).getsockname()[1]
    with (folder / "server.log").open("w") as log:
        server = subprocess.Popen(
            [command, "worker", "--port", str(port)],
            cwd=folder,
            env=os.environ | variables,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
    SERVERS.append(server)
    try:
        until = time.monotonic() + 600
        while ask(f"http://127.0.0.1:{port}/api/incidents")[0] != 200:
            if server.poll() is not None or time.monotonic() > until:
                raise SystemExit(f"the product does not start: {(folder / 'server.log').read_text().strip()[-300:]}")
            time.sleep(0.3)
        yield f"http://127.0.0.1:{port}"
    finally:
        end(server)
        SERVERS.remove(server)


def incidents(base):
    listed = ask(f"{base}/api/incidents?practice=false")[1].get("incidents", ())
    return [
        ask(f"{base}/api/incidents/{each['id']}")[1] | ask(f"{base}/api/incidents/{each['id']}/timeline")[1]
        for each in listed
        if each["status"] != "closed"
    ]


def positions(incident, kind):
    return [number for number, event in enumerate(incident["events"]) if event["kind"] == kind]


def settled(base, patience=240):
    """The incidents, once each waits for a person and its last investigation began after its last alert."""
    until, urged, voting = time.monotonic() + patience, set(), {}
    while time.monotonic() < until:
        found, waiting = incidents(base), False
        for each in found:
            key = each["incident"]["id"]
            if each["incident"]["status"] == "open" or not each["diagnosis"]:
                waiting = True
            elif (
                each["alerts_total"] > 1
                and len(positions(each, "diagnosis.made")) < 2
                and each["incident"]["status"] != "awaiting_approval"
            ):
                waiting = True
                if key not in urged:  # it would look again by itself after 30 seconds
                    urged.add(key)
                    ask(f"{base}/api/incidents/{key}/investigate", {"reason": "more alarms have fired"})
            elif (
                max(positions(each, "quorum.reached") + positions(each, "quorum.failed"), default=0)
                < positions(each, "diagnosis.made")[-1]
            ):
                # An escalated incident keeps its status during a new vote.
                waiting |= time.monotonic() < voting.setdefault(key, time.monotonic()) + 30
        if found and not waiting:
            break
        time.sleep(0.7)
    return found
