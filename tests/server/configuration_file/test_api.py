"""What the API accepts of the configuration file, and from whom."""

from contextlib import asynccontextmanager

import httpx

from incident_commander.core.access.accounts import Accounts
from incident_commander.core.access.identity import NAME_HEADER
from incident_commander.core.configuration.applying import ConfigurationRequest
from incident_commander.core.settings import Settings
from incident_commander.server.composition import build_commander
from incident_commander.server.configuration_file.standalone import build_standalone_configuration
from tests.core.store.databases import migrate_from_template

from .installations import CANARY
from .test_apply import PEOPLE, POLICY, ROUTES

TOKEN = "a-made-up-operator-token-for-the-file"
OPERATOR = {"Authorization": f"Bearer {TOKEN}", NAME_HEADER: "Ada"}
ON_THE_SERVER = f"""{PEOPLE}
[settings]
prometheus_url = "http://127.0.0.1:9"
prometheus_token = "canary-prometheus"
[clusters.clusters.prod]
server = "https://127.0.0.1:9"
token = "canary-cluster"
[mcp.servers.flags]
command = "flags"
tools = ["list"]
[mcp.servers.wiki]
url = "https://127.0.0.1:9/mcp"
headers = {{ Authorization = "Bearer ${{PATH}}" }}
tools = ["search"]
[[resources.resources]]
type = "webhook"
service = "web"
url = "https://127.0.0.1:9/canary-hook"
secret = "deployer"
actions = ["restart"]
"""
WEBHOOK = '[[resources.resources]]\ntype = "webhook"\nservice = "web"\nsecret = "deployer"\nactions = ["restart"]\n'
REFUSED = {
    '[mcp.servers.new]\ncommand = "true"\ntools = ["a"]': "mcp.servers.new.command: it is a program",
    '[mcp.servers.flags]\nargs = ["-c"]': "mcp.servers.flags.args[1]: it is a program",
    '[mcp.servers.flags]\nenv = { PATH = "." }': "mcp.servers.flags.env.PATH: it is a program",
    '[mcp.servers.new]\nurl = "https://127.0.0.1:9/${HOME}"': "mcp.servers.new.url: it is a reference to a secret",
    '[mcp.servers.wiki]\nurl = "https://127.0.0.1:8"\nheaders.Authorization = "Bearer ${PATH}"': "sent to a new url",
    '[hosts.ssh]\nread_key = "key"': "hosts.ssh.read_key: it is a local path",
    '[clusters.clusters.new]\nkubeconfig = "config"': "clusters.clusters.new.kubeconfig: it is a local path",
    "[clusters.clusters.new]\nin_cluster = true": "in_cluster: it is a reference to a secret",
    '[clusters.clusters.prod]\nserver = "https://127.0.0.1:8"': "prod.token: this stored secret would be sent to a new",
    '[topology.services.web]\nlogs = [{ path = "a.log" }]': "topology.services.web.logs[1].path: it is a local path",
    '[repositories]\nweb = { repository = " ~/web" }': "repositories.web.repository: it is a local path",
    f'{WEBHOOK}url = "https://127.0.0.1:8/"': "secret: it is a reference to a secret",
    '[settings]\nrunbooks_dir = "."': "settings.runbooks_dir: it is a local path",
    '[settings]\nanonymous = "viewer"': "settings.anonymous: it is an access setting",
    '[settings]\nbrowser_editing = "all"': "settings.browser_editing: it is an access setting",
    '[settings]\nvoter_keys = "kms:keys"': "settings.voter_keys: it is a reference to a secret",
    '[settings]\nprometheus_url = "http://127.0.0.1:8"': "prometheus_token: this stored secret would be sent to a new",
    '[settings]\nloki_token = { secret_ref = "env:PATH" }': "the server resolves no reference",
    '[settings]\nloki_token = { secret_ref = "env:SECRET_SETTINGS_PROMETHEUS_TOKEN" }': "resolves no reference",
    '[accounts.eve]\nroles = ["admin"]': "accounts.eve.roles[1]: it is an access setting",
    '[channels]\nlog = "syslog://"': "files or programs of the server",
    '[routes.people.ana]\nthen = [{ after_minutes = 1, notify = "json://127.0.0.1:9/?template=a" }]': "programs",
    '[channel_templates]\nMail = "mailto://127.0.0.1:9?pgpkey=a&to={email}"': "files or programs",
    '[routes.schedules.new]\nical = "file:///calendar.ics"': "must begin with https://",
}


@asynccontextmanager
async def serving(folder, **given):
    settings = Settings(data_dir=folder, operator_token=TOKEN, **{"browser_editing": None, **given})
    migrate_from_template(settings.resolved_database_url())
    commander = build_commander(settings)
    await commander.database.open()
    try:
        local = build_standalone_configuration(settings, commander.database)
        await local.apply_locally("root", ConfigurationRequest(text=PEOPLE), folder)
        transport = httpx.ASGITransport(commander.api)
        async with httpx.AsyncClient(transport=transport, base_url=settings.resolved_public_url()) as client:
            yield client, local
    finally:
        await commander.sources.close()
        await commander.database.close()


async def post(client, text, headers=OPERATOR, **fields):
    return await client.post("/api/configuration", json={"text": text, **fields}, headers=headers)


async def create_token(local, role, *scopes):
    accounts = Accounts(local.installation.database)
    await accounts.invite(role, role, "root")
    return {"Authorization": f"Bearer {await accounts.create_token(role, 'CI', scopes, 1)}"}


async def test_programs_paths_references_and_access_settings_are_refused_by_name(tmp_path):
    async with serving(tmp_path) as (client, local):
        await local.apply_locally("root", ConfigurationRequest(text=ON_THE_SERVER), tmp_path)
        exported = (await client.get("/api/configuration", headers=OPERATOR)).text
        assert CANARY not in exported

        for text, message in REFUSED.items():
            answer = await post(client, text)
            assert answer.status_code == 422, (text, answer.text)
            assert message in answer.json()["error"]["problem"]
            assert CANARY not in answer.text

        assert await local.export_text() == exported
        assert (await post(client, exported, prune=True)).json()["changes"] == []
        moved = '[settings]\nprometheus_url = "http://127.0.0.1:8"\nprometheus_token = { secret_ref = "file:token" }'
        assert (await post(client, moved, secrets={"file:token": "another"})).json()["is_applied"]
        assert "file:token" not in await local.export_text()


async def test_a_personal_token_can_push_routes_but_cannot_allow_fixes(tmp_path):
    async with serving(tmp_path) as (client, local):
        admin, viewer = await create_token(local, "admin", "administer"), await create_token(local, "viewer", "read")

        assert (await post(client, ROUTES, admin)).json()["is_applied"]
        for text in (POLICY, '[trust]\nscale_out = "auto"', '[settings]\naws_regions = ["eu-west-1"]'):
            answer = await post(client, text, admin)
            assert answer.status_code == 403
            assert "Use the operator token" in answer.text
        assert (await post(client, POLICY)).json()["is_applied"]
        assert (await post(client, ROUTES, revision="earlier")).status_code == 409
        muted = await post(client, "[[routes.routes]]\nnotify = []", admin)
        assert muted.status_code == 422
        assert "send the revision" in muted.text
        for headers, status in ((viewer, 403), ({}, 401)):
            assert (await post(client, ROUTES, headers)).status_code == status
            assert (await client.get("/api/configuration", headers=headers)).status_code == status
        assert "policy" in (await client.get("/api/configuration/schema.json")).json()["properties"]


async def test_the_api_obeys_the_setting_for_browser_editing(tmp_path):
    for editing, statuses in (("basic", [200, 403]), ("off", [403, 403])):
        async with serving(tmp_path / editing, browser_editing=editing) as (client, _):
            answers = [await post(client, text) for text in (ROUTES, POLICY)]

            assert [answer.status_code for answer in answers] == statuses
            assert "IC_BROWSER_EDITING" in answers[1].text
