"""A second run changes nothing, references keep their secrets, and nothing is saved that nobody meant."""

import random

import pytest

from incident_commander.core.configuration.applying import ConfigurationRequest
from incident_commander.core.entries import NotSaved
from incident_commander.core.files.documents import format_toml_tables
from incident_commander.core.files.toml import parse_toml
from tests.server.cli.test_mistakes import run

from .installations import CANARY, installed
from .test_api import post, serving

pytestmark = pytest.mark.usefixtures("long_computation")

URL = "json://127.0.0.1:9/canary-"
TO_ANA = '[[routes.routes]]\nnotify = "ana"\n'


def write_steps(*targets):
    then = [{"after_minutes": 1, "notify": target} for target in targets]
    person = {"notify": f"{URL}first", "then": then}
    return "\n".join(format_toml_tables({"routes": {"people": {"ana": person}, "routes": [{"notify": "ana"}]}}))


def list_steps(configuration):
    return [step.notify[0] for step in configuration.installation.notifications.routing.file.people["ana"].then]


async def export_steps(configuration):
    steps = parse_toml(await configuration.export_text())["routes"]["people"]["ana"]["then"]
    return [step["notify"][0] for step in steps]


@pytest.mark.parametrize("through_api", [False, True])
async def test_references_keep_their_secrets_through_any_edit_of_a_list(tmp_path, through_api):
    rng = random.Random(97)
    async with serving(tmp_path) as (client, local):

        async def apply(text):
            request = ConfigurationRequest(text=text, dry_run=True)
            if not through_api:
                plan = await local.apply_locally("Ada", request, tmp_path)
                confirmed = request.updated({"dry_run": False, "revision": plan.revision})
                return list((await local.apply_locally("Ada", confirmed, tmp_path)).changes)
            plan = (await post(client, text, dry_run=True)).json()
            return (await post(client, text, revision=plan["revision"])).json()["changes"]

        urls = [f"{URL}{name}" for name in "abac"]
        await apply(write_steps(*urls))
        # Version 0.6 named the references by their positions, and did not remember them.
        names = [f"env:SECRET_ROUTES_PEOPLE_ANA_THEN{position}_NOTIFY" for position in ("", "_2", "_3", "_4")]
        references = [{"secret_ref": name} for name in names]
        for number in range(6):
            steps = rng.sample(list(zip(references, urls, strict=True)), len(urls) - number % 2)
            if number % 2:
                steps.insert(rng.randrange(len(steps)), (f"{URL}{number}",) * 2)
            text, urls = write_steps(*(written for written, _ in steps)), [url for _, url in steps]
            await apply(text)

            assert await apply(text) == []
            references = await export_steps(local)
            await local.refresh()
            assert list_steps(local) == urls


async def test_names_from_the_api_keep_their_secrets_although_no_export_shows_them(tmp_path):
    generated = "env:SECRET_ROUTES_PEOPLE_ANA_NOTIFY"
    text = f"""
    routes.people.former.notify = {{ secret_ref = "{generated}" }}
    routes.people.ana.notify = {{ secret_ref = "env:NEW_ANA" }}
    {TO_ANA}"""
    secrets = {generated: f"{URL}former", "env:NEW_ANA": f"{URL}new"}
    async with serving(tmp_path) as (client, local):
        plan = (await post(client, text, secrets=secrets, dry_run=True)).json()
        assert (await post(client, text, secrets=secrets, revision=plan["revision"])).json()["is_applied"]
        exported = await local.export()

        assert exported.secrets.keys().isdisjoint(secrets)
        assert (await post(client, text, dry_run=True)).json()["changes"] == []
        await local.apply_locally("Ada", ConfigurationRequest(text=text), tmp_path)
        assert (await local.export()).secrets.items() >= secrets.items()
        moved = await post(client, text.replace("people.former", "people.other"), dry_run=True)
        assert "was not sent" in moved.text


async def test_an_export_overrides_a_later_change_of_the_order(tmp_path):
    async with installed(tmp_path) as site:
        await site.apply(write_steps(f"{URL}quiet", f"{URL}loud"))
        exported = await site.configuration.export_text()
        await site.apply(write_steps(f"{URL}new", f"{URL}loud", f"{URL}quiet"))

        await site.apply(exported)

        assert list_steps(site.configuration) == [f"{URL}quiet", f"{URL}loud"]


async def test_entries_that_are_stored_in_another_spelling_are_not_added_again(tmp_path):
    text = f"""{write_steps()}
    [[costs]]
    service = "Web"
    item = "Revenue"
    low = 5
    source = "Sales"
    [corrections]
    calls = ["web->db"]
    not_services = ["Node"]
    """.replace(
        "[[routes.routes]]",
        """[[routes.routes]]
        hours = " mon-fri 9am to 5pm utc"
        matchers = '{team = payments, tier=~"1|2"}'
        notify = "ana"
        [[routes.routes]]""",
    )
    async with installed(tmp_path) as site:
        assert (await site.apply(text)).changes
        assert (await site.apply(text)).changes == ()


async def test_a_new_placeholder_is_refused_and_a_stored_one_gets_a_warning(tmp_path):
    url = f"{URL}${{TOPIC}}"
    literal = f'[routes.people.ana]\nnotify = "{url}"\n{TO_ANA}'
    async with installed(tmp_path) as site:
        with pytest.raises(NotSaved, match=r"ic.toml:2: routes.people.ana.notify: .* like \$\{NAME}.* secret_ref"):
            await site.apply(literal)
        await site.apply(literal.replace(f'"{url}"', '{ secret_ref = "env:ANA" }'), secrets={"env:ANA": url})

        result = await site.apply(literal)

        assert (result.changes, len(result.warnings)) == ((), 1)
        assert "routes.people.ana.notify contains a placeholder" in result.warnings[0]
        assert CANARY not in result.warnings[0]


async def test_a_doubtful_value_is_applied_with_one_warning_that_needs_no_confirmation(tmp_path):
    text = write_steps().replace("[routes.people.ana]", '[routes.people.ana]\ntime_zone = "Etc/GMT+2"')
    async with installed(tmp_path) as site:
        result = await site.configuration.apply_locally("Ada", ConfigurationRequest(text=text), tmp_path)

    assert result.is_applied
    assert ["Etc/GMT+2" in remark for remark in (*result.warnings, *result.notes)].count(True) == 1


@pytest.mark.usefixtures("processes")
def test_the_command_names_the_installation_and_creates_only_one_that_is_named(tmp_path):
    (tmp_path / "ic.toml").write_text('[trust]\nscale_out = "advise"')
    command, folder = ("config", "apply", "ic.toml", "--yes"), tmp_path / ".data"

    refused = run(tmp_path, *command)
    assert (refused.returncode, folder.exists(), "set IC_DATA_DIR" in refused.stderr) == (2, False, True)
    assert f"a new installation in the data folder {folder}" in run(tmp_path, *command, IC_DATA_DIR=".data").stderr
    again = run(tmp_path, *command)
    assert (again.stdout, str(folder) in again.stderr) == ("No changes.\n", True)
