"""Plants text in the configuration, the accounts and the controls of the whole installation."""

from datetime import UTC, datetime, timedelta
from pathlib import Path
from string import Template

from tests.forked import run_command
from tests.oncall.importing.mock_api import KEY, serving
from tests.oncall.importing.mock_opsgenie import opsgenie
from tests.web.api.acting import TOKEN

from .planter import COLLEAGUE, PERSON, PLANTED, SCHEDULE, SERVICE, TEXT, Planter
from .surroundings import MAIL_PASSWORD, MAIL_USER, Surroundings

CONFIGURATION = Path(__file__).with_name("configuration.toml")
REASON = {"reason": TEXT}


def get_later() -> dict[str, str]:
    return {"ends_at": (datetime.now(UTC) + timedelta(hours=1)).isoformat()}


def plant_configuration(planter: Planter, around: Surroundings, data: Path) -> None:
    """Save every table with `config apply`. Call this before the server starts, so that all settings apply."""
    names = {"planted": PLANTED, "person": PERSON, "colleague": COLLEAGUE, "service": SERVICE, "schedule": SCHEDULE}
    lines, table = [], ""
    for line in Template(CONFIGURATION.read_text()).substitute(names | around.addresses).splitlines():
        table = line if line.startswith("[") else table
        lines.append(planter.fill(f"configuration {table} {line.partition(' = ')[0].removeprefix(table)}", line))
    file = data.with_name("configuration.toml")
    file.write_text("\n".join(lines))
    applied = run_command(["config", "apply", file, "--yes"], {"IC_DATA_DIR": str(data)}, data.parent)
    assert applied.returncode == 0, applied.stdout + applied.stderr


def plant_accounts(planter: Planter, around: Surroundings) -> None:
    """Create accounts. This signs the planter's browser in as `PERSON`."""
    planter.send("POST /api/people", {"name": f"{TEXT}@example.com", "roles": [f"approver:{TEXT}"]})
    planter.send("POST /api/people", {"name": COLLEAGUE, "roles": ["responder"]})
    planter.send("PUT /api/people/{name}/roles", {"roles": ["responder", f"approver:{TEXT}"]}, name=COLLEAGUE)
    invited = planter.send("POST /api/people", {"name": PERSON, "roles": ["admin"]})
    planter.send("POST /api/session", {"name": TEXT, "token": TOKEN})
    password = planter.fill("the first password", f"{TEXT} and three more words")
    acceptance = {"invitation": invited["url"].rpartition("#")[2].rpartition("=")[2], "password": password}
    cookie = planter.request("POST /api/session/invitation", acceptance).raise_for_status().headers["Set-Cookie"]
    planter.session |= {"Cookie": cookie.partition(";")[0]}
    planter.send("PUT /api/account/password", {"old": password, "new": f"{TEXT} and three other words"})
    planter.send("POST /api/account/tokens", {"label": TEXT, "scopes": ["read"]})
    template = planter.fill("ChannelsState.put_template name", TEXT)
    device = planter.fill("ChannelsState.add_device endpoint", around.push.subscription(f"/send/{TEXT}"))
    planter.submit(
        "/ops/account",
        ("ChannelsState.put_template", {"name": template, "url": f"{around.inbox}/{TEXT}/{{id}}"}),
        ("ChannelsState.add_address", {"template": template, "recipient": TEXT}),
        ("ChannelsState.add_device", device | {"name": TEXT}),
    )
    renewal = {"name": TEXT, "endpoint": device["endpoint"], "subscription": around.push.subscription(f"/send/{TEXT}")}
    planter.send("POST /api/account/devices/check", renewal)


def plant_setup(planter: Planter, around: Surroundings) -> None:
    """Fill in the forms of Setup."""
    planter.submit(
        "/ops/setup",
        ("SetupState.add_channel", {"name": TEXT, "url": f"{around.inbox}/{TEXT}"}),
        ("SetupState.connect_prometheus", {"url": f"{around.api.url}/{TEXT}", "user": TEXT, "password": TEXT}),
        ("SetupState.change_services", {"service": SERVICE, "about": "machine", "value": TEXT}),
        ("DrillState.start", {"person": COLLEAGUE}),
    )


def plant_on_call(planter: Planter, around: Surroundings) -> None:
    """Change the people, routes and shifts in every way."""
    path = "/api/on-call/routes"
    mail = {"host": "127.0.0.1", "port": around.mail.port, "encryption": "insecure", "sender": f"{TEXT}@example.com"}
    planter.submit(
        "/ops/on-call", ("ProvidersState.connect_mail", mail | {"user": MAIL_USER, "password": MAIL_PASSWORD})
    )
    planter.send(
        "POST /api/configuration",
        {
            "text": f'[channels]\n{TEXT} = {{ secret_ref = "env:URL" }}',
            "file_name": TEXT,
            "secrets": {"env:URL": f"{around.inbox}/{TEXT}"},
        },
    )
    saved = planter.read(path)
    saved["routes"]["teams"][TEXT] = [COLLEAGUE]
    saved = planter.send(f"PUT {path}", {"revision": saved["revision"], "routes": saved["routes"], "confirm": True})
    toml = f'[people.{PERSON}]\nnotify = "{around.inbox}/{TEXT}"\n[[routes]]\nname = "{TEXT}"\nnotify = "{PERSON}"'
    saved = planter.send(f"POST {path}/import", {"revision": saved["revision"], "toml": toml, "confirm": True})
    planter.send(f"POST {path}/undo", {"revision": saved["revision"], "confirm": True})

    override = {"schedule": SCHEDULE, "person": COLLEAGUE}
    planter.send("POST /api/on-call/overrides", REASON | override | get_later())
    planter.send("POST /api/on-call/absences", REASON | get_later() | {"person": PERSON, "cover": COLLEAGUE})


def plant_import(planter: Planter) -> None:
    """Import the people and schedules of another tool."""
    organisation = opsgenie()
    organisation.paths["/v2/teams/t1/routing-rules"]["data"][0]["name"] = planter.fill("an imported route", TEXT)
    organisation.paths["/v2/schedules"]["data"][0]["name"] = planter.fill("an imported schedule", TEXT)
    with serving(organisation):
        asked = {"tool": "opsgenie", "key": KEY, "url": organisation.address, "save": True, "confirm": True}
        planter.send("POST /api/on-call/routes/import-organisation", asked)


def plant_controls(planter: Planter) -> None:
    """Change everything else that records a reason. This turns the kill switch on."""
    silence = {"alert": TEXT, "service": TEXT, "environment": TEXT, "matchers": [f"{TEXT}={TEXT}"]}
    planter.send("POST /api/silences", REASON | get_later() | silence)
    planter.send("POST /api/reports/executive", {"markdown": f"# {TEXT}"})
    planter.send("POST /api/learning/reset", REASON)
    planter.send("PUT /api/faults/{voter}", REASON | {"fault": "silent"}, voter="prediction")
    planter.send("PUT /api/trial-mode", {"days": 1})
    planter.submit("/ops/on-call", ("TrialModeState.turn_off", REASON))
    planter.send("PUT /api/trial-mode", REASON | {"days": 1})
    planter.send("PUT /api/kill-switch", REASON | {"on": True})
